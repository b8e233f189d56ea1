//! One share partition, as part of one of the five requests to a share coordinator.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use highwater_config::BrokerConfig;
use highwater_coordinator::share::{
    DeliveryState, Failure, LogEpochs, SharePartitionKey, StateBatch, StoredState,
};
use highwater_coordinator::share_coordinator::{NO_STATE, Operation, Outcome, failure};
use highwater_replication::cluster::BrokerRegistration;
use highwater_storage::tags::LOG_EPOCHS_TAG;
use highwater_wire::messages::{
    Opaque, read_share_group_state_summary_request as summary,
    write_share_group_state_request as write,
};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{
    delete_share_group_state_request as delete, initialize_share_group_state_request as initialize,
    read_share_group_state_request as read, read_share_group_state_response,
};
use kafka_protocol::protocol::{Request, StrBytes};
use uuid::Uuid;

use crate::links::{Call, Links};

/// The links for the five requests. None has a task or a connection before its first call.
pub(super) struct StateLinks {
    initialize: Links<InitializeCall>,
    read: Links<ReadCall>,
    write: Links<WriteCall>,
    delete: Links<DeleteCall>,
    summary: Links<SummaryCall>,
}

impl StateLinks {
    pub(super) fn new(config: &BrokerConfig) -> Self {
        const PURPOSE: &str = "share-persister";
        Self {
            initialize: Links::new(config, PURPOSE),
            read: Links::new(config, PURPOSE),
            write: Links::new(config, PURPOSE),
            delete: Links::new(config, PURPOSE),
            summary: Links::new(config, PURPOSE),
        }
    }

    /// `None` when no response came.
    pub(super) async fn call(
        &self,
        broker: &BrokerRegistration,
        key: &SharePartitionKey,
        operation: &Operation,
    ) -> Option<Outcome> {
        let key = key.clone();
        match *operation {
            Operation::Initialize {
                state_epoch,
                start_offset,
            } => {
                let call = InitializeCall(key, (state_epoch, start_offset));
                self.initialize.call(broker, call).await
            }
            Operation::Read {
                leader_epoch,
                ref epochs,
            } => {
                let call = ReadCall(key, (leader_epoch, epochs.clone()));
                self.read.call(broker, call).await
            }
            Operation::Write(ref change) => {
                let call = WriteCall(key, change.clone());
                self.write.call(broker, call).await
            }
            Operation::Delete => self.delete.call(broker, DeleteCall(key, ())).await,
            Operation::Summary(ref epochs) => {
                let call = SummaryCall(key, epochs.clone());
                self.summary.call(broker, call).await
            }
        }
    }
}

/// The requests and responses have one layout, but no type in common. `entry` makes the request's entry from the calls
/// of one partition, and `state` reads the response's.
macro_rules! state_call {
    (
        $call:ident($arguments:ty): $request:ty, $topic:ty, $versions:expr;
        entry: $entry:expr;
        state($own:pat, $result:pat): $state:expr;
        $($more:item)*
    ) => {
        struct $call(SharePartitionKey, $arguments);

        impl Call for $call {
            type Request = $request;
            type Key = SharePartitionKey;
            type Outcome = Outcome;

            const VERSIONS: RangeInclusive<i16> = $versions;
            const NAME: &str = "a request for share state";

            fn key(&self) -> SharePartitionKey {
                self.0.clone()
            }

            fn scope(&self) -> Option<Arc<str>> {
                Some(Arc::clone(&self.0.group_id))
            }

            fn lacks_cluster_action(outcome: &Outcome) -> bool {
                (outcome.as_ref()).is_err_and(|it| it.error == ResponseError::ClusterAuthorizationFailed)
            }

            fn request(calls: &[Self]) -> $request {
                let mut request = <$request>::default();
                if let Some(Self(key, _)) = calls.first() {
                    request.group_id = StrBytes::from_string(key.group_id.to_string());
                }
                for (topic_id, partitions) in by_topic(calls.iter().map(|it| (&it.0, &it.1))) {
                    let mut topic = <$topic>::default();
                    topic.topic_id = topic_id;
                    topic.partitions = partitions.into_iter().map($entry).collect();
                    request.topics.push(topic);
                }
                request
            }

            fn outcomes(calls: &[Self], response: &<$request as Request>::Response) -> Vec<Outcome> {
                let mut results = BTreeMap::new();
                for topic in &response.results {
                    let partitions = topic.partitions.iter();
                    results.extend(partitions.map(|it| ((topic.topic_id, it.partition), it)));
                }
                let outcomes = calls.iter().map(|Self(key, $own)| {
                    let result = results.get(&(key.topic_id, key.partition));
                    let result = *result.ok_or_else(|| malformed("lacks the partition"))?;
                    check(result.error_code, result.error_message.as_deref())?;
                    let $result = result;
                    $state
                });
                outcomes.collect()
            }

            $($more)*
        }
    };
}

