//! How much memory the producers of all logs take. Memory is the process's, and so is this count.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use arc_swap::ArcSwapOption;
use highwater_host::loan::Loan;

/// Of one producer in one partition, with its last batches and its place in the table.
const PRODUCER_BYTES: usize = 400;

static PRODUCERS: AtomicUsize = AtomicUsize::new(0);
static MAX_BYTES: AtomicUsize = AtomicUsize::new(usize::MAX);
static LOAN: ArcSwapOption<Box<dyn Loan>> = ArcSwapOption::const_empty();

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

/// Adds to that limit what `loan` gives at the time.
#[doc(hidden)]
pub fn lend_to_producers(loan: Option<Box<dyn Loan>>) {
    LOAN.store(loan.map(Arc::new));
}

/// The limit with what can be borrowed now. Asking also gives back what is no longer used.
#[doc(hidden)]
pub fn producer_limit() -> usize {
    let own = MAX_BYTES.load(Relaxed);
    let beyond = producer_state_bytes().saturating_sub(own);
    own + (LOAN.load().as_ref()).map_or(0, |loan| loan.draw(beyond))
}

/// The limit, if the producers have exceeded it.
#[doc(hidden)]
pub fn exceeded_producer_limit() -> Option<usize> {
    let bytes = producer_state_bytes();
    let limit = (bytes > MAX_BYTES.load(Relaxed)).then(producer_limit);
    limit.filter(|limit| bytes > *limit)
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
