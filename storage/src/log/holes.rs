//! Holes: offsets that a log should have and lacks though it has later ones, as when a file was lost or an older copy
//! was laid over its directory.
//!
//! | hole | known by |
//! |---|---|
//! | between two segments | a gap that [compaction has not left](super::compaction_history::gaps), or a time index without its batches |
//! | before the first segment | `leader-epoch-checkpoint`, which retention trims before it deletes |
//! | all that follows the recovery point of a clean shutdown | its being there: it is from another time, and may be of another history |
//! | the whole log | a damaged list of its holes |
//!
//! A log with holes can be read and appended to. They stay known, also over a restart, until it is truncated there or
//! they are [accepted](Log::accept_holes_below).
//!
//! For example, a log that is not compacted has the segments 0, 100 and 200, and someone deletes the files of segment
//! 100. The next start finds that segment 0 ends at 100 and the next begins at 200, and records the hole `100..200`. A
//! follower then fetches those records again if its leader has them; otherwise readers skip from 99 to 200.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use super::Log;
use super::compaction_history::gaps::Gaps;
use super::defects::holes::Hole;
use super::listing::Listing;
use crate::checkpoint::read_leader_epochs;
use crate::errors::{ReadError, StorageError};
use crate::log_config::LogConfig;
use crate::log_dir::LogDir;
use crate::segment::Segment;
use crate::types::TopicPartition;

/// What tells, besides its segments, which offsets a log should have.
#[derive(Debug, Default)]
pub(super) struct HoleSigns {
    /// The gaps that compaction has left, if they are known.
    pub(super) gaps: Option<Gaps>,
    /// If `gaps` is not known, any gap after a segment that begins below this offset is put down to compaction.
    pub(super) compacted_end: i64,
    /// From the checkpoint, or 0.
    pub(super) log_start_offset: i64,
    /// Where `leader-epoch-checkpoint` begins: at the log start, or at the last deleted record.
    pub(super) first_epoch_offset: Option<i64>,
    /// See [`Listing::removed_logs`].
    pub(super) removed_logs: Vec<i64>,
}

impl HoleSigns {
    /// The offset ranges that a log has lost (its holes), given the ranges `extents` that its segments cover: the gaps
    /// that compaction does not explain, and what the leader epochs show to be missing before the first segment.
    pub(super) fn holes(&self, extents: &[Range<i64>]) -> Vec<Range<i64>> {
        let head = self.first_epoch_offset.zip(extents.first());
        let head = head.and_then(|(offset, first)| {
            let gap = offset.max(self.log_start_offset)..first.start;
            // The epochs may begin at the last deleted record.
            let is_deleted = gap == (offset..offset + 1) && !self.was_removed(&gap);
            (!gap.is_empty() && !is_deleted).then_some(gap)
        });
        let between = gaps_between(extents).filter(|(segment_start, gap)| {
            !self.is_of_compaction(*segment_start, gap) && self.log_start_offset < gap.end
        });
        let between = between.map(|(_, gap)| gap);
        head.into_iter().chain(between).collect()
    }

    /// Those gaps between the segments' offset ranges `extents` that compaction has left, and so are no lost records.
    pub(super) fn compaction_gaps(&self, extents: &[Range<i64>]) -> Gaps {
        let gaps = gaps_between(extents).filter(|(start, gap)| self.is_of_compaction(*start, gap));
        let known = self.gaps.clone().unwrap_or_default();
        known.with_ranges(gaps.map(|(_, gap)| gap).collect())
    }

    /// Whether compaction explains `gap`, which follows the segment with the base offset `segment_start`.
    fn is_of_compaction(&self, segment_start: i64, gap: &Range<i64>) -> bool {
        let may_be = match &self.gaps {
            Some(gaps) => gaps.covers(gap),
            None => segment_start < self.compacted_end,
        };
        may_be && !self.was_removed(gap)
    }

    /// Whether the `.log` file of a segment that began inside the offset range `gap` is known to have been removed by
    /// someone other than the broker.
    fn was_removed(&self, gap: &Range<i64>) -> bool {
        self.removed_logs.iter().any(|at| gap.contains(at))
    }
}

/// Each offset range that lies between two neighbours of `extents`, the offset ranges of a log's segments, with the
/// base offset of the segment before it.
pub(super) fn gaps_between(extents: &[Range<i64>]) -> impl Iterator<Item = (i64, Range<i64>)> {
    let pairs = extents.windows(2);
    let gaps = pairs.map(|pair| (pair[0].start, pair[0].end..pair[1].start));
    gaps.filter(|(_, gap)| !gap.is_empty())
}

/// The offset range of each segment. The last one is taken to end at `end_offset`.
pub(super) fn extents(segments: &[Segment], end_offset: i64) -> Vec<Range<i64>> {
    let pairs = segments.iter().zip(segments.iter().skip(1));
    let rolled = pairs.map(|(segment, next)| {
        let end = segment.end_offset_before(next.base_offset());
        let end = end.unwrap_or_else(|error| {
            // A read error is reported to whoever reads the records.
            tracing::debug!(%error, "cannot determine where a segment ends");
            next.base_offset()
        });
        segment.close();
        segment.base_offset()..end
    });
    let last = segments.last().map(|last| last.base_offset()..end_offset);
    rolled.chain(last).collect()
}

