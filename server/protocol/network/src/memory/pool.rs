//! Memory that requests wait for.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::metrics::NetworkMetrics;

const BYTES_PER_PERMIT: usize = 1024;
/// The largest request of Java's producer and of librdkafka with their default settings, and some more.
const MAX_ORDINARY_BYTES: usize = 1280 * 1024;

fn permits(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(BYTES_PER_PERMIT)).unwrap_or(u32::MAX)
}

/// An amount of memory and its queue, which is served in order.
struct Lane {
    permits: Arc<Semaphore>,
    size: u32,
}

impl Lane {
    fn new(bytes: usize) -> Self {
        let size = permits(bytes).max(1);
        Lane {
            permits: Arc::new(Semaphore::new(size as usize)),
            size,
        }
    }

    async fn acquire(&self, wanted: u32) -> Option<OwnedSemaphorePermit> {
        let acquired = Arc::clone(&self.permits).acquire_many_owned(wanted);
        // The semaphore is never closed.
        acquired.await.ok()
    }
}

/// Memory that all connections share. Unusually large requests may hold three eighths of it, the first requests of
/// connections another three eighths, and a single client half. So however many of one such kind wait, a producer of
/// another client that is already sending gets memory for its next request.
pub(crate) struct Pool {
    all: Lane,
    unusual: Lane,
    first: Lane,
    /// By principal and address, for as long as a connection of theirs has asked.
    clients: Mutex<BTreeMap<(String, IpAddr), Weak<Lane>>>,
}

impl Pool {
    pub(crate) fn new(bytes: usize) -> Arc<Self> {
        Arc::new(Pool {
            all: Lane::new(bytes),
            unusual: Lane::new(bytes / 8 * 3),
            first: Lane::new(bytes / 8 * 3),
            clients: Mutex::default(),
        })
    }

    fn lane_of(&self, (principal, address): (&str, IpAddr)) -> Arc<Lane> {
        let mut clients = self.clients.lock();
        let key = (principal.to_owned(), address);
        if let Some(lane) = clients.get(&key).and_then(Weak::upgrade) {
            return lane;
        }
        clients.retain(|_, lane| lane.strong_count() > 0);
        let lane = Arc::new(Lane::new(self.all.size as usize * BYTES_PER_PERMIT / 2));
        clients.insert(key, Arc::downgrade(&lane));
        lane
    }

    /// The bytes that are granted, and its size.
    pub(crate) fn usage(&self) -> (usize, usize) {
        let size = self.all.size as usize * BYTES_PER_PERMIT;
        (
            size - self.all.permits.available_permits() * BYTES_PER_PERMIT,
            size,
        )
    }

    /// A request that is larger than its lane takes all of the lane.
    async fn acquire(
        self: Arc<Self>,
        client: Arc<Lane>,
        (bytes, taken): (usize, usize),
        is_first: bool,
    ) -> Grant {
        let lane = if bytes > MAX_ORDINARY_BYTES {
            Some(&self.unusual)
        } else {
            is_first.then_some(&self.first)
        };
        let wanted = permits(taken).min(lane.unwrap_or(&self.all).size);
        let of_client = client.acquire(wanted.min(client.size)).await;
        let of_lane = match lane {
            Some(lane) => lane.acquire(wanted).await,
            None => None,
        };
        Grant {
            _permits: [of_client, of_lane, self.all.acquire(wanted).await],
            bytes,
        }
    }
}

/// Memory of a pool; dropping it gives it back.
pub(crate) struct Grant {
    _permits: [Option<OwnedSemaphorePermit>; 3],
    pub(crate) bytes: usize,
}

/// One connection's claim on a pool, for its next request.
#[derive(Default)]
pub(crate) struct Reservation {
    acquiring: Option<BoxFuture<'static, Grant>>,
    granted: Option<Grant>,
    has_used_one: bool,
    client: Option<Arc<Lane>>,
}

