//! One replica on this broker: its log, its role, and the requests that wait for it.
//!
//! # Invariants
//!
//! - One lock, the *role lock*, guards the replica's state machine. It is held for appends,
//!   truncations and changes of role, so no batch is written in a leader epoch that has ended here.
//! - What belongs to a leadership is in [`LeaderState`](crate::state::leader::LeaderState), and ends
//!   with it. Only what has to be read while an append hangs is kept outside the lock.
//! - Each change of the role or the ISR is published as a [`PartitionView`] before the lock is
//!   released. Reads and waits use that view and the log's atomics, without the lock.
//! - Waiters are woken and proposals are queued after the lock is released. The exception is a log
//!   that becomes shorter, which wakes its readers at once.
//!
//! # Example: a leader that is deposed and elected again
//!
//! Broker 1 has led since epoch 5. It appends offsets 110 to 114, and the producer waits for a high
//! watermark of 115. Broker 2 is elected in epoch 6, so broker 1 truncates to 110 and copies other
//! records. In epoch 7 broker 1 leads again, and its high watermark passes 115. The producer's wait
//! remembers epoch 5, the view says that this leadership began in 7, and so the wait fails with
//! [`NotLeader`](super::error::PartitionError::NotLeader) however late it checks.

mod append;
mod at_end;
mod checks;
mod condition;
mod damage;
mod disks;
mod flush;
mod follow;
mod follower_reads;
mod idle;
mod idle_follower;
mod lead;
mod log_changes;
mod log_start;
mod preferred_replica;
mod removals;
pub(super) mod role;
mod standing;
pub(super) mod view;

pub use append::{AppendOptions, AppendPlace, Appended};
pub use at_end::ReportedOffsets;
pub use damage::GiveUpError;
pub(crate) use follow::{FollowError, FollowerAppend, Outcome, Received};
pub use idle::IdleWatch;
pub use idle_follower::FetchClock;
pub use lead::FollowerRead;
pub(crate) use role::FetcherChange;
pub use role::Partition;
pub use view::{PartitionView, RoleView};

pub use crate::state::leadership::Leadership;

#[cfg(test)]
mod tests;
