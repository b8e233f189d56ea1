//! The open connections of a socket server: their limits, and closing them all.

mod admission;
mod entry;
mod room;

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use highwater_config::settings::NetworkConfig;
use highwater_host::clock;
use highwater_host::memory::NodeMemory;
use highwater_security::quotas::Crowd;
use highwater_wire::CloseReason;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

pub(super) use self::entry::OpenConnection;
use self::entry::StopSignal;
pub(super) use self::room::{MAX_SILENCE, NoRoom};
use super::connection_rates::{AddressRates, ConnectionRates, Pace};
use super::listener::{Listener, ListenerConfig, ListenerKind};
use super::loopbacks::Loopbacks;
use super::memory::Memory;
use super::metrics::NetworkMetrics;
use super::security::ListenerSecurity;

/// What acceptors and connections share.
pub(super) struct Shared {
    config: ArcSwap<NetworkConfig>,
    pub(super) metrics: Arc<NetworkMetrics>,
    /// The listeners that should be open; `None` once the server stops.
    pub(super) wanted_listeners: watch::Sender<Option<Vec<ListenerConfig>>>,
    /// By the name of the listener.
    security: ArcSwap<BTreeMap<String, ListenerSecurity>>,
    loopbacks: Loopbacks,
    rates: Mutex<ConnectionRates>,
    memory: Arc<Memory>,
    /// The most connections that have sent no request yet, on a listener without TLS and SASL: a quarter of the
    /// process's file descriptors.
    max_silent: usize,
    began: Instant,
    stopping: AtomicBool,
    aborting: AtomicBool,
    sends_clients_away: AtomicBool,
    next_connection_id: AtomicU64,
    open: Mutex<OpenConnections>,
    /// A connection has ended or logged in, or the settings are others.
    pub(super) changed: Notify,
}

#[derive(Default)]
struct OpenConnections {
    signals: HashMap<u64, Arc<StopSignal>>,
    by_ip: HashMap<IpAddr, usize>,
    by_listener: BTreeMap<String, ListenerCounts>,
    /// Brokers and controllers each have `max.connections` for themselves.
    by_kind: [usize; 2],
    /// The address for which the last search for a silent connection to close found none, and until when that result is
    /// reused.
    last_search: Option<(IpAddr, Instant)>,
}

#[derive(Default)]
struct ListenerCounts {
    open: usize,
    /// Connections that have yet to get through TLS and SASL or, where there is neither, to send a request.
    strangers: Crowd<Arc<StopSignal>>,
}

