//! Faults of single requests, and the log of the last ones.

mod interceptor;
mod message;
mod refusal;
mod request;
mod schema;
#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, VecDeque};
use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use highwater_broker::api::apis;
use highwater_network::ListenerKind;
use highwater_replication::cluster::ClusterImage;
use highwater_storage::TopicId;
use highwater_wire::kafka_names::error_name;
pub(crate) use interceptor::Interceptor;
use parking_lot::{Mutex, RwLock};
use serde::Serialize;
use tokio::sync::watch;

use self::schema::{Role, Schema};
use crate::cluster::{Cluster, until};
use crate::error::{CallError, Result};
use crate::state::RequestFaultInfo;

const MAX_LOGGED: usize = 10_000;
const MAX_FAULTS: usize = 1000;
/// Faults that one message names.
const MAX_NAMED: usize = 10;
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

    /// So many of them.
    pub fn count(mut self, count: u32) -> Self {
        self.count = count;
        self
    }

    /// It is no mistake if no such request comes.
    pub fn optional(mut self) -> Self {
        self.is_optional = true;
        self
    }
}

/// When a fault meets its request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum When {
    /// Before it takes effect.
    Before,
    /// After it has taken effect, before its response.
    After,
}

/// What a request fault does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum FaultKind {
    /// It answers with an error.
    Fail,
    /// It delays.
    Delay,
    /// It closes the connection.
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
    /// The version of the API.
    pub version: i16,
    /// Up to 255 bytes of it.
    pub client_id: Option<String>,
    /// The first 16 topics that it names.
    pub topics: Vec<String>,
    /// Kafka's name of the first error in its response. `None` without one, and while there is no response.
    pub error: Option<String>,
    /// The request fault that it met.
    pub fault: Option<FaultKind>,
}

/// A request fault that is not used up.
struct Rule {
    api: &'static str,
    /// Its count is what is left of it.
    requests: Requests,
    fault: Fault,
    /// It has met no request, is not optional, and has not been reported as unused.
    must_fire: bool,
}

/// As the call that made it, without what it left at the default.
impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (api, wanted) = (self.api, &self.requests);
        match self.fault {
            Fault::Fail(code, _) => write!(f, "fail_requests({api}, {}", name_of_error(code)),
            Fault::Delay(delay, _) => write!(f, "delay_requests({api}, {} ms", delay.as_millis()),
            Fault::Disconnect(_) => write!(f, "disconnect_requests({api}"),
        }?;
        let texts = [
            ("topic", &wanted.topic),
            ("group", &wanted.group),
            ("transactional_id", &wanted.transactional_id),
            ("client_id", &wanted.client_id),
        ];
        for (name, text) in texts {
            text.iter().try_for_each(|text| {
                write!(f, ", {name}={:?}", request::shortened(text.as_bytes()))
            })?;
        }
        for (name, number) in [("partition", wanted.partition), ("broker", wanted.broker)] {
            number
                .iter()
                .try_for_each(|number| write!(f, ", {name}={number}"))?;
        }
        if wanted.count > 1 {
            write!(f, ", count={}", wanted.count)?;
        }
        f.write_str(")")
    }
}

fn name_of_error(code: i16) -> String {
    error_name(code).unwrap_or_else(|| code.to_string())
}

/// The first of some faults, and how many more there are.
fn list<T: fmt::Display>(faults: impl IntoIterator<Item = T>) -> Option<String> {
    let mut faults = faults.into_iter();
    let mut named = Vec::from_iter(
        faults
            .by_ref()
            .take(MAX_NAMED)
            .map(|fault| fault.to_string()),
    );
    named.extend(
        Some(faults.count())
            .filter(|more| *more > 0)
            .map(|more| format!("and {more} more")),
    );
    (!named.is_empty()).then(|| named.join(", "))
}

/// A follower that may not fetch a partition: topic, partition, broker.
pub(crate) type Hold = (TopicId, i32, i32);

