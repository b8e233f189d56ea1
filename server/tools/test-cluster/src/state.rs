//! What can be seen of a cluster.

use serde::Serialize;

use crate::FaultKind;

/// A cluster at one moment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ClusterState {
    /// By ascending id.
    pub brokers: Vec<BrokerInfo>,
    /// As the controller knows them, those of internal topics too.
    pub partitions: Vec<PartitionInfo>,
    /// Those that will still affect requests, in the order in which they are tried.
    pub request_faults: Vec<RequestFaultInfo>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct BrokerInfo {
    /// Ids count from 1.
    pub id: i32,
    /// Host and port for clients.
    pub address: String,
    /// Whether it serves.
    pub state: BrokerState,
}

/// Whether a broker serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum BrokerState {
    /// It has been started and does not serve yet.
    Starting,
    /// It serves.
    Running,
    /// It is frozen, with its connections open.
    Paused,
    /// It was stopped or killed, or has failed.
    Stopped,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct PartitionInfo {
    pub topic: String,
    pub partition: i32,
    /// `None` while it is offline.
    pub leader: Option<i32>,
    /// Rises with each election.
    pub leader_epoch: i32,
    /// The preferred leader comes first.
    pub replicas: Vec<i32>,
    /// The in-sync replicas.
    pub isr: Vec<i32>,
    /// The followers that are kept from fetching it.
    pub held: Vec<i32>,
}

/// A request fault that is not used up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct RequestFaultInfo {
    /// Kafka's name of the API.
    pub api: &'static str,
    /// What it does.
    pub kind: FaultKind,
    /// How many more requests it will affect.
    pub remaining: u32,
}
