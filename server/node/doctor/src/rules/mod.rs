//! The rules about connections, requests, producers and topics. Those about groups are in [`crate::groups`].

mod access;
mod arrival;
mod connections;
mod evidence;
mod misspelt;
mod producers;
mod requests;
#[cfg(test)]
mod tests;
mod topics;
mod traffic;
mod writes;

use self::evidence::Evidence;
use crate::Finding;
use crate::cluster::Cluster;

pub(crate) fn findings(cluster: &Cluster<'_>) -> Vec<Finding> {
    let evidence = Evidence::of(cluster);
    let mut findings = traffic::findings(cluster);
    for rule in [
        access::missing_acl,
        access::quota,
        arrival::never_arrives,
        arrival::only_bootstrapped,
        connections::rejected,
        misspelt::created_topic,
        requests::refusal,
        topics::too_few_replicas,
        topics::unknown_topic,
        writes::bad_batch,
        writes::other_refusal,
    ] {
        findings.extend((evidence.events.iter()).filter_map(|event| rule(&evidence, event)));
    }
    findings.extend(producers::fenced(&evidence));
    findings.extend(producers::timed_out(&evidence));
    findings.extend(producers::one_for_each_record(&evidence));
    findings.extend(requests::not_created(&evidence));
    findings
}
