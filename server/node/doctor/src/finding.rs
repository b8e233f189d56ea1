//! What a user is told.

use std::collections::BTreeSet;

use highwater_diagnosis::text::printable;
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
    SlowDisk,
    ReplicaCannotAppend,
    ReplicaDamaged,
    CompactionFails,
    ReplicaBehind,
    BrokerAway,
    DiskAlmostFull,
    DiskRepaired,
    /// Syncs that are noticeable, but not those of a [slow disk](Self::SlowDisk).
    SlowSyncs,
    CertificateExpiry,
    MissingListener,
    SeveralClusters,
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
        self.is_wear()
            || matches!(
                self,
                Self::NoController | Self::NoLeader | Self::TooFewReplicas
            )
    }

    /// Whether it is a fault of replicas that clients may not notice yet.
    pub fn is_wear(self) -> bool {
        matches!(
            self,
            Self::SlowDisk
                | Self::ReplicaCannotAppend
                | Self::ReplicaDamaged
                | Self::CompactionFails
                | Self::ReplicaBehind
                | Self::BrokerAway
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
            Self::SlowDisk => "A disk is slow",
            Self::ReplicaCannotAppend => "A replica cannot append",
            Self::ReplicaDamaged => "A replica has damaged batches",
            Self::CompactionFails => "A replica cannot be compacted",
            Self::ReplicaBehind => "A replica stays behind",
            Self::BrokerAway => "A broker stays away",
            Self::DiskAlmostFull => "A disk is almost full",
            Self::DiskRepaired => "A disk has had damaged data",
            Self::SlowSyncs => "A disk syncs slowly",
            Self::CertificateExpiry => "A certificate ends",
            Self::MissingListener => "A broker lacks a listener that others have",
            Self::SeveralClusters => "The bootstrap addresses lead to different clusters",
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
    #[serde(skip)]
    pub parts: Parts,
}

/// The sentences of `observed` and `change`, if the finding shares some with others of its cause.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Parts(Vec<(Part, String)>);

/// The kind of a sentence, in the order in which they are told.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Part {
    Subject,
    Reason,
    Effect,
    /// This and the following are the change.
    Remedy,
    Throttle,
    ThrottleCommand,
    GiveUp,
    GiveUpCommand,
    Election,
    ElectionCommand,
}

/// `findings` for people: those of the cluster that have one cause become one, with each sentence once and on its own line.
pub fn by_cause(findings: &[Finding]) -> Vec<Finding> {
    let mut merged: Vec<Finding> = Vec::new();
    for finding in findings {
        let is_alike = |other: &&mut Finding| {
            (other.cause, other.severity) == (finding.cause, finding.severity)
                && !other.parts.0.is_empty()
                && !finding.parts.0.is_empty()
        };
        let Some(first) = merged.iter_mut().find(is_alike) else {
            merged.push(finding.clone());
            continue;
        };
        first.parts.0.extend_from_slice(&finding.parts.0);
        first.age_ms = first.age_ms.min(finding.age_ms);
        if first.about != finding.about {
            first.about = About::default();
        }
        if first.who.lines().all(|who| who != finding.who) {
            first.who = format!("{}\n{}", first.who, finding.who);
        }
    }
    for finding in merged
        .iter_mut()
        .filter(|finding| !finding.parts.0.is_empty())
    {
        finding.join_parts("\n");
    }
    merged
}

impl Finding {
    /// A problem that is true now.
    pub(crate) fn of_parts(
        symptom: Symptom,
        cause: Cause,
        about: About,
        who: String,
        parts: Vec<(Part, String)>,
    ) -> Self {
        let mut finding = Self {
            severity: Severity::Problem,
            symptom,
            cause,
            about,
            who,
            observed: String::new(),
            change: String::new(),
            age_ms: 0,
            parts: Parts::default(),
        };
        finding.add_parts(parts);
        finding
    }

    /// Writes `observed` and `change` anew, from all parts.
    pub(crate) fn add_parts(&mut self, parts: Vec<(Part, String)>) {
        let parts = parts
            .into_iter()
            .map(|(part, text)| (part, printable(&text).into_owned()));
        self.parts.0.extend(parts);
        self.join_parts(" ");
    }

    fn join_parts(&mut self, separator: &str) {
        let mut seen = BTreeSet::new();
        let Parts(parts) = &mut self.parts;
        parts.retain(|part| seen.insert(part.clone()));
        parts.sort_by_key(|(part, _)| *part);
        let (observed, change) =
            parts.split_at(parts.partition_point(|(part, _)| *part < Part::Remedy));
        let join = |parts: &[(Part, String)]| {
            Vec::from_iter(parts.iter().map(|(_, text)| text.as_str())).join(separator)
        };
        (self.observed, self.change) = (join(observed), join(change));
    }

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
