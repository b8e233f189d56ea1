//! The memory that connections can make a node hold.
//!
//! A request passes three [`Account`]s: its bytes arrive, it may wait for its response, and the response waits for the
//! client to read it. A connection reports what it holds whenever its task pauses. When an account is short, whoever
//! would add to it waits, and marks it as wanted. Each holder looks at that mark once a second, and gives back what it
//! can: a waiting fetch is answered, and a connection whose client is silent is closed.
//!
//! Requests that have partly arrived could fill their account and wait for each other for ever. So they get only half
//! of `queued.max.request.bytes`. The other half is a [`Pool`] in which each in turn gets room for all of its rest.
//!
//! Requests can be made to wait, and state cannot be made to give memory back. So the accounts shrink as [the node's
//! memory](highwater_host::memory) fills.
//!
//! Each connection decides by itself whether to wait, to respond early or to close, using only the three accounts and
//! their marks. No code ranks the connections or iterates over them. A connection that keeps sending is never closed,
//! so under overload clients cannot get each other disconnected in turn.
//!
//! State is admitted by the memory use that the allocator reports, but a request is admitted by an estimate, its
//! *weight*. A measurement would come too late, after the request's memory had been allocated.

mod draft;
mod pool;

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};

use highwater_config::Budget;
use highwater_config::settings::NetworkConfig;
use highwater_host::memory::{Growth, NodeMemory, Usage};
use highwater_wire::API_KEYS;

pub use self::draft::Draft;
pub(crate) use self::pool::{Grant, Pool, Reservation};

const MIB: usize = 1024 * 1024;
/// Memory that is set aside for each connection: its task, its TLS session and what it holds without reporting it.
const CONNECTION_BYTES: usize = 32 * 1024;
/// A TLS handshake may hold 128 KiB, and all of a listener together a quarter of the memory.
const MEMORY_PER_HANDSHAKE: usize = MIB / 2;
/// So much of each kind is not reported, so that ordinary requests touch nothing that all connections share.
pub(crate) const UNREPORTED_BYTES: usize = 8 * 1024;
/// The same beside very many connections.
const MIN_UNREPORTED_BYTES: usize = 1024;

/// A flag that stays set for a while after it was last set. Times are in ms since the server began.
#[derive(Default)]
pub(crate) struct Mark(AtomicU64);

impl Mark {
    /// Longer than the interval at which connections check the mark.
    const LASTS_MS: u64 = 1_500;

    pub(crate) fn set(&self, now_ms: u64) {
        self.0.store(now_ms + Self::LASTS_MS, Relaxed);
    }

    pub(crate) fn is_set(&self, now_ms: u64) -> bool {
        now_ms < self.0.load(Relaxed)
    }
}

/// How many eighths of their defaults requests may take: all until a quarter of the memory is in use, and then one less
/// for each further sixteenth.
#[inline]
fn eighths_left(node: &NodeMemory) -> usize {
    let beyond = node.used().saturating_sub(node.limit / 4);
    8 - beyond.checked_div(node.limit / 16).unwrap_or(0).min(7)
}

/// What all connections hold of one kind.
pub(crate) struct Account {
    node: Arc<NodeMemory>,
    size: AtomicUsize,
    /// An operator has set its size, so it does not shrink.
    is_set: AtomicBool,
    pub(crate) used: AtomicUsize,
    /// Set when a connection has had to wait for this account.
    pub(crate) wanted: Mark,
}

impl Account {
    fn of_default(node: &Arc<NodeMemory>, bytes: usize) -> Self {
        Account {
            node: Arc::clone(node),
            size: bytes.into(),
            is_set: false.into(),
            used: 0.into(),
            wanted: Mark::default(),
        }
    }

    /// Gives it the size that an operator has set.
    pub(crate) fn set(&self, bytes: Option<usize>) {
        if let Some(bytes) = bytes {
            self.is_set.store(true, Relaxed);
            self.size.store(bytes, Relaxed);
        }
    }

    /// Its limit while the node has little state.
    pub(crate) fn size(&self) -> usize {
        self.size.load(Relaxed)
    }

    pub(crate) fn limit(&self) -> usize {
        if self.is_set.load(Relaxed) {
            return self.size();
        }
        self.size() / 8 * eighths_left(&self.node)
    }

    /// Whether more than so many eighths of it are used.
    #[inline]
    pub(crate) fn is_above(&self, eighths: usize) -> bool {
        let used = self.used.load(Relaxed);
        used > 0 && used > (self.limit() / 8).saturating_mul(eighths)
    }
}

/// Why a connection is closed for the sake of memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shortage {
    /// A request weighs more than any may.
    Weight,
    /// Its client is silent while others want the memory of its requests.
    Stalled,
    /// Its client does not read a response whose memory others want, or there is no memory for that response.
    Responses,
}

