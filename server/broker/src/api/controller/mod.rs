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

use kafka_protocol::messages::*;

use super::table::{ApiEntry, api_table};

pub(super) const APIS: &[ApiEntry] = api_table! {
    on Controller {
        async BrokerRegistration(BrokerRegistrationRequest) => broker_registration::handle;
        async BrokerHeartbeat(BrokerHeartbeatRequest) => broker_heartbeat::handle;
        async AlterPartition(AlterPartitionRequest) => alter_partition::handle;
        async AllocateProducerIds(AllocateProducerIdsRequest) => allocate_producer_ids::handle;
        async AssignReplicasToDirs(AssignReplicasToDirsRequest) => assign_replicas_to_dirs::handle;
        async ControllerRegistration(ControllerRegistrationRequest) => controller_registration::handle;
        sync Fetch(FetchRequest) => fetch_metadata::handle;
        async FetchSnapshot(FetchSnapshotRequest) => fetch_snapshot::handle;
    }
};
