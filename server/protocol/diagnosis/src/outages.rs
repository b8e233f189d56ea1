//! What is wrong with the cluster itself, as one node's metadata tell it.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::report::{Resource, Viewer};
use crate::text::quoted;
use crate::transport::known_items;

/// What the lack of a controller means, in the words that follow the nodes that lack one.
pub const NO_CONTROLLER: &str = "cannot reach an active controller: the quorum has no majority, or the network is cut. \
                                 Meanwhile no leader, ISR or topic can change, and the metadata may be stale.";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Outages {
    /// Tells which of two nodes has the newer metadata.
    pub metadata_offset: i64,
    /// The node has not heard from an active controller for longer than a controller may be silent.
    pub lacks_controller: bool,
    /// How long ago it last heard from one. `None` if never.
    pub silence_ms: Option<u64>,
    /// The controllers that vote.
    pub voters: Vec<i32>,
    /// If there is no room for all, those that the query names and the worst.
    #[serde(deserialize_with = "known_items")]
    pub topics: Vec<TopicOutage>,
}

/// The worst that is wrong with a partition. The worst comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Trouble {
    NoLeader,
    /// The metadata have a leader, but it does not answer.
    SilentLeader,
    UnderMinIsr,
    /// Clients do not notice this one.
    UnderReplicated,
}

/// The partitions of one topic that have the same trouble. It is displayed as a sentence.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicOutage {
    pub topic: String,
    pub trouble: Trouble,
    /// The first few of `count`.
    pub partitions: Vec<i32>,
    pub count: usize,
    pub min_isr: usize,
    /// The brokers whose replicas of these partitions are not in sync.
    pub missing: BTreeSet<i32>,
    /// The group of the query, if one of these partitions stores it.
    pub group: Option<String>,
}

impl Trouble {
    /// The trouble of a partition that lacks its leader or a replica.
    pub fn of(has_leader: bool, in_sync: usize, min_isr: usize) -> Self {
        if !has_leader {
            Self::NoLeader
        } else if in_sync < min_isr {
            Self::UnderMinIsr
        } else {
            Self::UnderReplicated
        }
    }
}

impl Outages {
    pub(crate) fn restrict(&mut self, viewer: &Viewer<'_>) {
        if !viewer.sees(Resource::Cluster) {
            self.voters.clear();
        }
        self.topics.retain_mut(|outage| {
            outage
                .group
                .take_if(|group| !viewer.sees(Resource::Group(group)));
            outage.group.is_some() || viewer.sees(Resource::Topic(&outage.topic))
        });
    }
}

impl TopicOutage {
    /// Such as `broker 2 and broker 3`.
    pub(crate) fn missing_brokers(&self) -> String {
        Vec::from_iter(self.missing.iter().map(|id| format!("broker {id}"))).join(" and ")
    }
}

impl fmt::Display for TopicOutage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Topic {}", quoted(&self.topic))?;
        if let Some(group) = &self.group {
            write!(f, ", which stores group {},", quoted(group))?;
        }
        match self.trouble {
            Trouble::NoLeader => write!(f, " has no leader")?,
            Trouble::SilentLeader => write!(f, " has an unreachable leader")?,
            Trouble::UnderMinIsr => write!(
                f,
                " has fewer in-sync replicas than min.insync.replicas={}",
                self.min_isr
            )?,
            Trouble::UnderReplicated => write!(f, " has a replica out of sync")?,
        }
        let noun = if self.count == 1 {
            "partition"
        } else {
            "partitions"
        };
        let numbers = Vec::from_iter(self.partitions.iter().map(i32::to_string));
        write!(f, " in {noun} {}", numbers.join(", "))?;
        if self.count > numbers.len() {
            write!(f, " and {} more", self.count - numbers.len())?;
        }
        if !self.missing.is_empty() {
            write!(f, ". Missing: {}", self.missing_brokers())?;
        }
        write!(f, ".")
    }
}