impl Shortage {
    /// The reasons as metric labels and log fields. No connection is closed for the last one any more, but monitors may
    /// ask for it.
    pub(crate) const NAMES: [&str; 4] = [
        "request_too_heavy",
        "request_stalled",
        "unread_responses",
        "waiting_requests",
    ];
}

/// The accounts and pools of one socket server.
pub(crate) struct Memory {
    pub(crate) node: Arc<NodeMemory>,
    /// Bytes that have arrived and have no [`Grant`], until their handler has returned.
    pub(crate) received: Account,
    /// For the rest of a frame while `received` is short.
    pub(crate) frames: Arc<Pool>,
    /// For heavy requests, while a worker handles them.
    pub(crate) work: Arc<Pool>,
    pub(crate) max_weight: usize,
    /// What requests keep while they are parked or running.
    pub(crate) waiting: Account,
    /// Responses that the socket has not taken, without their records.
    pub(crate) responses: Account,
    /// By api key: a client is reading such a response, so waiting for its memory is of use.
    being_read: Box<[Mark]>,
    /// Responses that describe state, while they are [made](Draft).
    drafts: Account,
    /// Set while the one draft exists that may exceed the account `drafts`.
    has_large_draft: AtomicBool,
    /// An eighth of the memory, divided among the open connections.
    connection_share: AtomicUsize,
}

impl std::fmt::Debug for Memory {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.node.fmt(f)
    }
}

impl Memory {
    /// The shares of a process that may use `bytes`.
    pub(crate) fn new(bytes: usize, config: &NetworkConfig) -> Self {
        let node = NodeMemory::new(bytes);
        let queued = (config.queued_max_request_bytes).unwrap_or(Budget::REQUESTS.within(bytes));
        let max_weight = config.max_weight(bytes);
        let received = Account::of_default(&node, queued / 2);
        received.set(config.queued_max_request_bytes.map(|given| given / 2));
        Memory {
            received,
            frames: Pool::new(queued / 2),
            work: Pool::new(max_weight),
            max_weight,
            waiting: Account::of_default(&node, Budget::WAITING.within(bytes)),
            responses: Account::of_default(&node, Budget::RESPONSES.within(bytes)),
            being_read: (0..API_KEYS).map(|_| Mark::default()).collect(),
            drafts: Account::of_default(&node, max_weight),
            has_large_draft: false.into(),
            connection_share: UNREPORTED_BYTES.into(),
            node,
        }
    }

    pub(crate) fn accounts(&self) -> [&Account; 3] {
        [&self.received, &self.waiting, &self.responses]
    }

    pub(crate) fn being_read(&self, api_key: i16) -> Option<&Mark> {
        self.being_read.get(usize::try_from(api_key).ok()?)
    }

    /// `max.connections.before.login`, whose default follows the memory. Half of all connections stay for those who have
    /// logged in.
    pub(crate) fn max_logins(&self, config: &NetworkConfig, has_tls: bool) -> usize {
        let limit = match config.max_connections_before_login {
            default if default >= i32::MAX as usize && has_tls => {
                self.node.limit / MEMORY_PER_HANDSHAKE
            }
            set => set,
        };
        limit.min(self.max_connections(config).div_ceil(2)).max(1)
    }

    /// `max.connections`, whose default follows the memory.
    pub(crate) fn max_connections(&self, config: &NetworkConfig) -> usize {
        match config.max_connections {
            default if default >= i32::MAX as usize => self.node.limit / CONNECTION_BYTES,
            set => set,
        }
    }

    /// How many connections there may be now. The default is two and a half times as many for plain ones while there is
    /// room for new state, and an eighth when all growth is refused.
    pub(crate) fn connections_allowed(&self, config: &NetworkConfig, is_plain: bool) -> usize {
        let own = self.max_connections(config);
        match config.max_connections {
            set if set < i32::MAX as usize => set,
            _ if is_plain && self.node.has_room(0, Growth::New) => own / 2 * 5,
            _ if self.node.has_room(0, Growth::Change) => own,
            _ => own / 8,
        }
    }

    /// Takes note of the number of connections, when one has come or gone.
    pub(crate) fn on_connections(&self, count: usize) {
        (self.connection_share).store(self.node.limit / 8 / count.max(1), Relaxed);
        self.node.note(UNREPORTED_BYTES);
    }

    /// How much of each kind a connection may hold without reporting it.
    #[inline]
    pub(crate) fn unreported_bytes(&self) -> usize {
        let share = self.connection_share.load(Relaxed) / 8 * eighths_left(&self.node);
        share.clamp(MIN_UNREPORTED_BYTES, UNREPORTED_BYTES)
    }

