//! Tells the sound batches of a segment from damage, and finds where the damage ends.
//!
//! The checksum of a batch leaves out its base offset, its length and its leader epoch. A wrong length fails the checksum
//! all the same. The neighbours vouch for the offset, and the log's leader epochs for the epoch.
//!
//! For example, the batches 0–4, 5–9 and 10–14 follow each other, and a flipped bit turns the second into 69–73. It then
//! has a gap before it and overlaps the third, so the offsets 5 to 9 are damaged. An offset that has moved within a gap
//! of compaction goes unnoticed.

use std::ops::Range;

use super::scan::Found;
use crate::record_batch::{BATCH_HEADER_BYTES, BatchError, BatchHeader, verify_crc};

/// The end offset of a segment whose end is not known.
pub(crate) const UNKNOWN_END: i64 = i64::MAX;

/// What the batches of a segment are checked against.
#[derive(Clone, Copy)]
pub(crate) struct Expected<'a> {
    /// Where the next segment begins or the log ends, or [`UNKNOWN_END`].
    pub(crate) end_offset: i64,
    /// Of a batch below this offset only the header is read, if the next one continues it.
    pub(crate) skim_below: i64,
    /// The leader epoch of an offset, if it is known.
    pub(crate) epoch_at: &'a dyn Fn(i64) -> Option<i32>,
}

impl Expected<'_> {
    /// For a walk that needs the headers only.
    pub(crate) const HEADERS: Expected<'static> = Expected {
        end_offset: UNKNOWN_END,
        skim_below: i64::MAX,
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
    #[error("a batch has the leader epoch {0}, which the log does not have at its offsets")]
    Epoch(i32),
}

/// The bytes between two sound batches, or before the first or behind the last.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Flaw {
    pub(crate) positions: Range<u32>,
    /// The offsets that these bytes may have had.
    pub(crate) offsets: Range<i64>,
    /// Whether the file ends inside a batch, so that bytes are missing rather than wrong.
    pub(crate) is_cut_off: bool,
    pub(crate) reason: String,
}

impl Flaw {
    /// Whether it stands in the place of records.
    pub(crate) fn hides_records(&self) -> bool {
        !self.is_cut_off && !self.offsets.is_empty()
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
    pub(crate) fn pass(&mut self, fault: &Fault) -> Flaw {
        let (start, rest) = (self.position, &self.bytes[self.position..]);
        let sound = self.next_sound();
        self.position = sound.map_or(self.bytes.len(), |(position, _)| position);
        let end_offset = sound.map_or(self.expected.end_offset, |(_, header)| header.base_offset);
        Flaw {
            positions: start as u32..self.position(),
            offsets: self.next_offset()..end_offset,
            // A whole batch with a wrong length still has its checksum.
            is_cut_off: sound.is_none()
                && matches!(fault, Fault::Batch(BatchError::Truncated { .. }))
                && verify_crc(rest).is_err(),
            reason: fault.to_string(),
        }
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
        let overlaps_next = || (self.offset_at(end)).is_some_and(|at| at < header.next_offset());
        if header.base_offset < self.next_offset()
            || header.last_offset_delta < 0
            || (!follows && overlaps_next())
        {
            return Err(Fault::Offsets(header.base_offset, header.last_offset()));
        }
        let is_continued = |at| at == header.next_offset() || (at == UNKNOWN_END && follows);
        if header.last_offset() < self.expected.skim_below
            && self.offset_at(end).is_some_and(is_continued)
        {
            return Ok(header);
        }
        verify_crc(batch)?;
        // Several such batches in a row speak against the log's epochs, as when it has come from another cluster.
        if self.has_other_epoch(&header) {
            let mut neighbours = self.previous.into_iter().chain(self.header_at(end));
            if !neighbours.any(|neighbour| self.has_other_epoch(&neighbour)) {
                return Err(Fault::Epoch(header.partition_leader_epoch));
            }
        }
        Ok(header)
    }

    fn has_other_epoch(&self, header: &BatchHeader) -> bool {
        let epoch = header.partition_leader_epoch;
        epoch != -1 && (self.expected.epoch_at)(header.last_offset()).is_some_and(|it| it != epoch)
    }

    /// The first sound batch behind the damaged one. The length of that one is tried first, since its records may hold
    /// anything, even batches.
    fn next_sound(&self) -> Option<(usize, BatchHeader)> {
        let damaged = BatchHeader::read(self.bytes[self.position..].first_chunk()?);
        let by_length = self.position + damaged.size_in_bytes().max(BATCH_HEADER_BYTES);
        if by_length == self.bytes.len() {
            return None;
        }
        let sound = |position: usize| {
            let header = self.header_at(position)?;
            let is_near = header.base_offset.saturating_sub(self.next_offset()) >> 32 == 0;
            let next = is_near.then(|| self.offset_at(position + header.size_in_bytes()))?;
            let is_chained = position == by_length || next >= Some(header.next_offset());
            let header = is_chained.then(|| self.check(position).ok())??;
            verify_crc(&self.bytes[position..][..header.size_in_bytes()]).ok()?;
            Some((position, header))
        };
        let mut later = self.position + BATCH_HEADER_BYTES..self.bytes.len();
        sound(by_length).or_else(|| later.find_map(sound))
    }
}
