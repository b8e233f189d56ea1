//! How much memory the producers of all logs take. Memory is the process's, and so is this count.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

/// Of one producer in one partition, with its last batches and its place in the table.
const PRODUCER_BYTES: usize = 400;

static PRODUCERS: AtomicUsize = AtomicUsize::new(0);
static MAX_BYTES: AtomicUsize = AtomicUsize::new(usize::MAX);

/// About the bytes that all logs of this process keep for their producers.
#[doc(hidden)]
pub fn producer_state_bytes() -> usize {
    PRODUCERS.load(Relaxed) * PRODUCER_BYTES
}

/// Above `max_bytes`, a log no longer remembers a producer of which it has seen nothing but a marker.
#[doc(hidden)]
pub fn limit_producer_state(max_bytes: usize) {
    MAX_BYTES.store(max_bytes, Relaxed);
}

/// The limit, if the producers have exceeded it.
#[doc(hidden)]
pub fn exceeded_producer_limit() -> Option<usize> {
    Some(MAX_BYTES.load(Relaxed)).filter(|limit| producer_state_bytes() > *limit)
}

/// The producers that one log adds to that count.
#[derive(Debug, Default)]
pub(super) struct Counted(usize);

impl Counted {
    #[inline]
    pub(super) fn set(&mut self, producers: usize) {
        if producers != self.0 {
            PRODUCERS.fetch_add(producers.wrapping_sub(self.0), Relaxed);
            self.0 = producers;
        }
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.set(0);
    }
}
