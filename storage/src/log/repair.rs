//! Puts another replica's batches in the place of [damaged ones](super::checked_read).
//!
//! A copy of the same size is written over the damage, so a crash in between leaves nothing worse than before. Any
//! other copy takes a new segment, which is [swapped](super::swap) in like a compacted one.

use std::io::IoSlice;
use std::ops::Range;
use std::sync::Arc;

use super::lost_markers::remove_snapshots_after;
use super::trailing_bytes::keep_bytes;
use super::{CompactionError, Log};
use crate::errors::StorageError;
use crate::record_batch::{BATCH_HEADER_BYTES, Batches, verify_crc};
use crate::segment::check::DamagedBytes;
use crate::segment::{CLEANED_SUFFIX, Segment};

/// A segment is copied in pieces of this size.
const COPY_BYTES: usize = 1 << 20;

/// How the log that another replica's batches come from relates to the damaged one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PatchSource {
    /// Neither was ever compacted, so a copy must have every offset. It may be the first part only.
    Uncompacted,
    /// The copy has all that the other log has at these offsets, and that may stand for what this one had.
    CompactedAlike,
    /// The same for the first offsets only, behind which the other log is damaged too.
    CompactedPart,
    /// Only a copy of the same size can be taken for the same batches.
    Unknown,
}

impl Log {
    /// Puts `batches` of another replica in the place of the damaged `offsets`. Returns false, with nothing changed, if
    /// they are not sound or do not fit, or the damage is no longer the same. Waits for the disk.
    ///
    /// # Errors
    /// When the log is closed, or cannot be read or written.
    pub fn repair(
        &self,
        offsets: &Range<i64>,
        batches: &[u8],
        source: PatchSource,
        now_ms: i64,
    ) -> Result<bool, StorageError> {
        let rewrites = self.rewriting.lock();
        let Some((segment, damaged)) = self.damaged_bytes_of(offsets)? else {
            return Ok(false);
        };
        let is_same = !batches.is_empty()
            && (segment.slice(damaged.positions.start, damaged.positions.end)?)
                .starts_with(batches);
        let Some(covered) = check_copy(offsets, batches, |offset| self.epoch_to_check(offset))
        else {
            // If both replicas have batches that only the checkpoint contradicts, that is wrong.
            let is_confirmed = is_same && check_copy(offsets, batches, |_| None).is_some();
            if is_confirmed {
                self.rebuild_epochs_for(offsets)?;
                drop(rewrites);
                self.replay_if_skipped(offsets)?;
            }
            return Ok(is_confirmed);
        };
        let unbroken = covered.filter(|_| source == PatchSource::Uncompacted);
        let is_part = source == PatchSource::CompactedPart;
        let is_first_part = (is_part && !batches.is_empty()
            || (unbroken.as_ref())
                .is_some_and(|it| it.start == offsets.start && it.end < offsets.end))
            && batches.len() + BATCH_HEADER_BYTES <= damaged.positions.len();
        let needed = offsets.start.max(self.log_start_offset())..offsets.end;
        let is_whole = source == PatchSource::CompactedAlike
            || needed.is_empty()
            || unbroken.is_some_and(|it| it.start <= needed.start && it.end == needed.end);
        let is_repaired = if is_first_part || !is_part && batches.len() == damaged.positions.len() {
            if is_same {
                return Ok(false);
            }
            segment.overwrite(damaged.positions.start, batches)?;
            self.sync(&segment)?;
            drop(rewrites);
            true
        } else {
            let truncations = rewrites.truncations;
            drop(rewrites);
            is_whole && self.replace(offsets, batches, truncations, now_ms)?
        };
        if is_repaired {
            self.note_repair(offsets.clone());
            self.replay_if_skipped(offsets)?;
            // This lists what is left of the damage.
            if let Some((last, _)) = Batches::new(batches).map_while(Result::ok).last() {
                self.damaged_bytes_at(last.next_offset())?;
            }
        }
        Ok(is_repaired)
    }

    /// Durably notes what this log is about to lack with a copy of the `offsets` from a compacted log, which has removed
    /// tombstones and markers below `removed_end` and is [whole from](Self::whole_from) `whole_from`. Returns false,
    /// with nothing changed, if that copy may lack the marker for records that this log still has.
    ///
    /// # Errors
    /// When the log is closed, or cannot be read or written.
    pub fn prepare_for_compacted_copy(
        &self,
        offsets: &Range<i64>,
        removed_end: i64,
        whole_from: i64,
    ) -> Result<bool, StorageError> {
        if removed_end > offsets.start {
            if !self.uncommitted_across(offsets.start)?.is_empty() {
                return Ok(false);
            }
            let (own, removed_end) = (self.removals(), removed_end.min(offsets.end));
            if own.removed_end < removed_end {
                self.set_removals(removed_end, own.source)?;
            }
        }
        self.raise_whole_from(whole_from)?;
        Ok(true)
    }

