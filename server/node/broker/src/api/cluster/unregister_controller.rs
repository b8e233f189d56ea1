//! UnregisterController (KIP-1312): the registration of a controller that is gone for good is removed.

use highwater_network::RequestContext;
use highwater_replication::cluster::registration::unregister_controller;
use highwater_wire::messages::{UnregisterControllerRequest, UnregisterControllerResponse};
use kafka_protocol::ResponseError;

use crate::api::metadata_change::submit;
use crate::api::refusal::{Refusal, refused_with};
use crate::node::ClusterPart;

pub(super) async fn handle(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &UnregisterControllerRequest,
) -> Result<UnregisterControllerResponse, Refusal> {
    let (own, id) = (part.controller.broker_id().0, request.controller_id);
    let submitted = submit(part, ctx, move |image| {
        let record = unregister_controller(image, own, id)?;
        let was_registered = record.is_some();
        Ok((Vec::from_iter(record), was_registered))
    });
    if !submitted.await? {
        let text = format!("Controller ID {id} is not currently registered.");
        return Err(Refusal::new(ResponseError::ControllerIdNotRegistered, text));
    }
    tracing::info!(id, "unregistered a controller");
    Ok(UnregisterControllerResponse::default())
}

refused_with!(error_code and message: UnregisterControllerRequest);
