//! What a follower can be told to do. [`next_step`](super::following::next_step) decides, and the runtime or the
//! model carries it out.

use std::ops::Range;

use highwater_storage::LeaderEpoch;
use highwater_storage::log::CopySource;

use super::epoch_gaps::EpochGap;
use super::truncation::Truncation;

/// What a follower does with an answer of its leader.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use = "steps are to be carried out"]
pub enum FollowerStep {
    Append(Append),
    /// Make these changes, without which the log cannot take this leader's records, and fetch again.
    Prepare(Vec<LogChange>),
    /// Make these changes, and fetch from where the log then ends. Back off if that is where it was, since the leader
    /// would give the same answer. Nothing else of the answer may be used (KAFKA-14704).
    Reposition(Vec<LogChange>),
    /// Delete the outdated log, and fetch again. The new copy has replaced it, or is about to need its space.
    DeleteOutdatedLog,
    /// Ask the leader, and decide again on its answer.
    Ask(Question),
    /// Fetch again after a while.
    BackOff,
    /// Fetch no more until the metadata brings a new leader epoch.
    Fail,
}

/// Append the answer's records, maybe none, and take over the leader's offsets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Append {
    /// To be made first.
    pub changes: Vec<LogChange>,
    /// Before it appends, the follower asks where the epochs in these gaps begin.
    pub gaps: Vec<EpochGap>,
    /// Batches of later epochs, and all that follow them, are left out (KAFKA-18723).
    pub up_to_epoch: LeaderEpoch,
    /// See [`follower_high_watermark`](super::follower::follower_high_watermark).
    pub high_watermark: i64,
    /// See [`follower_log_start_offset`](super::follower::follower_log_start_offset).
    pub log_start_offset: i64,
}

/// What a follower asks after OFFSET_OUT_OF_RANGE, in this order and as far as it needs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Question {
    LogEnd,
    LogStart,
    /// Where this epoch, that of the follower's last record, ends.
    EpochEnd(LeaderEpoch),
}

/// A change of a follower's log. Each may wait for the disk. Records that are *set aside* are kept for a while in files
/// beside the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LogChange {
    /// Set aside what the leader does not have.
    Truncate(Truncation),
    /// Drop the whole log, and start at `offset`.
    RestartAt { offset: i64, sets_aside: bool },
    /// Set aside what follows this offset, where a hole begins, and copy from there on.
    CutAtHole(i64),
    /// The leader lacks these offsets too, so follow from behind them.
    AcceptHole(Range<i64>),
    /// Move the log start to this offset, below which the leader has deleted, and so committed, all records.
    DeleteBefore(i64),
    /// Truncate to this offset, where a transaction begins whose marker the leader may have removed.
    StepBack(i64),
    /// Store that the log is about to lack the tombstones and markers that the leader lacks.
    NoteRemovals {
        removed_end: i64,
        source: Option<CopySource>,
    },
    /// Store that the log is a whole table only once it reaches this offset.
    RaiseWholeFrom(i64),
    /// Empty the log. What it has before its first hole becomes the *outdated log*, until the new copy replaces it.
    CopyAnew {
        cause: CopyCause,
        /// Where the copy starts, unless the log starts later.
        start_offset: i64,
        /// The copy replaces the outdated log on reaching this offset, and the end of that.
        replacement_offset: i64,
    },
    /// Store that the copy replaces the outdated log on reaching this offset.
    KeepOutdatedLogUntil(i64),
    /// The leader may lack some records of the outdated log, as after an unclean election.
    SetAsideOutdatedLog,
}

/// Why a follower copies the whole log again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CopyCause {
    /// It may have records whose tombstones or markers the leader has removed below this offset.
    MissedRemovals(i64),
    /// A truncation has taken records away that have displaced earlier ones here. The leader may still have those.
    CutCompacted { offset: i64, compacted_end: i64 },
    /// It has damage that the leader's batches do not fit.
    Damage,
    /// The leader has its real batch again at this offset. The log is copied only if it has a stand-in marker there.
    RestoredSegment(i64),
}
