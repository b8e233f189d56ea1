//! One page of the records of several partitions, in the order of their timestamps.

use std::collections::BTreeMap;
use std::ops::Range;

use serde_json::Value;

use super::scan::{Direction, Found, Scan};

/// The first records of the scans so far, and what is left of each partition besides those.
pub(super) struct Merged {
    direction: Direction,
    limit: usize,
    /// By rank, each with its partition.
    first: Vec<(i64, i32, Found)>,
    rests: BTreeMap<i32, Range<i64>>,
}

impl Merged {
    pub(super) fn new(direction: Direction, limit: usize) -> Self {
        Merged {
            direction,
            limit,
            first: Vec::new(),
            rests: BTreeMap::new(),
        }
    }

    /// Producers choose timestamps freely, but a cursor needs each partition in the order of its offsets. So a record
    /// never ranks before one that its scan found earlier.
    pub(super) fn add(&mut self, partition: i32, scan: Scan) {
        self.rests.insert(partition, scan.rest());
        let mut rank = i64::MIN;
        for found in scan.found {
            rank = rank.max(match self.direction {
                Direction::Forward => found.timestamp,
                Direction::Backward => found.timestamp.saturating_neg(),
            });
            self.first.push((rank, partition, found));
        }
        self.first
            .sort_by_key(|(rank, partition, _)| (*rank, *partition));
        for (_, partition, found) in self.first.drain(self.limit.min(self.first.len())..) {
            self.rests
                .entry(partition)
                .and_modify(|rest| match self.direction {
                    Direction::Forward => rest.start = rest.start.min(found.offset),
                    Direction::Backward => rest.end = rest.end.max(found.offset + 1),
                });
        }
    }

    pub(super) fn finish(self) -> (Vec<Value>, BTreeMap<i32, Range<i64>>) {
        let rows = self.first.into_iter().map(|(.., found)| found.row);
        (rows.collect(), self.rests)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A scan that has found all of a partition whose records have these timestamps.
    fn scan(direction: Direction, timestamps: &[i64]) -> Scan {
        let edge = if direction == Direction::Forward {
            timestamps.len() as i64
        } else {
            0
        };
        let mut scan = Scan::new(edge..edge, direction, 9);
        scan.found = (0..)
            .zip(timestamps)
            .map(|(offset, &timestamp)| Found {
                offset,
                timestamp,
                row: timestamp.into(),
            })
            .collect();
        if direction == Direction::Backward {
            scan.found.reverse();
        }
        scan
    }

    #[test]
    fn partitions_keep_their_order_and_what_is_not_shown_is_left() {
        let merge = |direction| {
            let mut merged = Merged::new(direction, 3);
            merged.add(0, scan(direction, &[10, 50, 5, 30]));
            merged.add(1, scan(direction, &[20, 40]));
            let (rows, rests) = merged.finish();
            (
                Vec::from_iter(rows.iter().filter_map(Value::as_i64)),
                Vec::from_iter(rests.into_values()),
            )
        };
        assert_eq!(
            merge(Direction::Forward),
            (vec![10, 20, 40], vec![1..4, 2..2])
        );
        assert_eq!(
            merge(Direction::Backward),
            (vec![40, 30, 20], vec![0..3, 0..0])
        );
    }
}
