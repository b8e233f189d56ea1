//! BrokerHeartbeat: the state machine by which the controller fences, unfences and shuts down
//! brokers.
//!
//! | state | heartbeat | next state |
//! |---|---|---|
//! | fenced | wants no fence, and has applied its own registration | unfenced |
//! | fenced | wants to shut down | may shut down |
//! | unfenced | wants a fence | fenced, or may shut down if it wants that too |
//! | unfenced | wants to shut down | controlled shutdown, or may shut down if it leads nothing |
//! | controlled shutdown | leads nothing, and all active brokers know that | may shut down |
//!
//! For example, broker 1 asks to shut down, and the records that move its leaderships end at
//! metadata offset 900. It keeps running until every active broker has reported offset 900 or
//! later. Before that, a broker could still send clients to it.

use highwater_types::{BrokerEpoch, BrokerId};
use uuid::Uuid;

use super::broker_changes::{
    begin_controlled_shutdown, fence_broker, take_directories_offline, unfence_broker,
};
use super::brokers::{check_broker_epoch, registered};
use super::election_context::ElectionContext;
use super::error::ClusterError;
use super::image::{BrokerRegistration, ClusterImage};
use super::liveness::BrokerLiveness;
use super::records::MetadataRecord;
use super::topic_rules::ReplicationDefaults;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerHeartbeat {
    pub id: BrokerId,
    pub epoch: BrokerEpoch,
    /// The last metadata offset that it has applied.
    pub current_metadata_offset: i64,
    /// It wants to be, or to stay, fenced.
    pub want_fence: bool,
    pub want_shut_down: bool,
    pub offline_log_dirs: Vec<Uuid>,
}

/// The state that the controller gives a broker in reply to a heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrokerControlState {
    /// The broker may neither lead nor join an ISR.
    Fenced,
    /// The broker may lead and be in ISRs.
    Unfenced,
    /// The broker's leaderships are moving. It keeps running until all active brokers know that.
    ControlledShutdown,
    /// The broker is fenced and may stop.
    ShutdownNow,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HeartbeatReply {
    /// Whether the broker has applied the metadata up to its registration.
    pub is_caught_up: bool,
    /// The broker knows of every leadership that it has lost once it has applied the metadata up to here.
    pub deposed_offset: i64,
    /// The broker's state from now on.
    pub state: BrokerControlState,
    /// In controlled shutdown: the metadata offset from which on the broker leads nothing. The
    /// caller passes it to [`BrokerLiveness::on_controlled_shutdown`] once the records are
    /// committed.
    pub controlled_shutdown_offset: Option<i64>,
}

impl HeartbeatReply {
    /// Whether the broker is fenced, which includes one that may shut down.
    pub fn is_fenced(&self) -> bool {
        matches!(
            self.state,
            BrokerControlState::Fenced | BrokerControlState::ShutdownNow
        )
    }

    pub fn should_shut_down(&self) -> bool {
        self.state == BrokerControlState::ShutdownNow
    }
}

/// Decides a BrokerHeartbeat request: returns the records that fence, unfence or shut down the
/// broker or take its failed directories offline, and the reply. `liveness` must already have been
/// told of the heartbeat.
pub fn broker_heartbeat(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    liveness: &BrokerLiveness,
    heartbeat: &BrokerHeartbeat,
) -> Result<(Vec<MetadataRecord>, HeartbeatReply), ClusterError> {
    let (id, epoch) = (heartbeat.id, heartbeat.epoch);
    check_broker_epoch(image, id, epoch)?;
    let broker = registered(image, id)?;
    let is_caught_up = heartbeat.current_metadata_offset >= epoch.0;
    let state = next_state(image, liveness, broker, heartbeat, is_caught_up);
    let context = ElectionContext::new(image, defaults, liveness);
    let mut records = match (current_state(broker), state) {
        (current, next) if current == next => Vec::new(),
        // Fenced already: nothing changes.
        (BrokerControlState::Fenced, BrokerControlState::ShutdownNow) => Vec::new(),
        (_, BrokerControlState::Fenced | BrokerControlState::ShutdownNow) => {
            fence_broker(context, id)?
        }
        (_, BrokerControlState::Unfenced) => unfence_broker(context, id, epoch)?,
        (_, BrokerControlState::ControlledShutdown) => begin_controlled_shutdown(context, id)?,
    };
    if !heartbeat.offline_log_dirs.is_empty() {
        let offline = &heartbeat.offline_log_dirs;
        // The directories are handled on the image that the records so far produce.
        let last_offset = image.offset() + records.len() as i64;
        let (changed, _) = image
            .apply(&records, last_offset, image.epoch())
            .map_err(|error| ClusterError::UnknownServerError(error.to_string()))?;
        let context = ElectionContext::new(&changed, defaults, liveness);
        records.extend(take_directories_offline(context, id, offline)?);
    }
    let controlled_shutdown_offset = (state == BrokerControlState::ControlledShutdown)
        .then(|| image.offset() + records.len() as i64);
    let reply = HeartbeatReply {
        is_caught_up,
        deposed_offset: image.depositions.of(id),
        state,
        controlled_shutdown_offset,
    };
    Ok((records, reply))
}

/// The state that a broker's registration shows.
fn current_state(broker: &BrokerRegistration) -> BrokerControlState {
    match (broker.fenced, broker.in_controlled_shutdown) {
        (true, _) => BrokerControlState::Fenced,
        (false, true) => BrokerControlState::ControlledShutdown,
        (false, false) => BrokerControlState::Unfenced,
    }
}

/// The state to which a heartbeat moves `broker`, by the table at the top of this module.
fn next_state(
    image: &ClusterImage,
    liveness: &BrokerLiveness,
    broker: &BrokerRegistration,
    heartbeat: &BrokerHeartbeat,
    is_caught_up: bool,
) -> BrokerControlState {
    use BrokerControlState::{ControlledShutdown, Fenced, ShutdownNow, Unfenced};
    match current_state(broker) {
        Fenced if heartbeat.want_shut_down => ShutdownNow,
        Fenced if !heartbeat.want_fence && is_caught_up => Unfenced,
        Fenced => Fenced,
        Unfenced if heartbeat.want_fence && heartbeat.want_shut_down => ShutdownNow,
        Unfenced if heartbeat.want_fence => Fenced,
        Unfenced if heartbeat.want_shut_down && !leads_anything(image, broker.id) => ShutdownNow,
        Unfenced if heartbeat.want_shut_down => ControlledShutdown,
        Unfenced => Unfenced,
        _ if leads_anything(image, broker.id) => ControlledShutdown,
        _ => match liveness.controlled_shutdown_offset(broker.id, broker.epoch) {
            Some(offset) if offset <= liveness.lowest_active_offset(image) => ShutdownNow,
            // An active broker has not seen the move yet, or an earlier controller began it. In
            // that case the reply supplies the current offset, which is late enough.
            _ => ControlledShutdown,
        },
    }
}

fn leads_anything(image: &ClusterImage, id: BrokerId) -> bool {
    let mut partitions = image.topics().flat_map(|topic| &topic.partitions);
    partitions.any(|partition| partition.leader == Some(id))
}
