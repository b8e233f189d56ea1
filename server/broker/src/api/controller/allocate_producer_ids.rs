//! AllocateProducerIds (KIP-730): a block of producer ids for a broker.

use highwater_network::RequestContext;
use highwater_replication::cluster::producer_ids::allocate_producer_ids;
use highwater_storage::{BrokerEpoch, BrokerId};
use highwater_wire::Reply;
use kafka_protocol::messages::{
    AllocateProducerIdsRequest, AllocateProducerIdsResponse, ProducerId,
};

use crate::api::metadata_change::{ChangeError, submit};
use crate::node::ControllerPart;

/// Handles an AllocateProducerIds request.
pub(super) async fn handle(
    part: &ControllerPart,
    ctx: RequestContext,
    request: AllocateProducerIdsRequest,
) -> Reply {
    let id = BrokerId(request.broker_id.0);
    let epoch = BrokerEpoch(request.broker_epoch);
    let submitted = submit(&part.controller, move |image| {
        allocate_producer_ids(image, id, epoch)
    });
    let response = match submitted.await.map_err(ChangeError::into_refusal) {
        Ok(block) => AllocateProducerIdsResponse::default()
            .with_producer_id_start(ProducerId(block.start))
            .with_producer_id_len((block.end - block.start) as i32),
        Err((error, _)) => {
            ctx.count_error(error);
            AllocateProducerIdsResponse::default().with_error_code(error.code())
        }
    };
    ctx.encode(&response).into()
}
