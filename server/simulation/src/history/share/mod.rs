//! One share partition, as the consumers of its group see it.
//!
//! A consumer cannot tell when its lock ends, so it counts as an owner only for the time in which it provably was one
//! (`delivery`). `judge` has what must hold of each answer, and `end` what must hold when the group has nothing left.
//! `losses` says for how long an excused loss in a coordinator's topic relaxes them.

mod delivery;
mod end;
mod judge;
mod losses;
#[cfg(test)]
mod tests;

pub(crate) use delivery::{Acknowledge, Acquired, DeliveryId, LeaderAnswer};
pub(crate) use end::{FinalLog, Start};
pub(crate) use judge::{ShareHistory, ShareRules};
pub(crate) use losses::Losses;