state_call! {
    InitializeCall((i32, i64)): initialize::InitializeShareGroupStateRequest, initialize::InitializeStateData, 0..=0;
    entry: |(partition, calls)| {
        initialize::PartitionData::default()
            .with_partition(partition)
            .with_state_epoch(calls[0].0)
            .with_start_offset(calls[0].1)
    };
    state(_, _): Ok(NO_STATE);
}

state_call! {
    ReadCall((i32, Option<LogEpochs>)): read::ReadShareGroupStateRequest, read::ReadStateData, 0..=0;
    entry: |(partition, calls)| {
        let (leader_epoch, epochs) = calls[0];
        let field = epochs.as_ref().map(|epochs| (LOG_EPOCHS_TAG, epochs.encode().into()));
        read::PartitionData::default()
            .with_partition(partition)
            .with_leader_epoch(*leader_epoch)
            .with_unknown_tagged_fields(field.into_iter().collect())
    };
    state((leader_epoch, _), result): read_state(*leader_epoch, result);
}

state_call! {
    WriteCall(StoredState): write::WriteShareGroupStateRequest, write::WriteStateData, 0..=1;
    entry: |(partition, changes)| write_entry(partition, &changes);
    state(_, _): Ok(NO_STATE);

    /// Writes of the same epochs are merged, so that the acknowledgements of many members in one partition wait for one
    /// round of replication together.
    fn joins(&self, earlier: &Self) -> bool {
        let epochs = |call: &Self| (call.1.state_epoch, call.1.leader_epoch);
        epochs(self) == epochs(earlier)
    }
}

state_call! {
    DeleteCall(()): delete::DeleteShareGroupStateRequest, delete::DeleteStateData, 0..=0;
    entry: |(partition, _)| delete::PartitionData::default().with_partition(partition);
    state(_, _): Ok(NO_STATE);
}

state_call! {
    SummaryCall(Option<LogEpochs>): summary::ReadShareGroupStateSummaryRequest, summary::ReadStateSummaryData, 0..=1;
    entry: |(partition, calls)| summary::PartitionData {
        partition,
        leader_epoch: 0,
        log_epochs: calls[0].as_ref().map(|epochs| Opaque(epochs.encode().into())),
    };
    state(_, result): Ok(StoredState {
        state_epoch: result.state_epoch,
        leader_epoch: result.leader_epoch,
        start_offset: result.start_offset,
        delivery_complete_count: result.delivery_complete_count,
        batches: Vec::new(),
    });
}

/// Groups calls by topic and partition. No list in the result is empty.
fn by_topic<'a, T>(
    calls: impl Iterator<Item = (&'a SharePartitionKey, T)>,
) -> BTreeMap<Uuid, BTreeMap<i32, Vec<T>>> {
    let mut topics = BTreeMap::<_, BTreeMap<_, Vec<_>>>::new();
    for (key, call) in calls {
        let partitions = topics.entry(key.topic_id).or_default();
        partitions.entry(key.partition).or_default().push(call);
    }
    topics
}

