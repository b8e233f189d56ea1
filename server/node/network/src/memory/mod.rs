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
//! State that has outgrown its own budget [borrows](loans) from the accounts.

mod draft;
mod loans;
mod pool;

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};

use highwater_config::Budget;
use highwater_config::settings::NetworkConfig;
use highwater_wire::API_KEYS;

pub use self::draft::Draft;
pub(crate) use self::loans::Borrower;
use self::loans::Loans;
pub(crate) use self::pool::{Grant, Pool, Reservation};

const MIB: usize = 1024 * 1024;
/// Memory that is set aside for each connection: its task, its TLS session and what it holds without reporting it.
const CONNECTION_BYTES: usize = 32 * 1024;
/// What each connection beyond `max.connections` borrows: its task and socket, and [`CROWDED_UNREPORTED_BYTES`] in two
/// accounts.
const BORROWED_CONNECTION_BYTES: usize = 7 * 1024;
/// A TLS handshake may hold 128 KiB, and all of a listener together a quarter of the memory.
const MEMORY_PER_HANDSHAKE: usize = MIB / 2;
/// So much of each kind is not reported, so that ordinary requests touch nothing that all connections share.
pub(crate) const UNREPORTED_BYTES: usize = 8 * 1024;
/// The lower limit of unreported bytes while the server is [crowded](Memory::is_crowded).
const CROWDED_UNREPORTED_BYTES: usize = 1024;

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

/// What all connections hold of one kind.
#[derive(Default)]
pub(crate) struct Account {
    /// Its size if that is a default, of which state may borrow; otherwise 0.
    lending_bytes: AtomicUsize,
    /// Its size less what is lent.
    pub(crate) limit: AtomicUsize,
    pub(crate) used: AtomicUsize,
    /// Set when a connection has had to wait for this account.
    pub(crate) wanted: Mark,
}

impl Account {
    fn of_default(bytes: usize) -> Self {
        Account {
            lending_bytes: bytes.into(),
            limit: bytes.into(),
            ..Account::default()
        }
    }

    /// Gives it the size that an operator has set, of which nothing is lent.
    pub(crate) fn set(&self, bytes: Option<usize>) {
        if let Some(bytes) = bytes {
            self.lending_bytes.store(0, Relaxed);
            self.limit.store(bytes, Relaxed);
        }
    }

    /// Its limit if nothing is lent.
    pub(crate) fn size(&self) -> usize {
        (self.lending_bytes.load(Relaxed)).max(self.limit.load(Relaxed))
    }

    /// Whether more than so many eighths of it are used.
    #[inline]
    pub(crate) fn is_above(&self, eighths: usize) -> bool {
        self.used.load(Relaxed) > (self.limit.load(Relaxed) / 8).saturating_mul(eighths)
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
    bytes: usize,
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
    loans: Loans,
    connections: AtomicUsize,
    /// What connections beyond `max.connections` have borrowed.
    of_connections: AtomicUsize,
    /// What is lent leaves too little for the connections' unreported bytes, or did until lately.
    is_crowded: AtomicBool,
}

impl std::fmt::Debug for Memory {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Memory({})", self.bytes)
    }
}

impl Memory {
    /// The shares of a process that may use `bytes`.
    pub(crate) fn new(bytes: usize, config: &NetworkConfig) -> Self {
        let queued = (config.queued_max_request_bytes).unwrap_or(Budget::REQUESTS.within(bytes));
        let max_weight = config.max_weight(bytes);
        let received = Account::of_default(queued / 2);
        received.set(config.queued_max_request_bytes.map(|given| given / 2));
        Memory {
            bytes,
            received,
            frames: Pool::new(queued / 2),
            work: Pool::new(max_weight),
            max_weight,
            waiting: Account::of_default(Budget::WAITING.within(bytes)),
            responses: Account::of_default(Budget::RESPONSES.within(bytes)),
            being_read: (0..API_KEYS).map(|_| Mark::default()).collect(),
            drafts: Account::of_default(max_weight),
            has_large_draft: false.into(),
            loans: Loans::default(),
            connections: 0.into(),
            of_connections: 0.into(),
            is_crowded: false.into(),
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
            default if default >= i32::MAX as usize && has_tls => self.bytes / MEMORY_PER_HANDSHAKE,
            set => set,
        };
        limit.min(self.max_connections(config).div_ceil(2)).max(1)
    }

    /// `max.connections`, whose default follows the memory.
    pub(crate) fn max_connections(&self, config: &NetworkConfig) -> usize {
        match config.max_connections {
            default if default >= i32::MAX as usize => self.bytes / CONNECTION_BYTES,
            set => set,
        }
    }

    /// How many connections there may be now beyond [`max_connections`](Self::max_connections), if they have no TLS.
    pub(crate) fn borrowed_connections(&self, config: &NetworkConfig) -> usize {
        match config.max_connections {
            default if default >= i32::MAX as usize => {
                self.free_for(&self.of_connections) / BORROWED_CONNECTION_BYTES
            }
            _ => 0,
        }
    }

    /// Takes note of the number of connections. True if they have just become a crowd, so that each has to report again.
    pub(crate) fn on_connections(&self, count: usize, config: &NetworkConfig) -> bool {
        let own = self.max_connections(config);
        let beyond =
            count.saturating_sub(own) * usize::from(config.max_connections >= i32::MAX as usize);
        self.lend(&self.of_connections, beyond * BORROWED_CONNECTION_BYTES);
        self.connections.store(count, Relaxed);
        let was_crowded = self.is_crowded.load(Relaxed);
        // A number that hovers at the limit must not wake all connections again and again.
        let count = count + usize::from(was_crowded) * count / 7;
        let is_crowded =
            self.lent() > self.left_by_connections(count) || was_crowded && count > own;
        self.is_crowded.store(is_crowded, Relaxed);
        is_crowded && !was_crowded
    }

    /// The most that may be lent beside so many connections that do not report all they hold.
    fn left_by_connections(&self, count: usize) -> usize {
        self.bytes.saturating_sub(count * CONNECTION_BYTES) / 8 * 3
    }

    /// The most that a draft may take which cannot be divided. For a list, the state has left room.
    fn max_large_draft(&self, is_list: bool) -> usize {
        let most = if is_list {
            self.bytes / 2
        } else {
            (self.bytes / 8 * 3).saturating_sub(self.lent() / 2)
        };
        most.max(self.drafts.limit.load(Relaxed).saturating_mul(3))
    }

    /// How much of each kind a connection may hold without reporting it.
    #[inline]
    pub(crate) fn unreported_bytes(&self) -> usize {
        if self.is_crowded.load(Relaxed) {
            CROWDED_UNREPORTED_BYTES
        } else {
            UNREPORTED_BYTES
        }
    }
}

#[cfg(test)]
mod tests {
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
}
