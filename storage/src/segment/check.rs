//! Tells the sound batches of a segment from damage, and finds where the damage ends.
//!
//! The checksum of a batch leaves out its base offset, its length and its leader epoch. A wrong length fails the checksum
//! all the same. The neighbours vouch for the offset, and the log's leader epochs for the epoch.
//!
//! For example, the batches 0–4, 5–9 and 10–14 follow each other, and a flipped bit turns the second into 69–73. It then
//! overlaps the third, which has no room behind it, so the offsets 5 to 9 are damaged. Between the gaps of compaction,
//! either of two batches that overlap may have moved, and both count as damaged. An offset that has moved within a gap
//! goes unnoticed.

use std::ops::Range;

use super::scan::Found;
use crate::record_batch::{BATCH_HEADER_BYTES, BatchError, BatchHeader, verify_crc};

/// The end offset of a segment whose end is not known.
pub(crate) const UNKNOWN_END: i64 = i64::MAX;

/// The least that a disk loses or garbles at once.
pub(crate) const SECTOR_BYTES: usize = 512;
/// What a file system usually writes, or fails to write, at once.
const BLOCK_BYTES: usize = 4096;

/// What the batches of a segment are checked against.
#[derive(Clone, Copy)]
pub(crate) struct Expected<'a> {
    /// Where the next segment begins or the log ends, or [`UNKNOWN_END`].
    pub(crate) end_offset: i64,
    /// Of a batch below this offset only the header is read, if the next one continues it.
    pub(crate) skim_end: i64,
    /// The leader epoch of an offset, if it is known.
    pub(crate) epoch_at: &'a dyn Fn(i64) -> Option<i32>,
}

impl Expected<'_> {
    /// For a walk that needs the headers only.
    pub(crate) const HEADERS: Expected<'static> = Expected {
        end_offset: UNKNOWN_END,
        skim_end: i64::MAX,
        epoch_at: &|_| None,
    };
}

/// Why the bytes at some position are no sound batch.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Fault {
    #[error(transparent)]
    Batch(#[from] BatchError),
    #[error("the offsets {0} to {1} of a batch do not fit its neighbours")]
    Offsets(i64, i64),
    #[error("a batch at offset {0} is followed by one at {1}, and either may be wrong")]
    Overlap(i64, i64),
    #[error("a batch has the leader epoch {0}, which the log does not have at its offsets")]
    Epoch(i32),
}

/// What [`DamagedBytes`] are, as far as that can be told.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shape {
    /// Exactly one batch, by its length or by its checksum.
    OneBatch,
    /// Two batches with their checksums, and a [`Fault::Overlap`].
    Overlap,
    /// Several batches with their checksums, which fit the batch before them and contradict only the log's epochs.
    OtherEpochs,
    /// The file ends inside a batch, so that bytes are missing rather than wrong.
    CutOff,
    Unknown,
}

/// The bytes between two sound batches, or before the first or behind the last.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct DamagedBytes {
    pub(crate) positions: Range<u32>,
    /// The offsets that these bytes may have had.
    pub(crate) offsets: Range<i64>,
    pub(crate) shape: Shape,
    pub(crate) reason: String,
}

impl DamagedBytes {
    /// Whether it stands in the place of records.
    pub(crate) fn hides_records(&self) -> bool {
        self.shape != Shape::CutOff && !self.offsets.is_empty()
    }
}

/// A walk over the batches of a segment. It stays at a [`Fault`] until it is told to [pass](Self::pass) that.
pub(crate) struct CheckedBatches<'a> {
    bytes: &'a [u8],
    base_offset: i64,
    expected: Expected<'a>,
    position: usize,
    previous: Option<BatchHeader>,
}

impl<'a> CheckedBatches<'a> {
    /// A walk from `position` in the `bytes` of the segment at `base_offset`.
    pub(crate) fn new(
        bytes: &'a [u8],
        base_offset: i64,
        position: u32,
        expected: Expected<'a>,
    ) -> Self {
        Self {
            bytes,
            base_offset,
            expected,
            position: position as usize,
            previous: None,
        }
    }

    /// A walk by the same rules over other `bytes`: a copy of whole batches, which lie at these `offsets`.
    pub(crate) fn over<'b>(&'b self, bytes: &'b [u8], offsets: Range<i64>) -> CheckedBatches<'b> {
        let mut expected = self.expected;
        expected.end_offset = offsets.end;
        CheckedBatches::new(bytes, offsets.start, 0, expected)
    }

    pub(crate) fn position(&self) -> u32 {
        self.position as u32
    }

    /// The offset behind the last sound batch; before the first, the segment's base offset.
    pub(crate) fn next_offset(&self) -> i64 {
        (self.previous).map_or(self.base_offset, |previous| previous.next_offset())
    }

    /// The next batch, or why there is none; `None` at the end.
    pub(crate) fn next(&mut self) -> Option<Result<Found, Fault>> {
        let position = self.position();
        let checked = (self.position < self.bytes.len()).then(|| self.check(self.position))?;
        Some(checked.map(|header| {
            self.position += header.size_in_bytes();
            self.previous = Some(header);
            Found { position, header }
        }))
    }

