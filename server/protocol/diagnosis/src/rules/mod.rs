//! From reports to findings.

mod access;
mod arrival;
mod connections;
mod evidence;
mod misspelt;
mod producers;
#[cfg(test)]
mod tests;
mod topics;
mod writes;

use std::collections::BTreeSet;

pub(crate) use self::evidence::Certainty;
use self::evidence::Evidence;
use crate::finding::Finding;
use crate::groups;
use crate::report::Report;
use crate::text::printable;

/// Clients with the same problem that get a finding each.
const MAX_ALIKE: usize = 5;

/// The problems that the reports of a cluster's brokers show, ordered by symptom.
pub fn diagnose(reports: &[Report]) -> Vec<Finding> {
    apply_rules(reports, Certainty::Probable)
}

/// What may explain a failure besides the `findings` of [`diagnose`], but also happens to healthy clients.
pub fn suspicions(reports: &[Report], findings: &[Finding]) -> Vec<Finding> {
    let mut told = BTreeSet::from_iter(findings.iter().map(|it| (it.cause, it.about.clone())));
    let mut possible = apply_rules(reports, Certainty::Possible);
    possible.extend(groups::suspicions(reports));
    possible.sort_by_key(|it| it.age_ms);
    possible.retain(|it| told.insert((it.cause, it.about.clone())));
    possible
}

fn apply_rules(reports: &[Report], certainty: Certainty) -> Vec<Finding> {
    let evidence = Evidence::of(reports, certainty);
    let mut findings = groups::findings(reports);
    for rule in [
        access::missing_acl,
        access::quota,
        arrival::never_arrives,
        arrival::only_bootstrapped,
        connections::rejected,
        misspelt::created_topic,
        topics::too_few_replicas,
        topics::unknown_topic,
        writes::bad_batch,
        writes::other_refusal,
    ] {
        findings.extend((evidence.events.iter()).filter_map(|event| rule(&evidence, event)));
    }
    findings.extend(producers::fenced(&evidence));
    findings.extend(producers::one_for_each_record(&evidence));
    for finding in &mut findings {
        for text in [&mut finding.who, &mut finding.observed, &mut finding.change] {
            *text = printable(text).into_owned();
        }
    }
    findings.sort();
    findings.dedup_by(|a, b| (&a.about, &a.who, &a.observed) == (&b.about, &b.who, &b.observed));
    without_crowds(&findings)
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
