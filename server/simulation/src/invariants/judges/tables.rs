//! Every replica that may lead gives a `read_committed` consumer the same table, whatever compaction has removed.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use crate::invariants::sample::Contents;
use crate::verdict::{Verdict, ensure};

const SAME_TABLE: &str = "replicas have the same table";

/// The committed tombstones and markers that a partition's leaders were seen to have.
#[derive(Debug, Default)]
pub(crate) struct Tables {
    seen_below: i64,
    /// The last one of each key, outside transactions.
    tombstones: BTreeMap<Bytes, i64>,
    /// Producer ids and offsets.
    markers: BTreeSet<(i64, i64)>,
}

impl Tables {
    pub(crate) fn on_committed(&mut self, log: &Contents, high_watermark: i64) {
        let batches = log.reaching(self.seen_below).iter();
        for batch in batches.take_while(|batch| batch.last_offset() < high_watermark) {
            self.seen_below = batch.next_offset();
            if batch.is_control() {
                self.markers.insert((batch.producer_id, batch.base_offset));
            } else if !batch.is_transactional() {
                let tombstones = batch.records().iter().filter(|it| it.value.is_none());
                (self.tombstones)
                    .extend(tombstones.filter_map(|it| Some((it.key.clone()?, it.offset))));
            }
        }
    }

    /// No record of a log that is in sync below `end` has outlived its tombstone or marker.
    pub(crate) fn check(&self, log: &Contents, end: i64) -> Verdict {
        for (key, offset) in table(log, log.start_offset) {
            let tombstone = self.tombstones.get(key);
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
        for (node, copy) in copies {
            (self.check(copy, end))
                .map_err(|violation| violation.at(format_args!("node {node}")))?;
            for (other_node, other) in copies
                .iter()
                .filter(|it| it.0 < *node && last(&it.1) == last(copy))
            {
                let from = copy.start_offset.max(other.start_offset);
                let (own, others) = (table(copy, from), table(other, from));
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
