//! Who is at the other end of a connection.

use std::any::Any;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::OnceLock;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::task::Poll;
use std::time::Duration;

use highwater_host::clock;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::observed::Milestones;
use crate::{EarlyAnswers, StopFlag};

/// The principal of a client that has not proved who it is.
pub const ANONYMOUS: &str = "User:ANONYMOUS";

/// How a client has proved who it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Proof {
    /// Not at all: plain text, or TLS without a certificate of the client.
    None,
    /// By its certificate.
    Certificate,
    /// By a SASL login other than with a delegation token.
    Sasl,
    /// By a delegation token; the principal is the token's owner.
    DelegationToken,
    /// It is this node, which asks its own controller without a socket.
    OwnNode,
    /// The client has logged in to the broker that forwards its request.
    Forwarded {
        /// Whether with a delegation token.
        by_token: bool,
    },
}

/// What all requests of a connection share.
#[derive(Debug)]
pub struct Session {
    principal: String,
    proof: Proof,
    is_muted: AtomicBool,
    muted_until: Mutex<Option<Instant>>,
    /// The size last given to `parks`; 0 if there is none.
    parked_bytes: AtomicUsize,
    /// Whether its latest Fetch was a follower's.
    is_follower: AtomicBool,
    follower_answered_ms: Mutex<Option<i64>>,
    /// Neither is set before the first write or fetch.
    is_served: AtomicBool,
    is_unserved: AtomicBool,
    /// 0 is none.
    silence_limit_ms: AtomicU64,
    fetch_state: OnceLock<Box<dyn Any + Send + Sync>>,
    group: AtomicU64,
    produce_state: OnceLock<Box<dyn Any + Send + Sync>>,
    closed: StopFlag,
    is_hurried: AtomicBool,
    early_answers: EarlyAnswers,
    pub(crate) milestones: Milestones,
}

impl Session {
    /// The session of `principal`, which has its type: `User:alice`.
    pub fn new(principal: impl Into<String>, proof: Proof) -> Self {
        Session {
            principal: principal.into(),
            proof,
            is_muted: AtomicBool::new(false),
            muted_until: Mutex::new(None),
            parked_bytes: AtomicUsize::new(0),
            is_follower: AtomicBool::new(false),
            follower_answered_ms: Mutex::default(),
            is_served: AtomicBool::new(false),
            is_unserved: AtomicBool::new(false),
            silence_limit_ms: AtomicU64::new(0),
            fetch_state: OnceLock::new(),
            group: AtomicU64::new(0),
            produce_state: OnceLock::new(),
            closed: StopFlag::default(),
            is_hurried: AtomicBool::new(false),
            early_answers: EarlyAnswers::default(),
            milestones: Milestones::new(),
        }
    }

    /// The session of a client that has proved nothing.
    pub fn anonymous() -> Self {
        Self::new(ANONYMOUS, Proof::None)
    }

    /// The principal with its type: `User:alice`.
    pub fn principal(&self) -> &str {
        &self.principal
    }

    /// The principal without its type.
    pub fn user(&self) -> &str {
        let (_, name) = self.principal.split_once(':').unwrap_or_default();
        name
    }

    /// How the client has proved it.
    pub fn proof(&self) -> Proof {
        self.proof
    }

    /// Has the connection handle no further request for so long (KIP-219).
    #[inline]
    pub fn mute(&self, throttle_ms: u32) {
        if throttle_ms > 0 {
            let until = clock::now() + Duration::from_millis(throttle_ms.into());
            let mut muted_until = self.muted_until.lock();
            *muted_until = muted_until.max(Some(until));
            self.is_muted.store(true, Release);
        }
    }

    /// The end of what [`mute`](Self::mute) has asked for since the last call.
    #[inline]
    pub(crate) fn take_mute(&self) -> Option<Instant> {
        if !self.is_muted.load(Acquire) {
            return None;
        }
        let mut muted_until = self.muted_until.lock();
        self.is_muted.store(false, Release);
        muted_until.take()
    }

    /// Says what the request that is being parked keeps in memory. That counts in place of its frame and its weight.
    /// A running handler may say it before each wait; that counts if it is more.
    #[inline]
    pub fn parks(&self, bytes: usize) {
        self.parked_bytes.store(bytes.max(1), Relaxed);
    }