    /// Whether `queued.max.request.bytes` is set above its default.
    fn is_raised(&self) -> bool {
        self.received.size() > Budget::REQUESTS.within(self.node.limit) / 2
    }

    /// What a request of so many `bytes` takes of a [`Pool`]. Once the accounts are at their smallest, it is four times as
    /// much, so that fewer are read and handled at a time.
    pub(crate) fn pool_bytes(&self, bytes: usize) -> usize {
        let is_short = eighths_left(&self.node) == 1 && !self.is_raised();
        bytes.saturating_mul(if is_short { 4 } else { 1 })
    }

    /// What all drafts together may take.
    fn max_drafts(&self) -> usize {
        self.drafts.limit().max(self.drafts.size() / 8 * 3)
    }

    /// The most that a draft may take which cannot be divided: what is free, but at most two thirds of the memory. The
    /// reserve for a list of all ids stays below that. An operator who has raised `queued.max.request.bytes` gets at
    /// least three times the largest weight.
    fn max_large_draft(&self) -> usize {
        let free = self.node.measure_free();
        let least = usize::from(self.is_raised()) * self.max_weight;
        (free.min(self.node.limit / 3 * 2)).max(least.saturating_mul(3))
    }

    pub(crate) fn usage(&self) -> [Usage; 3] {
        let of = |budget: Budget, account: &Account, (used, size)| Usage {
            budget: budget.key,
            used: account.used.load(Relaxed) + used,
            limit: Some(account.limit() + size),
        };
        [
            of(Budget::REQUESTS, &self.received, self.frames.usage()),
            of(Budget::WAITING, &self.waiting, (0, 0)),
            of(Budget::RESPONSES, &self.responses, (0, 0)),
        ]
    }
}

#[cfg(test)]
mod tests {
    use highwater_host::memory::{Account as StateAccount, Bound, Count, Tally};

    use super::*;

    #[test]
    fn defaults_follow_the_memory_and_settings_do_not() {
        let mut config = NetworkConfig::default();
        let limits = |bytes, config: &NetworkConfig| {
            let memory = Memory::new(bytes, config);
            let logins = [true, false].map(|has_tls| memory.max_logins(config, has_tls));
            (memory.max_weight, logins, memory.max_connections(config))
        };
        assert_eq!(limits(256 * MIB, &config), (32 * MIB, [512, 4_096], 8_192));
        assert_eq!(
            limits(8192 * MIB, &config),
            (256 * MIB, [16_384, 131_072], 262_144)
        );
        config.max_connections_before_login = 1024;
        config.queued_max_request_bytes = Some(60 * MIB);
        config.max_connections = 10_000;
        assert_eq!(limits(256 * MIB, &config), (60 * MIB, [1024; 2], 10_000));
    }

    #[test]
    fn requests_and_connections_get_less_as_state_fills_the_memory_unless_they_are_set() {
        let mut config = NetworkConfig::default();
        let memory = Memory::new(256 * MIB, &config);
        memory.waiting.set(Some(100 * MIB));
        let bound = Bound {
            key: "",
            limit: None,
            is_set: false,
            eighths: |_| 8,
        };
        let mut state = Tally::new(&StateAccount::new(&memory.node, bound));
        let mut at = |mib| {
            state.set(Count::new(mib * MIB, 0));
            let connections =
                [true, false].map(|is_plain| memory.connections_allowed(&config, is_plain));
            (
                memory.accounts().map(|it| it.limit() / MIB),
                memory.pool_bytes(1),
                connections,
            )
        };
        assert_eq!(at(64), ([32, 100, 32], 1, [20_480, 8192]));
        assert_eq!(at(165), ([8, 100, 8], 1, [8192; 2]));
        assert_eq!(at(210), ([4, 100, 4], 4, [1024; 2]));
        config.max_connections = 30_000;
        assert_eq!(memory.connections_allowed(&config, false), 30_000);
    }

    #[test]
    fn only_a_raised_budget_of_requests_allows_a_draft_beyond_the_free_memory() {
        let largest_mib = |queued_mib: usize| {
            let config = NetworkConfig {
                queued_max_request_bytes: Some(queued_mib * MIB),
                ..NetworkConfig::default()
            };
            Memory::new(256 * MIB, &config).max_large_draft() / MIB
        };
        assert_eq!([64, 65].map(largest_mib), [170, 195]);
    }

    #[test]
    fn many_connections_report_more_of_what_they_hold() {
        let memory = Memory::new(256 * MIB, &NetworkConfig::default());
        let unreported = [4096, 8192, 40_000].map(|count| {
            memory.on_connections(count);
            memory.unreported_bytes()
        });
        assert_eq!(unreported, [8192, 4096, 1024]);
    }
}
