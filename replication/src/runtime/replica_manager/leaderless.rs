//! Reports the log ends of this broker's replicas of leaderless partitions. The controller compares
//! them to elect the most complete log.
//!
//! The reports are repeated with every heartbeat, so a lost request or a new controller needs no
//! special care.

use std::collections::BTreeMap;
use std::ops::Bound;

use arc_swap::ArcSwap;
use highwater_storage::types::PartitionEpoch;
use highwater_storage::{BrokerId, Log, LogManager, TopicId, TopicPartition};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::hosted::Hosted;
use crate::cluster::image::TopicImage;
use crate::cluster::log_ends::{LogEndReport, MAX_REPORTS};
use crate::state::election_report::election_report;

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
            let name = TopicPartition::new(topic.name.clone(), partition);
            let is_known =
                log.is_some() || (logs.unusable_dirs().is_empty() && !logs.lies_here(&name));
            let key = (topic_id, partition);
            let is_synced = log.is_some_and(Log::has_evidence);
            is_known.then(|| election_report(key, partition_epoch, log, is_synced))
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
