//! The Raft quorum of the controllers. openraft runs the protocol; this module supplies its log, state machine, network
//! and timers, and adds what Raft leaves out: disks that were emptied or restored, and changes of the voters.
//!
//! The quorum has a thread of its own, which may block on the disk. It reports to the controller's thread by
//! [`QuorumEvent`]s, in the order in which things happened. Meanwhile the network threads keep up the [`heartbeats`],
//! and time the disk ([`disk_speed`]).
//!
//! # Terms
//! - The *quorum log* is Raft's log, in a file of its own. Applying a committed entry appends its record batches to the
//!   *metadata log*, Kafka's `__cluster_metadata-0`. The first counts in entry indexes, the second in offsets.
//! - A Raft *term* is the leader epoch of the metadata log. A Raft *learner* is what Kafka calls an observer.
//! - A *Raft id* names one quorum log, not one node: see [`crate::raft_id`] and [`identity`].
//! - The *voter list* is the setting `controller.quorum.voters`. The *membership* is what the quorum log says, and it
//!   alone decides who votes. A membership has one set of voters, or two while they change (joint consensus).
//! - The *lease* is the time for which a follower that has heard from the leader votes for nobody else. It is also the
//!   election timeout, and the unit of most other waits: see [`lease`].
//!
//! # Invariants
//! - A controller with peers syncs a vote or an entry to disk before it answers ([`log_store`]).
//! - A log that may have forgotten a vote or an entry takes no part in Raft until it is admitted ([`identity`]).
//! - The leader decides requests only while it holds the lease ([`lease`]).
//! - Every controller derives the same metadata log from the committed entries ([`state_machine`]).
//!
//! # Example
//! Controllers 1, 2 and 3 vote. 1 leads in term 5, the quorum log ends with entry 40, and the metadata log at
//! offset 100. A new topic takes two records, which 1 proposes as entry 41: epoch 5, offsets 100 and 101. When 1 and 2
//! have synced the entry it is committed. Each controller appends the batch to its metadata log as it learns of the
//! commit, and 1 answers the client.
//!
//! Then 1 dies. After a lease of silence, 2 wins a pre-vote and the election of term 6 ([`election`]); 3 could not win
//! while it lacks entry 41. 2 commits Raft's blank entry 42, and then entry 43 with the `LeaderChange` batch at
//! offset 102. Only then is 2 the active controller.

mod admission;
mod bootstrap_server;
mod copy_detector;
mod dialer;
mod disk_space;
mod disk_speed;
mod election;
mod event;
mod heartbeats;
mod history_check;
mod identity;
mod leading;
mod lease;
mod log_file;
mod log_record;
mod log_store;
mod lost_records;
mod member;
mod message;
mod network;
mod node;
mod origin;
mod plan;
mod raft_runtime;
mod reach;
mod reachable;
mod rebuild;
mod reconfigure;
mod refusal;
mod roster;
mod rpc;
mod running;
mod snapshot_meta;
mod start;
mod state_machine;
mod sync_times;
mod transfer;
mod types;
mod watch;

#[cfg(test)]
mod cluster_tests;
#[cfg(test)]
mod tests;

pub(super) use event::{Events, QuorumEvent, Role, Source};
pub use highwater_config::settings::QuorumSettings;
pub use message::QUORUM_API_KEY;
pub(super) use reach::Reached;
pub use rebuild::{is_rebuilt, mark_rebuilt, replay_quorum_log};
pub use rpc::QuorumServer;
pub(super) use running::Quorum;
pub(super) use types::MetadataEntry;
pub use types::QuorumVote;
