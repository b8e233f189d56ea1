//! Request faults, which fail, delay, hold or disconnect individual requests, and the log of recent requests.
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
mod log;
mod message;
mod refusal;
mod request;
mod rules;
#[cfg(test)]
mod tests;

use std::time::Duration;

pub(crate) use faults::{Fate, Faults, list};
use highwater_wire::kafka_names::error_name;
pub(crate) use interceptor::Interceptor;
pub use log::{LoggedPartition, LoggedRequest};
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
    pub(crate) skip: u32,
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
            skip: 0,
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

    /// Lets `skip` matching requests pass first, so that `skip(2)` selects the third.
    pub fn skip(mut self, skip: u32) -> Self {
        self.skip = skip;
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
    /// After the request has taken effect, but before the response is sent. A request that the broker refuses does not
    /// count as a match.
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
    /// Holds back the request or its response until the test releases or drops it.
    Hold,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Fault {
    Fail(i16, When),
    Delay(Duration, When),
    Disconnect(When),
    Hold(When),
}

impl Fault {
    /// A fault that responds with `error`: a Kafka error name, such as `NOT_LEADER_OR_FOLLOWER`, or a numeric error
    /// code.
    pub(crate) fn fail(error: &str, when: When) -> Result<Self> {
        code_of_error(error).map(|code| Self::Fail(code, when))
    }

    fn kind(self) -> FaultKind {
        match self {
            Self::Fail(..) => FaultKind::Fail,
            Self::Delay(..) => FaultKind::Delay,
            Self::Disconnect(_) => FaultKind::Disconnect,
            Self::Hold(_) => FaultKind::Hold,
        }
    }

    fn when(self) -> When {
        match self {
            Self::Fail(_, when)
            | Self::Delay(_, when)
            | Self::Disconnect(when)
            | Self::Hold(when) => when,
        }
    }
}

/// The code of a Kafka error that is given by its name or as a number.
fn code_of_error(error: &str) -> Result<i16> {
    let named = || (-1..=i16::from(u8::MAX)).filter_map(|code| Some((code, error_name(code)?)));
    let code = error.parse().ok().filter(|code| *code != 0);
    let code = code.or_else(|| Some(named().find(|(_, name)| name == error)?.0));
    code.ok_or_else(|| {
        let hint = suggestion(error, named().map(|(_, name)| name));
        let hint = hint.unwrap_or_else(|| {
            "use a name such as NOT_LEADER_OR_FOLLOWER or a numeric code".to_owned()
        });
        CallError::invalid("error", format!("'{error}' is not a Kafka error; {hint}"))
    })
}

fn name_of_error(code: i16) -> String {
    error_name(code).unwrap_or_else(|| code.to_string())
}

/// Suggests the one of `names` that has the most pairs of letters in common with `typed`. That finds more than typing
/// errors: clients have their own names for Kafka's errors, such as `MSG_SIZE_TOO_LARGE` and `NotCoordinatorException`.
fn suggestion(typed: &str, names: impl Iterator<Item = String>) -> Option<String> {
    const MAX_LETTERS: usize = 100;
    let letters = |name: &str| {
        let letters = name.chars().filter(char::is_ascii_alphabetic);
        let letters = String::from_iter(letters.take(MAX_LETTERS)).to_ascii_uppercase();
        letters.trim_end_matches("EXCEPTION").to_owned()
    };
    let typed = letters(typed);
    let scored = names.map(|name| (strsim::sorensen_dice(&typed, &letters(&name)), name));
    let (score, nearest) = scored.max_by(|a, b| a.0.total_cmp(&b.0))?;
    (score > 0.0).then(|| format!("did you mean {nearest}?"))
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
