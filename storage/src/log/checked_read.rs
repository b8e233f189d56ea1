//! Reads that [check](crate::segment::check) each batch, and the list of the damage that they have found.
//!
//! The list is in memory only. After a restart, the next read finds the damage again.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use highwater_host::aside;
use parking_lot::Mutex;

use super::retention::Callback;
use super::{Log, LogRead};
use crate::errors::{ReadError, StorageError};
use crate::segment::Segment;
use crate::segment::check::{CheckedBatches, Expected, Fault, Flaw, Shape};
use crate::segment::list::SegmentList;
use crate::types::BrokerId;

/// Offsets of a log that cannot be read, because their batches are damaged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the offsets {} to {} in {} are damaged: {reason}", offsets.start, offsets.end - 1, file.display())]
pub struct DamagedBatches {
    pub offsets: Range<i64>,
    pub file: PathBuf,
    pub reason: String,
    pub copies: Copies,
    /// Whether they will be [believed](Log::believe_batches) if no replica has others.
    pub may_be_sound: bool,
}

/// What the other replicas have of damaged batches, as far as that is [known](Log::note_copies). Of the answers of
/// several replicas, the greatest counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Copies {
    #[error("no replica has a sound copy")]
    None,
    #[error(
        "broker {0} lacks the first of them too, but has later ones, so its damage has to be given up first"
    )]
    Later(BrokerId),
    #[default]
    #[error("the other replicas are being asked for a copy")]
    Unknown,
    #[error(
        "broker {0} may have a sound copy, but does not answer, or is copying the log again. If it is gone for good, reassign the partition without it"
    )]
    Silent(BrokerId),
    #[error(
        "broker {0} has a sound copy, but has compacted it differently. This replica copies the log again once it or that broker leads, and that broker is in sync and can read all of its log"
    )]
    Differing(BrokerId),
    /// As `Differing`, on a replica that can read all of its log, and that leads or could take over from this one.
    #[error(
        "broker {0} has a sound copy, but has compacted it differently. This replica copies the log again as its follower, if its disk has room"
    )]
    WholeLog(BrokerId),
}

/// The damage that is known in a log.
#[derive(Debug, Default)]
pub(super) struct DamageList {
    /// By first offset.
    entries: Mutex<BTreeMap<i64, DamagedBatches>>,
    is_any: AtomicBool,
    on_found: Callback,
    on_settled: Callback,
}

impl DamageList {
    pub(super) fn is_any(&self) -> bool {
        self.is_any.load(Ordering::Acquire)
    }

    fn change<T>(&self, change: impl FnOnce(&mut BTreeMap<i64, DamagedBatches>) -> T) -> T {
        let mut entries = self.entries.lock();
        let before = entries.len();
        let result = change(&mut entries);
        self.is_any.store(!entries.is_empty(), Ordering::Release);
        if entries.len() < before {
            self.on_settled.call();
        }
        result
    }
}

/// What a read asks for; see [`Log::read`].
#[derive(Debug, Clone, Copy)]
pub(super) struct Wanted {
    pub(super) fetch_offset: i64,
    pub(super) max_bytes: usize,
    pub(super) upper_bound_offset: i64,
    pub(super) at_least_one_batch: bool,
}

impl Log {
    /// Registers `callback` to be called whenever new damage is found, and at once if some is known. It replaces any
    /// earlier callback, and may run under the log's locks.
    pub fn on_damage(&self, callback: impl Fn() + Send + 'static) {
        self.damage.on_found.set(callback);
        if self.damage.is_any() {
            self.damage.on_found.call();
        }
    }

    /// Registers `callback` to be called whenever known damage is gone, or its [copies](Self::note_copies) change. It
    /// replaces any earlier callback, and may run under the log's locks.
    pub fn on_damage_settled(&self, callback: impl Fn() + Send + 'static) {
        self.damage.on_settled.set(callback);
    }

    /// The damage that reads have found and that is not repaired, in order of offsets. Does not touch the disk.
    pub fn damage(&self) -> Vec<DamagedBatches> {
        if !self.damage.is_any() {
            return Vec::new();
        }
        self.damage.entries.lock().values().cloned().collect()
    }

    /// Checks all of the known [damage](Self::damage) again, and returns what is left of it. May wait for the disk.
    ///
    /// # Errors
    /// When the log is closed or cannot be read.
    pub fn check_damage_again(&self) -> Result<Vec<DamagedBatches>, StorageError> {
        let mended = self.mended()?;
        // It may have gone without a repair, as when a read error has passed.
        if let Some(last) = mended.last().filter(|it| it.end > self.log_start_offset()) {
            self.replay_if_skipped(last)?;
        }
        self.forget_damage(&mended);
        Ok(self.damage())
    }

