//! One partition on this broker: its log, its role, and who waits for it.
//!
//! One lock, the role lock, is held for appends and for whatever depends on who leads; reads and
//! waits look at a [`PartitionView`] and at the log's atomics without it. Nothing is sent while it is
//! held, and only a log that becomes shorter wakes anybody then.

mod append;
pub(super) mod flush;
mod follow;
mod idle;
mod lead;
mod preferred_replica;
pub(super) mod role;
pub(super) mod view;

pub use append::Appended;
pub use follow::{FollowError, FollowerAppend};
pub use idle::{FetchClock, IdleWatch};
pub use lead::FollowerRead;
pub use role::{FetcherChange, Partition};
pub use view::{PartitionView, RoleView};

pub use crate::state::leadership::Leadership;

#[cfg(test)]
mod tests;
