//! Highwater's command-line tools print what Apache Kafka's print: every call is made with both ([`frame`]), or compared
//! with a recording of Apache Kafka's tool ([`recorded`]).
//!
//! `BROKER=highwater|kafka|both` selects the brokers. A file per tool or two. Tests take names of their own for what they
//! create, since on Apache Kafka they share a cluster.

mod cluster;
mod configs;
mod console;
mod consumer_protocol;
mod controllers;
mod cordon;
mod dump_log;
mod elections;
mod failures;
mod frame;
mod groups;
mod leaderless;
mod log_dirs;
mod loggers;
mod measure;
mod offsets;
mod outages;
mod owners;
mod reassign;
mod recorded;
mod security;
mod share_groups;
mod streams_groups;
mod topics;
mod transactions;
mod undelivered;
