//! A file that is appended to by `pwritev` and read through a memory map.
//!
//! The map is made once, over the file's largest size, and sees what is written later, since both are views of
//! the page cache. The file's length stays the length of its data, so a full disk is an error from a call and
//! not a signal. Two rules make the map safe, and the callers in this crate keep them:
//!
//! 1. Nobody looks past the published end of the data: beyond the file's end a touch raises SIGBUS.
//! 2. Published bytes never change. Slices handed out stay good after the file was renamed, unlinked, closed or
//!    [shortened](shorten).
//!
//! A disk that cannot be read, or another process that shortens the file, raises SIGBUS all the same;
//! [`read_errors`] describes how that becomes damage or an error.
//!
//! File and map are opened when they are needed and closed when they have been idle, so that ten thousand
//! partitions cost neither descriptors nor maps; [`unsynced`] has the exception, and [`open_files`] the
//! limit. Only this file and [`bus_error`] have `unsafe` in them.
//!
//! Appends do not go through the map, because copying into a mapped file causes page faults, which contend for the
//! process's single address-space lock. That costs a third of the throughput, with a p99 latency of tens of
//! milliseconds. Reads do use the map, because they then need no copy in user space.
//!
//! To *publish* written bytes is to make them visible to readers.
//!
//! # Example
//!
//! An active segment has 4,000 published bytes and a map of 1 GiB. A fetch takes the slice `1000..4000`. An append
//! writes 90 bytes at position 4,000 and publishes them, and the next fetch reads them through the same map. If a
//! truncation then cuts the file to 2,000 bytes, the pages behind the cut that the first fetch still holds are replaced
//! by a copy in memory beforehand, so its response is sent unchanged.
#![allow(unsafe_code)]

mod bad_blocks;
mod bus_error;
mod open_files;
mod recall;
mod retire;
mod shorten;
mod sync_error;
mod unsynced;

use std::fmt;
use std::fs::{File, OpenOptions};
use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use highwater_host::read_errors::{self, FileMarks, touch_pages};
use highwater_host::{fs, system};
use memmap2::{Advice, MmapOptions};
pub(crate) use open_files::check_spare_descriptors;
use open_files::{Handles, with_room};
use parking_lot::RwLock;
pub(crate) use recall::recall_deleted;
use retire::Retirement;
use shorten::Loan;
pub(crate) use sync_error::{SyncError, unless_absent, unless_full};
use unsynced::Unsynced;

use crate::file_mode::options_in;

/// `mincore` is asked about this many pages at a time.
const PAGES_PER_QUESTION: usize = 1024;
/// Linux cuts a request to read ahead to the device's limit, which is rarely less than this.
const WILL_NEED_BYTES: usize = 128 << 10;

/// A file under one path, with its descriptor and its map while they are needed.
#[derive(Debug)]
pub(crate) struct MappedFile {
    dir: Arc<Path>,
    name: Box<str>,
    open: Arc<Handles>,
    retirement: Retirement,
    /// Shared with the maps, which may outlive this.
    marks: Arc<FileMarks>,
    /// Shared by writes and cuts, and exclusive while a [bad block](bad_blocks) is cleared.
    changing: RwLock<()>,
    sweeps_with_bad_blocks: AtomicU32,
    unsynced: Unsynced,
}

impl MappedFile {
    /// The file `name` in `dir`; nothing is opened.
    pub(crate) fn new(dir: Arc<Path>, name: impl Into<Box<str>>) -> Self {
        Self {
            dir,
            name: name.into(),
            open: Arc::default(),
            retirement: Retirement::default(),
            marks: Arc::default(),
            changing: RwLock::default(),
            sweeps_with_bad_blocks: AtomicU32::new(0),
            unsynced: Unsynced::default(),
        }
    }

    /// The file beside this one whose name continues with `suffix`; nothing is opened.
    pub(crate) fn with_suffix(&self, suffix: &str) -> Self {
        Self::new(Arc::clone(&self.dir), format!("{}{suffix}", self.name))
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.dir.join(&*self.name)
    }

