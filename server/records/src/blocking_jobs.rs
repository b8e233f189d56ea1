//! Work whose length a client chooses, away from the threads that serve connections and on no more than a few others.

use std::sync::Arc;

use highwater_host::task;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::task::JoinError;

/// A decoder may hold 16 MiB, and all together an eighth of the memory.
const MEMORY_PER_JOB: usize = 128 * 1024 * 1024;
/// Of the 32 threads for blocking work, some always stay for flushes and for fetches from disk.
const MAX_INFLATING: usize = 12;
const MAX_LOOKUPS: usize = 8;

/// Runs a few jobs at a time, in the order in which they come.
#[derive(Debug)]
pub struct BlockingJobs(Arc<Semaphore>);

impl BlockingJobs {
    /// For produced batches in a process that may use `memory_bytes`: at most one for each worker of the current runtime.
    #[must_use]
    pub fn for_inflating(memory_bytes: usize) -> Self {
        let workers = Handle::try_current().map_or(1, |runtime| runtime.metrics().num_workers());
        let jobs = workers.min(memory_bytes / MEMORY_PER_JOB);
        BlockingJobs(Arc::new(Semaphore::new(jobs.clamp(1, MAX_INFLATING))))
    }

    /// For the produced batches that may take seconds each.
    #[must_use]
    pub fn for_extreme_inflating() -> Self {
        BlockingJobs(Arc::new(Semaphore::new(1)))
    }

    /// For searches by timestamp, which read and inflate stored batches.
    #[must_use]
    pub fn for_lookups() -> Self {
        BlockingJobs(Arc::new(Semaphore::new(MAX_LOOKUPS)))
    }

    /// Runs `job` on a blocking thread when it is its turn. It does not begin if the future is dropped before.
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

/// Runs jobs that load records which a consumer will soon ask for, unless too many run already.
pub(crate) fn read_ahead(jobs: Vec<impl FnOnce() + Send + 'static>) {
    /// Reading ahead is a guess, so it leaves most threads for blocking work to those who wait for the disk for certain.
    static TURNS: Semaphore = Semaphore::const_new(4);
    if !jobs.is_empty()
        && let Ok(turn) = TURNS.try_acquire()
    {
        task::spawn_blocking(move || {
            let _turn = turn;
            jobs.into_iter().for_each(|job| job());
        });
    }
}
