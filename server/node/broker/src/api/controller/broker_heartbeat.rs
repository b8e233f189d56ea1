//! BrokerHeartbeat (KIP-631): a broker reports that it is alive, and learns what it may do.

use std::sync::Arc;
use std::time::Duration;

use highwater_controller::replication_defaults;
use highwater_network::RequestContext;
use highwater_replication::cluster::ElectionContext;
use highwater_replication::cluster::cordon::cordon_record;
use highwater_replication::cluster::disks::DiskReport;
use highwater_replication::cluster::handovers::Handovers;
use highwater_replication::cluster::heartbeat::{
    BrokerControlState, BrokerHeartbeat, broker_heartbeat,
};
use highwater_replication::cluster::log_ends::decode_reports;
use highwater_storage::tags::encode_offset;
use highwater_storage::{BrokerEpoch, BrokerId};
use highwater_wire::messages::{BrokerHeartbeatRequest, BrokerHeartbeatResponse, Opaque};
use kafka_protocol::ResponseError;
use tokio::time::timeout;

use super::broker_requests::{refuse, with_sessions};
use crate::api::metadata_change::{active_epoch, commit};
use crate::api::refusal::{Refusal, refused_with};
use crate::node::ControllerPart;

/// From this version on a broker reports its cordoned directories. One that sends an earlier version cordons none.
const CORDONS: i16 = 2;

pub(super) async fn handle(
    part: &ControllerPart,
    ctx: &RequestContext,
    request: &BrokerHeartbeatRequest,
) -> Result<BrokerHeartbeatResponse, Refusal> {
    let heartbeat = BrokerHeartbeat {
        id: BrokerId(request.broker_id),
        epoch: BrokerEpoch(request.broker_epoch),
        current_metadata_offset: request.current_metadata_offset,
        want_fence: request.want_fence,
        want_shut_down: request.want_shut_down,
        offline_log_dirs: request.offline_log_dirs.clone(),
    };
    let log_ends = request.log_ends.as_ref().map_or(&[][..], |field| &field.0);
    let intact = request.intact.as_ref().map_or(&[][..], |field| &field.0);
    let handovers = request.handovers.as_ref().map_or(&[][..], |field| &field.0);
    let sync_times = request
        .sync_times
        .as_ref()
        .map_or(&[][..], |field| &field.0);
    let disks = (request.shortages.as_ref()).map(|it| DiskReport::decode(&it.0, &[], sync_times));
    let cordoned = if ctx.api_version >= CORDONS {
        request.cordoned_log_dirs.clone()
    } else {
        Some(Vec::new())
    };

    let controller_epoch = active_epoch(&part.controller)?;
    let reports = decode_reports(log_ends, intact).map_err(|_| ResponseError::InvalidRequest)?;
    let handovers = Handovers::decode(handovers).map_err(|_| ResponseError::InvalidRequest)?;
    let disks = disks
        .transpose()
        .map_err(|_| ResponseError::InvalidRequest)?;
    let (id, epoch) = (heartbeat.id, heartbeat.epoch);
    // Renews the session before the heartbeat is queued, so that a busy controller does not take its brokers for dead.
    let worst_disk = with_sessions(part, |liveness, image, now_ms| {
        let offset = heartbeat.current_metadata_offset;
        liveness.on_heartbeat(image, id, epoch, offset, now_ms);
        if let Some(disks) = disks {
            liveness.on_disks(id, epoch, disks, now_ms);
        }
        liveness.worst_disk(now_ms)
    })?;
    if worst_disk.is_full() || worst_disk.is_slow() {
        part.broker_sessions.on_ailing_disk();
    }
    let defaults = replication_defaults(&part.config.current());
    let sessions = Arc::clone(&part.broker_sessions);
    let submitted = commit(&part.controller, move |image| {
        sessions.log_ends().add(image, id, epoch, reports);
        let (mut records, reply) = sessions.with(controller_epoch, image, |liveness, _| {
            broker_heartbeat(image, &defaults, liveness, &heartbeat).map(|(mut records, reply)| {
                // Other records may change the same partitions.
                if records.is_empty() {
                    let context = ElectionContext::new(image, &defaults, liveness);
                    records = handovers.elections(context, id);
                }
                (records, reply)
            })
        })?;
        records.extend(cordoned.and_then(|dirs| cordon_record(image, id, &dirs)));
        Ok((records, reply))
    });
    // A broker waits for half a session. Behind a slow commit it would then close its connection, and be taken for dead.
    let session_ms = part.broker_sessions.config().session_timeout_ms;
    let patience = Duration::from_millis(session_ms.unsigned_abs()) * 4 / 9;
    let reply = timeout(patience, submitted)
        .await
        .map_err(|_| ResponseError::RequestTimedOut)?
        .map_err(|error| refuse(part, error, "a heartbeat", id))?;
    part.broker_sessions
        .on_heartbeat_over(ctx.connection_id, id, epoch);
    // This fails if another controller has taken over meanwhile, which then learns the broker's state from its next
    // heartbeat.
    let _ = with_sessions(part, |liveness, _, _| {
        if let Some(offset) = reply.controlled_shutdown_offset {
            liveness.on_controlled_shutdown(id, epoch, offset);
        }
        if reply.state == BrokerControlState::ShutdownNow {
            liveness.on_session_end(id, epoch);
        }
    });
    Ok(BrokerHeartbeatResponse {
        is_caught_up: reply.is_caught_up,
        is_fenced: reply.is_fenced(),
        should_shut_down: reply.should_shut_down(),
        deposed: Some(Opaque(encode_offset(reply.deposed_offset))),
        probe: worst_disk.is_slow().then(Opaque::default),
        ..BrokerHeartbeatResponse::default()
    })
}

// The response says that the broker is fenced, which is the field's default.
refused_with!(error_code: BrokerHeartbeatRequest);
