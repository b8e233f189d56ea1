//! Request faults, which fail, delay or disconnect individual requests, and the log of recent requests.
//!
//! Faults are injected by a separate handler in front of the broker's (`interceptor`). A broker that is started
//! normally has no such handler, and so has no call that could break it. Unlike a proxy, the handler sees requests
//! after TLS decryption.
//!
//! The handler decodes any message by Kafka's schemas (`message`). One piece of code (`refusal`) can therefore reject a
//! request of any API and version, or a single partition of that request.

mod calls;
mod faults;
mod interceptor;
mod message;
mod refusal;
mod request;
#[cfg(test)]
mod tests;

use std::time::Duration;

pub(crate) use faults::Faults;
use highwater_wire::kafka_names::error_name;
pub(crate) use interceptor::Interceptor;
use serde::Serialize;

use crate::error::{CallError, Result};

const MAX_DELAY: Duration = Duration::from_secs(3600);

/// Selects the client requests that a fault affects. By default, that is the next request of one API.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
#[non_exhaustive]
pub struct Requests {
    pub(crate) api: String,
    pub(crate) topic: Option<String>,
    pub(crate) partition: Option<i32>,
    pub(crate) group: Option<String>,
    pub(crate) transactional_id: Option<String>,
    pub(crate) client_id: Option<String>,
    pub(crate) broker: Option<i32>,
    pub(crate) count: u32,
    pub(crate) is_optional: bool,
}

impl Requests {
    /// Selects the next request of an API. `api` is the Kafka API name, such as `Produce`.
    pub fn of(api: &str) -> Self {
        Requests {
            api: api.to_owned(),
            topic: None,
            partition: None,
            group: None,
            transactional_id: None,
            client_id: None,
            broker: None,
            count: 1,
            is_optional: false,
        }
    }

    /// Matches only requests for this topic.
    pub fn topic(mut self, topic: &str) -> Self {
        self.topic = Some(topic.to_owned());
        self
    }

    /// Matches only requests for this partition of the topic.
    pub fn partition(mut self, partition: i32) -> Self {
        self.partition = Some(partition);
        self
    }

    /// Matches only requests for this group.
    pub fn group(mut self, group: &str) -> Self {
        self.group = Some(group.to_owned());
        self
    }

    /// Matches only requests for this transactional id.
    pub fn transactional_id(mut self, transactional_id: &str) -> Self {
        self.transactional_id = Some(transactional_id.to_owned());
        self
    }

    /// Matches only requests with this client id.
    pub fn client_id(mut self, client_id: &str) -> Self {
        self.client_id = Some(client_id.to_owned());
        self
    }

    /// Matches only requests sent to this broker.
    pub fn broker(mut self, broker: i32) -> Self {
        self.broker = Some(broker);
        self
    }

    /// Affects the next `count` matching requests instead of one.
    pub fn count(mut self, count: u32) -> Self {
        self.count = count;
        self
    }

    /// Allows the fault to stay unused. Otherwise, a fault that never matches a request is reported as a mistake in the
    /// test.
    pub fn optional(mut self) -> Self {
        self.is_optional = true;
        self
    }
}

/// When a fault is applied to a matching request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum When {
    /// Before the request takes effect.
    Before,
    /// After the request has taken effect, but before the response is sent.
    After,
}

/// What a request fault does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum FaultKind {
    /// Answers with an error.
    Fail,
    /// Holds back the request or its response.
    Delay,
    /// Closes the connection.
    Disconnect,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Fault {
    Fail(i16, When),
    Delay(Duration, When),
    Disconnect(When),
}

impl Fault {
    /// A fault that responds with `error`: a Kafka error name, such as `NOT_LEADER_OR_FOLLOWER`, or a numeric error
    /// code.
    pub(crate) fn fail(error: &str, when: When) -> Result<Self> {
        let named =
            || (-1..=i16::from(u8::MAX)).find(|code| error_name(*code).as_deref() == Some(error));
        let code = error.parse().ok().filter(|code| *code != 0).or_else(named);
        let reason = format!(
            "'{error}' is not a Kafka error; use a name such as NOT_LEADER_OR_FOLLOWER or a numeric code"
        );
        code.map(|code| Self::Fail(code, when))
            .ok_or_else(|| CallError::invalid("error", reason))
    }

    fn kind(self) -> FaultKind {
        match self {
            Self::Fail(..) => FaultKind::Fail,
            Self::Delay(..) => FaultKind::Delay,
            Self::Disconnect(_) => FaultKind::Disconnect,
        }
    }
}

/// A client request in the request log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct LoggedRequest {
    /// The broker that received the request.
    pub broker: i32,
    /// The Kafka API name, such as `Produce`.
    pub api: &'static str,
    pub version: i16,
    /// The client id, truncated to 255 bytes.
    pub client_id: Option<String>,
    /// The first 16 topics in the request.
    pub topics: Vec<String>,
    /// The Kafka name of the first error in the response. `None` if there was no error, or there is no response yet.
    pub error: Option<String>,
    /// The fault that was applied to the request, if any.
    pub fault: Option<FaultKind>,
}

pub(crate) fn check_delay(delay: Duration) -> Result {
    if delay <= MAX_DELAY {
        Ok(())
    } else {
        Err(CallError::invalid(
            "ms",
            format!("the delay must be at most {} ms", MAX_DELAY.as_millis()),
        ))
    }
}
