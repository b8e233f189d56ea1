//! How a node reads the contents of records. A batch of a few kilobytes can inflate to gigabytes, so it is inflated
//! through a window, and the reader says how much of each field it keeps.

use bytes::Bytes;

use super::codec::{Compression, DecompressLimits};
use super::error::BatchError;
use super::header::{BATCH_HEADER_BYTES, BatchHeader};
use super::record::{Record, TRAILING_BYTES};
use super::scan::{Fault, field_length};
use super::stream::{RecordStream, pieces};

/// How much of a record is kept.
#[derive(Debug, Clone, Copy, Default)]
pub struct Keep {
    /// How many bytes are kept of the key, and how many of the value.
    pub field_bytes: usize,
    /// How many headers.
    pub headers: usize,
    /// Of a header's name, and of its value.
    pub header_bytes: usize,
    /// Of a longer key or value nothing is kept, in place of its beginning.
    pub is_whole_or_nothing: bool,
}

impl Keep {
    /// Tells a record reader to keep a record's key and its value, each only if it has at most `field_bytes`, and none
    /// of its headers.
    pub fn fields(field_bytes: usize) -> Self {
        Keep {
            field_bytes,
            is_whole_or_nothing: true,
            ..Keep::default()
        }
    }
}

/// Which part of a record a field is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FieldKind {
    Key,
    Value,
    /// The name or the value of a header.
    Header,
}

/// A field that is not null.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Field {
    /// The bytes that were kept. They share the batch's memory unless that is compressed.
    pub start: Bytes,
    /// The length of the whole field.
    pub size: usize,
}

/// What was kept of a record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeptRecord {
    pub key: Option<Field>,
    pub value: Option<Field>,
    /// The names and values of its first headers.
    pub headers: Vec<[Option<Field>; 2]>,
    pub header_count: usize,
}

/// A callback that gets every field in pieces, whether or not it is kept: the field's kind, the piece, and whether it
/// is the last.
pub type OnPiece<'a> = &'a mut dyn FnMut(FieldKind, &[u8], bool);

/// The records of one stored batch, in order. The checksum is not looked at.
pub struct RecordReader<'a> {
    stream: RecordStream<'a>,
    /// The batch, unless it is compressed.
    plain: Option<&'a Bytes>,
}

impl<'a> RecordReader<'a> {
    /// A reader of the batch at the start of `batch`. For a compressed batch, this may wait until other readers are
    /// dropped.
    ///
    /// # Errors
    /// When `batch` does not begin with a whole batch.
    pub fn new(batch: &'a Bytes) -> Result<Self, BatchError> {
        let header = BatchHeader::parse(batch)?;
        let (needed, available) = (header.size_in_bytes(), batch.len());
        let whole = batch.get(..needed);
        let whole = whole.ok_or(BatchError::Truncated { needed, available })?;
        let max_bytes = i32::MAX as usize;
        Ok(RecordReader {
            stream: RecordStream::new(&header, whole, DecompressLimits { max_bytes })?,
            plain: (header.compression()? == Compression::None).then_some(batch),
        })
    }

    /// Goes to the next record, and returns its offset and its timestamp.
    ///
    /// # Errors
    /// When the batch is malformed, also by bytes behind its last record.
    pub fn advance(&mut self) -> Result<Option<(i64, i64)>, BatchError> {
        let stream = &mut self.stream;
        if let Some(head) = stream.next_head()? {
            return Ok(Some((head.offset, head.timestamp(&stream.header))));
        }
        let (rest, source) = (stream.rest_bytes(), &mut stream.source);
        match source.skip(rest).and_then(|()| source.is_at_end()) {
            Ok(false) if stream.begun > 0 => Err(Fault::Malformed(TRAILING_BYTES)),
            Ok(_) => Ok(None),
            Err(error) => Err(error.into()),
        }
        .map_err(|fault| fault.at(stream.begun))
    }

    /// Reads the record that [`advance`](Self::advance) has gone to, and returns as much of its key, value and headers
    /// as `keep` says. `on_piece` is shown their bytes as they are read.
    ///
    /// # Errors
    /// When it is malformed.
    pub fn read(&mut self, keep: Keep, on_piece: OnPiece<'_>) -> Result<KeptRecord, BatchError> {
        let record = self.read_fields(keep, on_piece);
        record.map_err(|fault| fault.at(self.stream.begun.saturating_sub(1)))
    }

    /// The next record without its headers, and with so many bytes of its key and of its value at most.
    ///
    /// # Errors
    /// When the batch is malformed.
    pub fn next_record(&mut self, field_bytes: usize) -> Result<Option<Record>, BatchError> {
        let Some((offset, timestamp)) = self.advance()? else {
            return Ok(None);
        };
        let keep = Keep {
            field_bytes,
            ..Keep::default()
        };
        let kept = self.read(keep, &mut |_, _, _| {})?;
        Ok(Some(Record {
            offset,
            timestamp,
            key: kept.key.map(|key| key.start),
            value: kept.value.map(|value| value.start),
            headers: Vec::new(),
        }))
    }

