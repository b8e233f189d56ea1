//! What clients write to and read from each topic on this broker.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use highwater_storage::{AppendInfo, TopicId};
use parking_lot::Mutex;

use super::metrics::Counter;

/// The counters of a topic. Its partitions share them, so that no count falls when one of them moves away.
///
/// As in Kafka, a request counts once for each partition that it names. A fetch leaves out the idle ones of its session.
#[derive(Debug, Default)]
// All counters share one cache line, and no other data shares it.
#[repr(align(64))]
pub struct TopicTraffic {
    /// Bytes of batches that were appended as leader.
    pub bytes_in: Counter,
    /// Records in them.
    pub messages_in: Counter,
    /// Bytes of batches that were sent to consumers.
    pub bytes_out: Counter,
    /// Writes, the failed ones included.
    pub produces: Counter,
    /// Writes that were refused.
    pub failed_produces: Counter,
    /// Reads of consumers and followers, the failed ones included.
    pub fetches: Counter,
    /// Reads that were refused.
    pub failed_fetches: Counter,
}

impl TopicTraffic {
    /// Adds the `batches` of one write to a log to the topic's metrics of produces, bytes and
    /// records.
    #[inline]
    pub(super) fn on_appended(&self, batches: &[AppendInfo]) {
        let sum = |of: fn(&AppendInfo) -> u64| batches.iter().map(of).sum();
        self.produces.add(batches.len() as u64);
        self.bytes_in.add(sum(|batch| batch.size_bytes as u64));
        self.messages_in
            .add(sum(|batch| batch.records_count.unsigned_abs()));
    }
}

/// The counters of each topic that has a partition on this broker. A topic's counters are dropped
/// with its last partition.
#[derive(Debug, Default)]
pub(super) struct TrafficByTopic(Mutex<HashMap<TopicId, Weak<TopicTraffic>>>);

impl TrafficByTopic {
    /// The traffic counters of `topic`, which all its partitions on this broker share. They are
    /// created for the first one.
    pub(super) fn of(&self, topic: TopicId) -> Arc<TopicTraffic> {
        let mut topics = self.0.lock();
        if let Some(traffic) = topics.get(&topic).and_then(Weak::upgrade) {
            return traffic;
        }
        // Deleted topics are purged just before the table would grow, so they never make it larger.
        if topics.len() == topics.capacity() {
            topics.retain(|_, traffic| traffic.strong_count() > 0);
        }
        let traffic = Arc::default();
        topics.insert(topic, Arc::downgrade(&traffic));
        traffic
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    #[test]
    fn partitions_share_their_topics_counters_and_deleted_topics_are_forgotten() {
        let (all, id) = (TrafficByTopic::default(), |n| TopicId(Uuid::from_u128(n)));
        let staying = all.of(id(0));
        all.of(id(0)).fetches.add(2);
        (1..1000).for_each(|n| all.of(id(n)).fetches.add(1));
        assert_eq!((staying.fetches.get(), all.of(id(0)).fetches.get()), (2, 2));
        assert_eq!(all.of(id(1)).fetches.get(), 0);
        assert!(all.0.lock().len() < 10);
    }
}
