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
mod refused;

use kafka_protocol::messages::*;

use super::table::{ApiEntry, api_table};

pub(super) const APIS: &[ApiEntry] = api_table! {
    on Controller {
        async BrokerRegistration(BrokerRegistrationRequest) => broker_registration::handle, refused_by refused::broker_registration;
        async BrokerHeartbeat(BrokerHeartbeatRequest) => broker_heartbeat::handle, refused_by refused::broker_heartbeat;
        async AlterPartition(AlterPartitionRequest) => alter_partition::handle, refused_by refused::alter_partition;
        async AllocateProducerIds(AllocateProducerIdsRequest) => allocate_producer_ids::handle, refused_by refused::allocate_producer_ids;
        async AssignReplicasToDirs(AssignReplicasToDirsRequest) => assign_replicas_to_dirs::handle, refused_by refused::assign_replicas_to_dirs;
        async ControllerRegistration(ControllerRegistrationRequest) => controller_registration::handle, refused_by refused::controller_registration;
        sync Fetch(FetchRequest) => fetch_metadata::handle, refused_by refused::fetch_metadata;
        async FetchSnapshot(FetchSnapshotRequest) => fetch_snapshot::handle, refused_by refused::fetch_snapshot;
    }
};
