//! The file of the quorum log: a header, then checksummed records that are only ever appended.
//!
//! A record is the length of its content, a CRC-32C of the rest, the *durable position* up to which the file had been
//! synced when the record was written, and the content.
//!
//! The durable position tells a torn write from damage. Suppose the record at byte 500 fails its checksum. If a later
//! intact record has a durable position above 500, the bad one had been synced and may have been acknowledged, so the
//! file is refused. Otherwise a crash cut the write short, and the file is truncated at 500.

use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use bytes::{Buf, BufMut};
use highwater_host::fs::{self, PRIVATE_MODE};
use highwater_host::salvage::is_bad_block;
use highwater_storage::StorageError;

use crate::metadata::MetadataError;
use crate::metadata::snapshot::write_durably;

/// The start of the file: a magic string, and the version of the format in four bytes.
const HEADER: &[u8; HEADER_BYTES as usize] = b"hwquorum\0\0\0\x01";
const HEADER_BYTES: u64 = highwater_storage::log_manager::QUORUM_LOG_HEADER_BYTES;
/// Length, checksum and durable position before each record's content.
const FRAME_BYTES: usize = 16;
/// The largest content of a record. A larger length field marks the record as invalid.
const MAX_RECORD_BYTES: usize = 256 << 20;
/// Space is reserved in steps of this size.
const RESERVE_STEP_BYTES: u64 = 64 << 10;

pub(super) const LOG_FILE: &str = highwater_storage::log_manager::QUORUM_LOG;
/// What to do about a damaged file without which a voter may have forgotten what it has promised.
pub(super) const DAMAGED_VOTER_HINT: &str = "If a majority of the controllers runs without this one, move the folder \
    __cluster_metadata-0 out of its data directory, and it joins them as a new voter. Otherwise see `highwater recover-metadata --help`";

/// Where a record is in the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Extent {
    position: u64,
    /// Bytes of the content.
    len: u32,
}

impl Extent {
    /// The bytes that the record takes in the file.
    pub(super) fn size_bytes(self) -> u64 {
        FRAME_BYTES as u64 + u64::from(self.len)
    }
}

#[derive(Debug)]
pub(super) struct LogFile {
    path: PathBuf,
    file: File,
    end: u64,
    /// The position up to which this process has synced the file. It starts at 0, since what was read at the start may
    /// be in the page cache only.
    synced: u64,
    /// Whether the directory is yet to be synced: a process that was killed may have just created or renamed the file.
    needs_dir_sync: bool,
    /// The position up to which disk space is allocated.
    reserved: u64,
}

impl LogFile {
    /// Opens the file, or makes an empty one, and passes each record to `on_record` in order. Blocks on the disk.
    pub(super) fn open(
        path: &Path,
        mut on_record: impl FnMut(&[u8], Extent) -> Result<(), MetadataError>,
    ) -> Result<Self, MetadataError> {
        let failed = |error| StorageError::io("open", path, error);
        let mut log = Self::open_file(path)?;
        let len = log.file.metadata().map_err(failed)?.len();
        log.reserved = len;
        if len < HEADER_BYTES {
            // New, or the write of the header was cut off: nothing was ever appended.
            log.write_header()?;
            return Ok(log);
        }
        // After a failed fsync the page cache shows bytes that the disk lacks, and the next fsync succeeds.
        if let Err(error) = fs::finish_writeback(&log.file) {
            tracing::warn!(
                path = %path.display(), %error,
                "a write to the quorum log before the last restart did not reach the disk"
            );
        }
        fs::drop_cache(&log.file, 0).map_err(failed)?;
        log.check_header()?;
        while let Some(content) = log.read_frame(log.end, len)? {
            let (position, len) = (log.end, content.len() as u32);
            let extent = Extent { position, len };
            on_record(&content, extent)?;
            log.end += extent.size_bytes();
        }
        if log.end < len {
            log.truncate_torn_tail(len)?;
        }
        Ok(log)
    }

