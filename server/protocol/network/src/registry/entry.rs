//! One connection's entry in the registry.

use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::Waker;
use std::time::Duration;

use futures_util::task::AtomicWaker;
use highwater_config::settings::NetworkConfig;
use highwater_host::clock;
use highwater_security::sasl::{Credentials, UsedCredential};
use highwater_security::tls::{PeerChain, ServerTls};
use highwater_wire::CloseReason;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::Shared;
use super::admission::Admission;
use crate::listener::Listener;
use crate::memory::Memory;

/// What others know of a connection, and how it is told to end. Times are in ms since the server began.
pub(super) struct StopSignal {
    pub(super) waker: AtomicWaker,
    pub(super) listener: Arc<Listener>,
    pub(super) is_to_end: AtomicBool,
    /// Set, under the lock of the open connections, if it is to end at once.
    pub(super) cut: OnceLock<CloseReason>,
    /// Why its client may no longer be served.
    pub(super) revoked: OnceLock<Box<str>>,
    pub(super) admission: Mutex<Admission>,
    pub(super) ip: IpAddr,
    pub(super) is_stranger: AtomicBool,
    pub(super) opened_ms: u64,
    /// When the client last sent something; `opened_ms` only if it never has.
    pub(super) active_ms: AtomicU64,
}

impl StopSignal {
    pub(super) fn new(listener: &Arc<Listener>, ip: IpAddr, now_ms: u64) -> Self {
        StopSignal {
            waker: AtomicWaker::new(),
            listener: Arc::clone(listener),
            is_to_end: AtomicBool::new(false),
            cut: OnceLock::new(),
            revoked: OnceLock::new(),
            admission: Mutex::default(),
            ip,
            is_stranger: AtomicBool::new(true),
            opened_ms: now_ms,
            active_ms: AtomicU64::new(now_ms),
        }
    }

    /// Has the connection send what it owes and end.
    pub(super) fn end(&self) {
        self.is_to_end.store(true, Ordering::Release);
        self.waker.wake();
    }

    /// Has the connection end at once. The first reason stays.
    pub(super) fn cut_off(&self, reason: CloseReason) {
        self.cut.get_or_init(|| reason);
        self.end();
    }
}

/// A connection's entry in the registry; dropping it takes the connection out.
pub(crate) struct OpenConnection {
    shared: Arc<Shared>,
    id: u64,
    signal: Arc<StopSignal>,
    /// Its part of each of [`Memory::accounts`].
    reported: [usize; 3],
}

impl OpenConnection {
    pub(super) fn new(shared: Arc<Shared>, id: u64, signal: Arc<StopSignal>) -> Self {
        OpenConnection {
            shared,
            id,
            signal,
            reported: [0; 3],
        }
    }

    pub(crate) fn id(&self) -> u64 {
        self.id
    }

    pub(crate) fn config(&self) -> Arc<NetworkConfig> {
        self.shared.config()
    }

    pub(crate) fn memory(&self) -> &Memory {
        &self.shared.memory
    }

    /// Takes note that the client has sent something. Of a stranger only the first bytes count, and its
    /// [steps](Self::note_step): otherwise a byte now and then would keep its place.
    #[inline]
    pub(crate) fn note_activity(&self, now: Instant) {
        let signal = &self.signal;
        if !signal.is_stranger.load(Ordering::Relaxed)
            || signal.active_ms.load(Ordering::Relaxed) == signal.opened_ms
        {
            self.note_step(now);
        }
    }

    /// Takes note that the client has got further.
    #[inline]
    pub(crate) fn note_step(&self, now: Instant) {
        let now_ms = self.shared.ms_at(now).max(self.signal.opened_ms + 1);
        self.signal.active_ms.store(now_ms, Ordering::Relaxed);
    }

    /// Takes note that the client is no stranger: it has logged in or, where there is no login, sent a request.
    #[inline]
    pub(crate) fn note_known(&self) {
        if self.signal.is_stranger.load(Ordering::Relaxed) {
            self.signal.is_stranger.store(false, Ordering::Relaxed);
            self.note_step(clock::now());
            let mut open = self.shared.open.lock();
            let strangers = &mut open.of(&self.signal.listener).strangers;
            strangers.remove(self.signal.ip, self.id);
            self.shared.changed.notify_waiters();
        }
    }

    /// Keeps the certificates that `tls` has accepted. The stores may have changed during the handshake, when no review
    /// could see them, so they are reviewed now.
    pub(crate) fn note_chain(&self, chain: PeerChain, tls: &Arc<ServerTls>) {
        self.signal.admission.lock().chain = Some((Arc::new(chain), Arc::downgrade(tls)));
        self.signal.review_chain(&self.shared);
    }

    /// Keeps the credential of a SASL login, and reviews it like [`note_chain`](Self::note_chain).
    pub(crate) fn note_login(
        &self,
        used_credential: UsedCredential,
        credentials: Arc<dyn Credentials>,
    ) {
        self.signal.admission.lock().login = Some((Arc::new(used_credential), credentials));
        self.signal.review_login();
    }

    /// Why the client may no longer be served, if that is so.
    pub(crate) fn revoked(&self) -> Option<&str> {
        self.signal.revoked.get().map(|reason| &**reason)
    }

    /// The time of the marks in [`Memory`].
    pub(crate) fn now_ms(&self) -> u64 {
        self.shared.ms_at(clock::now())
    }

    /// Says how many bytes the connection holds of each of [`Memory::accounts`], and returns what it had reported before.
    pub(crate) fn report(&mut self, bytes: [usize; 3]) -> [usize; 3] {
        let unreported = self.memory().unreported_bytes();
        let bytes = bytes.map(|bytes| if bytes > unreported { bytes } else { 0 });
        let before = std::mem::replace(&mut self.reported, bytes);
        for (at, account) in self.memory().accounts().into_iter().enumerate() {
            if bytes[at] != before[at] {
                (account.used).fetch_add(bytes[at].wrapping_sub(before[at]), Ordering::Relaxed);
            }
        }
        before
    }

    pub(crate) fn reported(&self) -> [usize; 3] {
        self.reported
    }

    /// Registers the task that is woken when the server stops, aborts, or begins to send clients away.
    pub(crate) fn register(&self, waker: &Waker) {
        self.signal.waker.register(waker);
    }

    pub(crate) fn age(&self) -> Duration {
        Duration::from_millis(self.now_ms().saturating_sub(self.signal.opened_ms))
    }

    #[inline]
    pub(crate) fn sends_clients_away(&self) -> bool {
        self.shared.sends_clients_away.load(Ordering::Acquire)
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.shared.stopping.load(Ordering::Acquire)
            || self.signal.is_to_end.load(Ordering::Acquire)
    }

    /// Why the connection was cut off, if it was.
    pub(crate) fn cut(&self) -> Option<CloseReason> {
        self.signal.cut.get().copied()
    }

    pub(crate) fn is_aborting(&self) -> bool {
        self.shared.aborting.load(Ordering::Acquire) || self.cut().is_some()
    }
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.report([0; 3]);
        self.shared.close(self.id, &self.signal);
    }
}
