//! Which connections a server that keeps them alive serves. A crowd waits, and only a stalled connection is closed.
//!
//! A connection passes two rooms. The first bounds the open sockets, and further clients wait in the kernel's backlog.
//! The second bounds the buffers, so a connection enters it only once it has sent something. While a room is nearly
//! full, each response ends its connection in the regular way, so that clients take turns.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use highwater_host::clock;
use hyper::header::HeaderValue;
use parking_lot::Mutex;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout_at};

use crate::admission::{DISPLACED, MAX_CONNECTIONS};

/// For how long a connection in a full room is spared while it sends no request.
pub(crate) const IDLE_GRACE: Duration = Duration::from_secs(5);
/// The same while it has a request in progress.
pub(crate) const BUSY_GRACE: Duration = Duration::from_secs(60);
/// Client addresses are hashed into so many groups, none of which can take all places for logins.
const ADDRESS_GROUPS: usize = 64;
const LOGINS_PER_GROUP: usize = MAX_CONNECTIONS * 3 / 4;

/// The most connections of a server that keeps them alive.
#[derive(Debug, Clone, Copy)]
pub struct ConnectionLimits {
    pub open: usize,
    /// Those that have sent something.
    pub served: usize,
}

#[derive(Debug)]
pub(crate) struct KeptAlive {
    open: Arc<Places>,
    served: Arc<Places>,
    logins: Arc<Semaphore>,
    logins_by_address: [Arc<Semaphore>; ADDRESS_GROUPS],
}

impl KeptAlive {
    pub(crate) fn new(limits: ConnectionLimits) -> Arc<Self> {
        Arc::new(Self {
            open: Places::new(limits.open),
            served: Places::new(limits.served),
            logins: Semaphore::new(MAX_CONNECTIONS).into(),
            logins_by_address: std::array::from_fn(|_| Semaphore::new(LOGINS_PER_GROUP).into()),
        })
    }

    /// Waits until one more socket may be open.
    pub(crate) async fn enter(self: &Arc<Self>) -> Connection {
        let activity = Arc::new(Activity {
            spared_until: Mutex::new(clock::now()),
            displaced: Notify::new(),
        });
        Connection {
            _socket: self.open.enter(&activity).await,
            server: Arc::clone(self),
            activity,
            last_login: Mutex::default(),
        }
    }

    pub(crate) fn close(&self) {
        for activity in self.open.occupants.lock().values() {
            activity.displaced.notify_one();
        }
    }
}

pub(crate) struct Connection {
    server: Arc<KeptAlive>,
    activity: Arc<Activity>,
    /// The header `Authorization` of its last request, if that was right.
    last_login: Mutex<Option<Vec<u8>>>,
    _socket: Place,
}

impl Connection {
    /// Completes when the connection has to end.
    pub(crate) async fn displaced(&self) {
        self.activity.displaced.notified().await;
    }

    /// Waits until one more connection may be served.
    pub(crate) async fn take_place(&self) -> Place {
        self.spare_for(BUSY_GRACE);
        self.server.served.enter(&self.activity).await
    }

    pub(crate) fn spare_for(&self, grace: Duration) {
        *self.activity.spared_until.lock() = clock::now() + grace;
    }

    pub(crate) fn is_crowded(&self) -> bool {
        self.server.open.is_nearly_full() || self.server.served.is_nearly_full()
    }

    /// Waits for the places that a login holds until it is answered, which bound how fast passwords can be tried. A
    /// right one waits too, or the wait would tell it from a wrong one, unless the connection merely repeats it.
    pub(crate) async fn begin_login(
        &self,
        address: IpAddr,
        shown: &HeaderValue,
        is_right: bool,
    ) -> Option<[OwnedSemaphorePermit; 2]> {
        let login = is_right.then(|| shown.as_bytes().to_vec());
        let last = std::mem::replace(&mut *self.last_login.lock(), login);
        if is_right && last.as_deref() == Some(shown.as_bytes()) {
            return None;
        }
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(address);
        let group = &self.server.logins_by_address[hash as usize % ADDRESS_GROUPS];
        // The semaphores are never closed.
        let of_group = Arc::clone(group).acquire_owned().await.ok()?;
        let of_server = Arc::clone(&self.server.logins).acquire_owned().await.ok()?;
        Some([of_group, of_server])
    }
}

