//! Which connections are served. A few get a place; the others wait in a room of a fixed size, where clients that
//! send nothing keep nobody else out.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use highwater_security::quotas::Crowd;
use parking_lot::Mutex;
use tokio::sync::{Notify, OnceCell, OwnedSemaphorePermit, Semaphore};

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
}

impl Admission {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Admission {
            places: Arc::new(Semaphore::new(MAX_CONNECTIONS)),
            waiting: Mutex::default(),
            next_number: AtomicU64::new(0),
        })
    }

    /// Lets a new connection into the waiting room.
    pub(crate) fn enter(self: &Arc<Self>, address: IpAddr) -> Arc<Ticket> {
        let number = self.next_number.fetch_add(1, Relaxed);
        let ticket = Ticket {
            admission: Arc::clone(self),
            address: address.to_canonical(),
            number,
            displaced: Arc::default(),
            place: OnceCell::new(),
        };
        let mut waiting = self.waiting.lock();
        waiting.insert(ticket.address, number, Arc::clone(&ticket.displaced));
        if let Some(displaced) = waiting.displace_above(MAX_WAITING) {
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
    number: u64,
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

    fn leave_waiting_room(&self) {
        let mut waiting = self.admission.waiting.lock();
        waiting.remove(self.address, self.number);
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        self.leave_waiting_room();
    }
}
