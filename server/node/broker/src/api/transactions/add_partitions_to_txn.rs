//! AddPartitionsToTxn (key 24): a client adds partitions to its transaction, or their leader adds or verifies them.

use highwater_controller::authorizer::Resource;
use highwater_coordinator::transactions::{Answer, EPOCH_PER_TRANSACTION, ProducerIdAndEpoch};
use highwater_network::RequestContext;
use highwater_peer::transactions::{inherited_of, positions_of};
use highwater_replication::cluster::topic_name::is_internal;
use highwater_storage::TopicPartition;
use highwater_wire::Reply;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTransaction;
use kafka_protocol::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
};
use kafka_protocol::messages::{AddPartitionsToTxnRequest, AddPartitionsToTxnResponse};

use super::fenced::producer_code;
use crate::api::coordinator_answer::reply;
use crate::node::TransactionsPart;

const PRODUCER_FENCED: i16 = 2;
/// From this version on the request comes from a broker, with any number of transactions (KIP-890).
const BATCH: i16 = 4;

/// One for each partition of a transaction, in the order of the request.
type Results = Vec<Result<(), ResponseError>>;

pub(super) fn handle(
    part: &TransactionsPart,
    ctx: &RequestContext,
    request: AddPartitionsToTxnRequest,
) -> Reply {
    let response = AddPartitionsToTxnResponse::default();
    if ctx.api_version < BATCH {
        let transaction = AddPartitionsToTxnTransaction::default()
            .with_transactional_id(request.v3_and_below_transactional_id)
            .with_producer_id(request.v3_and_below_producer_id)
            .with_producer_epoch(request.v3_and_below_producer_epoch)
            .with_topics(request.v3_and_below_topics);
        return reply(ctx, add(part, ctx, &transaction), move |ctx, results| {
            let topics = topic_results(ctx, transaction, results);
            ctx.encode(&response.with_results_by_topic_v3_and_below(topics))
        });
    }
    let transactions = request.transactions;
    let answers = transactions
        .iter()
        .map(|transaction| add(part, ctx, transaction));
    reply(ctx, Answer::all(answers.collect()), move |ctx, results| {
        let results = transactions
            .into_iter()
            .zip(results)
            .map(|(transaction, results)| {
                AddPartitionsToTxnResult::default()
                    .with_transactional_id(transaction.transactional_id.clone())
                    .with_topic_results(topic_results(ctx, transaction, results))
            });
        ctx.encode(&response.with_results_by_transaction(results.collect()))
    })
}

/// The response to a broker that lacks ClusterAction.
pub(super) fn refused(
    _: &AddPartitionsToTxnRequest,
    error: ResponseError,
    _version: i16,
) -> AddPartitionsToTxnResponse {
    AddPartitionsToTxnResponse::default().with_error_code(error.code())
}

fn add(
    part: &TransactionsPart,
    ctx: &RequestContext,
    transaction: &AddPartitionsToTxnTransaction,
) -> Answer<Results> {
    let is_from_client = ctx.api_version < BATCH;
    // A broker has asked for its client's rights itself.
    let check = |resource| {
        if is_from_client {
            part.authorizer.check(ctx, resource)
        } else {
            Ok(())
        }
    };
    let id = &transaction.transactional_id;
    if let Err(error) = check(Resource::TransactionalId(id)) {
        let count = transaction
            .topics
            .iter()
            .map(|topic| topic.partitions.len());
        return Answer::Ready(vec![Err(error); count.sum()]);
    }
    let image = part.controller.image();
    let (mut partitions, mut refusals) = (Vec::new(), Vec::new());
    for topic in &transaction.topics {
        let known = image.topic(&topic.name);
        let is_denied = (is_from_client && is_internal(&topic.name))
            || check(Resource::Topic(&topic.name)).is_err();
        for &index in &topic.partitions {
            refusals.push(Err(match known {
                _ if is_denied => ResponseError::TopicAuthorizationFailed,
                Some(known) if known.partition(index).is_some() => {
                    partitions.push(TopicPartition::new(known.name.clone(), index));
                    ResponseError::OperationNotAttempted
                }
                _ => ResponseError::UnknownTopicOrPartition,
            }));
        }
    }
    let count = partitions.len();
    if count < refusals.len() {
        return Answer::Ready(refusals);
    }
    let producer = ProducerIdAndEpoch {
        id: transaction.producer_id.0,
        epoch: transaction.producer_epoch,
    };
    let inherited = Vec::from_iter(transaction.topics.iter().flat_map(inherited_of));
    if !is_from_client
        && let Err(error) = part
            .transactions
            .check_inherited(id, producer.id, &inherited)
    {
        return Answer::Ready(vec![Err(error); count]);
    }
    if transaction.verify_only {
        let positions = transaction.topics.iter().flat_map(positions_of);
        let asked = Vec::from_iter(partitions.into_iter().zip(positions));
        let verified = part.transactions.verify_positions(id, producer, &asked);
        return Answer::Ready(verified.unwrap_or_else(|error| vec![Err(error); count]));
    }
    let version = if is_from_client {
        0
    } else {
        EPOCH_PER_TRANSACTION
    };
    let added = part
        .transactions
        .add_partitions(id, producer, &partitions, version);
    added.map(move |added| vec![added; count])
}

fn topic_results(
    ctx: &RequestContext,
    transaction: AddPartitionsToTxnTransaction,
    results: Results,
) -> Vec<AddPartitionsToTxnTopicResult> {
    let mut results = results.into_iter();
    let code = |error: Option<ResponseError>| match error {
        // The broker that asks passes the error on, and logs it with the producer's name.
        Some(error) if ctx.api_version >= BATCH => {
            ctx.count_quietly(error);
            error.code()
        }
        _ => producer_code(
            ctx,
            Some(&transaction.transactional_id),
            error,
            PRODUCER_FENCED,
        ),
    };
    let topics = transaction.topics.into_iter().map(|topic| {
        let partitions = topic
            .partitions
            .iter()
            .zip(&mut results)
            .map(|(index, result)| {
                AddPartitionsToTxnPartitionResult::default()
                    .with_partition_index(*index)
                    .with_partition_error_code(code(result.err()))
            });
        AddPartitionsToTxnTopicResult::default()
            .with_name(topic.name)
            .with_results_by_partition(partitions.collect())
    });
    topics.collect()
}
