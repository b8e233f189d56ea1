//! What the offset index and the time index share: entries of fixed size in ascending order, of which the newest are
//! still in memory.
//!
//! An index may always lack entries: a lookup then starts earlier in the segment and scans more. So a failed write
//! loses nothing, and an invalid file is emptied and rebuilt.

use std::io::{self, IoSlice};
use std::marker::PhantomData;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use highwater_host::fs;
use parking_lot::{Mutex, RwLock};

use super::newest::Newest;
use crate::errors::{if_found, is_out_of_space};
use crate::mapped_file::{FileMap, MappedFile, SyncError, is_resident, unless_absent, will_need};

/// New entries are written in the background. An append does it only when this many have piled up.
const PENDING_ENTRIES: usize = 4096;
/// When they cannot be written (a full disk), at most this many are kept; further ones are dropped.
const MAX_PENDING_ENTRIES: usize = 2 * PENDING_ENTRIES;
/// This many written entries stay in memory while the index is in use.
const KEPT_ENTRIES: usize = 32;
/// Of a longer file only the end is checked at first, so that a start does not read every index. A look-up checks the
/// entries that it comes by.
const CHECKED_ENTRIES: usize = 256;
/// `entries_in_file` before the file was looked at.
const NOT_LOADED: usize = usize::MAX;

/// An entry of fixed size.
pub(crate) trait Entry: Copy + PartialEq + std::fmt::Debug {
    /// The size of an entry in the file.
    const BYTES: usize;
    /// Appends the entry's bytes to `out`, with its offset relative to `base_offset`.
    fn encode(&self, base_offset: i64, out: &mut Vec<u8>);
    /// Reads an entry from exactly [`Entry::BYTES`] bytes.
    fn decode(base_offset: i64, bytes: &[u8]) -> Self;
    /// Whether `self` may come right after `earlier`.
    fn follows(&self, earlier: &Self) -> bool;
    /// Whether the entry's values are possible in a segment that begins at `base_offset`.
    fn is_sane(&self, base_offset: i64) -> bool;
}

/// An index file of entries `E`.
#[derive(Debug)]
pub(crate) struct SparseIndex<E> {
    base_offset: i64,
    max_bytes: u64,
    file: MappedFile,
    entries_in_file: AtomicUsize,
    /// Held for moments only, never while the file is written.
    newest: Mutex<Newest<E>>,
    /// Held, before the other two locks, while entries go from memory to the file.
    writing: Mutex<()>,
    /// Shared while the file is read, exclusive while it is replaced: the old file's count of entries must not be
    /// used with the new file, which may be shorter.
    replacing: RwLock<()>,
    entry: PhantomData<E>,
}

impl<E: Entry> SparseIndex<E> {
    /// An offset or time index in the file `name` of `dir`, for the segment at `base_offset`. It is full at `max_bytes`
    /// (`segment.index.bytes`). Touches no file.
    pub(crate) fn new(dir: Arc<Path>, name: String, base_offset: i64, max_bytes: u32) -> Self {
        Self {
            base_offset,
            max_bytes: u64::from(max_bytes),
            file: MappedFile::new(dir, name),
            entries_in_file: AtomicUsize::new(NOT_LOADED),
            newest: Mutex::new(Newest::new()),
            writing: Mutex::new(()),
            replacing: RwLock::new(()),
            entry: PhantomData,
        }
    }

    pub(crate) fn file(&self) -> &MappedFile {
        &self.file
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.file.path()
    }

    /// Makes an empty file.
    pub(crate) fn create(&self) -> io::Result<()> {
        *self.newest.lock() = Newest::new();
        self.file.create()?;
        self.entries_in_file.store(0, Ordering::Release);
        Ok(())
    }

    /// Whether the file is there and its length is a whole number of entries: all that can be said without
    /// reading it.
    pub(crate) fn looks_whole(&self) -> bool {
        self.file
            .file_len()
            .is_ok_and(|len| len.is_multiple_of(E::BYTES as u64))
    }

