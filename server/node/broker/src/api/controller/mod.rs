//! What brokers and other controllers ask a controller.

mod allocate_producer_ids;
mod alter_partition;
mod assign_replicas_to_dirs;
mod broker_heartbeat;
mod broker_registration;
mod broker_requests;
mod controller_registration;
mod fetch_metadata;
mod fetch_snapshot;
mod metadata_quorum;

use highwater_wire::messages::BrokerHeartbeatRequest;
use kafka_protocol::messages::*;

use super::table::{ApiEntry, api_table};

pub(super) const APIS: &[ApiEntry] = api_table! {
    on Controller {
        change BrokerRegistration(BrokerRegistrationRequest) => broker_registration::handle;
        change BrokerHeartbeat(BrokerHeartbeatRequest) => broker_heartbeat::handle;
        change AlterPartition(AlterPartitionRequest) => alter_partition::handle;
        change AllocateProducerIds(AllocateProducerIdsRequest) => allocate_producer_ids::handle;
        change AssignReplicasToDirs(AssignReplicasToDirsRequest) => assign_replicas_to_dirs::handle;
        change ControllerRegistration(ControllerRegistrationRequest) => controller_registration::handle;
        sync Fetch(FetchRequest) => fetch_metadata::handle, refused_by fetch_metadata::refused;
        change FetchSnapshot(FetchSnapshotRequest) => fetch_snapshot::handle;
    }
};
