//! Calls that add request faults, wait for them to fire, and report unused faults.

use highwater_broker::api::apis;
use highwater_network::ListenerKind;
use highwater_wire::kafka_names::error_name;
use highwater_wire::schema::{Api, Role};

use super::faults::{MAX_FAULTS, Rule, list};
use super::{Fault, Requests, check_delay};
use crate::cluster::{Cluster, until};
use crate::error::{CallError, Result};

impl Cluster {
    pub(crate) async fn wait_for_request_faults(&self) -> Result {
        let waited = until(
            "request faults are still waiting for matching requests",
            || self.faults.rules.lock().is_empty(),
        )
        .await;
        match (waited, list(self.faults.rules.lock().iter())) {
            (Err(late), Some(left)) => Err(CallError::TimedOut(format!("{late}: {left}"))),
            _ => Ok(()),
        }
    }

    /// Checks for unused request faults at the end of a test. A fault that never matched a request is a mistake,
    /// because the test did not exercise the failure that it meant to.
    ///
    /// # Errors
    /// In strict mode, when there is such a fault. Otherwise the result is a warning.
    pub fn check_request_faults(&self) -> Result<Option<String>> {
        let Some(unused) = self.faults.take_unused() else {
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
            let reason = format!(
                "'{}' is not an API that the broker supports; use a name such as Produce or OffsetCommit",
                requests.api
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
            Fault::Fail(code, _) if error_name(code).is_none() => {
                let reason =
                    format!("the code {code} is not an error code that Kafka brokers return");
                self.options
                    .on_mistake(CallError::invalid("error", reason))?
            }
            _ => None,
        };
        let mut rules = self.faults.rules.lock();
        if rules.len() == MAX_FAULTS {
            return Err(CallError::conflict(format!(
                "the limit of {MAX_FAULTS} pending request faults has been reached"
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
