//! Read errors under a map.
//!
//! An access to a page that cannot be read raises SIGBUS, which would kill the process. The handler puts other bytes in
//! its place, and the interrupted code goes on.
//!
//! | cause | the map shows | what follows |
//! |---|---|---|
//! | a bad block | [filler](crate::salvage) in that page | A check finds damage there, which is repaired like any other. |
//! | errors that spread, or a file that was shortened | zeros throughout | The file is marked, and its log goes offline. Whoever reads a map looks at the mark *afterwards*, and discards the result if it is set. |
//!
//! Neither may reach a client, also if the bytes were checked before they failed. So the handler first *withdraws* them.
//! [`write_intact`] refuses withdrawn bytes, and the handler waits for writes that are under way. Those get EFAULT from
//! the kernel, never other bytes.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering, fence};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::task::Poll;
use std::time::{Duration, Instant};

use rustix::io::Errno;

use crate::disk_calls::{Call, DiskCalls};
use crate::salvage::{MAX_UNREADABLE_BYTES, is_bad_block};
use crate::system::{self, MIN_SENDFILE_BYTES};

/// How long the handler waits for writes that are under way, which may hang on the same disk.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

/// All maps, by start address. Addresses belong to the shards by turns, in stripes, and a map is in the shard of each of
/// its stripes, so that threads which send different records rarely meet at a lock.
///
/// The handler may take these locks, and allocate: it interrupts only an access to a map, and no thread makes one while it
/// holds such a lock or is in the allocator.
static MAPS: [Shard; 16] = [const { Shard(Mutex::new(BTreeMap::new())) }; 16];
const STRIPE_BYTES: usize = 1 << 20;
/// How many of the maps have withdrawn bytes. While none has, checks take no lock.
static FAILED_MAPS: AtomicUsize = AtomicUsize::new(0);
/// Writes under way, spread by thread so that they share no cache line.
static WRITES: [WriteCount; 64] = [const { WriteCount(AtomicUsize::new(0)) }; 64];

#[repr(align(128))]
struct Shard(Mutex<BTreeMap<usize, Arc<Mutex<Map>>>>);

/// Device and inode, which a rename keeps.
pub type FileId = (u64, u64);

/// What the maps of a file have met. Neither mark is ever taken back.
#[derive(Debug, Default)]
pub struct FileMarks {
    /// Some of its bytes were lost to a bad block.
    pub has_bad_blocks: AtomicBool,
    /// The file has failed as a whole, and a map may show zeros in its place.
    pub is_unreadable: AtomicBool,
}

/// What is known of one registered memory map.
struct Map {
    addresses: Range<usize>,
    /// The file, and where it was when it was mapped.
    file: Option<(FileId, Arc<Path>)>,
    /// The addresses that may no longer show what was written there.
    withdrawn: Vec<Range<usize>>,
    marks: Arc<FileMarks>,
    source: Option<Arc<Source>>,
    /// Whether the map still shows nothing but its file.
    may_have_source: bool,
    calls: Option<Arc<DiskCalls>>,
    /// Its file is deleted, and a full disk gets the file's space only when the map is gone.
    is_recalled: bool,
}

impl Map {
    fn withdraw(&mut self, addresses: Range<usize>) {
        if self.withdrawn.is_empty() {
            FAILED_MAPS.fetch_add(1, Ordering::SeqCst);
        }
        if !self.withdrawn.contains(&addresses) {
            self.withdrawn.push(addresses);
        }
    }
}

/// The file from which `sendfile` may send a map's bytes. The reference is weak, so that it keeps no descriptor open.
#[cfg_attr(not(feature = "tokio"), allow(dead_code, reason = "only sockets send"))]
struct Source {
    file: Weak<File>,
    can_send: OnceLock<bool>,
}

#[repr(align(128))]
struct WriteCount(AtomicUsize);

