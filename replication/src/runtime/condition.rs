//! Where a replica is and what holds it back, for an operator. Reading it waits for no disk.

use std::path::PathBuf;
use std::time::Duration;

use highwater_storage::BrokerId;
use highwater_storage::log::Damage;

use crate::state::repair::Copies;

/// What keeps a replica from appending, fetching, serving or compacting. The texts are errors.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Obstacle {
    /// In this log directory.
    NoSpace(PathBuf),
    DiskHangs(PathBuf),
    /// With the time of a sync.
    SlowDisk(PathBuf, Duration),
    LogFailed(String),
    /// The log could not be opened.
    LogUnavailable(String),
    AppendFails(String),
    /// The leader gives no answer.
    FetchFails(String),
    /// It answers with an error, or with damaged records.
    FetchRefused(String),
    /// The first of the log's damage.
    Damaged(Damage, Copies),
    CompactionFails(String),
}

/// The state of one replica on this broker.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Condition {
    pub log_end_offset: Option<i64>,
    pub high_watermark: Option<i64>,
    pub obstacle: Option<Obstacle>,
    /// The log is whole, and known to have synced what `acks=all` asked for.
    pub is_synced: bool,
    /// The rate of the throttle that names this replica in its role, in bytes a second.
    pub throttle: Option<i64>,
    /// For a leader, the log ends of the followers that have fetched.
    pub follower_ends: Vec<(BrokerId, i64)>,
}
