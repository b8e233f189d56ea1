//! DescribeTransactions (key 65): the producer and the latest transaction of transactional ids.

use highwater_controller::authorizer::{Purpose, Resource};
use highwater_coordinator::transactions::TransactionMetadata;
use highwater_diagnosis::About;
use highwater_network::{Draft, RequestContext};
use highwater_wire::{Repeats, Reply};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_transactions_response::{TopicData, TransactionState};
use kafka_protocol::messages::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, ProducerId, TopicName,
};
use kafka_protocol::protocol::StrBytes;

use crate::api::coordinator_answer::text;
use crate::node::TransactionsPart;

pub(super) fn handle(
    part: &TransactionsPart,
    ctx: &RequestContext,
    request: DescribeTransactionsRequest,
) -> Reply {
    let (mut repeats, draft) = (Repeats::default(), Draft::new(ctx));
    let states = request.transactional_ids.into_iter().map(|id| {
        let allowed = part.authorizer.check(ctx, Resource::TransactionalId(&id));
        let allowed = allowed.and_then(|()| repeats.admit(id.0.clone()));
        let found = allowed.and_then(|()| part.transactions.describe(&id));
        let mut state = (found.and_then(|metadata| described(draft.begin_entry(), &metadata)))
            .unwrap_or_else(|error| {
                ctx.refuse(error, About::transactional_id(&id), "");
                TransactionState::default().with_error_code(error.code())
            });
        state.topics.retain(|each| {
            part.authorizer
                .permits(ctx, Purpose::See, Resource::Topic(&each.topic))
        });
        state.with_transactional_id(id)
    });
    let response =
        DescribeTransactionsResponse::default().with_transaction_states(states.collect());
    ctx.encode(&response).into()
}

fn described(
    draft: &Draft,
    metadata: &TransactionMetadata,
) -> Result<TransactionState, ResponseError> {
    let partitions = Vec::from_iter(&metadata.partitions);
    let topics = partitions
        .chunk_by(|a, b| a.topic == b.topic)
        .map(|of_topic| {
            TopicData::default()
                .with_topic(TopicName(text(&of_topic[0].topic)))
                .with_partitions(of_topic.iter().map(|each| each.partition).collect())
        });
    Ok(TransactionState::default()
        .with_transaction_state(StrBytes::from_static_str(metadata.state.as_str()))
        .with_transaction_timeout_ms(metadata.timeout_ms)
        .with_transaction_start_time_ms(metadata.start_ms)
        .with_producer_id(ProducerId(metadata.producer.id))
        .with_producer_epoch(metadata.producer.epoch)
        .with_topics(draft.collect(topics)?))
}
