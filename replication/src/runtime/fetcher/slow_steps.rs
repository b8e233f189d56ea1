//! Carries out the *slow steps* that answers need: look-ups at the leader, and changes of
//! the log that wait for the disk. The partition stays out of the fetches meanwhile, and the
//! fetcher's other partitions go on.

use std::sync::Arc;

use bytes::Bytes;
use highwater_host::task;
use highwater_storage::log::ExpectedTruncation;
use highwater_storage::{LeaderEpoch, Log, StorageError};

use super::answered::Answered;
use super::followed::topic_id_partition;
use super::task::{Fetcher, disk_turns};
use crate::runtime::leader_endpoint::{LeaderEndpointError, ReplicaOffset};
use crate::runtime::partition::{FollowError, Outcome, Partition, Received};
use crate::state::follower::{LeaderAnswer, LeaderError};
use crate::state::steps::{FollowerStep, LogChange, Question};
use crate::state::truncation::EpochEnd;

impl Fetcher {
    /// Waits until the unfinished slow steps (appends and other work that runs beside the fetch
    /// loop) hold no more than `replica.fetch.response.max.bytes` of records. This bounds the
    /// fetcher's memory.
    pub(super) async fn until_slow_steps_hold_little(&self) {
        let most = self.context.settings().replica_fetch_response_max_bytes;
        let is_little = |bytes: &usize| *bytes <= usize::try_from(most).unwrap_or(0);
        // The sender is the fetcher's own, so the channel stays open.
        let _ = self.kept_bytes.subscribe().wait_for(is_little).await;
    }

    /// Starts `step`, which waits for the disk or the leader, concurrently with the fetch loop. Its
    /// partition is left out of fetches until the step has ended.
    pub(super) fn begin_slow_step(
        self: &Arc<Self>,
        answered: Answered,
        mut received: Received,
        step: FollowerStep,
    ) {
        self.followed.on_slow_step_begun(&answered.followed);
        // A slice would keep the whole Fetch response in memory.
        received.records = Bytes::copy_from_slice(&received.records);
        let (this, bytes) = (Arc::clone(self), received.records.len());
        self.kept_bytes.send_modify(|kept| *kept += bytes);
        self.run_beside(async move {
            if let Err(error) = this.carry_out(&answered, received, step).await {
                this.on_look_up_error(&answered, &error);
            }
            this.kept_bytes.send_modify(|kept| *kept -= bytes);
            this.followed.on_slow_step_ended(&answered.followed);
        });
    }

    /// Carries out `step` and those that follow from it. Only a failed look-up at the leader is
    /// returned; errors of the log are handled here.
    async fn carry_out(
        &self,
        answered: &Answered,
        mut received: Received,
        step: FollowerStep,
    ) -> Result<(), LookUpError> {
        let (partition, sent) = (&answered.followed.partition, answered.sent);
        let mut next = Some(step);
        while let Some(step) = next {
            let outcome = if let FollowerStep::Ask(question) = step {
                received = self.ask(answered, question).await?.into();
                let outcome = partition.follow_at_once(sent, &received);
                if let LeaderAnswer::LogEnd(leader_end) = received.answer {
                    tracing::warn!(
                        topic_partition = %partition.topic_partition(), leader_epoch = %sent.leader_epoch,
                        fetch_offset = sent.fetch_offset, leader_end, truncates = leader_end < sent.fetch_offset,
                        "this follower's fetch offset is out of range on the leader"
                    );
                }
                outcome
            } else {
                let _expected = expect_truncation(partition.log(), &step);
                let starts = match step {
                    FollowerStep::Append(append) => Some(
                        self.starts_in_gaps(partition, sent.leader_epoch, append.gaps)
                            .await?,
                    ),
                    _ => None,
                };
                let received = received.clone();
                let follow = move |partition: &Partition| {
                    partition.follow(sent, &received, starts.as_deref(), Log::is_short_of_space)
                };
                self.on_disk(answered, follow).await
            };
            next = self.on_outcome(answered, &received, outcome);
        }
        Ok(())
    }

