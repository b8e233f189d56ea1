//! The connections of a node by listener and by the software of their clients (KIP-511).

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;

use crate::Listener;

/// Bytes that are kept of the name of a client's software, and of its version.
const MAX_TEXT_BYTES: usize = 64;
/// Kinds of software that are told apart. Clients choose the names, so there could be one for each connection.
const MAX_KINDS: usize = 100;
/// Kafka's name and version of the software of a client that has named none.
const UNKNOWN: &str = "unknown";
/// The name and version of all kinds beyond [`MAX_KINDS`]. No client can have it: KIP-511 allows no underscore.
const OTHER: &str = "_other";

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

/// Who is connected. Its lock is taken when a connection begins, names its software or ends, and by a scrape.
#[derive(Debug, Default)]
pub struct Census(Mutex<Counted>);

#[derive(Debug, Default)]
struct Counted {
    listeners: BTreeMap<String, ListenerTotals>,
    /// By the id of the connection.
    open: HashMap<u64, (Arc<Listener>, Option<Software>)>,
}

impl Census {
    /// Makes a listener appear in the metrics before its first connection.
    pub(crate) fn on_listening(&self, listener: &Listener) {
        self.0
            .lock()
            .listeners
            .entry(listener.name.clone())
            .or_default();
    }

    pub(crate) fn on_opened(&self, connection_id: u64, listener: &Arc<Listener>) {
        let mut counted = self.0.lock();
        counted
            .listeners
            .entry(listener.name.clone())
            .or_default()
            .opened += 1;
        counted
            .open
            .insert(connection_id, (Arc::clone(listener), None));
    }

    pub(crate) fn on_closed(&self, connection_id: u64) {
        let mut counted = self.0.lock();
        if let Some((listener, _)) = counted.open.remove(&connection_id)
            && let Some(totals) = counted.listeners.get_mut(&listener.name)
        {
            totals.closed += 1;
        }
    }

    /// Notes what the client of an open connection says of itself.
    pub fn on_software(&self, connection_id: u64, name: &str, version: &str) {
        let kept = |text: &str| text[..text.floor_char_boundary(MAX_TEXT_BYTES)].into();
        let named = Arc::new([name, version].map(kept));
        if let Some((_, software)) = self.0.lock().open.get_mut(&connection_id) {
            *software = Some(named);
        }
    }

    /// The totals of each listener, by its name.
    pub fn listeners(&self) -> BTreeMap<String, ListenerTotals> {
        self.0.lock().listeners.clone()
    }

    /// The open connections by listener, name and version of the software. The rarest kinds share one name if there
    /// are too many.
    pub fn by_software(&self) -> BTreeMap<[String; 3], usize> {
        let open = Vec::from_iter(self.0.lock().open.values().cloned());
        let mut kinds: BTreeMap<[&str; 3], usize> = BTreeMap::new();
        for (listener, software) in &open {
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
