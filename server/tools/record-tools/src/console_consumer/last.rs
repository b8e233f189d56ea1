//! Chooses the records of `consume --last`, in memory that follows their number.
//!
//! They are the end of a merge of the partitions by timestamp, in which a partition's records stay in the order of
//! their offsets. So a record's *rank* has the lowest timestamp from it to the end of its partition.
//!
//! Their first offsets cannot be computed, because transaction markers, compaction and the filter all leave gaps.
//! So increasingly wide ranges are read, backwards from the ends, of the partitions that can still add a record.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use highwater_cluster_client::admin::TopicPartition;
use highwater_cluster_client::consumer::{Bounds, Offsets, Received};

/// The factor by which a partition's next range is wider than its last.
const WIDENING: i64 = 8;
/// The ranges that are read together may hold this many records, or twice the wanted number.
const MIN_HELD_RECORDS: usize = 1 << 15;

/// A timestamp, the index of a partition among all that are read, and an offset.
type Rank = (i64, usize, i64);

struct Partition {
    name: TopicPartition,
    start: i64,
    /// The records from this offset on have been read.
    until: i64,
    /// The lowest timestamp among those.
    timestamp: i64,
    width: i64,
    /// The last records of the range that is being read. Their ranks are known only at its end.
    held: VecDeque<Received>,
}

impl Partition {
    fn range_start(&self) -> i64 {
        self.until.saturating_sub(self.width).max(self.start)
    }
}

pub(super) struct Last {
    count: usize,
    /// Sorted by name.
    partitions: Vec<Partition>,
    /// The partitions whose ranges are being read, and those that wait for their turn.
    reading: Vec<usize>,
    waiting: VecDeque<usize>,
    chosen: BTreeMap<Rank, Received>,
}

impl Last {
    pub(super) fn new(count: u32, bounds: &Bounds) -> Self {
        // If the records are spread evenly, the first ranges suffice.
        let share = 2 * i64::from(count) / bounds.ends.len().max(1) as i64 + 1;
        let partitions = bounds.ends.iter().map(|(name, end)| Partition {
            name: name.clone(),
            start: *bounds.starts.get(name).unwrap_or(end),
            until: *end,
            timestamp: i64::MAX,
            width: share.min(count.into()),
            held: VecDeque::new(),
        });
        Last {
            count: count as usize,
            partitions: partitions.collect(),
            reading: Vec::new(),
            waiting: (0..bounds.ends.len()).collect(),
            chosen: BTreeMap::new(),
        }
    }

    /// The starts and the ends of the ranges to read next, or `None` if the choice is final. The matching records of
    /// the earlier ranges must have been [added](Self::add).
    pub(super) fn next_ranges(&mut self) -> Option<(Offsets, Offsets)> {
        for index in std::mem::take(&mut self.reading) {
            self.rank(index);
            self.waiting.push_back(index);
        }
        let (mut starts, mut ends, mut held) = (Offsets::new(), Offsets::new(), 0);
        while held < MIN_HELD_RECORDS.max(2 * self.count)
            && let Some(index) = self.waiting.pop_front()
        {
            let it = &self.partitions[index];
            let lowest = self.chosen.first_key_value().map(|(rank, _)| *rank);
            let may_add = self.chosen.len() < self.count
                || lowest.is_some_and(|lowest| (it.timestamp, index, it.until) > lowest);
            if may_add && it.start < it.until {
                held += self.count.min((it.until - it.range_start()) as usize);
                starts.insert(it.name.clone(), it.range_start());
                ends.insert(it.name.clone(), it.until);
                self.reading.push(index);
            }
        }
        (!ends.is_empty()).then_some((starts, ends))
    }

    pub(super) fn add(&mut self, received: Received) {
        let place = self
            .partitions
            .binary_search_by(|it| it.name.cmp(&received.partition));
        debug_assert!(place.is_ok(), "a record of a partition without a range");
        if let Ok(index) = place {
            let held = &mut self.partitions[index].held;
            if held.len() == self.count {
                held.pop_front();
            }
            held.push_back(detached(received));
        }
    }

    /// Ends a partition's range, and lets its records compete with the chosen ones.
    fn rank(&mut self, index: usize) {
        let it = &mut self.partitions[index];
        for received in std::mem::take(&mut it.held).into_iter().rev() {
            let record = &received.fetched.record;
            it.timestamp = it.timestamp.min(record.timestamp);
            self.chosen
                .insert((it.timestamp, index, record.offset), received);
            if self.chosen.len() > self.count {
                self.chosen.pop_first();
            }
        }
        (it.until, it.width) = (it.range_start(), it.width.saturating_mul(WIDENING));
    }

