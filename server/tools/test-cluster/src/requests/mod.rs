//! Faults of single requests, and the log of the last ones.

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

/// Which requests of clients a fault affects: the next one of an API, unless more is said.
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
    /// The next request of the API with this name of Kafka's, such as `Produce`.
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

    /// Only those that name this topic.
    pub fn topic(mut self, topic: &str) -> Self {
        self.topic = Some(topic.to_owned());
        self
    }

    /// Only those that name this partition of the topic.
    pub fn partition(mut self, partition: i32) -> Self {
        self.partition = Some(partition);
        self
    }

    /// Only those that name this group.
    pub fn group(mut self, group: &str) -> Self {
        self.group = Some(group.to_owned());
        self
    }

    /// Only those that name this transactional id.
    pub fn transactional_id(mut self, transactional_id: &str) -> Self {
        self.transactional_id = Some(transactional_id.to_owned());
        self
    }

    /// Only those with this client id.
    pub fn client_id(mut self, client_id: &str) -> Self {
        self.client_id = Some(client_id.to_owned());
        self
    }

    /// Only those to this broker.
    pub fn broker(mut self, broker: i32) -> Self {
        self.broker = Some(broker);
        self
    }

    /// Affects the next `count` matching requests instead of one.
    /// Sets how many requests are affected.
    pub fn count(mut self, count: u32) -> Self {
        self.count = count;
        self
    }

    /// Allows the fault to meet no request, which otherwise counts as a mistake of the test.
    pub fn optional(mut self) -> Self {
        self.is_optional = true;
        self
    }
}

/// When a fault meets its request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum When {
    /// Before the request takes effect.
    Before,
    /// After the request has taken effect, before its response.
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
    /// The error has Kafka's name, such as `NOT_LEADER_OR_FOLLOWER`, or is the number of its code.
    pub(crate) fn fail(error: &str, when: When) -> Result<Self> {
        let named =
            || (-1..=i16::from(u8::MAX)).find(|code| error_name(*code).as_deref() == Some(error));
        let code = error.parse().ok().filter(|code| *code != 0).or_else(named);
        let reason = format!(
            "'{error}' is no error of Kafka; a name such as NOT_LEADER_OR_FOLLOWER or a code is expected"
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

/// A request of a client.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct LoggedRequest {
    /// The broker that it came to.
    pub broker: i32,
    /// Kafka's name of its API.
    pub api: &'static str,
    pub version: i16,
    /// The client id, cut to 255 bytes.
    pub client_id: Option<String>,
    /// The first 16 topics that it names.
    pub topics: Vec<String>,
    /// Kafka's name of the first error in its response. `None` without one, and while there is no response.
    pub error: Option<String>,
    /// The request fault that it met.
    pub fault: Option<FaultKind>,
}

pub(crate) fn check_delay(delay: Duration) -> Result {
    if delay <= MAX_DELAY {
        Ok(())
    } else {
        Err(CallError::invalid(
            "ms",
            format!("at most {} is expected", MAX_DELAY.as_millis()),
        ))
    }
}
