//! UnregisterBroker (KIP-631): a broker that is gone for good is taken out of the cluster.

use highwater_controller::ElectionInputs;
use highwater_network::RequestContext;
use highwater_replication::cluster::broker_changes::unregister_broker;
use highwater_storage::BrokerId;
use kafka_protocol::messages::{UnregisterBrokerRequest, UnregisterBrokerResponse};

use crate::api::metadata_change::submit;
use crate::api::refusal::{Refusal, refused_with};
use crate::node::ClusterPart;

pub(super) async fn handle(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &UnregisterBrokerRequest,
) -> Result<UnregisterBrokerResponse, Refusal> {
    let id = BrokerId(request.broker_id.0);
    let inputs = ElectionInputs::new(&part.controller, &part.broker_sessions, &part.config);
    let submitted = submit(part, ctx, move |image| {
        inputs
            .decide(image, |context| unregister_broker(context, id))
            .map(|records| (records, ()))
    });
    submitted.await?;
    Ok(UnregisterBrokerResponse::default().with_error_message(None))
}

refused_with!(error_code and message: UnregisterBrokerRequest);