    /// The header of the next batch, unchecked.
    pub(crate) fn peek(&self) -> Option<BatchHeader> {
        self.header_at(self.position)
    }

    pub(crate) fn is_at_fault(&self) -> bool {
        self.position < self.bytes.len() && self.check(self.position).is_err()
    }

    pub(crate) fn bytes_of(&self, batch: &Found) -> &'a [u8] {
        &self.bytes[batch.position as usize..batch.end_position() as usize]
    }

    /// Moves on from `fault` to the next sound batch, and returns what lies between.
    pub(crate) fn pass(&mut self, fault: &Fault) -> DamagedBytes {
        let start = self.position;
        let suspects = self.suspects(fault);
        let behind = (suspects.last()).map_or(start, |last| last.end_position() as usize);
        let sound = self.next_sound(behind);
        self.position = sound.map_or(self.bytes.len(), |(position, _)| position);
        let bytes = &self.bytes[start..self.position];
        let has_own_length = (bytes.first_chunk().map(BatchHeader::read))
            .is_some_and(|header| header.size_in_bytes() == bytes.len());
        let is_whole_run = suspects.len() > 1 && behind == self.position;
        let shape = match fault {
            Fault::Overlap(..) if is_whole_run => Shape::Overlap,
            Fault::Epoch(_) if is_whole_run && self.continue_each_other(&suspects) => {
                Shape::OtherEpochs
            }
            // A whole batch with a wrong length still has its checksum.
            _ if has_own_length || verify_crc(bytes).is_ok() => Shape::OneBatch,
            Fault::Batch(BatchError::Truncated { .. }) if sound.is_none() => Shape::CutOff,
            _ => Shape::Unknown,
        };
        let end_offset = sound.map_or(self.expected.end_offset, |(_, header)| header.base_offset);
        DamagedBytes {
            positions: start as u32..self.position(),
            offsets: self.next_offset()..end_offset,
            shape,
            reason: fault.to_string(),
        }
    }

    /// The batches from the present position on that have their checksums, and that `fault` is about all the same.
    fn suspects(&self, fault: &Fault) -> Vec<Found> {
        let first = self.intact_at(self.position);
        let intact = std::iter::successors(first, |it| self.intact_at(it.end_position() as usize));
        match fault {
            Fault::Overlap(..) => intact.take(2).collect(),
            Fault::Epoch(_) => {
                Vec::from_iter(intact.take_while(|it| self.has_other_epoch(&it.header)))
            }
            Fault::Batch(_) | Fault::Offsets(..) => Vec::new(),
        }
    }

    /// Whether the offsets of `batches` ascend, and none is of an earlier epoch than the last sound batch. Among
    /// themselves the epochs may fall, as they do wherever a log has come to another cluster.
    fn continue_each_other(&self, batches: &[Found]) -> bool {
        let headers = || batches.iter().map(|it| it.header);
        let least_epoch = self.previous.map_or(0, |it| it.partition_leader_epoch);
        headers().is_sorted_by(|a, b| a.next_offset() <= b.base_offset)
            && headers().all(|it| it.partition_leader_epoch >= least_epoch)
    }

    /// The batch at `position`, if it has its checksum.
    fn intact_at(&self, position: usize) -> Option<Found> {
        let header = self.header_at(position)?;
        verify_crc(self.bytes[position..].get(..header.size_in_bytes())?).ok()?;
        let position = position as u32;
        Some(Found { position, header })
    }

    fn header_at(&self, position: usize) -> Option<BatchHeader> {
        BatchHeader::parse(self.bytes.get(position..)?).ok()
    }

    /// The offset at which the log goes on at `position`, unchecked.
    fn offset_at(&self, position: usize) -> Option<i64> {
        if position == self.bytes.len() {
            return Some(self.expected.end_offset);
        }
        self.header_at(position).map(|header| header.base_offset)
    }

    fn check(&self, position: usize) -> Result<BatchHeader, Fault> {
        let rest = &self.bytes[position..];
        let header = BatchHeader::parse(rest)?;
        let (needed, available) = (header.size_in_bytes(), rest.len());
        let batch = (rest.get(..needed)).ok_or(BatchError::Truncated { needed, available })?;
        let (end, follows) = (position + needed, header.base_offset == self.next_offset());
        if header.base_offset < self.next_offset() || header.last_offset_delta < 0 {
            return Err(Fault::Offsets(header.base_offset, header.last_offset()));
        }
        if !follows && (self.offset_at(end)).is_some_and(|at| at < header.next_offset()) {
            verify_crc(batch)?;
            self.check_overlap(&header, end)?;
        }
        if self.has_other_epoch(&header) {
            verify_crc(batch)?;
            return Err(Fault::Epoch(header.partition_leader_epoch));
        }
        let is_continued = |at| at == header.next_offset() || (at == UNKNOWN_END && follows);
        if header.last_offset() < self.expected.skim_end
            && self.offset_at(end).is_some_and(is_continued)
        {
            return Ok(header);
        }
        verify_crc(batch)?;
        Ok(header)
    }

    /// Judges the batch with `header`, which has a gap before it and overlaps what follows at position `end`. It is
    /// sound only if it cannot be the one that has moved, and the other can.
    fn check_overlap(&self, header: &BatchHeader, end: usize) -> Result<(), Fault> {
        let has_moved = Err(Fault::Offsets(header.base_offset, header.last_offset()));
        if end == self.bytes.len() {
            return has_moved;
        }
        let Some(next) = self.intact_at(end) else {
            return Ok(());
        };
        let count = |it: &BatchHeader| i64::from(it.last_offset_delta) + 1;
        let room_before = (next.header.base_offset).saturating_sub(self.next_offset());
        let fits_behind = match self.offset_at(next.end_position() as usize) {
            // Nothing bounds the last batch, but one that closes the gap exactly is where it belongs.
            None | Some(UNKNOWN_END) => room_before != count(header),
            Some(at) => at.saturating_sub(header.next_offset()) >= count(&next.header),
        };
        match (room_before >= count(header), fits_behind) {
            (true, false) => has_moved,
            (false, true) => Ok(()),
            _ => Err(Fault::Overlap(header.base_offset, next.header.base_offset)),
        }
    }

    fn has_other_epoch(&self, header: &BatchHeader) -> bool {
        let epoch = header.partition_leader_epoch;
        epoch != -1 && (self.expected.epoch_at)(header.last_offset()).is_some_and(|it| it != epoch)
    }

    /// The first sound batch from `start` on. The length of a damaged batch there is tried first, since its records may
    /// hold anything, even batches.
    fn next_sound(&self, start: usize) -> Option<(usize, BatchHeader)> {
        let sound = |position: usize, is_expected: bool| {
            let header = self.header_at(position)?;
            let is_near = header.base_offset.saturating_sub(self.next_offset()) >> 32 == 0;
            let next = is_near.then(|| self.offset_at(position + header.size_in_bytes()))?;
            let is_chained = match next {
                Some(UNKNOWN_END) => true,
                next if self.begins_in_zeros(position) => next == Some(header.next_offset()),
                next => is_expected || next >= Some(header.next_offset()),
            };
            let header = is_chained.then(|| self.check(position).ok())??;
            self.intact_at(position)?;
            (!self.is_in_foreign_block(position)).then_some((position, header))
        };
        if let Some(sound) = sound(start, true) {
            return Some(sound);
        }
        let by_length = self.end_of_damaged(start)?;
        if by_length == self.bytes.len() {
            return None;
        }
        let mut later = start + BATCH_HEADER_BYTES..self.bytes.len();
        sound(by_length, true).or_else(|| later.find_map(|position| sound(position, false)))
    }

    /// Where the damaged batch at `position` ends: by a length one bit away from its own if its checksum fits that, and
    /// otherwise by its own. `None` without a whole header.
    fn end_of_damaged(&self, position: usize) -> Option<usize> {
        let header = BatchHeader::read(self.bytes[position..].first_chunk()?);
        let mut ends = sizes_one_bit_away(&header).map(|size| position + size);
        let found = ends.find(|end| {
            self.offset_at(*end).is_some() && verify_crc(&self.bytes[position..*end]).is_ok()
        });
        Some(found.unwrap_or(position + header.size_in_bytes().max(BATCH_HEADER_BYTES)))
    }

    /// Whether a sector of zeros ends in the header at `position`, and so may have taken a part of its offset.
    fn begins_in_zeros(&self, position: usize) -> bool {
        let sector = self.bytes[position - position % SECTOR_BYTES..].first_chunk();
        sector == Some(&[0; SECTOR_BYTES])
    }

    /// Whether the batch at `position` is in a block that is damaged at both of its ends. Such a block has the contents
    /// of another time or place, and the batches that lie wholly inside have their checksums all the same.
    fn is_in_foreign_block(&self, mut position: usize) -> bool {
        let block_start = position - position % BLOCK_BYTES;
        if self.position > block_start {
            return false;
        }
        let block_end = (block_start + BLOCK_BYTES).min(self.bytes.len());
        while position + BATCH_HEADER_BYTES <= block_end {
            match self.header_at(position) {
                Some(header) if position + header.size_in_bytes() > block_end => break,
                Some(header) => position += header.size_in_bytes(),
                None => return false,
            }
        }
        // After a crash, the end of the file may be torn.
        let may_be_torn = self.expected.end_offset == UNKNOWN_END
            && (self.header_at(position)).map_or(BATCH_HEADER_BYTES, |it| it.size_in_bytes())
                > self.bytes.len() - position;
        position < block_end && !may_be_torn && self.intact_at(position).is_none()
    }
}

/// The sizes that the batch with `header` may have had, if one bit of its length has flipped.
pub(crate) fn sizes_one_bit_away(header: &BatchHeader) -> impl Iterator<Item = usize> {
    (0..i32::BITS).map(|bit| {
        let batch_length = header.batch_length ^ (1 << bit);
        BatchHeader {
            batch_length,
            ..*header
        }
        .size_in_bytes()
    })
}
