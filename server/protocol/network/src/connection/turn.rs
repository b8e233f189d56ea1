//! How a connection shares its worker with the others.
//!
//! A connection that moves data in bulk has an idle worker woken, because tokio leaves idle workers asleep while one
//! runs a task, and no thread would poll the other sockets meanwhile. Other connections skip this: waking a worker for
//! every request would cost more than a small request does.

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
/// After so many reads, or so many bytes in and out, the task reads no more in this turn.
const MAX_READS: u32 = 8;
const MAX_BYTES: usize = 512 * 1024;
/// Moving so many bytes takes much longer than waking another worker.
const BULK_BYTES: usize = 128 * 1024;

/// One poll of the task.
#[derive(Default)]
pub(super) struct Turn {
    requests: u32,
    reads: u32,
    /// Read from the socket and written to it.
    pub(super) bytes: usize,
    /// When the clock was read first.
    began: Option<Instant>,
    /// No further request is handled in this turn; the task will be woken for the next.
    pub(super) is_over: bool,
}

impl Turn {
    /// Begins the next turn. After one that has moved data in bulk, it first has an idle worker woken.
    ///
    /// The worker that finds a socket ready runs its task, and tokio lets the idle ones sleep on. So nobody watches the
    /// other sockets during a turn, and clients that each wait for their answer are all served by one core. A task that
    /// wakes itself makes tokio wake an idle worker, which finds nothing to do and takes over the watch.
    pub(super) fn poll_begin(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if std::mem::take(self).bytes >= BULK_BYTES {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        Poll::Ready(())
    }

    /// Whether the socket may be read once more.
    pub(super) fn poll_next_read(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.reads += 1;
        if self.reads > MAX_READS || self.bytes >= MAX_BYTES {
            give_way(cx);
            return Poll::Pending;
        }
        Poll::Ready(())
    }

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

/// Wakes the task again after the worker has run its other tasks and polled the sockets.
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

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
    use std::task::{Wake, Waker};

    use super::*;

    #[derive(Default)]
    struct Wakes(AtomicU32);

    impl Wake for Wakes {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Relaxed);
        }
    }

    #[test]
    fn a_task_wakes_itself_once_before_the_turn_that_follows_one_in_bulk() {
        for (bytes, expected) in [(1000, 0), (1 << 20, 1)] {
            let wakes = Arc::new(Wakes::default());
            let waker = Waker::from(Arc::clone(&wakes));
            let mut turn = Turn {
                bytes,
                ..Turn::default()
            };
            let mut cx = Context::from_waker(&waker);
            let pendings = (0..3).filter(|_| turn.poll_begin(&mut cx).is_pending());
            assert_eq!(pendings.count(), expected as usize);
            assert_eq!(wakes.0.load(Relaxed), expected);
        }
    }
}
