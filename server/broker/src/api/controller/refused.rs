//! The responses to a node that lacks ClusterAction.

use kafka_protocol::ResponseError;
use kafka_protocol::messages::*;
use kafka_protocol::protocol::Request;

macro_rules! error_code_only {
    ($($name:ident($request:ty);)*) => {$(
        pub(super) fn $name(_: &$request, error: ResponseError, _version: i16) -> <$request as Request>::Response {
            <$request as Request>::Response::default().with_error_code(error.code())
        }
    )*};
}

error_code_only! {
    broker_registration(BrokerRegistrationRequest);
    broker_heartbeat(BrokerHeartbeatRequest);
    alter_partition(AlterPartitionRequest);
    allocate_producer_ids(AllocateProducerIdsRequest);
    assign_replicas_to_dirs(AssignReplicasToDirsRequest);
    controller_registration(ControllerRegistrationRequest);
    fetch_metadata(FetchRequest);
    fetch_snapshot(FetchSnapshotRequest);
}
