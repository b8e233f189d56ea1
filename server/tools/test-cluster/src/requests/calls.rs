//! The calls that add request faults, wait for them, and report those that were of no use.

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

    /// Checks that such requests can exist, and adds the fault. Returns a warning about an unknown error code.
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
                "'{}' is no API that is served; a name such as Produce or OffsetCommit is expected",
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
                requests.group.is_some() && lacks(Role::GroupId) && lacks(Role::CoordinatorKey),
                "name no groups",
            ),
            (
                "transactional_id",
                requests.transactional_id.is_some()
                    && lacks(Role::TransactionalId)
                    && lacks(Role::CoordinatorKey),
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
