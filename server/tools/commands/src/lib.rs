//! Kafka's command-line tools: the options and the output of `kafka-*.sh`, without a JVM.
//!
//! Every tool is a file or folder with its arguments and an `async fn run`. Functions without I/O build the requests
//! and the output, and [`highwater_cluster_client`] sends the requests.
//!
//! The tools are part of the `highwater` binary and use the broker's own network client. So there is only one
//! implementation of the protocol, no C library and nothing to install, and a tool answers in milliseconds. A Kafka
//! client library would bring its own metadata handling, retries and error messages, which differ from those of Kafka's
//! tools.

mod acls;
mod broker_api_versions;
mod cluster_tool;
mod configs;
mod consumer_groups;
mod delegation_tokens;
mod delete_records;
mod doctor;
mod dump_log;
mod features;
mod get_offsets;
mod group_admin;
mod groups;
mod java_order;
mod json;
mod leader_election;
mod lists;
mod log_dirs;
mod metadata_quorum;
mod principal;
mod reassign;
mod rebalance;
pub mod releases;
mod replicas;
mod schemas_tool;
mod share_groups;
mod short_forms;
mod streams_groups;
mod table;
mod tool;
mod topics;
mod transactions;

pub use short_forms::{SHORT_FORMS, ShortForm, add_default_connection, with_optional_address};
pub use tool::{Tool, is_tool, named_by_program, scripts, with_kafka_values};
