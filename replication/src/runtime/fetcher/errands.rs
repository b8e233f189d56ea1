//! What an answer needs that takes time: questions to the leader, and cuts of the log. The partition stays out of the
//! fetches meanwhile, and the others go on.

use std::sync::Arc;

use bytes::Bytes;
use highwater_host::task;
use highwater_storage::LeaderEpoch;

use super::answers::{Answered, append};
use super::followed::topic_id_partition;
use super::task::Fetcher;
use crate::runtime::leader_endpoint::{FetchedRecords, LeaderEndpointError, ReplicaOffset};
use crate::runtime::partition::{FollowError, Partition};
use crate::state::epoch_gaps::EpochGap;
use crate::state::follower::{FollowerStep, LeaderError, LogEndStep, LogStartStep};
use crate::state::truncation::{EpochEnd, truncation};

/// What is to be done for a partition before it is fetched again.
pub(super) enum Errand {
    /// Act on this answer to a fetch at the start of a hole.
    ResolveHole(FetchedRecords),
    /// Ask where the epochs in the gaps of these records begin, and append them to a log that may have to begin anew.
    Append(FetchedRecords, Vec<EpochGap>),
    /// Cut the log at this offset.
    Truncate(i64),
    /// Ask where the leader's log begins and ends.
    FindOffset,
}

impl Errand {
    /// Copies its records, which would keep their whole response in memory, and gives their size.
    fn own_records(&mut self) -> usize {
        let (Self::ResolveHole(fetched) | Self::Append(fetched, _)) = self else {
            return 0;
        };
        fetched.records = Bytes::copy_from_slice(&fetched.records);
        fetched.records.len()
    }
}

impl Fetcher {
    /// Waits while errands keep more records than one response may have.
    pub(super) async fn until_errands_keep_little(&self) {
        let most = self.context.settings().replica_fetch_response_max_bytes;
        let is_little = |bytes: &usize| *bytes <= usize::try_from(most).unwrap_or(0);
        // The sender is the fetcher's own, so the channel stays open.
        let _ = self.kept_bytes.subscribe().wait_for(is_little).await;
    }

    pub(super) fn begin_errand(self: &Arc<Self>, answered: Answered, mut errand: Errand) {
        self.followed.on_errand_begun(&answered.followed);
        let (this, bytes) = (Arc::clone(self), errand.own_records());
        self.kept_bytes.send_modify(|kept| *kept += bytes);
        self.run_beside(async move {
            if let Err(error) = this.carry_out(&answered, errand).await {
                this.on_look_up_error(&answered, &error);
            }
            this.kept_bytes.send_modify(|kept| *kept -= bytes);
            this.followed.on_errand_ended(&answered.followed);
        });
    }

    async fn carry_out(&self, answered: &Answered, errand: Errand) -> Result<(), LookUpError> {
        let sent = answered.sent;
        match errand {
            Errand::ResolveHole(fetched) => {
                self.change_log(answered, move |partition| {
                    partition.on_answer_at_hole(sent, &fetched)
                })
                .await;
            }
            Errand::Append(fetched, gaps) => {
                let partition = &answered.followed.partition;
                let starts = self.starts_in_gaps(partition, sent.leader_epoch, gaps);
                let (starts, records) = (starts.await?, fetched.clone());
                let appended = self.on_disk(answered, move |partition| {
                    append(partition, sent, &records, &starts)
                });
                self.on_appended(answered, &fetched, appended.await);
            }
            Errand::Truncate(offset) => self.truncate(answered, offset).await,
            Errand::FindOffset => self.find_offset(answered).await?,
        }
        Ok(())
    }

    /// Does what may wait for the disk where that disturbs nobody.
    async fn on_disk<T: Send + 'static>(
        &self,
        answered: &Answered,
        work: impl FnOnce(&Partition) -> Result<T, FollowError> + Send + 'static,
    ) -> Result<T, FollowError> {
        let _turn = self.disk_turn.lock().await;
        let (all, followed) = (Arc::clone(&self.followed), Arc::clone(&answered.followed));
        // A partition that was added again, even in the same leader epoch, may have acknowledged records since.
        let done = task::spawn_blocking(move || {
            if all.has(&followed) {
                work(&followed.partition)
            } else {
                Err(FollowError::Stale)
            }
        });
        // The panic hook has told where; the log is in an unknown state.
        (done.await).unwrap_or_else(|error| Err(FollowError::Corrupt(error.to_string())))
    }

    /// Changes the log, and goes on where it ends then.
    async fn change_log(
        &self,
        answered: &Answered,
        change: impl FnOnce(&Partition) -> Result<(), FollowError> + Send + 'static,
    ) {
        match self.on_disk(answered, change).await {
            Ok(()) => self.go_on_at_log_end(answered),
            Err(error) => self.on_follow_error(answered, error),
        }
    }

    /// Cuts the log. If there is nothing to cut, the leader would answer the same again.
    async fn truncate(&self, answered: &Answered, offset: i64) {
        let leader_epoch = answered.sent.leader_epoch;
        let _expected = answered.followed.partition.log().expect_truncation(offset);
        self.change_log(answered, move |partition| {
            partition.truncate_as_follower(leader_epoch, offset)
        })
        .await;
    }

    /// After OFFSET_OUT_OF_RANGE: finds out where the leader's log begins and ends, and goes on
    /// there.
    async fn find_offset(&self, answered: &Answered) -> Result<(), LookUpError> {
        let partition = &answered.followed.partition;
        let leader_epoch = answered.sent.leader_epoch;
        let log = partition.followed_log();
        let leader_end = self.list_offset(answered, ReplicaOffset::LogEnd).await?;
        let topic_partition = partition.topic_partition();
        let step = answered.state.on_leader_log_end_offset(leader_end, &log);
        let truncates = matches!(step, LogEndStep::TruncateTo(_));
        tracing::warn!(%topic_partition, %leader_epoch, fetch_offset = answered.sent.fetch_offset, leader_end, truncates, "the leader does not have the offset");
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

    fn on_look_up_error(&self, answered: &Answered, error: &LookUpError) {
        let topic_partition = answered.followed.partition.topic_partition();
        tracing::warn!(%topic_partition, %error, "the leader does not tell its offsets");
        match error {
            LookUpError::Leader(error) if answered.state.on_error(*error) == FollowerStep::Fail => {
                self.fence(answered);
            }
            LookUpError::Leader(_) | LookUpError::Endpoint(_) => self.back_off(answered),
        }
    }
}

/// Why a leader's offsets are not known.
#[derive(Debug, thiserror::Error)]
pub(super) enum LookUpError {
    #[error(transparent)]
    Endpoint(#[from] LeaderEndpointError),
    #[error(transparent)]
    Leader(#[from] LeaderError),
}
