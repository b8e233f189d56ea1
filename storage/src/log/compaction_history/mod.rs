//! What compaction has removed from a log on purpose. Each file is on disk before the log lacks what it tells.
//!
//! | file | tells | to whom | if it is damaged |
//! |---|---|---|---|
//! | [`gaps`] | which offsets between segments are no lost records | a start | any gap in a compacted log counts as one of compaction |
//! | [`removals`] | how far tombstones and markers are gone | followers that are behind | they copy the log again |
//! | [`whole_from`] | from where a copy has a value for each key | followers that copy the log again | they keep their outdated log for longer |

pub(super) mod gaps;
pub(super) mod removals;
pub(super) mod whole_from;

use self::gaps::GapsFile;
use self::removals::RemovalsFile;
use self::whole_from::WholeFromFile;

/// Readers take no lock.
#[derive(Debug, Default)]
pub(super) struct CompactionHistory {
    pub(super) gaps: GapsFile,
    pub(super) removals: RemovalsFile,
    pub(super) whole_from: WholeFromFile,
}
