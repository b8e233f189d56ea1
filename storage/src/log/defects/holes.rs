//! The [holes](crate::log::holes) that a log is known to have, and the file `holes`, by which each start finds them again.

use std::ops::Range;
use std::path::Path;

use parking_lot::RwLock;

use crate::checkpoint::{read_sealed, write_sealed};
use crate::errors::StorageError;
use crate::log::compaction_history::gaps::{format_ranges, parse_range};
use crate::log::listing::{HOLES, Listing, remove, sync_dir};
use crate::types::TopicPartition;

/// Offsets whose records are missing or suspect, though the log has later ones.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Hole {
    pub offsets: Range<i64>,
    /// Whether the range has no records at all. If not, its records are suspect: they may be from another history of
    /// the log.
    pub is_empty: bool,
    /// Whether a transaction that began before the end of the range is open, so that its marker may have been there.
    pub may_hide_marker: bool,
    /// Whether a reader fails at the end of the range, instead of skipping to the next record.
    pub is_damaged: bool,
}

/// In order of their offsets.
#[derive(Debug, Default)]
pub(in crate::log) struct HoleList(RwLock<Vec<Hole>>);

impl HoleList {
    /// Takes the `holes` that a start has found and [remembered](remember_holes).
    pub(in crate::log) fn load(&self, holes: Vec<Hole>) {
        *self.0.write() = holes;
    }

    pub(in crate::log) fn all(&self) -> Vec<Hole> {
        self.0.read().clone()
    }

    pub(in crate::log) fn first(&self) -> Option<Range<i64>> {
        self.0.read().first().map(|hole| hole.offsets.clone())
    }

    /// Forgets the holes for which `is_gone` holds, and removes the file from `dir` with the last one.
    pub(in crate::log) fn forget(&self, dir: &Path, is_gone: impl Fn(&Range<i64>) -> bool) {
        let was_last = {
            let mut holes = self.0.write();
            holes.extract_if(.., |hole| is_gone(&hole.offsets)).count() > 0 && holes.is_empty()
        };
        if was_last && let Err(error) = remove(&dir.join(HOLES)).and_then(|()| sync_dir(dir)) {
            tracing::warn!(
                %error,
                "cannot remove the file that lists the log's holes; the next startup may wrongly treat offsets as \
                 missing"
            );
        }
    }
}

/// The offset ranges in the `holes` file of `dir`. If that is damaged, all the `offsets` of the log are doubtful: a
/// replica that forgot a hole would count as in sync without those records.
fn read_holes(dir: &Path, offsets: Range<i64>) -> Result<Vec<Range<i64>>, StorageError> {
    let path = dir.join(HOLES);
    let holes = read_sealed(&path, |text| text.split('\n').map(parse_range).collect())?;
    Ok(holes.unwrap_or_else(|| {
        tracing::warn!(
            file = %path.display(),
            "the list of the log's holes is damaged, so the whole log counts as one; a follower copies it again"
        );
        vec![offsets]
    }))
}

/// Merges the holes (offset ranges that the log has lost) that this start has `found` with those in the `holes` file,
/// logs each, rewrites the file and returns them in order. The log has the `offsets`.
pub(in crate::log) fn remember_holes(
    topic_partition: &TopicPartition,
    dir: &Path,
    listing: &Listing,
    mut found: Vec<Range<i64>>,
    offsets: Range<i64>,
) -> Result<Vec<Range<i64>>, StorageError> {
    if listing.has_holes {
        let end_offset = offsets.end;
        found.extend(read_holes(dir, offsets)?);
        found.retain(|hole| (0..end_offset).contains(&hole.start));
    }
    found.sort_by_key(|hole| (hole.start, hole.end));
    found.dedup();
    for hole in &found {
        tracing::warn!(
            %topic_partition, first_missing_offset = hole.start, next_offset = hole.end,
            "a hole in the log: some offsets are missing. A follower copies the missing records if its leader has \
             them; otherwise consumers skip them"
        );
    }
    let text = format_ranges(&found);
    if found.is_empty() {
        if listing.has_holes {
            remove(&dir.join(HOLES))?;
        }
    } else if let Err(error) = write_sealed(dir, HOLES, &text) {
        // A failed write must not keep the log from being read, as on a full disk.
        tracing::warn!(
            %error,
            "cannot record the log's hole (missing offsets) on disk; the next startup may not detect it"
        );
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_goes_with_the_last_hole() {
        let (dir, list) = (tempfile::tempdir().unwrap(), HoleList::default());
        let (dir, name) = (dir.path(), TopicPartition::new("t", 0));
        let start = |found| remember_holes(&name, dir, &Listing::of(dir).unwrap(), found, 0..50);
        let holes = start(vec![30..40, 10..20]).unwrap();
        let hole = |offsets| Hole {
            offsets,
            ..Hole::default()
        };
        list.load(holes.iter().cloned().map(hole).collect());
        list.forget(dir, |hole| hole.end <= 20);
        assert_eq!(list.first(), Some(30..40));
        assert_eq!(start(Vec::new()).unwrap(), holes);
        list.forget(dir, |_| true);
        assert_eq!(
            (list.first(), start(Vec::new()).unwrap()),
            (None, Vec::new())
        );
    }
}
