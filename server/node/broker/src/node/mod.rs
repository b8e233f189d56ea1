//! The state of a running node, and the parts of it that request handlers get.

mod broker;
mod parts;
mod progress;

pub use broker::Broker;
pub(crate) use highwater_network::StopFlag;
pub(crate) use highwater_records::RecordsPart;
pub(crate) use parts::{ClusterPart, ControllerPart, GroupsPart, Parts, TransactionsPart};
pub(crate) use progress::{Progress, Stage};
