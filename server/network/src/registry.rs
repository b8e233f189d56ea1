//! The open connections of a socket server: their limits, and closing them all.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::Waker;
use std::time::Duration;

use arc_swap::ArcSwap;
use futures_util::task::AtomicWaker;
use highwater_config::settings::NetworkConfig;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::listener::{Listener, ListenerConfig};
use super::metrics::NetworkMetrics;

/// What acceptors and connections share.
pub(super) struct Shared {
    config: ArcSwap<NetworkConfig>,
    pub(super) metrics: Arc<NetworkMetrics>,
    /// The listeners that should be open; `None` once the server stops.
    pub(super) wanted_listeners: watch::Sender<Option<Vec<ListenerConfig>>>,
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
}

/// How one connection is told to end.
struct StopSignal {
    waker: AtomicWaker,
    listener: Arc<Listener>,
    is_listener_removed: AtomicBool,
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

    /// Asks the connections of a listener to send what they owe and end.
    pub(super) fn close_connections_of(&self, listener: &str) {
        let signals: Vec<_> = self.open.lock().signals.values().cloned().collect();
        for signal in signals
            .iter()
            .filter(|signal| signal.listener.name == listener)
        {
            signal.is_listener_removed.store(true, Ordering::Release);
            signal.waker.wake();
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
            is_listener_removed: AtomicBool::new(false),
        });
        {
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

    fn close(&self, id: u64, ip: IpAddr) {
        {
            let mut open = self.open.lock();
            open.signals.remove(&id);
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

    /// Waits until the number of open connections satisfies `enough`. The server's settings may change meanwhile.
    async fn until_open(&self, enough: impl Fn(usize) -> bool) {
        loop {
            let mut changed = std::pin::pin!(self.changed.notified());
            changed.as_mut().enable();
            if enough(self.open.lock().signals.len()) {
                return;
            }
            changed.await;
        }
    }

    /// Waits until `max.connections` allows another connection.
    pub(super) async fn until_below_limit(&self) {
        self.until_open(|open| open < self.config.load().max_connections)
            .await;
    }

    async fn until_all_closed(&self) {
        self.until_open(|open| open == 0).await;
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
            || self.signal.is_listener_removed.load(Ordering::Acquire)
    }

    pub(super) fn is_aborting(&self) -> bool {
        self.shared.aborting.load(Ordering::Acquire)
    }
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.shared.close(self.id, self.ip);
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
