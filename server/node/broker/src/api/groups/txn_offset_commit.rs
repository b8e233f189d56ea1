//! TxnOffsetCommit (key 28): a producer commits a group's offsets as part of its transaction.

use highwater_controller::authorizer::Resource;
use highwater_coordinator::transactions::ProducerIdAndEpoch;
use highwater_groups::offsets_log::transactional_error;
use highwater_groups::runtime::Answer;
use highwater_groups::shared_text;
use highwater_groups::state::{CommitRequest, OffsetToCommit, TransactionalProducer};
use highwater_network::RequestContext;
use highwater_wire::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use highwater_wire::messages::{TxnOffsetCommitRequest, TxnOffsetCommitResponse};
use highwater_wire::{Reply, ResponseBody};
use kafka_protocol::ResponseError;

use super::commit_results::{Results, Topics, unknown_group_error};
use super::sender::Sender;
use crate::api::coordinator_answer::{owned, owned_option, reply};
use crate::node::GroupsPart;

/// From this version on clients retry COORDINATOR_LOAD_IN_PROGRESS.
const LOAD_IN_PROGRESS: i16 = 2;
/// From this version on clients know TRANSACTION_ABORTABLE.
const ABORTABLE: i16 = 4;
/// From this version on the request itself adds the group's partition to the transaction (KIP-890).
const ADDS_PARTITION: i16 = 5;
/// From this version on topics are named by id (KIP-1319).
const TOPIC_IDS: i16 = 6;

/// Appends the offsets once the transaction coordinator has confirmed that it will send a marker for them. Later
/// requests of the connection wait for the append, but not for its commit.
pub(super) async fn handle(
    part: &GroupsPart,
    ctx: RequestContext,
    request: TxnOffsetCommitRequest,
) -> Reply {
    let sender = Sender::new(&request.group_id, request.group_instance_id.as_ref());
    let mut results = Results::default();
    let offsets = known_offsets(part, &ctx, &request, &mut results);
    if offsets.is_empty() {
        return respond(&ctx, &sender, results).into();
    }
    let commit = CommitRequest {
        group_id: owned(&request.group_id),
        member_id: owned(&request.member_id),
        instance_id: owned_option(request.group_instance_id.as_ref()),
        generation: request.generation_id_or_member_epoch,
        retention_ms: None,
        unknown_group_error: unknown_group_error(ctx.api_version >= TOPIC_IDS),
        offsets,
    };
    let answer = match verify(part, ctx.api_version, &request).await {
        Ok(producer) => part.groups.commit_transactional_offsets(&commit, producer),
        Err(error) => Answer::Ready(Err(error)),
    };
    reply(&ctx, answer, move |ctx, outcome| {
        let outcome = outcome.map_err(|error| error_for_version(error, ctx.api_version));
        results.add_outcome(&commit.offsets, outcome);
        respond(ctx, &sender, results)
    })
}

fn known_offsets(
    part: &GroupsPart,
    ctx: &RequestContext,
    request: &TxnOffsetCommitRequest,
    results: &mut Results,
) -> Vec<OffsetToCommit> {
    let check = |resource| part.authorizer.check(ctx, resource);
    let topics = Topics {
        image: &part.controller.image(),
        authorizer: &part.authorizer,
        ctx,
        allowed: check(Resource::TransactionalId(&request.transactional_id))
            .and_then(|()| check(Resource::Group(&request.group_id))),
    };
    let mut offsets = Vec::new();
    for topic in &request.topics {
        let topic_id = (ctx.api_version >= TOPIC_IDS).then_some(topic.topic_id);
        let found = topics.find(&topic.name, topic_id);
        for partition in &topic.partitions {
            let known = results.admit(&found, partition.partition_index);
            offsets.extend(known.map(|known| OffsetToCommit {
                topic: known.name.clone(),
                topic_id: known.id.0,
                partition: partition.partition_index,
                offset: partition.committed_offset,
                leader_epoch: partition.committed_leader_epoch,
                metadata: shared_text(partition.committed_metadata.as_deref().unwrap_or_default()),
            }));
        }
    }
    offsets
}

async fn verify(
    part: &GroupsPart,
    api_version: i16,
    request: &TxnOffsetCommitRequest,
) -> Result<TransactionalProducer, ResponseError> {
    let partition = part.groups.served_partition(&request.group_id)?;
    let producer = ProducerIdAndEpoch {
        id: request.producer_id,
        epoch: request.producer_epoch,
    };
    // With verification off nobody else would refuse it, and no marker can end a transaction without a producer.
    if producer.id < 0 {
        return Err(ResponseError::InvalidProducerIdMapping);
    }
    let adds_partition = api_version >= ADDS_PARTITION;
    let verifying = part.verifier.verify_offsets(
        &request.transactional_id,
        producer,
        adds_partition,
        partition,
    );
    let verified = part.stop.until_set(verifying).await;
    let verified = verified.ok_or(ResponseError::CoordinatorNotAvailable)?;
    Ok(TransactionalProducer {
        producer_id: producer.id,
        producer_epoch: producer.epoch,
        check: verified.map_err(transactional_error)?,
    })
}

fn error_for_version(error: ResponseError, api_version: i16) -> ResponseError {
    match error {
        ResponseError::CoordinatorLoadInProgress if api_version < LOAD_IN_PROGRESS => {
            ResponseError::CoordinatorNotAvailable
        }
        ResponseError::TransactionAbortable if api_version < ABORTABLE => {
            ResponseError::InvalidTxnState
        }
        _ => error,
    }
}

fn respond(ctx: &RequestContext, sender: &Sender, results: Results) -> ResponseBody {
    let topics = results.topics.into_iter().map(|topic| {
        let partitions = topic
            .partitions
            .into_iter()
            .map(
                |(partition_index, error)| TxnOffsetCommitResponsePartition {
                    partition_index,
                    error_code: sender.code_of_topic(ctx, &topic.name, error),
                },
            );
        TxnOffsetCommitResponseTopic {
            partitions: partitions.collect(),
            name: topic.name.0,
            topic_id: topic.topic_id,
        }
    });
    ctx.encode(&TxnOffsetCommitResponse {
        topics: topics.collect(),
        ..Default::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_clients_get_errors_that_they_know() {
        let codes = |error| {
            [1, 2, 3, 4]
                .map(|version| error_for_version(transactional_error(error), version).code())
        };
        assert_eq!(codes(ResponseError::NetworkException), [15, 14, 14, 14]);
        assert_eq!(
            codes(ResponseError::TransactionAbortable),
            [48, 48, 48, 120]
        );
    }
}
