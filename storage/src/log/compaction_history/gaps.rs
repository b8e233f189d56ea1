//! The gaps that compaction leaves between segments, which a start has to tell from [holes](crate::log::holes).
//!
//! The cleaner lists a gap in the file `gaps` before it makes it, and so does a follower that copies a
//! [wide one](crate::log::wide_gap). The first line has the offset up to which the list is complete; each further line has
//! the first offset of a gap and the one behind it.
//!
//! A truncation gives a gap's offsets to other records, whose loss the entry would hide. So the entry goes, but only
//! after the segments, since a crash may keep those. A start removes what a crash in between has left.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::ArcSwap;

use crate::checkpoint::{read_sealed, write_sealed};
use crate::errors::StorageError;
use crate::log::listing::{GAPS, Listing};

/// The contents of the file.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(in crate::log) struct Gaps {
    rewritten_end: i64,
    ranges: Vec<Range<i64>>,
}

impl Gaps {
    /// Reads the `gaps` file in `dir`. Returns `None` if the gaps are not known: the file is damaged, or Apache Kafka
    /// or an earlier release has compacted the log. The latter shows in a `cleaner_offset`, the log's entry in the
    /// cleaner's checkpoint, beyond what the file covers.
    pub(in crate::log) fn read(
        dir: &Path,
        listing: &Listing,
        cleaner_offset: Option<i64>,
    ) -> Result<Option<Self>, StorageError> {
        let gaps = if listing.has_gaps {
            Self::read_file(dir)?
        } else {
            Some(Self::default())
        };
        Ok(gaps.filter(|gaps| cleaner_offset <= Some(gaps.rewritten_end)))
    }

    /// What the `gaps` file in `dir` says; `None` if it is absent or damaged.
    fn read_file(dir: &Path) -> Result<Option<Self>, StorageError> {
        read_sealed(&dir.join(GAPS), Self::parse)
    }

    /// Whether a listed gap cannot be one of a log whose segments have the offset ranges `extents`: it holds a whole
    /// segment with records, or reaches beyond the start of the last one.
    pub(in crate::log) fn contradicts(&self, extents: &[Range<i64>]) -> bool {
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
            rewritten_end: lines.next()?.parse().ok()?,
            ranges: lines.map(parse_range).collect::<Option<_>>()?,
        })
    }

    /// Whether `gap` lies within a listed gap. A part of one counts, since a crash during a swap can leave some of the
    /// old segments inside the gap.
    pub(in crate::log) fn covers(&self, gap: &Range<i64>) -> bool {
        let mut ranges = self.ranges.iter();
        ranges.any(|range| range.start <= gap.start && gap.end <= range.end)
    }

    /// A list of compaction's gaps between segments that has `ranges` in place of the present ones, and is complete up
    /// to the same offset.
    pub(in crate::log) fn with_ranges(&self, ranges: Vec<Range<i64>>) -> Self {
        Self { ranges, ..*self }
    }

    /// This list with `gap`; `None` if that adds nothing. An empty `gap` only records that the log is rewritten up to
    /// `gap.end`. The other gaps at whose end a segment `begins` stay listed, since a crash may undo compaction's swap.
    fn with_gap(&self, gap: Range<i64>, begins: impl Fn(i64) -> bool) -> Option<Self> {
        if gap.end <= self.rewritten_end && (gap.is_empty() || self.ranges.contains(&gap)) {
            return None;
        }
        let is_present = |range: &&Range<i64>| range.end != gap.end && begins(range.end);
        let mut new = Self {
            rewritten_end: self.rewritten_end.max(gap.end),
            ranges: self.ranges.iter().filter(is_present).cloned().collect(),
        };
        new.ranges.extend(Some(gap).filter(|gap| !gap.is_empty()));
        Some(new)
    }

    /// Durably makes this the `gaps` file in `dir`.
    pub(in crate::log) fn write(&self, dir: &Path) -> Result<(), StorageError> {
        let text = format!("{}\n{}", self.rewritten_end, format_ranges(&self.ranges));
        write_sealed(dir, GAPS, &text)
    }
}

/// The file, and the gaps that the log has. The caller of a method that changes it holds the log's rewriting lock.
#[derive(Debug, Default)]
pub(in crate::log) struct GapsFile {
    gaps: ArcSwap<Gaps>,
    /// Whether the file lists gaps that a truncation has removed.
    is_stale: AtomicBool,
}

impl GapsFile {
    /// Takes the `gaps` that a start has found. If the file `is_stale`, it lists others.
    pub(in crate::log) fn load(&self, gaps: Gaps, is_stale: bool) {
        self.gaps.store(Arc::new(gaps));
        self.is_stale.store(is_stale, Ordering::Release);
    }

