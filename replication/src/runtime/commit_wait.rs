//! The second half of a produce: waiting until it is committed, or with `acks=1` until the leader
//! has flushed it. Kafka calls this a delayed produce.

use std::sync::Arc;

use highwater_storage::{LeaderEpoch, TopicPartition};
use tokio::sync::Notify;

use super::error::PartitionError;
use super::offset_watch::Registration;
use super::partition::role::Partition;
use crate::state::commit::CommitStatus;

/// Waits until the high watermark of a partition covers an append.
#[derive(Debug)]
pub struct CommitWait {
    partition: Arc<Partition>,
    led_since: LeaderEpoch,
    required_offset: i64,
    /// Whether the wait is only for the leader's flush, not for the followers.
    is_for_flush: bool,
    notify: Arc<Notify>,
    _registration: Registration,
}

impl CommitWait {
    /// Waits for `required_offset`, the last offset of the append plus one, within the leadership
    /// that began in epoch `led_since`.
    #[must_use]
    pub fn new(partition: Arc<Partition>, led_since: LeaderEpoch, required_offset: i64) -> Self {
        Self::register(partition, led_since, required_offset, false)
    }

    /// Creates a wait that ends once the leader has flushed its log up to `required_offset`, or
    /// needs no flush, without waiting for followers. For `acks=1` under `flush.messages`, and the
    /// retry of a batch that was committed unsynced. It holds for the leadership that began in epoch `led_since`.
    pub(super) fn for_flush(
        partition: Arc<Partition>,
        led_since: LeaderEpoch,
        required_offset: i64,
    ) -> Self {
        Self::register(partition, led_since, required_offset, true)
    }

    /// Creates the wait and registers it with the watch that can end it: the partition's flushes if
    /// `is_for_flush`, otherwise its high watermark.
    fn register(
        partition: Arc<Partition>,
        led_since: LeaderEpoch,
        required_offset: i64,
        is_for_flush: bool,
    ) -> Self {
        let notify = Arc::new(Notify::new());
        let registration = if is_for_flush {
            // Every flush may end the wait, also one that does not reach the append.
            (partition.flush_watch).register(i64::MIN, Arc::clone(&notify))
        } else {
            (partition.high_watermark_watch()).register(required_offset, Arc::clone(&notify))
        };
        Self {
            partition,
            led_since,
            required_offset,
            is_for_flush,
            notify,
            _registration: registration,
        }
    }

    pub fn topic_partition(&self) -> &TopicPartition {
        self.partition.topic_partition()
    }

    /// Completes when the append is committed. The caller sets the time limit.
    ///
    /// # Errors
    /// The leadership was lost, the in-sync replicas became too few after the append, or its flush
    /// failed; the records stay in the log.
    pub async fn committed(&self) -> Result<(), PartitionError> {
        self.wait(|| Ok(())).await
    }

    /// Like [`committed`](Self::committed), for a producer, which can look for another leader.
    ///
    /// # Errors
    /// Those of [`committed`](Self::committed), or the leader is found to be [cut off](Partition::check_not_cut_off).
    pub async fn committed_unless_cut_off(&self) -> Result<(), PartitionError> {
        self.wait(|| self.partition.check_not_cut_off()).await
    }

    /// Calls `may_wait` whenever the append is found to be uncommitted.
    async fn wait(
        &self,
        may_wait: impl Fn() -> Result<(), PartitionError>,
    ) -> Result<(), PartitionError> {
        let log = self.partition.log();
        loop {
            // Read before the status: if the leadership still lasts afterwards, the log was not
            // truncated, and these offsets were those of this append.
            let is_unflushed = log.synced_offset() < self.required_offset && log.is_flush_owed();
            let status = (self.partition).commit_status(self.led_since, self.required_offset)?;
            if is_unflushed && let Some(error) = self.partition.flush_error() {
                return Err(error.into());
            }
            let status = match status {
                status if !self.is_for_flush => status,
                _ if is_unflushed => CommitStatus::Waiting,
                // A sole replica acknowledges only what consumers can read already.
                CommitStatus::Waiting if !self.partition.leads_followers() => CommitStatus::Waiting,
                _ => CommitStatus::Committed,
            };
            match status {
                CommitStatus::Committed => return Ok(()),
                CommitStatus::NotEnoughReplicasAfterAppend => {
                    return Err(PartitionError::NotEnoughReplicasAfterAppend);
                }
                CommitStatus::Waiting => {
                    may_wait()?;
                    self.notify.notified().await;
                }
            }
        }
    }
}
