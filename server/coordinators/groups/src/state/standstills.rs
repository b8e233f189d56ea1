//! Since when groups have been committing the same offset, for a diagnosis.
//!
//! Java's consumer commits its position every few seconds even if it has not moved, so the time of the last commit does
//! not tell a consumer that is stuck from one that is working.

use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use super::CommitRequest;
use super::group::{CommittedOffset, Group};

/// The partitions of one shard that are tracked. Further ones seem to have moved with their last commit.
const CAPACITY: usize = 1024;
/// An offset that has not been committed again for so long makes room for another.
const KEPT_MS: i64 = 120_000;

#[derive(Debug, Default)]
pub(super) struct Standstills {
    /// By a hash of the group, the topic and the partition.
    all: HashMap<u64, Standstill>,
    swept_at_ms: i64,
}

#[derive(Debug)]
struct Standstill {
    offset: i64,
    since_ms: i64,
    confirmed_ms: i64,
}

fn key(group: &str, topic: &str, partition: i32) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one((group, topic, partition))
}

impl Standstills {
    /// Call this before `request` is applied to `group`.
    pub(super) fn on_commit(
        &mut self,
        group: Option<&Group>,
        request: &CommitRequest,
        now_ms: i64,
    ) {
        if self.all.len() == CAPACITY && now_ms.abs_diff(self.swept_at_ms) > KEPT_MS as u64 {
            self.swept_at_ms = now_ms;
            (self.all).retain(|_, it| now_ms - it.confirmed_ms < KEPT_MS);
        }
        for new in &request.offsets {
            let key = key(&request.group_id, &new.topic, new.partition);
            let old = group.and_then(|it| it.offsets.get(&new.topic)?.get(&new.partition));
            let known = self.all.remove(&key).filter(|it| it.offset == new.offset);
            if let Some(old) = old.filter(|old| old.offset == new.offset)
                && self.all.len() < CAPACITY
            {
                let standstill = Standstill {
                    offset: old.offset,
                    since_ms: known.map_or(old.commit_timestamp_ms, |it| it.since_ms),
                    confirmed_ms: now_ms,
                };
                self.all.insert(key, standstill);
            }
        }
    }

    /// When `committed` was first committed, as far as is known.
    pub(super) fn since_ms(
        &self,
        group: &str,
        topic: &str,
        partition: i32,
        committed: &CommittedOffset,
    ) -> i64 {
        let known = self.all.get(&key(group, topic, partition));
        (known.filter(|it| it.offset == committed.offset))
            .map_or(committed.commit_timestamp_ms, |it| it.since_ms)
    }
}
