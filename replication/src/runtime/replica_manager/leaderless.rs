//! Reports the log ends of this broker's replicas of leaderless partitions. The controller compares
//! them to elect the most complete log.
//!
//! The reports are repeated with every heartbeat, so a lost request or a new controller needs no
//! special care.

use std::collections::BTreeMap;
use std::ops::{Bound, Range};

use arc_swap::ArcSwap;
use highwater_storage::types::PartitionEpoch;
use highwater_storage::{BrokerId, LeaderEpoch, Log, LogManager, TopicId, TopicPartition};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::hosted::Hosted;
use crate::cluster::image::TopicImage;
use crate::cluster::intact::Intact;
use crate::cluster::log_ends::{LogEnd, LogEndReport, MAX_EPOCHS, MAX_REPORTS};
use crate::state::holes::end_offset_in_election;

/// The partitions without a leader of which this broker has a replica.
#[derive(Debug, Default)]
pub(super) struct Leaderless {
    state: Mutex<State>,
    /// There are reports that should not wait for the next regular heartbeat.
    pub(super) due: Notify,
}

#[derive(Debug, Default)]
struct State {
    partitions: BTreeMap<(TopicId, i32), PartitionEpoch>,
    /// The first partition of the next heartbeat, when not all fitted into the last one.
    next: Option<(TopicId, i32)>,
}

impl Leaderless {
    /// Notes which of the partitions `indexes` of `topic` have a replica on `broker` and no leader.
    /// Call it after the replicas have taken their roles: only then have their logs stopped
    /// growing.
    pub(super) fn on_hosted(
        &self,
        broker: BrokerId,
        topic: &TopicImage,
        indexes: impl Iterator<Item = i32>,
    ) {
        let mut state = self.state.lock();
        for index in indexes {
            let key = (topic.id, index);
            if let Some(partition) = topic.partition(index)
                && partition.leader.is_none()
                && partition.replicas.contains(&broker)
            {
                state.partitions.insert(key, partition.partition_epoch);
                state.next = state.next.map(|next| next.min(key));
                self.due.notify_one();
            } else {
                state.partitions.remove(&key);
            }
        }
    }

    /// Forgets the partitions of a deleted topic.
    pub(super) fn on_deleted(&self, topic: TopicId) {
        let mut state = self.state.lock();
        state.partitions.retain(|(id, _), _| *id != topic);
    }

    /// The log end reports for the next heartbeat. A log that may exist but cannot be opened is
    /// left out, so that the controller waits for it as for a dead broker.
    pub(super) fn next_reports(
        &self,
        hosted: &ArcSwap<Hosted>,
        logs: &LogManager,
    ) -> Vec<LogEndReport> {
        let report = |((topic_id, partition), partition_epoch)| {
            let topic = hosted.load().by_id.get(&topic_id).cloned()?;
            let replica = topic.hosted(partition);
            let log = replica.as_ref().map(|replica| &**replica.log());
            let (end, intact) = (log.map(log_end), log.map_or(Intact::Unknown, intact));
            let name = TopicPartition::new(topic.name.clone(), partition);
            let is_known =
                end.is_some() || (logs.unusable_dirs().is_empty() && !logs.lies_here(&name));
            let report = LogEndReport {
                topic_id,
                partition,
                partition_epoch,
                end,
                intact,
                is_synced: log.is_some_and(Log::has_evidence),
                damage: log.and_then(uncommitted_damage),
            };
            is_known.then_some(report)
        };
        self.next_batch().into_iter().filter_map(report).collect()
    }

    /// The next leaderless partitions to report, as many as fit into one heartbeat. Successive
    /// calls go round all of them.
    fn next_batch(&self) -> Vec<((TopicId, i32), PartitionEpoch)> {
        let State { partitions, next } = &mut *self.state.lock();
        let from = next.map_or(Bound::Unbounded, Bound::Included);
        let rest = partitions.range((from, Bound::Unbounded));
        let mut rest = rest.map(|(key, epoch)| (*key, *epoch));
        let batch = rest.by_ref().take(MAX_REPORTS).collect();
        *next = rest.next().map(|(key, _)| key);
        if next.is_some() {
            self.due.notify_one();
        }
        batch
    }
}

