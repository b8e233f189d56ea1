//! A file of producers that were evicted from memory: `<number, 20 digits>.evicted` in the partition's directory.
//!
//! The file never changes. Its entries have one size and are ordered by producer id, so a look-up is a binary search.
//! Each entry, and the summary at the end, has its own CRC-32C, because a look-up reads only a few of them.

use std::fs::File;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use bytes::{Buf as _, BufMut as _};
use highwater_host::{fs, salvage};

use super::entry::{ENCODED_ENTRY_BYTES, ProducerStateEntry};
use crate::errors::StorageError;
use crate::segment::file_name;

pub(crate) const EVICTED_SUFFIX: &str = ".evicted";
/// The suffix of an empty file beside each of these, by which a start notices that one was deleted.
pub(crate) const EXPECTED_SUFFIX: &str = ".evicted.expected";
const VERSION: u8 = 0;
const CRC_BYTES: usize = 4;
/// The producer id, its state and the checksum.
const ENTRY_BYTES: usize = 8 + ENCODED_ENTRY_BYTES + CRC_BYTES;
/// The version, five numbers and the checksum.
const SUMMARY_BYTES: usize = 1 + 5 * 8 + CRC_BYTES;
/// So many entries are read or written at once.
const BLOCK_ENTRIES: usize = 256;

/// A producer's id and state.
pub(crate) type Producer = (i64, ProducerStateEntry);

/// The summary of a file, which is all that stays in memory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct EvictedFile {
    /// A file with a higher number has the later state of a producer.
    pub(crate) number: i64,
    pub(crate) count: u64,
    pub(crate) producer_ids: RangeInclusive<i64>,
    /// The states follow from the batches below this offset.
    pub(crate) end_offset: i64,
    pub(crate) last_timestamp: i64,
}

impl EvictedFile {
    pub(crate) fn path(dir: &Path, number: i64) -> PathBuf {
        dir.join(file_name(number, EVICTED_SUFFIX))
    }

    pub(crate) fn expected_path(dir: &Path, number: i64) -> PathBuf {
        dir.join(file_name(number, EXPECTED_SUFFIX))
    }

    /// Notes that the file, which is on disk, has to be there at each later start. If the note is lost or
    /// cannot be made, that start makes it again.
    pub(crate) fn expect(dir: &Path, number: i64) {
        let path = Self::expected_path(dir, number);
        if let Err(error) = fs::create(&path) {
            tracing::warn!(file = %path.display(), %error, "cannot note a file of evicted producers, so its loss would go unnoticed");
        }
    }

    /// Durably writes `producers`, which come in the order of their ids.
    pub(crate) fn write(
        dir: &Path,
        number: i64,
        end_offset: i64,
        producers: impl Iterator<Item = Result<Producer, StorageError>>,
    ) -> Result<Self, StorageError> {
        let path = Self::path(dir, number);
        let unfinished = path.with_extension("evicted.tmp");
        let failed = |error| StorageError::io("write", &path, error);
        let write = || {
            let file = fs::create(&unfinished).map_err(failed)?;
            let (mut count, mut last_timestamp) = (0, i64::MIN);
            let (mut first_id, mut last_id) = (i64::MAX, i64::MIN);
            let mut block = Vec::new();
            for producer in producers {
                let (id, entry) = producer?;
                debug_assert!(id > last_id, "evicted producers are out of order");
                (first_id, last_id, count) = (first_id.min(id), id, count + 1);
                last_timestamp = last_timestamp.max(entry.last_timestamp);
                put_checked(&mut block, |out| {
                    out.put_i64(id);
                    entry.encode_to(out);
                });
                if block.len() >= BLOCK_ENTRIES * ENTRY_BYTES {
                    fs::write_all(&file, &block).map_err(failed)?;
                    block.clear();
                }
            }
            put_checked(&mut block, |out| {
                out.put_u8(VERSION);
                out.put_u64(count);
                for number in [first_id, last_id, end_offset, last_timestamp] {
                    out.put_i64(number);
                }
            });
            fs::write_all(&file, &block)
                .and_then(|()| fs::sync_data(&file))
                .and_then(|()| fs::rename(&unfinished, &path))
                .and_then(|()| fs::sync_dir(dir))
                .map_err(failed)?;
            Self::expect(dir, number);
            Ok(Self {
                number,
                count,
                producer_ids: first_id..=last_id,
                end_offset,
                last_timestamp,
            })
        };
        // A half-written file would only take space.
        write().inspect_err(|_| _ = fs::remove_file(&unfinished))
    }

