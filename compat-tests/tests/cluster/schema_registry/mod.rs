//! The schema registry from outside. Apache Kafka has none, so these tests run on Highwater alone.

mod access;
mod clients;
mod connections;
mod faults;
mod limits;
mod operations;
mod outages;
mod support;
mod topic;
mod waiting;
mod writers;
