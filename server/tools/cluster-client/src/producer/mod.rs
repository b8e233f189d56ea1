//! A producer: gathers records into batches and sends them to the leaders of a topic's partitions.

mod accumulator;
mod batch;
mod client;
mod config;
mod in_flight;
mod partitioner;
mod record;
mod request;
mod sender;
mod transaction;

pub use client::{Completion, Producer};
pub use config::ProducerConfig;
pub use record::{Pending, Record};
