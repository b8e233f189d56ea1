//! Looks inside the nodes, so that a seed fails at the first moment at which their state is wrong.
//!
//! A `probe` in each node's process takes `sample`s. `cluster` keeps them and calls the `judges`, which are pure. What
//! a node holds while its probe cannot run is read from its `files`, past the simulated disk and its faults.
//!
//! A new invariant is a function that returns a `Verdict`, added to `CHECKS` in `judges/replica.rs` (one replica over
//! time) or `judges/derived.rs` (indexes and checkpoints). One that compares nodes is called from `cluster.rs`.

mod absence;
mod cluster;
mod copies;
mod files;
mod journal;
mod judges;
mod observer;
mod partition;
mod probe;
mod sample;
mod sampler;
mod synced;

#[cfg(test)]
mod tests;

pub(crate) use judges::health::of_partitions as check_partitions_are_whole;
pub(crate) use judges::rules::Setting;
pub(crate) use judges::syncs::on_sent_with_acks_all;
pub(crate) use observer::Observer;