    /// Creates the file empty, replacing any that exists. Leaves no descriptor open.
    pub(crate) fn create(&self) -> io::Result<()> {
        self.close();
        self.forget_writes();
        self.open_with(options_in(&self.dir).create(true).truncate(true))
            .map(drop)
    }

    /// Opens the file's path. If the process is out of descriptors, it closes other mapped files and tries again.
    fn open_with(&self, options: &OpenOptions) -> io::Result<File> {
        with_room(|| fs::open_with(self.path(), options))
    }

    /// The file's descriptor for reading and writing, which is opened if need be and then cached. Opening fails once
    /// the file is retired, that is, marked as deleted or replaced.
    pub(crate) fn file(&self) -> io::Result<Arc<File>> {
        if let Some(file) = self.open.file.load_full() {
            self.open.note_use();
            return Ok(file);
        }
        let open = || self.open_with(File::options().read(true).write(true).create(false));
        let file = self
            .unsynced_file()
            .map_or_else(|| open().map(Arc::new), Ok);
        // Checked after the file was opened: a file is always retired before its path is given to another.
        self.retirement.check_path()?;
        let file = file?;
        self.open.file.store(Some(Arc::clone(&file)));
        if let Some(map) = self.open.map.load().as_ref() {
            read_errors::set_source(map.bytes(), &file);
        }
        self.open.note_opened();
        Ok(file)
    }

    /// Opens the file for appending, making it when it is absent.
    pub(crate) fn open_or_create(&self) -> io::Result<()> {
        if !self.has_descriptor() && self.unsynced_file().is_none() {
            let file = self.open_with(
                options_in(&self.dir)
                    .read(true)
                    .create(true)
                    .truncate(false),
            )?;
            self.open.file.store(Some(Arc::new(file)));
            self.open.note_opened();
        }
        Ok(())
    }

    /// The file's length in bytes; an error of kind NotFound when it is absent.
    pub(crate) fn file_len(&self) -> io::Result<u64> {
        if let Some(file) = self.open.file.load().as_ref() {
            return Ok(file.metadata()?.len());
        }
        let found = std::fs::metadata(self.path());
        self.retirement.check_path()?;
        Ok(found?.len())
    }