    /// Opens or creates the file, readable by its owner only, without reading it.
    fn open_file(path: &Path) -> Result<Self, MetadataError> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).mode(PRIVATE_MODE);
        let file = fs::open_with(path, options.create(true).truncate(false));
        Ok(Self {
            path: path.to_owned(),
            file: file.map_err(|error| StorageError::io("open", path, error))?,
            end: HEADER_BYTES,
            synced: 0,
            needs_dir_sync: true,
            reserved: 0,
        })
    }

    /// The position at which the next record will be written.
    pub(super) fn end(&self) -> u64 {
        self.end
    }

    /// Appends one record for each of `contents` with a single write, without a sync, and returns where they are. After
    /// an error the file has the same records as before.
    pub(super) fn append(&mut self, contents: &[Vec<u8>]) -> Result<Vec<Extent>, MetadataError> {
        let total = contents.iter().map(|content| FRAME_BYTES + content.len());
        let mut buffer = Vec::with_capacity(total.sum());
        let mut extents = Vec::with_capacity(contents.len());
        for content in contents {
            extents.push(Extent {
                position: self.end + buffer.len() as u64,
                len: content.len() as u32,
            });
            buffer.put_u32(content.len() as u32);
            buffer.put_u32(checksum(self.synced, content));
            buffer.put_u64(self.synced);
            buffer.put_slice(content);
        }
        if let Err(error) = fs::write_all_at(&self.file, &buffer, self.end) {
            // If this fails too, the next append overwrites the partial write, or the next start truncates it.
            let _ = fs::set_len(&self.file, self.end);
            self.reserved = self.end;
            return Err(self.failed("append to")(error));
        }
        self.end += buffer.len() as u64;
        Ok(extents)
    }

    /// Forces everything that was appended to disk.
    pub(super) fn sync(&mut self) -> Result<(), MetadataError> {
        debug_assert!(
            self.synced <= self.end,
            "a synced record is never truncated"
        );
        if self.synced == self.end {
            return Ok(());
        }
        fs::sync_data(&self.file).map_err(self.failed("flush"))?;
        if self.needs_dir_sync {
            self.sync_dir()?;
            self.needs_dir_sync = false;
        }
        self.synced = self.end;
        Ok(())
    }

    /// Reads the content of the record at `extent`, and verifies its checksum.
    pub(super) fn read(&self, extent: Extent) -> Result<Vec<u8>, MetadataError> {
        let limit = extent.position + extent.size_bytes();
        let content = self.read_frame(extent.position, limit)?;
        content.ok_or_else(|| {
            self.corrupt(format!("the record at byte {} is damaged", extent.position))
        })
    }

    /// Reserves space for `bytes` more, and a step beyond, so that appends of so much do not fail on a full disk. A
    /// file system that cannot reserve is no error.
    pub(super) fn reserve(&mut self, bytes: u64) -> Result<(), MetadataError> {
        let needed = self.end + bytes + RESERVE_STEP_BYTES;
        if needed <= self.reserved {
            return Ok(());
        }
        let target = needed.next_multiple_of(RESERVE_STEP_BYTES);
        match fs::reserve(&self.file, target) {
            Err(error) if error.kind() == ErrorKind::Unsupported => {}
            result => result.map_err(self.failed("reserve space for"))?,
        }
        self.reserved = target;
        Ok(())
    }

    /// Atomically and durably replaces the file by one with a record for each of `contents`, and returns where they
    /// are.
    pub(super) fn rewrite(&mut self, contents: &[Vec<u8>]) -> Result<Vec<Extent>, MetadataError> {
        let temporary = self.path.with_extension("tmp");
        let mut new = Self::open_file(&temporary)?;
        // The directory is synced below, after the rename.
        new.needs_dir_sync = false;
        let written = new.write_header().and_then(|()| new.append(contents));
        let written = written.and_then(|extents| new.sync().map(|()| extents));
        // If the removal fails, the next attempt empties the temporary file.
        let extents = written.inspect_err(|_| drop(fs::remove_file(&temporary)))?;
        fs::rename(&temporary, &self.path)
            .map_err(|error| StorageError::io("rename", &temporary, error))?;
        new.path.clone_from(&self.path);
        *self = new;
        self.sync_dir()
            .inspect_err(|_| self.needs_dir_sync = true)?;
        Ok(extents)
    }

    /// Copies the file durably to one with the extension `backup`, and returns that path.
    pub(super) fn back_up(&self) -> Result<PathBuf, MetadataError> {
        let backup = self.path.with_extension("backup");
        let bytes = fs::read(&self.path).map_err(self.failed("read"))?;
        write_durably(&backup, "tmp", &bytes)?;
        Ok(backup)
    }

    fn write_header(&mut self) -> Result<(), MetadataError> {
        fs::set_len(&self.file, 0)
            .and_then(|()| fs::write_all_at(&self.file, HEADER, 0))
            .map_err(self.failed("write"))
    }

    /// Fails as corrupt unless the file begins with the header of a quorum log in this format.
    fn check_header(&self) -> Result<(), MetadataError> {
        let mut header = [0; HEADER_BYTES as usize];
        self.read_at(&mut header, 0)?;
        if &header == HEADER {
            Ok(())
        } else {
            Err(self.corrupt(
                "the file is not a quorum log, or was written by an incompatible release"
                    .to_owned(),
            ))
        }
    }

    /// Fails as corrupt at a block that the disk does not return.
    fn read_at(&self, buffer: &mut [u8], position: u64) -> Result<(), MetadataError> {
        fs::read_exact_at(&self.file, buffer, position).map_err(|error| {
            if is_bad_block(&error) {
                self.corrupt(format!(
                    "the disk cannot read it from byte {position} on: {error}. Check the disk. {DAMAGED_VOTER_HINT}"
                ))
            } else {
                self.failed("read")(error)
            }
        })
    }

    /// The content of the record at `position`; `None` if it extends past `limit` or fails its checksum.
    fn read_frame(&self, position: u64, limit: u64) -> Result<Option<Vec<u8>>, MetadataError> {
        let Some(rest) = limit.checked_sub(position + FRAME_BYTES as u64) else {
            return Ok(None);
        };
        let mut bytes = [0; FRAME_BYTES];
        self.read_at(&mut bytes, position)?;
        let Frame { size, crc, durable } = parse_frame(&bytes);
        if size > MAX_RECORD_BYTES || size as u64 > rest {
            return Ok(None);
        }
        let mut content = vec![0; size];
        self.read_at(&mut content, position + FRAME_BYTES as u64)?;
        Ok((crc == checksum(durable, &content)).then_some(content))
    }

    /// Truncates the file, which has `len` bytes, after its last valid record. Fails instead if a later record shows
    /// that the invalid one had been synced: that is damage, not a torn write.
    fn truncate_torn_tail(&mut self, len: u64) -> Result<(), MetadataError> {
        let mut rest = vec![0; usize::try_from(len - self.end).unwrap_or(usize::MAX)];
        self.read_at(&mut rest, self.end)?;
        for (position, bytes) in rest.windows(FRAME_BYTES).enumerate().skip(1) {
            let Frame { size, crc, durable } = parse_frame(bytes);
            if (self.end + 1..=len).contains(&durable)
                && let Some(content) = rest[position + FRAME_BYTES..].get(..size)
                && crc == checksum(durable, content)
            {
                return Err(self.corrupt(format!(
                    "the record at byte {} is damaged, although it was complete when later records were written. \
                     {DAMAGED_VOTER_HINT}",
                    self.end
                )));
            }
        }
        tracing::warn!(
            path = %self.path.display(), position = self.end, bytes = rest.len(),
            "truncating a partially written record at the end of the quorum log"
        );
        fs::set_len(&self.file, self.end).map_err(self.failed("truncate"))?;
        self.reserved = self.end;
        Ok(())
    }

    /// Syncs the file's directory and the one above it, since the directory may be as new as the file.
    fn sync_dir(&self) -> Result<(), MetadataError> {
        for dir in self.path.ancestors().skip(1).take(2) {
            fs::sync_dir(dir).map_err(|error| StorageError::io("flush", dir, error))?;
        }
        Ok(())
    }

    /// A function that wraps an I/O error with `action` and the file's path.
    fn failed(&self, action: &'static str) -> impl Fn(io::Error) -> MetadataError + Copy {
        move |error| StorageError::io(action, &self.path, error).into()
    }

    fn corrupt(&self, reason: String) -> MetadataError {
        MetadataError::corrupt(&self.path, reason)
    }
}