/// Counts as a write under way until it is dropped.
struct Writing(&'static AtomicUsize);

impl Writing {
    fn begin() -> Self {
        static THREADS: AtomicUsize = AtomicUsize::new(0);
        thread_local! {
            static SLOT: usize = THREADS.fetch_add(1, Ordering::Relaxed) % WRITES.len();
        }
        let count = &WRITES[SLOT.with(|slot| *slot)].0;
        count.fetch_add(1, Ordering::SeqCst);
        Self(count)
    }
}

impl Drop for Writing {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The shards of [`MAPS`] in which `map` is registered: one for each address stripe that it touches.
fn shards_of(map: &[u8]) -> impl Iterator<Item = &'static Shard> {
    let start = map.as_ptr().addr();
    let stripes = start / STRIPE_BYTES..(start + map.len()).div_ceil(STRIPE_BYTES);
    let stripes = stripes.take(MAPS.len());
    stripes.map(|stripe| &MAPS[stripe % MAPS.len()])
}

/// Calls `visit` with the map that holds `address`, if there is one.
fn with_map<T>(address: usize, visit: impl FnOnce(&mut Map) -> T) -> Option<T> {
    let shard = lock(&MAPS[address / STRIPE_BYTES % MAPS.len()].0);
    let mut map = lock(shard.range(..=address).next_back()?.1);
    map.addresses.contains(&address).then(|| visit(&mut map))
}

/// Registers a new map with the SIGBUS handler, which sets `marks` after a read error in it.
pub fn register(map: &[u8], marks: &Arc<FileMarks>) {
    let start = map.as_ptr().addr();
    let known = Arc::new(Mutex::new(Map {
        addresses: start..start + map.len(),
        file: None,
        withdrawn: Vec::new(),
        marks: Arc::clone(marks),
        source: None,
        may_have_source: true,
        calls: None,
        is_recalled: false,
    }));
    for Shard(maps) in shards_of(map) {
        lock(maps).insert(start, Arc::clone(&known));
    }
}

/// Tells which file a newly registered map shows from the start.
pub fn set_file(map: &[u8], id: FileId, path: Arc<Path>) {
    let start = map.as_ptr().addr();
    with_map(start, |map| map.file = Some((id, path)));
    crate::host::with(|host| host.on_new_map(id, start..start + map.len()));
}

/// Calls `visit` with each map of a file, perhaps several times. The map stays during the call.
fn visit_maps_of(id: FileId, visit: impl Fn(&mut Map)) {
    for Shard(maps) in &MAPS {
        for map in lock(maps).values() {
            let mut map = lock(map);
            if map.file.as_ref().is_some_and(|file| file.0 == id) {
                visit(&mut map);
            }
        }
    }
}

/// As [`visit_maps_of`], with the addresses of the map.
#[cfg(feature = "testing")]
pub(crate) fn for_each_map_of(id: FileId, visit: impl Fn(&Range<usize>)) {
    visit_maps_of(id, |map| visit(&map.addresses));
}

/// Keeps the `positions` in the present maps of a file from being sent, before filler is written there.
pub(crate) fn withdraw(id: FileId, positions: Range<usize>) {
    visit_maps_of(id, |map| {
        let start = map.addresses.start;
        map.withdraw(start + positions.start..start + positions.end);
    });
    wait_for_writes();
}

/// Lets sockets send parts of a registered map from `file`, which it shows from the start, while that is open.
pub fn set_source(map: &[u8], file: &Arc<File>) {
    let source = Arc::new(Source {
        file: Arc::downgrade(file),
        can_send: OnceLock::new(),
    });
    with_map(map.as_ptr().addr(), |map| {
        map.source = map.may_have_source.then_some(source);
    });
}

/// Makes all later writes send from the map itself, because its file is about to change.
pub fn forbid_source(map: &[u8]) {
    with_map(map.as_ptr().addr(), |map| {
        (map.source, map.may_have_source) = (None, false);
    });
}

/// Has the page faults of a registered map count as calls in the log directory that holds `folder`.
pub fn set_folder(map: &[u8], folder: &Path) {
    let calls = DiskCalls::around(folder);
    with_map(map.as_ptr().addr(), |map| {
        map.calls = calls;
    });
}

/// Asks whoever holds a part of a registered map to drop it, because a full disk needs the space of its deleted file.
/// The bytes stay readable.
pub fn recall(map: &[u8]) {
    with_map(map.as_ptr().addr(), |map| map.is_recalled = true);
}

/// Whether `bytes` are part of a map that was [recalled](recall).
pub fn is_recalled(bytes: &[u8]) -> bool {
    with_map(bytes.as_ptr().addr(), |map| map.is_recalled) == Some(true)
}

/// Tells the disk watchdog that `bytes` are being read, until the result is dropped. `None` if they are not part of a
/// log's map.
pub fn begin_reading(bytes: &[u8]) -> Option<Call> {
    with_map(bytes.as_ptr().addr(), |map| {
        Some(map.calls.as_ref()?.begin())
    })?
}

/// Like [`begin_reading`] for the largest of `slices` that are about to be sent; `None` for a small response. Their
/// pages were cached when the response was made, so only one that is large enough to wait for its socket can have lost
/// any.
#[inline]
pub fn begin_sending(slices: &[IoSlice<'_>]) -> Option<Call> {
    if slices.iter().map(|slice| slice.len()).sum::<usize>() < MIN_SENDFILE_BYTES {
        return None;
    }
    begin_reading(slices.iter().max_by_key(|slice| slice.len())?)
}

/// The file and the position from which `sendfile` can send `bytes`, if they are part of a map.
#[cfg(feature = "tokio")]
pub(crate) fn source_of(bytes: &[u8]) -> Option<(Arc<File>, u64)> {
    let address = bytes.as_ptr().addr();
    let source_of = |map: &mut Map| Some((map.source.clone()?, address - map.addresses.start));
    let (source, position) = with_map(address, source_of)??;
    let file = source.file.upgrade()?;
    let can_send = (source.can_send).get_or_init(|| crate::system::prepare_sendfile(&file));
    can_send.then_some((file, position as u64))
}

/// Removes a map from the registry. Call it before the map is unmapped.
pub fn unregister(map: &[u8]) {
    let start = map.as_ptr().addr();
    let has_failed = with_map(start, |map| !map.withdrawn.is_empty());
    for Shard(maps) in shards_of(map) {
        lock(maps).remove(&start);
    }
    if has_failed == Some(true) {
        FAILED_MAPS.fetch_sub(1, Ordering::SeqCst);
    }
}

/// An access to a registered map that has raised SIGBUS. Its methods run in the signal handler, so they do not log.
pub struct Fault {
    /// The addresses of the map.
    pub map: Range<usize>,
    /// The addresses of the page.
    pub page: Range<usize>,
    file: Option<(FileId, Arc<Path>)>,
    withdrawn_bytes: usize,
}

impl Fault {
    /// `None` if no registered map holds `address`.
    pub fn at(address: usize) -> Option<Self> {
        let start = address - address % system::page_size();
        with_map(address, |map| Self {
            map: map.addresses.clone(),
            page: start..start + system::page_size(),
            file: map.file.clone(),
            withdrawn_bytes: map.withdrawn.iter().map(Range::len).sum(),
        })
    }

    /// Whether a bad block can explain the fault. If so, the page can be tried again [by itself](crate::salvage).
    #[allow(
        clippy::disallowed_methods,
        reason = "the signal may have interrupted a call of the host"
    )]
    pub fn isolate_page(&self) -> bool {
        let Some((id, path)) = &self.file else {
            return false;
        };
        let position = (self.page.start - self.map.start) as u64;
        let is_in_file = match File::open(path).and_then(|file| Ok((file.metadata()?, file))) {
            Ok((found, file)) if (found.dev(), found.ino()) == *id => {
                system::isolate_page(&file, position);
                position < found.len()
            }
            Err(error) if is_bad_block(&error) => false,
            // The file has been renamed, or no descriptor is left.
            _ => true,
        };
        is_in_file && self.withdrawn_bytes < MAX_UNREADABLE_BYTES
    }

    /// Returns when the page may be replaced by filler.
    pub fn withdraw_page(&self) {
        self.withdraw(&self.page, |marks| &marks.has_bad_blocks);
    }

    /// Returns when the map may be replaced by zeros.
    pub fn withdraw_map(&self) {
        self.withdraw(&self.map, |marks| &marks.is_unreadable);
    }

    fn withdraw(&self, addresses: &Range<usize>, mark: fn(&FileMarks) -> &AtomicBool) {
        with_map(self.map.start, |map| {
            mark(&map.marks).store(true, Ordering::SeqCst);
            map.withdraw(addresses.clone());
        });
        wait_for_writes();
    }
}

