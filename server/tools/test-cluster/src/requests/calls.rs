//! Calls that add request faults, wait for them to fire, and report unused faults.

use highwater_broker::api::apis;
use highwater_network::ListenerKind;
use highwater_wire::kafka_names::error_name;
use highwater_wire::schema::{Api, Role};

use super::rules::MAX_FAULTS;
use super::{Fate, Fault, Requests, check_delay, code_of_error, list, suggestion};
use crate::cluster::{Cluster, until};
use crate::error::{CallError, Result};

impl Cluster {
    pub(crate) async fn wait_for_request_faults(&self) -> Result {
        let waited = until(
            "request faults are still waiting for matching requests",
            || self.faults.rules.lock().pending.is_empty(),
        )
        .await;
        match (waited, list(self.faults.rules.lock().pending.iter())) {
            (Err(late), Some(left)) => Err(CallError::TimedOut(format!("{late}: {left}"))),
            _ => Ok(()),
        }
    }

    pub(crate) async fn wait_for_held_requests(&self, count: usize) -> Result {
        if count == 0 {
            return Err(CallError::invalid("count", "must be at least 1"));
        }
        let lacking = format!("the number of held requests is still below {count}");
        until(&lacking, || self.faults.held_requests() >= count).await
    }

    /// Lets the held requests go on, or fails them with `error`. Returns how many there were, and a warning if the error
    /// code is unknown.
    pub(crate) fn release_requests(&self, error: Option<&str>) -> Result<(usize, Option<String>)> {
        let (fate, warning) = match error.map(code_of_error).transpose()? {
            Some(code) => (Fate::Fail(code), self.check_error_code(code)?),
            None => (Fate::Release, None),
        };
        Ok((self.end_holds(fate)?, warning))
    }

    fn check_error_code(&self, code: i16) -> Result<Option<String>> {
        if error_name(code).is_some() {
            return Ok(None);
        }
        let reason = format!("the code {code} is not an error code that Kafka brokers return");
        self.options.on_mistake(CallError::invalid("error", reason))
    }

    /// Ends the holds that have caught a request, and returns the number of held requests.
    pub(crate) fn end_holds(&self, fate: Fate) -> Result<usize> {
        match self.faults.end_holds(fate) {
            0 => Err(CallError::conflict(
                "no request is being held; call hold_requests and wait_for_held_requests first",
            )),
            count => Ok(count),
        }
    }

    /// Checks for unused request faults at the end of a test. A fault that never matched a request is a mistake,
    /// because the test did not exercise the failure that it meant to.
    ///
    /// # Errors
    /// In strict mode, when there is such a fault. Otherwise the result is a warning.
    pub fn check_request_faults(&self) -> Result<Option<String>> {
        let Some(unused) = list(self.faults.rules.lock().take_unused()) else {
            return Ok(None);
        };
        let text = format!(
            "no request met {unused}; if the fault may stay unused, declare the fault optional"
        );
        self.options.on_mistake(CallError::Conflict(text))
    }

    /// Adds a request fault, after checking that a request could match it. Returns a warning if the error code is
    /// unknown.
    pub(crate) fn add_request_fault(
        &self,
        requests: Requests,
        fault: Fault,
    ) -> Result<Option<String>> {
        let mut served = apis(ListenerKind::Broker);
        let found = served
            .find(|api| api.name == requests.api)
            .and_then(|api| Some((api.name, Api::of(api.key)?)));
        let Some((api, schema)) = found else {
            let names = apis(ListenerKind::Broker).map(|api| api.name.to_owned());
            let hint = suggestion(&requests.api, names);
            let reason = format!(
                "'{}' is not an API that the broker supports; {}",
                requests.api,
                hint.as_deref()
                    .unwrap_or("use a name such as Produce or OffsetCommit")
            );
            return Err(CallError::invalid("api", reason));
        };
        let lacks = |role| !schema.request().iter().any(|field| field.has(role));
        let (has_topic, has_partition) = (requests.topic.is_some(), requests.partition.is_some());
        let mistakes = [
            (
                "api",
                api.starts_with("Sasl"),
                "are part of authentication, where faults cannot be injected",
            ),
            ("topic", has_topic && lacks(Role::Topic), "name no topics"),
            (
                "partition",
                has_partition && lacks(Role::Partition),
                "have no partition field",
            ),
            (
                "partition",
                has_partition && !has_topic,
                "can be matched by partition only if a topic is given too",
            ),
            (
                "partition",
                requests.partition.is_some_and(|index| index < 0),
                "cannot be matched by a negative partition",
            ),
            (
                "group",
                requests.group.is_some() && lacks(Role::GroupId) && lacks(Role::CoordinatorKey),
                "have no group field",
            ),
            (
                "transactional_id",
                requests.transactional_id.is_some()
                    && lacks(Role::TransactionalId)
                    && lacks(Role::CoordinatorKey),
                "have no transactional id field",
            ),
            (
                "count",
                requests.count == 0,
                "can only be given a fault with a count of at least 1",
            ),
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
            Fault::Fail(code, _) => self.check_error_code(code)?,
            _ => None,
        };
        let mut rules = self.faults.rules.lock();
        if rules.pending.len() == MAX_FAULTS {
            return Err(CallError::conflict(format!(
                "the limit of {MAX_FAULTS} pending request faults has been reached"
            )));
        }
        rules.add(api, requests, fault);
        Ok(warning)
    }
}
