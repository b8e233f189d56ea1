//! Brokers and a controller in one process, with faults on demand. `highwater test-cluster`, the playground and
//! [`EmbeddedCluster`] all run this.
//!
//! The nodes are the shipped ones. Each runs on a `machine`, the [`Host`](highwater_host::Host) through which it is
//! paused, killed and connected to the `network`, and has an interceptor in front of its handlers for faults of
//! `requests`. `calls` are made of these parts, and `api` serves them by HTTP.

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
mod requests;
mod state;

pub use calls::{Coordinated, Peer};
#[doc(hidden)]
pub use cluster::Cluster;
pub use embedded::EmbeddedCluster;
pub use error::CallError;
pub use requests::{FaultKind, LoggedRequest, Requests, When};
pub use state::{BrokerInfo, BrokerState, ClusterState, PartitionInfo, RequestFaultInfo};
