//! The parts of the broker that a handler can take as its first parameter. The whole `Broker` is not among them.

use std::sync::Arc;

use highwater_controller::ControllerHandle;
use highwater_coordinator::share_coordinator::ShareCoordinator;
use highwater_records::share::SharePart;
use highwater_replication::runtime::replica_manager::ReplicaManager;

use crate::diagnosis::Reporter;
use crate::node::{Broker, ClusterPart, ControllerPart, GroupsPart, RecordsPart, TransactionsPart};

/// Borrows a handler's part. The type of the handler's first parameter selects it at compile time.
pub(super) trait FromBroker<'a> {
    fn from_broker(broker: &'a Arc<Broker>) -> Self;
}

macro_rules! borrowed_from {
    ($($part:ty => $($field:ident).+;)*) => {$(
        impl<'a> FromBroker<'a> for &'a $part {
            fn from_broker(broker: &'a Arc<Broker>) -> Self {
                &broker.$($field).+
            }
        }
    )*};
}

// A handler takes the `Arc` if it keeps its part in a parked reply or moves it to another thread.
borrowed_from! {
    RecordsPart => parts.records;
    Arc<RecordsPart> => parts.records;
    Arc<SharePart> => parts.share;
    GroupsPart => parts.groups;
    Arc<GroupsPart> => parts.groups;
    TransactionsPart => parts.transactions;
    ClusterPart => parts.cluster;
    Arc<ClusterPart> => parts.cluster;
    ControllerPart => parts.controller;
    Arc<ControllerPart> => parts.controller;
    ShareCoordinator => share_coordinator;
    ControllerHandle => controller;
    ReplicaManager => replicas;
    Arc<ReplicaManager> => replicas;
}

impl<'a> FromBroker<'a> for (&'a ClusterPart, Reporter<'a>) {
    fn from_broker(broker: &'a Arc<Broker>) -> Self {
        (&broker.parts.cluster, Reporter::of(broker))
    }
}
