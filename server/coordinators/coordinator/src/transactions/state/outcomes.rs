//! The outcomes of complete transactions, for partitions that lose a marker in a power cut or an unclean election.
//!
//! The state of a transactional id cannot decide a transaction that a partition has open: that may be an earlier one
//! than the last, or a later one that the coordinator has lost. So a leader answers each marker with the
//! [identity](TxnIdentity) of the transaction that it has ended, and the completion record stores the answers.
//!
//! A leader gets the outcomes back, and writes a marker again if it has that very transaction open:
//!
//! - after an election, and when a coordinator has loaded, so that consumers need not wait for the producer;
//! - before the producer's next write, which would join the open transaction;
//! - with the producer's next marker, which would decide it.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use highwater_storage::{LeaderEpoch, TopicPartition};

use crate::transactions::markers::{MARKER_BYTES, MarkerTarget};
use crate::transactions::outcome::{TxnIdentity, TxnOutcome};

/// A shard remembers at least so many keys, and about twice as many at most.
const KEPT_KEYS: usize = 1024;
/// The estimated memory of a key with its outcomes.
const KEY_BYTES: usize = 192;
/// How many repeats of a shard may be on their way.
const MAX_REPEATS: usize = 16;

/// A partition and a producer id.
type Key = (TopicPartition, i64);

/// The last commit and the last abort of each producer in each partition.
#[derive(Default)]
pub(super) struct Outcomes {
    recent: BTreeMap<Key, Vec<TxnOutcome>>,
    /// Forgotten when `recent` is full. No key is in both.
    older: BTreeMap<Key, Vec<TxnOutcome>>,
    /// The keys whose outcomes are to be repeated.
    due: BTreeSet<Key>,
    on_their_way: BTreeSet<Key>,
}

impl Outcomes {
    pub(super) fn remember(
        &mut self,
        producer_id: i64,
        ended: &BTreeMap<TopicPartition, TxnOutcome>,
    ) {
        if self.recent.len() >= KEPT_KEYS {
            self.older = mem::take(&mut self.recent);
            self.due.retain(|key| self.older.contains_key(key));
        }
        for (partition, outcome) in ended {
            let known = self.recent.entry((partition.clone(), producer_id));
            let known = known.or_insert_with_key(|key| self.older.remove(key).unwrap_or_default());
            known.retain(|earlier| {
                earlier.is_commit != outcome.is_commit && earlier.identity != outcome.identity
            });
            known.reserve_exact(1);
            known.push(*outcome);
        }
    }

    pub(super) fn forget(&mut self, producer_ids: &BTreeSet<i64>) {
        for known in [&mut self.recent, &mut self.older] {
            known.retain(|(_, producer_id), _| !producer_ids.contains(producer_id));
        }
    }

    pub(super) fn target(&self, partition: TopicPartition, producer_id: i64) -> MarkerTarget {
        let key = (partition, producer_id);
        MarkerTarget {
            earlier: self.of(&key).to_vec(),
            partition: key.0,
        }
    }

    fn of(&self, key: &Key) -> &[TxnOutcome] {
        let known = self.recent.get(key).or_else(|| self.older.get(key));
        known.map_or(&[], Vec::as_slice)
    }

    pub(super) fn repeat_all(&mut self) {
        self.due
            .extend(self.recent.keys().chain(self.older.keys()).cloned());
    }

    /// Repeats the outcomes in `partition` that are from before its `leader_epoch`.
    pub(super) fn repeat_before(&mut self, partition: &TopicPartition, leader_epoch: LeaderEpoch) {
        let keys = (partition.clone(), i64::MIN)..=(partition.clone(), i64::MAX);
        for (key, known) in self
            .recent
            .range(keys.clone())
            .chain(self.older.range(keys))
        {
            if known
                .iter()
                .any(|outcome| outcome.identity.leader_epoch < leader_epoch)
            {
                self.due.insert(key.clone());
            }
        }
    }

