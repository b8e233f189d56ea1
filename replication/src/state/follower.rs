//! The state machine of a follower: where it fetches next, and which answers of the leader count.
//!
//! [`next_step`](super::following::next_step) turns an answer that [`FollowerState`] expects into a
//! step. The caller carries the step out on the log, and reports the result with an `on_*` method.
//!
//! # Invariants
//!
//! - A fetch at offset `n` acknowledges everything below `n`. So the fetch offset is always taken
//!   from the follower's own log, never from an answer.
//! - An answer counts only for the exact position at which its fetch was sent.
//! - A follower truncates where the leader's epochs say, not to its own high watermark. That one
//!   lags behind the leader's, so truncating to it could drop committed records (KIP-101). The
//!   exception is a log whose epochs cannot be compared with the leader's.
//!
//! # Example
//!
//! Broker 1 starts to follow in epoch 6. Its log ends at 115, with a record of epoch 5.
//!
//! | fetch offset, last epoch | the leader's answer | step |
//! |---|---|---|
//! | 115, 5 | diverging: epoch 5 ends at 110 | truncate to 110 |
//! | 110, 5 | offsets 110 to 129, of epoch 6 | append |
//! | 130, 6 | FENCED_LEADER_EPOCH | stop until the metadata names the next leader |

use highwater_storage::LeaderEpoch;

use super::holes::UpToHole;
use super::leadership::LogOffsets;
use super::log_summary::LogSummary;
use super::removals::LeaderRemovals;
use super::truncation::{EpochEnd, FollowerLog};

/// The position from which a follower fetches, as its Fetch request states it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FetchPosition {
    /// The first offset wanted, which acknowledges everything before it.
    pub fetch_offset: i64,
    /// The leader epoch in which the follower follows.
    pub leader_epoch: LeaderEpoch,
    /// The epoch of the last record before `fetch_offset`, if there is one.
    pub last_fetched_epoch: Option<LeaderEpoch>,
}

/// Why a leader refuses a fetch or a look-up; named as Kafka's errors.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum LeaderError {
    /// The offset is not in the leader's log.
    #[error("OFFSET_OUT_OF_RANGE")]
    OffsetOutOfRange,
    /// The follower's leader epoch is over.
    #[error("FENCED_LEADER_EPOCH")]
    FencedLeaderEpoch,
    /// The leader has not heard of the follower's leader epoch, or of the follower, yet.
    #[error("UNKNOWN_LEADER_EPOCH")]
    UnknownLeaderEpoch,
    /// The broker does not lead the partition, or it knows a newer broker epoch of the follower.
    #[error("NOT_LEADER_OR_FOLLOWER")]
    NotLeaderOrFollower,
    /// The broker does not know the partition.
    #[error("UNKNOWN_TOPIC_OR_PARTITION")]
    UnknownTopicOrPartition,
    /// The broker does not know the topic id.
    #[error("UNKNOWN_TOPIC_ID")]
    UnknownTopicId,
    /// The leader's log has another topic id than the request.
    #[error("INCONSISTENT_TOPIC_ID")]
    InconsistentTopicId,
    /// Any other error, by its code.
    #[error("error code {0}")]
    Other(i16),
}

/// A leader's answer for one partition, without the records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LeaderAnswer {
    /// Records, maybe none, that follow the position.
    Records(LeaderOffsets),
    /// The follower's log is not a prefix of the leader's.
    Diverging(EpochEnd),
    /// The answers to the [questions](super::steps::Question) of the same names.
    LogEnd(i64),
    LogStart(i64),
    EpochEnd(Option<EpochEnd>),
    /// The leader refuses.
    Error(LeaderError),
}

/// What a leader says of its log with its records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaderOffsets {
    pub high_watermark: i64,
    pub log_start_offset: i64,
    /// `None` if the log was never compacted and lacks nothing, and from Apache Kafka.
    pub removals: Option<LeaderRemovals>,
}

/// Whether a follower may fetch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Ready,
    BackedOff { until_ms: i64 },
    Failed,
}

/// A follower of one partition in one leader epoch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FollowerState {
    position: FetchPosition,
    phase: Phase,
    /// Records between our log end and the leader's high watermark, as of the last answer.
    lag: Option<i64>,
}

impl FollowerState {
    /// Begins to follow in `leader_epoch`, from the end of `log` or its first hole.
    ///
    /// The second value is an offset to which the caller must truncate first. It is set only for a
    /// log without leader epochs: such a log cannot be compared with the leader's, so only the part
    /// below its high watermark can be trusted.
    pub fn on_become_follower(
        leader_epoch: LeaderEpoch,
        log: &impl LogSummary,
    ) -> (Self, Option<i64>) {
        let log = UpToHole::new(log, &log.defects());
        let last_fetched_epoch = log.latest_epoch();
        let LogOffsets {
            high_watermark,
            log_end_offset,
            ..
        } = log.offsets();
        let truncate_to = (last_fetched_epoch.is_none() && high_watermark < log_end_offset)
            .then_some(high_watermark);
        let state = Self {
            position: FetchPosition {
                fetch_offset: truncate_to.unwrap_or(log_end_offset),
                leader_epoch,
                last_fetched_epoch,
            },
            phase: Phase::Ready,
            lag: None,
        };
        (state, truncate_to)
    }