/// Describes the end of `log`, by which the controller compares the replicas of a leaderless
/// partition: its end offset, and its latest leader epochs with their start offsets. A log with a
/// hole (offsets lost on disk) or an unconfirmed last epoch may report a lower end, so that a whole log wins.
fn log_end(log: &Log) -> LogEnd {
    // This is the log with which the replica would lead.
    if let Some(old) = log.outdated_log() {
        return LogEnd {
            offset: old.end_offset,
            epochs: old.epochs.iter().rev().take(MAX_EPOCHS).copied().collect(),
        };
    }
    let offset = log.first_hole().map_or(log.log_end_offset(), |hole| {
        // Restoring an older copy of the files also sets the high watermark back. If no record is
        // actually missing, the whole log counts, and the other replicas lose nothing to it.
        let committed = if log.defects().lacks_records() {
            log.high_watermark()
        } else {
            log.log_end_offset()
        };
        end_offset_in_election(hole.start, committed)
    });
    let Some(unconfirmed) = log.unconfirmed_offset() else {
        return end_at(log, offset);
    };
    let mut end = end_at(log, offset.min(unconfirmed));
    (end.epochs).retain(|(epoch, _)| Some(*epoch) < log.latest_epoch());
    end
}

/// The last damaged offsets of `log`, unless they are known to be committed.
fn uncommitted_damage(log: &Log) -> Option<Range<i64>> {
    let last = log.damage().pop().filter(|it| !it.may_be_sound)?;
    Some(last.offsets).filter(|it| it.start >= log.high_watermark() && log.outdated_log().is_none())
}

/// The part of `log` that lacks nothing.
fn intact(log: &Log) -> Intact {
    if log.is_whole() {
        let log_start_offset = log.log_start_offset();
        Intact::Whole { log_start_offset }
    } else if log.outdated_log().is_some() || log.is_incomplete() {
        Intact::Unknown
    } else if let Some(last) = log.defects().hole_before_intact_tail(log.log_end_offset()) {
        let end = end_at(log, log.log_end_offset());
        Intact::BehindHoles { last, end }
    } else {
        Intact::Unknown
    }
}

/// Describes `log` as if it ended at `offset`.
fn end_at(log: &Log, offset: i64) -> LogEnd {
    let log_start = log.log_start_offset();
    if log_start == offset
        && let Some(epoch) = log.last_deleted_epoch()
    {
        let epochs = vec![(epoch, log_start)];
        return LogEnd { offset, epochs };
    }
    let mut epochs = Vec::new();
    // A log that never had a record may still know an epoch in which it led.
    let mut at = (offset - 1).max(log_start);
    while at >= log_start
        && epochs.len() < MAX_EPOCHS
        && let Some(epoch) = log.epoch_for_offset(at)
    {
        let before = log.end_offset_for_epoch(LeaderEpoch(epoch.0 - 1));
        let start = before.map_or(log_start, |(_, end)| end);
        epochs.push((epoch, start));
        at = start - 1;
    }
    LogEnd { offset, epochs }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    #[test]
    fn many_partitions_are_reported_in_turns_until_their_topic_is_deleted() {
        let (leaderless, topic) = (Leaderless::default(), TopicId(Uuid::from_u128(7)));
        let all = (0..=MAX_REPORTS as i32).map(|index| ((topic, index), PartitionEpoch(1)));
        leaderless.state.lock().partitions.extend(all);
        let sizes = [(); 3].map(|()| leaderless.next_batch().len());
        assert_eq!(sizes, [MAX_REPORTS, 1, MAX_REPORTS]);
        leaderless.on_deleted(topic);
        assert_eq!(leaderless.next_batch(), []);
    }
}
