//! What a broker tells of its scrub and its repairs.

use std::ops::Range;

use serde::{Deserialize, Serialize};

/// What has come of a query's wish to [scrub](crate::Query::scrub) a replica.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ScrubbedReplica {
    /// Where to go on; `None` at the end of the log.
    pub next_offset: Option<i64>,
    /// The page cache could not be bypassed.
    pub has_used_cache: bool,
    /// The offsets of the first damage that is not repaired.
    pub damaged: Option<Range<i64>>,
    /// The latest, whatever has found their damage.
    pub repairs: Vec<Repair>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Repair {
    pub offsets: Range<i64>,
    pub age_ms: u64,
}

/// A log directory in which damaged data was repaired, also before the broker's start.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RepairedDisk {
    pub directory: String,
    pub repairs: u64,
    /// Of the last repair.
    pub age_ms: u64,
}
