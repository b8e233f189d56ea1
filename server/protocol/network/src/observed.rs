//! What a node observes of its clients, for the log, for `highwater doctor` and for failovers.
//!
//! A connection that produces or fetches passes a few milestones, each of them once. Afterwards a successful request
//! only tests a flag of its own session.

use std::sync::OnceLock;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use highwater_diagnosis::text::{clip, duration};
use highwater_diagnosis::{About, Attention, Client, Rejection, What};
use highwater_host::clock::{self, Instant};
use highwater_security::quotas::{Allowance, QuotaKind};
use highwater_wire::CloseReason;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;
use parking_lot::Mutex;

use crate::{ListenerKind, Proof, RequestContext, audit};

/// Events of one connection that are recorded in a second. One request can have a million refused entries.
const EVENTS_PER_SECOND: u32 = 500;

/// What a connection has been used for.
#[derive(Debug, Clone, Copy)]
pub struct History {
    /// When its handshakes ended: TLS, ApiVersions and SASL.
    pub ready_at: Instant,
    /// The time from then to its first other request.
    pub silence: Duration,
    /// Whether it has had a request for a leader or a coordinator.
    pub has_arrived: bool,
    pub has_written: bool,
    pub has_sought_coordinator: bool,
}

/// How far a connection has come.
#[derive(Debug, Default)]
pub(crate) struct Milestones {
    is_named: AtomicBool,
    ready_at: Mutex<Option<Instant>>,
    first_request_at: OnceLock<Instant>,
    has_sought_coordinator: AtomicBool,
    has_arrived: AtomicBool,
    first_topic: OnceLock<Box<str>>,
    has_written_more: AtomicBool,
    /// A second, and the events in it.
    spent: Mutex<(u64, u32)>,
}

impl Milestones {
    /// Those of a session that begins now. A login begins a new session.
    pub(crate) fn new() -> Self {
        Milestones {
            ready_at: Mutex::new(Some(clock::now())),
            ..Milestones::default()
        }
    }

    fn admits_event(&self, now_ms: u64) -> bool {
        let mut spent = self.spent.lock();
        if spent.0 != now_ms / 1000 {
            *spent = (now_ms / 1000, 0);
        }
        spent.1 = spent.1.saturating_add(1);
        spent.1 <= EVENTS_PER_SECOND
    }
}

impl RequestContext {
    pub fn client(&self) -> Client {
        Client {
            host: self.peer.ip().to_canonical().to_string(),
            user: clip(self.session.principal()),
            id: clip(self.client_id.as_deref().unwrap_or_default()),
        }
    }

    pub fn is_librdkafka(&self) -> bool {
        self.metrics.census().is_librdkafka(self.connection_id)
    }

    /// Whether the client is librdkafka, and not known to be older than this major and minor `version`.
    pub fn is_librdkafka_from(&self, version: (u32, u32)) -> bool {
        let own = self.metrics.census().librdkafka_version(self.connection_id);
        self.is_librdkafka() && own.is_none_or(|own| own >= version)
    }

    /// `None` until the first request after the handshakes.
    pub fn history(&self) -> Option<History> {
        let milestones = &self.session.milestones;
        let ready_at = (*milestones.ready_at.lock())?;
        Some(History {
            ready_at,
            silence: (milestones.first_request_at.get()?).saturating_duration_since(ready_at),
            has_arrived: milestones.has_arrived.load(Relaxed),
            has_written: milestones.first_topic.get().is_some(),
            has_sought_coordinator: milestones.has_sought_coordinator.load(Relaxed),
        })
    }

    /// Records an event of this client. `detail` must have no secret, and nothing of a record's content.
    pub fn record(&self, about: About, what: What, detail: &str) {
        self.occur(about, what, detail);
    }

    /// Records an event, and returns its count if a log line is due. What nodes ask of each other has its own logs.
    #[cold]
    fn occur(&self, about: About, what: What, detail: &str) -> Option<u64> {
        let is_client = match self.session.proof() {
            Proof::OwnNode => false,
            Proof::Forwarded { .. } => true,
            _ => self.listener.kind == ListenerKind::Broker && !self.session.is_follower(),
        };
        let census = self.metrics.census();
        if !is_client || !self.session.milestones.admits_event(census.now_ms()) {
            return None;
        }
        census.record((self.client(), about, what), detail, self.connection_id)
    }

    /// As [`count_error`](Self::count_error), with the resource and the reason for the log. The reason may be empty.
    pub fn refuse(&self, error: ResponseError, about: About, reason: &str) {
        let (api_key, code) = (self.api_key, error.code());
        self.refuse_as(What::Refused { api_key, code }, error, about, reason);
    }

