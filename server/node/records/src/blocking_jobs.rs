//! Work whose length a client chooses, away from the threads that serve connections and on no more than a few others.

use std::sync::Arc;

use highwater_host::task;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::task::JoinError;

/// A job that compresses again may hold 20 MB. What its decoder holds counts at the decoders' own gate.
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
