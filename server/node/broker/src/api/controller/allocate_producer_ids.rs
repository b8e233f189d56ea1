//! AllocateProducerIds (KIP-730): a block of producer ids for a broker.

use highwater_network::RequestContext;
use highwater_replication::cluster::producer_ids::allocate_producer_ids;
use highwater_storage::{BrokerEpoch, BrokerId};
use kafka_protocol::messages::{
    AllocateProducerIdsRequest, AllocateProducerIdsResponse, ProducerId,
};

use crate::api::metadata_change::commit;
use crate::api::refusal::{Refusal, refused_with};
use crate::node::ControllerPart;

pub(super) async fn handle(
    part: &ControllerPart,
    _: &RequestContext,
    request: &AllocateProducerIdsRequest,
) -> Result<AllocateProducerIdsResponse, Refusal> {
    let id = BrokerId(request.broker_id.0);
    let epoch = BrokerEpoch(request.broker_epoch);
    let submitted = commit(&part.controller, move |image| {
        allocate_producer_ids(image, id, epoch, highwater_host::random::u32)
    });
    let block = submitted.await?;
    Ok(AllocateProducerIdsResponse::default()
        .with_producer_id_start(ProducerId(block.start))
        .with_producer_id_len((block.end - block.start) as i32))
}

refused_with!(error_code: AllocateProducerIdsRequest);
