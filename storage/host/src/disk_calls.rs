//! Detects a disk that hangs. Such a disk reports no error, so only the age of the unfinished calls in its log
//! directory can tell.
//!
//! A call reads no clock. It joins the current one of two generations, and a watchdog begins the next generation once
//! all calls of the previous one have ended. Age is thus counted in the watchdog's rounds, its *looks*, which do not go
//! on while the process is stopped or the machine sleeps.
//!
//! Only calls that somebody is waiting for are tracked, because a background fsync of a whole segment may take a minute
//! on a healthy disk.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

/// Threads count their calls in so many places, so that they rarely share a cache line.
const SHARDS: usize = 16;

/// The log directories of the process, for maps, which know only their file's path.
static BY_PATH: Mutex<BTreeMap<PathBuf, Weak<DiskCalls>>> = Mutex::new(BTreeMap::new());

/// The calls in one log directory that somebody waits for.
#[derive(Debug, Default)]
pub struct DiskCalls {
    generations: [[Call; SHARDS]; 2],
    current: AtomicUsize,
    /// How many looks have found a call of the generation before the current one.
    looks: AtomicU64,
    hangs: AtomicBool,
}

/// Counts as an unfinished call until it is dropped.
#[derive(Debug, Default)]
#[must_use = "the call ends when this is dropped"]
pub struct Call(Arc<CacheLine>);

#[derive(Debug, Default)]
#[repr(align(128))]
struct CacheLine;

impl DiskCalls {
    /// Creates the tracker of a log directory that has just been locked, and registers it under that path.
    pub fn new(log_dir: &Path) -> Arc<Self> {
        let calls = Arc::default();
        let mut all = BY_PATH.lock();
        all.retain(|_, calls| calls.strong_count() > 0);
        all.insert(log_dir.to_owned(), Arc::downgrade(&calls));
        calls
    }

    /// The tracker of the log directory that contains `folder`, the directory of a log.
    pub(crate) fn around(folder: &Path) -> Option<Arc<Self>> {
        BY_PATH.lock().get(folder.parent()?)?.upgrade()
    }

    /// Begins a call. It may be several system calls and page faults, and the wait for a lock that is held over such,
    /// but not work that grows with the size of a log.
    #[inline]
    pub fn begin(&self) -> Call {
        static THREADS: AtomicUsize = AtomicUsize::new(0);
        thread_local! {
            static SHARD: usize = THREADS.fetch_add(1, Relaxed) % SHARDS;
        }
        let generation = &self.generations[self.current.load(Relaxed)];
        Call(Arc::clone(&generation[SHARD.with(|shard| *shard)].0))
    }

    /// One look of the watchdog: the directory hangs while a call has outlasted `max_looks` intervals between looks.
    /// Returns whether it hangs, if that has changed.
    pub fn look(&self, max_looks: u64) -> Option<bool> {
        let earlier = 1 - self.current.load(Relaxed);
        let is_running = |shard: &Call| Arc::strong_count(&shard.0) > 1;
        let hangs = if self.generations[earlier].iter().any(is_running) {
            self.looks.fetch_add(1, Relaxed) + 1 >= max_looks
        } else {
            self.current.store(earlier, Relaxed);
            self.looks.store(0, Relaxed);
            false
        };
        (self.hangs.swap(hangs, Relaxed) != hangs).then_some(hangs)
    }

    /// Whether the watchdog's last look has found that the directory hangs.
    #[inline]
    pub fn hangs(&self) -> bool {
        self.hangs.load(Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_hangs_while_one_call_is_old_whatever_others_do() {
        let calls = DiskCalls::default();
        let old = calls.begin();
        let changes = [(); 5].map(|()| {
            drop(calls.begin());
            calls.look(3)
        });
        assert_eq!(changes, [None, None, None, Some(true), None]);
        drop(old);
        assert_eq!(calls.look(3), Some(false));
    }

    #[test]
    fn a_directory_that_is_never_idle_does_not_hang_while_its_slow_calls_end() {
        let calls = DiskCalls::default();
        let mut running = std::collections::VecDeque::new();
        for _ in 0..20 {
            running.push_back(calls.begin());
            assert_eq!(calls.look(3), None);
            if running.len() == 3 {
                running.pop_front();
            }
        }
    }
}
