//! The Kafka APIs: one folder per family, and in it one file per API under its Kafka name.
//!
//! To add an API, write `<family>/<kafka_api_name>.rs` with a `handle` function, declare the module in `<family>/mod.rs`
//! and add one line to the table there, and one to the table of rights in `highwater_controller::authorizer`.
//! Dispatch and ApiVersions are derived from the tables. A handler gets its part
//! of the broker (`from_broker.rs` lists them), the [`RequestContext`] and the decoded request.

// The families.
mod cluster;
mod configs;
mod controller;
mod groups;
mod records;
mod sasl;
mod security;
mod share_state;
mod topics;
mod transactions;

// From a frame to its handler.
mod api_versions;
mod dispatch;
mod envelope;
mod forwarded_principal;
mod forwarding;
mod from_broker;
mod metering;
mod overlap;
mod registry;
mod replayed;
pub mod table;

// Shared by several families.
mod change_log;
mod cluster_nodes;
mod config_entries;
mod coordinator_answer;
mod kraft_version;
mod leaders;
mod metadata_change;
mod refusal;

pub use context::RequestContext;
pub use highwater_error_code as error_code;
pub use highwater_network::context;
pub use highwater_wire::{reply, request_shape};
pub use registry::{api, api_name, apis};
pub use reply::{CloseReason, Reply, ResponseBody, ResponseWriter};