    /// The listed offsets that are no longer damaged.
    pub(super) fn mended(&self) -> Result<Vec<Range<i64>>, StorageError> {
        let mut mended = Vec::new();
        for DamagedBatches { offsets, .. } in self.damage() {
            let found = self.flaw_at(offsets.start)?;
            if found.is_none_or(|(_, flaw)| flaw.offsets.start != offsets.start) {
                mended.push(offsets);
            }
        }
        Ok(mended)
    }

    pub(super) fn forget_damage(&self, mended: &[Range<i64>]) {
        for offsets in mended {
            self.damage.change(|all| all.remove(&offsets.start));
        }
    }

    /// The damage that hides `offset`, also if no read has met it yet. May wait for the disk.
    ///
    /// # Errors
    /// When the log is closed or cannot be read.
    pub fn damage_at(&self, offset: i64) -> Result<Option<DamagedBatches>, StorageError> {
        let found = self.flaw_at(offset)?;
        let entries = self.damage.entries.lock();
        Ok(found.and_then(|(_, flaw)| entries.get(&flaw.offsets.start).cloned()))
    }

    /// Records what the other replicas have of the damage that begins at `offset`.
    pub fn note_copies(&self, offset: i64, copies: Copies) {
        if let Some(damage) = self.damage.entries.lock().get_mut(&offset)
            && std::mem::replace(&mut damage.copies, copies) != copies
        {
            self.damage.on_settled.call();
        }
    }

    /// Calls `walk` with the batches of the segment at `index`, from one before `offset` on. Those below `offset` are
    /// only skimmed.
    pub(super) fn walk_checked<T>(
        &self,
        segments: &SegmentList,
        index: usize,
        offset: i64,
        walk: impl FnOnce(&mut CheckedBatches<'_>) -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        let segment = &segments.as_slice()[index];
        // The size first, so that the log end covers it.
        let size = segment.size();
        let expected = Expected {
            end_offset: segments.end_offset_of(index, self.log_end_offset()),
            skim_below: offset,
            epoch_at: &|offset| self.epoch_to_check(offset),
        };
        let map = segment.map(size)?;
        let result = walk(&mut segment.checked_from(&map, size, offset, expected));
        segment.check_readable()?;
        result
    }

    /// Lets `batches` of `segment` pass `fault`. Lists and returns the flaw if it hides records.
    pub(super) fn pass_fault(
        &self,
        segment: &Segment,
        batches: &mut CheckedBatches<'_>,
        fault: &Fault,
    ) -> Result<Option<Flaw>, StorageError> {
        let flaw = aside::run(|| batches.pass(fault));
        // A page that cannot be read shows as zeros.
        segment.check_readable()?;
        Ok(flaw.hides_records().then(|| {
            self.list_damage(segment, &flaw);
            flaw
        }))
    }

    fn list_damage(&self, segment: &Segment, flaw: &Flaw) {
        // A truncation may have changed the epochs and the log end under a reader of the segment.
        if segment.is_retired() {
            return;
        }
        let mut damage = DamagedBatches::of(segment, flaw);
        let is_new = self.damage.change(|all| {
            let known = all.get(&flaw.offsets.start);
            damage.copies = known.map_or(Copies::Unknown, |known| known.copies);
            all.insert(flaw.offsets.start, damage.clone()).is_none()
        });
        if is_new {
            let (topic_partition, position) = (&self.topic_partition, flaw.positions.start);
            if damage.may_be_sound {
                tracing::warn!(%topic_partition, offsets = ?flaw.offsets, "batches contradict the leader epoch checkpoint, and are compared with those of the other replicas");
            } else {
                tracing::error!(%topic_partition, position, "{damage}");
            }
            self.damage.on_found.call();
        }
    }

    /// The damage that hides `offset`, with its segment.
    pub(super) fn flaw_at(
        &self,
        offset: i64,
    ) -> Result<Option<(Arc<Segment>, Flaw)>, StorageError> {
        self.check_open()?;
        let found = self.with_segments(|segments| {
            let index = segments.index_for(offset);
            let segment = &segments.as_slice()[index];
            self.walk_checked(segments, index, offset, |batches| {
                while batches.next_offset() <= offset
                    && let Some(batch) = batches.next()
                {
                    if let Err(fault) = batch
                        && let Some(flaw) = self.pass_fault(segment, batches, &fault)?
                        && flaw.offsets.contains(&offset)
                    {
                        return Ok(Some((Arc::clone(segment), flaw)));
                    }
                }
                Ok(None)
            })
        });
        found.map_err(|error| self.storage_error(error))
    }

    /// Lists the damage that the opening of the log has met, so that it is repaired without waiting for a reader.
    pub(super) fn list_recovered_damage(&self) -> Result<(), StorageError> {
        self.look_for_damage(Segment::has_damage)
    }

    /// Whether `segment` has damage, which is listed then. Unless some is listed already, checks every batch.
    pub(super) fn has_damaged_batches(&self, segment: &Segment) -> Result<bool, StorageError> {
        let is_listed = || self.damage().iter().any(|it| it.file == segment.path());
        if !is_listed() {
            match self.look_for_damage(|it| std::ptr::eq(it, segment)) {
                Err(error) if error.is_retired() => {}
                looked => looked?,
            }
        }
        Ok(is_listed())
    }

    /// Checks every batch of the segments that are `suspect`, and lists the damage.
    pub(super) fn look_for_damage(
        &self,
        suspect: impl Fn(&Segment) -> bool,
    ) -> Result<(), StorageError> {
        let segments = self.segments.load_full();
        for (index, segment) in segments.as_slice().iter().enumerate() {
            if !suspect(segment) {
                continue;
            }
            let walk = |batches: &mut CheckedBatches<'_>| {
                segment.load(0, segment.size())?;
                while let Some(batch) = batches.next() {
                    if let Err(fault) = batch {
                        self.pass_fault(segment, batches, &fault)?;
                    }
                }
                Ok(())
            };
            let walked = segment.use_briefly(|| self.walk_checked(&segments, index, 0, walk));
            walked.map_err(|error| self.storage_error(error))?;
        }
        Ok(())
    }

