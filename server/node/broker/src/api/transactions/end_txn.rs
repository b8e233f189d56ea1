//! EndTxn (key 26): commits or aborts a transaction.

use highwater_controller::authorizer::Resource;
use highwater_coordinator::transactions::{Answer, EPOCH_PER_TRANSACTION, ProducerIdAndEpoch};
use highwater_network::RequestContext;
use highwater_wire::Reply;
use kafka_protocol::messages::{EndTxnRequest, EndTxnResponse, ProducerId};

use super::fenced::producer_code;
use crate::api::coordinator_answer::reply;
use crate::node::TransactionsPart;

const PRODUCER_FENCED: i16 = 2;
/// From this version on the client takes a new epoch from the response, whatever `transaction.version` is.
const EPOCH_BUMP: i16 = 5;

pub(super) fn handle(
    part: &TransactionsPart,
    ctx: &RequestContext,
    request: EndTxnRequest,
) -> Reply {
    ctx.session.limit_silence(None);
    let producer = ProducerIdAndEpoch {
        id: request.producer_id.0,
        epoch: request.producer_epoch,
    };
    let version = if ctx.api_version >= EPOCH_BUMP {
        EPOCH_PER_TRANSACTION
    } else {
        0
    };
    let id = &request.transactional_id;
    let answer = match part.authorizer.check(ctx, Resource::TransactionalId(id)) {
        Ok(()) => part
            .transactions
            .end_transaction(id, producer, request.committed, version),
        Err(error) => Answer::Ready(Err(error)),
    };
    reply(ctx, answer, move |ctx, outcome| {
        let next = outcome.unwrap_or(ProducerIdAndEpoch::NONE);
        let response = EndTxnResponse::default()
            .with_error_code(producer_code(
                ctx,
                Some(&request.transactional_id),
                outcome.err(),
                PRODUCER_FENCED,
            ))
            .with_producer_id(ProducerId(next.id))
            .with_producer_epoch(next.epoch);
        ctx.encode(&response)
    })
}