    /// Truncates the log before the first known [damage](Self::damage), for a log that gets its records from elsewhere
    /// again. The rest of that segment is kept in a `.damaged` file. Returns false if there is no damage.
    ///
    /// # Errors
    /// When the log is closed, or cannot be read or written.
    pub fn truncate_at_damage(&self) -> Result<bool, StorageError> {
        let first = self.damage().into_iter().next();
        let Some(Some((segment, damaged))) = first
            .map(|it| self.damaged_bytes_of(&it.offsets))
            .transpose()?
        else {
            return Ok(false);
        };
        let kept_in = keep_bytes(&segment, damaged.positions.start..segment.size())?;
        tracing::error!(
            segment = %segment.path().display(), offset = damaged.offsets.start, kept_in = %kept_in.display(),
            "truncating a damaged segment; the removed bytes are kept"
        );
        match damaged.offsets.start {
            offset if offset > self.log_start_offset() => self.truncate_to(offset)?,
            _ => self.truncate_fully_and_start_at(self.log_start_offset())?,
        }
        self.note_repair(damaged.offsets);
        self.check_damage_again()?;
        Ok(true)
    }

    /// Resumes compaction, and replays the producers and transactions again if a replay has had to skip the `offsets`.
    pub(super) fn replay_if_skipped(&self, offsets: &Range<i64>) -> Result<(), StorageError> {
        *self.compaction_failure.lock() = None;
        self.note_use();
        let mut rewrites = self.rewriting.lock();
        let mut writer = self.writer.lock();
        let replayed_from = writer.producers.incomplete_from;
        let Some(from) = replayed_from.filter(|from| *from < offsets.end) else {
            return Ok(());
        };
        self.check_open()?;
        remove_snapshots_after(&self.dir(), self.segments.load().as_slice(), from)?;
        let reloaded = self.reload_producers(&mut rewrites, &mut writer, self.log_end_offset());
        reloaded.inspect_err(|error| self.set_failed(error.clone()))
    }

    pub(super) fn damaged_bytes_of(
        &self,
        offsets: &Range<i64>,
    ) -> Result<Option<(Arc<Segment>, DamagedBytes)>, StorageError> {
        let found = self.damaged_bytes_at(offsets.start)?;
        Ok(found.filter(|(_, damaged)| damaged.offsets == *offsets))
    }

    /// Replaces the segment with the damaged `offsets` by one that has `batches` there, unless the log's count of
    /// truncations is no longer `truncations`.
    pub(super) fn replace(
        &self,
        offsets: &Range<i64>,
        batches: &[u8],
        truncations: u64,
        now_ms: i64,
    ) -> Result<bool, StorageError> {
        let _cleaning = self.cleaning.lock();
        if offsets.start >= self.active_segment()?.base_offset() {
            self.roll_now(now_ms)?;
        }
        let Some((old, damaged)) = self.damaged_bytes_of(offsets)? else {
            return Ok(false);
        };
        let (location, config) = (self.location(), self.config.load_full());
        let new =
            Segment::create_unreserved(&location.dir, old.base_offset(), CLEANED_SUFFIX, &config)?;
        let fill = || -> Result<(), StorageError> {
            old.load(0, old.size())?;
            let before = old.slice(0, damaged.positions.start)?;
            let behind = old.slice(damaged.positions.end, old.size())?;
            let parts = [&before[..], batches, &behind[..]];
            for piece in parts.iter().flat_map(|part| part.chunks(COPY_BYTES)) {
                location.log_dir.claim(self.cleaner(), piece.len())?;
                new.write_at_end(&mut [IoSlice::new(piece)])?;
                new.publish_size(new.size() + piece.len() as u32);
            }
            old.check_readable()?;
            new.rebuild_indexes(config.index_interval_bytes, false)?;
            let failed = |error| StorageError::io("copy", old.txn_index.path(), error);
            for txn in old.txn_index.entries().map_err(failed)?.starting_at(0) {
                (txn.and_then(|txn| new.txn_index.append_buffered(txn))).map_err(failed)?;
            }
            new.write_pending()?;
            self.finish_cleaned(&new, &old)
        };
        let swap = |()| self.swap(&new, std::slice::from_ref(&old), truncations, None);
        let swapped = fill().map_err(CompactionError::from).and_then(swap);
        match swapped.inspect_err(|_| self.remove_cleaned(&new)) {
            Ok(()) => Ok(true),
            Err(CompactionError::Outdated | CompactionError::Stopped) => Ok(false),
            Err(CompactionError::Storage(error)) => Err(error),
            Err(CompactionError::Damaged(reason)) => Err(StorageError::corrupt(old.path(), reason)),
        }
    }
}

/// `None` unless `batches` are sound, lie within `offsets`, and have the leader epochs of `epoch_at`, so that they are of
/// the log's history. Otherwise their offsets, unless they have a gap other than one that was [given up](super::give_up).
fn check_copy(
    offsets: &Range<i64>,
    batches: &[u8],
    epoch_at: impl Fn(i64) -> Option<i32>,
) -> Option<Option<Range<i64>>> {
    let (mut first, mut next_offset, mut has_gap) = (None, offsets.start, false);
    let mut all = Batches::new(batches);
    for batch in &mut all {
        let (header, bytes) = batch.ok()?;
        verify_crc(bytes).ok()?;
        let epoch = header.partition_leader_epoch;
        if header.base_offset < next_offset
            || header.next_offset() > offsets.end
            || epoch_at(header.last_offset()).is_some_and(|own| own != epoch)
        {
            return None;
        }
        let from = match header.records_count {
            0 => next_offset,
            _ => header.base_offset,
        };
        has_gap |= first.is_some() && from > next_offset;
        (first, next_offset) = (first.or(Some(from)), header.next_offset());
    }
    let unbroken = first.filter(|_| !has_gap).map(|first| first..next_offset);
    all.remaining().is_empty().then_some(unbroken)
}
