//! The connections of a node by listener and by the software of their clients (KIP-511), and the clients' recent events.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

use highwater_diagnosis::{
    About, Client, ConnectedClient, ListenerState, Query, Recent, Report, What,
};
use highwater_host::clock::{self, Instant};
use parking_lot::Mutex;

use crate::{Listener, ListenerKind};

/// Bytes that are kept of the name of a client's software, and of its version.
const MAX_TEXT_BYTES: usize = 64;
/// Kinds of software that are told apart. Clients choose the names, so there could be one for each connection.
const MAX_KINDS: usize = 100;
/// Kafka's name and version of the software of a client that has named none.
const UNKNOWN: &str = "unknown";
/// The name and version of all kinds beyond [`MAX_KINDS`]. No client can have it: KIP-511 allows no underscore.
const OTHER: &str = "_other";
/// Hosts of which a listener remembers that they have reached it.
const MAX_HOSTS: usize = 4096;

/// A name and a version.
type Software = Arc<[Box<str>; 2]>;

/// How many connections a listener has had.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ListenerTotals {
    /// Connections that were accepted.
    pub opened: u64,
    /// Those of them that have ended.
    pub closed: u64,
}

/// Who is connected. Its lock is taken in a connection's first requests, at its end, for an event, and by a reader.
#[derive(Debug)]
pub struct Census {
    began: Instant,
    counted: Mutex<Counted>,
}

impl Default for Census {
    fn default() -> Self {
        Self {
            began: clock::now(),
            counted: Mutex::default(),
        }
    }
}

#[derive(Debug, Clone)]
struct Open {
    listener: Arc<Listener>,
    software: Option<Software>,
    /// Known from the first request on.
    client: Option<Arc<Client>>,
    opened_ms: u64,
}

#[derive(Debug, Default)]
struct Counted {
    listeners: BTreeMap<String, ListenerTotals>,
    /// By the id of the connection.
    open: HashMap<u64, Open>,
    /// By the name of the listener.
    arrivals: BTreeMap<String, ListenerState>,
    recent: Recent,
}

impl Census {
    /// Makes a listener appear in the metrics before its first connection.
    pub(crate) fn on_listening(&self, listener: &Listener) {
        let state = ListenerState {
            name: listener.name.clone(),
            advertises_own_loopback: advertises_own_loopback(listener),
            arrived_from: Some(BTreeSet::new()),
            lacking_on: BTreeSet::new(),
        };
        let mut counted = self.counted.lock();
        counted.listeners.entry(listener.name.clone()).or_default();
        counted.arrivals.insert(listener.name.clone(), state);
    }

    pub(crate) fn on_opened(&self, connection_id: u64, listener: &Arc<Listener>) {
        let mut counted = self.counted.lock();
        counted
            .listeners
            .entry(listener.name.clone())
            .or_default()
            .opened += 1;
        let open = Open {
            listener: Arc::clone(listener),
            software: None,
            client: None,
            opened_ms: self.now_ms(),
        };
        counted.open.insert(connection_id, open);
    }

    pub(crate) fn on_closed(&self, connection_id: u64) {
        let mut counted = self.counted.lock();
        if let Some(Open { listener, .. }) = counted.open.remove(&connection_id)
            && let Some(totals) = counted.listeners.get_mut(&listener.name)
        {
            totals.closed += 1;
        }
    }

    /// Notes what the client of an open connection says of itself.
    pub fn on_software(&self, connection_id: u64, name: &str, version: &str) {
        let kept = |text: &str| text[..text.floor_char_boundary(MAX_TEXT_BYTES)].into();
        let named = Arc::new([name, version].map(kept));
        if let Some(Open { software, .. }) = self.counted.lock().open.get_mut(&connection_id) {
            *software = Some(named);
        }
    }

    /// Whether the client of an open connection has named librdkafka, or a binding of it, as its software.
    pub(crate) fn is_librdkafka(&self, connection_id: u64) -> bool {
        self.software_of(connection_id).is_some_and(|software| {
            let [name, version] = &*software;
            name.contains("rdkafka")
                || version.contains("rdkafka")
                || name.starts_with("confluent-kafka-")
        })
    }

    /// The major and minor version of the client's librdkafka, if it can be told.
    pub(crate) fn librdkafka_version(&self, connection_id: u64) -> Option<(u32, u32)> {
        // Bindings put their own version first.
        let software = self.software_of(connection_id)?;
        let mut numbers = software[1].rsplit("rdkafka-").next()?.split('.');
        let mut number = || numbers.next()?.trim_start_matches('v').parse().ok();
        number().zip(number())
    }

