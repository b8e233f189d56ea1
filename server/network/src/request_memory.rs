//! `queued.max.request.bytes`: large requests are read only while they fit into a shared amount of memory.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};

use futures_util::future::BoxFuture;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::metrics::NetworkMetrics;

const BYTES_PER_PERMIT: usize = 1024;

/// The memory of all connections. Those that wait are served in order.
#[derive(Clone)]
pub(crate) struct RequestMemory {
    permits: Arc<Semaphore>,
    size: u32,
}

fn permits(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(BYTES_PER_PERMIT)).unwrap_or(u32::MAX)
}

impl RequestMemory {
    pub(crate) fn new(bytes: usize) -> Self {
        let size = permits(bytes);
        RequestMemory {
            permits: Arc::new(Semaphore::new(size as usize)),
            size,
        }
    }
}

/// One connection's share, for the request that it is receiving.
pub(crate) struct Reservation {
    memory: RequestMemory,
    waiting: Option<BoxFuture<'static, Option<OwnedSemaphorePermit>>>,
    held: Option<OwnedSemaphorePermit>,
}

impl Reservation {
    pub(crate) fn new(memory: RequestMemory) -> Self {
        Reservation {
            memory,
            waiting: None,
            held: None,
        }
    }

    /// Ready once a request of `bytes` may be read. One that is larger than all the memory waits for all of it.
    pub(crate) fn poll_reserve(
        &mut self,
        bytes: usize,
        metrics: &NetworkMetrics,
        cx: &mut Context<'_>,
    ) -> Poll<()> {
        if self.held.is_some() {
            return Poll::Ready(());
        }
        let waiting = self.waiting.get_or_insert_with(|| {
            let (all, wanted) = (&self.memory.permits, permits(bytes).min(self.memory.size));
            if all.available_permits() < wanted as usize {
                metrics.memory_waits.fetch_add(1, Relaxed);
            }
            let acquired = Arc::clone(all).acquire_many_owned(wanted);
            // The semaphore is never closed.
            Box::pin(async { acquired.await.ok() })
        });
        self.held = ready!(waiting.as_mut().poll(cx));
        self.waiting = None;
        Poll::Ready(())
    }

    /// The memory of the request that has arrived; dropping it gives it back.
    pub(crate) fn take(&mut self) -> Option<OwnedSemaphorePermit> {
        self.held.take()
    }
}
