//! Compares the reported logs of a partition without a leader, for an unclean election.
//!
//! The log with the latest leader epoch wins, and among those the longest. For example, a log that
//! ends at offset 90 in epoch 6 beats one that ends at 120 in epoch 5: the leader of epoch 6 had
//! every committed record, so the longer tail of epoch 5 is a deposed leader's.
//! [`may_be_committed`] explains the exception.

use highwater_types::{BrokerId, LeaderEpoch};

use super::image::PartitionImage;
use super::log_ends::LogEnd;
use super::topic_rules::TopicRules;

/// The brokers whose `logs` are the most complete: by the latest leader epoch, and then by the log
/// end offset. Among equals the last leader comes first.
pub(super) fn most_complete(
    rules: &TopicRules,
    partition: &PartitionImage,
    mut logs: Vec<(BrokerId, &LogEnd)>,
) -> Vec<BrokerId> {
    let is_last_leader = |id: &BrokerId| partition.last_known_elr.contains(id);
    // Metadata that `recover-metadata` has rebuilt may name several last leaders, and then none of
    // them is known to have led last.
    if partition.last_known_elr.len() == 1
        && let Some(&(_, of_leader)) = logs.iter().find(|(id, _)| is_last_leader(id))
        && may_be_committed(rules, partition, of_leader, &logs)
    {
        logs.retain(|(_, log)| !log.overwrites(of_leader));
    }
    // An empty log without epochs begins at a committed offset, so its offset alone places it.
    let latest = logs.iter().filter_map(|(_, log)| log.epoch()).max();
    let rank = |log: &LogEnd| (log.epoch().or(latest), log.offset);
    let best = logs.iter().map(|(_, log)| rank(log)).max();
    logs.retain(|(_, log)| Some(rank(log)) == best);
    logs.sort_by_key(|(id, _)| !is_last_leader(id));
    logs.into_iter().map(|(id, _)| id).collect()
}

/// Whether the tail of the last leader's log, `of_leader`, may be committed although other `logs`
/// have records of later epochs at its offsets.
///
/// A leader can commit records of earlier epochs without writing any itself, so a later epoch
/// elsewhere can be what a deposed leader left behind. The tail is outdated, as in a restored
/// backup, if the last leader's own epoch has overwritten it elsewhere, or if too few replicas can
/// have it to reach `min.insync.replicas`.
fn may_be_committed(
    rules: &TopicRules,
    partition: &PartitionImage,
    of_leader: &LogEnd,
    logs: &[(BrokerId, &LogEnd)],
) -> bool {
    let others = || logs.iter().filter(|(_, log)| log.overwrites(of_leader));
    let mut epochs = others().filter_map(|(_, log)| log.epoch());
    let replicas = &partition.replicas;
    let min_isr = rules.min_isr_without(replicas, &partition.adding_replicas);
    epochs.all(|epoch| epoch < last_led_epoch(partition))
        && rules.potential_isr(replicas) >= others().count() + min_isr
}

/// The epoch in which `partition`, which has no leader, last had one, or a later epoch.
pub(super) fn last_led_epoch(partition: &PartitionImage) -> LeaderEpoch {
    // Losing the leader raised the epoch by one.
    LeaderEpoch(partition.leader_epoch.0 - 1)
}