#[derive(Debug)]
struct Activity {
    spared_until: Mutex<Instant>,
    displaced: Notify,
}

#[derive(Debug)]
struct Places {
    size: usize,
    free: Semaphore,
    occupants: Mutex<BTreeMap<u64, Arc<Activity>>>,
    /// The number of the last place. Newcomers queue for this lock, so only one looks for a place at a time.
    entrance: tokio::sync::Mutex<u64>,
}

impl Places {
    fn new(size: usize) -> Arc<Self> {
        Arc::new(Self {
            size,
            free: Semaphore::new(size.max(1)),
            occupants: Mutex::default(),
            entrance: tokio::sync::Mutex::default(),
        })
    }

    fn is_nearly_full(&self) -> bool {
        self.free.available_permits() <= self.size / 8
    }

    async fn enter(self: &Arc<Self>, activity: &Arc<Activity>) -> Place {
        let mut number = self.entrance.lock().await;
        let permit = loop {
            if let Ok(permit) = self.free.try_acquire() {
                break permit;
            }
            if let Ok(Ok(permit)) = timeout_at(self.displace_stalled(), self.free.acquire()).await {
                break permit;
            }
        };
        permit.forget();
        *number += 1;
        *activity.spared_until.lock() = clock::now() + IDLE_GRACE;
        self.occupants.lock().insert(*number, Arc::clone(activity));
        Place {
            room: Arc::clone(self),
            number: *number,
        }
    }

    /// Ends one connection that is no longer spared, if there is one. Returns when to look again.
    fn displace_stalled(&self) -> Instant {
        let now = clock::now();
        let occupants = self.occupants.lock();
        let graces = occupants.values().map(|it| (*it.spared_until.lock(), it));
        if let Some((until, first)) = graces.min_by_key(|(until, _)| *until) {
            if until > now {
                return until.min(now + IDLE_GRACE);
            }
            DISPLACED.fetch_add(1, Relaxed);
            first.displaced.notify_one();
        }
        now + IDLE_GRACE
    }
}

/// Dropping it lets the next connection in.
pub(crate) struct Place {
    room: Arc<Places>,
    number: u64,
}

impl Drop for Place {
    fn drop(&mut self) {
        self.room.occupants.lock().remove(&self.number);
        self.room.free.add_permits(1);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use tokio::time::timeout;

    use super::*;

    const LIMITS: ConnectionLimits = ConnectionLimits { open: 2, served: 2 };

    #[tokio::test(start_paused = true)]
    async fn a_newcomer_waits_and_then_displaces_only_a_stalled_connection() {
        let server = KeptAlive::new(LIMITS);
        let (busy, idle) = (server.enter().await, server.enter().await);
        busy.spare_for(BUSY_GRACE);
        assert!(busy.is_crowded());
        let mut newcomer = Box::pin(server.enter());
        for (wait, is_displaced) in [(IDLE_GRACE / 2, false), (IDLE_GRACE, true)] {
            assert!(timeout(wait, &mut newcomer).await.is_err());
            assert_eq!(idle.displaced().now_or_never().is_some(), is_displaced);
        }
        drop(idle);
        newcomer.await;
        assert!(busy.displaced().now_or_never().is_none());
    }

    #[tokio::test]
    async fn wrong_logins_delay_neither_other_addresses_nor_a_client_that_has_logged_in() {
        let server = KeptAlive::new(LIMITS);
        let (guessing, honest) = (server.enter().await, server.enter().await);
        let shown = HeaderValue::from_static("Basic YTpi");
        let address = |host| IpAddr::from([192, 0, 2, host]);
        let guess = |is_right| guessing.begin_login(address(1), &shown, is_right);
        let held = Vec::from_iter(std::iter::from_fn(|| guess(false).now_or_never()));
        assert_eq!(held.len(), LOGINS_PER_GROUP);
        assert!(guess(true).now_or_never().is_none());
        for host in [2, 1] {
            let login = honest.begin_login(address(host), &shown, true);
            assert!(login.now_or_never().is_some());
        }
    }
}
