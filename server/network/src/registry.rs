//! The open connections of a socket server: their limits, and closing them all.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::Waker;
use std::time::Duration;

use arc_swap::ArcSwap;
use futures_util::task::AtomicWaker;
use highwater_config::settings::NetworkConfig;
use highwater_host::clock;
use highwater_wire::CloseReason;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use super::connection_rates::{AddressRates, ConnectionRates, Pace};
use super::listener::{Listener, ListenerConfig, ListenerKind};
use super::metrics::NetworkMetrics;
use super::request_memory::RequestMemory;
use super::security::ListenerSecurity;

/// What acceptors and connections share.
pub(super) struct Shared {
    config: ArcSwap<NetworkConfig>,
    pub(super) metrics: Arc<NetworkMetrics>,
    /// The listeners that should be open; `None` once the server stops.
    pub(super) wanted_listeners: watch::Sender<Option<Vec<ListenerConfig>>>,
    /// By the name of the listener.
    security: ArcSwap<BTreeMap<String, ListenerSecurity>>,
    rates: Mutex<ConnectionRates>,
    request_memory: Option<RequestMemory>,
    began: Instant,
    stopping: AtomicBool,
    aborting: AtomicBool,
    next_connection_id: AtomicU64,
    open: Mutex<OpenConnections>,
    /// A connection has ended, or the settings are others.
    changed: Notify,
}

#[derive(Default)]
struct OpenConnections {
    signals: HashMap<u64, Arc<StopSignal>>,
    by_ip: HashMap<IpAddr, usize>,
    by_listener: BTreeMap<String, ListenerCounts>,
    /// Brokers and controllers each have `max.connections` for themselves.
    by_kind: [usize; 2],
}

#[derive(Debug, Clone, Copy, Default)]
struct ListenerCounts {
    open: usize,
    before_login: usize,
}

impl OpenConnections {
    fn of(&mut self, listener: &Listener) -> &mut ListenerCounts {
        self.by_listener.entry(listener.name.clone()).or_default()
    }

    fn has_room(&mut self, listener: &Listener, config: &NetworkConfig) -> bool {
        let own = config.listener_limits.get(&listener.name);
        let own = own.and_then(|limits| limits.max_connections);
        let makes_room = listener.kind == ListenerKind::Broker && listener.is_protected(config);
        own.is_none_or(|limit| self.of(listener).open < limit)
            && (makes_room || self.by_kind[listener.kind as usize] < config.max_connections)
    }

    /// The client's connection that has been quiet for longest.
    fn least_used(&self, config: &NetworkConfig) -> Option<Arc<StopSignal>> {
        let candidates = self.signals.iter().filter(|(_, signal)| {
            !signal.listener.is_protected(config) && !signal.is_to_end.load(Ordering::Acquire)
        });
        let least =
            candidates.min_by_key(|(id, signal)| (signal.active_ms.load(Ordering::Relaxed), **id));
        least.map(|(_, signal)| Arc::clone(signal))
    }
}

/// How one connection is told to end.
struct StopSignal {
    waker: AtomicWaker,
    listener: Arc<Listener>,
    is_to_end: AtomicBool,
    /// When the client last sent something.
    active_ms: AtomicU64,
}

impl StopSignal {
    fn end(&self) {
        self.is_to_end.store(true, Ordering::Release);
        self.waker.wake();
    }
}

/// `max.connections.per.ip` is reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TooManyFromAddress;

impl Shared {
    pub(super) fn new(
        config: NetworkConfig,
        listeners: Vec<ListenerConfig>,
        metrics: Arc<NetworkMetrics>,
    ) -> Self {
        Shared {
            security: ArcSwap::default(),
            rates: Mutex::default(),
            request_memory: config.queued_max_request_bytes.map(RequestMemory::new),
            began: clock::now(),
            config: ArcSwap::from_pointee(config),
            metrics,
            wanted_listeners: watch::Sender::new(Some(listeners)),
            stopping: AtomicBool::new(false),
            aborting: AtomicBool::new(false),
            next_connection_id: AtomicU64::new(1),
            open: Mutex::default(),
            changed: Notify::new(),
        }
    }

    pub(super) fn config(&self) -> Arc<NetworkConfig> {
        self.config.load_full()
    }

