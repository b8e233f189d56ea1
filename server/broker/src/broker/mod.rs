//! Starts the parts of a node in order and stops them in reverse.

mod background;
mod leadership_log;
mod membership;
mod metadata_source;
mod pages;
mod start;
mod start_error;
mod wiring;

pub use pages::BrokerPages;
pub use start::{BoundListeners, RunningBroker};
pub use start_error::StartError;

pub use crate::node::Broker;