/// What precedes the content of a record.
struct Frame {
    /// The content's length in bytes.
    size: usize,
    crc: u32,
    /// The file position up to which the file had been synced when the record was written.
    durable: u64,
}

fn parse_frame(mut bytes: &[u8]) -> Frame {
    Frame {
        size: bytes.get_u32() as usize,
        crc: bytes.get_u32(),
        durable: bytes.get_u64(),
    }
}

/// The CRC-32C of a record: of `durable`, the file position that had been synced when it was written, and its
/// `content`.
fn checksum(durable: u64, content: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&durable.to_be_bytes()), content)
}

#[cfg(test)]
mod tests {
    use highwater_host::testing::Syncs;

    use super::*;

    impl LogFile {
        /// How much of the file is on disk for sure.
        pub(in crate::quorum) fn synced(&self) -> u64 {
            self.synced.max(HEADER_BYTES)
        }

        /// Has every write from now on fail, as on a disk that is gone.
        pub(in crate::quorum) fn fail_writes(&mut self) {
            self.file = fs::open(&self.path).expect("the file opens");
        }
    }

    fn open(path: &Path) -> Result<(LogFile, Vec<Vec<u8>>), MetadataError> {
        let mut records = Vec::new();
        let log = LogFile::open(path, |content, _| {
            records.push(content.to_vec());
            Ok(())
        })?;
        Ok((log, records))
    }

