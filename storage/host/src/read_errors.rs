//! Read errors under a map.
//!
//! An access to a page that cannot be read raises SIGBUS. The handler marks the map and its file, then replaces the map
//! by zeros, and the interrupted code goes on. So whoever reads a map looks at the mark *afterwards*, and discards the
//! result if it is set. Bytes sent to a socket cannot be discarded: [`write_intact`] looks at the mark before, and the
//! handler waits for writes that are under way. Those get EFAULT from the kernel, never zeros.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering, fence};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::task::Poll;
use std::time::{Duration, Instant};

use rustix::io::Errno;

use crate::disk_calls::{Call, DiskCalls};
use crate::system::MIN_SENDFILE_BYTES;

/// How long the handler waits for writes that are under way, which may hang on the same disk.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

/// All maps, by start address. The handler may take this lock: the standard library's mutex does not allocate, and no
/// thread reads a map while it holds it.
static MAPS: Mutex<BTreeMap<usize, Map>> = Mutex::new(BTreeMap::new());
/// How many of the maps have failed. While none has, checks take no lock.
static FAILED_MAPS: AtomicUsize = AtomicUsize::new(0);
/// Writes under way, spread by thread so that they share no cache line.
static WRITES: [WriteCount; 64] = [const { WriteCount(AtomicUsize::new(0)) }; 64];

struct Map {
    end: usize,
    has_failed: bool,
    is_file_unreadable: Arc<AtomicBool>,
    source: Option<Arc<Source>>,
    /// Whether the map still shows nothing but its file.
    may_have_source: bool,
    calls: Option<Arc<DiskCalls>>,
}

/// The descriptor of a map's file. It is closed as if the map did not know it.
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

fn maps() -> MutexGuard<'static, BTreeMap<usize, Map>> {
    MAPS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Makes a new map known to the handler.
pub fn register(map: &[u8], is_file_unreadable: &Arc<AtomicBool>) {
    let start = map.as_ptr().addr();
    let map = Map {
        end: start + map.len(),
        has_failed: false,
        is_file_unreadable: Arc::clone(is_file_unreadable),
        source: None,
        may_have_source: true,
        calls: None,
    };
    maps().insert(start, map);
}

/// Lets sockets send parts of a registered map from `file`, which it shows from the start, while that is open.
#[doc(hidden)]
pub fn set_source(map: &[u8], file: &Arc<File>) {
    let source = Arc::new(Source {
        file: Arc::downgrade(file),
        can_send: OnceLock::new(),
    });
    if let Some(map) = maps().get_mut(&map.as_ptr().addr()) {
        map.source = map.may_have_source.then_some(source);
    }
}

/// Makes all later writes send from the map itself, because its file is about to change.
#[doc(hidden)]
pub fn forbid_source(map: &[u8]) {
    if let Some(map) = maps().get_mut(&map.as_ptr().addr()) {
        (map.source, map.may_have_source) = (None, false);
    }
}

/// Has the page faults of a registered map count as calls in the log directory that holds `folder`.
#[doc(hidden)]
pub fn set_folder(map: &[u8], folder: &Path) {
    let calls = DiskCalls::around(folder);
    if let Some(map) = maps().get_mut(&map.as_ptr().addr()) {
        map.calls = calls;
    }
}

/// Begins a call for reading `bytes`, if they are part of a map.
#[doc(hidden)]
pub fn begin_reading(bytes: &[u8]) -> Option<Call> {
    let address = bytes.as_ptr().addr();
    match maps().range(..=address).next_back() {
        Some((_, map)) if address < map.end => Some(map.calls.as_ref()?.begin()),
        _ => None,
    }
}

/// Begins a call for sending `slices`, in the log directory of the largest. Their pages were in the cache when the
/// response was made, so only one that is large enough to wait for its socket can have lost any.
#[doc(hidden)]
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
    let (source, position) = match maps().range(..=address).next_back() {
        Some((start, map)) if address < map.end => (map.source.clone()?, address - start),
        _ => return None,
    };
    let file = source.file.upgrade()?;
    let can_send = (source.can_send).get_or_init(|| crate::system::prepare_sendfile(&file));
    can_send.then_some((file, position as u64))
}

/// To be called before the map is unmapped.
pub fn unregister(map: &[u8]) {
    if maps()
        .remove(&map.as_ptr().addr())
        .is_some_and(|map| map.has_failed)
    {
        FAILED_MAPS.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Marks the map that holds `address`, if there is one, and returns its addresses once it may be replaced. Runs in the
/// signal handler, so it neither allocates nor logs.
pub fn on_fault(address: usize) -> Option<Range<usize>> {
    let range = {
        let mut maps = maps();
        let (start, map) = maps
            .range_mut(..=address)
            .next_back()
            .filter(|(_, map)| address < map.end)?;
        map.is_file_unreadable.store(true, Ordering::SeqCst);
        if !std::mem::replace(&mut map.has_failed, true) {
            FAILED_MAPS.fetch_add(1, Ordering::SeqCst);
        }
        *start..map.end
    };
    wait_for_writes();
    Some(range)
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
/// After a read error of the segment, whose bytes are zeros from then on.
pub fn check_intact(bytes: &[u8]) -> io::Result<()> {
    fence(Ordering::Acquire);
    if FAILED_MAPS.load(Ordering::SeqCst) == 0 || bytes.is_empty() {
        return Ok(());
    }
    let address = bytes.as_ptr().addr();
    match maps().range(..=address).next_back() {
        Some((_, map)) if address < map.end && map.has_failed => Err(unreadable()),
        _ => Ok(()),
    }
}

/// Runs `write`, a non-blocking system call that sends `slices`, unless one of them is of a segment that had a read
/// error. `write` must leave it to the kernel to read them.
///
/// # Errors
/// Those of [`check_intact`] and of `write`. If it is the kernel that cannot read a segment, the log goes offline at
/// its next read of that segment or the next sweep.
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
        // The kernel does not say where; the signal does.
        slices.iter().for_each(|slice| touch_pages(slice));
    }
    written
}

/// Reads a byte of each page.
pub fn touch_pages(bytes: &[u8]) {
    for byte in bytes
        .iter()
        .step_by(crate::system::page_size())
        .chain(bytes.last())
    {
        std::hint::black_box(*byte);
    }
}