    /// Oldest first.
    pub(super) fn into_records(self) -> VecDeque<Received> {
        self.chosen.into_values().collect()
    }
}

/// Copies the record's bytes, so that the record does not keep its whole batch or fetch response in memory.
fn detached(mut received: Received) -> Received {
    let record = &mut received.fetched.record;
    let headers = record.headers.iter_mut();
    let headers = headers.flat_map(|it| [Some(&mut it.key), it.value.as_mut()]);
    let fields = [record.key.as_mut(), record.value.as_mut()].into_iter();
    for bytes in fields.chain(headers).flatten() {
        *bytes = Bytes::copy_from_slice(bytes);
    }
    received
}

#[cfg(test)]
mod tests {
    use highwater_cluster_client::consumer::Fetched;
    use highwater_storage::record_batch::{Record, TimestampType};

    use super::*;

    /// The timestamp at each offset, or `None` for a gap.
    type Log = Vec<Option<i64>>;

    /// The partition and the offset of each chosen record, and the most records that were held besides.
    fn chosen(logs: &[Log], count: u32) -> (Vec<(i32, i64)>, usize) {
        let mut bounds = Bounds::default();
        for (log, index) in logs.iter().zip(0..) {
            let name = TopicPartition::new("t", index);
            bounds.starts.insert(name.clone(), 0);
            bounds.ends.insert(name, log.len() as i64);
        }
        let (mut last, mut most_held) = (Last::new(count, &bounds), 0);
        while let Some((starts, ends)) = last.next_ranges() {
            for (name, start) in starts {
                for offset in start..ends[&name] {
                    let Some(timestamp) = logs[name.partition as usize][offset as usize] else {
                        continue;
                    };
                    let record = Record {
                        offset,
                        timestamp,
                        key: None,
                        value: None,
                        headers: Vec::new(),
                    };
                    last.add(Received {
                        partition: name.clone().into(),
                        fetched: Fetched {
                            record,
                            timestamp_type: TimestampType::CreateTime,
                        },
                    });
                }
            }
            most_held = most_held.max(last.partitions.iter().map(|it| it.held.len()).sum());
        }
        let records = last.into_records().into_iter();
        let places = records.map(|it| (it.partition.partition, it.fetched.record.offset));
        (places.collect(), most_held)
    }

    /// Takes the latest of the partitions' last records, `count` times.
    fn merged(logs: &[Log], count: u32) -> Vec<(i32, i64)> {
        let records = |(log, index): (&Log, i32)| {
            Vec::from_iter(
                log.iter()
                    .zip(0..)
                    .filter_map(|(time, at)| Some(((*time)?, index, at))),
            )
        };
        let mut logs = Vec::from_iter(logs.iter().zip(0..).map(records));
        let latest = || logs.iter_mut().max_by_key(|log| log.last().copied())?.pop();
        let latest = std::iter::from_fn(latest).take(count as usize);
        let mut merged = Vec::from_iter(latest.map(|(_, index, offset)| (index, offset)));
        merged.reverse();
        merged
    }

    #[test]
    fn the_choice_is_the_end_of_a_merge_of_whole_partitions() {
        for seed in 0..2000 {
            let random = &mut fastrand::Rng::with_seed(seed);
            let logs =
                Vec::from_iter((0..random.usize(..6)).map(|_| {
                    let (jitter, gaps) = (random.i64(1..30), random.u8(..10));
                    let offsets = 0..random.i64(0..60);
                    Log::from_iter(offsets.map(|at| {
                        (random.u8(..10) >= gaps).then(|| at / 3 + random.i64(0..jitter))
                    }))
                }));
            let count = random.u32(..40);
            assert_eq!(chosen(&logs, count).0, merged(&logs, count), "seed {seed}");
        }
    }

    #[test]
    fn memory_does_not_follow_the_partitions_even_if_only_old_records_match() {
        let log = Log::from_iter((0..4000).map(|at| (at < 1000).then_some(at)));
        let (records, most_held) = chosen(&vec![log; 100], 1000);
        assert_eq!(records.len(), 1000);
        assert!(most_held <= MIN_HELD_RECORDS + 1000, "{most_held}");
    }
}