    /// Durably lists `gap`, before compaction or a follower's append leaves it between two segments. `begins` tells
    /// whether one of the present segments begins at an offset.
    pub(in crate::log) fn add(
        &self,
        dir: &Path,
        gap: Range<i64>,
        begins: impl Fn(i64) -> bool,
    ) -> Result<(), StorageError> {
        let new = self.gaps.load().with_gap(gap, begins);
        new.map_or(Ok(()), |new| self.store(dir, new))
    }

    /// Durably lists `ranges` in place of the present gaps.
    pub(in crate::log) fn replace(
        &self,
        dir: &Path,
        ranges: Vec<Range<i64>>,
    ) -> Result<(), StorageError> {
        let new = self.gaps.load().with_ranges(ranges);
        self.store(dir, new)
    }

    fn store(&self, dir: &Path, gaps: Gaps) -> Result<(), StorageError> {
        gaps.write(dir)?;
        self.gaps.store(Arc::new(gaps));
        Ok(())
    }

    /// Forgets the gaps from `end` on, where the last segment begins after a truncation that is on disk. If the file
    /// cannot be written for lack of space, descriptors or memory, it stays [stale](Self::is_stale).
    pub(in crate::log) fn trim(&self, dir: &Path, end: i64) -> Result<(), StorageError> {
        let gaps = self.gaps.load_full();
        let trimmed = gaps.ranges.iter().map(|gap| gap.start..gap.end.min(end));
        let trimmed = trimmed.filter(|gap| !gap.is_empty()).collect();
        self.gaps.store(Arc::new(gaps.with_ranges(trimmed)));
        // The file may list more than the log remembers.
        let is_stale = match Gaps::read_file(dir) {
            Ok(listed) => {
                listed.is_some_and(|listed| listed.ranges.iter().any(|gap| gap.end > end))
            }
            Err(error) if error.is_shortage() => true,
            Err(error) => return Err(error),
        };
        self.is_stale.fetch_or(is_stale, Ordering::AcqRel);
        self.write_if_stale(dir)
    }

    /// Whether the file lists gaps that the log no longer has.
    pub(in crate::log) fn is_stale(&self) -> bool {
        self.is_stale.load(Ordering::Acquire)
    }

    /// A lack of space, descriptors or memory is only logged, and leaves the file stale.
    pub(in crate::log) fn write_if_stale(&self, dir: &Path) -> Result<(), StorageError> {
        if !self.is_stale() {
            return Ok(());
        }
        match self.gaps.load_full().write(dir) {
            Ok(()) => self.is_stale.store(false, Ordering::Release),
            Err(error) if error.is_shortage() => {
                tracing::warn!(%error, "cannot remove truncated gaps from their file, trying again later");
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

/// Parses a line `<start> <end>` of the `holes` or the `gaps` file.
pub(in crate::log) fn parse_range(line: &str) -> Option<Range<i64>> {
    let (start, end) = line.split_once(' ')?;
    Some(start.parse().ok()?..end.parse().ok()?)
}

/// Formats `ranges` as lines that [`parse_range`] reads.
pub(in crate::log) fn format_ranges(ranges: &[Range<i64>]) -> String {
    let line = |range: &Range<i64>| format!("{} {}\n", range.start, range.end);
    ranges.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listed(dir: &Path) -> Vec<(i64, i64)> {
        let ranges = Gaps::read_file(dir).unwrap().unwrap().ranges;
        ranges.iter().map(|it| (it.start, it.end)).collect()
    }

    #[test]
    fn a_gap_stays_listed_while_a_segment_begins_at_its_end() {
        let (dir, file) = (tempfile::tempdir().unwrap(), GapsFile::default());
        let dir = dir.path();
        file.add(dir, 5..10, |_| true).unwrap();
        file.add(dir, 15..20, |_| true).unwrap();
        assert_eq!(listed(dir), [(5, 10), (15, 20)]);
        file.add(dir, 25..30, |offset| offset != 10).unwrap();
        assert_eq!(listed(dir), [(15, 20), (25, 30)]);
    }

    #[test]
    fn a_truncation_takes_its_gaps_out_of_the_file() {
        let (dir, file) = (tempfile::tempdir().unwrap(), GapsFile::default());
        let dir = dir.path();
        file.replace(dir, vec![5..10, 15..20, 25..30]).unwrap();
        file.trim(dir, 17).unwrap();
        assert_eq!(
            (listed(dir), file.is_stale()),
            (vec![(5, 10), (15, 17)], false)
        );
    }
}