    /// What a listener asks of a new connection; `None` while a secure one has not been told.
    pub(super) fn security(&self, listener: &Listener) -> Option<ListenerSecurity> {
        let is_plain = || !self.config.load().secure_listeners.contains(&listener.name);
        let security = self.security.load().get(&listener.name).cloned();
        security.or_else(|| is_plain().then(ListenerSecurity::default))
    }

    /// Counts a new connection against the rates.
    pub(super) fn pace(&self, listener: &Listener, ip: IpAddr) -> Pace {
        let (config, now_ms) = (self.config.load(), self.ms_at(clock::now()));
        let mut rates = self.rates.lock();
        rates.on_connection(listener, ip.to_canonical(), &config, now_ms)
    }

    fn ms_at(&self, instant: Instant) -> u64 {
        instant.saturating_duration_since(self.began).as_millis() as u64
    }

    /// Asks the connections of a listener to send what they owe and end.
    pub(super) fn close_connections_of(&self, listener: &str) {
        let signals: Vec<_> = self.open.lock().signals.values().cloned().collect();
        for signal in signals
            .iter()
            .filter(|signal| signal.listener.name == listener)
        {
            signal.end();
        }
    }

    /// Asks every connection to end, and aborts those that have not after `grace`.
    pub(super) async fn close_all(&self, grace: Duration) {
        self.stopping.store(true, Ordering::Release);
        self.wake_all();
        if tokio::time::timeout(grace, self.until_all_closed())
            .await
            .is_err()
        {
            let left = self.open.lock().signals.len();
            tracing::warn!(
                connections = left,
                "cutting off connections that did not end in time"
            );
            self.aborting.store(true, Ordering::Release);
            self.wake_all();
            let aborted = tokio::time::timeout(grace, self.until_all_closed()).await;
            if aborted.is_err() {
                tracing::warn!("connections are still busy");
            }
        }
    }

    /// Registers a new connection; dropping the guard removes it.
    pub(super) fn open(
        self: &Arc<Self>,
        ip: IpAddr,
        listener: &Arc<Listener>,
    ) -> Result<OpenConnection, TooManyFromAddress> {
        let ip = ip.to_canonical();
        let config = self.config.load();
        let limit = config.max_connections_per_ip_overrides.get(&ip);
        let limit = *limit.unwrap_or(&config.max_connections_per_ip);
        let id = self.next_connection_id.fetch_add(1, Ordering::Relaxed);
        let signal = Arc::new(StopSignal {
            waker: AtomicWaker::new(),
            listener: Arc::clone(listener),
            is_to_end: AtomicBool::new(false),
            active_ms: AtomicU64::new(self.ms_at(clock::now())),
        });
        let in_the_way = {
            let mut open = self.open.lock();
            let from_ip = open.by_ip.entry(ip).or_default();
            if *from_ip >= limit {
                if *from_ip == 0 {
                    open.by_ip.remove(&ip);
                }
                return Err(TooManyFromAddress);
            }
            *from_ip += 1;
            open.signals.insert(id, Arc::clone(&signal));
            open.of(listener).open += 1;
            open.by_kind[listener.kind as usize] += 1;
            let is_too_many = listener.kind == ListenerKind::Broker
                && listener.is_protected(&config)
                && open.by_kind[listener.kind as usize] > config.max_connections;
            is_too_many.then(|| open.least_used(&config)).flatten()
        };
        if let Some(in_the_way) = in_the_way {
            self.metrics.count_refused(CloseReason::MadeRoom);
            in_the_way.end();
        }
        self.metrics.connections.fetch_add(1, Ordering::Relaxed);
        self.metrics
            .connections_accepted
            .fetch_add(1, Ordering::Relaxed);
        Ok(OpenConnection {
            shared: Arc::clone(self),
            id,
            ip,
            signal,
            registered: false,
        })
    }

    fn close(&self, id: u64, ip: IpAddr, listener: &Listener) {
        {
            let mut open = self.open.lock();
            open.signals.remove(&id);
            open.of(listener).open -= 1;
            open.by_kind[listener.kind as usize] -= 1;
            if let Some(from_ip) = open.by_ip.get_mut(&ip) {
                *from_ip -= 1;
                if *from_ip == 0 {
                    open.by_ip.remove(&ip);
                }
            }
        }
        self.metrics.connections.fetch_sub(1, Ordering::Relaxed);
        self.changed.notify_waiters();
    }

    fn wake_all(&self) {
        let signals: Vec<_> = self.open.lock().signals.values().cloned().collect();
        signals.iter().for_each(|signal| signal.waker.wake());
    }

