//! What the markers have ended that are appended and not yet acknowledged.
//!
//! A marker that waits for a failed follower times out and is sent again, and the second one finds no transaction open.
//! The coordinator must still learn the outcome, since that follower is the replica that lacks the marker.

use std::collections::BTreeMap;

use highwater_coordinator::transactions::TxnOutcome;
use highwater_storage::{LeaderEpoch, TopicPartition};
use parking_lot::Mutex;

/// All are forgotten at this count, because nobody asks for those of a partition that has a new leader.
const MAX_OUTCOMES: usize = 8192;

/// A partition, its leader epoch and a producer id. In another epoch, the log may lack the first marker.
type Key = (TopicPartition, LeaderEpoch, i64);

#[derive(Default)]
pub(super) struct Unreported(Mutex<BTreeMap<Key, TxnOutcome>>);

impl Unreported {
    pub(super) fn keep(&self, key: Key, outcome: TxnOutcome) {
        let mut outcomes = self.0.lock();
        if outcomes.len() >= MAX_OUTCOMES {
            outcomes.clear();
        }
        outcomes.insert(key, outcome);
    }

    pub(super) fn get(&self, key: &Key) -> Option<TxnOutcome> {
        self.0.lock().get(key).copied()
    }

    pub(super) fn forget(&self, key: &Key) {
        self.0.lock().remove(key);
    }
}
