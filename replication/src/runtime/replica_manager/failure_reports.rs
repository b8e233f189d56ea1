//! Notices failed logs that the controller has not heard of within `log.dir.failure.timeout.ms`.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use highwater_host::clock;
use highwater_storage::{TopicId, TopicPartition};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use super::ReplicaManager;
use crate::cluster::directories::{ReplicaLocation, wanted_directory};

/// The replicas whose logs have failed, and when; the oldest first.
#[derive(Debug, Default)]
pub(super) struct FailedLogs {
    waiting: Mutex<VecDeque<(Instant, TopicId, i32)>>,
    added: Notify,
}

impl FailedLogs {
    /// Records that the log of this partition has failed just now, which starts the time limit for
    /// telling the controller.
    pub(super) fn add(&self, topic_id: TopicId, partition: i32) {
        self.waiting
            .lock()
            .push_back((clock::now(), topic_id, partition));
        self.added.notify_one();
    }
}

impl ReplicaManager {
    /// Completes with a partition whose log failed `timeout` ago and is still not marked lost in
    /// the metadata, so that no other replica can take over. The broker then stops, as
    /// `log.dir.failure.timeout.ms` demands. Only one task may wait.
    pub async fn until_failure_is_unreported(&self, timeout: Duration) -> TopicPartition {
        loop {
            let oldest = self.failed.waiting.lock().front().copied();
            let Some((since, topic_id, index)) = oldest else {
                self.failed.added.notified().await;
                continue;
            };
            sleep(timeout.saturating_sub(clock::now() - since)).await;
            if let Some(unreported) = self.unreported(topic_id, index) {
                return unreported;
            }
            self.failed.waiting.lock().pop_front();
        }
    }

    /// The name of the partition, if its log here has failed and the controller still has to be
    /// told.
    fn unreported(&self, topic_id: TopicId, index: i32) -> Option<TopicPartition> {
        let replica = self.hosted.load().by_id.get(&topic_id)?.hosted(index)?;
        replica.log().failure()?;
        let image = Arc::clone(&self.context.image());
        let partition = image.topic_by_id(topic_id)?.partition(index)?;
        let nowhere = ReplicaLocation {
            lies_in: None,
            is_only_directory: false,
        };
        wanted_directory(partition, self.local_broker(), nowhere)
            .map(|_| replica.topic_partition().clone())
    }
}