    /// Writes all of `parts` at `position`. After an error some of it may be in the file.
    pub(crate) fn write_at(&self, position: u64, parts: &mut [IoSlice<'_>]) -> io::Result<()> {
        let file = self.file()?;
        let written = self.write_all_at(&file, position, parts);
        self.note_written(file).and(written)
    }

    /// Writes all of `parts` at `position`, and continues after short or interrupted writes.
    fn write_all_at(
        &self,
        file: &File,
        mut position: u64,
        mut parts: &mut [IoSlice<'_>],
    ) -> io::Result<()> {
        IoSlice::advance_slices(&mut parts, 0);
        while !parts.is_empty() {
            match self.change_at(file, position, || {
                fs::write_vectored_at(file, parts, position)
            }) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => {
                    self.forget_filler(position as usize..position as usize + written);
                    position += written as u64;
                    IoSlice::advance_slices(&mut parts, written);
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Sets the file's length: cuts off the bytes from `len` on, which must be unpublished, or extends it with zeros.
    pub(crate) fn set_len(&self, len: u64) -> io::Result<()> {
        let file = self.file()?;
        self.change_at(&file, len, || fs::set_len(&file, len))
    }

    /// Reserves blocks up to `len` without changing the file's length. A file system that cannot is no error.
    pub(crate) fn reserve(&self, len: u64) -> io::Result<()> {
        match fs::reserve(&*self.file()?, len) {
            Err(error) if error.kind() == io::ErrorKind::Unsupported => Ok(()),
            result => result,
        }
    }

    /// A memory map that covers the file's first `end` bytes, which must be visible to readers already. A new one is
    /// made over `capacity` bytes, or `end` if that is more, so that it also serves later calls as the file grows.
    pub(crate) fn map(&self, end: u64, capacity: u64) -> io::Result<Arc<FileMap>> {
        let map = self
            .open
            .map
            .load_full()
            .or_else(|| self.retirement.kept_map());
        if let Some(map) = map.filter(|map| map.len() >= end) {
            self.open.note_use();
            return Ok(map);
        }
        let file = self.file()?;
        // With the kernel's read-ahead, whichever thread touches a marked page would do the reading: a network thread
        // in a write to a socket, while its other connections wait.
        let advice = Advice::Random;
        let len = if *MAPS_SEE_APPENDS {
            end.max(capacity)
        } else {
            end
        };
        let map = with_room(|| self.new_map(&file, len, advice))?;
        read_errors::set_source(map.bytes(), &file);
        read_errors::set_folder(map.bytes(), &self.dir);
        self.open.map.store(Some(Arc::clone(&map)));
        self.open.note_opened();
        Ok(map)
    }

    /// A new map of the first `end` bytes for one walk through them. The system reads ahead of it, for a fraction of
    /// the CPU time that [`will_need`] takes. Large pages are faster still, but keep other threads waiting for the CPU.
    pub(crate) fn map_sequential(&self, end: u64, large_pages: bool) -> io::Result<Arc<FileMap>> {
        let map = self.new_map(&*self.file()?, end, Advice::Sequential)?;
        if large_pages && let Some(advice) = system::large_pages_advice() {
            advise(map.bytes(), advice);
        }
        Ok(map)
    }

    /// Maps `len` bytes of `file` into memory. Fails if the file is retired, that is, marked as deleted or replaced.
    fn new_map(&self, file: &File, len: u64, advice: Advice) -> io::Result<Arc<FileMap>> {
        let map = FileMap::new(file, self.path(), len, advice, &self.marks)?;
        // Checked after the map is registered for `shorten`, whose caller retires the file first: either that sees the
        // map, or this check fails.
        self.retirement.check_path()?;
        Ok(Arc::new(map))
    }

    /// Whether the file has failed as a whole, so that a map may have shown zeros in its place.
    pub(crate) fn is_unreadable(&self) -> bool {
        // Orders the caller's earlier reads of the map before the load of the flag.
        std::sync::atomic::fence(Ordering::Acquire);
        self.marks.is_unreadable.load(Ordering::SeqCst)
    }

    /// Marks the file as unreadable if it is shorter than its `published` length. The rest of its last page reads as
    /// zeros then, without a signal.
    pub(crate) fn check_len(&self, published: u64) -> io::Result<()> {
        let file = match self.file() {
            Err(_) if self.is_retired() => return Ok(()),
            file => file?,
        };
        // Cheaper than `fstat`, and nothing uses the descriptor's position.
        let len = rustix::fs::seek(&*file, rustix::fs::SeekFrom::End(0))?;
        // A retired file may have been shortened for its successor.
        if len < published && !self.is_retired() {
            self.marks.is_unreadable.store(true, Ordering::SeqCst);
        }
        Ok(())
    }

    /// Whether there may be a descriptor or a map to close.
    pub(crate) fn is_open(&self) -> bool {
        self.open.is_open() || self.has_descriptor()
    }

    /// Whether a descriptor of the file is cached now. One that is held only for unsynced writes does not count.
    pub(crate) fn has_descriptor(&self) -> bool {
        self.open.file.load().is_some()
    }

    /// The descriptor that is cached now, if any. Opens nothing, and does not count as a use.
    pub(crate) fn cached_file(&self) -> Option<Arc<File>> {
        self.open.file.load_full()
    }

    /// Closes the descriptor and keeps the map.
    pub(crate) fn close_descriptor(&self) {
        self.open.file.store(None);
    }

    /// Closes descriptor and map, except for [a descriptor with unsynced writes](unsynced). Slices that readers hold
    /// keep the map alive. Returns whether anything was open.
    pub(crate) fn close(&self) -> bool {
        self.open.close()
    }
}

/// Whether a map shows what is appended to its file later. POSIX leaves that open. Linux and macOS do, but qemu cuts a
/// map to its file when it emulates pages that are larger than the host's. Each read beyond a map then takes a new one.
static MAPS_SEE_APPENDS: LazyLock<bool> = LazyLock::new(|| {
    let may_be_emulated = cfg!(target_os = "linux") && system::page_size() > 4096;
    // A trial that cannot be made says nothing against it.
    !may_be_emulated || map_sees_append(system::page_size()).unwrap_or(true)
});

/// Tests whether a map of `len` bytes shows a byte that is written at its end later. Within one page, even a map that
/// was cut can be read, so the test is safe.
#[allow(
    clippy::disallowed_methods,
    reason = "the file is on no disk that a host could simulate"
)]
/// Probes whether a memory map of `len` bytes, made over a shorter file, shows what is written to the file later. If
/// not, a growing file has to be mapped again.
fn map_sees_append(len: usize) -> io::Result<bool> {
    let file = system::file_in_memory(&[0])?;
    // SAFETY: nobody else can open the file, and no reference into the map exists while it is written.
    let map = unsafe { MmapOptions::new().len(len).map(&file)? };
    file.write_all_at(&[1], len as u64 - 1)?;
    Ok(map[len - 1] == 1)
}

/// A read-only map of a file, longer than the file may be.
pub(crate) struct FileMap(Option<Loan>);

/// The length only: the map reaches beyond the file's end, where nothing may be read.
impl fmt::Debug for FileMap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FileMap")
            .field("len", &self.bytes().len())
            .finish()
    }
}

impl FileMap {
    /// Maps the first `len` bytes of `file`, which is at `path`, read-only, with `advice` for the kernel's read-ahead.
    /// If a page cannot be read later, it shows other bytes and `marks` are set, instead of SIGBUS ending the process.
    fn new(
        file: &File,
        path: PathBuf,
        len: u64,
        advice: Advice,
        marks: &Arc<FileMarks>,
    ) -> io::Result<Self> {
        let len = usize::try_from(len).map_err(|_| io::ErrorKind::FileTooLarge)?;
        if len == 0 {
            return Ok(Self(None));
        }
        // SAFETY: a map is unsound when its bytes change or vanish under a reader. Readers only look at published
        // bytes, and those are never overwritten, and cut off only once the map shows a copy of them (rules 1
        // and 2 above). Other processes are kept out of the directory by its lock file. After a read error the bytes do
        // change, to filler or zeros: they stay mapped, and what was made of them fails a check or is discarded.
        let map = unsafe { MmapOptions::new().len(len).map(file)? };
        map.advise(advice)?;
        bus_error::install_handler()?;
        Ok(Self(Some(Loan::of(map, file, path.into(), marks)?)))
    }

