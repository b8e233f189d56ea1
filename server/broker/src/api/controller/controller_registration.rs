//! ControllerRegistration (KIP-919): a controller says where it is reached and what it supports. Only voters are: every
//! registered controller has a say in which features the cluster may use.

use highwater_network::RequestContext;
use highwater_replication::cluster::records::{Endpoint, FeatureRange};
use highwater_replication::cluster::registration::{self, register_controller};
use highwater_wire::Reply;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{ControllerRegistrationRequest, ControllerRegistrationResponse};
use kafka_protocol::protocol::StrBytes;

use crate::api::metadata_change::{ChangeError, submit};
use crate::node::ControllerPart;

/// Handles a ControllerRegistration request.
pub(super) async fn handle(
    part: &ControllerPart,
    ctx: RequestContext,
    request: ControllerRegistrationRequest,
) -> Reply {
    let end_points = request.listeners.into_iter().map(|listener| Endpoint {
        name: listener.name.to_string(),
        host: listener.host.to_string(),
        port: listener.port,
        security_protocol: listener.security_protocol,
    });
    let features = request.features.into_iter().map(|feature| FeatureRange {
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
    let registered = match part.controller.quorum().is_voter(id) {
        true => {
            let submitted = submit(&part.controller, move |_| {
                Ok((vec![register_controller(registration)], ()))
            });
            submitted.await.map_err(ChangeError::into_refusal)
        }
        false => {
            let text = format!("Node {id} is no voter of the quorum.");
            Err((
                ResponseError::InvalidRequest,
                Some(StrBytes::from_string(text)),
            ))
        }
    };
    let response = ControllerRegistrationResponse::default().with_error_message(None);
    let response = match registered {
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
