//! What the rules may know of a replica's log. The follower's steps and the report for an election ask nothing else.

use std::sync::Arc;

use highwater_storage::LeaderEpoch;
use highwater_storage::log::{Defects, OutdatedLog, Removals};

use super::truncation::FollowerLog;

/// A log's offsets and epochs, and what it lacks. No answer reads a segment. The defaults describe a log that lacks
/// nothing and was never compacted; `Log` has a method of the same name for each.
pub trait LogSummary: FollowerLog {
    fn epoch_for_offset(&self, offset: i64) -> Option<LeaderEpoch>;

    /// The epoch of the record before the log start, if the log once had it.
    fn last_deleted_epoch(&self) -> Option<LeaderEpoch> {
        None
    }

    fn size_in_bytes(&self) -> u64 {
        0
    }

    /// What is wrong.
    fn defects(&self) -> Defects {
        Defects::default()
    }

    /// The tombstones and markers that compaction has removed.
    fn removals(&self) -> Removals {
        Removals::default()
    }

    /// The records below this offset have displaced all earlier ones of their keys.
    fn cleaner_offset(&self) -> i64 {
        0
    }

    /// A copy that reaches this offset is a whole table.
    fn whole_from(&self) -> i64 {
        0
    }

    /// Where the first transaction begins whose marker the log lacks. It waits for an append that is under way.
    fn first_undecided_offset(&self) -> Option<i64> {
        None
    }

    /// What the replica had before it began to copy the log anew, until the copy has replaced it.
    fn outdated_log(&self) -> Option<Arc<OutdatedLog>> {
        None
    }

    /// Whether the files of an outdated log are there, be it replaced or not.
    fn has_outdated_files(&self) -> bool {
        false
    }
}
