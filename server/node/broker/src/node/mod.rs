//! The state of a running node, and the parts of it that request handlers get.

mod broker;
mod failovers;
mod memory;
mod metadata_budget;
mod parts;
mod progress;

pub use broker::Broker;
pub(crate) use failovers::Failovers;
pub(crate) use highwater_network::StopFlag;
pub(crate) use highwater_records::RecordsPart;
pub(crate) use memory::MemoryPart;
pub(crate) use metadata_budget::MetadataBudget;
pub(crate) use parts::{ClusterPart, ControllerPart, GroupsPart, Parts, TransactionsPart};
pub(crate) use progress::{Progress, Stage};