    /// The number of entries in the index file. The first call checks the file's length and last entries, and fails if
    /// they are invalid, as are the zeros that Apache Kafka leaves at the end of an active segment's index after a
    /// crash.
    fn load(&self) -> io::Result<usize> {
        let entries = self.entries_in_file.load(Ordering::Acquire);
        if entries != NOT_LOADED {
            return Ok(entries);
        }
        let len = self.file.file_len()?;
        if !len.is_multiple_of(E::BYTES as u64) {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!("length {len} is not a whole number of entries"),
            ));
        }
        let entries = (len / E::BYTES as u64) as usize;
        if entries > 0 {
            let map = self.map(entries)?;
            self.read_checked(&map, entries.saturating_sub(CHECKED_ENTRIES)..entries)?;
        }
        // If another thread has loaded the file meanwhile, and perhaps appended to it, its count is newer.
        match self.entries_in_file.compare_exchange(
            NOT_LOADED,
            entries,
            Ordering::AcqRel,
            Ordering::Acquire,
        ) {
            Ok(_) => Ok(entries),
            Err(newer) => Ok(newer),
        }
    }

    /// Decodes the entries with these `numbers`, and fails unless each is possible and they ascend.
    fn read_checked(&self, map: &FileMap, numbers: Range<usize>) -> io::Result<Vec<E>> {
        let mut entries = Vec::with_capacity(numbers.len());
        for number in numbers {
            let entry = self.entry_in(map, number);
            self.check_between(entries.last().copied(), entry, None)?;
            entries.push(entry);
        }
        Ok(entries)
    }

    /// Fails with `InvalidData` unless `entry` is possible in this segment, and lies between `earlier` and `later`.
    #[inline]
    fn check_between(&self, earlier: Option<E>, entry: E, later: Option<E>) -> io::Result<()> {
        if entry.is_sane(self.base_offset)
            && earlier.is_none_or(|earlier| entry.follows(&earlier))
            && later.is_none_or(|later| later.follows(&entry))
        {
            return Ok(());
        }
        let reason = format!(
            "index entry {entry:?} is invalid or out of order between {earlier:?} and {later:?}"
        );
        Err(io::Error::new(io::ErrorKind::InvalidData, reason))
    }

    /// A map of the file that covers its first `entries`.
    fn map(&self, entries: usize) -> io::Result<Arc<FileMap>> {
        self.file.map((entries * E::BYTES) as u64, self.max_bytes)
    }

    /// Decodes the entry with this `number`, counted from 0.
    fn entry_in(&self, map: &FileMap, number: usize) -> E {
        let bytes = map.get(number * E::BYTES..(number + 1) * E::BYTES);
        E::decode(self.base_offset, bytes)
    }

    /// Whether another entry would exceed `segment.index.bytes`.
    pub(crate) fn is_full(&self) -> bool {
        self.room() == 0
    }

    /// How many more entries fit within `segment.index.bytes`.
    pub(crate) fn room(&self) -> usize {
        (self.max_bytes as usize / E::BYTES).saturating_sub(self.count())
    }

    /// The number of index entries, in the file and still in memory. Does no I/O, so a file that was not loaded yet
    /// counts as empty.
    fn count(&self) -> usize {
        let newest = self.newest.lock();
        let in_file = match self.entries_in_file.load(Ordering::Acquire) {
            NOT_LOADED => 0,
            entries => entries,
        };
        in_file + newest.pending().len()
    }

    /// The last entry, if there is one.
    pub(crate) fn last(&self) -> io::Result<Option<E>> {
        if let Some(entry) = self.newest.lock().last() {
            return Ok(Some(entry));
        }
        let _reading = self.replacing.read();
        match self.load()? {
            0 => Ok(None),
            entries => Ok(Some(self.entry_in(&*self.map(entries)?, entries - 1))),
        }
    }

    /// Finds, by binary search, the last entry for which `is_before` holds. It must hold for a prefix of the entries.
    /// Fails if the entries that the search meets are out of order.
    pub(crate) fn last_where(&self, is_before: impl Fn(&E) -> bool) -> io::Result<Option<E>> {
        // Memory first: an entry moves from there to the file, never back, so none is missed.
        if let Some(entry) = self.newest.lock().last_where(&is_before) {
            return Ok(Some(entry));
        }
        let _reading = self.replacing.read();
        let entries = self.load()?;
        if entries == 0 {
            return Ok(None);
        }
        let map = self.map(entries)?;
        let (mut low, mut high) = (0, entries);
        let (mut earlier, mut later) = (None, None);
        // The last entry first: its page is already loaded, and a start needs no other.
        let mut middle = entries - 1;
        while low < high {
            let entry = self.entry_in(&map, middle);
            self.check_between(earlier, entry, later)?;
            if is_before(&entry) {
                (low, earlier) = (middle + 1, Some(entry));
            } else {
                (high, later) = (middle, Some(entry));
            }
            middle = low + (high - low) / 2;
        }
        Ok(earlier)
    }

    /// Starts to load the whole file into the page cache. Errors are left for a lookup to report.
    pub(crate) fn read_ahead(&self) {
        let _reading = self.replacing.read();
        if let Ok(entries @ 1..) = self.load()
            && let Ok(map) = self.map(entries)
        {
            will_need(map.get(0..entries * E::BYTES));
        }
    }

    /// Whether [`Self::last_where`] would not wait for the disk.
    pub(crate) fn is_resident(&self, is_before: impl Fn(&E) -> bool) -> bool {
        if self.newest.lock().last_where(is_before).is_some() {
            return true;
        }
        let _reading = self.replacing.read();
        match self.entries_in_file.load(Ordering::Acquire) {
            NOT_LOADED => self.file.file_len().is_ok_and(|len| len == 0),
            0 => true,
            entries => self
                .map(entries)
                .is_ok_and(|map| is_resident(map.get(0..entries * E::BYTES))),
        }
    }

    /// Appends `entry` in memory, to be written later. It is dropped if the index is full or too many entries are
    /// unwritten.
    pub(crate) fn append(&self, entry: E) {
        if !self.is_full() {
            self.append_even_if_full(entry);
        }
    }

    /// Like [`Self::append`], but ignores `segment.index.bytes`.
    pub(super) fn append_even_if_full(&self, entry: E) {
        let due = {
            let mut newest = self.newest.lock();
            if newest.pending().len() >= MAX_PENDING_ENTRIES || !entry.is_sane(self.base_offset) {
                return;
            }
            newest.push(entry);
            newest.pending().len().is_multiple_of(PENDING_ENTRIES)
        };
        if due && let Err(error) = self.write_pending() {
            tracing::warn!(index = %self.path().display(), %error, "cannot write index entries, trying again later");
        }
    }

    /// Writes the entries that are only in memory. Appends go on meanwhile.
    pub(crate) fn write_pending(&self) -> io::Result<()> {
        let _writing = self.writing.lock();
        let (bytes, count) = {
            let newest = self.newest.lock();
            let pending = newest.pending();
            let mut bytes = Vec::with_capacity(pending.len() * E::BYTES);
            for entry in pending {
                entry.encode(self.base_offset, &mut bytes);
            }
            (bytes, pending.len())
        };
        if count == 0 || self.file.is_retired() {
            return Ok(());
        }
        self.file.open_or_create()?;
        let entries = match self.load() {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                // The file is damaged, so it is emptied, and the entries in memory begin a new index.
                let _replacing = self.replacing.write();
                self.file.set_len(0)?;
                self.entries_in_file.store(0, Ordering::Release);
                0
            }
            Err(error) => return Err(error),
        };
        self.file
            .write_at((entries * E::BYTES) as u64, &mut [IoSlice::new(&bytes)])?;
        let mut newest = self.newest.lock();
        self.entries_in_file
            .store(entries + count, Ordering::Release);
        newest.on_written(count);
        newest.trim(KEPT_ENTRIES);
        Ok(())
    }

    /// Forces the file to disk. Leaves pending entries to [`Self::write_pending`].
    pub(crate) fn sync(&self) -> Result<(), SyncError> {
        if self.entries_in_file.load(Ordering::Acquire) == 0 {
            return Ok(());
        }
        unless_absent(self.file.sync())
    }

    /// Stops the index from opening its path again, before its file is deleted or replaced. Readers that still hold it
    /// go on with a memory map of the present entries, or get an error; see [`MappedFile::retire`].
    pub(crate) fn retire(&self) {
        let _writing = self.writing.lock();
        self.file.retire(|| Ok((self.load()? * E::BYTES) as u64));
    }

    /// Replaces the whole index: the file is written anew beside the old one and renamed over it, since the old
    /// one may be mapped. On a full disk the index is empty then, and look-ups scan.
    pub(crate) fn replace(&self, entries: &[E]) -> io::Result<()> {
        let mut bytes = Vec::with_capacity(entries.len() * E::BYTES);
        // Earlier releases have left segments with offsets that no entry can express.
        for entry in entries.iter().filter(|it| it.is_sane(self.base_offset)) {
            entry.encode(self.base_offset, &mut bytes);
        }
        let path = self.path();
        let mut new_path = path.clone().into_os_string();
        new_path.push(".tmp");
        let _writing = self.writing.lock();
        let keep_readers_out = || self.replacing.write();
        let (_replacing, written) = self
            .file
            .replace(new_path.as_ref(), &bytes, keep_readers_out);
        let entries_in_file = match written.map(|()| bytes.len() / E::BYTES) {
            Err(error) if is_out_of_space(&error) => {
                tracing::warn!(
                    index = %path.display(), %error,
                    "cannot write the index because the disk is full; continuing without it"
                );
                for path in [Path::new(&new_path), &path] {
                    if_found(fs::remove_file(path))?;
                }
                self.file.forget_writes();
                0
            }
            written => written?,
        };
        *self.newest.lock() = Newest::new();
        self.file.close();
        self.entries_in_file
            .store(entries_in_file, Ordering::Release);
        Ok(())
    }

    /// Cuts the file after the prefix of entries for which `is_kept` holds. Only for an index without readers. An
    /// unreadable file stays, for recovery to [rebuild](Self::complete).
    pub(crate) fn keep_while(&self, is_kept: impl Fn(&E) -> bool) -> io::Result<()> {
        let Ok(entries) = self.entries() else {
            return Ok(());
        };
        match entries.partition_point(is_kept) {
            count if count == entries.len() => Ok(()),
            // An empty index is never synced, but its directory is, so the file is replaced and not cut.
            0 => self.replace(&[]),
            count => {
                self.entries_in_file.store(count, Ordering::Release);
                self.file.shorten((count * E::BYTES) as u64)
            }
        }
    }

    /// Makes `entries` the contents of the index. If the present ones are `known` and lack only the last few, as after
    /// a crash, those are appended; otherwise the file is replaced.
    pub(crate) fn complete(&self, known: Option<&[E]>, entries: &[E]) -> io::Result<()> {
        match known.and_then(|known| entries.strip_prefix(known)) {
            Some(missing) if missing.len() <= PENDING_ENTRIES => {
                missing
                    .iter()
                    .for_each(|entry| self.append_even_if_full(*entry));
                Ok(())
            }
            _ => self.replace(entries),
        }
    }

    /// All entries, in order.
    pub(crate) fn entries(&self) -> io::Result<Vec<E>> {
        let _writing = self.writing.lock();
        let in_file = self.load()?;
        if in_file > CHECKED_ENTRIES {
            self.read_ahead();
        }
        let mut entries = match in_file {
            0 => Vec::new(),
            _ => self.read_checked(&*self.map(in_file)?, 0..in_file)?,
        };
        entries.extend(self.newest.lock().pending());
        Ok(entries)
    }

    /// Writes what is only in memory, then closes descriptor and map. What cannot be written stays in memory.
    pub(crate) fn close(&self) -> io::Result<()> {
        let result = self.write_pending();
        self.file.close();
        // The next append compares its entry with the last.
        self.newest.lock().trim(1);
        result
    }
}
