//! Keeps a consumer from committing records that have not reached the output.
//!
//! A consumer commits only when it has no buffered record, and the printer flushes before that. So only the commit on
//! closing can come too early.

use std::sync::Arc;

use highwater_cluster_client::admin::{KafkaError, TopicPartition};
use highwater_cluster_client::consumer::{Consumer, Offsets, Received};

type Place = (Arc<TopicPartition>, i64);

#[derive(Default)]
pub(super) struct Unflushed {
    /// The first record of each run of one partition's records that was written since the last flush.
    firsts: Vec<Place>,
    /// The record that is being decoded or printed.
    current: Option<Place>,
}

impl Unflushed {
    pub(super) fn on_received(&mut self, received: Option<&Received>) {
        self.current = received.map(|it| (Arc::clone(&it.partition), it.fetched.record.offset));
    }

    pub(super) fn on_handled(&mut self, is_written: bool) {
        if let Some(place) = self.current.take().filter(|_| is_written)
            && self.firsts.last().is_none_or(|last| last.0 != place.0)
        {
            self.firsts.push(place);
        }
    }

    pub(super) fn on_flushed(&mut self) {
        self.firsts.clear();
    }

    /// Closes the consumer, so that its group continues at the first of these records.
    pub(super) async fn close(mut self, mut consumer: Consumer) -> Result<(), KafkaError> {
        self.on_handled(true);
        let mut firsts = Offsets::new();
        for (partition, offset) in self.firsts {
            firsts
                .entry(Arc::unwrap_or_clone(partition))
                .or_insert(offset);
        }
        consumer.seek(&firsts);
        Box::pin(consumer.close()).await
    }
}
