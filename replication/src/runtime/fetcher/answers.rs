//! Carries out a fetch response, partition by partition.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use highwater_storage::StorageError;

use super::answered::Answered;
use super::followed::Followed;
use super::session::FetchSession;
use super::task::Fetcher;
use crate::runtime::condition::Obstacle;
use crate::runtime::leader_endpoint::FetchedPartition;
use crate::runtime::partition::{FollowError, FollowerAppend, Outcome, Received};
use crate::state::follower::{FollowerState, LeaderAnswer, LeaderError, refusal_backoff_ms};
use crate::state::steps::FollowerStep;

/// After appending this many bytes, the fetcher yields its thread to other tasks.
const BYTES_BETWEEN_YIELDS: usize = 1 << 20;
/// After a small response, the next fetch waits so long for the flushes. On a fast disk it then
/// reports them too, which saves two requests.
const BRIEF_FLUSH_WAIT: Duration = Duration::from_millis(2);
/// The records of a larger response are synced while the next ones arrive.
const SMALL_RESPONSE_BYTES: usize = 256 << 10;
/// A fetcher waits at least this long for a flush that must precede the fetch, however small
/// `replica.fetch.wait.max.ms` is.
const MIN_FLUSH_WAIT: Duration = Duration::from_millis(200);
/// The error with which a leader refuses a fetcher that is not authorized to replicate.
const TOPIC_AUTHORIZATION_FAILED: i16 = 29;

impl Fetcher {
    /// Handles each partition of a Fetch response: appends its records, backs off, or starts a
    /// truncation or an offset look-up beside the fetch loop. Then waits, for a limited time, for
    /// the flushes that the appends have made due.
    pub(super) async fn on_answers(
        self: &Arc<Self>,
        session: &FetchSession,
        answers: Vec<FetchedPartition>,
    ) {
        let (mut unyielded, mut flushing) = (0, Vec::new());
        let mut has_begun_slow_step = false;
        let record_bytes =
            |it: &FetchedPartition| it.answer.as_ref().map_or(0, |it| it.records.len());
        // The last of several partitions with records may have got only the remainder of the
        // response's limit. It keeps its place, or it could be the last in every response.
        let served = answers.iter().filter(|it| record_bytes(it) > 0).count();
        let response_bytes: usize = answers.iter().map(record_bytes).sum();
        let mut turns = served.saturating_sub(1).max(1);
        for answer in answers {
            let key = (answer.topic_id, answer.partition);
            let Some(sent) = session.sent(&key) else {
                continue;
            };
            let Some((followed, state)) = self.followed.get(&key) else {
                continue;
            };
            let bytes = record_bytes(&answer);
            if bytes > 0 && turns > 0 {
                turns -= 1;
                self.followed.on_served(&followed);
            }
            let answered = Answered { followed, sent };
            unyielded += bytes;
            if (answer.answer.as_ref()).is_ok_and(|it| it.flush_offset.is_some()) {
                (answered.followed.has_named_flush).store(true, Ordering::Relaxed);
            }
            if !state.expects(sent, self.context.now_ms()) {
                continue;
            }
            let (partition, received) =
                (&answered.followed.partition, Received::from(answer.answer));
            let outcome = partition.follow_at_once(sent, &received);
            if let Some(step) = self.on_outcome(&answered, &received, outcome) {
                self.begin_slow_step(answered, received, step);
                has_begun_slow_step = true;
            } else if bytes > 0 && partition.log().is_flush_owed() {
                flushing.push(answered.followed);
            }
            if unyielded >= BYTES_BETWEEN_YIELDS {
                unyielded = 0;
                tokio::task::yield_now().await;
            }
        }
        // Only now, or the first partition would have a round of the journal to itself.
        flushing.iter().for_each(|it| it.partition.flush_soon());
        if has_begun_slow_step {
            self.until_slow_steps_hold_little().await;
        }
        if !flushing.is_empty() {
            self.wait_for_flushes(&flushing, response_bytes).await;
        }
    }

