//! The gaps that compaction leaves between segments, which a start has to tell from [holes](super::holes).
//!
//! The cleaner lists a gap in the file `gaps` before it makes it, and so does a follower that copies a
//! [wide one](super::wide_gap). The first line has the offset up to which the list is complete; each further line has
//! the first offset of a gap and the one behind it.
//!
//! A truncation gives a gap's offsets to other records, whose loss the entry would hide. So the entry goes, but only
//! after the segments, since a crash may keep those. A start removes what a crash in between has left.

use std::ops::Range;
use std::path::Path;
use std::sync::atomic::Ordering;

use super::listing::{GAPS, Listing};
use super::{Log, Rewrites};
use crate::checkpoint::{read_sealed, write_sealed};
use crate::errors::StorageError;
use crate::segment::list::SegmentList;

/// The contents of the file.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(super) struct Gaps {
    rewritten_below: i64,
    ranges: Vec<Range<i64>>,
}

impl Gaps {
    /// Reads the `gaps` file in `dir`. Returns `None` if the gaps are not known: the file is damaged, or Apache Kafka
    /// or an earlier release has compacted the log. The latter shows in a `cleaner_offset`, the log's entry in the
    /// cleaner's checkpoint, beyond what the file covers.
    pub(super) fn read(
        dir: &Path,
        listing: &Listing,
        cleaner_offset: Option<i64>,
    ) -> Result<Option<Self>, StorageError> {
        let gaps = if listing.has_gaps {
            Self::read_file(dir)?
        } else {
            Some(Self::default())
        };
        Ok(gaps.filter(|gaps| cleaner_offset <= Some(gaps.rewritten_below)))
    }

    /// What the `gaps` file in `dir` says; `None` if it is absent or damaged.
    fn read_file(dir: &Path) -> Result<Option<Self>, StorageError> {
        read_sealed(&dir.join(GAPS), Self::parse)
    }

    /// Whether a listed gap cannot be one of a log whose segments have the offset ranges `extents`: it holds a whole
    /// segment with records, or reaches beyond the start of the last one.
    pub(super) fn contradicts(&self, extents: &[Range<i64>]) -> bool {
        let last_start = extents.last().map_or(0, |last| last.start);
        self.ranges.iter().any(|gap| {
            let later = &extents[extents.partition_point(|extent| extent.start < gap.start)..];
            let mut inside = later.iter().take_while(|extent| extent.end <= gap.end);
            gap.end > last_start || inside.any(|extent| !extent.is_empty())
        })
    }

    /// Parses the text of the `gaps` file; `None` if a line is invalid.
    fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        Some(Self {
            rewritten_below: lines.next()?.parse().ok()?,
            ranges: lines.map(parse_range).collect::<Option<_>>()?,
        })
    }

    /// Whether `gap` lies within a listed gap. A part of one counts, since a crash during a swap can leave some of the
    /// old segments inside the gap.
    pub(super) fn covers(&self, gap: &Range<i64>) -> bool {
        let mut ranges = self.ranges.iter();
        ranges.any(|range| range.start <= gap.start && gap.end <= range.end)
    }

    /// A list of compaction's gaps between segments that has `ranges` in place of the present ones, and is complete up
    /// to the same offset.
    pub(super) fn with_ranges(&self, ranges: Vec<Range<i64>>) -> Self {
        Self { ranges, ..*self }
    }

    /// Durably lists the offset range `gap` in the `gaps` file, before compaction or a follower's append leaves it
    /// between two segments, so that a start does not take it for lost records. An empty `gap` only records that the
    /// log is rewritten up to `gap.end`. The other gaps between the present `segments` stay listed, since a crash may
    /// undo compaction's swap.
    pub(super) fn add(
        &mut self,
        dir: &Path,
        gap: Range<i64>,
        segments: &SegmentList,
    ) -> Result<(), StorageError> {
        if gap.end <= self.rewritten_below && (gap.is_empty() || self.ranges.contains(&gap)) {
            return Ok(());
        }
        let is_present = |range: &&Range<i64>| {
            let next = segments.as_slice().get(segments.index_for(range.end));
            range.end != gap.end && next.is_some_and(|next| next.base_offset() == range.end)
        };
        let mut new = Self {
            rewritten_below: self.rewritten_below.max(gap.end),
            ranges: self.ranges.iter().filter(is_present).cloned().collect(),
        };
        new.ranges.extend(Some(gap).filter(|gap| !gap.is_empty()));
        new.write(dir)?;
        *self = new;
        Ok(())
    }

    /// Durably makes this the `gaps` file in `dir`.
    pub(super) fn write(&self, dir: &Path) -> Result<(), StorageError> {
        let text = format!("{}\n{}", self.rewritten_below, format_ranges(&self.ranges));
        write_sealed(dir, GAPS, &text)
    }
}

impl Log {
    /// Forgets the gaps that a truncation has removed, which must be on disk. If the file cannot be written for lack of
    /// space, descriptors or memory, the truncation succeeds all the same, and each sweep tries again.
    pub(super) fn trim_gaps(&self, rewrites: &mut Rewrites) -> Result<(), StorageError> {
        let end = self.active_segment()?.base_offset();
        rewrites.gaps.ranges.retain_mut(|gap| {
            gap.end = gap.end.min(end);
            !gap.is_empty()
        });
        // The file may list more than the log remembers.
        let is_stale = match Gaps::read_file(&self.location().dir) {
            Ok(listed) => {
                listed.is_some_and(|listed| listed.ranges.iter().any(|gap| gap.end > end))
            }
            Err(error) if error.is_shortage() => true,
            Err(error) => return Err(error),
        };
        self.has_stale_gaps.fetch_or(is_stale, Ordering::AcqRel);
        self.write_gaps_if_stale(rewrites)
    }

    /// Writes the `gaps` file anew if it lists gaps that the log no longer has. A lack of space, descriptors or memory
    /// is only logged, and left to the next sweep.
    pub(super) fn write_gaps_if_stale(&self, rewrites: &Rewrites) -> Result<(), StorageError> {
        if !self.has_stale_gaps.load(Ordering::Acquire) {
            return Ok(());
        }
        self.note_use();
        match rewrites.gaps.write(&self.location().dir) {
            Ok(()) => self.has_stale_gaps.store(false, Ordering::Release),
            Err(error) if error.is_shortage() => {
                tracing::warn!(%error, "cannot remove truncated gaps from their file, trying again later");
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// The periodic retry of [`Self::write_gaps_if_stale`].
    pub(super) fn sweep_gaps(&self) -> Result<(), StorageError> {
        if !self.has_stale_gaps.load(Ordering::Acquire) {
            return Ok(());
        }
        let rewrites = self.rewriting.lock();
        self.check_open()?;
        self.write_gaps_if_stale(&rewrites)
    }
}

/// Parses a line `<start> <end>` of the `holes` or the `gaps` file.
pub(super) fn parse_range(line: &str) -> Option<Range<i64>> {
    let (start, end) = line.split_once(' ')?;
    Some(start.parse().ok()?..end.parse().ok()?)
}

/// Formats `ranges` as lines that [`parse_range`] reads.
pub(super) fn format_ranges(ranges: &[Range<i64>]) -> String {
    let line = |range: &Range<i64>| format!("{} {}\n", range.start, range.end);
    ranges.iter().map(line).collect()
}