    /// The whole mapped range. It may reach beyond the file's end, where it must not be touched.
    fn bytes(&self) -> &[u8] {
        self.0.as_ref().map_or(&[], Loan::as_ref)
    }

    /// The length of the map in bytes, which may exceed that of the file.
    fn len(&self) -> u64 {
        self.bytes().len() as u64
    }

    /// The file's bytes in `range`, which must be completely written; empty if the map does not cover the range.
    pub(crate) fn get(&self, range: Range<usize>) -> &[u8] {
        self.bytes().get(range).unwrap_or_default()
    }

    /// The file's bytes in `range`, without a copy: the result keeps the map alive. The range must be completely
    /// written, and covered by the map.
    pub(crate) fn slice(&self, range: Range<usize>) -> Bytes {
        (self.0.as_ref()).map_or(Bytes::new(), |all| Bytes::from_owner(all.part(range)))
    }
}

/// Replaces `pages` by a copy in memory at the same addresses, so that they no longer depend on the file. `pages` is a
/// part of a [`FileMap`] that begins at a page boundary, and ends at one or with the map.
fn replace_by_copy(pages: &[u8]) -> io::Result<()> {
    debug_assert!(
        pages.as_ptr().addr().is_multiple_of(system::page_size()),
        "a copy does not begin with a page"
    );
    use rustix::mm::{MapFlags, ProtFlags, mmap};

    // After a read error the copy has the bytes that readers are warned of.
    will_need(pages);
    touch_pages(pages);
    let copy = system::file_in_memory(pages)?;
    let (start, flags) = (
        pages.as_ptr().cast_mut(),
        MapFlags::SHARED | MapFlags::FIXED,
    );
    // SAFETY: the pages belong to a live map, whose owner unmaps them as before. They are replaced in one step by the
    // same bytes, of a file that nobody else can open.
    unsafe { mmap(start.cast(), pages.len(), ProtFlags::READ, flags, &copy, 0) }?;
    Ok(())
}

/// The start of the page in which `bytes` begin, and the length from there to their end, as system calls want them.
fn page_range(bytes: &[u8]) -> (*const u8, usize) {
    let start = bytes.as_ptr();
    let before = start.addr() % system::page_size();
    (start.wrapping_sub(before), before + bytes.len())
}

/// Whether all pages of `bytes`, a part of a [`FileMap`], are in the page cache. When the system does not say,
/// they count as absent.
pub(crate) fn is_resident(bytes: &[u8]) -> bool {
    if bytes.is_empty() {
        return true;
    }
    let (start, len) = page_range(bytes);
    let page_size = system::page_size();
    let mut states = [0u8; PAGES_PER_QUESTION];
    let mut done = 0;
    while done < len {
        // Room for the smallest pages: where qemu emulates larger ones, the answer still has a byte for each of the host's.
        let part = (len - done).min(PAGES_PER_QUESTION * 4096);
        let pages = part.div_ceil(page_size);
        // SAFETY: `start` is page-aligned, the pages are part of a live map (`bytes` borrows from it), and
        // `states` has room for one byte per page asked about. The call reads no memory of the map.
        let result = unsafe {
            libc::mincore(
                start.wrapping_add(done).cast_mut().cast(),
                part,
                states.as_mut_ptr().cast(),
            )
        };
        if result != 0 || states[..pages].iter().any(|state| state & 1 == 0) {
            return false;
        }
        done += part;
    }
    true
}

/// Starts to read all pages of `bytes`, a part of a [`FileMap`], into the page cache, without waiting for them.
/// Where the system cannot, they are read when they are touched.
pub(crate) fn will_need(bytes: &[u8]) {
    // A piece may begin inside a page.
    for piece in bytes.chunks(WILL_NEED_BYTES - system::page_size()) {
        advise(piece, rustix::mm::Advice::WillNeed);
    }
}

/// Tells the system how a part of a [`FileMap`] will be read. Returns whether it took the advice.
fn advise(bytes: &[u8], advice: rustix::mm::Advice) -> bool {
    let (start, len) = page_range(bytes);
    // SAFETY: the range is page-aligned and part of a live map; advice about reading changes no byte.
    bytes.is_empty() || unsafe { rustix::mm::madvise(start.cast_mut().cast(), len, advice).is_ok() }
}

/// Brings all pages of `bytes`, a part of a [`FileMap`], into the page cache; waits for the disk. Fails as
/// [`populate`] does.
pub(crate) fn prefault(bytes: &[u8]) -> io::Result<()> {
    // A reader's own page faults map cached pages for less than the system call does.
    if is_resident(bytes) {
        return read_errors::check_mapped(bytes);
    }
    // All at once, not page by page.
    will_need(bytes);
    populate(bytes)
}

/// Brings all pages of `bytes`, a part of a memory map, into memory, and waits for the disk. A bad block is no
/// error, but a file that has failed as a whole is. Unlike [`prefault`], it leaves read-ahead to the kernel.
pub(crate) fn populate(bytes: &[u8]) -> io::Result<()> {
    if !system::populate_advice().is_some_and(|advice| advise(bytes, advice)) {
        // No such advice (Linux before 5.14, or another system), or a read error, which touching the pages passes
        // to the signal handler.
        touch_pages(bytes);
    }
    read_errors::check_mapped(bytes)
}

#[cfg(test)]
mod tests;
