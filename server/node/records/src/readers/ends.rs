//! Samples of where the logs end, which tell how long a record has waited and how fast a log grows.
//!
//! A timer takes them, so an append pays nothing. The records' timestamps would not do, because producers choose them.

use std::collections::HashMap;
use std::sync::Arc;

use highwater_diagnosis::samples::{DENSE, Sample, Samples};
use highwater_replication::runtime::partition::Partition;
use highwater_storage::TopicId;

type Key = (TopicId, i32);

#[derive(Default)]
pub(super) struct Ends(HashMap<Key, End>);

#[derive(Default)]
struct End {
    samples: Samples<{ 2 * DENSE }>,
    seen_at_ms: i64,
}

fn key(partition: &Partition) -> Key {
    (partition.topic_id(), partition.topic_partition().partition)
}

impl Ends {
    /// Followers are sampled too, so that a new leader knows the past.
    pub(super) fn sample(&mut self, hosted: &[Arc<Partition>], now_ms: i64) {
        for partition in hosted {
            let offset = partition.log().last_stable_offset();
            if offset == 0 {
                continue;
            }
            let end = self.0.entry(key(partition)).or_default();
            let latest = end.samples.latest_offset();
            if latest != Some(offset) {
                // This marks the end of a time without writes.
                if let Some(latest) = latest {
                    end.samples.record(latest, end.seen_at_ms);
                }
                end.samples.record(offset, now_ms);
            }
            end.seen_at_ms = now_ms;
        }
        self.0.retain(|_, end| end.seen_at_ms == now_ms);
        self.0.shrink_to(2 * self.0.len());
    }

    pub(super) fn report(&self, partition: &Partition, now_ms: i64) -> Vec<Sample> {
        let end = self.0.get(&key(partition));
        end.map_or_else(Vec::new, |end| end.samples.report(now_ms).collect())
    }

    pub(super) fn bytes(&self) -> usize {
        let samples = self.0.values().map(|end| end.samples.heap_bytes());
        self.0.capacity() * size_of::<(Key, End)>() + samples.sum::<usize>()
    }
}
