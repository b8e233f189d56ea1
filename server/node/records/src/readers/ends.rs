//! Samples of where the logs end, which tell how long a record has waited and how fast a log grows.
//!
//! A timer takes them, so an append pays nothing. The records' timestamps would not do, because producers choose them.

use std::collections::HashMap;

use highwater_diagnosis::RECENT_MS;
use highwater_diagnosis::samples::{DENSE, Sample, Samples};
use highwater_replication::runtime::partition::Partition;
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_storage::TopicId;

type Key = (TopicId, i32);

#[derive(Default)]
pub(super) struct Ends {
    all: HashMap<Key, End>,
    sampled_at_ms: i64,
    /// When idle logs were last visited too.
    swept_at_ms: i64,
    /// The memory at that time.
    bytes: usize,
}

#[derive(Default)]
struct End {
    samples: Samples<{ 2 * DENSE }>,
    seen_at_ms: i64,
}

fn key(partition: &Partition) -> Key {
    (partition.topic_id(), partition.topic_partition().partition)
}

impl Ends {
    /// Followers are sampled too, so that a new leader knows the past. Idle logs are visited only rarely, to forget those
    /// that are gone and to find one that was in use only between two samples.
    pub(super) fn sample(&mut self, replicas: &ReplicaManager, now_ms: i64) {
        let sweeps = now_ms.abs_diff(self.swept_at_ms) >= RECENT_MS;
        let due = if sweeps {
            replicas.partitions()
        } else {
            let names = replicas.logs().partitions_in_use().into_iter();
            names
                .filter_map(|name| replicas.partition(&name.topic, name.partition).ok())
                .collect()
        };
        for partition in &due {
            self.record(key(partition), partition.log().last_stable_offset(), now_ms);
        }
        self.sampled_at_ms = now_ms;
        if sweeps {
            self.sweep(now_ms);
        }
    }

    fn record(&mut self, key: Key, offset: i64, now_ms: i64) {
        if offset == 0 {
            return;
        }
        let end = self.all.entry(key).or_default();
        let latest = end.samples.latest_offset();
        if latest != Some(offset) {
            // This marks the end of a time without writes.
            if let Some(latest) = latest {
                end.samples.record(latest, self.sampled_at_ms);
            }
            end.samples.record(offset, now_ms);
        }
        end.seen_at_ms = now_ms;
    }

    fn sweep(&mut self, now_ms: i64) {
        self.swept_at_ms = now_ms;
        self.all.retain(|_, end| end.seen_at_ms == now_ms);
        self.all.shrink_to(2 * self.all.len());
        let samples = self.all.values().map(|end| end.samples.heap_bytes());
        self.bytes = self.all.capacity() * size_of::<(Key, End)>() + samples.sum::<usize>();
    }

    pub(super) fn report(&self, partition: &Partition, now_ms: i64) -> Vec<Sample> {
        let end = self.all.get(&key(partition));
        end.map_or_else(Vec::new, |end| end.samples.report(now_ms).collect())
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_that_was_not_visited_was_quiet_until_the_last_round() {
        let (mut ends, key) = (Ends::default(), (TopicId(uuid::Uuid::nil()), 0));
        ends.record(key, 3, 5000);
        ends.sampled_at_ms = 45_000;
        ends.record(key, 9, 50_000);
        let samples = Vec::from_iter(ends.all[&key].samples.report(50_000));
        assert_eq!(samples, [(9, 0), (3, 5000), (3, 45_000)].map(Sample::from));
        ends.sweep(65_000);
        assert!(ends.all.is_empty());
    }
}
