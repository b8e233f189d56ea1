//! Limits the descriptors and maps of all [`MappedFile`](super::MappedFile)s of the process.
//!
//! Above the limit, the files that were opened first and not used lately are closed, and their next user opens them
//! again. Closing disturbs nobody: each user holds a reference of its own, and so do [unsynced
//! writes](super::unsynced). Together with those of unsynced writes, these descriptors are at most three quarters of
//! the process's limit.
#![deny(unsafe_code)]

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

use arc_swap::ArcSwapOption;
use highwater_host::{fs, system};
use parking_lot::Mutex;

use super::FileMap;

use crate::errors::{StorageError, is_transient};

/// So many files may be open whatever the limits are.
const MIN_OPEN_FILES: usize = 16;
/// More than any change of a log's files opens at a time.
const SPARE_DESCRIPTORS: usize = 8;

pub(super) static UNSYNCED_FILES: AtomicUsize = AtomicUsize::new(0);

/// How many descriptors are kept open because of unsynced writes.
pub(super) fn unsynced_count() -> usize {
    UNSYNCED_FILES.load(Ordering::Relaxed)
}

static OPEN: Mutex<Queue> = Mutex::new(Queue {
    files: BTreeMap::new(),
    last_place: 0,
});

/// The open files, in the order in which they are considered for closing.
struct Queue {
    files: BTreeMap<u64, Weak<Handles>>,
    last_place: u64,
}

impl Queue {
    /// Puts a file's `handles` at the end of the queue of open files, whose front is closed first when too many are
    /// open.
    fn push(&mut self, handles: &Arc<Handles>) {
        self.last_place += 1;
        handles.place.store(self.last_place, Ordering::SeqCst);
        self.files.insert(self.last_place, Arc::downgrade(handles));
    }
}

/// A file's descriptor and map while they are open.
#[derive(Debug, Default)]
pub(super) struct Handles {
    pub(super) file: ArcSwapOption<File>,
    pub(super) map: ArcSwapOption<FileMap>,
    /// The key in the queue, or 0 if closed. It is set after a descriptor or map is stored and cleared before they are
    /// closed, under the queue's lock.
    place: AtomicU64,
    was_used: AtomicBool,
}

impl Handles {
    /// Whether the file is in the process's queue of open files, and so may have a descriptor or a memory map.
    pub(super) fn is_open(&self) -> bool {
        self.place.load(Ordering::SeqCst) != 0
    }

    /// Marks the file as recently used, so that it is passed over once when files are closed because too many are open.
    pub(super) fn note_use(&self) {
        // A load before the store, since all readers of the file share this cache line.
        if !self.was_used.load(Ordering::Relaxed) {
            self.was_used.store(true, Ordering::Relaxed);
        }
    }

    /// Adds the file to the process's queue of open files, and closes others that were not used lately if too many are
    /// open. Call it after storing a descriptor or a map.
    pub(super) fn note_opened(self: &Arc<Self>) {
        let mut open = OPEN.lock();
        if self.is_open() {
            return;
        }
        open.push(self);
        let count = open.files.len();
        drop(open);
        if count > MIN_OPEN_FILES {
            let room = (system::descriptor_limit() / 4 * 3).saturating_sub(unsynced_count());
            close_above(room.min(system::mapped_files_limit()).max(MIN_OPEN_FILES));
        }
    }

    /// Takes the file out of the process's queue of open files, and drops its descriptor and memory map. Returns
    /// whether either was open.
    pub(super) fn close(&self) -> bool {
        if self.is_open() {
            let mut open = OPEN.lock();
            open.files.remove(&self.place.swap(0, Ordering::SeqCst));
        }
        let map = self.map.swap(None).is_some();
        let file = self.file.swap(None).is_some();
        map || file
    }
}

impl Drop for Handles {
    fn drop(&mut self) {
        self.close();
    }
}

/// Closes the oldest files until at most `limit` are open. A file that was used since its last turn goes to the end of
/// the queue instead.
fn close_above(limit: usize) {
    // Collected here, to be closed and dropped after the lock is released.
    let (mut closing, mut spared) = (Vec::new(), Vec::new());
    let mut open = OPEN.lock();
    while open.files.len() > limit
        && let Some((_, first)) = open.files.pop_first()
    {
        let Some(first) = first.upgrade() else {
            continue;
        };
        if first.was_used.swap(false, Ordering::Relaxed) && spared.len() < limit {
            open.push(&first);
            spared.push(first);
        } else {
            first.place.store(0, Ordering::SeqCst);
            closing.push(first);
        }
    }
    drop(open);
    for handles in closing {
        handles.close();
    }
}

/// Calls `open`, and once more with all files closed if the process is out of descriptors or maps.
pub(super) fn with_room<T>(open: impl Fn() -> io::Result<T>) -> io::Result<T> {
    match open() {
        Err(error) if is_transient(&error) => {
            close_above(0);
            open()
        }
        result => result,
    }
}

/// Fails if the process is short of descriptors. To be called before a change of the files in `dir` that takes the log
/// offline if it stops halfway.
pub(crate) fn check_spare_descriptors(dir: &Path) -> Result<(), StorageError> {
    let open = || {
        let first = fs::open(dir)?;
        let others = (1..SPARE_DESCRIPTORS).map(|_| first.try_clone());
        others.collect::<io::Result<Vec<File>>>().map(drop)
    };
    with_room(open).map_err(|error| StorageError::io("open", dir, error))
}

/// A descriptor or map that stays open outside the queue, and counts in a process-wide total until it is dropped.
#[derive(Debug)]
pub(super) struct Counted<T>(pub(super) Arc<T>, &'static AtomicUsize);

impl<T> Counted<T> {
    /// Wraps `open`, a descriptor or a map, and counts it in `total` until the wrapper is dropped.
    pub(super) fn new(open: Arc<T>, total: &'static AtomicUsize) -> Self {
        total.fetch_add(1, Ordering::Relaxed);
        Self(open, total)
    }
}

impl<T> Drop for Counted<T> {
    fn drop(&mut self) {
        self.1.fetch_sub(1, Ordering::Relaxed);
    }
}
