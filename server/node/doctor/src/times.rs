//! The spans of time that the rules share.

pub(crate) use highwater_diagnosis::{KEPT_MS, LASTING_MS, RECENT_MS};

/// A client that is at work takes its next step within this time: a fetch, a write or a join.
pub(crate) const MOMENT_MS: u64 = 3000;
/// An ordinary start, rebalance or round of automatic commits is over within this time.
pub(crate) const SETTLE_MS: u64 = 10_000;