    /// Reads the key, value and headers of the current record, and keeps as much of them as `keep` says.
    fn read_fields(&mut self, keep: Keep, on_piece: OnPiece<'_>) -> Result<KeptRecord, Fault> {
        let of_field = (keep.field_bytes, keep.is_whole_or_nothing);
        let key = self.field(FieldKind::Key, of_field, on_piece)?;
        let value = self.field(FieldKind::Value, of_field, on_piece)?;
        let header_count = usize::try_from(self.stream.source.varint()?).ok();
        let header_count = header_count.filter(|count| *count <= self.stream.rest_bytes());
        let header_count = header_count.ok_or(Fault::Malformed("its header count is wrong"))?;
        let mut headers = Vec::new();
        for index in 0..header_count {
            let is_kept = index < keep.headers;
            let bytes = if is_kept { keep.header_bytes } else { 0 };
            let mut field = || self.field(FieldKind::Header, (bytes, false), on_piece);
            let header = [field()?, field()?];
            headers.extend(is_kept.then_some(header));
        }
        if self.stream.source.position() != self.stream.end {
            return Err(Fault::Malformed("its length does not match its fields"));
        }
        Ok(KeptRecord {
            key,
            value,
            headers,
            header_count,
        })
    }

    /// Reads one field, passes it to `on_piece`, and keeps up to `keep` of its bytes. `None` if the field is null.
    fn field(
        &mut self,
        kind: FieldKind,
        (keep, is_whole_or_nothing): (usize, bool),
        on_piece: OnPiece<'_>,
    ) -> Result<Option<Field>, Fault> {
        let source = &mut *self.stream.source;
        let Some(size) = field_length(source, self.stream.end)? else {
            return Ok(None);
        };
        let keep = if is_whole_or_nothing && size > keep {
            0
        } else {
            keep.min(size)
        };
        let at = BATCH_HEADER_BYTES + source.position();
        if let Some(batch) = self.plain {
            source.skip(size)?;
            on_piece(kind, &batch[at..at + size], true);
            let start = batch.slice(at..at + keep);
            return Ok(Some(Field { start, size }));
        }
        let (mut start, mut left) = (Vec::new(), size);
        for length in pieces(size) {
            let piece = source.piece(length)?;
            left -= length;
            on_piece(kind, piece, left == 0);
            let kept = &piece[..length.min(keep - start.len())];
            // Doubling would overshoot, and the length alone is only a claim.
            if start.capacity() < start.len() + kept.len() {
                start.reserve_exact((start.len() + kept.len()).min(keep - start.len()));
            }
            start.extend_from_slice(kept);
        }
        let start = start.into();
        Ok(Some(Field { start, size }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record_batch::RecordBatchBuilder;

    #[test]
    fn every_byte_is_shown_and_only_the_beginning_is_kept() {
        let value = Vec::from_iter((0..50_000_u32).map(|n| (n % 251) as u8));
        for codec in (0..5).map(|id| Compression::from_id(id).unwrap()) {
            let mut builder = RecordBatchBuilder::new().compression(codec).base_offset(7);
            builder.append(1, None, Some(b"passed over"));
            let headers = [(&b"name"[..], None), (b"second", Some(&b"text"[..]))];
            builder.append_with_headers(2, Some(b""), Some(&value), &headers);
            let batch = builder.build().unwrap();
            let mut reader = RecordReader::new(&batch).unwrap();
            assert_eq!(reader.advance().unwrap(), Some((7, 1)));
            assert_eq!(reader.advance().unwrap(), Some((8, 2)));
            let keep = Keep {
                field_bytes: 10_000,
                headers: 1,
                header_bytes: 2,
                is_whole_or_nothing: false,
            };
            let mut shown = Vec::new();
            let mut show = |kind, piece: &[u8], _| {
                shown.extend(piece.iter().filter(|_| kind == FieldKind::Value));
            };
            let record = reader.read(keep, &mut show).unwrap();
            let field = |bytes: &[u8], size| {
                let start = Bytes::copy_from_slice(bytes);
                Some(Field { start, size })
            };
            let expected = KeptRecord {
                key: field(b"", 0),
                value: field(&value[..10_000], 50_000),
                headers: vec![[field(b"na", 4), None]],
                header_count: 2,
            };
            assert_eq!((record, &shown), (expected, &value), "{codec:?}");
            assert_eq!(reader.advance().unwrap(), None);

            let mut reader = RecordReader::new(&batch).unwrap();
            let values = [(); 2].map(|()| {
                reader.advance().unwrap();
                reader
                    .read(Keep::fields(11), &mut |_, _, _| {})
                    .unwrap()
                    .value
            });
            assert_eq!(values, [field(b"passed over", 11), field(b"", 50_000)]);
        }
    }
}
