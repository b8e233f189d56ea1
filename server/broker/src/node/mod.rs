//! The state of a running node, and the parts of it that request handlers get.

mod broker;
mod parts;
mod stop_flag;

pub use broker::Broker;
pub(crate) use parts::{ClusterPart, ControllerPart, GroupsPart, Parts, RecordsPart};
pub(crate) use stop_flag::StopFlag;