fn write_entry(partition: i32, changes: &[&StoredState]) -> write::PartitionData {
    let mut all = changes[0].clone();
    changes[1..].iter().for_each(|change| all.merge(change));
    let batches = all.batches.iter().map(|batch| write::StateBatch {
        first_offset: batch.first_offset,
        last_offset: batch.last_offset,
        delivery_state: batch.state as i8,
        delivery_count: batch.delivery_count,
    });
    write::PartitionData {
        partition,
        state_epoch: all.state_epoch,
        leader_epoch: all.leader_epoch,
        start_offset: all.start_offset,
        delivery_complete_count: all.delivery_complete_count,
        state_batches: batches.collect(),
    }
}

fn read_state(
    leader_epoch: i32,
    result: &read_share_group_state_response::PartitionResult,
) -> Outcome {
    let batches = result.state_batches.iter().map(|batch| {
        let state = DeliveryState::from_code(batch.delivery_state);
        Ok(StateBatch {
            first_offset: batch.first_offset,
            last_offset: batch.last_offset,
            state: state.ok_or_else(|| malformed("has an unknown delivery state"))?,
            delivery_count: batch.delivery_count,
        })
    });
    Ok(StoredState {
        state_epoch: result.state_epoch,
        leader_epoch,
        start_offset: result.start_offset,
        batches: batches.collect::<Result<_, _>>()?,
        ..NO_STATE
    })
}

fn check(code: i16, message: Option<&str>) -> Result<(), Failure> {
    match (ResponseError::try_from_code(code), message) {
        (None, _) => Ok(()),
        (Some(error), Some(message)) => Err(Failure::new(error, message)),
        (Some(error), None) => Err(failure(error)),
    }
}

fn malformed(fault: &str) -> Failure {
    let message = format!("The share coordinator's response {fault}.");
    Failure::new(ResponseError::UnknownServerError, message)
}

#[cfg(test)]
mod tests {
    use highwater_wire::messages::write_share_group_state_response::*;

    use super::*;

    fn accept(partition: i32, leader_epoch: i32, offset: i64) -> WriteCall {
        let key = SharePartitionKey {
            group_id: "g".into(),
            topic_id: Uuid::from_u128(7),
            partition,
        };
        let batch = StateBatch {
            first_offset: offset,
            last_offset: offset,
            state: DeliveryState::Acknowledged,
            delivery_count: 1,
        };
        let change = StoredState {
            leader_epoch,
            batches: vec![batch],
            ..NO_STATE
        };
        WriteCall(key, change)
    }

    #[test]
    fn writes_of_one_leader_to_one_partition_share_an_entry_and_its_result() {
        let calls = [accept(0, 3, 5), accept(1, 3, 9), accept(0, 3, 6)];
        assert!(calls[2].joins(&calls[0]) && !accept(0, 2, 7).joins(&calls[0]));
        let request = WriteCall::request(&calls);
        let entries = request.topics[0].partitions.iter().map(|entry| {
            let batches = entry.state_batches.iter();
            Vec::from_iter(batches.map(|it| (it.first_offset, it.last_offset)))
        });
        assert_eq!(Vec::from_iter(entries), [[(5, 6)], [(9, 9)]]);

        let fenced = PartitionResult {
            error_code: ResponseError::FencedLeaderEpoch.code(),
            ..PartitionResult::default()
        };
        let results = vec![WriteStateResult {
            topic_id: Uuid::from_u128(7),
            partitions: vec![fenced],
        }];
        let outcomes = WriteCall::outcomes(&calls, &WriteShareGroupStateResponse { results });
        let codes = outcomes.into_iter().map(|it| it.unwrap_err().error.code());
        assert_eq!(Vec::from_iter(codes), [74, -1, 74]);
    }
}
