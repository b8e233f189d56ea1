//! Raw frames against both brokers: what no client library would send, and what every one relies on.
//!
//! One file a subject. A test is one expectation, verified on Apache Kafka by running it there too;
//! see the crate's documentation for `BROKER`, which chooses the broker.

mod acls;
mod api_versions;
mod bad_input;
mod compare;
mod connections;
mod consumer_protocol;
mod extremes;
mod fetch;
mod groups;
mod offsets;
mod pipelining;
mod process;
mod produce;
mod produce_errors;
mod requests;
mod rights;
mod scripts;
mod security_metadata;
mod sessions;
mod share_groups;
mod storage;
mod streams_groups;
mod support;
mod topics;
mod transactions;
mod versions;
