//! What the network layer counts. Plain atomics: counting a request looks nothing up and takes no lock.

use std::sync::OnceLock;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicI64, AtomicU64};
use std::time::Duration;

use highwater_host::clock;
use highwater_wire::{API_KEYS, CloseReason};
use kafka_protocol::messages::ApiKey;

use crate::census::Census;
use crate::memory::{Memory, Shortage};
use crate::response_queue::RequestStamp;

/// Error codes from -1 to 255 have a counter each.
const ERROR_CODES: usize = 257;

/// Powers of two of a microsecond that request times are counted in; the last takes everything above half a minute.
pub const TIME_BUCKETS: usize = 26;

#[derive(Debug, Default)]
pub struct ApiCounters {
    /// Requests taken in.
    pub requests: AtomicU64,
    /// Microseconds from a request's arrival to its response being handed to the socket, summed up.
    pub total_time_us: AtomicU64,
    /// How many requests took less than 2^i microseconds and at least half of that.
    pub time_buckets: [AtomicU64; TIME_BUCKETS],
}

impl ApiCounters {
    fn add_time(&self, time: Duration) {
        let time_us = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        let bucket = (u64::BITS - time_us.leading_zeros()) as usize;
        self.total_time_us.fetch_add(time_us, Relaxed);
        self.time_buckets[bucket.min(TIME_BUCKETS - 1)].fetch_add(1, Relaxed);
    }
}

/// The two parts of the time of requests.
#[derive(Debug, Default)]
pub struct Stages {
    /// From a request's arrival until its handler has returned or has begun to wait.
    pub local: ApiCounters,
    /// From then until its response is handed to the socket.
    pub remote: ApiCounters,
}

/// What the network layer counts, by api key, error code and refusal reason.
#[derive(Debug)]
pub struct NetworkMetrics {
    apis: Box<[ApiCounters]>,
    /// The fetches that were answered: those of consumers, then those of followers.
    fetches: [ApiCounters; 2],
    /// By api key, and then for the two of `fetches`. Only once somebody wants them.
    stages: OnceLock<Box<[Stages]>>,
    census: Census,
    /// By api key, then by error code plus one; a row is made at its first error.
    errors: Box<[OnceLock<Box<[AtomicU64]>>]>,
    refused: [AtomicU64; CloseReason::ALL.len()],
    /// Bytes received in frames, length prefixes included.
    pub bytes_in: AtomicU64,
    /// Bytes of responses handed to the sockets.
    pub bytes_out: AtomicU64,
    /// Connections that are open now.
    pub connections: AtomicI64,
    pub connections_accepted: AtomicU64,
    /// Connections that have got through TLS or SASL; renewals count too.
    pub logins: AtomicU64,
    pub logins_failed: AtomicU64,
    /// Times that a listener paused for `max.connection.creation.rate`.
    pub accept_pauses: AtomicU64,
    /// Requests that had to wait for memory.
    pub memory_waits: AtomicU64,
    pub(crate) shortages: [AtomicU64; Shortage::NAMES.len()],
    /// The memory of the node's socket server. Handlers reach it through the metrics.
    pub(crate) memory: OnceLock<std::sync::Arc<Memory>>,
}

impl Default for NetworkMetrics {
    fn default() -> Self {
        NetworkMetrics {
            apis: (0..API_KEYS).map(|_| ApiCounters::default()).collect(),
            fetches: Default::default(),
            stages: OnceLock::new(),
            census: Census::default(),
            errors: (0..API_KEYS).map(|_| OnceLock::new()).collect(),
            refused: Default::default(),
            bytes_in: AtomicU64::new(0),
            bytes_out: AtomicU64::new(0),
            connections: AtomicI64::new(0),
            connections_accepted: AtomicU64::new(0),
            logins: AtomicU64::new(0),
            logins_failed: AtomicU64::new(0),
            accept_pauses: AtomicU64::new(0),
            memory_waits: AtomicU64::new(0),
            shortages: Default::default(),
            memory: OnceLock::new(),
        }
    }
}

impl NetworkMetrics {
    /// The counters of an api key; `None` outside the table's range.
    pub fn api(&self, api_key: i16) -> Option<&ApiCounters> {
        self.apis.get(usize::try_from(api_key).ok()?)
    }

    pub fn count_request(&self, api_key: i16) {
        if let Some(api) = self.api(api_key) {
            api.requests.fetch_add(1, Relaxed);
        }
    }

