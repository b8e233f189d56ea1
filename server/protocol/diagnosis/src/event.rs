//! What a broker has seen a client do.

use std::fmt;

use highwater_wire::kafka_names::error_name;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;
use serde::{Deserialize, Serialize};

use crate::groups::GroupEvent;
use crate::text::{api_name, clip, quoted};

/// For so long an event is a problem, unless a report shows that its cause has gone.
pub const RECENT_MS: u64 = 60_000;
/// For so long an event is remembered.
pub const KEPT_MS: u64 = 15 * 60_000;
/// What goes on for so long is no failover, rebalance or brief series of retries.
pub const LASTING_MS: u64 = 30_000;
/// The principal of a client that has not logged in.
pub(crate) const ANONYMOUS: &str = "User:ANONYMOUS";

/// A client, as far as brokers can tell clients apart. It stays the same when it reconnects or restarts.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Client {
    /// The IP address.
    pub host: String,
    /// The principal, such as `User:alice`.
    pub user: String,
    /// `client.id`; empty if the client has sent none.
    pub id: String,
}

impl Client {
    /// The end of the client id with which `produce` and `consume` look for schemas.
    pub const SCHEMA_READER: &str = "schema-reader";

    /// What stays the same when an application creates the client again. Libraries count: `producer-1`, `producer-2`.
    pub fn family(&self) -> [&str; 3] {
        let stem = self.id.trim_end_matches(|each: char| each.is_ascii_digit());
        let id = if stem.ends_with("producer-") {
            stem
        } else {
            &self.id
        };
        [&self.host, &self.user, id]
    }
}

impl fmt::Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.id.as_str() {
            _ if self.is_masked() => return write!(f, "a client"),
            "" => write!(f, "a client")?,
            id => write!(f, "client {}", quoted(id))?,
        }
        if !["", ANONYMOUS].contains(&self.user.as_str()) {
            write!(f, " ({})", self.user)?;
        }
        write!(f, " at {}", self.host)
    }
}

/// The advertised address of a broker.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Address {
    host: String,
    port: i32,
}

impl Address {
    pub fn new(host: &str, port: i32) -> Self {
        Self {
            host: clip(host),
            port,
        }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

/// The resources that an event or a finding concerns. The default is none.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct About {
    pub group: Option<String>,
    pub topic: Option<String>,
    pub transactional_id: Option<String>,
}

impl About {
    pub fn group(name: &str) -> Self {
        Self {
            group: Some(clip(name)),
            ..Self::default()
        }
    }

    pub fn topic(name: &str) -> Self {
        Self::default().and_topic(name)
    }

    pub fn transactional_id(name: &str) -> Self {
        Self {
            transactional_id: Some(clip(name)),
            ..Self::default()
        }
    }

    #[must_use]
    pub fn and_topic(mut self, name: &str) -> Self {
        self.topic = Some(clip(name));
        self
    }

    /// The kind and the name of each resource.
    pub fn resources(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let all = [
            ("topic", &self.topic),
            ("group", &self.group),
            ("transactional id", &self.transactional_id),
        ];
        (all.into_iter()).filter_map(|(kind, name)| Some((kind, name.as_deref()?)))
    }
}

impl fmt::Display for About {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.resources().next() {
            Some((kind, name)) => write!(f, "{kind} {}", quoted(name)),
            None => write!(f, "the cluster"),
        }
    }
}

/// The kind of an event. Equal kinds are counted together, so what varies belongs in [`Event::detail`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum What {
    Group(GroupEvent),
    /// A request, or an entry of it, was answered with an error code.
    Refused {
        api_key: i16,
        code: i16,
    },
    /// The client has been getting this error for [`LASTING_MS`] without a pause, and still is.
    KeepsFailing {
        api_key: i16,
        code: i16,
    },
    /// A batch was refused for a setting of its topic.
    BadBatch(Limit),
    Denied(Denial),
    /// With the quota's key. The detail is the wait.
    Throttled {
        quota: String,
    },
    Rejected {
        listener: String,
        why: Rejection,
    },
    LoggedIn,
    /// The client has asked for a topic or a coordinator, and was sent to this broker. The detail is its address.
    Directed {
        broker: i32,
        is_coordinator: bool,
        listener: String,
        /// Only for the broker that has recorded the event. Readers of a report use the detail.
        #[serde(skip)]
        address: Address,
    },
    /// The client has asked only for the brokers. The detail is the address of one.
    Bootstrapped {
        listener: String,
    },
    SoughtCoordinator,
    /// The client has asked where the partitions of an existing topic are.
    SoughtTopic,
    /// The client has asked for a missing topic, which the broker then creates.
    AutoCreated,
    /// A new transactional producer has started.
    TookTransactionalId,
    /// A connection has written its first record.
    Wrote,
    /// A connection has written its second record.
    WroteMore,
    ClosedAfterOneRecord,
}