    /// Whether the client may be a command that exits when it loses its last connection: `kcat`, or one of our own.
    pub(crate) fn may_give_up(&self, connection_id: u64) -> bool {
        self.is_librdkafka(connection_id)
            || (self.software_of(connection_id)).is_some_and(|it| &*it[0] == "highwater")
    }

    fn software_of(&self, connection_id: u64) -> Option<Software> {
        self.counted
            .lock()
            .open
            .get(&connection_id)?
            .software
            .clone()
    }

    pub(crate) fn on_named(&self, connection_id: u64, client: Client) {
        if let Some(open) = self.counted.lock().open.get_mut(&connection_id) {
            open.client = Some(Arc::new(client));
        }
    }

    /// Notes that a connection was made to its listener's advertised address.
    pub(crate) fn on_arrived(&self, connection_id: u64) {
        let counted = &mut *self.counted.lock();
        if let Some(open) = counted.open.get(&connection_id)
            && let Some(client) = &open.client
            && let Some(state) = counted.arrivals.get_mut(&open.listener.name)
            && let Some(hosts) = &mut state.arrived_from
            && hosts.insert(client.host.clone())
            && hosts.len() > MAX_HOSTS
        {
            state.arrived_from = None;
        }
    }

    pub fn is_open(&self, connection_id: u64) -> bool {
        self.counted.lock().open.contains_key(&connection_id)
    }

    pub(crate) fn now_ms(&self) -> u64 {
        let elapsed = clock::now().saturating_duration_since(self.began);
        u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX)
    }

    /// See [`Recent::record`].
    pub(crate) fn record(
        &self,
        key: (Client, About, What),
        detail: &str,
        connection_id: u64,
    ) -> Option<u64> {
        let recent = &mut self.counted.lock().recent;
        recent.record(key, detail, connection_id, self.now_ms())
    }

    /// The events, listeners and clients of this node's report.
    pub fn report(&self, query: &Query) -> Report {
        let (counted, now_ms) = (self.counted.lock(), self.now_ms());
        let mut report = Report {
            uptime_ms: now_ms,
            events: (counted.recent).events(now_ms, &|id| counted.open.contains_key(&id)),
            listeners: counted.arrivals.values().cloned().collect(),
            ..Report::default()
        };
        if query.with_clients {
            let open = Vec::from_iter(counted.open.values().cloned());
            drop(counted);
            let connections = open.iter().filter_map(|open| open.described(now_ms));
            report.list_clients(connections.collect());
        }
        report
    }

    /// The totals of each listener, by its name.
    pub fn listeners(&self) -> BTreeMap<String, ListenerTotals> {
        self.counted.lock().listeners.clone()
    }

    /// The open connections by listener, name and version of the software. The rarest kinds share one name if there
    /// are too many.
    pub fn by_software(&self) -> BTreeMap<[String; 3], usize> {
        let open = Vec::from_iter(self.counted.lock().open.values().cloned());
        let mut kinds: BTreeMap<[&str; 3], usize> = BTreeMap::new();
        for Open {
            listener, software, ..
        } in &open
        {
            let [name, version] = match software.as_deref() {
                Some([name, version]) => [&**name, &**version],
                None => [UNKNOWN; 2],
            };
            *kinds.entry([&listener.name, name, version]).or_default() += 1;
        }
        let mut kinds = Vec::from_iter(kinds);
        kinds.sort_by_key(|(_, count)| Reverse(*count));
        let mut shown = BTreeMap::new();
        for (rank, (kind, count)) in kinds.into_iter().enumerate() {
            let kind = if rank < MAX_KINDS {
                kind
            } else {
                [kind[0], OTHER, OTHER]
            };
            *shown.entry(kind.map(str::to_owned)).or_default() += count;
        }
        shown
    }
}

impl Open {
    fn described(&self, now_ms: u64) -> Option<ConnectedClient> {
        let client = self.client.as_deref()?;
        let [software, version] = self.software.as_deref().cloned().unwrap_or_default();
        (self.listener.kind == ListenerKind::Broker).then(|| ConnectedClient {
            client: client.clone(),
            listener: self.listener.name.clone(),
            software: software.into(),
            version: version.into(),
            connections: 1,
            age_ms: now_ms.saturating_sub(self.opened_ms),
            last_error: None,
        })
    }
}

fn advertises_own_loopback(listener: &Listener) -> bool {
    let bound = listener.local_address;
    let is_own = match listener.advertised_host.parse::<IpAddr>() {
        Ok(host) => host.is_loopback() && (bound.ip() == host || bound.ip().is_unspecified()),
        Err(_) => listener.advertised_host.as_str() == "localhost",
    };
    is_own && listener.advertised_port == i32::from(bound.port())
}