    /// Waits, for a limited time, for the flushes that a response with `bytes` of records has made due. The next fetch
    /// reports how far those that are late have come, or leaves their partitions out.
    async fn wait_for_flushes(&self, flushing: &[Arc<Followed>], bytes: usize) {
        let longest = if flushing.iter().any(|it| it.has_to_flush_first()) {
            let longest = self.context.settings().replica_fetch_wait_max_ms;
            Duration::from_millis(longest.unsigned_abs().into()).max(MIN_FLUSH_WAIT)
        } else if bytes <= SMALL_RESPONSE_BYTES {
            BRIEF_FLUSH_WAIT
        } else {
            return;
        };
        let all = async {
            for followed in flushing {
                followed.partition.flushed().await;
            }
        };
        let _ = tokio::time::timeout(longest, all).await;
    }

    /// Updates the follower's state with the `outcome` of a step for what it has `received`. Returns a step that is
    /// deferred, and waits for the disk or for another request to the leader.
    pub(super) fn on_outcome(
        &self,
        answered: &Answered,
        received: &Received,
        outcome: Result<Outcome, FollowError>,
    ) -> Option<FollowerStep> {
        match outcome {
            Ok(Outcome::Appended(appended)) => self.on_appended(answered, received, appended),
            Ok(Outcome::Prepared) => {
                let log = answered.followed.partition.log();
                self.update(answered, |state| state.on_log_changed(&**log));
            }
            Ok(Outcome::Repositioned) => {
                answered.followed.on_log_written();
                self.go_on_at_log_end(answered);
            }
            Ok(Outcome::Deferred(FollowerStep::BackOff)) => match received.answer {
                LeaderAnswer::Error(error) => self.on_refusal(answered, error),
                _ => self.back_off(answered),
            },
            Ok(Outcome::Deferred(FollowerStep::Fail)) => self.fence(answered),
            Ok(Outcome::Deferred(step)) => return Some(step),
            Err(error) => self.on_follow_error(answered, error),
        }
        None
    }

    fn on_appended(&self, answered: &Answered, received: &Received, appended: FollowerAppend) {
        answered.followed.on_answered();
        if appended.size_bytes > 0 {
            answered.followed.on_log_written();
        }
        self.update(answered, |state| {
            state.on_appended(
                appended.log_end_offset,
                appended.last_epoch,
                appended.leader_high_watermark,
            );
        });
        if appended.size_bytes == 0 && !received.records.is_empty() {
            // The answer had only batches of a later leader epoch, which the metadata will bring soon.
            self.back_off(answered);
        }
    }

    /// Moves the fetch position to the end of the log, which may have changed. Backs off if the
    /// position is the same, since the leader would give the same answer.
    fn go_on_at_log_end(&self, answered: &Answered) {
        let log = answered.followed.partition.log();
        let mut has_moved = false;
        self.update(answered, |state| {
            let before = state.position();
            state.on_log_changed(&**log);
            has_moved = state.position() != before;
        });
        if !has_moved {
            self.back_off(answered);
        }
    }

