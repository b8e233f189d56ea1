//! Every replica that may lead gives a `read_committed` consumer the same table, whatever compaction has removed.
//!
//! A record that an election gives up may have displaced an earlier one on some replicas only. So its key may differ
//! until it has a later record. All other keys are compared as before.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use crate::invariants::sample::{Batch, Contents, Decision, ReplicaSample};
use crate::verdict::{Verdict, ensure};

const SAME_TABLE: &str = "replicas have the same table";

/// The leader of an election that has given up records, when it was first seen.
#[derive(Debug)]
struct Heir {
    sample: ReplicaSample,
    /// Where its own records begin.
    end_offset: i64,
    /// Otherwise only compaction and retention have made the gaps in its log.
    is_damaged: bool,
}

impl Heir {
    fn holds(&self, offset: i64) -> bool {
        let first = self.sample.contents.reaching(offset).first();
        first.is_some_and(|batch| batch.base_offset <= offset && !batch.is_stand_in())
    }

    /// Whether it has lost the batch that a leader of `epoch` wrote at `offset`.
    fn has_lost(&self, epoch: i32, offset: i64) -> bool {
        let epochs = &self.sample.status.epochs;
        let own_epoch = epochs.iter().rfind(|(_, start)| *start <= offset);
        epoch < self.sample.view.leader_epoch.0
            && (offset >= self.end_offset
                || own_epoch.is_some_and(|(own, _)| own.0 != epoch)
                || (self.is_damaged && !self.holds(offset)))
    }

    /// The keys whose last record among all that were `seen` is lost, or may have lost its marker.
    fn touched_keys<'a>(&self, seen: impl Iterator<Item = &'a Arc<Batch>>) -> BTreeSet<&'a Bytes> {
        let decisions = self.sample.contents.decisions();
        let decisions = BTreeMap::from_iter(decisions.map(|(batch, it)| (batch.base_offset, it)));
        let mut touched = BTreeSet::new();
        for batch in seen.filter(|it| it.partition_leader_epoch < self.sample.view.leader_epoch.0) {
            let decision = decisions.get(&batch.base_offset);
            let is_lost = self.has_lost(batch.partition_leader_epoch, batch.last_offset())
                || decision == Some(&Decision::Open)
                || (self.is_damaged && batch.is_transactional());
            for key in batch.records().iter().filter_map(|it| it.key.as_ref()) {
                if is_lost {
                    touched.insert(key);
                } else if decision == Some(&Decision::Committed) {
                    touched.remove(key);
                }
            }
        }
        touched
    }
}

#[derive(Debug, Default)]
pub(crate) struct Tables {
    /// The leaders' committed batches were looked at up to this offset.
    committed_below: i64,
    /// The offset and the leader epoch of each key's last committed tombstone outside transactions.
    tombstones: BTreeMap<Bytes, (i64, i32)>,
    /// The leader epochs of the committed markers, by producer id and offset.
    markers: BTreeMap<(i64, i64), i32>,
    /// The batches of all replicas other than markers, by leader epoch and offset.
    seen: BTreeMap<(i32, i64), Arc<Batch>>,
    heirs: Vec<Heir>,
}

impl Tables {
    /// Notes the batches of any replica from an offset on.
    pub(crate) fn on_seen(&mut self, log: &Contents, from: i64) {
        for batch in log.reaching(from).iter().filter(|it| !it.is_control()) {
            let place = (batch.partition_leader_epoch, batch.base_offset);
            self.seen.entry(place).or_insert_with(|| Arc::clone(batch));
        }
    }

    pub(crate) fn on_committed(&mut self, log: &Contents, high_watermark: i64) {
        let batches = log.reaching(self.committed_below).iter();
        for batch in batches.take_while(|batch| batch.last_offset() < high_watermark) {
            self.committed_below = batch.next_offset();
            let epoch = batch.partition_leader_epoch;
            if batch.is_stand_in() {
                continue;
            }
            if batch.is_control() {
                (self.markers).insert((batch.producer_id, batch.base_offset), epoch);
            } else if !batch.is_transactional() {
                let tombstones = batch.records().iter().filter(|it| it.value.is_none());
                (self.tombstones).extend(
                    tombstones.filter_map(|it| Some((it.key.clone()?, (it.offset, epoch)))),
                );
            }
        }
    }

    /// `leader` is the first after an election that has given up records.
    pub(crate) fn on_loss(&mut self, leader: &ReplicaSample, is_damaged: bool) {
        let heir = Heir {
            sample: leader.clone(),
            end_offset: (leader.epoch_start_offset()).unwrap_or(leader.contents.end_offset),
            is_damaged,
        };
        // A later record of its key may have displaced a tombstone before the heir could copy it.
        let touched = heir.touched_keys(self.seen.values());
        self.tombstones.retain(|key, (offset, epoch)| {
            let is_displaced = touched.contains(key) && !heir.holds(*offset);
            !is_displaced && !heir.has_lost(*epoch, *offset)
        });
        (self.markers).retain(|(_, offset), epoch| !heir.has_lost(*epoch, *offset));
        self.committed_below = 0;
        self.heirs.push(heir);
    }

