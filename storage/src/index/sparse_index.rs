//! What the offset index and the time index share: fixed-size entries in ascending order, of which some are in
//! the file and the newest few still in memory.
//!
//! An index may always lack entries: look-ups then start earlier in the log and scan a little more. So a failed
//! write loses nothing, and a file that does not make sense is emptied and built again by whoever notices.

use std::io::{self, IoSlice};
use std::marker::PhantomData;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use highwater_host::fs;
use parking_lot::{Mutex, RwLock};

use super::newest::Newest;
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
    /// Its size in the file.
    const BYTES: usize;
    /// Writes it behind what is in `out`.
    fn encode(&self, base_offset: i64, out: &mut Vec<u8>);
    /// Reads it from exactly [`Entry::BYTES`] bytes.
    fn decode(base_offset: i64, bytes: &[u8]) -> Self;
    /// Whether `self` may come right after `earlier`.
    fn follows(&self, earlier: &Self) -> bool;
    /// Whether it can be in a segment that begins at `base_offset` at all.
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

    /// How many entries are in the file; reads and checks it the first time. Zeros at the end, as Apache Kafka
    /// leaves them in the index of an active segment after a crash, make no sense.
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
        // Lost to a concurrent load of the same file, or to an append after one: theirs is newer.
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

    fn read_checked(&self, map: &FileMap, numbers: Range<usize>) -> io::Result<Vec<E>> {
        let mut entries = Vec::with_capacity(numbers.len());
        for number in numbers {
            let entry = self.entry_in(map, number);
            self.check_between(entries.last().copied(), entry, None)?;
            entries.push(entry);
        }
        Ok(entries)
    }

    #[inline]
    fn check_between(&self, earlier: Option<E>, entry: E, later: Option<E>) -> io::Result<()> {
        if entry.is_sane(self.base_offset)
            && earlier.is_none_or(|earlier| entry.follows(&earlier))
            && later.is_none_or(|later| later.follows(&entry))
        {
            return Ok(());
        }
        let reason = format!("{entry:?} cannot be between {earlier:?} and {later:?}");
        Err(io::Error::new(io::ErrorKind::InvalidData, reason))
    }

    fn map(&self, entries: usize) -> io::Result<Arc<FileMap>> {
        self.file.map((entries * E::BYTES) as u64, self.max_bytes)
    }

    fn entry_in(&self, map: &FileMap, number: usize) -> E {
        let bytes = map.get(number * E::BYTES..(number + 1) * E::BYTES);
        E::decode(self.base_offset, bytes)
    }

    /// Whether another entry would exceed the largest size.
    pub(crate) fn is_full(&self) -> bool {
        self.room() == 0
    }

    /// How many more entries fit into the largest size.
    pub(crate) fn room(&self) -> usize {
        (self.max_bytes as usize / E::BYTES).saturating_sub(self.count())
    }

    /// The number of entries, without those of a file that was never looked at.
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

    /// The last entry for which `is_before` holds; it must hold for a first part of the entries and for none
    /// after. The newest entries are looked at first.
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
        // The last one first: its page has been read, and a start asks for no other.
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

    /// Starts to read the whole file. What is wrong with it is for a look-up to report.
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

    /// Adds an entry behind the last. One that does not fit or cannot be written is left out.
    pub(crate) fn append(&self, entry: E) {
        if !self.is_full() {
            self.append_even_if_full(entry);
        }
    }

    /// Adds an entry behind the last, whatever the size of the index. One that cannot be written is left out.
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
                // Too damaged to continue; what is in memory is the beginning of a new one.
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

    /// To be called before the path is given to another file; see [`MappedFile::retire`].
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
            Err(error) if error.kind() == io::ErrorKind::StorageFull => {
                tracing::warn!(index = %path.display(), %error, "going on without the index");
                for path in [Path::new(&new_path), &path] {
                    match fs::remove_file(path) {
                        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                        _ => {}
                    }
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

    /// Cuts the file behind the first entries, for which `is_kept` holds. Only before the index is used. One that
    /// cannot be read is left to whoever [completes](Self::complete) it.
    pub(crate) fn keep_while(&self, is_kept: impl Fn(&E) -> bool) -> io::Result<()> {
        let Ok(entries) = self.entries() else {
            return Ok(());
        };
        match entries.partition_point(is_kept) {
            count if count == entries.len() => Ok(()),
            // No sync comes for an empty index, but one of its directory.
            0 => self.replace(&[]),
            count => {
                self.entries_in_file.store(count, Ordering::Release);
                self.file.shorten((count * E::BYTES) as u64)
            }
        }
    }

    /// Makes `entries` the whole index. If it merely lacks the last of them, as after a crash, they are appended.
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
