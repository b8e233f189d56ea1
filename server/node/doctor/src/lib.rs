//! Finds out what is going on with the clients of a cluster, and what is wrong with them.
//!
//! The input is the [`Report`] of each broker, so the rules also see causes that span brokers. [`facts`] says who reads
//! and writes, how far they are, and what they wait for. [`examine`] draws conclusions from the same reports.
//!
//! A wrong cause is worse than none. So each rule lists the ordinary causes of its evidence, and either tells them
//! apart or names them all; its [`Severity`] says how sure it is. Three things are easy to get wrong:
//!
//! - A client id identifies nobody, because most clients keep their library's default. Different ids only rule out.
//! - A report may lack what its caller may not see, so a conclusion about one group must not rest on the absence of
//!   another.
//! - A broker of an earlier release reports no traffic and no details of groups.
//!
//! Nothing here uses I/O, a clock or a lock.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod cluster;
mod facts;
mod finding;
mod groups;
mod outages;
mod rules;
mod scope;
mod words;

use std::collections::BTreeSet;

use highwater_diagnosis::Report;
use highwater_diagnosis::text::printable;

use self::cluster::Cluster;
pub use self::facts::{Section, facts};
pub use self::finding::{Cause, Finding, Severity, Symptom};
pub use self::groups::GroupCause;
pub use self::scope::Scope;

/// Clients with the same problem that get a finding each.
const MAX_ALIKE: usize = 5;
/// Only the latest remarks are kept, so that they do not bury the findings.
const MAX_REMARKS: usize = 5;

/// The conclusions about one [`Scope`].
#[derive(Debug, Default)]
pub struct Examination {
    /// Those that [count](Severity::counts): first the outages, then the other problems, then the notes.
    pub findings: Vec<Finding>,
    /// The others.
    pub remarks: Vec<Finding>,
    /// Whether there are findings outside the scope.
    pub has_others: bool,
}

pub fn examine(reports: &[Report], scope: &Scope) -> Examination {
    let (findings, mut remarks): (Vec<_>, Vec<_>) =
        (apply_rules(reports).into_iter()).partition(|it| it.severity.counts());
    let mut told = BTreeSet::from_iter(findings.iter().map(|it| (it.cause, it.about.clone())));
    let is_problem = |it: &Finding| it.severity == Severity::Problem && scope.includes(it, reports);
    let wants_usual = !scope.is_everything() && !findings.iter().any(is_problem);
    remarks.retain(|remark| {
        (remark.severity != Severity::Usual || wants_usual)
            && scope.includes(remark, reports)
            && !findings.iter().any(|finding| explains(finding, remark))
    });
    remarks.sort_by_key(|it| (it.severity, it.age_ms));
    remarks.retain(|it| told.insert((it.cause, it.about.clone())));
    remarks.truncate(MAX_REMARKS);
    let (findings, others): (Vec<_>, Vec<_>) =
        (without_crowds(&findings).into_iter()).partition(|it| scope.includes(it, reports));
    Examination {
        findings: outages::put_first(findings),
        remarks,
        has_others: !others.is_empty(),
    }
}

fn apply_rules(reports: &[Report]) -> Vec<Finding> {
    let cluster = Cluster::of(reports);
    let mut findings = groups::findings(&cluster);
    findings.extend(rules::findings(&cluster));
    findings.extend(outages::findings(reports, &findings));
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
    let is_same = |one: &Option<String>, other| one.is_some() && one == other;
    let is_of_group = is_same(&finding.about.group, &remark.about.group);
    match remark.severity {
        Severity::Usual => is_of_group || is_same(&finding.about.topic, &remark.about.topic),
        Severity::Doubtful => is_of_group && finding.severity == Severity::Problem,
        _ => false,
    }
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