impl OpenConnections {
    fn of(&mut self, listener: &Listener) -> &mut ListenerCounts {
        self.by_listener.entry(listener.name.clone()).or_default()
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

/// `max.connections.per.ip` is reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TooManyFromAddress;

impl Shared {
    pub(super) fn new(
        config: NetworkConfig,
        memory_bytes: usize,
        listeners: Vec<ListenerConfig>,
        metrics: Arc<NetworkMetrics>,
    ) -> Self {
        let memory = Arc::new(Memory::new(memory_bytes, &config));
        metrics.memory.get_or_init(|| Arc::clone(&memory));
        let loopbacks = Loopbacks::of(&listeners);
        Shared {
            security: ArcSwap::default(),
            loopbacks,
            rates: Mutex::new(ConnectionRates::new(loopbacks)),
            memory,
            max_silent: highwater_host::system::descriptor_limit() / 4,
            began: clock::now(),
            config: ArcSwap::from_pointee(config),
            metrics,
            wanted_listeners: watch::Sender::new(Some(listeners)),
            stopping: AtomicBool::new(false),
            aborting: AtomicBool::new(false),
            sends_clients_away: AtomicBool::new(false),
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

    /// `max.connections.before.login`, if the listener has TLS or SASL.
    fn max_logins(&self, listener: &Listener, config: &NetworkConfig) -> Option<usize> {
        let security = self.security(listener)?;
        let has_tls = security.tls.is_some();
        (has_tls || security.sasl.is_some()).then(|| self.memory.max_logins(config, has_tls))
    }

    /// Counts a new connection against the rates.
    pub(super) fn pace(&self, listener: &Listener, ip: IpAddr) -> Pace {
        let (config, now_ms) = (self.config.load(), self.ms_at(clock::now()));
        let mut rates = self.rates.lock();
        rates.on_connection(listener, ip, &config, now_ms)
    }

    fn ms_at(&self, instant: Instant) -> u64 {
        instant.saturating_duration_since(self.began).as_millis() as u64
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
                "aborting connections that did not close within the shutdown grace period"
            );
            self.aborting.store(true, Ordering::Release);
            self.wake_all();
            let aborted = tokio::time::timeout(grace, self.until_all_closed()).await;
            if aborted.is_err() {
                tracing::warn!(
                    "some connections are still busy after being aborted; continuing the shutdown"
                );
            }
        }
    }

    /// Registers a new connection; dropping the guard removes it.
    pub(super) fn open(
        self: &Arc<Self>,
        ip: IpAddr,
        listener: &Arc<Listener>,
    ) -> Result<OpenConnection, TooManyFromAddress> {
        let ip = self.loopbacks.counted_as(ip);
        let config = self.config.load();
        let own_limit = |ip| config.max_connections_per_ip_overrides.get(&ip);
        let limit = self.loopbacks.hosts(ip).filter_map(own_limit).min();
        let limit = *limit.unwrap_or(&config.max_connections_per_ip);
        let id = self.next_connection_id.fetch_add(1, Ordering::Relaxed);
        let signal = Arc::new(StopSignal::new(listener, ip, self.ms_at(clock::now())));
        let max_connections = self.memory.connections_allowed(&config, true);
        let (max_strangers, reason) = match self.max_logins(listener, &config) {
            Some(limit) => (limit, CloseReason::TooManyLogins),
            None => (self.max_silent, CloseReason::MadeRoom),
        };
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
            let counts = open.of(listener);
            counts.open += 1;
            counts.strangers.insert(ip, id, Arc::clone(&signal));
            if let Some(stranger) = counts.strangers.displace_above(max_strangers) {
                stranger.cut_off(reason);
            }
            open.by_kind[listener.kind as usize] += 1;
            self.note_count(&open);
            let is_too_many = listener.kind == ListenerKind::Broker
                && listener.is_protected(&config)
                && open.by_kind[listener.kind as usize] > max_connections;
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
        self.metrics.census().on_opened(id, listener);
        Ok(OpenConnection::new(Arc::clone(self), id, signal))
    }

    fn close(&self, id: u64, signal: &StopSignal) {
        let ip = signal.ip;
        {
            let mut open = self.open.lock();
            open.signals.remove(&id);
            let counts = open.of(&signal.listener);
            counts.open -= 1;
            counts.strangers.remove(ip, id);
            open.by_kind[signal.listener.kind as usize] -= 1;
            self.note_count(&open);
            if let Some(from_ip) = open.by_ip.get_mut(&ip) {
                *from_ip -= 1;
                if *from_ip == 0 {
                    open.by_ip.remove(&ip);
                }
            }
        }
        self.metrics.connections.fetch_sub(1, Ordering::Relaxed);
        self.metrics.census().on_closed(id);
        self.changed.notify_waiters();
    }

    fn note_count(&self, open: &OpenConnections) {
        (self.memory).on_connections(open.by_kind[ListenerKind::Broker as usize]);
    }

    fn wake_all(&self) {
        let signals: Vec<_> = self.open.lock().signals.values().cloned().collect();
        signals.iter().for_each(|signal| signal.waker.wake());
    }

    async fn until_all_closed(&self) {
        loop {
            let mut changed = std::pin::pin!(self.changed.notified());
            changed.as_mut().enable();
            if self.open.lock().signals.is_empty() {
                return;
            }
            changed.await;
        }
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

    /// Sets `queued.max.waiting.bytes` and `queued.max.response.bytes`, as far as they are given.
    pub fn set_budgets(
        &self,
        waiting_bytes: impl Into<Option<usize>>,
        response_bytes: impl Into<Option<usize>>,
    ) {
        self.0.memory.waiting.set(waiting_bytes.into());
        self.0.memory.responses.set(response_bytes.into());
    }

    /// While this is on, clients' connections are closed. Those that [are served](crate::Session::set_served) may go
    /// on writing, fetching and asking for Metadata.
    pub fn send_clients_away(&self, is_on: bool) {
        self.0.sends_clients_away.store(is_on, Ordering::Release);
        if is_on {
            self.0.wake_all();
        }
    }

    /// The memory that the server shares with the node's state.
    pub fn node_memory(&self) -> &Arc<NodeMemory> {
        &self.0.memory.node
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