    fn record(number: u8) -> Vec<u8> {
        vec![number; usize::from(number) * 7 + 1]
    }

    /// A file with these records, each forced to disk.
    fn written(path: &Path, numbers: &[u8]) -> Vec<Extent> {
        let (mut log, _) = open(path).expect("opened");
        let mut extents = Vec::new();
        for number in numbers {
            extents.extend(log.append(&[record(*number)]).expect("appended"));
            log.sync().expect("on disk");
        }
        extents
    }

    #[test]
    fn the_first_sync_covers_the_names_of_the_file_and_its_folder() {
        let root = tempfile::tempdir().expect("a directory");
        let folder = root.path().join("metadata");
        std::fs::create_dir(&folder).expect("created");
        let syncs = Syncs::during(|| drop(written(&folder.join("log"), &[1])));
        assert!(syncs.contains(&folder));
        assert!(syncs.contains(root.path()));
    }

    #[test]
    fn what_was_appended_is_read_again() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("log");
        let extents = written(&path, &[1, 2, 3]);
        let (mut log, records) = open(&path).expect("opened");
        assert_eq!(records, [record(1), record(2), record(3)]);
        assert_eq!(log.read(extents[1]).expect("read"), record(2));
        let more = log.append(&[record(4), record(5)]).expect("appended");
        assert_eq!(log.read(more[1]).expect("read"), record(5));
        let kept = log.rewrite(&[record(3), record(5)]).expect("rewritten");
        assert_eq!(log.read(kept[0]).expect("read"), record(3));
        log.append(&[record(6)]).expect("appended");
        drop(log);
        assert_eq!(
            open(&path).expect("opened").1,
            [record(3), record(5), record(6)]
        );
    }

    #[test]
    fn wherever_the_last_write_is_cut_off_the_records_before_it_stay() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("log");
        let extents = written(&path, &[1, 2]);
        let whole = std::fs::read(&path).expect("read");
        for len in extents[1].position..whole.len() as u64 {
            std::fs::write(&path, &whole[..len as usize]).expect("written");
            let (mut log, records) = open(&path).expect("opened");
            assert_eq!(records, [record(1)], "{len}");
            log.append(&[record(9)]).expect("appended");
            drop(log);
            assert_eq!(open(&path).expect("opened").1, [record(1), record(9)]);
        }
    }

    #[test]
    fn a_flipped_bit_in_a_record_that_was_on_disk_is_refused() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("log");
        let extents = written(&path, &[1, 2, 3]);
        let whole = std::fs::read(&path).expect("read");
        let (from, to) = (extents[1].position, extents[2].position);
        for position in from..to {
            for bit in [1, 0x80] {
                let mut damaged = whole.clone();
                damaged[position as usize] ^= bit;
                std::fs::write(&path, &damaged).expect("written");
                let error = open(&path).expect_err("damaged");
                assert!(error.to_string().contains("is damaged"), "{error}");
            }
        }
        // In the last one it cannot be told from a write that was cut off.
        let mut damaged = whole.clone();
        *damaged.last_mut().expect("bytes") ^= 1;
        std::fs::write(&path, &damaged).expect("written");
        assert_eq!(open(&path).expect("opened").1.len(), 2);
        // Another kind of file.
        std::fs::write(&path, b"something else altogether").expect("written");
        assert!(open(&path).is_err());
    }

    #[test]
    fn a_block_that_cannot_be_read_is_refused_with_the_remedy() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(LOG_FILE);
        written(&path, &[1, 2]);
        let disk = std::sync::Arc::<highwater_host::testing::BadBlocks>::default();
        disk.add(&path, 0).unwrap();
        let _entered = highwater_host::enter(disk);
        let error = open(&path).unwrap_err().to_string();
        assert!(error.contains(DAMAGED_VOTER_HINT), "{error}");
    }

    #[test]
    fn records_that_were_only_read_do_not_count_as_synced() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("log");
        written(&path, &[1]);
        // Two processes in a row are killed before they sync; a power cut then loses only the earlier write.
        let append = |number| open(&path).expect("opened").0.append(&[record(number)]);
        let lost = append(2).expect("appended")[0];
        append(3).expect("appended");
        let mut bytes = std::fs::read(&path).expect("read");
        bytes[lost.position as usize..][..lost.size_bytes() as usize].fill(0);
        std::fs::write(&path, bytes).expect("written");
        assert_eq!(open(&path).expect("a torn tail").1, [record(1)]);
    }
}