    /// Handles a failed append or truncation: fetches again from the log's end, after a back-off if
    /// need be, or stops following the partition if the error will not pass.
    fn on_follow_error(&self, answered: &Answered, error: FollowError) {
        let topic_partition = answered.followed.partition.topic_partition();
        let leader = self.leader;
        match error {
            // The replica's role has changed, or it is being deleted.
            FollowError::Stale | FollowError::Storage(StorageError::Closed(_)) => {
                self.go_on_at_log_end(answered);
            }
            FollowError::Corrupt(reason) => {
                tracing::error!(
                    %topic_partition, %leader, fetch_offset = answered.sent.fetch_offset, reason,
                    "discarding the records fetched from the leader, and fetching them again"
                );
                self.go_on_at_log_end(answered);
                self.back_off(answered);
                let obstacle = Obstacle::FetchRefused(FollowError::Corrupt(reason).to_string());
                self.followed.on_setback(&answered.followed, obstacle);
            }
            FollowError::Storage(error @ StorageError::Panicked { .. }) => {
                tracing::error!(%topic_partition, %error, "cannot replicate the partition from its leader for now; retrying");
                self.go_on_at_log_end(answered);
                self.back_off(answered);
                (self.followed)
                    .on_setback(&answered.followed, Obstacle::AppendFails(error.to_string()));
            }
            FollowError::Storage(error) if error.is_shortage() => {
                let log = answered.followed.partition.log();
                let was_blocked = answered.followed.is_blocked.swap(true, Ordering::Relaxed);
                self.update(answered, |state| state.on_log_changed(&**log));
                let obstacle = if error.is_storage_full() {
                    Obstacle::NoSpace(answered.followed.partition.log().log_dir())
                } else {
                    Obstacle::AppendFails(error.to_string())
                };
                self.followed.on_setback(&answered.followed, obstacle);
                if was_blocked {
                    self.back_off(answered);
                } else {
                    // No back-off: writes with `acks=all` wait until the leader has heard of this.
                    tracing::error!(
                        %topic_partition, %error,
                        "cannot replicate the partition from its leader for now; retrying"
                    );
                }
            }
            error @ (FollowError::Storage(_) | FollowError::Unexpected(_)) => {
                self.fail(&answered.followed, error);
            }
        }
    }

    /// Stops fetching a partition after FENCED_LEADER_EPOCH, until the metadata brings the new
    /// leader epoch.
    pub(super) fn fence(&self, answered: &Answered) {
        let topic_partition = answered.followed.partition.topic_partition();
        let leader_epoch = answered.sent.leader_epoch;
        tracing::debug!(
            %topic_partition, leader = %self.leader, %leader_epoch,
            "the leader has a newer leader epoch; waiting for this broker's metadata to catch up"
        );
        self.update(answered, FollowerState::on_failed);
    }

    /// Leaves the partition out of fetches for `replica.fetch.backoff.ms`.
    pub(super) fn back_off(&self, answered: &Answered) {
        let backoff_ms = self.context.settings().replica_fetch_backoff_ms;
        let until_ms = self.context.now_ms().saturating_add(backoff_ms);
        self.update(answered, |state| state.on_back_off(until_ms));
    }

    /// Logs that the leader has refused to serve the partition, and backs off: briefly in a new
    /// leader epoch, longer later.
    fn on_refusal(&self, answered: &Answered, error: LeaderError) {
        let now_ms = self.context.now_ms();
        let followed_ms = now_ms - answered.followed.since_ms;
        let longest_ms = self.context.settings().replica_fetch_backoff_ms;
        let until_ms = now_ms.saturating_add(refusal_backoff_ms(error, followed_ms, longest_ms));
        self.update(answered, |state| state.on_back_off(until_ms));
        let topic_partition = answered.followed.partition.topic_partition();
        let (leader, leader_epoch) = (self.leader, answered.sent.leader_epoch);
        let obstacle = Obstacle::FetchRefused(format!("broker {leader} answers with {error}"));
        self.followed.on_setback(&answered.followed, obstacle);
        // The endpoint logs a missing authorization itself, once for all partitions.
        if matches!(error, LeaderError::Other(code) if code != TOPIC_AUTHORIZATION_FAILED) {
            tracing::warn!(
                %topic_partition, %leader, %leader_epoch, %error,
                "the leader returned an error for this follower's fetch"
            );
        } else {
            tracing::debug!(
                %topic_partition, %leader, %leader_epoch, %error,
                "the leader returned an error for this follower's fetch"
            );
        }
    }

    /// Applies `change` to the follower state of the partition that a fetch answer is for. Does
    /// nothing if the partition has since been removed from this fetcher or added again, which
    /// makes the answer stale.
    fn update(&self, answered: &Answered, change: impl FnOnce(&mut FollowerState)) {
        self.followed.update(&answered.followed, change);
    }
}
