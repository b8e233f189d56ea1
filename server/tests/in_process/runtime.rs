//! A runtime for a server that a test calls with blocking clients, on the real clock or on a simulated one.

use std::sync::mpsc;
use std::time::Duration;

use test_kit::wait::{finish, until};
use tokio::runtime::{Builder, Handle};
use tokio::task::JoinHandle;
use tokio::time;

/// Few, so that a test can occupy them all.
pub(crate) const BLOCKING_THREADS: usize = 16;

/// Runs in the background until it is dropped.
pub(crate) struct TestRuntime {
    pub(crate) handle: Handle,
    _alive: mpsc::Sender<()>,
}

impl TestRuntime {
    /// Two workers on the real clock.
    pub(crate) fn real() -> Self {
        Self::start(Builder::new_multi_thread().worker_threads(2))
    }

    /// One thread, whose clock moves only by [`advance`](Self::advance).
    pub(crate) fn paused() -> Self {
        Self::start(Builder::new_current_thread().start_paused(true))
    }

    fn start(builder: &mut Builder) -> Self {
        builder.max_blocking_threads(BLOCKING_THREADS);
        let runtime = highwater_host::task::build_runtime(builder).unwrap();
        let handle = runtime.handle().clone();
        let (alive, dropped) = mpsc::channel();
        // While blocking work runs, tokio does not move a paused clock to the next timer.
        let end = runtime.spawn_blocking(move || dropped.recv());
        std::thread::spawn(move || runtime.block_on(end));
        TestRuntime {
            handle,
            _alive: alive,
        }
    }

    /// Waits for one of its tasks.
    #[track_caller]
    pub(crate) fn join<T: Send + 'static>(&self, what: &str, task: JoinHandle<T>) -> T {
        let handle = self.handle.clone();
        finish(what, move || handle.block_on(task)).unwrap()
    }

    /// Moves the paused clock. Returns when each task that was ready, or whose timer has expired, has had a turn.
    pub(crate) fn advance(&self, duration: Duration) {
        let task = self.handle.spawn(async move {
            let last_timer = time::sleep(duration);
            time::advance(duration).await;
            last_timer.await;
            tokio::task::yield_now().await;
        });
        self.join("the clock has moved", task);
    }

    /// Moves the paused clock in steps of 100 ms until `holds` is true.
    #[track_caller]
    pub(crate) fn advance_until(&self, what: &str, mut holds: impl FnMut() -> bool) {
        until(what, || {
            self.advance(Duration::from_millis(100));
            holds()
        });
    }
}