/// Waits for the calls of [`write_intact`] that are under way.
#[allow(
    clippy::disallowed_methods,
    reason = "a signal handler must not enter the runtime for its clock"
)]
pub(crate) fn wait_for_writes() {
    let began = Instant::now();
    for WriteCount(count) in &WRITES {
        while count.load(Ordering::SeqCst) > 0 && began.elapsed() < WRITE_TIMEOUT {
            std::thread::sleep(Duration::from_micros(100));
        }
    }
}

/// The error of a file whose published bytes could not be read.
pub fn unreadable() -> io::Error {
    io::Error::other("the disk returned an error, or another process shortened the file")
}

/// Checks that what was read from `bytes` so far, a part of the records that a log has returned, is what
/// the log holds. Any other memory passes.
///
/// # Errors
/// After a read error among these bytes, which are filler or zeros from then on.
pub fn check_intact(bytes: &[u8]) -> io::Result<()> {
    let (start, end) = (bytes.as_ptr().addr(), bytes.as_ptr_range().end.addr());
    check(bytes, |map| {
        (map.withdrawn.iter()).any(|withdrawn| withdrawn.start < end && start < withdrawn.end)
    })
}

/// As [`check_intact`], but filler passes: for a reader that checks the bytes, or copies them with their damage.
///
/// # Errors
/// If the file has failed as a whole.
pub fn check_mapped(bytes: &[u8]) -> io::Result<()> {
    check(bytes, |map| map.marks.is_unreadable.load(Ordering::SeqCst))
}

