//! The second half of a produce: waiting until it is committed, or with `acks=1` until the leader
//! has flushed it or its followers have a copy. Kafka calls this a delayed produce.

use std::sync::Arc;

use highwater_storage::{LeaderEpoch, TopicPartition};
use tokio::sync::Notify;

use super::error::PartitionError;
use super::offset_watch::Registration;
use super::partition::role::Partition;
use crate::state::commit::CommitStatus;

/// What an append waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Until {
    Committed,
    /// Less than the commit, and at least one of these.
    Kept {
        /// The leader has flushed it, or needs no flush. For `acks=1` under `flush.messages`, and the retry of a batch
        /// that was committed unsynced.
        is_flushed: bool,
        /// The in-sync followers have appended it. For `acks=1` at a leader that [may be replaced](Partition::may_be_replaced).
        is_copied: bool,
    },
}

/// Waits until an append may be acknowledged.
#[derive(Debug)]
pub struct CommitWait {
    partition: Arc<Partition>,
    led_since: LeaderEpoch,
    required_offset: i64,
    until: Until,
    notify: Arc<Notify>,
    _registration: Registration,
}

impl CommitWait {
    /// Waits for `required_offset`, the last offset of the append plus one, within the leadership
    /// that began in epoch `led_since`.
    #[must_use]
    pub fn new(partition: Arc<Partition>, led_since: LeaderEpoch, required_offset: i64) -> Self {
        Self::register(partition, led_since, required_offset, Until::Committed)
    }

    /// Creates the wait and registers it with the watch that can end it.
    pub(super) fn register(
        partition: Arc<Partition>,
        led_since: LeaderEpoch,
        required_offset: i64,
        until: Until,
    ) -> Self {
        let notify = Arc::new(Notify::new());
        let registration = match until {
            Until::Committed => {
                (partition.high_watermark_watch()).register(required_offset, Arc::clone(&notify))
            }
            // Every flush or fetch may end the wait, also one that does not reach the append.
            Until::Kept { .. } => (partition.flush_watch).register(i64::MIN, Arc::clone(&notify)),
        };
        Self {
            partition,
            led_since,
            required_offset,
            until,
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
            let is_uncopied = matches!(
                self.until,
                Until::Kept {
                    is_copied: true,
                    ..
                }
            ) && !self.partition.is_copied(self.required_offset);
            let status = (self.partition).commit_status(self.led_since, self.required_offset)?;
            if is_unflushed && let Some(error) = self.partition.flush_error() {
                return Err(error.into());
            }
            let status = match (self.until, status) {
                (Until::Committed, status) => status,
                (Until::Kept { is_flushed, .. }, _)
                    if is_uncopied || (is_flushed && is_unflushed) =>
                {
                    CommitStatus::Waiting
                }
                // A sole replica acknowledges only what consumers can read already.
                (_, CommitStatus::Waiting) if !self.partition.leads_followers() => {
                    CommitStatus::Waiting
                }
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
