//! What a user is told.

use highwater_diagnosis::{About, RECENT_MS};
use serde::Serialize;

use crate::groups::GroupCause;
use crate::words::ago;

/// How sure a rule is that something is wrong. Users see two severities, `problem` and `note`; the last two kinds
/// are notes that do not even [count](Self::counts).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum Severity {
    /// No healthy application looks like this.
    #[serde(rename = "problem")]
    Problem,
    /// It has an effect that is often unwanted, and a broker cannot tell whether it is meant.
    #[serde(rename = "note")]
    Note,
    /// It was one of these two, and has neither recurred nor been seen to be corrected.
    #[serde(rename = "note")]
    Past,
    /// It has happened, and a broker cannot tell whether it matters. It is stated without a guess or advice.
    #[serde(rename = "note")]
    Fact,
}

impl Severity {
    /// Whether it is a finding, and not a mere remark.
    pub fn counts(self) -> bool {
        self <= Self::Note
    }

    /// The severity of what was last observed `age_ms` ago.
    pub(crate) fn until(self, age_ms: u64) -> Self {
        if age_ms > RECENT_MS {
            self.max(Self::Past)
        } else {
            self
        }
    }
}

/// What the user sees.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Symptom {
    NoConnection,
    WritesFail,
    NoRecords,
    Rebalances,
    RequestsFail,
}

/// Why. In JSON it is one word, such as `too_large`, on which scripts rely.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    NoController,
    NoLeader,
    UnknownTopic,
    MisspeltTopic,
    MissingAcl,
    TooLarge,
    NoKey,
    BadTimestamp,
    TooFewReplicas,
    FencedProducers,
    Quota,
    ProducerPerRecord,
    /// Any other refusal of a producer that a retry cannot cure.
    RefusedWrite,
    PlaintextToTls,
    TlsToPlaintext,
    TlsHandshake,
    WrongMechanism,
    WrongPassword,
    OldRequest,
    NeverArrives,
    /// Any other connection that a broker closes.
    ClosedConnection,
    TopicNotCreated,
    TransactionTimeout,
    ExpiredTimestamp,
    WaitsForBytes,
    /// Any other error that lasts, or that no retry can end.
    RefusedRequest,
    #[serde(untagged)]
    Group(GroupCause),
}

impl Cause {
    /// Whether the cluster is at fault, and no client.
    pub fn is_outage(self) -> bool {
        matches!(
            self,
            Self::NoController | Self::NoLeader | Self::TooFewReplicas
        )
    }

    /// A few words that reveal nothing of the client.
    pub fn title(self) -> &'static str {
        match self {
            Self::NoController => "Brokers have no active controller",
            Self::NoLeader => "Partitions have no leader",
            Self::UnknownTopic => "A client asks for a topic that does not exist",
            Self::MisspeltTopic => "A topic was probably created by a misspelling",
            Self::MissingAcl => "A client lacks an ACL",
            Self::TooLarge => "Writes are too large",
            Self::NoKey => "Records for a compacted topic have no key",
            Self::BadTimestamp => "Records have a bad timestamp",
            Self::TooFewReplicas => "Too few replicas are in sync",
            Self::FencedProducers => "A producer is fenced",
            Self::Quota => "A quota throttles a client",
            Self::ProducerPerRecord => "A client connects again for every record",
            Self::RefusedWrite => "Writes are refused",
            Self::PlaintextToTls => "A client sends plaintext to a TLS listener",
            Self::TlsToPlaintext => "A client uses TLS on a plaintext listener",
            Self::TlsHandshake => "A TLS handshake fails",
            Self::WrongMechanism => "A client's SASL settings do not fit the listener",
            Self::WrongPassword => "A login fails",
            Self::OldRequest => "A client's requests are too old",
            Self::NeverArrives => "A client gets metadata and never arrives",
            Self::ClosedConnection => "A broker closes a client's connections",
            Self::TopicNotCreated => "A topic cannot be created",
            Self::TransactionTimeout => "Transactions time out",
            Self::ExpiredTimestamp => "Records are older than the topic's retention",
            Self::WaitsForBytes => "A consumer waits for more bytes",
            Self::RefusedRequest => "A request is refused",
            Self::Group(cause) => cause.title(),
        }
    }
}

/// One conclusion. Those of [`examine`](crate::examine) have no control characters in `who`, `observed` and `change`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Finding {
    pub severity: Severity,
    pub symptom: Symptom,
    pub cause: Cause,
    #[serde(flatten)]
    pub about: About,
    /// Such as `client "billing" at 10.0.0.7`.
    pub who: String,
    /// Whole sentences. A cause that is inferred says "probably".
    pub observed: String,
    /// Whole sentences, with the name of the setting.
    pub change: String,
    /// How long ago it was last observed; 0 for what is true now.
    pub age_ms: u64,
}

impl Finding {
    #[must_use]
    pub(crate) fn with(self, severity: Severity) -> Self {
        Self { severity, ..self }
    }

    /// Adds the likely cause, unless this is a mere fact.
    #[must_use]
    pub(crate) fn because(mut self, guess: &str) -> Self {
        if self.severity != Severity::Fact {
            self.observed = format!("{} {guess}", self.observed);
        }
        self
    }

    /// All but the title, in one line.
    pub fn sentence(&self) -> String {
        let (who, observed, change) = (&self.who, &self.observed, &self.change);
        let opening = match self.severity {
            Severity::Problem => "Problem".to_owned(),
            Severity::Note => "Note".to_owned(),
            Severity::Past => format!("Last seen {}", ago(self.age_ms)),
            Severity::Fact => return format!("Seen {}, {who}: {observed}", ago(self.age_ms)),
        };
        format!("{opening}, {who}: {observed} {change}")
    }
}
