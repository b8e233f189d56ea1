//! AddRaftVoter and RemoveRaftVoter (KIP-853): a controller becomes a voter, or ceases to be one.

use std::time::Duration;

use highwater_config::QuorumVoter;
use highwater_controller::{VoterChange, VoterChangeError};
use highwater_error_code::ErrorCode;
use highwater_network::{Author, RequestContext};
use highwater_wire::messages::{AddRaftVoterRequest, AddRaftVoterResponse};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{RemoveRaftVoterRequest, RemoveRaftVoterResponse};

use crate::api::refusal::{Refusal, refused_with};
use crate::node::ClusterPart;

/// The longest wait for a change: the reason is to reach a client before its own timeout, 30 seconds by default.
const MAX_WAIT: Duration = Duration::from_secs(20);

pub(super) async fn add(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &AddRaftVoterRequest,
) -> Result<AddRaftVoterResponse, Refusal> {
    let timeout = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let (change, timeout) = (addition(part, request), timeout.min(MAX_WAIT));
    let (cluster_id, when_committed) = (request.cluster_id.as_deref(), request.ack_when_committed);
    submit(part, ctx, cluster_id, change, timeout, when_committed).await?;
    Ok(AddRaftVoterResponse {
        error_message: None,
        ..AddRaftVoterResponse::default()
    })
}

pub(super) async fn remove(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &RemoveRaftVoterRequest,
) -> Result<RemoveRaftVoterResponse, Refusal> {
    let (id, directory_id) = (request.voter_id, request.voter_directory_id);
    let change = if id >= 0 {
        Ok(VoterChange::Remove { id, directory_id })
    } else {
        Err(invalid_voter())
    };
    let cluster_id = request.cluster_id.as_deref();
    submit(part, ctx, cluster_id, change, MAX_WAIT, true).await?;
    Ok(RemoveRaftVoterResponse::default().with_error_message(None))
}

fn invalid_voter() -> VoterChangeError {
    VoterChangeError::Invalid("The request has no valid voter id and directory id.".to_owned())
}

fn addition(
    part: &ClusterPart,
    request: &AddRaftVoterRequest,
) -> Result<VoterChange, VoterChangeError> {
    if request.voter_id < 0 || request.voter_directory_id.is_nil() {
        return Err(invalid_voter());
    }
    let config = part.config.current();
    let own = config.controller_listeners.first();
    let name = own.map_or("CONTROLLER", |listener| listener.name.as_str());
    let mut listeners = request.listeners.iter();
    let listener = listeners
        .find(|listener| listener.name.eq_ignore_ascii_case(name))
        .ok_or_else(|| {
            VoterChangeError::Invalid(format!("The request has no endpoint for listener {name}."))
        })?;
    Ok(VoterChange::Add {
        voter: QuorumVoter {
            id: request.voter_id,
            host: listener.host.to_string(),
            port: listener.port,
        },
        directory_id: request.voter_directory_id,
    })
}

async fn submit(
    part: &ClusterPart,
    ctx: &RequestContext,
    cluster_id: Option<&str>,
    change: Result<VoterChange, VoterChangeError>,
    timeout: Duration,
    ack_when_committed: bool,
) -> Result<(), Refusal> {
    let own = part.controller.image().cluster_id().to_string();
    if let Some(given) = cluster_id.filter(|id| *id != own) {
        let text = format!("The request is for cluster {given}, but this is cluster {own}.");
        return Err(Refusal::new(ResponseError::InconsistentClusterId, text));
    }
    let server = part.controller.quorum_server();
    let outcome = match (server.filter(|_| part.controller.is_active()), change) {
        (None, _) => Err(VoterChangeError::NotLeader),
        (_, Err(error)) => Err(error),
        (Some(server), Ok(change)) => {
            let what = match &change {
                VoterChange::Add { voter, .. } => format!("added voter {}", voter.id),
                VoterChange::Remove { id, .. } => format!("removed voter {id}"),
            };
            let changed = server
                .change_voters(change, timeout, ack_when_committed)
                .await;
            changed.inspect(|()| Author::of(ctx).log(&what))
        }
    };
    outcome.map_err(|error| {
        let code = match error {
            // The broker that forwarded it asks the next controller.
            VoterChangeError::NotLeader if ctx.not_controller.is_some() => {
                ResponseError::NotController
            }
            _ => error.error_code(),
        };
        Refusal::new(code, error.to_string())
    })
}

refused_with!(error_code and message: AddRaftVoterRequest);
refused_with!(error_code and message: RemoveRaftVoterRequest);
