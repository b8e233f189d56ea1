//! Consensus among the controllers: openraft, with its log, its state machine and its network made of ours.
//!
//! It runs on a thread of its own, which may wait for the disk: an entry is on disk before anyone counts it. What comes
//! of it goes to the controller's thread as [`QuorumEvent`]s, in the order in which it happened.

mod admission;
mod dialer;
mod disk_space;
mod election;
mod history_check;
mod leading;
mod lease;
mod log_file;
mod log_record;
mod log_store;
mod member;
mod message;
mod network;
mod node;
mod origin;
mod place;
mod plan;
mod reachable;
mod rebuild;
mod reconfigure;
mod roster;
mod rpc;
mod running;
mod seat;
mod snapshot_meta;
mod start;
mod state_machine;
mod transfer;
mod types;
mod watch;

#[cfg(test)]
mod cluster_tests;
#[cfg(test)]
mod tests;

pub use highwater_config::settings::QuorumSettings;
pub use message::QUORUM_API_KEY;
pub use rebuild::{is_rebuilt, mark_rebuilt, replay_quorum_log};
pub use rpc::QuorumServer;
pub(super) use running::{Events, Quorum, QuorumEvent, Role};
pub use types::QuorumVote;
pub(super) use types::{Applied, MetadataEntry, node_id};
