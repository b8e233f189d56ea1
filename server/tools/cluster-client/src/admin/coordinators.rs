//! Routing requests to the coordinators of groups and transactions.

use std::ops::RangeInclusive;

use highwater_wire::strings::text;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{BrokerId, FindCoordinatorRequest};
use kafka_protocol::protocol::Request;

use super::cluster::Cluster;
use super::error::KafkaError;
use super::reachable::ask_any;
use crate::outage;

/// The versions of FindCoordinator that ask for one key.
const FIND_ONE_COORDINATOR: RangeInclusive<i16> = 0..=3;
/// The FindCoordinator key type for a group.
const GROUP_KEY: i8 = 0;
const TRANSACTIONS_TOPIC: &str = "__transaction_state";

impl Cluster {
    /// Finds the broker that coordinates a group, without retries.
    ///
    /// # Errors
    /// When no node responds or no coordinator is available, which is retriable.
    pub(crate) async fn try_coordinator(&self, group: &str) -> Result<i32, KafkaError> {
        self.find_coordinator(GROUP_KEY, group).await
    }

    /// Finds the coordinator of a group and sends it a request. Does not retry.
    pub(crate) async fn try_group<R: Request>(
        &self,
        group: &str,
        request: &R,
    ) -> Result<R::Response, KafkaError> {
        self.try_node(self.try_coordinator(group).await?, request)
            .await
    }

    pub(super) async fn find_coordinator(
        &self,
        key_type: i8,
        key: &str,
    ) -> Result<i32, KafkaError> {
        match key_type {
            GROUP_KEY => outage::note_group(key),
            _ => outage::note_topic(TRANSACTIONS_TOPIC),
        }
        let key = text(key);
        if !self.knows_nodes() {
            self.refresh().await?;
        }
        let request = |_| {
            FindCoordinatorRequest::default()
                .with_key(key.clone())
                .with_key_type(key_type)
        };
        let (_, response) = ask_any(self.all_clients(), async |client| {
            client.call_within(FIND_ONE_COORDINATOR, request).await
        })
        .await?;
        KafkaError::check(response.error_code, response.error_message.as_deref())?;
        let BrokerId(coordinator) = response.node_id;
        Ok(coordinator)
    }

    /// Calls `ask` with the broker id of a group's coordinator, with retries. Looks up the coordinator again for each
    /// attempt.
    ///
    /// # Errors
    /// Those of [`retry`](Self::retry).
    pub async fn ask_coordinator<T>(
        &self,
        call: &str,
        group: &str,
        ask: impl AsyncFn(i32) -> Result<T, KafkaError>,
    ) -> Result<T, KafkaError> {
        self.retry(call, async || ask(self.try_coordinator(group).await?).await)
            .await
    }

    /// Sends a request to a group's coordinator, which is looked up again for each attempt. `error_code` extracts the
    /// error code from the response, so that the request is retried while the coordinator is moving or loading.
    ///
    /// # Errors
    /// Those of [`retry`](Self::retry). Any other error code is left in the response.
    pub async fn call_coordinator<R: Request>(
        &self,
        call: &str,
        group: &str,
        request: &R,
        error_code: impl Fn(&R::Response) -> i16,
    ) -> Result<R::Response, KafkaError> {
        self.ask_coordinator(call, group, async |id| {
            let response = self.try_node(id, request).await?;
            match ResponseError::try_from_code(error_code(&response)) {
                Some(
                    error @ (ResponseError::CoordinatorLoadInProgress
                    | ResponseError::CoordinatorNotAvailable
                    | ResponseError::NotCoordinator),
                ) => Err(error.into()),
                _ => Ok(response),
            }
        })
        .await
    }
}
