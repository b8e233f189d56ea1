//! Reading the records of a stored batch one by one, in memory that depends on neither their number nor their size.

use super::codec::{Compression, DecompressLimits, Inflater};
use super::error::BatchError;
use super::header::{BATCH_HEADER_BYTES, BatchHeader, TimestampType};
use super::scan::{
    Fault, InflatingSource, RecordSource, SliceSource, field_length, scan_headers,
    skip_nullable_bytes,
};

/// Keys and other fields are shown in pieces of this size, however they are stored; the last may be shorter.
pub(super) const PIECE_BYTES: usize = 4 << 10;

/// What comes before a record's key.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RecordHead {
    /// Its place in the batch.
    pub(crate) index: usize,
    pub(crate) offset_delta: i32,
    pub(crate) offset: i64,
    /// The producer's time in ms, also if the batch has LogAppendTime.
    pub(crate) create_time: i64,
}

impl RecordHead {
    /// The time that readers of the batch with this `header` see.
    pub(crate) fn timestamp(&self, header: &BatchHeader) -> i64 {
        match header.timestamp_type() {
            TimestampType::CreateTime => self.create_time,
            TimestampType::LogAppendTime => header.max_timestamp,
        }
    }
}

/// Which of a record's fields are not null.
#[derive(Debug, Clone, Copy)]
pub(super) struct Fields {
    pub(super) has_key: bool,
    pub(super) has_value: bool,
}

/// The records of one batch. After [`Self::next_head`], the rest of that record is read with [`Self::read_fields`] or
/// [`Self::next_piece`], or skipped by the next call.
pub(crate) struct RecordStream<'a> {
    pub(super) source: Box<dyn RecordSource + 'a>,
    pub(super) header: BatchHeader,
    /// How many records were begun.
    pub(super) begun: usize,
    /// Where the last of them ends.
    pub(super) end: usize,
}

impl<'a> RecordStream<'a> {
    /// A stream over `batch`, the whole batch that has this `header`. A decoder with a large window may wait for
    /// memory.
    pub(crate) fn new(
        header: &BatchHeader,
        batch: &'a [u8],
        limits: DecompressLimits,
    ) -> Result<Self, BatchError> {
        let payload = batch.get(BATCH_HEADER_BYTES..).unwrap_or_default();
        let codec = header.compression()?;
        // Nobody compresses the records of a batch that compaction has emptied.
        let source: Box<dyn RecordSource> =
            if codec == Compression::None || header.records_count == 0 {
                Box::new(SliceSource::new(payload))
            } else {
                Box::new(InflatingSource::new(Inflater::new(codec, payload, limits)?))
            };
        Ok(Self {
            source,
            header: *header,
            begun: 0,
            end: 0,
        })
    }

    /// Begins the next record; `None` after the last.
    pub(crate) fn next_head(&mut self) -> Result<Option<RecordHead>, BatchError> {
        let index = self.begun;
        match usize::try_from(self.header.records_count) {
            Ok(count) if index == count => Ok(None),
            Ok(_) => self.read_head().map(Some),
            Err(_) => Err(Fault::Malformed("the record count is negative")),
        }
        .map_err(|fault| fault.at(index))
    }

    /// Skips what is left of the current record, and reads the next one up to its key.
    fn read_head(&mut self) -> Result<RecordHead, Fault> {
        self.source.skip(self.rest_bytes())?;
        let size = usize::try_from(self.source.varint()?)
            .map_err(|_| Fault::Malformed("its length is negative"))?;
        self.end = self.source.position() + size;
        self.source.skip(1)?; // attributes, of which none are in use
        let timestamp_delta = self.source.varlong()?;
        let offset_delta = self.source.varint()?;
        if self.source.position() > self.end {
            return Err(Fault::Malformed("its length does not match its fields"));
        }
        self.begun += 1;
        Ok(RecordHead {
            index: self.begun - 1,
            offset_delta,
            offset: self.header.base_offset.saturating_add(offset_delta.into()),
            create_time: self.header.base_timestamp.wrapping_add(timestamp_delta),
        })
    }

    /// How much of the current record has not been read.
    pub(super) fn rest_bytes(&self) -> usize {
        self.end.saturating_sub(self.source.position())
    }

    /// Reads and checks the key, value and headers of the current record, and passes the key to `on_key` in pieces.
    /// Returns whether key and value are non-null.
    pub(super) fn read_fields(
        &mut self,
        on_key: &mut dyn FnMut(&[u8]),
    ) -> Result<Fields, BatchError> {
        let (source, end) = (&mut *self.source, self.end);
        let mut read = || {
            let key_bytes = field_length(source, end)?;
            for length in pieces(key_bytes.unwrap_or(0)) {
                on_key(source.piece(length)?);
            }
            let has_value = skip_nullable_bytes(source, end)?;
            let headers_count = source.varint()?;
            scan_headers(source, headers_count, end)?;
            if source.position() != end {
                return Err(Fault::Malformed("its length does not match its fields"));
            }
            Ok(Fields {
                has_key: key_bytes.is_some(),
                has_value,
            })
        };
        read().map_err(|fault| fault.at(self.begun - 1))
    }

    /// The next piece of the rest of the record, unchecked; `None` at its end.
    pub(super) fn next_piece(&mut self) -> Result<Option<&[u8]>, BatchError> {
        let (length, index) = (pieces(self.rest_bytes()).next(), self.begun - 1);
        let piece = length.map(|length| self.source.piece(length)).transpose();
        piece.map_err(|error| Fault::from(error).at(index))
    }
}

/// The lengths of the pieces, of at most [`PIECE_BYTES`], into which `bytes` are split.
pub(super) fn pieces(bytes: usize) -> impl Iterator<Item = usize> {
    let starts = (0..bytes).step_by(PIECE_BYTES);
    starts.map(move |start| PIECE_BYTES.min(bytes - start))
}
