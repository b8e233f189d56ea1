//! Brokers and a controller in one process, with fault injection. `highwater test-cluster`, the playground and
//! [`EmbeddedCluster`] are all built on this crate.
//!
//! The nodes run the production code. Each runs on its own `machine`, the [`Host`](highwater_host::Host) through which
//! it is paused, killed and connected to the `network`. An interceptor in front of the node's handlers injects faults
//! into `requests`. The `calls` are built from these parts, and `api` serves the calls over HTTP.
//!
//! # Why nodes are threads
//!
//! The nodes are threads of one process rather than child processes. A Rust test has no broker binary to start, so only
//! threads give all users of the test cluster the same mechanism. Threads also leave no process behind. To kill a node,
//! its host cuts the node's connections and fails its writes, which leaves the files as `kill -9` would.

#[doc(hidden)]
pub mod api;
mod calls;
mod cluster;
mod embedded;
mod error;
#[doc(hidden)]
pub mod folder;
mod machine;
#[doc(hidden)]
pub mod network;
mod node;
mod payload;
#[doc(hidden)]
pub mod plan;
mod port;
mod racks;
mod record;
mod requests;
mod state;

pub use calls::{Coordinated, Peer};
#[doc(hidden)]
pub use cluster::Cluster;
pub use embedded::{ClusterOptions, EmbeddedCluster};
pub use error::CallError;
pub use highwater_doctor::{PartitionReplicas, ReplicaReason, ReplicaRole, ReplicaStatus};
pub use record::{NewRecord, Record, Records};
pub use requests::{FaultKind, LoggedPartition, LoggedRequest, Requests, When};
pub use state::{
    AssignedPartition, BrokerInfo, BrokerState, ClusterState, GroupInfo, GroupOffset, MemberInfo,
    PartitionInfo, RequestFaultInfo,
};
