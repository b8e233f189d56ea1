//! The handler of all five requests, which have one layout: a group, its topics, and an operation for each partition.

use bytes::Bytes;
use highwater_coordinator::share::{Failure, LogEpochs, SharePartitionKey};
use highwater_coordinator::share_coordinator::{
    Answer, Operation, Outcome, ShareCoordinator, failure,
};
use highwater_network::RequestContext;
use highwater_wire::Reply;
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::Request;
use uuid::Uuid;

use crate::api::coordinator_answer::{owned, reply};

/// Something for each partition of each topic, in the order of the request.
pub(super) type ByTopic<T> = Vec<(Uuid, Vec<(i32, T)>)>;

/// A request to the share coordinator; [`state_request!`] implements it.
pub(super) trait StateRequest: Request + 'static {
    fn group_id(&self) -> &str;
    fn operations(&self) -> ByTopic<Result<Operation, Failure>>;
    fn response(outcomes: ByTopic<Outcome>) -> Self::Response;
}

/// `operation` reads the entry of a partition, and `result` puts a state into the response's.
macro_rules! state_request {
    (
        $request:ty => $topic_result:ty, $partition_result:ty;
        operation($entry:pat): $operation:expr;
        $(result($result:ident, $state:ident): $fill:block)?
    ) => {
        impl $crate::api::share_state::layout::StateRequest for $request {
            fn group_id(&self) -> &str {
                &self.group_id
            }

            fn operations(&self) -> $crate::api::share_state::layout::ByTopic<Result<Operation, highwater_coordinator::share::Failure>> {
                let topics = self.topics.iter().map(|topic| {
                    let partitions = topic.partitions.iter().map(|entry| {
                        let $entry = entry;
                        (entry.partition, $operation)
                    });
                    (topic.topic_id, partitions.collect())
                });
                topics.collect()
            }

            fn response(outcomes: $crate::api::share_state::layout::ByTopic<highwater_coordinator::share_coordinator::Outcome>) -> Self::Response {
                let mut response = Self::Response::default();
                for (topic_id, partitions) in outcomes {
                    let mut topic = <$topic_result>::default();
                    topic.topic_id = topic_id;
                    for (partition, outcome) in partitions {
                        let mut result = <$partition_result>::default();
                        result.partition = partition;
                        $(if let Ok($state) = &outcome {
                            let $result = &mut result;
                            $fill
                        })?
                        if let Err(failure) = outcome {
                            result.error_code = failure.error.code();
                            result.error_message = Some(failure.message.into());
                        }
                        topic.partitions.push(result);
                    }
                    response.results.push(topic);
                }
                response
            }
        }
    };
}
pub(super) use state_request;

/// Reads the tagged field with the epochs of the leader's log, if a partition's entry has it.
pub(super) fn log_epochs(field: Option<&Bytes>) -> Result<Option<LogEpochs>, Failure> {
    let malformed = || {
        let message = "The leader epochs of the log are malformed.";
        Failure::new(ResponseError::InvalidRequest, message)
    };
    let epochs = field.map(|field| LogEpochs::decode(field).ok_or_else(malformed));
    epochs.transpose()
}

/// Begins every operation before it waits for the first, so that their records can share batches.
pub(super) fn handle<R: StateRequest>(
    coordinator: &ShareCoordinator,
    ctx: &RequestContext,
    request: R,
) -> Reply {
    let (group_id, mut operations) = (owned(request.group_id()), request.operations());
    // Kafka has no results at all for such a request.
    if group_id.is_empty() || operations.iter().any(|(_, topic)| topic.is_empty()) {
        operations.clear();
    }
    let mut answers = Vec::new();
    let layout = map(operations, |topic_id, partition, operation| {
        let key = SharePartitionKey {
            group_id: group_id.clone(),
            topic_id,
            partition,
        };
        answers.push(match operation {
            Ok(operation) => coordinator.run(&key, &operation),
            Err(refused) => Answer::Ready(Err(refused)),
        });
    });
    reply(ctx, Answer::all(answers), |ctx, outcomes| {
        for failed in outcomes.iter().filter_map(|outcome| outcome.as_ref().err()) {
            ctx.count_quietly(failed.error);
        }
        let mut outcomes = outcomes.into_iter();
        let next = |_, _, ()| outcomes.next().expect("each partition has an answer");
        ctx.encode(&R::response(map(layout, next)))
    })
}

/// The response with `error` for every partition.
pub(super) fn refused<R: StateRequest>(request: &R, error: ResponseError, _: i16) -> R::Response {
    R::response(map(request.operations(), |_, _, _| Err(failure(error))))
}

fn map<T, U>(topics: ByTopic<T>, mut into: impl FnMut(Uuid, i32, T) -> U) -> ByTopic<U> {
    let topics = topics.into_iter().map(|(topic_id, partitions)| {
        let partitions = partitions.into_iter();
        let mapped = partitions.map(|(index, item)| (index, into(topic_id, index, item)));
        (topic_id, mapped.collect())
    });
    topics.collect()
}