/// What the interceptors of all brokers share.
#[derive(Default)]
pub(crate) struct Faults {
    /// The first one that matches is used.
    rules: Mutex<Vec<Rule>>,
    /// Those that were withdrawn before they had met a request, and have not been reported.
    withdrawn_unused: Mutex<Vec<Rule>>,
    /// Each request that is being delayed holds a clone.
    delayed: Arc<()>,
    /// Ends the delays that have begun.
    cleared: watch::Sender<()>,
    holds: RwLock<BTreeSet<Hold>>,
    /// Each with the error of its response.
    log: Mutex<VecDeque<(LoggedRequest, Arc<OnceLock<i16>>)>>,
}

impl Faults {
    pub(crate) fn remaining(&self) -> Vec<RequestFaultInfo> {
        let rules = self.rules.lock();
        let infos = rules.iter().map(|rule| RequestFaultInfo {
            api: rule.api,
            kind: rule.fault.kind(),
            remaining: rule.requests.count,
        });
        infos.collect()
    }

    pub(crate) fn clear_rules(&self) {
        let withdrawn = std::mem::take(&mut *self.rules.lock());
        let mut unused = self.withdrawn_unused.lock();
        unused.extend(withdrawn.into_iter().filter(|rule| rule.must_fire));
        unused.truncate(MAX_FAULTS);
        self.cleared.send_replace(());
    }

    /// Names the faults that have met no request although they should have, each of them only once.
    fn take_unused(&self) -> Option<String> {
        let (withdrawn, mut rules) = (
            std::mem::take(&mut *self.withdrawn_unused.lock()),
            self.rules.lock(),
        );
        let named = list(
            withdrawn
                .iter()
                .chain(rules.iter().filter(|rule| rule.must_fire)),
        );
        rules.iter_mut().for_each(|rule| rule.must_fire = false);
        named
    }

    /// A sentence for each kind of fault that is on.
    pub(crate) fn describe(&self, image: &ClusterImage) -> Vec<String> {
        let holds =
            self.holds
                .read()
                .clone()
                .into_iter()
                .filter_map(|(topic, partition, broker)| {
                    Some(format!(
                        "broker {broker} in {}-{partition}",
                        image.topic_by_id(topic)?.name
                    ))
                });
        let delayed = Some(Arc::strong_count(&self.delayed) - 1).filter(|count| *count > 0);
        let kinds = [
            ("holds followers back", list(holds)),
            ("has request faults waiting", list(self.rules.lock().iter())),
            ("is delaying requests", list(delayed)),
        ];
        let sentence =
            |(what, all): (_, Option<_>)| Some(format!("The test cluster {what}: {}.", all?));
        kinds.into_iter().filter_map(sentence).collect()
    }

    /// Returns whether that is a change. Fetches that are being handled end first.
    pub(crate) fn set_held(&self, hold: Hold, is_held: bool) -> bool {
        match is_held {
            true => self.holds.write().insert(hold),
            false => self.holds.write().remove(&hold),
        }
    }

    pub(crate) fn held(&self, topic: TopicId, partition: i32) -> Vec<i32> {
        let holds = self.holds.read();
        holds
            .range((topic, partition, i32::MIN)..=(topic, partition, i32::MAX))
            .map(|hold| hold.2)
            .collect()
    }

    /// Returns where the error of the response goes.
    fn log(&self, request: LoggedRequest) -> Arc<OnceLock<i16>> {
        let (mut log, error) = (self.log.lock(), Arc::default());
        if log.len() == MAX_LOGGED {
            log.pop_front();
        }
        log.push_back((request, Arc::clone(&error)));
        error
    }

    pub(crate) fn logged(&self) -> Vec<LoggedRequest> {
        let log = self.log.lock();
        log.iter()
            .map(|(request, error)| LoggedRequest {
                error: error.get().copied().map(name_of_error),
                ..request.clone()
            })
            .collect()
    }

    pub(crate) fn clear_log(&self) {
        self.log.lock().clear();
    }