    /// Repeats the outcome of a transaction that a leader has `open`. Returns `false` if none is known.
    pub(super) fn repeat_for(
        &mut self,
        partition: TopicPartition,
        producer_id: i64,
        open: TxnIdentity,
    ) -> bool {
        let key = (partition, producer_id);
        let is_known = self.of(&key).iter().any(|outcome| outcome.identity == open);
        if is_known {
            self.due.insert(key);
        }
        is_known
    }

    /// The producer id and the target of a repeat that is due and may be sent now.
    pub(super) fn next_repeat(&mut self) -> Option<(i64, MarkerTarget)> {
        if self.on_their_way.len() >= MAX_REPEATS {
            return None;
        }
        let key = self.due.difference(&self.on_their_way).next()?.clone();
        self.on_their_way.extend(self.due.take(&key));
        let (partition, producer_id) = key;
        Some((producer_id, self.target(partition, producer_id)))
    }

    pub(super) fn on_repeated(&mut self, partition: TopicPartition, producer_id: i64) {
        self.on_their_way.remove(&(partition, producer_id));
    }

    pub(super) fn bytes(&self) -> usize {
        (self.recent.len() + self.older.len()) * KEY_BYTES + self.on_their_way.len() * MARKER_BYTES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn partition() -> TopicPartition {
        TopicPartition::new("t", 0)
    }

    fn identity(first_offset: i64) -> TxnIdentity {
        TxnIdentity {
            topic_id: [1; 16],
            first_offset,
            leader_epoch: LeaderEpoch(3),
        }
    }

    fn end(outcomes: &mut Outcomes, producer_id: i64, first_offset: i64, is_commit: bool) {
        let outcome = TxnOutcome {
            identity: identity(first_offset),
            is_commit,
        };
        outcomes.remember(producer_id, &[(partition(), outcome)].into());
    }

    #[test]
    fn only_the_last_commit_and_the_last_abort_are_known() {
        let mut outcomes = Outcomes::default();
        for (offset, is_commit) in [(0, true), (2, true), (4, false), (6, false)] {
            end(&mut outcomes, 1, offset, is_commit);
        }
        let known =
            [0, 2, 4, 6, 8].map(|offset| outcomes.repeat_for(partition(), 1, identity(offset)));
        assert_eq!(known, [false, true, false, true, false]);
    }

    #[test]
    fn many_producers_displace_a_quiet_one_and_one_busy_producer_does_not() {
        let (mut outcomes, many) = (Outcomes::default(), 3 * KEPT_KEYS as i64);
        end(&mut outcomes, 0, 0, true);
        (1..many).for_each(|offset| end(&mut outcomes, 1, offset, true));
        assert!(outcomes.repeat_for(partition(), 0, identity(0)));
        (1..many).for_each(|producer_id| end(&mut outcomes, producer_id, 1, true));
        assert!(!outcomes.repeat_for(partition(), 0, identity(0)));
        assert!(outcomes.repeat_for(partition(), many - KEPT_KEYS as i64, identity(1)));
        assert!(outcomes.bytes() <= 2 * KEPT_KEYS * KEY_BYTES);
    }

    #[test]
    fn an_election_repeats_all_outcomes_a_few_at_a_time() {
        let mut outcomes = Outcomes::default();
        (0..=MAX_REPEATS as i64).for_each(|producer_id| end(&mut outcomes, producer_id, 0, true));
        outcomes.repeat_before(&partition(), LeaderEpoch(3));
        assert_eq!(outcomes.next_repeat(), None);
        outcomes.repeat_before(&partition(), LeaderEpoch(4));
        assert_eq!(
            std::iter::from_fn(|| outcomes.next_repeat()).count(),
            MAX_REPEATS
        );
        outcomes.on_repeated(partition(), 0);
        assert_eq!(outcomes.next_repeat().unwrap().0, MAX_REPEATS as i64);
    }
}
