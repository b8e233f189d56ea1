//! How a connection shares its worker with the others.

use std::future::Future;
use std::pin::pin;
use std::task::{Context, Poll};
use std::time::Duration;

use highwater_host::clock;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::time::Instant;

/// After so long the task lets others have the thread, however many requests it has left.
const TURN: Duration = Duration::from_millis(5);
/// The clock is read once in so many requests of a turn.
const REQUESTS_PER_LOOK: u32 = 4;

/// One poll of the task.
#[derive(Default)]
pub(super) struct Turn {
    requests: u32,
    /// When the clock was read first.
    began: Option<Instant>,
    /// No further request is handled in this turn; the task will be woken for the next.
    pub(super) is_over: bool,
}

impl Turn {
    /// Several requests were handled at once, so the clock is read before the next.
    pub(super) fn count_many(&mut self) {
        self.requests = REQUESTS_PER_LOOK - 1;
    }

    /// Whether another request may begin.
    pub(super) fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.requests += 1;
        if self.requests.is_multiple_of(REQUESTS_PER_LOOK) {
            let now = clock::now();
            if now - *self.began.get_or_insert(now) >= TURN {
                give_way(cx);
                return Poll::Pending;
            }
        }
        Poll::Ready(())
    }
}

/// Has the task woken after the worker has run its other tasks and asked the sockets for news.
pub(super) fn give_way(cx: &mut Context<'_>) {
    let _pending = pin!(tokio::task::yield_now()).poll(cx);
}

/// Does `work`. If it `is_heavy`, another thread becomes the worker meanwhile: a worker that has tasks to run asks the
/// sockets and timers only after dozens of them, so a few long ones would hold up everything.
#[inline]
pub(super) fn aside_if<T>(is_heavy: bool, work: impl FnOnce() -> T) -> T {
    if is_heavy && Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread {
        return tokio::task::block_in_place(work);
    }
    work()
}
