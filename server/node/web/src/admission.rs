//! Which connections are served. A few get a place; the others wait in a room of a fixed size, where clients that
//! send nothing keep nobody else out.
//!
//! A server that keeps connections alive has a larger room, and serves them right there. Each request moves its
//! connection to the back, so the one that is displaced is that whose last request began earliest. A request in
//! progress is not spared, or stalled uploads could fill the room.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use highwater_quotas::Crowd;
use parking_lot::Mutex;
use tokio::sync::{Notify, OnceCell, OwnedSemaphorePermit, Semaphore, SemaphorePermit};

/// Connections that are served at the same time, probes excepted.
pub(crate) const MAX_CONNECTIONS: usize = 16;
/// Connections without a place. At so many, the address that has most loses its oldest.
pub(crate) const MAX_WAITING: usize = 128;

/// Connections of this process that were closed to make room for later ones.
pub static DISPLACED: AtomicU64 = AtomicU64::new(0);

/// The places and the waiting room of one server.
#[derive(Debug)]
pub(crate) struct Admission {
    places: Arc<Semaphore>,
    waiting: Mutex<Crowd<Arc<Notify>>>,
    next_number: AtomicU64,
    /// The size of the room, if connections are kept alive.
    kept_alive: Option<usize>,
}

impl Admission {
    pub(crate) fn new(kept_alive: Option<usize>) -> Arc<Self> {
        Arc::new(Admission {
            places: Arc::new(Semaphore::new(MAX_CONNECTIONS)),
            waiting: Mutex::default(),
            next_number: AtomicU64::new(0),
            kept_alive,
        })
    }

    /// Closes the connections that would otherwise be kept alive.
    pub(crate) fn close(&self) {
        if self.kept_alive.is_some() {
            self.waiting
                .lock()
                .iter()
                .for_each(|(_, displaced)| displaced.notify_one());
        }
    }

    /// Lets a new connection into the waiting room.
    pub(crate) fn enter(self: &Arc<Self>, address: IpAddr) -> Arc<Ticket> {
        let number = self.next_number.fetch_add(1, Relaxed);
        let ticket = Ticket {
            admission: Arc::clone(self),
            address: address.to_canonical(),
            number: number.into(),
            displaced: Arc::default(),
            place: OnceCell::new(),
        };
        let mut waiting = self.waiting.lock();
        waiting.insert(ticket.address, number, Arc::clone(&ticket.displaced));
        if let Some(displaced) = waiting.displace_above(self.kept_alive.unwrap_or(MAX_WAITING)) {
            DISPLACED.fetch_add(1, Relaxed);
            displaced.notify_one();
        }
        Arc::new(ticket)
    }
}

/// One connection's claim; dropping it frees what it has.
pub(crate) struct Ticket {
    admission: Arc<Admission>,
    address: IpAddr,
    number: AtomicU64,
    displaced: Arc<Notify>,
    place: OnceCell<Option<OwnedSemaphorePermit>>,
}

impl Ticket {
    /// Completes when the connection has to end for a later one.
    pub(crate) async fn displaced(&self) {
        self.displaced.notified().await;
    }

    /// Waits for a place, which the connection keeps to its end.
    pub(crate) async fn take_place(&self) {
        let places = Arc::clone(&self.admission.places);
        // The semaphore is never closed.
        let acquire = || async { places.acquire_owned().await.ok() };
        self.place.get_or_init(acquire).await;
        self.leave_waiting_room();
    }

    pub(crate) fn is_kept_alive(&self) -> bool {
        self.admission.kept_alive.is_some()
    }

    /// Begins a request on a kept-alive connection. Returns a place for the time of its login, so that passwords can be
    /// tried no faster than on other connections.
    pub(crate) async fn begin_request(&self) -> Option<SemaphorePermit<'_>> {
        let number = self.admission.next_number.fetch_add(1, Relaxed);
        {
            let mut waiting = self.admission.waiting.lock();
            if let Some(displaced) = waiting.remove(self.address, self.number.swap(number, Relaxed))
            {
                waiting.insert(self.address, number, displaced);
            }
        }
        self.admission.places.acquire().await.ok()
    }

    fn leave_waiting_room(&self) {
        let mut waiting = self.admission.waiting.lock();
        waiting.remove(self.address, self.number.load(Relaxed));
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        self.leave_waiting_room();
    }
}
