//! Finds out what is going on with the clients and [`replicas`] of a cluster, and what is wrong with them.
//!
//! The input is the [`Report`] of each broker, so the rules also see causes that span brokers. [`facts`] says who reads
//! and writes, how far they are, and what they wait for. [`examine`] draws conclusions from the same reports.
//!
//! A wrong cause is worse than none. So each rule lists the ordinary causes of its evidence, and either tells them
//! apart or names them all; its [`Severity`] says how sure it is. Two things are easy to get wrong:
//!
//! - A client id identifies nobody, because most clients keep their library's default. Different ids only rule out.
//! - A report may lack what its caller may not see, so a conclusion about one group must not rest on the absence of
//!   another.
//!
//! Nothing here uses I/O, a clock or a lock.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod cluster;
mod coverage;
mod facts;
mod finding;
mod groups;
mod lag;
mod nodes;
mod outages;
mod replicas;
mod rules;
mod scope;
mod slow_disks;
mod stored;
mod times;
mod words;

use std::collections::BTreeSet;

use highwater_diagnosis::Report;
use highwater_diagnosis::text::printable;

use self::cluster::Cluster;
pub use self::coverage::is_thorough;
pub use self::facts::{Row, Section, facts};
pub use self::finding::{Cause, Finding, Parts, Severity, Symptom, by_cause};
pub use self::groups::GroupCause;
pub use self::replicas::{PartitionReplicas, ReplicaReason, ReplicaRole, ReplicaStatus, replicas};
pub use self::scope::Scope;
pub use self::stored::follow_up;

/// Clients with the same problem that get a finding each. As many remarks, readers and writers are shown.
const MAX_ALIKE: usize = 5;

/// The conclusions about one [`Scope`].
#[derive(Debug, Default)]
pub struct Examination {
    /// Those that [count](Severity::counts): first the outages, then the other problems, then the notes.
    pub findings: Vec<Finding>,
    /// What is past, and mere facts.
    pub remarks: Vec<Finding>,
    /// The findings outside the scope. A client that cannot connect names no group or topic, so they may hold the cause.
    pub others: Vec<Finding>,
}

pub fn examine(reports: &[Report], scope: &Scope) -> Examination {
    let (findings, mut remarks): (Vec<_>, Vec<_>) =
        (apply_rules(reports).into_iter()).partition(|it| it.severity.counts());
    let mut told = BTreeSet::from_iter(findings.iter().map(|it| (it.cause, it.about.clone())));
    remarks.retain(|remark| {
        (remark.symptom == Symptom::NoConnection || scope.includes(remark, reports))
            && !findings.iter().any(|finding| explains(finding, remark))
    });
    remarks.sort_by_key(|remark| {
        let coordinated = remark
            .about
            .topic
            .as_deref()
            .and_then(outages::coordinated_by);
        (remark.severity, remark.age_ms, coordinated)
    });
    remarks.retain(|it| told.insert((it.cause, it.about.clone())));
    // One lost broker leaves every topic with a replica out of sync.
    let mut is_first = true;
    remarks.retain(|remark| !remark.cause.is_outage() || std::mem::take(&mut is_first));
    // Nothing crowds out the warning of what is to come.
    let mut others = 0..MAX_ALIKE;
    remarks.retain(|remark| {
        matches!(
            remark.cause,
            Cause::CertificateExpiry | Cause::DiskAlmostFull | Cause::DiskRepaired
        ) || others.next().is_some()
    });
    let (findings, others): (Vec<_>, Vec<_>) =
        (without_crowds(&findings).into_iter()).partition(|it| scope.includes(it, reports));
    Examination {
        findings: outages::put_first(findings, scope.topic.as_deref()),
        remarks,
        others: outages::put_first(others, None),
    }
}

fn apply_rules(reports: &[Report]) -> Vec<Finding> {
    let cluster = Cluster::of(reports);
    let mut findings = groups::findings(&cluster);
    findings.extend(rules::findings(&cluster));
    findings.extend(outages::findings(&cluster, &findings));
    findings.extend(nodes::findings(reports));
    findings.extend(slow_disks::finding(&cluster));
    for finding in &mut findings {
        for text in [&mut finding.who, &mut finding.observed, &mut finding.change] {
            *text = printable(text).into_owned();
        }
    }
    findings.sort();
    findings.dedup_by(|a, b| (&a.about, &a.who, &a.observed) == (&b.about, &b.who, &b.observed));
    findings
}

/// Whether `remark` is probably an effect of `finding`, and would only point to a wrong cause.
fn explains(finding: &Finding, remark: &Finding) -> bool {
    (finding.severity, remark.severity) == (Severity::Problem, Severity::Fact)
        && finding.about.group.is_some()
        && finding.about.group == remark.about.group
}

/// Of many clients with the same problem and remedy, the last that is named stands for the rest.
fn without_crowds(sorted: &[Finding]) -> Vec<Finding> {
    let mut kept = Vec::new();
    for alike in
        sorted.chunk_by(|a, b| (a.cause, &a.about, &a.change) == (b.cause, &b.about, &b.change))
    {
        kept.extend(alike.iter().take(MAX_ALIKE).cloned());
        if let (more @ 1.., Some(last)) = (alike.len().saturating_sub(MAX_ALIKE), kept.last_mut()) {
            last.who += &format!(" and {more} more");
        }
    }
    kept
}
