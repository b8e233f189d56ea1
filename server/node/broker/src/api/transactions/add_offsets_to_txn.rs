//! AddOffsetsToTxn (key 25): adds a group's partition of `__consumer_offsets` to a transaction.

use highwater_controller::authorizer::Resource;
use highwater_coordinator::transactions::{Answer, ProducerIdAndEpoch};
use highwater_groups::OFFSETS_TOPIC;
use highwater_network::RequestContext;
use highwater_storage::TopicPartition;
use highwater_wire::Reply;
use kafka_protocol::messages::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};

use super::fenced::producer_code;
use crate::api::coordinator_answer::reply;
use crate::node::TransactionsPart;

const PRODUCER_FENCED: i16 = 2;

pub(super) fn handle(
    part: &TransactionsPart,
    ctx: &RequestContext,
    request: AddOffsetsToTxnRequest,
) -> Reply {
    let producer = ProducerIdAndEpoch {
        id: request.producer_id.0,
        epoch: request.producer_epoch,
    };
    let partition =
        TopicPartition::new(OFFSETS_TOPIC, part.groups.partition_for(&request.group_id));
    let check = |resource| part.authorizer.check(ctx, resource);
    let id = &request.transactional_id;
    let allowed = check(Resource::TransactionalId(id))
        .and_then(|()| check(Resource::Group(&request.group_id)));
    let answer = match allowed {
        Ok(()) => part
            .transactions
            .add_partitions(id, producer, &[partition], 0),
        Err(error) => Answer::Ready(Err(error)),
    };
    part.failovers.on_offsets_added(ctx);
    reply(ctx, answer, move |ctx, added| {
        let code = producer_code(
            ctx,
            Some(&request.transactional_id),
            added.err(),
            PRODUCER_FENCED,
        );
        ctx.encode(&AddOffsetsToTxnResponse::default().with_error_code(code))
    })
}