/// What a topic demands of batches, with the values of its settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Limit {
    Size { max_bytes: usize },
    Key,
    Timestamp { before_ms: i64, after_ms: i64 },
}

/// An operation that the ACLs did not allow on the event's resource, or else on the cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Denial {
    pub api_key: i16,
    /// As `highwater acls --operation` takes it.
    pub operation: String,
    /// An ACL denies it, so it is no use adding one that allows it.
    pub is_explicit: bool,
}

/// What was wrong with a connection. The flags describe the listener.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Rejection {
    Plaintext {
        has_sasl: bool,
    },
    Tls {
        has_sasl: bool,
    },
    Handshake,
    /// The detail has the enabled mechanisms.
    NoLogin {
        has_tls: bool,
    },
    NeedlessLogin,
    Mechanism {
        enabled: String,
    },
    Credentials {
        mechanism: String,
        user: Option<String>,
    },
    OldRequest {
        api_key: i16,
        version: i16,
        min_version: i16,
    },
    LargeRequest,
    /// Any other connection that the broker has closed with a log line. The reason is a `CloseReason`'s name.
    Closed {
        reason: String,
    },
}

impl What {
    /// Whether healthy clients do this too.
    pub(crate) fn is_routine(&self) -> bool {
        matches!(
            self,
            Self::LoggedIn
                | Self::Group(
                    GroupEvent::NoOffset
                        | GroupEvent::UnstableOffset
                        | GroupEvent::CommitsAlone { .. }
                )
                | Self::Directed { .. }
                | Self::Bootstrapped { .. }
                | Self::AutoCreated
                | Self::SoughtCoordinator
                | Self::SoughtTopic
                | Self::TookTransactionalId
                | Self::Wrote
                | Self::WroteMore
                | Self::ClosedAfterOneRecord
        )
    }

    /// The API and the error of [`What::Refused`].
    pub fn refusal(&self) -> Option<(ApiKey, ResponseError)> {
        let Self::Refused { api_key, code } = *self else {
            return None;
        };
        (ApiKey::try_from(api_key).ok()).zip(ResponseError::try_from_code(code))
    }

    /// The error that the client got, such as `Produce: MESSAGE_TOO_LARGE`.
    pub fn error(&self) -> Option<String> {
        let of_produce = |error: ResponseError| (ApiKey::Produce as i16, error.code());
        let (api_key, code) = match *self {
            Self::Refused { api_key, code } | Self::KeepsFailing { api_key, code } => {
                (api_key, code)
            }
            Self::BadBatch(Limit::Size { .. }) => of_produce(ResponseError::MessageTooLarge),
            Self::BadBatch(Limit::Key) => of_produce(ResponseError::InvalidRecord),
            Self::BadBatch(Limit::Timestamp { .. }) => of_produce(ResponseError::InvalidTimestamp),
            Self::Rejected {
                why: Rejection::OldRequest { api_key, .. },
                ..
            } => (api_key, ResponseError::UnsupportedVersion.code()),
            _ => return None,
        };
        Some(format!("{}: {}", api_name(api_key), error_name(code)?))
    }
}

/// All recent occurrences of one kind, for one client and resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// `None` if the caller may not know who it is.
    pub client: Option<Client>,
    pub about: About,
    pub what: What,
    /// The reason of the last occurrence; may be empty. Never a secret or the content of a record.
    pub detail: String,
    /// The occurrences since the last pause of [`RECENT_MS`].
    pub count: u64,
    /// How long ago the first of them was.
    pub first_age_ms: u64,
    /// How long ago the last of them was.
    pub age_ms: u64,
    /// Whether the connection of the last occurrence is still open.
    pub is_connected: bool,
}

impl Event {
    /// Whether a tool was refused while it looked for schemas. Most clusters have none, and the tool tells its user if
    /// that matters.
    pub fn is_schema_probe(&self) -> bool {
        matches!(self.what, What::Denied(_) | What::Refused { .. })
            && (self.client.as_ref()).is_some_and(|it| it.id.ends_with(Client::SCHEMA_READER))
    }

    /// The client, for the line "Who" of a finding.
    pub fn who(&self) -> String {
        (self.client.as_ref()).map_or_else(|| "a client".to_owned(), Client::to_string)
    }
}