/// The index of the first segment that begins inside the one before it. Two such segments cannot be from the same state
/// of the log.
pub(super) fn first_overlap(extents: &[Range<i64>]) -> Option<usize> {
    (1..extents.len()).find(|at| extents[*at].start < extents[at - 1].end)
}

/// Whether a log that ends at `end_offset` has changed since a clean shutdown. That leaves the log end at the recovery
/// point, and no producer snapshot beyond it.
pub(super) fn has_changed(listing: &Listing, recovery_point: i64, end_offset: i64) -> bool {
    end_offset != recovery_point || listing.snapshots.last() > Some(&end_offset)
}

/// Checks a log that is not open yet: fails if offsets are missing that compaction does not explain, or if it is not as
/// the clean shutdown left it, ending at `recovery_point`. Changes no file.
pub(crate) fn check_complete(
    log_dir: &LogDir,
    topic_partition: &TopicPartition,
    recovery_point: i64,
) -> Result<(), ReadError> {
    let dir: Arc<Path> = Arc::from(log_dir.path().join(topic_partition.to_string()));
    // For reading, the settings only size the maps.
    let (config, mut listing) = (LogConfig::default(), Listing::of(&dir)?);
    listing.take_stand_ins(&dir)?;
    let mut segments = Vec::new();
    for base_offset in &listing.logs {
        segments.push(Segment::open(&dir, *base_offset, &config)?);
    }
    let end_offset = segments.last().map_or(Ok(0), Segment::next_offset)?;
    let extents = extents(&segments, end_offset);
    let cleaner_offset = log_dir.cleaner_offsets.get(topic_partition);
    let hole_signs = HoleSigns {
        gaps: Gaps::read(&dir, &listing, cleaner_offset)?,
        // A shutdown may have interrupted compaction beyond its checkpoint.
        compacted_end: i64::MAX,
        log_start_offset: log_dir.log_start_offsets.get(topic_partition).unwrap_or(0),
        first_epoch_offset: match extents.first() {
            Some(first) if first.start > 0 => first_epoch_offset(&dir)?,
            _ => None,
        },
        removed_logs: listing.removed_logs.clone(),
    };
    let hole = hole_signs.holes(&extents).pop();
    let missing = hole.unwrap_or(end_offset..recovery_point.max(hole_signs.log_start_offset));
    let reason = if !missing.is_empty() {
        format!(
            "offsets {} to {} are missing",
            missing.start,
            missing.end - 1
        )
    } else if listing.has_holes {
        "the log still has a hole (missing offsets)".to_owned()
    } else if has_changed(&listing, recovery_point, end_offset) || first_overlap(&extents).is_some()
    {
        "the log's files date from different points in time".to_owned()
    } else {
        return Ok(());
    };
    Err(StorageError::corrupt(&dir, reason).into())
}

/// The first start offset in the `leader-epoch-checkpoint` of `dir`; `None` if that is absent, empty or damaged.
fn first_epoch_offset(dir: &Path) -> Result<Option<i64>, StorageError> {
    match read_leader_epochs(dir) {
        Err(StorageError::Corrupt { .. }) => Ok(None),
        epochs => Ok(epochs?.entries.first().map(|(_, offset)| *offset)),
    }
}

impl Log {
    /// Stores the offset ranges that the start has found lost or doubtful (the holes). It reads the log now to see
    /// which have no records at all, so that a leader election need not. The markers in the
    /// [stand-in segments](super::lost_markers), which begin at the offsets `stand_ins`, do not count as records.
    pub(super) fn set_holes(&self, holes: Vec<Range<i64>>, stand_ins: &BTreeSet<i64>) {
        let look_into = |offsets: Range<i64>| {
            let from = offsets.start.max(self.log_start_offset());
            let stand_in = stand_ins.iter().find(|at| offsets.contains(at));
            let end = stand_in.map_or(offsets.end, |at| *at);
            let read = self.read(from, 1, end, true);
            let is_empty = !read.is_ok_and(|read| !read.records.is_empty());
            let may_hide_marker = self
                .first_undecided_offset()
                .is_some_and(|first| first < offsets.end);
            let at_end = self.read(end.saturating_sub(1), 1, end, true);
            Hole {
                offsets,
                is_empty,
                may_hide_marker,
                is_damaged: matches!(at_end, Err(ReadError::CorruptMessage(_))),
            }
        };
        let holes = holes.into_iter().map(look_into).collect();
        self.defects.holes.load(holes);
    }

    /// The lowest hole: an offset range whose records the start has found lost or doubtful, as after a segment file was
    /// removed. Holes that were truncated away or accepted since do not count.
    pub fn first_hole(&self) -> Option<Range<i64>> {
        self.defects.holes.first()
    }

    /// Gives up on fetching the lost offset ranges (holes) that end at or before `offset` again: they are no longer
    /// reported, and readers skip what is missing.
    pub fn accept_holes_below(&self, offset: i64) {
        (self.defects.holes).forget(&self.location().dir, |hole| hole.end <= offset);
    }
}
