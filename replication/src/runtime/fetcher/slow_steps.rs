//! Carries out the [slow steps](SlowStep) that answers need: look-ups at the leader, and changes of
//! the log that wait for the disk. The partition stays out of the fetches meanwhile, and the
//! fetcher's other partitions go on.

use std::sync::Arc;

use highwater_host::task;
use highwater_storage::LeaderEpoch;

use super::answered::{Answered, SlowStep, append};
use super::followed::topic_id_partition;
use super::task::{Fetcher, disk_turns};
use crate::runtime::leader_endpoint::{LeaderEndpointError, ReplicaOffset};
use crate::runtime::partition::{FollowError, Partition};
use crate::state::follower::{FollowerStep, LeaderError, LogEndStep, LogStartStep};
use crate::state::truncation::{EpochEnd, truncation};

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

    /// Starts `slow_step`, work that waits for the disk or the leader, concurrently with the fetch
    /// loop. Its partition is left out of fetches until the step has ended.
    pub(super) fn begin_slow_step(self: &Arc<Self>, answered: Answered, mut slow_step: SlowStep) {
        self.followed.on_slow_step_begun(&answered.followed);
        let (this, bytes) = (Arc::clone(self), slow_step.own_records());
        self.kept_bytes.send_modify(|kept| *kept += bytes);
        self.run_beside(async move {
            if let Err(error) = this.carry_out(&answered, slow_step).await {
                this.on_look_up_error(&answered, &error);
            }
            this.kept_bytes.send_modify(|kept| *kept -= bytes);
            this.followed.on_slow_step_ended(&answered.followed);
        });
    }

    /// Runs one slow step to its end: an append that needs a look-up or a fresh log, a truncation,
    /// the recovery from OFFSET_OUT_OF_RANGE, or the handling of a hole in the log. Only a failed
    /// look-up at the leader is returned; errors of the log are handled here.
    async fn carry_out(&self, answered: &Answered, slow_step: SlowStep) -> Result<(), LookUpError> {
        let sent = answered.sent;
        match slow_step {
            SlowStep::ResolveHole(fetched) => {
                self.change_log(answered, move |partition| {
                    partition.on_answer_at_hole(sent, &fetched)
                })
                .await;
            }
            SlowStep::Append(fetched, gaps, preparation) => {
                let partition = &answered.followed.partition;
                let starts = self.starts_in_gaps(partition, sent.leader_epoch, gaps);
                let (starts, records) = (starts.await?, fetched.clone());
                let appended = self.on_disk(answered, move |partition| {
                    if let Some(preparation) = preparation {
                        partition.prepare(sent, preparation)?;
                    }
                    append(partition, sent, &records, &starts)
                });
                self.on_appended(answered, &fetched, appended.await);
            }
            SlowStep::Prepare(preparation) => {
                let prepare = move |partition: &Partition| partition.prepare(sent, preparation);
                match self.on_disk(answered, prepare).await {
                    Ok(true) => {
                        let log = answered.followed.partition.followed_log();
                        self.update(answered, |state| state.on_log_changed(&log));
                    }
                    Ok(false) => self.back_off(answered),
                    Err(error) => self.on_follow_error(answered, error),
                }
            }
            SlowStep::Truncate(offset) => self.truncate(answered, offset).await,
            SlowStep::FindOffset => self.find_offset(answered).await?,
        }
        Ok(())
    }

    /// Runs `work` on the answered partition on a blocking thread, one at a time for each fetcher.
    /// Fails with [`FollowError::Stale`] if the partition was removed or added again meanwhile.
    async fn on_disk<T: Send + 'static>(
        &self,
        answered: &Answered,
        work: impl FnOnce(&Partition) -> Result<T, FollowError> + Send + 'static,
    ) -> Result<T, FollowError> {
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
        // `work` has panicked. The panic hook has logged where; the log is in an unknown state.
        (done.await).unwrap_or_else(|error| Err(FollowError::Corrupt(error.to_string())))
    }

    /// Runs `change`, such as a truncation, on the answered partition on a blocking thread. Then
    /// moves the fetch position to the log's new end, or handles the error.
    async fn change_log(
        &self,
        answered: &Answered,
        change: impl FnOnce(&Partition) -> Result<(), FollowError> + Send + 'static,
    ) {
        match self.on_disk(answered, change).await {
            Ok(()) => {
                answered.followed.on_log_written();
                self.go_on_at_log_end(answered);
            }
            Err(error) => self.on_follow_error(answered, error),
        }
    }

    /// Truncates the partition's log to `offset` on a blocking thread, and fetches on from its new
    /// end.
    async fn truncate(&self, answered: &Answered, offset: i64) {
        let leader_epoch = answered.sent.leader_epoch;
        let _expected = answered.followed.partition.log().expect_truncation(offset);
        self.change_log(answered, move |partition| {
            partition.truncate_as_follower(leader_epoch, offset)
        })
        .await;
    }

    /// Recovers from OFFSET_OUT_OF_RANGE: asks where the leader's log ends and begins, and
    /// truncates the local log or starts it afresh to fit.
    async fn find_offset(&self, answered: &Answered) -> Result<(), LookUpError> {
        let partition = &answered.followed.partition;
        let leader_epoch = answered.sent.leader_epoch;
        let log = partition.followed_log();
        let leader_end = self.list_offset(answered, ReplicaOffset::LogEnd).await?;
        let topic_partition = partition.topic_partition();
        let step = answered.state.on_leader_log_end_offset(leader_end, &log);
        let truncates = matches!(step, LogEndStep::TruncateTo(_));
        tracing::warn!(
            %topic_partition, %leader_epoch, fetch_offset = answered.sent.fetch_offset, leader_end, truncates,
            "this follower's fetch offset is out of range on the leader"
        );
        if let LogEndStep::TruncateTo(offset) = step {
            self.truncate(answered, offset).await;
            return Ok(());
        }
        let leader_start = self.list_offset(answered, ReplicaOffset::LogStart).await?;
        let step = answered
            .state
            .on_leader_log_start_offset(leader_start, &log);
        match step {
            LogStartStep::RestartAt(offset) => {
                let own = partition.log();
                let _expected =
                    (log.hole.is_none()).then(|| own.expect_truncation(own.log_start_offset()));
                self.change_log(answered, move |partition| {
                    partition.restart_as_follower(leader_epoch, offset)
                })
                .await;
            }
            LogStartStep::FindEpochEnd(epoch) => {
                let end = self.epoch_end(partition, leader_epoch, epoch).await?;
                let cut = truncation(end, &log);
                self.truncate(answered, cut.offset).await;
            }
            LogStartStep::FetchAgain => self.back_off(answered),
        }
        Ok(())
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
            LookUpError::Leader(error) if answered.state.on_error(*error) == FollowerStep::Fail => {
                self.fence(answered);
            }
            LookUpError::Leader(_) | LookUpError::Endpoint(_) => self.back_off(answered),
        }
    }
}

/// Why a look-up of an offset or an epoch at the leader has failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum LookUpError {
    #[error(transparent)]
    Endpoint(#[from] LeaderEndpointError),
    #[error(transparent)]
    Leader(#[from] LeaderError),
}
