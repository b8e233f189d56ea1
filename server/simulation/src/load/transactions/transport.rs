//! Takes the requests of one transactional id to its coordinators and to leaders, with retries.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use kafka_protocol::ResponseError::{
    ConcurrentTransactions, InvalidProducerEpoch, InvalidProducerIdMapping, InvalidTxnState,
    LeaderNotAvailable, OutOfOrderSequenceNumber, ProducerFenced, TransactionAbortable,
    UnstableOffsetCommit,
};
use kafka_protocol::messages::FindCoordinatorRequest;
use kafka_protocol::protocol::Request;

use super::requests::{Call, Destination};
use crate::history::Answer;
use crate::load::client::{Client, Failure, Outcome, RETRY_BACKOFF, check, expect_retriable};
use crate::load::context::Context;

/// For markers that are on their way. It grows with each attempt.
const BUSY_BACKOFF: Duration = Duration::from_millis(50);

/// Whether the transaction cannot go on. A clock that jumps can time one out at any moment.
pub(super) fn is_refusal(failure: &Failure) -> bool {
    matches!(
        failure,
        Failure::Error(
            InvalidProducerEpoch
                | InvalidProducerIdMapping
                | InvalidTxnState
                | OutOfOrderSequenceNumber
                | ProducerFenced
                | TransactionAbortable
        )
    )
}

pub(super) struct Transport {
    pub(super) client: Client,
    name: &'static str,
    coordinators: BTreeMap<Destination, i32>,
    /// Set when a request may still be on its way, or a coordinator may have moved.
    pub(super) is_disturbed: bool,
    pub(super) last_answer: Option<Answer>,
}

impl Transport {
    pub(super) fn new(context: &Arc<Context>, name: &'static str) -> Self {
        Transport {
            client: Client::new(context, name).with_topics(|topic| topic.is_transactional),
            name,
            coordinators: BTreeMap::new(),
            is_disturbed: false,
            last_answer: None,
        }
    }

    async fn find(&mut self, destination: Destination) -> Outcome<i32> {
        if let Destination::Leader(id) = destination {
            let partitions = self.client.led_partitions().await;
            let found = partitions.iter().find(|partition| partition.id() == id);
            return Ok(found.ok_or(Failure::Error(LeaderNotAvailable))?.leader);
        }
        if let Some(known) = self.coordinators.get(&destination) {
            return Ok(*known);
        }
        let request = FindCoordinatorRequest::default()
            .with_key_type((destination == Destination::TransactionCoordinator).into())
            .with_coordinator_keys(vec![self.name.into()]);
        let (response, _) = self.client.call_any(&request).await?;
        let found = &response.coordinators[0];
        check(found.error_code)?;
        self.coordinators.insert(destination, found.node_id.0);
        Ok(found.node_id.0)
    }

    async fn attempt<R: Request + Clone>(
        &mut self,
        call: &Call<R>,
        details: &str,
    ) -> Outcome<(R::Response, Answer)> {
        let broker = self.find(call.destination).await.inspect_err(|failure| {
            tracing::info!("{}: no {:?}: {failure}", self.name, call.destination);
        })?;
        let answered = self
            .client
            .call_in(call.version, broker, &call.request)
            .await;
        let outcome = answered.and_then(|(response, answer)| {
            self.last_answer = Some(answer);
            check((call.error_code)(&response)).map(|()| (response, answer))
        });
        let result = outcome.as_ref().map(|_| "done").map_err(Failure::clone);
        self.client.report(
            call.operation,
            format_args!("{details} at {broker}"),
            &result,
        );
        outcome
    }

    pub(super) async fn send<R: Request + Clone>(
        &mut self,
        call: &Call<R>,
        details: &str,
        max_attempts: u32,
    ) -> Outcome<(R::Response, Answer)> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            let failure = match Box::pin(self.attempt(call, details)).await {
                Err(failure) if !is_refusal(&failure) => failure,
                outcome => return outcome,
            };
            let backoff = match failure {
                Failure::Error(ConcurrentTransactions | UnstableOffsetCommit) => {
                    BUSY_BACKOFF * attempts
                }
                _ => {
                    expect_retriable(&failure, format_args!("{} {details}", call.operation));
                    self.is_disturbed = true;
                    if self.coordinators.remove(&call.destination).is_none() {
                        self.client.mark_stale();
                    }
                    RETRY_BACKOFF
                }
            };
            if attempts == max_attempts {
                return Err(failure);
            }
            tokio::time::sleep(backoff).await;
        }
    }
}
