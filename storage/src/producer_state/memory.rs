//! Counts the memory that the producers of all logs take, and limits it. The count is global, since memory is shared by
//! the whole process.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use arc_swap::ArcSwapOption;
use highwater_host::loan::Loan;

/// The estimated memory of one producer in one partition, with its last batches and its slot in the table.
const PRODUCER_BYTES: usize = 400;

static PRODUCERS: AtomicUsize = AtomicUsize::new(0);
static MAX_BYTES: AtomicUsize = AtomicUsize::new(usize::MAX);
static LOAN: ArcSwapOption<Box<dyn Loan>> = ArcSwapOption::const_empty();

/// About the bytes that all logs of this process keep for their producers.
#[doc(hidden)]
pub fn producer_state_bytes() -> usize {
    PRODUCERS.load(Relaxed) * PRODUCER_BYTES
}

/// Sets the memory limit for the producer state of all logs in the process. Above `max_bytes`, a log no longer
/// remembers a producer of which it has seen nothing but a transaction marker.
#[doc(hidden)]
pub fn limit_producer_state(max_bytes: usize) {
    MAX_BYTES.store(max_bytes, Relaxed);
}

/// Lets producer state exceed the limit of [`limit_producer_state`] by the memory that `loan` can spare at the time.
#[doc(hidden)]
pub fn lend_to_producers(loan: Option<Box<dyn Loan>>) {
    LOAN.store(loan.map(Arc::new));
}

/// The bytes that the producer state of all logs may take now: its configured limit, plus what another memory budget
/// can spare for it (see `lend_to_producers`). The call also releases such extra memory that is no longer used.
#[doc(hidden)]
pub fn producer_limit() -> usize {
    let own = MAX_BYTES.load(Relaxed);
    let beyond = producer_state_bytes().saturating_sub(own);
    own + (LOAN.load().as_ref()).map_or(0, |loan| loan.draw(beyond))
}

/// The memory limit in bytes for the producer state of all logs, if that state now exceeds it; otherwise `None`.
#[doc(hidden)]
pub fn exceeded_producer_limit() -> Option<usize> {
    let bytes = producer_state_bytes();
    let limit = (bytes > MAX_BYTES.load(Relaxed)).then(producer_limit);
    limit.filter(|limit| bytes > *limit)
}

/// One log's share of the global count of producers, which is given back on drop.
#[derive(Debug, Default)]
pub(super) struct Counted(usize);

impl Counted {
    /// Sets this log's number of `producers` in the process-wide count, from which their memory is estimated.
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