    pub(super) fn storage_error(&self, error: ReadError) -> StorageError {
        match error {
            ReadError::Storage(error) => error,
            error => StorageError::corrupt(self.dir(), error.to_string()),
        }
    }

    /// Reads `wanted` from `segments`, up to the first batch that is not sound. Fails if that is the first one.
    pub(super) fn read_checked(
        &self,
        segments: &SegmentList,
        wanted: Wanted,
    ) -> Result<LogRead, ReadError> {
        let first = segments.index_for(wanted.fetch_offset);
        for (index, segment) in segments.as_slice().iter().enumerate().skip(first) {
            if segment.base_offset() >= wanted.upper_bound_offset {
                break;
            }
            let select = |batches: &mut CheckedBatches<'_>| self.select(segment, batches, wanted);
            if let Some(range) = self.walk_checked(segments, index, wanted.fetch_offset, select)? {
                return Ok(LogRead {
                    records: segment.slice(range.start, range.end)?,
                    segment_base_offset: segment.base_offset(),
                    position: range.start,
                });
            }
        }
        Ok(LogRead {
            records: Bytes::new(),
            segment_base_offset: segments.as_slice()[first].base_offset(),
            position: 0,
        })
    }

    /// The positions of the `wanted` batches; `None` if the segment has none from the fetch offset on.
    fn select(
        &self,
        segment: &Segment,
        batches: &mut CheckedBatches<'_>,
        wanted: Wanted,
    ) -> Result<Option<Range<u32>>, ReadError> {
        let first = loop {
            match batches.next() {
                None => return Ok(None),
                Some(Ok(batch)) if batch.header.last_offset() >= wanted.fetch_offset => {
                    break batch;
                }
                Some(Ok(_)) => {}
                Some(Err(fault)) => {
                    if let Some(flaw) = self.pass_fault(segment, batches, &fault)?
                        && flaw.offsets.end > wanted.fetch_offset
                        && flaw.offsets.start < wanted.upper_bound_offset
                    {
                        return Err(DamagedBatches::of(segment, &flaw).into());
                    }
                }
            }
        };
        let start = first.position;
        let fits = |end: usize| end - start as usize <= wanted.max_bytes;
        if first.header.last_offset() >= wanted.upper_bound_offset
            || !(wanted.at_least_one_batch || fits(first.end_position() as usize))
        {
            return Ok(Some(start..start));
        }
        while let Some(header) = batches.peek()
            && header.last_offset() < wanted.upper_bound_offset
            && fits(batches.position() as usize + header.size_in_bytes())
            && let Some(Ok(_)) = batches.next()
        {}
        Ok(Some(start..batches.position()))
    }
}

impl DamagedBatches {
    pub(super) fn of(segment: &Segment, flaw: &Flaw) -> Self {
        Self {
            offsets: flaw.offsets.clone(),
            file: segment.path(),
            reason: flaw.reason.clone(),
            copies: Copies::Unknown,
            may_be_sound: flaw.shape == Shape::OtherEpochs,
        }
    }
}

impl From<DamagedBatches> for ReadError {
    fn from(damage: DamagedBatches) -> Self {
        Self::CorruptMessage(damage.to_string())
    }
}
