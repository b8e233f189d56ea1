//! For async tests that also depend on threads or sockets. The real clock runs on while a busy machine does not run
//! those, and tokio's paused clock jumps ahead because it does not know of them.
//!
//! This is not part of `test-kit`, whose users include programs that must not get tokio's `test-util` feature.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

pub use test_kit::wait::PATIENCE;
use test_kit::wait::pauses;
use tokio::runtime::Handle;
use tokio::task::{JoinHandle, spawn_blocking};

/// Keeps a paused clock from jumping until it is dropped, or for [`PATIENCE`] of real time.
#[must_use]
pub struct Hold {
    _release: mpsc::Sender<()>,
    /// tokio's clock does not jump while a blocking task runs.
    task: JoinHandle<Result<(), RecvTimeoutError>>,
}

impl Hold {
    pub fn new(runtime: &Handle) -> Self {
        let (_release, released) = mpsc::channel();
        let task = runtime.spawn_blocking(move || released.recv_timeout(PATIENCE));
        Self { _release, task }
    }
}

/// From now on the clock moves by `step` for each turn of this single-threaded runtime, however long the turn takes. In
/// a turn, the tasks that are ready run and the sockets are polled.
///
/// A turn may take only a millisecond, so a timeout within which a socket has to deliver needs hundreds of steps.
///
/// # Panics
/// When the clock is paused already.
pub fn step_by(step: Duration) {
    tokio::time::pause();
    tokio::spawn(async move {
        loop {
            // Lets the kernel deliver what was sent, and keeps a test that waits from taking a whole core.
            std::thread::sleep(Duration::from_millis(1));
            tokio::time::advance(step).await;
        }
    });
}

/// Waits for `future`. A paused clock does not jump meanwhile.
///
/// # Panics
/// After [`PATIENCE`] of real time.
pub async fn finish<T>(what: &str, future: impl Future<Output = T>) -> T {
    let mut hold = Hold::new(&Handle::current());
    tokio::select! {
        biased;
        output = future => output,
        _ = &mut hold.task => panic!("not within {PATIENCE:?}: {what}"),
    }
}

/// Waits until `holds` is true. A paused clock does not jump meanwhile.
///
/// # Panics
/// After [`PATIENCE`] of real time.
pub async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let mut pauses = pauses(PATIENCE);
    while !holds() {
        let Some(pause) = pauses.next() else {
            panic!("not within {PATIENCE:?}: {what}");
        };
        let slept = spawn_blocking(move || std::thread::sleep(pause));
        slept.await.expect("the runtime runs");
    }
}
