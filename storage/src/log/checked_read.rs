//! Reads that [check](crate::segment::check) each batch, and [list](super::defects::damage) the damage that they find.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use highwater_host::aside;

use super::defects::damage::Damage;
use super::{Log, LogRead};
use crate::errors::{ReadError, StorageError};
use crate::segment::Segment;
use crate::segment::check::{CheckedBatches, DamagedBytes, Expected, Fault};
use crate::segment::list::SegmentList;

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
        self.defects.damage.on_found(callback);
    }

    /// Registers `callback` to be called whenever known damage is gone. It replaces any earlier callback, and may run
    /// under the log's locks.
    pub fn on_damage_gone(&self, callback: impl Fn() + Send + 'static) {
        self.defects.damage.on_gone(callback);
    }

    /// The damage that reads have found and that is not repaired, in order of offsets. Does not touch the disk.
    pub fn damage(&self) -> Vec<Damage> {
        self.defects.damage.all()
    }

    /// Checks all of the known [damage](Self::damage) again, and returns what is left of it. May wait for the disk.
    ///
    /// # Errors
    /// When the log is closed or cannot be read.
    pub fn check_damage_again(&self) -> Result<Vec<Damage>, StorageError> {
        let mended = self.mended()?;
        // It may have gone without a repair, as when a read error has passed.
        if let Some(last) = mended.last().filter(|it| it.end > self.log_start_offset()) {
            self.replay_if_skipped(last)?;
        }
        self.defects.damage.forget(&mended);
        Ok(self.damage())
    }

    /// The listed offsets that are no longer damaged.
    pub(super) fn mended(&self) -> Result<Vec<Range<i64>>, StorageError> {
        let mut mended = Vec::new();
        for Damage { offsets, .. } in self.damage() {
            let found = self.damaged_bytes_at(offsets.start)?;
            if found.is_none_or(|(_, damaged)| damaged.offsets.start != offsets.start) {
                mended.push(offsets);
            }
        }
        Ok(mended)
    }

    /// The damage that hides `offset`, also if no read has met it yet. May wait for the disk.
    ///
    /// # Errors
    /// When the log is closed or cannot be read.
    pub fn damage_at(&self, offset: i64) -> Result<Option<Damage>, StorageError> {
        let found = self.damaged_bytes_at(offset)?;
        Ok(found.and_then(|(_, damaged)| self.defects.damage.beginning_at(damaged.offsets.start)))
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
            skim_end: offset,
            epoch_at: &|offset| self.epoch_to_check(offset),
        };
        let map = segment.map(size)?;
        let result = walk(&mut segment.checked_from(&map, size, offset, expected));
        segment.check_readable()?;
        result
    }

    /// Lets `batches` of `segment` pass `fault`. Lists and returns the bytes between if they hide records.
    pub(super) fn pass_fault(
        &self,
        segment: &Segment,
        batches: &mut CheckedBatches<'_>,
        fault: &Fault,
    ) -> Result<Option<DamagedBytes>, StorageError> {
        let damaged = aside::run(|| batches.pass(fault));
        // A page that cannot be read shows as zeros.
        segment.check_readable()?;
        Ok(damaged.hides_records().then(|| {
            self.list_damage(segment, &damaged);
            damaged
        }))
    }

    fn list_damage(&self, segment: &Segment, damaged: &DamagedBytes) {
        // A truncation may have changed the epochs and the log end under a reader of the segment.
        if segment.is_retired() {
            return;
        }
        let (topic_partition, position) = (&self.topic_partition, damaged.positions.start);
        self.defects.damage.insert(Damage::of(segment.path(), damaged), |damage| {
            if damage.may_be_sound {
                tracing::warn!(%topic_partition, offsets = ?damaged.offsets, "batches contradict the leader epoch checkpoint, and are compared with those of the other replicas");
            } else {
                tracing::error!(%topic_partition, position, "{damage}");
            }
        });
    }

    /// The damage that hides `offset`, with its segment.
    pub(super) fn damaged_bytes_at(
        &self,
        offset: i64,
    ) -> Result<Option<(Arc<Segment>, DamagedBytes)>, StorageError> {
        self.check_open()?;
        let found = self.with_segments(|segments| {
            let index = segments.index_for(offset);
            let segment = &segments.as_slice()[index];
            self.walk_checked(segments, index, offset, |batches| {
                while batches.next_offset() <= offset
                    && let Some(batch) = batches.next()
                {
                    if let Err(fault) = batch
                        && let Some(damaged) = self.pass_fault(segment, batches, &fault)?
                        && damaged.offsets.contains(&offset)
                    {
                        return Ok(Some((Arc::clone(segment), damaged)));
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
                    if let Some(damaged) = self.pass_fault(segment, batches, &fault)?
                        && damaged.offsets.end > wanted.fetch_offset
                        && damaged.offsets.start < wanted.upper_bound_offset
                    {
                        return Err(Damage::of(segment.path(), &damaged).into());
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
