//! Samples of where the logs end, which tell how long a record has waited and how fast a log grows.
//!
//! A timer takes them, so an append pays nothing. The records' timestamps alone would not do, because producers choose them.

use std::collections::HashMap;
use std::ops::RangeInclusive;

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
    /// When the log was still empty, or not on this broker; `None` if it had records in the first round.
    empty_at_ms: Option<i64>,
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
        let empty_at_ms = self.last_round_ms();
        let end = self.all.entry(key).or_insert_with(|| End {
            empty_at_ms,
            ..End::default()
        });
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

    fn last_round_ms(&self) -> Option<i64> {
        Some(self.sampled_at_ms).filter(|at_ms| *at_ms > 0)
    }

    /// For how long, at least and at most, consumers have been able to read the record at `offset` from this broker.
    pub(super) fn age_bounds_ms(
        &self,
        partition: &Partition,
        offset: i64,
        now_ms: i64,
    ) -> RangeInclusive<u64> {
        self.bounds_of(key(partition), offset, now_ms)
    }

    fn bounds_of(&self, key: Key, offset: i64, now_ms: i64) -> RangeInclusive<u64> {
        let age_ms = |at_ms: Option<i64>| at_ms.map_or(u64::MAX, |at_ms| now_ms.abs_diff(at_ms));
        let end = self.all.get(&key);
        let samples = || end.into_iter().flat_map(|end| end.samples.report(now_ms));
        let Some(first_with) = samples().filter(|it| it.offset > offset).last() else {
            return 0..=age_ms(self.last_round_ms());
        };
        let most = match samples().find(|it| it.offset <= offset) {
            Some(last_without) => last_without.age_ms,
            None => age_ms(end.and_then(|end| end.empty_at_ms)),
        };
        first_with.age_ms..=most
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

    #[test]
    fn a_record_came_between_two_rounds_or_before_the_first() {
        let [old, new] = [0, 1].map(|index| (TopicId(uuid::Uuid::nil()), index));
        let mut ends = Ends::default();
        ends.record(old, 3, 5000);
        ends.sampled_at_ms = 45_000;
        ends.record(old, 9, 50_000);
        ends.record(new, 2, 50_000);
        ends.sampled_at_ms = 95_000;
        let bounds = |key, offset| ends.bounds_of(key, offset, 99_000);
        assert_eq!(bounds(old, 2), 94_000..=u64::MAX);
        assert_eq!(bounds(old, 3), 49_000..=54_000);
        assert_eq!(bounds(old, 9), 0..=4000);
        assert_eq!(bounds(new, 0), 49_000..=54_000);
    }
}
