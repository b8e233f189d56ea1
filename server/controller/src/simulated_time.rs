//! Puts the controllers of a test on one paused tokio clock, which jumps to the next timer only when all their threads
//! are idle. Work then takes no time, so a slow or busy machine lets no timeout expire.
//!
//! The controllers keep their threads, but take their timers from the test's runtime and spawn their tasks on it. A
//! thread holds the clock from the moment that it is woken until it waits again. Whoever wakes it is a task, or holds
//! the clock too, so there is no gap.
//!
//! Runs are not deterministic: the operating system schedules the threads, so the same seed may not repeat a failure.
//!
//! `server/simulation` needs no such help from the code under test, but runs only on Linux on x86-64.

use std::cell::RefCell;
use std::pin::pin;
use std::sync::{Arc, mpsc};
use std::task::{Context, Poll, Wake, Waker};

use test_clock::Hold;
use tokio::runtime::{Handle, Runtime};
use tokio::sync::watch;

thread_local! {
    /// The test's runtime, on a thread that starts or runs a controller on simulated time.
    static SHARED: RefCell<Option<Handle>> = const { RefCell::new(None) };
}

/// Runs `work`. The controllers that it starts have the paused clock of `runtime`.
pub(crate) fn on_clock_of<T>(runtime: &Handle, work: impl FnOnce() -> T) -> T {
    let _entered = runtime.enter();
    let previous = SHARED.replace(Some(runtime.clone()));
    let output = work();
    SHARED.set(previous);
    output
}

/// On simulated time, holds the clock until a thread without a runtime reports `offset` as its `progress`, or ends.
pub(crate) fn hold_until(progress: &watch::Receiver<i64>, offset: i64) {
    if let Some(runtime) = SHARED.with_borrow(Clone::clone) {
        let (hold, mut progress) = (Hold::new(&runtime), progress.clone());
        runtime.spawn(async move {
            let _reached_or_ended = progress.wait_for(|done| *done >= offset).await;
            drop(hold);
        });
    }
}

/// Stands in for the runtime of one of a controller's threads.
pub(crate) enum ThreadRuntime {
    /// The test runs on real time.
    Own(Runtime),
    /// The clock is held until the thread has started.
    Shared(Handle, Hold),
}

impl ThreadRuntime {
    pub(crate) fn instead_of(own: Runtime) -> Self {
        match SHARED.with_borrow(Clone::clone) {
            Some(shared) => Self::Shared(shared.clone(), Hold::new(&shared)),
            None => Self::Own(own),
        }
    }

    pub(crate) fn handle(&self) -> &Handle {
        match self {
            Self::Own(runtime) => runtime.handle(),
            Self::Shared(runtime, _) => runtime,
        }
    }

    pub(crate) fn block_on(self, future: impl Future<Output = ()>) {
        match self {
            Self::Own(runtime) => runtime.block_on(future),
            Self::Shared(runtime, hold) => on_clock_of(&runtime, || poll_to_end(future, hold)),
        }
    }
}

/// Polls `future` on this thread whenever it is woken, with the clock held.
fn poll_to_end(future: impl Future<Output = ()>, mut hold: Hold) {
    let (thread, wakes) = mpsc::channel();
    let runtime = Handle::current();
    let waker = Waker::from(Arc::new(HoldingWaker { runtime, thread }));
    let mut future = pin!(future);
    while future.as_mut().poll(&mut Context::from_waker(&waker)) == Poll::Pending {
        drop(hold);
        hold = wakes.recv().expect("the waker lives");
    }
}

struct HoldingWaker {
    runtime: Handle,
    thread: mpsc::Sender<Hold>,
}

impl Wake for HoldingWaker {
    fn wake(self: Arc<Self>) {
        // If the thread has ended, the hold is dropped.
        let _ = self.thread.send(Hold::new(&self.runtime));
    }
}
