//! InitProducerId (key 22): an id and an epoch for an idempotent or a transactional producer.

use highwater_controller::authorizer::Resource;
use highwater_coordinator::transactions::{Answer, ProducerIdAndEpoch, ProducerIdSource};
use highwater_diagnosis::{About, What};
use highwater_network::RequestContext;
use highwater_wire::Reply;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{InitProducerIdRequest, InitProducerIdResponse, ProducerId};

use super::fenced::producer_code;
use crate::api::coordinator_answer::reply;
use crate::node::TransactionsPart;

const PRODUCER_FENCED: i16 = 4;

/// An idempotent producer always gets a new id: there is nothing that an epoch of its old one would have to fence.
pub(super) async fn handle(
    part: &TransactionsPart,
    ctx: RequestContext,
    request: InitProducerIdRequest,
) -> Reply {
    let allowed = match &request.transactional_id {
        Some(id) => part.authorizer.check(&ctx, Resource::TransactionalId(id)),
        None => part.authorizer.check_any_topic(&ctx),
    };
    let known = allowed.and_then(|()| known_producer(&request));
    let answer = match (known, &request.transactional_id) {
        (Err(error), _) => Answer::Ready(Err(error)),
        (Ok(known), Some(id)) => {
            part.transactions
                .init_producer_id(id, request.transaction_timeout_ms, known)
        }
        (Ok(_), None) => Answer::Ready(match part.producer_ids.allocate().await {
            Some(id) => Ok(ProducerIdAndEpoch { id, epoch: 0 }),
            // Idempotent producers ask again.
            None => Err(ResponseError::CoordinatorLoadInProgress),
        }),
    };
    reply(&ctx, answer, move |ctx, outcome| {
        let id = request.transactional_id.as_ref();
        if let (Some(id), Ok(None), Ok(_)) = (id, known, outcome) {
            ctx.record(About::transactional_id(id), What::TookTransactionalId, "");
        }
        let producer = outcome.unwrap_or(ProducerIdAndEpoch::NONE);
        let response = InitProducerIdResponse::default()
            .with_error_code(producer_code(ctx, id, outcome.err(), PRODUCER_FENCED))
            .with_producer_id(ProducerId(producer.id))
            .with_producer_epoch(producer.epoch);
        ctx.encode(&response)
    })
}

fn known_producer(
    request: &InitProducerIdRequest,
) -> Result<Option<ProducerIdAndEpoch>, ResponseError> {
    match (request.producer_id.0, request.producer_epoch) {
        (-1, -1) => Ok(None),
        (-1, _) | (_, -1) => Err(ResponseError::InvalidRequest),
        (id, epoch) => Ok(Some(ProducerIdAndEpoch { id, epoch })),
    }
}