    /// Records how long a request of `api_key` took, from its arrival to its response being handed to the socket.
    pub fn record_request_time(&self, api_key: i16, time: Duration) {
        if let Some(api) = self.api(api_key) {
            api.add_time(time);
        }
    }

    /// Records the times of a request whose response is handed to the socket now, or that has none.
    pub(crate) fn on_answered(&self, stamp: &RequestStamp) {
        let now = clock::now();
        let time = now.saturating_duration_since(stamp.received_at);
        self.record_request_time(stamp.api_key, time);
        let is_fetch = stamp.api_key == ApiKey::Fetch as i16;
        if is_fetch {
            let fetches = self.fetches(stamp.is_of_follower);
            fetches.requests.fetch_add(1, Relaxed);
            fetches.add_time(time);
        }
        if let Some(handled_at) = stamp.handled_at {
            let remote = now.saturating_duration_since(handled_at);
            let of_fetch = self.fetch_stages(stamp.is_of_follower).filter(|_| is_fetch);
            for stages in self.stages(stamp.api_key).into_iter().chain(of_fetch) {
                stages.local.add_time(time.saturating_sub(remote));
                stages.remote.add_time(remote);
            }
        }
    }

    /// The fetches of followers, or of consumers, that were answered.
    pub fn fetches(&self, of_followers: bool) -> &ApiCounters {
        &self.fetches[usize::from(of_followers)]
    }

    /// Times the [`Stages`] of requests from now on, which costs each another look at the clock.
    pub fn begin_timing_stages(&self) {
        let rows = API_KEYS + self.fetches.len();
        self.stages
            .get_or_init(|| (0..rows).map(|_| Stages::default()).collect());
    }

    pub(crate) fn times_stages(&self) -> bool {
        self.stages.get().is_some()
    }

    /// The stages of the requests of an api key, if they are timed.
    pub fn stages(&self, api_key: i16) -> Option<&Stages> {
        self.stages.get()?[..API_KEYS].get(usize::try_from(api_key).ok()?)
    }

    /// The stages of [`fetches`](Self::fetches), if they are timed.
    pub fn fetch_stages(&self, of_followers: bool) -> Option<&Stages> {
        self.stages.get()?.get(API_KEYS + usize::from(of_followers))
    }

    /// The connections by listener and client software.
    pub fn census(&self) -> &Census {
        &self.census
    }

    /// Counts one error code in a response of `api_key`.
    pub fn count_error(&self, api_key: i16, error_code: i16) {
        let row = usize::try_from(api_key)
            .ok()
            .and_then(|key| self.errors.get(key));
        let column = usize::try_from(i32::from(error_code) + 1)
            .ok()
            .filter(|c| *c < ERROR_CODES);
        if let (Some(row), Some(column)) = (row, column) {
            let row = row.get_or_init(|| (0..ERROR_CODES).map(|_| AtomicU64::new(0)).collect());
            row[column].fetch_add(1, Relaxed);
        }
    }

    /// Every (api key, error code, count) that was counted at least once.
    pub fn errors(&self) -> impl Iterator<Item = (i16, i16, u64)> {
        self.errors.iter().zip(0_i16..).flat_map(|(row, api_key)| {
            let counts = row.get().map_or(&[][..], |counts| counts);
            counts
                .iter()
                .zip(-1_i16..)
                .filter_map(move |(count, error_code)| {
                    let count = count.load(Relaxed);
                    (count > 0).then_some((api_key, error_code, count))
                })
        })
    }

    /// Counts a connection that the broker ended.
    pub fn count_refused(&self, reason: CloseReason) {
        self.refused[reason as usize].fetch_add(1, Relaxed);
    }

    /// How much of their budgets requests and responses use.
    pub fn memory_usage(&self) -> impl Iterator<Item = highwater_host::memory::Usage> {
        self.memory.get().into_iter().flat_map(|it| it.usage())
    }

    /// How many connections the broker ended for the sake of its memory, by the name of the reason.
    pub fn refused_for_memory(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let counts = self.shortages.iter().map(|count| count.load(Relaxed));
        Shortage::NAMES.into_iter().zip(counts)
    }

    /// How many connections the broker ended for `reason`.
    pub fn refused(&self, reason: CloseReason) -> u64 {
        self.refused[reason as usize].load(Relaxed)
    }
}
