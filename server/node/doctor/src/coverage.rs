//! Whether the reports leave out something that the rules need.

use highwater_cluster::topic_name::is_internal;
use highwater_diagnosis::Report;
use highwater_diagnosis::groups::{GroupReport, Member};

use crate::cluster::Cluster;

/// Whether the rules had all that they need from these brokers. Full reports leave things out.
pub fn is_thorough(reports: &[Report]) -> bool {
    let cluster = Cluster::of(reports);
    let mut groups = reports.iter().flat_map(|report| &report.groups.groups);
    groups.all(|group| is_covered(&cluster, group))
}

fn is_covered(cluster: &Cluster<'_>, group: &GroupReport) -> bool {
    let Some(details) = &group.details else {
        return false;
    };
    // Brokers report the logs of internal topics only on request.
    let has_log = |topic: &str, partition: i32| {
        is_internal(topic) || cluster.topic(topic).logs.contains_key(&partition)
    };
    let mut assigned = details.members.iter().flat_map(|member| &member.owned);
    details.has_all_commits
        && details.members.len() >= group.members
        && details.members.iter().all(lists_all_partitions)
        && details
            .commits
            .iter()
            .all(|commit| has_log(&commit.topic, commit.partition))
        && assigned.all(|owned| {
            owned
                .partitions
                .iter()
                .all(|index| has_log(&owned.topic, *index))
        })
}

/// An empty list was not cut: the caller may not describe the member's topics.
fn lists_all_partitions(member: &Member) -> bool {
    let listed = member.owned.iter().map(|owned| owned.partitions.len());
    member.owned.is_empty() || listed.sum::<usize>() >= member.partitions
}