impl Reservation {
    /// Ready once `bytes` are granted, for which it takes `taken` bytes of the pool. `client` is the connection's principal and address.
    pub(crate) fn poll_reserve(
        &mut self,
        pool: &Arc<Pool>,
        client: (&str, IpAddr),
        (bytes, taken): (usize, usize),
        metrics: &NetworkMetrics,
        cx: &mut Context<'_>,
    ) -> Poll<()> {
        if self.granted.is_some() {
            return Poll::Ready(());
        }
        let is_new = self.acquiring.is_none();
        let acquiring = self.acquiring.get_or_insert_with(|| {
            // Unconstrained, so that pending means a lack of memory and not the end of the task's turn.
            let client = Arc::clone(self.client.get_or_insert_with(|| pool.lane_of(client)));
            let acquired = Arc::clone(pool).acquire(client, (bytes, taken), !self.has_used_one);
            Box::pin(tokio::task::unconstrained(acquired))
        });
        let Poll::Ready(grant) = acquiring.as_mut().poll(cx) else {
            metrics.memory_waits.fetch_add(is_new.into(), Relaxed);
            return Poll::Pending;
        };
        self.leave_queue();
        self.granted = Some(grant);
        Poll::Ready(())
    }

    pub(crate) fn is_waiting(&self) -> bool {
        self.acquiring.is_some()
    }

    /// Stops waiting. A reservation that waits without being polled would be given memory that nobody uses.
    pub(crate) fn leave_queue(&mut self) {
        self.acquiring = None;
    }

    pub(crate) fn granted(&self) -> Option<&Grant> {
        self.granted.as_ref()
    }

    /// Takes the memory of the request that is handled now, if it needed any. Once a connection has completed a request
    /// that `is_large`, its requests no longer count as first ones.
    pub(crate) fn take(&mut self, is_large: bool) -> Option<Grant> {
        self.has_used_one |= is_large;
        self.leave_queue();
        self.granted.take()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::task::noop_waker_ref;

    use super::*;

    const MIB: usize = 1 << 20;

    fn gets(pool: &Arc<Pool>, reservation: &mut Reservation, user: &str, bytes: usize) -> bool {
        let mut cx = Context::from_waker(noop_waker_ref());
        let (client, metrics) = (
            (user, IpAddr::from([10, 0, 0, 1])),
            NetworkMetrics::default(),
        );
        let reserved = reservation.poll_reserve(pool, client, (bytes, bytes), &metrics, &mut cx);
        reserved.is_ready()
    }

    fn at_work(pool: &Arc<Pool>, user: &str) -> Reservation {
        let mut reservation = Reservation::default();
        assert!(gets(pool, &mut reservation, user, MIB));
        drop(reservation.take(true));
        reservation
    }

    #[test]
    fn a_producer_at_work_waits_neither_for_huge_requests_nor_for_newcomers() {
        let pool = Pool::new(8 * MIB);
        let mut producer = at_work(&pool, "producer");
        let mut others: [Reservation; 20] = Default::default();
        let asked = others
            .iter_mut()
            .zip([1, 100].into_iter().cycle())
            .enumerate();
        let granted = asked.filter_map(|(user, (other, mib))| {
            gets(&pool, other, &user.to_string(), mib * MIB).then_some(mib)
        });
        assert_eq!(granted.collect::<Vec<_>>(), [1, 100, 1, 1]);
        assert!(gets(&pool, &mut producer, "producer", MIB));
    }

    #[test]
    fn one_client_gets_half_however_many_connections_it_has() {
        let pool = Pool::new(8 * MIB);
        let mut many = Vec::from_iter((0..20).map(|_| at_work(&pool, "many")));
        let granted = many.iter_mut().map(|each| gets(&pool, each, "many", MIB));
        assert_eq!(granted.filter(|is_granted| *is_granted).count(), 4);
        assert!(gets(&pool, &mut Reservation::default(), "other", MIB));
    }
}
