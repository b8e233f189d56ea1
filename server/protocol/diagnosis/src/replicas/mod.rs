//! What one broker knows of replicas: the metadata of each partition, and the state of its own replica.

mod watch;

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};

pub use self::watch::{Absent, ReplicaKey, Watch};
use crate::report::{Resource, Viewer};

/// A lag that has not shrunk for so long counts as stalled.
pub const STALL_MS: u64 = 30_000;

/// The partitions that a query asks for, healthy or not. The default is all.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Selection {
    pub topic: Option<String>,
    pub partitions: Option<Range<i32>>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Replicas {
    /// Tells which of two brokers has the newer metadata.
    pub metadata_offset: i64,
    /// The selected partitions by topic. Without a selection, those that are not healthy for all this broker knows.
    pub topics: BTreeMap<String, Vec<PartitionState>>,
    /// There was no room for all. The worst are listed.
    pub is_partial: bool,
    /// All topics were selected, and the caller may not describe some.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub hides_topics: bool,
    /// The brokers with replicas that are fenced, shutting down or not registered, each with for how long at least.
    pub away_ms: BTreeMap<i32, u64>,
    pub disks: Vec<Disk>,
    /// What has come of the query's wish to [give up](crate::Query::give_up) damaged batches, if the broker has the
    /// partition: their offsets, or why not.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub given_up: Option<Result<Range<i64>, String>>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PartitionState {
    pub number: i32,
    pub leader: Option<i32>,
    pub epoch: i32,
    pub min_isr: Option<usize>,
    pub replicas: Vec<i32>,
    pub isr: Vec<i32>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub adding: Vec<i32>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub removing: Vec<i32>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub observers: Vec<i32>,
    /// Outside the ISR, with every committed record.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub eligible: Vec<i32>,
    /// Were in sync last, but may have lost records since.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub last_known: Vec<i32>,
    /// For how long at least each broker's replica has been out of sync.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub absent_ms: BTreeMap<i32, u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub own: Option<OwnReplica>,
}

/// The replica on the broker that reports.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct OwnReplica {
    pub log_end: Option<i64>,
    pub high_watermark: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hindrance: Option<Hindrance>,
    /// It would be eligible had it not crashed, and its log has synced what `acks=all` asked for.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_witness: bool,
    /// The offsets of a [`HindranceKind::Damaged`], if no replica has a sound copy of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub without_copy: Option<Range<i64>>,
    /// The bytes a second to which replication is throttled: for a leader, what it sends to followers outside the ISR.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub throttle: Option<i64>,
    /// Only a leader has these. A follower that has not fetched in this epoch has no log end.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub follower_ends: BTreeMap<i32, i64>,
    /// The leader's followers that run and are out of sync.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub earlier_lags: BTreeMap<i32, EarlierLag>,
}

/// A follower's lag [`STALL_MS`] ago, or as early as it is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct EarlierLag {
    /// `None` if it had not fetched.
    pub records: Option<i64>,
    pub age_ms: u64,
    /// The lag at the last sample but one, which shows where it is heading now.
    #[serde(default)]
    pub lately: Option<i64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hindrance {
    pub kind: HindranceKind,
    /// The error or the directory. Empty for a caller that may not describe the cluster.
    pub detail: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum HindranceKind {
    NoSpace,
    DiskHangs,
    SlowDisk,
    /// Offline until a restart.
    LogFailed,
    /// Could not be opened.
    LogUnavailable,
    AppendFails,
    /// The leader gives no answer.
    FetchFails,
    Damaged,
    CompactionFails,
    /// Also stands for the kinds of later releases.
    #[serde(other)]
    FetchRefused,
}

/// The file system of a log directory.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Disk {
    pub directory: String,
    pub total_bytes: u64,
    pub usable_bytes: u64,
    /// How long a sync takes, if that is noticeable.
    pub slow_sync_ms: Option<u64>,
    /// Its syncs are so slow that leaders do without its replicas where they can.
    pub is_slow: bool,
}

impl PartitionState {
    /// Whether it has a leader, all replicas that can be in sync are, and the broker's own has no hindrance.
    pub fn is_healthy(&self) -> bool {
        let is_in_place = |id| self.isr.contains(id) || self.observers.contains(id);
        self.leader.is_some()
            && self.replicas.iter().all(is_in_place)
            && self.own.as_ref().is_none_or(|own| own.hindrance.is_none())
    }
}

impl Replicas {
    pub(crate) fn restrict(&mut self, viewer: &Viewer<'_>) {
        let count = self.topics.len();
        (self.topics).retain(|name, _| viewer.sees(Resource::Topic(name)));
        self.hides_topics = self.topics.len() < count;
        if !viewer.sees(Resource::Cluster) {
            self.disks.clear();
            let partitions = self.topics.values_mut().flatten();
            for hindrance in partitions.filter_map(|state| state.own.as_mut()?.hindrance.as_mut()) {
                hindrance.detail.clear();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_caller_gets_its_own_topics_without_addresses_and_directories() {
        let state = PartitionState {
            own: Some(OwnReplica {
                hindrance: Some(Hindrance {
                    kind: HindranceKind::NoSpace,
                    detail: "/data".into(),
                }),
                ..OwnReplica::default()
            }),
            ..PartitionState::default()
        };
        let mut replicas = Replicas {
            topics: ["own", "secret"]
                .map(|name| (name.into(), vec![state.clone()]))
                .into(),
            disks: vec![Disk::default()],
            ..Replicas::default()
        };
        replicas.restrict(&Viewer {
            user: "User:alice",
            may_describe: &|resource| resource == Resource::Topic("own"),
            mask_key: None,
        });
        assert!(replicas.hides_topics);
        let text = serde_json::to_string(&replicas).unwrap();
        assert!(text.contains("own") && text.contains("NoSpace"), "{text}");
        assert!(!text.contains("secret") && !text.contains("/data") && replicas.disks.is_empty());
    }
}
