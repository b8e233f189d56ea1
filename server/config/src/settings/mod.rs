//! The settings that each part of a node takes, as plain values. [`BrokerConfig`](crate::BrokerConfig) has a method for each.

mod backoff;
mod client;
mod client_security;
mod cluster;
mod consumer_groups;
mod from_config;
mod groups;
mod network;
mod transactions;

pub use backoff::Backoff;
pub use client::ClientConfig;
pub use client_security::{ClientSecurity, SecurityLayers};
pub use cluster::{LifecycleSettings, ObserverSettings, QuorumSettings};
pub(crate) use consumer_groups::{ASSIGNMENT_INTERVAL, HEARTBEAT_INTERVAL, SESSION_TIMEOUT};
pub use consumer_groups::{
    BoundedMs, ConsumerGroupConfig, GroupTiming, MigrationPolicy, ServerAssignor,
};
pub use groups::GroupConfig;
pub use network::{ListenerConfig, ListenerKind, ListenerLimits, NetworkConfig};
pub use transactions::TransactionConfig;