    /// The position of the next fetch.
    #[must_use]
    pub fn position(&self) -> FetchPosition {
        self.position
    }

    /// Whether the partition may be fetched at `now_ms`: it has not failed and is not backing off.
    #[must_use]
    pub fn is_ready(&self, now_ms: i64) -> bool {
        match self.phase {
            Phase::Ready => true,
            Phase::BackedOff { until_ms } => now_ms >= until_ms,
            Phase::Failed => false,
        }
    }

    /// When the back-off after an error ends, if there is one.
    #[must_use]
    pub(crate) fn backed_off_until_ms(&self) -> Option<i64> {
        match self.phase {
            Phase::BackedOff { until_ms } => Some(until_ms),
            Phase::Ready | Phase::Failed => None,
        }
    }

    /// Whether the follower has stopped fetching for the rest of this leader epoch.
    #[must_use]
    pub fn is_failed(&self) -> bool {
        self.phase == Phase::Failed
    }

    /// Whether the follower had every committed record, as of the last answer. Such a replica is
    /// never throttled. This is the follower's own estimate, not membership in the ISR.
    #[must_use]
    pub fn is_in_sync(&self) -> bool {
        self.lag.is_some_and(|lag| lag <= 0)
    }

    /// Records between our log end and the leader's high watermark, as of the last answer.
    #[must_use]
    pub fn lag(&self) -> Option<i64> {
        self.lag
    }

    /// Whether an answer to the fetch that was sent at `sent` counts.
    ///
    /// An answer to any other position than the current one is dropped, even if only the last epoch
    /// differs: then the log was truncated and has grown back to the same offset.
    #[must_use]
    pub fn expects(&self, sent: FetchPosition, now_ms: i64) -> bool {
        sent == self.position && self.is_ready(now_ms)
    }

    /// Moves the fetch position behind an append, which may have been empty. `last_epoch` is that
    /// of the last appended batch; without a batch the known epoch stays (KAFKA-15510).
    pub fn on_appended(
        &mut self,
        log_end_offset: i64,
        last_epoch: Option<LeaderEpoch>,
        leader_high_watermark: i64,
    ) {
        self.position.fetch_offset = log_end_offset;
        if last_epoch.is_some() {
            self.position.last_fetched_epoch = last_epoch;
        }
        self.lag = Some((leader_high_watermark - log_end_offset).max(0));
        self.phase = Phase::Ready;
    }

    /// Resets the fetch position to the end of `log`, after the log was truncated, started afresh,
    /// or left in an unknown state by an error.
    pub fn on_log_changed(&mut self, log: &impl LogSummary) {
        let log = UpToHole::new(log, &log.defects());
        self.position.fetch_offset = log.offsets().log_end_offset;
        self.position.last_fetched_epoch = log.latest_epoch();
        if !self.is_failed() {
            self.phase = Phase::Ready;
        }
    }

    /// Pauses fetching until `until_ms`.
    pub fn on_back_off(&mut self, until_ms: i64) {
        if !self.is_failed() {
            self.phase = Phase::BackedOff { until_ms };
        }
    }

    /// Stops fetching for the rest of this leader epoch.
    pub fn on_failed(&mut self) {
        self.phase = Phase::Failed;
    }
}

/// The back-off, in ms, after the leader has refused to serve a partition that has been followed
/// for `followed_ms` in this leader epoch.
///
/// Right after an election the new leader has probably not seen the metadata yet, and `acks=all`
/// writes will soon wait for this follower. So the back-off begins short and grows to `longest_ms`,
/// which is `replica.fetch.backoff.ms`.
pub(crate) fn refusal_backoff_ms(error: LeaderError, followed_ms: i64, longest_ms: i64) -> i64 {
    const SHORTEST_MS: i64 = 5;
    match error {
        LeaderError::Other(_) => longest_ms,
        _ => (followed_ms / 2).max(SHORTEST_MS).min(longest_ms),
    }
}

/// The high watermark of a follower after an answer with records: the leader's, as far as its own
/// log reaches. It may go down, when a new leader knows less.
#[must_use]
pub fn follower_high_watermark(leader_high_watermark: i64, log: LogOffsets) -> i64 {
    leader_high_watermark
        .max(log.log_start_offset)
        .min(log.log_end_offset)
}

/// The offset to which a follower moves its log start after an answer with records, if it moves:
/// the leader's log start, unless that is beyond what the follower knows to be committed.
#[must_use]
pub fn follower_log_start_offset(leader_log_start_offset: i64, log: LogOffsets) -> Option<i64> {
    (leader_log_start_offset > log.log_start_offset
        && leader_log_start_offset <= log.high_watermark)
        .then_some(leader_log_start_offset)
}

#[cfg(test)]
mod tests;
