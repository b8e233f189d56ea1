//! Whether parked requests are to end early.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

/// Set once: when the node begins to stop, or when a client closes its connection. Clones share the flag.
#[derive(Debug, Clone, Default)]
pub struct StopFlag(Arc<AtomicBool>);

impl StopFlag {
    /// Sets the flag for good.
    pub fn set(&self) {
        self.0.store(true, Ordering::Release);
    }

    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }

    /// Waits for `future`, or returns `None` once the flag is set. Setting it wakes nobody, so this is only for parked
    /// replies and asynchronous handlers, which their connection polls after either event.
    pub async fn until_set<F: Future>(&self, future: F) -> Option<F::Output> {
        let mut future = pin!(future);
        poll_fn(|cx| match future.as_mut().poll(cx) {
            Poll::Ready(output) => Poll::Ready(Some(output)),
            Poll::Pending if self.is_set() => Poll::Ready(None),
            Poll::Pending => Poll::Pending,
        })
        .await
    }
}