fn check(bytes: &[u8], has_failed: impl FnOnce(&mut Map) -> bool) -> io::Result<()> {
    fence(Ordering::Acquire);
    if FAILED_MAPS.load(Ordering::SeqCst) == 0 || bytes.is_empty() {
        return Ok(());
    }
    match with_map(bytes.as_ptr().addr(), has_failed) {
        Some(true) => Err(unreadable()),
        Some(false) | None => Ok(()),
    }
}

/// Runs `write`, a non-blocking system call that sends `slices`, unless one of them has had a read error.
/// `write` must leave it to the kernel to read them.
///
/// # Errors
/// Those of [`check_intact`] and of `write`. If it is the kernel that cannot read a segment, the log notices that at
/// its next read of these bytes.
pub fn write_intact(
    slices: &[IoSlice<'_>],
    write: impl FnOnce() -> Poll<io::Result<usize>>,
) -> Poll<io::Result<usize>> {
    let _call = begin_sending(slices);
    let writing = Writing::begin();
    slices.iter().try_for_each(|slice| check_intact(slice))?;
    let written = write();
    drop(writing);
    if matches!(&written, Poll::Ready(Err(error)) if Errno::from_io_error(error) == Some(Errno::FAULT))
    {
        // EFAULT does not say which map failed. Touching the pages raises SIGBUS, whose handler marks that map.
        slices.iter().for_each(|slice| touch_pages(slice));
    }
    written
}

/// Reads a byte of each page.
pub fn touch_pages(bytes: &[u8]) {
    for byte in bytes
        .iter()
        .step_by(system::page_size())
        .chain(bytes.last())
    {
        std::hint::black_box(*byte);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_map_is_found_by_each_of_its_addresses_and_by_no_other() {
        let memory = vec![0_u8; 40 * STRIPE_BYTES];
        for len in [1, STRIPE_BYTES, 3 * STRIPE_BYTES + 1, 38 * STRIPE_BYTES] {
            let map = &memory[1..=len];
            let is_found = |at: usize| with_map(memory.as_ptr().addr() + at, |_| ()).is_some();
            let inside = || (1..len).step_by(STRIPE_BYTES / 2).chain([len]);
            register(map, &Arc::default());
            assert!(inside().all(is_found) && !is_found(0) && !is_found(len + 1));
            unregister(map);
            assert!(!inside().any(is_found));
        }
    }
}
