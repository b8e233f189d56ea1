//! UnregisterBroker (KIP-631): a broker that is gone for good is taken out of the cluster.

use highwater_controller::replication_defaults;
use highwater_network::RequestContext;
use highwater_replication::cluster::broker_changes::unregister_broker;
use highwater_storage::BrokerId;
use highwater_wire::Reply;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{UnregisterBrokerRequest, UnregisterBrokerResponse};

use crate::api::forwarding::Forwarded;
use crate::api::metadata_change::{ChangeError, submit};
use crate::node::ClusterPart;

/// Handles an UnregisterBroker request.
pub(super) async fn handle(
    part: &ClusterPart,
    ctx: RequestContext,
    request: UnregisterBrokerRequest,
) -> Reply {
    let id = BrokerId(request.broker_id.0);
    let defaults = replication_defaults(&part.config.current());
    let submitted = submit(&part.controller, move |image| {
        unregister_broker(image, &defaults, id).map(|records| (records, ()))
    });
    let response = UnregisterBrokerResponse::default().with_error_message(None);
    let response = match submitted.await.map_err(ChangeError::into_refusal) {
        Ok(()) => response,
        Err((error, text)) => {
            ctx.count_error(error);
            response
                .with_error_code(error.code())
                .with_error_message(text)
        }
    };
    ctx.encode(&response).into()
}

impl Forwarded for UnregisterBrokerRequest {
    fn refused(&self, error: ResponseError, _version: i16) -> UnregisterBrokerResponse {
        UnregisterBrokerResponse::default()
            .with_error_code(error.code())
            .with_error_message(None)
    }
}
