//! Runs work whose cost a client controls, such as decompression, off the network threads and on a bounded number of
//! blocking threads.

use std::sync::{Arc, LazyLock};

use highwater_host::system::Threads;
use highwater_host::task;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::task::JoinError;

/// The process's memory for each job that may run at once. A job that recompresses may hold 20 MB; the memory of its
/// decoder is limited separately.
const MEMORY_PER_JOB: usize = 128 * 1024 * 1024;
/// The most validations at once. With [`MAX_LOOKUPS`], it leaves some of the blocking threads for flushes and for
/// fetches from disk.
const MAX_INFLATING: usize = 12;
const MAX_LOOKUPS: usize = 8;
const MAX_READING_AHEAD: usize = 4;

/// The number of the current runtime's workers. A broker has one for each core.
fn workers() -> usize {
    Handle::try_current().map_or(1, |runtime| runtime.metrics().num_workers())
}

/// A queue that runs a bounded number of blocking jobs at a time, first come first served.
#[derive(Debug)]
pub struct BlockingJobs(Arc<Semaphore>);

impl BlockingJobs {
    /// The queue for validating compressed batches: one job for each worker of the current runtime, and fewer if the
    /// process's `memory_bytes` are scarce.
    #[must_use]
    pub fn for_inflating(memory_bytes: usize) -> Self {
        let jobs = workers().min(memory_bytes / MEMORY_PER_JOB);
        BlockingJobs(Arc::new(Semaphore::new(jobs.clamp(1, MAX_INFLATING))))
    }

    /// The queue for batches that may take seconds each to decompress: one job at a time.
    #[must_use]
    pub fn for_extreme_inflating() -> Self {
        BlockingJobs(Arc::new(Semaphore::new(1)))
    }

    /// The queue for searches by timestamp, which read and decompress stored batches.
    #[must_use]
    pub fn for_lookups() -> Self {
        BlockingJobs(Arc::new(Semaphore::new(Threads::share(MAX_LOOKUPS))))
    }

    /// Waits for a free slot, runs `job` on a blocking thread and returns its result. Dropping the future cancels a job
    /// only if it has not begun.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let turn = Arc::clone(&self.0).acquire_owned().await;
        let done = task::spawn_blocking(move || {
            let _turn = turn;
            job()
        });
        done.await
    }
}

/// Runs `jobs`, which load records that a consumer will soon ask for, on a blocking thread without waiting for them.
/// They are dropped if too many such threads run already.
pub(crate) fn read_ahead(jobs: Vec<impl FnOnce() + Send + 'static>) {
    /// Read-ahead is a guess, so it leaves most blocking threads and half of the cores to the reads that a client is
    /// waiting for.
    static TURNS: LazyLock<Semaphore> =
        LazyLock::new(|| Semaphore::new((workers() / 2).clamp(1, MAX_READING_AHEAD)));
    if !jobs.is_empty()
        && let Ok(turn) = TURNS.try_acquire()
    {
        task::spawn_blocking(move || {
            let _turn = turn;
            jobs.into_iter().for_each(|job| job());
        });
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Waker};

    use super::*;

    #[tokio::test]
    async fn a_job_waits_while_as_many_run_as_may() {
        for (jobs, most) in [
            (BlockingJobs::for_inflating(MEMORY_PER_JOB), 1),
            (BlockingJobs::for_extreme_inflating(), 1),
            (BlockingJobs::for_lookups(), MAX_LOOKUPS),
        ] {
            let cx = &mut Context::from_waker(Waker::noop());
            let gate = Arc::new(tokio::sync::RwLock::new(()));
            let closed = gate.write().await;
            let job = |gate: Arc<tokio::sync::RwLock<()>>| move || drop(gate.blocking_read());
            for _ in 0..most {
                // The job goes on without its future.
                assert!(pin!(jobs.run(job(Arc::clone(&gate)))).poll(cx).is_pending());
            }
            let mut next = pin!(jobs.run(|| 7));
            assert!(next.as_mut().poll(cx).is_pending());
            assert_eq!(jobs.0.available_permits(), 0);
            drop(closed);
            assert_eq!(next.await.unwrap(), 7);
        }
    }
}
