//! How committed offsets have moved lately, from which a diagnosis learns a group's rhythm.
//!
//! Java's consumer commits its position every few seconds even if it has not moved, so the time of the last commit does
//! not tell a consumer that is stuck from one that is working.

use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use highwater_diagnosis::groups::Commit;
use highwater_diagnosis::samples::{DENSE, Samples};
use highwater_diagnosis::{KEPT_MS, RECENT_MS};

use super::group::{CommittedOffset, Group};

/// The partitions of one shard that are tracked. Further ones seem to have moved with their last commit.
const CAPACITY: usize = 1024;

#[derive(Debug, Default)]
pub(super) struct CommitSamples {
    /// By a hash of the group, the topic and the partition. A partition is tracked from its second commit.
    all: HashMap<u64, Moves>,
    swept_at_ms: i64,
}

#[derive(Debug, Default)]
struct Moves {
    samples: Samples<DENSE>,
    step: i64,
    committed_at_ms: i64,
}

fn key(group: &str, topic: &str, partition: i32) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one((group, topic, partition))
}

impl CommitSamples {
    /// Call this before the commit of `offset`, made `at_ms`, is applied to `group`. `has_room` says whether there is
    /// memory for another partition.
    pub(super) fn on_commit(
        &mut self,
        group: Option<&Group>,
        (group_id, topic, partition): (&str, &str, i32),
        (offset, at_ms): (i64, i64),
        has_room: impl Fn() -> bool,
    ) {
        let key = key(group_id, topic, partition);
        let Some(old) = group.and_then(|group| group.offsets.get(topic)?.get(&partition)) else {
            // A deleted group or topic of the same name may have left samples.
            self.all.remove(&key);
            return;
        };
        if at_ms.abs_diff(self.swept_at_ms) > RECENT_MS {
            self.swept_at_ms = at_ms;
            self.all
                .retain(|_, moves| at_ms.abs_diff(moves.committed_at_ms) < KEPT_MS);
            self.all.shrink_to_fit();
        }
        if !self.all.contains_key(&key) && (self.all.len() == CAPACITY || !has_room()) {
            return;
        }
        let moves = self.all.entry(key).or_default();
        let latest = moves.samples.latest_offset().unwrap_or_else(|| {
            moves.samples.record(old.offset, old.commit_timestamp_ms);
            old.offset
        });
        if offset == latest {
            moves.step = moves.step.max(0);
        } else {
            moves.samples.record(offset, at_ms);
            moves.step = offset.saturating_sub(latest);
        }
        moves.committed_at_ms = at_ms;
    }

    pub(super) fn report(
        &self,
        group: &str,
        topic: &str,
        partition: i32,
        committed: &CommittedOffset,
        now_ms: i64,
    ) -> Commit {
        let moves = self.all.get(&key(group, topic, partition));
        let samples = || moves.iter().flat_map(|moves| moves.samples.report(now_ms));
        let age_ms =
            u64::try_from(now_ms.saturating_sub(committed.commit_timestamp_ms)).unwrap_or(0);
        // A later sample is of a commit that is still in flight, or in a transaction.
        let own = samples().find(|sample| sample.offset == committed.offset);
        Commit {
            topic: topic.to_owned(),
            partition,
            offset: committed.offset,
            age_ms,
            unchanged_ms: own.map_or(age_ms, |sample| sample.age_ms),
            earlier: samples()
                .filter(|sample| sample.offset < committed.offset)
                .collect(),
            step: moves.map_or(0, |moves| moves.step),
        }
    }

    pub(super) fn bytes(&self) -> usize {
        let samples = self.all.values().map(|moves| moves.samples.heap_bytes());
        self.all.capacity() * size_of::<(u64, Moves)>() + samples.sum::<usize>()
    }
}