    /// Judges the winner of the first election that has given up records. It once had all that was committed below
    /// `held_below`, and may have begun to copy the log anew since. It must not lead with a copy that lacks those values.
    pub(crate) fn check_first_heir(&self, held_below: i64) -> Verdict {
        let [heir] = &self.heirs[..] else {
            return Ok(());
        };
        let (log, mut last) = (&heir.sample.contents, BTreeMap::new());
        let kept = self.seen.iter().filter(|((epoch, offset), _)| {
            *offset < heir.end_offset && !heir.has_lost(*epoch, *offset)
        });
        for (_, batch) in kept {
            for record in batch.records() {
                let is_plain_value = record.value.is_some() && !batch.is_transactional();
                last.insert(&record.key, is_plain_value.then_some(record.offset));
            }
        }
        let own = table(log, log.start_offset);
        for (key, offset) in last
            .into_iter()
            .filter_map(|(key, at)| key.as_ref().zip(at))
        {
            ensure!(
                !(log.start_offset..held_below).contains(&offset) || own.get(key) >= Some(&offset),
                "a leader has a whole table",
                "it leads from {} without the value of key {key:?} at {offset}, which it once had",
                heir.end_offset
            );
        }
        ensure!(
            heir.end_offset >= held_below,
            "a leader has a whole table",
            "it leads from {}, but once had all below {held_below}",
            heir.end_offset
        );
        Ok(())
    }

    /// No record of a log that is in sync below `end` has outlived its tombstone or marker.
    pub(crate) fn check(&self, log: &Contents, end: i64) -> Verdict {
        for (key, offset) in table(log, log.start_offset) {
            let tombstone = self.tombstones.get(key).map(|(offset, _)| offset);
            ensure!(
                tombstone.is_none_or(|at| !(offset..end).contains(at)),
                SAME_TABLE,
                "key {key:?} has its value of offset {offset}, but was deleted at {tombstone:?}"
            );
        }
        // Newest first, so this is each producer's next marker.
        let mut own_markers = BTreeMap::new();
        for batch in log.visible().iter().rev().filter(|it| it.records_count > 0) {
            let (producer, offset) = (batch.producer_id, batch.base_offset);
            if batch.is_control() {
                own_markers.insert(producer, offset);
            } else if batch.is_transactional() && offset < end {
                let until = own_markers.get(&producer).map_or(end, |own| end.min(*own));
                let missed = self
                    .markers
                    .range((producer, offset)..(producer, until))
                    .next();
                ensure!(
                    missed.is_none(),
                    SAME_TABLE,
                    "it has {batch:?} without the marker {missed:?}"
                );
            }
        }
        Ok(())
    }

    /// Judges the logs of stopped nodes that were in sync at `end`.
    pub(crate) fn check_stopped(&self, copies: &[(i32, Contents)], end: i64) -> Verdict {
        let last = |log: &Contents| {
            (
                log.end_offset,
                log.batches.last().map(|it| it.partition_leader_epoch),
            )
        };
        // Below these offsets, the values of these keys may differ.
        let mut touched = BTreeMap::new();
        for heir in &self.heirs {
            let keys = heir.touched_keys(self.seen.values());
            touched.extend(keys.into_iter().map(|key| (key, heir.end_offset)));
        }
        let is_compared = |key: &&Bytes, offset: &mut i64| {
            touched.get(*key).is_none_or(|below| *below <= *offset)
        };
        for (node, copy) in copies {
            (self.check(copy, end))
                .map_err(|violation| violation.at(format_args!("node {node}")))?;
            for (other_node, other) in copies
                .iter()
                .filter(|it| it.0 < *node && last(&it.1) == last(copy))
            {
                let from = copy.start_offset.max(other.start_offset);
                let (mut own, mut others) = (table(copy, from), table(other, from));
                own.retain(is_compared);
                others.retain(is_compared);
                ensure!(
                    own == others,
                    SAME_TABLE,
                    "node {node} has {own:?}, and node {other_node} has {others:?}"
                );
            }
        }
        Ok(())
    }
}

/// The offset of each key's value, from an offset on.
fn table(log: &Contents, from: i64) -> BTreeMap<&Bytes, i64> {
    let latest = log.latest_by_key(from).into_iter();
    let values = latest.filter(|(_, record)| record.value.is_some());
    values.map(|(key, record)| (key, record.offset)).collect()
}
