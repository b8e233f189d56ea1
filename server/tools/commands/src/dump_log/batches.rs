//! The batches of a log file, one after the other, without the whole file in memory.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;

use anyhow::{Result, anyhow, ensure};
use bytes::Bytes;
use highwater_storage::record_batch::{
    BATCH_HEADER_BYTES, BatchError, BatchHeader, DecompressLimits, Record, decode_records,
};

use super::files::{absolute, cannot_read};

/// The size of the offset and length fields at the start of a batch.
const OVERHEAD_BYTES: u64 = 12;
/// The size of a batch up to and including its magic byte. Fewer bytes cannot be a batch.
const SMALLEST_BYTES: u64 = 17;
/// The smallest length that any format of Kafka has.
const SMALLEST_LENGTH: i32 = 14;

/// A batch and where it begins.
pub(super) struct Batch {
    pub(super) position: u64,
    pub(super) header: BatchHeader,
    pub(super) bytes: Bytes,
}

impl Batch {
    pub(super) fn records(&self) -> Result<impl Iterator<Item = Result<Record>>> {
        let position = self.position;
        let unreadable = move |error: BatchError| {
            anyhow!("Cannot read the records of the batch at position {position}: {error}.")
        };
        let records = decode_records(&self.bytes, DecompressLimits::default());
        let records = records.map_err(unreadable)?;
        Ok(records.map(move |record| record.map_err(unreadable)))
    }
}

/// Reads batch after batch.
pub(super) struct LogFile {
    file: File,
    path: String,
    /// The file's size in bytes, or less where only its beginning is wanted.
    end: u64,
}

impl LogFile {
    /// Opens a log file. Only its first `max_bytes` are read.
    pub(super) fn open(path: &Path, max_bytes: Option<u32>) -> Result<Self> {
        let file = File::open(path).map_err(|error| cannot_read(path, &error))?;
        let metadata = file.metadata().map_err(|error| cannot_read(path, &error))?;
        let size = metadata.len();
        Ok(LogFile {
            file,
            path: absolute(path),
            end: max_bytes.map_or(size, |max| size.min(max.into())),
        })
    }

    /// The number of bytes that will be read.
    pub(super) fn size(&self) -> u64 {
        self.end
    }

    /// The batch at `position`, or `None` if the next `max_bytes` do not hold a complete batch.
    pub(super) fn batch_at(&self, position: u64, max_bytes: u64) -> Result<Option<Batch>> {
        let end = self.end.min(position.saturating_add(max_bytes));
        if position + SMALLEST_BYTES > end {
            return Ok(None);
        }
        let length = self.bytes(position + 8, 4)?;
        let length = i32::from_be_bytes([length[0], length[1], length[2], length[3]]);
        ensure!(
            length >= SMALLEST_LENGTH,
            "Found record size {length} smaller than minimum record overhead ({SMALLEST_LENGTH}) in file {}.",
            self.path
        );
        let size = OVERHEAD_BYTES + u64::from(length.unsigned_abs());
        if position + size > end {
            return Ok(None);
        }
        let magic = self.bytes(position + SMALLEST_BYTES - 1, 1)?[0];
        ensure!(
            magic == 2,
            "The batch at position {position} of {} has magic {magic}; only magic 2 is supported.",
            self.path
        );
        ensure!(
            size >= BATCH_HEADER_BYTES as u64,
            "The batch at position {position} of {} is shorter than its header.",
            self.path
        );
        let bytes = self.bytes(position, size)?;
        let header =
            BatchHeader::parse(&bytes).map_err(|error| anyhow!("{}: {error}.", self.path))?;
        Ok(Some(Batch {
            position,
            header,
            bytes: bytes.into(),
        }))
    }

    fn bytes(&self, position: u64, count: u64) -> Result<Vec<u8>> {
        // `count` was checked against the file's size, which bounds this allocation.
        let mut bytes = vec![0; usize::try_from(count).unwrap_or(usize::MAX)];
        self.file
            .read_exact_at(&mut bytes, position)
            .map_err(|error| anyhow!("Cannot read {}: {error}.", self.path))?;
        Ok(bytes)
    }

    /// All batches from a position on.
    pub(super) fn batches_from(&self, mut position: u64) -> impl Iterator<Item = Result<Batch>> {
        let mut has_failed = false;
        std::iter::from_fn(move || {
            if has_failed {
                return None;
            }
            let batch = self.batch_at(position, u64::MAX).transpose()?;
            match &batch {
                Ok(batch) => position += batch.bytes.len() as u64,
                Err(_) => has_failed = true,
            }
            Some(batch)
        })
    }
}
