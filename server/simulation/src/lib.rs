//! Whole Highwater clusters under faults, from one seed. `README.md` says how to run and extend it.

#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]

mod acts;
mod admin;
pub mod cli;
mod cluster;
mod defects;
mod exposure;
mod faults;
mod history;
mod invariants;
mod load;
mod node;
mod plan;
mod quorum;
mod restores;
mod runner;
mod scenario;
mod settings;
mod story;
mod verdict;
