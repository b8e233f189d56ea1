//! Real clients and Apache Kafka's tools against both brokers.
//!
//! One binary, so that all tests share one broker of each kind. `BROKER=highwater|kafka|both` selects.

mod admin;
mod codec_matrix;
mod confluent;
mod connect;
mod consumer_protocol;
mod drill;
mod drill_room;
mod durability;
mod groups;
mod groups_taken_over;
mod java_tools;
mod kcat;
mod produce_consume;
mod relay_drills;
mod share_groups;
mod streams;
mod support;
mod transact;
mod transactions;
mod transactions_taken_over;