    /// Waits until the open connections satisfy `enough`. The server's settings may change meanwhile.
    async fn until_open(&self, enough: impl Fn(&mut OpenConnections) -> bool) {
        loop {
            let mut changed = std::pin::pin!(self.changed.notified());
            changed.as_mut().enable();
            if enough(&mut self.open.lock()) {
                return;
            }
            changed.await;
        }
    }

    /// Waits until `max.connections` allows another connection.
    pub(super) async fn until_below_limit(&self, listener: &Listener) {
        self.until_open(|open| open.has_room(listener, &self.config.load()))
            .await;
    }

    async fn until_all_closed(&self) {
        self.until_open(|open| open.signals.is_empty()).await;
    }
}

/// A connection's entry in the registry; dropping it takes the connection out.
pub(super) struct OpenConnection {
    shared: Arc<Shared>,
    id: u64,
    ip: IpAddr,
    signal: Arc<StopSignal>,
    registered: bool,
}

impl OpenConnection {
    pub(super) fn id(&self) -> u64 {
        self.id
    }

    pub(super) fn config(&self) -> Arc<NetworkConfig> {
        self.shared.config()
    }

    pub(super) fn request_memory(&self) -> Option<RequestMemory> {
        let is_limited = self.signal.listener.kind == ListenerKind::Broker;
        self.shared.request_memory.clone().filter(|_| is_limited)
    }

    /// Takes note that the client has sent something.
    #[inline]
    pub(super) fn note_activity(&self, now: Instant) {
        let now_ms = self.shared.ms_at(now);
        self.signal.active_ms.store(now_ms, Ordering::Relaxed);
    }

    /// A place among the listener's connections that have not logged in, if one is free.
    pub(super) fn login_slot(&self) -> Option<LoginSlot> {
        let config = self.config();
        // Half of all connections stay for those who have.
        let limit = (config.max_connections_before_login).min(config.max_connections.div_ceil(2));
        let mut open = self.shared.open.lock();
        let counts = open.of(&self.signal.listener);
        (counts.before_login < limit).then(|| {
            counts.before_login += 1;
            LoginSlot(Arc::clone(&self.shared), Arc::clone(&self.signal.listener))
        })
    }

    /// Registers the task that is woken when the server stops, and again when it aborts. A task keeps its waker for
    /// life, but being woken takes it out of the register.
    pub(super) fn register(&mut self, waker: &Waker) {
        if !self.registered || self.is_stopping() {
            self.signal.waker.register(waker);
            self.registered = true;
        }
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.shared.stopping.load(Ordering::Acquire)
            || self.signal.is_to_end.load(Ordering::Acquire)
    }

    pub(super) fn is_aborting(&self) -> bool {
        self.shared.aborting.load(Ordering::Acquire)
    }
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.shared.close(self.id, self.ip, &self.signal.listener);
    }
}

/// See [`OpenConnection::login_slot`]; dropping it frees the place.
pub(super) struct LoginSlot(Arc<Shared>, Arc<Listener>);

impl Drop for LoginSlot {
    fn drop(&mut self) {
        self.0.open.lock().of(&self.1).before_login -= 1;
    }
}

/// Changes the settings of a running server. Cheap to clone.
#[derive(Clone)]
pub struct NetworkSettings(pub(super) Arc<Shared>);

impl NetworkSettings {
    /// Puts other settings into effect. The limits of connections count at once, for the connections to come; the idle
    /// limit and the largest request count for connections accepted from now on; sizes of buffers and of the backlog
    /// stay as they are.
    pub fn replace(&self, config: NetworkConfig) {
        self.0.config.store(Arc::new(config));
        self.0.changed.notify_waiters();
    }

    /// Gives listeners, by name, their TLS and SASL for the connections to come.
    pub fn set_security(&self, security: BTreeMap<String, ListenerSecurity>) {
        self.0.security.store(Arc::new(security));
    }

    /// Limits how many connections addresses may open a second.
    pub fn set_address_rates(&self, limits: AddressRates) {
        self.0.rates.lock().limits = limits;
    }

    /// Has the listeners opened that are new among these, and the missing ones closed with their connections. That
    /// happens in the background, once their kind is served; a failure to bind is logged.
    pub fn set_listeners(&self, listeners: Vec<ListenerConfig>) {
        self.0.wanted_listeners.send_modify(|wanted| {
            if let Some(wanted) = wanted {
                *wanted = listeners;
            }
        });
    }
}
