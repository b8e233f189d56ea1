//! ControllerRegistration (KIP-919): a controller says where it is reached and what it supports. Only voters may
//! register, because every registered controller limits which features the cluster may use.

use highwater_network::RequestContext;
use highwater_replication::cluster::records::{Endpoint, FeatureRange};
use highwater_replication::cluster::registration::{self, register_controller};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{ControllerRegistrationRequest, ControllerRegistrationResponse};

use crate::api::metadata_change::commit;
use crate::api::refusal::{Refusal, refused_with};
use crate::node::ControllerPart;

pub(super) async fn handle(
    part: &ControllerPart,
    _: &RequestContext,
    request: &ControllerRegistrationRequest,
) -> Result<ControllerRegistrationResponse, Refusal> {
    let end_points = request.listeners.iter().map(|listener| Endpoint {
        name: listener.name.to_string(),
        host: listener.host.to_string(),
        port: listener.port,
        security_protocol: listener.security_protocol,
    });
    let features = request.features.iter().map(|feature| FeatureRange {
        name: feature.name.to_string(),
        min_supported_version: feature.min_supported_version,
        max_supported_version: feature.max_supported_version,
    });
    let registration = registration::ControllerRegistrationRequest {
        id: request.controller_id,
        incarnation_id: request.incarnation_id,
        end_points: end_points.collect(),
        features: features.collect(),
    };
    let id = registration.id;
    if !part.controller.quorum().is_voter(id) {
        let text = format!(
            "Node {id} is no voter of the quorum. Only a controller that is a voter can register."
        );
        return Err(Refusal::new(ResponseError::InvalidRequest, text));
    }
    let records = vec![register_controller(registration)];
    commit(&part.controller, |_| Ok((records, ()))).await?;
    part.controller.until_published().await;
    Ok(ControllerRegistrationResponse::default().with_error_message(None))
}

refused_with!(error_code and message: ControllerRegistrationRequest);