    /// What [`parks`](Self::parks) has said since the last call.
    pub(crate) fn take_parked_bytes(&self) -> Option<usize> {
        Some(self.parked_bytes.swap(0, Relaxed)).filter(|bytes| *bytes > 0)
    }

    /// Says whether the Fetch that is being handled is counted as a follower's or as a consumer's.
    #[inline]
    pub fn fetches_as_follower(&self, is_follower: bool) {
        self.is_follower.store(is_follower, Relaxed);
    }

    pub(crate) fn is_follower(&self) -> bool {
        self.is_follower.load(Relaxed)
    }

    /// When the latest Fetch was answered, if it was a follower's, by the clock of the replicas.
    #[inline]
    pub fn follower_answered_ms(&self) -> &Mutex<Option<i64>> {
        &self.follower_answered_ms
    }

    /// Says whether the latest write or fetch was of use to the client, which then has no reason to try another broker.
    #[inline]
    pub fn set_served(&self, is_served: bool) {
        self.is_served.store(is_served, Relaxed);
        self.is_unserved.store(!is_served, Relaxed);
    }

    pub(crate) fn is_unserved(&self) -> bool {
        self.is_unserved.load(Relaxed)
    }

    pub(crate) fn is_served(&self) -> bool {
        self.is_served.load(Relaxed)
    }

    /// Has the connection closed if the client is silent for so long after a response. `None` ends that, and so does
    /// the connection's first request after its handshakes.
    pub fn limit_silence(&self, limit: Option<Duration>) {
        let limit_ms = limit.map_or(0, |limit| limit.as_millis() as u64);
        self.silence_limit_ms.store(limit_ms, Relaxed);
    }

    #[inline]
    pub(crate) fn silence_limit(&self) -> Option<Duration> {
        let limit_ms = self.silence_limit_ms.load(Relaxed);
        (limit_ms > 0).then(|| Duration::from_millis(limit_ms))
    }

    /// Where the handlers of Fetch and ListOffsets keep what a consumer's connection has met.
    #[inline]
    pub fn fetch_state(&self) -> &OnceLock<Box<dyn Any + Send + Sync>> {
        &self.fetch_state
    }

    /// The hash of the group of which this connection's client was last a member; 0 is none.
    pub fn group(&self) -> &AtomicU64 {
        &self.group
    }

    /// Where the handler of Produce keeps what one request of the connection means for the next.
    #[inline]
    pub fn produce_state(&self) -> &OnceLock<Box<dyn Any + Send + Sync>> {
        &self.produce_state
    }

    /// Set when the connection ends, or the client has closed its side. Responses are still sent. But a killed client
    /// looks the same, so no response may hand over what would be lost with it, such as acquired records.
    pub fn closed(&self) -> &StopFlag {
        &self.closed
    }

    #[inline]
    pub fn early_answers(&self) -> &EarlyAnswers {
        &self.early_answers
    }

    pub(crate) fn hurry(&self, is_hurried: bool) {
        self.is_hurried.store(is_hurried, Relaxed);
    }

    /// Waits for `future`, for a parked request that may be answered at any time. `None` when the client has gone, a
    /// follower has sent another request behind it, or the broker needs the request's memory. A consumer would then ask
    /// again at once, so its connection rests a little.
    pub async fn long_poll<F: Future>(&self, future: F) -> Option<F::Output> {
        const REST_MS: u32 = 100;
        let mut future = pin!(future);
        let unless_hurried = poll_fn(|cx| match future.as_mut().poll(cx) {
            Poll::Pending if self.is_hurried.load(Relaxed) => {
                self.mute(if self.is_follower() { 0 } else { REST_MS });
                Poll::Ready(None)
            }
            polled => polled.map(Some),
        });
        self.closed.until_set(unless_hurried).await?
    }

    /// Whether the client has logged in with a delegation token, here or at the broker that forwards.
    pub fn is_by_token(&self) -> bool {
        matches!(
            self.proof,
            Proof::DelegationToken | Proof::Forwarded { by_token: true }
        )
    }
}