    /// Runs `work` on the answered partition on a blocking thread, one at a time for each fetcher.
    /// Fails with [`FollowError::Stale`] if the partition was removed or added again meanwhile.
    async fn on_disk(
        &self,
        answered: &Answered,
        work: impl FnOnce(&Partition) -> Result<Outcome, FollowError> + Send + 'static,
    ) -> Result<Outcome, FollowError> {
        let turns = if answered.followed.partition.log().is_disk_slow() {
            1
        } else {
            disk_turns() as u32
        };
        // The semaphore is never closed.
        let _turn = self.disk_turns.acquire_many(turns).await;
        let (all, followed) = (Arc::clone(&self.followed), Arc::clone(&answered.followed));
        // A partition that was added again, even in the same leader epoch, may have acknowledged records since.
        let done = task::spawn_blocking(move || {
            if all.has(&followed) {
                work(&followed.partition)
            } else {
                Err(FollowError::Stale)
            }
        });
        done.await.unwrap_or_else(|_| {
            let dir = answered.followed.partition.log().dir();
            Err(StorageError::Panicked { dir }.into())
        })
    }

    async fn ask(
        &self,
        answered: &Answered,
        question: Question,
    ) -> Result<LeaderAnswer, LookUpError> {
        let (partition, leader_epoch) = (&answered.followed.partition, answered.sent.leader_epoch);
        Ok(match question {
            Question::LogEnd => {
                LeaderAnswer::LogEnd(self.list_offset(answered, ReplicaOffset::LogEnd).await?)
            }
            Question::LogStart => {
                LeaderAnswer::LogStart(self.list_offset(answered, ReplicaOffset::LogStart).await?)
            }
            Question::EpochEnd(epoch) => {
                LeaderAnswer::EpochEnd(self.epoch_end(partition, leader_epoch, epoch).await?)
            }
        })
    }

    /// Asks the leader for the start or the end of its log.
    async fn list_offset(
        &self,
        answered: &Answered,
        which: ReplicaOffset,
    ) -> Result<i64, LookUpError> {
        let partition = topic_id_partition(&answered.followed.partition);
        let leader_epoch = answered.sent.leader_epoch;
        let asked = self.endpoint.list_offset(partition, leader_epoch, which);
        Ok(asked.await??)
    }

    /// Asks the leader, in its current `leader_epoch`, where `epoch` ends in its log
    /// (OffsetForLeaderEpoch).
    pub(super) async fn epoch_end(
        &self,
        partition: &Partition,
        leader_epoch: LeaderEpoch,
        epoch: LeaderEpoch,
    ) -> Result<Option<EpochEnd>, LookUpError> {
        let partition = topic_id_partition(partition);
        let asked = (self.endpoint).end_offset_for_epoch(partition, leader_epoch, epoch);
        Ok(asked.await??)
    }

    /// Handles a failed look-up at the leader: stops fetching the partition if its leader epoch is
    /// fenced, and otherwise backs off.
    fn on_look_up_error(&self, answered: &Answered, error: &LookUpError) {
        let topic_partition = answered.followed.partition.topic_partition();
        tracing::warn!(%topic_partition, %error, "cannot get the partition's offsets from the leader");
        match error {
            LookUpError::Leader(LeaderError::FencedLeaderEpoch) => self.fence(answered),
            LookUpError::Leader(_) | LookUpError::Endpoint(_) => self.back_off(answered),
        }
    }
}

/// Announces the truncation in `step` while that waits for its turn, so that many logs share a write of the checkpoints.
fn expect_truncation(log: &Arc<Log>, step: &FollowerStep) -> Option<ExpectedTruncation> {
    let FollowerStep::Reposition(changes) = step else {
        return None;
    };
    let offset = match changes.first()? {
        LogChange::Truncate(cut) => cut.offset,
        LogChange::RestartAt {
            sets_aside: false, ..
        } => log.log_start_offset(),
        _ => return None,
    };
    Some(log.expect_truncation(offset))
}

/// Why a look-up of an offset or an epoch at the leader has failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum LookUpError {
    #[error(transparent)]
    Endpoint(#[from] LeaderEndpointError),
    #[error(transparent)]
    Leader(#[from] LeaderError),
}
