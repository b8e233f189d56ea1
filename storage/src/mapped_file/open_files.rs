//! The descriptors and maps of all [`MappedFile`](super::MappedFile)s, which are limited for the whole process.
//!
//! Above the limit, those that were opened first and not used lately are closed; their next user opens them again.
//! Whoever uses one holds a reference of its own, and so do [unsynced writes](super::unsynced), so closing takes nothing
//! from anybody. Together with those of unsynced writes, they take at most three quarters of the descriptors.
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
use super::unsynced::unsynced_count;
use crate::errors::{StorageError, is_transient};

/// So many files may be open whatever the limits are.
const MIN_OPEN_FILES: usize = 16;
/// More than any change of a log's files opens at a time.
const SPARE_DESCRIPTORS: usize = 8;

static OPEN: Mutex<Queue> = Mutex::new(Queue {
    files: BTreeMap::new(),
    last_place: 0,
});

struct Queue {
    files: BTreeMap<u64, Weak<Handles>>,
    last_place: u64,
}

impl Queue {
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
    /// In the queue; 0 if they are closed. Changes under its lock, after they were stored and before they are closed.
    place: AtomicU64,
    was_used: AtomicBool,
}

impl Handles {
    pub(super) fn is_open(&self) -> bool {
        self.place.load(Ordering::SeqCst) != 0
    }

    pub(super) fn note_use(&self) {
        // Read first: all readers of the file share this.
        if !self.was_used.load(Ordering::Relaxed) {
            self.was_used.store(true, Ordering::Relaxed);
        }
    }

    /// To be called after a descriptor or a map was stored.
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

    /// Whether anything was open.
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

fn close_above(limit: usize) {
    // Closed and dropped without the lock.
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

/// Something that stays open beside the queue, and counts in a total for as long.
#[derive(Debug)]
pub(super) struct Counted<T>(pub(super) Arc<T>, &'static AtomicUsize);

impl<T> Counted<T> {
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
