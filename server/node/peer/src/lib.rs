//! What this node does with others: it follows the active controller, asks it for changes, tells it that it lives, and
//! fetches from the brokers that lead its partitions. [`connections`] is how any part of a node reaches another broker.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod alter_partition;
pub mod auto_topics;
pub mod connections;
pub mod controller_channel;
pub mod controller_registration;
pub mod directory_assignments;
pub mod internal_topics;
pub mod leader_endpoint;
pub mod lifecycle;
mod links;
pub mod observer;
pub mod offsets;
pub mod outages;
pub mod outranked_settings;
pub mod producer_ids;
pub mod share;
pub mod stated_settings;
pub mod transactions;
pub mod unregistered_listeners;

#[cfg(test)]
mod requests_tests;
#[cfg(test)]
mod test_node;
