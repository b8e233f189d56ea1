//! BrokerRegistration (KIP-631): a broker run enters the cluster, fenced.

use std::sync::Arc;

use highwater_controller::replication_defaults;
use highwater_network::RequestContext;
use highwater_replication::cluster::records::{Endpoint, FeatureRange};
use highwater_replication::cluster::registration::{self, register_broker};
use highwater_storage::{BrokerEpoch, BrokerId};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{BrokerRegistrationRequest, BrokerRegistrationResponse};
use tokio::sync::oneshot;

use super::broker_requests::{refuse, with_sessions};
use crate::api::metadata_change::{active_epoch, commit};
use crate::api::refusal::{Refusal, refused_with};
use crate::node::ControllerPart;

pub(super) async fn handle(
    part: &ControllerPart,
    ctx: &RequestContext,
    request: &BrokerRegistrationRequest,
) -> Result<BrokerRegistrationResponse, Refusal> {
    let id = BrokerId(request.broker_id.0);
    let epoch = register(part, request).await.inspect_err(|Refusal { error, message }| {
// Brokers ask around until one controller is active.
if *error != ResponseError::NotController {
tracing::info!(broker_id = id.0, ?error, reason = message.as_deref(), peer = %ctx.peer, "refused to register a broker");
}
})?;
    // A process that dies before its first heartbeat must not keep the next one out.
    part.broker_sessions
        .on_heartbeat_over(ctx.connection_id, id, epoch);
    Ok(BrokerRegistrationResponse::default().with_broker_epoch(epoch.0))
}

refused_with!(error_code: BrokerRegistrationRequest);

async fn register(
    part: &ControllerPart,
    request: &BrokerRegistrationRequest,
) -> Result<BrokerEpoch, Refusal> {
    let epoch = active_epoch(&part.controller)?;
    let registration = registration_of(request);
    let id = registration.id;
    let defaults = replication_defaults(&part.config.current());
    let sessions = Arc::clone(&part.broker_sessions);
    let (decided, was_decided) = oneshot::channel();
    let submitted = commit(&part.controller, move |image| {
        sessions.with(epoch, image, |liveness, now_ms| {
            if let Some(predecessor) = registration.predecessor(image) {
                liveness.on_successor(id, predecessor);
            }
            let registered = register_broker(image, &defaults, liveness, registration, now_ms);
            if let Ok((_, broker_epoch)) = &registered {
                // The session starts before the record is committed, so that it counts when another process registers
                // with this id meanwhile.
                liveness.on_registered(id, *broker_epoch, now_ms);
                // The epoch is only read if the registration fails.
                let _ = decided.send(*broker_epoch);
            }
            registered
        })
    });
    let registered = submitted
        .await
        .map_err(|error| refuse(part, error, "a registration", id));
    if registered.is_err()
        && let Ok(broker_epoch) = was_decided.await
    {
        // It did not come into the metadata, or another controller decides over it.
        let _ = with_sessions(part, |liveness, image, _| {
            if image.broker(id).map(|known| known.epoch) != Some(broker_epoch) {
                liveness.on_session_end(id, broker_epoch);
            }
        });
    }
    let broker_epoch = registered?;
    tracing::info!(
        broker_id = id.0,
        broker_epoch = broker_epoch.0,
        "registered a broker"
    );
    Ok(broker_epoch)
}

fn registration_of(request: &BrokerRegistrationRequest) -> registration::BrokerRegistrationRequest {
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
    registration::BrokerRegistrationRequest {
        id: BrokerId(request.broker_id.0),
        cluster_id: request.cluster_id.to_string(),
        incarnation_id: request.incarnation_id,
        end_points: end_points.collect(),
        features: features.collect(),
        rack: request.rack.as_deref().map(str::to_owned),
        log_dirs: request.log_dirs.clone(),
        previous_broker_epoch: (request.previous_broker_epoch >= 0)
            .then_some(BrokerEpoch(request.previous_broker_epoch)),
    }
}