    pub(crate) fn reset(&self) {
        self.clear_rules();
        self.holds.write().clear();
        self.clear_log();
    }
}

pub(crate) fn check_delay(delay: Duration) -> Result {
    match delay <= MAX_DELAY {
        true => Ok(()),
        false => Err(CallError::invalid(
            "ms",
            format!("at most {} is expected", MAX_DELAY.as_millis()),
        )),
    }
}

impl Cluster {
    pub(crate) async fn wait_for_request_faults(&self) -> Result {
        let waited = until("request faults are left", || {
            self.faults.rules.lock().is_empty()
        })
        .await;
        match (waited, list(self.faults.rules.lock().iter())) {
            (Err(late), Some(left)) => Err(CallError::TimedOut(format!("{late}: {left}"))),
            _ => Ok(()),
        }
    }

    /// Ends a test: a request fault that has met no request is a mistake, since the test did not test what it meant to.
    ///
    /// # Errors
    /// In strict mode, when there is such a fault. Otherwise the result is a warning.
    pub fn check_request_faults(&self) -> Result<Option<String>> {
        let Some(unused) = self.faults.take_unused() else {
            return Ok(None);
        };
        let text = format!("no request met {unused}; if that is fine, declare the fault optional");
        self.options.on_mistake(CallError::Conflict(text))
    }

    /// Returns a warning, if there is one.
    pub(crate) fn add_request_fault(
        &self,
        requests: Requests,
        fault: Fault,
    ) -> Result<Option<String>> {
        let mut served = apis(ListenerKind::Broker);
        let found = served
            .find(|api| api.name == requests.api)
            .and_then(|api| Some((api.name, Schema::of(api.key)?)));
        let Some((api, schema)) = found else {
            let reason = format!(
                "'{}' is no API that is served; a name such as Produce or OffsetCommit is expected",
                requests.api
            );
            return Err(CallError::invalid("api", reason));
        };
        let lacks = |role| !schema.request.iter().any(|field| field.has(role));
        let (has_topic, has_partition) = (requests.topic.is_some(), requests.partition.is_some());
        let mistakes = [
            (
                "api",
                api.starts_with("Sasl"),
                "belong to the login, which comes before any fault",
            ),
            ("topic", has_topic && lacks(Role::Topic), "name no topics"),
            (
                "partition",
                has_partition && lacks(Role::Partition),
                "name no partitions",
            ),
            (
                "partition",
                has_partition && !has_topic,
                "need a topic beside it",
            ),
            (
                "partition",
                requests.partition.is_some_and(|index| index < 0),
                "have no negative partitions",
            ),
            (
                "group",
                requests.group.is_some() && lacks(Role::Group) && lacks(Role::Key),
                "name no groups",
            ),
            (
                "transactional_id",
                requests.transactional_id.is_some() && lacks(Role::Transaction) && lacks(Role::Key),
                "name no transactional ids",
            ),
            ("count", requests.count == 0, "are counted from 1"),
        ];
        if let Some((field, _, reason)) = mistakes.into_iter().find(|(_, is_made, _)| *is_made) {
            return Err(CallError::invalid(
                field,
                format!("{api} requests {reason}"),
            ));
        }
        requests
            .broker
            .map_or(Ok(()), |id| self.check_broker("broker", id))?;
        if let Fault::Delay(delay, _) = fault {
            check_delay(delay)?;
        }
        let warning = match fault {
            Fault::Fail(code, _) if error_name(code).is_none() => {
                let reason = format!("no broker of Kafka answers with the code {code}");
                self.options
                    .on_mistake(CallError::invalid("error", reason))?
            }
            _ => None,
        };
        let mut rules = self.faults.rules.lock();
        if rules.len() == MAX_FAULTS {
            return Err(CallError::conflict(format!(
                "{MAX_FAULTS} request faults are waiting already"
            )));
        }
        let must_fire = !requests.is_optional;
        rules.push(Rule {
            api,
            requests,
            fault,
            must_fire,
        });
        Ok(warning)
    }
}