    /// Reads the summary of a file, and checks its size.
    pub(crate) fn open(dir: &Path, number: i64) -> Result<Self, StorageError> {
        let reader = Reader::open(dir, number)?;
        let size = reader
            .file
            .metadata()
            .map_err(|error| reader.failed(error))?
            .len();
        let position = size.checked_sub(SUMMARY_BYTES as u64);
        let position = position.ok_or_else(|| reader.damaged())?;
        let bytes = reader.read(position, SUMMARY_BYTES)?;
        let mut fields = reader.checked(&bytes)?;
        let (version, count) = (fields.get_u8(), fields.get_u64());
        if version != VERSION || count.checked_mul(ENTRY_BYTES as u64) != Some(position) {
            return Err(reader.damaged());
        }
        Ok(Self {
            number,
            count,
            producer_ids: fields.get_i64()..=fields.get_i64(),
            end_offset: fields.get_i64(),
            last_timestamp: fields.get_i64(),
        })
    }

    /// Checks every entry.
    pub(crate) fn verify(&self, dir: &Path) -> Result<(), StorageError> {
        self.producers(dir).try_for_each(|it| it.map(drop))
    }

    /// The state of a producer, if this file has it.
    pub(crate) fn find(
        &self,
        dir: &Path,
        id: i64,
    ) -> Result<Option<ProducerStateEntry>, StorageError> {
        if !self.producer_ids.contains(&id) {
            return Ok(None);
        }
        let reader = Reader::open(dir, self.number)?;
        let (mut low, mut high) = (0, self.count);
        while low < high {
            let middle = low.midpoint(high);
            let bytes = reader.read(middle * ENTRY_BYTES as u64, ENTRY_BYTES)?;
            let (found, entry) = reader.decode(&bytes)?;
            match found.cmp(&id) {
                std::cmp::Ordering::Less => low = middle + 1,
                std::cmp::Ordering::Equal => return Ok(Some(entry)),
                std::cmp::Ordering::Greater => high = middle,
            }
        }
        Ok(None)
    }

    /// All producers in order. The file is open only while a block is read, so a merge needs few descriptors.
    fn producers(&self, dir: &Path) -> impl Iterator<Item = Result<Producer, StorageError>> {
        let read_block = move |first: u64| -> Result<Vec<_>, StorageError> {
            let reader = Reader::open(dir, self.number)?;
            let count = (self.count - first).min(BLOCK_ENTRIES as u64) as usize;
            let bytes = reader.read(first * ENTRY_BYTES as u64, count * ENTRY_BYTES)?;
            Ok(bytes
                .chunks(ENTRY_BYTES)
                .map(|it| reader.decode(it))
                .collect())
        };
        let blocks = (0..self.count).step_by(BLOCK_ENTRIES);
        blocks.flat_map(move |first| read_block(first).unwrap_or_else(|error| vec![Err(error)]))
    }
}

/// The producers of `files` in order, each with its state from the last file that has it.
pub(crate) fn merged(
    dir: &Path,
    files: &[EvictedFile],
) -> impl Iterator<Item = Result<Producer, StorageError>> {
    let mut sources = Vec::from_iter(files.iter().map(|file| file.producers(dir).peekable()));
    std::iter::from_fn(move || {
        // An error counts as the lowest id, so that it comes next.
        let id_of = |next: &Result<Producer, _>| next.as_ref().ok().map(|(id, _)| *id);
        let lowest = sources
            .iter_mut()
            .filter_map(|it| it.peek().map(id_of))
            .min()?;
        let mut latest = None;
        for source in &mut sources {
            latest = source.next_if(|next| id_of(next) == lowest).or(latest);
        }
        latest
    })
}

/// Appends what `put` writes to `out`, and its checksum.
fn put_checked(out: &mut Vec<u8>, put: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    put(out);
    out.put_u32(crc32c::crc32c(&out[start..]));
}

/// An open file.
struct Reader {
    file: File,
    path: PathBuf,
}

impl Reader {
    fn open(dir: &Path, number: i64) -> Result<Self, StorageError> {
        let path = EvictedFile::path(dir, number);
        let file = fs::open(&path).map_err(|error| StorageError::io("open", &path, error))?;
        Ok(Self { file, path })
    }

    fn read(&self, position: u64, len: usize) -> Result<Vec<u8>, StorageError> {
        let mut bytes = vec![0; len];
        salvage::read_exact_at(&self.file, &mut bytes, position)
            .map_err(|error| self.failed(error))?;
        Ok(bytes)
    }

    /// `bytes` without the checksum at their end, if that is right.
    fn checked<'a>(&self, bytes: &'a [u8]) -> Result<&'a [u8], StorageError> {
        match bytes.split_last_chunk::<CRC_BYTES>() {
            Some((fields, crc)) if crc32c::crc32c(fields).to_be_bytes() == *crc => Ok(fields),
            _ => Err(self.damaged()),
        }
    }

    fn decode(&self, bytes: &[u8]) -> Result<Producer, StorageError> {
        let mut fields = self.checked(bytes)?;
        Ok((fields.get_i64(), ProducerStateEntry::decode(fields)))
    }

    fn failed(&self, error: std::io::Error) -> StorageError {
        StorageError::io("read", &self.path, error)
    }

    fn damaged(&self) -> StorageError {
        let reason = "the state of evicted producers is damaged; restart the broker to rebuild it from the log";
        StorageError::corrupt(&self.path, reason)
    }
}
