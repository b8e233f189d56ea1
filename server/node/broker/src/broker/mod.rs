//! Starts the parts of a node in order and stops them in reverse.

mod background;
mod components;
mod existing_topics;
mod initial_topics;
mod leadership_log;
mod listeners;
mod membership;
mod memory_watch;
mod metadata_source;
mod own_client;
mod partition_leader;
mod running;
mod scrubbing;
mod session;
mod start;
mod start_error;
mod state_change;
mod variable_users;
mod wiring;

pub use initial_topics::{NotCreated, create_topics};
pub use listeners::BoundListeners;
pub use own_client::OwnClient;
pub use partition_leader::{NoResponse, PartitionLeader, leader_of};
pub use running::RunningBroker;
pub use start_error::StartError;

pub use crate::node::Broker;