    /// As [`refuse`](Self::refuse), for a refusal that has a kind of event of its own.
    pub fn refuse_as(&self, what: What, error: ResponseError, about: About, reason: &str) {
        self.count_quietly(error);
        if error == ResponseError::NotLeaderOrFollower {
            self.session.set_served(false);
        }
        let attention = Attention::of(self.api_key, error);
        let what = match attention {
            Attention::None => return,
            Attention::RecordIfLasting => What::KeepsFailing {
                api_key: self.api_key,
                code: error.code(),
            },
            Attention::Record | Attention::RecordAndLog => what,
        };
        // The reason of an administrative request may quote what takes more than Describe to see, such as a setting.
        // That against a new topic or partition quotes only the request.
        let creates = [ApiKey::CreateTopics as i16, ApiKey::CreatePartitions as i16];
        let is_kept =
            is_sent_to_advertised_address(self.api_key) || creates.contains(&self.api_key);
        let due = self.occur(about.clone(), what, if is_kept { reason } else { "" });
        if let (Attention::RecordAndLog, Some(count)) = (attention, due) {
            audit::request_refused(self, error, &about, reason, count);
        }
    }

    /// Records why the connection is of no use to its client.
    pub fn record_rejection(&self, why: Rejection, detail: &str) {
        let listener = self.listener.name.clone();
        self.record(About::default(), What::Rejected { listener, why }, detail);
    }

    /// Records that the broker closes the connection, where no other kind of [`Rejection`] says why.
    pub fn record_closing(&self, reason: CloseReason, detail: &str) {
        let reason = reason.as_str().to_owned();
        self.record_rejection(Rejection::Closed { reason }, detail);
    }

    /// To be called for each request, once its header is known.
    #[inline]
    pub fn on_request(&self) {
        if !self.session.milestones.has_arrived.load(Relaxed) {
            self.on_early_request();
        }
    }

    #[cold]
    fn on_early_request(&self) {
        if matches!(
            self.session.proof(),
            Proof::OwnNode | Proof::Forwarded { .. }
        ) {
            return;
        }
        let (milestones, census) = (&self.session.milestones, self.metrics.census());
        if !milestones.is_named.swap(true, Relaxed) {
            census.on_named(self.connection_id, self.client());
        }
        if self.api_key == ApiKey::ApiVersions as i16 {
            *milestones.ready_at.lock() = Some(clock::now());
        } else if milestones.first_request_at.set(clock::now()).is_ok() {
            self.session.limit_silence(None);
        }
        if self.api_key == ApiKey::FindCoordinator as i16 {
            milestones.has_sought_coordinator.store(true, Relaxed);
            self.record(About::default(), What::SoughtCoordinator, "");
        } else if is_sent_to_advertised_address(self.api_key) {
            milestones.has_arrived.store(true, Relaxed);
            census.on_arrived(self.connection_id);
        }
    }

    /// To be called for each batch that is appended.
    #[inline]
    pub fn on_written(&self, topic: &str, records: i64) {
        self.session.set_served(true);
        if !self.session.milestones.has_written_more.load(Relaxed) {
            self.on_early_write(topic, records);
        }
    }

    #[cold]
    fn on_early_write(&self, topic: &str, records: i64) {
        let milestones = &self.session.milestones;
        let is_first = milestones.first_topic.get().is_none();
        let about = About::topic(milestones.first_topic.get_or_init(|| topic.into()));
        if is_first {
            self.record(about.clone(), What::Wrote, "");
        }
        if !is_first || records > 1 {
            milestones.has_written_more.store(true, Relaxed);
            self.record(about, What::WroteMore, "");
        }
    }

    pub(crate) fn on_closed(&self) {
        let milestones = &self.session.milestones;
        if let Some(topic) = milestones.first_topic.get()
            && !milestones.has_written_more.load(Relaxed)
        {
            self.record(About::topic(topic), What::ClosedAfterOneRecord, "");
        }
    }

    /// The longest wait that one of `kinds` asks for, which is recorded.
    pub(crate) fn throttle_ms(&self, allowance: &Allowance, kinds: &[QuotaKind]) -> u32 {
        let throttle_ms = allowance.report(kinds);
        if throttle_ms > 0
            && let Some(kind) = (kinds.iter()).max_by_key(|kind| allowance.throttle_ms(**kind))
        {
            let quota = kind.key().to_owned();
            self.record(
                About::default(),
                What::Throttled { quota },
                &duration(throttle_ms.into()),
            );
        }
        throttle_ms
    }
}

/// Whether clients send this request to a leader or a coordinator, and never to any broker at hand.
fn is_sent_to_advertised_address(api_key: i16) -> bool {
    const APIS: &[ApiKey] = &[
        ApiKey::Produce,
        ApiKey::Fetch,
        ApiKey::ListOffsets,
        ApiKey::OffsetCommit,
        ApiKey::OffsetFetch,
        ApiKey::JoinGroup,
        ApiKey::SyncGroup,
        ApiKey::Heartbeat,
        ApiKey::TxnOffsetCommit,
        ApiKey::ConsumerGroupHeartbeat,
        ApiKey::ShareGroupHeartbeat,
        ApiKey::StreamsGroupHeartbeat,
        ApiKey::ShareFetch,
        ApiKey::EndTxn,
        ApiKey::DescribeGroups,
        ApiKey::ConsumerGroupDescribe,
        ApiKey::ShareGroupDescribe,
        ApiKey::DescribeTransactions,
        ApiKey::DescribeProducers,
    ];
    APIS.iter().any(|api| *api as i16 == api_key)
}
