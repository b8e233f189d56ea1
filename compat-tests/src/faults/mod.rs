//! Runs with faults, in the manner of Jepsen's test of Kafka: clients that write and read unique values while nodes
//! and links fail, and checks of what they were told.
//!
//! [`history`] and [`checkers`] are pure; [`plan`] chooses faults from a seed; [`nemesis`] does them to a cluster;
//! [`workload`] runs the clients; [`run`] puts them together, or does an [`upgrade`] in place of faults.
//! [`transactions`] is a run of its own on the same parts. [`share`] judges what share consumers saw.

pub mod checkers;
pub mod history;
pub mod nemesis;
pub mod plan;
pub mod replicas;
pub mod run;
pub mod share;
pub mod transactions;
pub mod upgrade;
pub mod workload;
