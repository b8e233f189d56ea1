//! Reading a range of one partition in either direction. Pure: it says what to fetch, and is given the answer.
//!
//! A fetch reads only forwards. To go backwards, a scan guesses how many offsets fit into one fetch and asks for that
//! window before the end of what is left. If the answer does not reach that end, the window is made narrower.

use std::ops::{ControlFlow, Range};
use std::sync::atomic::Ordering::Relaxed;

use highwater_contents::search::Search;
use serde_json::Value;

use super::batches::{Batch, Chunk, Entry, Reading};

/// The size of the first fetch. Each further one is twice as large, up to the maximum.
const FIRST_FETCH_BYTES: i32 = 32 << 10;
const MAX_FETCH_BYTES: i32 = 2 << 20;
/// How much wider a window is after one in which compaction has left nothing.
const GAP_GROWTH: i64 = 8;
/// How much wider a [slice](Scan::slice) is than the one before.
const SLICE_GROWTH: i64 = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    Forward,
    Backward,
}

/// A record as its page is told of it.
#[derive(Debug, Clone)]
pub(super) struct Found<Row = Value> {
    pub(super) offset: i64,
    pub(super) timestamp: i64,
    pub(super) row: Row,
}

#[derive(Debug, Clone)]
pub(super) struct Scan<Row = Value> {
    /// The offsets that have not been looked at.
    rest: Range<i64>,
    direction: Direction,
    limit: usize,
    fetch_bytes: i32,
    /// Backwards: how many offsets before the end of `rest` the next fetch begins.
    window: i64,
    /// How many offsets of a batch a filter is given at once. It may need minutes for one batch, which can be read only
    /// forwards. So a slice is given up when time runs out, and slices start small, so that some are always finished.
    slice: i64,
    /// The leader has less than it had when the range was chosen.
    is_stuck: bool,
    /// The matches, in the order in which the scan met them.
    pub(super) found: Vec<Found<Row>>,
}

impl<Row> Scan<Row> {
    /// A scan that ends when it has found `limit` records.
    pub(super) fn new(range: Range<i64>, direction: Direction, limit: usize) -> Self {
        Scan {
            rest: range,
            direction,
            limit,
            fetch_bytes: FIRST_FETCH_BYTES,
            window: 1,
            slice: 1,
            is_stuck: false,
            found: Vec::new(),
        }
    }

    pub(super) fn rest(&self) -> Range<i64> {
        self.rest.clone()
    }

    /// The offset and the size of the next fetch; `None` at the end.
    pub(super) fn next_fetch(&self) -> Option<(i64, i32)> {
        let offset = match self.direction {
            Direction::Forward => self.rest.start,
            Direction::Backward => (self.rest.end - self.window).max(self.rest.start),
        };
        let is_done = self.rest.is_empty() || self.found.len() >= self.limit || self.is_stuck;
        (!is_done).then_some((offset, self.fetch_bytes))
    }

    /// Takes the answer to that fetch. Once `is_late`, it looks at no further batch, and a filter at no further record.
    pub(super) fn take(
        &mut self,
        chunk: &Chunk,
        reading: Reading<'_>,
        row: &dyn Fn(&Entry) -> Row,
        is_late: &dyn Fn() -> bool,
    ) {
        let mut batches = chunk.batches();
        // An answer without batches means that compaction has left none before the end of the log.
        let reached = batches
            .last()
            .map_or(chunk.end, |batch| batch.fetched.header.next_offset());
        if reached <= chunk.from {
            // A new leader's high watermark may lie behind that of the old one for a moment.
            self.is_stuck = true;
            return;
        }
        self.fetch_bytes = (self.fetch_bytes * 2).min(MAX_FETCH_BYTES);
        if self.direction == Direction::Backward && reached < self.rest.end {
            self.window = (self.rest.end - reached).min(reached - chunk.from);
            return;
        }
        batches.retain(|batch| batch.fetched.header.base_offset < self.rest.end);
        let first = batches.first().map_or(chunk.from, |batch| {
            batch.fetched.header.base_offset.min(chunk.from)
        });
        if self.direction == Direction::Backward {
            batches.reverse();
            let bytes: usize = batches
                .iter()
                .map(|batch| batch.fetched.header.size_in_bytes())
                .sum();
            let offsets = self.rest.end - first;
            // Aims at three quarters of a fetch, since the sizes of records vary.
            let fitting = offsets as f64 * f64::from(self.fetch_bytes) * 0.75 / bytes.max(1) as f64;
            self.window = (fitting as i64)
                .clamp(1, offsets.saturating_mul(GAP_GROWTH).max(self.limit as i64));
        }
        for batch in &batches {
            if self.take_batch(batch, reading, row, is_late).is_break() || is_late() {
                return;
            }
        }
        self.pass(first..reached);
    }

    /// Reads one batch, slice by slice. Breaks when the scan has found enough records, or a filter has run out of time.
    fn take_batch(
        &mut self,
        batch: &Batch,
        reading: Reading<'_>,
        row: &dyn Fn(&Entry) -> Row,
        is_late: &dyn Fn() -> bool,
    ) -> ControlFlow<()> {
        let is_filter = reading.0.is_some_and(Search::is_filter);
        // Decoding is as slow as a filter. At the first record with a schema, the batch is begun again in slices.
        let is_slow = || is_filter || reading.2.is_some_and(|it| it.is_used.load(Relaxed));
        let is_sliced = is_slow();
        let gives_up = || is_slow() && (!is_sliced || is_late());
        let all = batch.fetched.header.base_offset..batch.fetched.header.next_offset();
        loop {
            let Range { start, end } = all.start.max(self.rest.start)..all.end.min(self.rest.end);
            let width = if is_sliced { self.slice } else { i64::MAX }.min(end - start);
            if width <= 0 {
                break;
            }
            let mut slice = match self.direction {
                Direction::Forward => start..start + width,
                Direction::Backward => end - width..end,
            };
            let wanted = self.limit - self.found.len();
            let Some(mut entries) =
                batch.entries_unless(&slice, reading, self.direction, wanted, &gives_up)
            else {
                self.slice = 1;
                return ControlFlow::Break(());
            };
            // A damaged batch is one row, and not one for each slice.
            if slice != (start..end) && entries.iter().any(|entry| entry.record.is_err()) {
                slice = start..end;
                entries = batch.entries(&slice, reading, self.direction, wanted);
            }
            for entry in entries {
                let (offset, timestamp) = (entry.offset, entry.timestamp);
                self.found.push(Found {
                    offset,
                    timestamp,
                    row: row(&entry),
                });
                self.pass(offset..offset + 1);
            }
            if self.found.len() >= self.limit {
                return ControlFlow::Break(());
            }
            self.pass(slice);
            self.slice = self.slice.saturating_mul(SLICE_GROWTH);
        }
        self.pass(all);
        ControlFlow::Continue(())
    }

    /// Everything up to the far side of `range` has been looked at.
    fn pass(&mut self, range: Range<i64>) {
        let Range { start, end } = self.rest;
        match self.direction {
            Direction::Forward => self.rest.start = range.end.clamp(start, end),
            Direction::Backward => self.rest.end = range.start.clamp(start, end),
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use highwater_contents::search::Place;
    use highwater_storage::record_batch::{Keep, Record, RecordBatchBuilder};

    use super::*;

    /// Batches by their last offset, and each record's offset and whether a search finds it.
    struct Log {
        batches: Vec<(i64, Bytes)>,
        records: Vec<(i64, bool)>,
        end: i64,
    }

    /// With gaps as compaction leaves them, and records of very different sizes.
    fn log(random: &mut fastrand::Rng) -> Log {
        let mut log = Log {
            batches: Vec::new(),
            records: Vec::new(),
            end: 0,
        };
        for _ in 0..random.usize(0..60) {
            log.end += [0, 0, 3, 1 << 33][random.usize(0..4)];
            let mut builder = RecordBatchBuilder::new().base_offset(log.end);
            for _ in 0..random.usize(1..9) {
                let (offset, is_match) = (log.end + random.i64(0..2), random.u8(0..5) == 0);
                let size = if random.u8(0..40) == 0 {
                    90_000
                } else {
                    random.usize(0..900)
                };
                let key = is_match.then_some(Bytes::from_static(b"needle"));
                builder.append_record(&Record {
                    offset,
                    timestamp: 1,
                    key,
                    value: Some(vec![0; size].into()),
                    headers: Vec::new(),
                });
                log.records.push((offset, is_match));
                log.end = offset + 1;
            }
            log.batches.push((log.end - 1, builder.build().unwrap()));
        }
        log.end += random.i64(0..3);
        log
    }

    /// As a broker answers: at least one batch, nothing beyond a segment of ten, and perhaps half a batch at the end.
    fn fetch(log: &Log, from: i64, max_bytes: i32) -> Chunk {
        let first = log.batches.partition_point(|(last, _)| *last < from);
        let segment = &log.batches[first..log.batches.len().min((first / 10 + 1) * 10)];
        let mut bytes = Vec::from_iter(segment.iter().map(|(_, bytes)| &bytes[..])).concat();
        bytes.truncate(
            (max_bytes as usize).max(segment.first().map_or(0, |(_, bytes)| bytes.len())),
        );
        Chunk {
            from,
            end: log.end,
            bytes: bytes.into(),
            aborted: None,
        }
    }

    #[test]
    fn pages_have_every_record_once_and_in_order_in_both_directions() {
        for seed in 0..150 {
            let random = &mut fastrand::Rng::with_seed(seed);
            let log = log(random);
            let direction = [Direction::Forward, Direction::Backward][random.usize(0..2)];
            let search = random
                .bool()
                .then(|| Search::new(b"needle", false, Place::Key).unwrap());
            let some_offset = log
                .records
                .get(random.usize(0..20))
                .map_or(0, |(offset, _)| *offset);
            let range = some_offset..(log.end - random.i64(0..9)).max(some_offset);
            let (mut rest, mut offsets, mut fetches) = (range.clone(), Vec::new(), 0);
            while !rest.is_empty() {
                let mut scan = Scan::new(rest, direction, random.usize(1..30));
                let is_late = random.u8(0..4) == 0;
                while let Some((offset, max_bytes)) = scan.next_fetch() {
                    scan.take(
                        &fetch(&log, offset, max_bytes),
                        (search.as_ref(), Keep::default(), None),
                        &|_| Value::Null,
                        &|| is_late,
                    );
                    fetches += 1;
                    assert!(fetches < 3000, "seed {seed}");
                }
                assert!(scan.found.len() <= scan.limit, "seed {seed}");
                offsets.extend(scan.found.iter().map(|found| found.offset));
                rest = scan.rest();
            }
            if direction == Direction::Backward {
                offsets.reverse();
            }
            let wanted = log.records.iter().filter(|(offset, is_match)| {
                range.contains(offset) && (*is_match || search.is_none())
            });
            assert_eq!(
                offsets,
                Vec::from_iter(wanted.map(|(offset, _)| *offset)),
                "seed {seed}"
            );
        }
    }

    #[test]
    fn a_filter_stops_inside_a_batch_and_the_next_scan_goes_on_there() {
        let mut builder = RecordBatchBuilder::new();
        for offset in 0..200 {
            builder.append(
                1,
                None,
                Some(format!(r#"{{"a":{}}}"#, offset % 2).as_bytes()),
            );
        }
        let log = Log {
            batches: vec![(199, builder.build().unwrap())],
            records: Vec::new(),
            end: 200,
        };
        let search = Search::new(b"a = 1", false, Place::Value).unwrap();
        for (direction, records_in_time) in [
            (Direction::Forward, 0),
            (Direction::Forward, 30),
            (Direction::Backward, 0),
            (Direction::Backward, 30),
        ] {
            let (mut rest, mut offsets) = (0..200, Vec::new());
            while !rest.is_empty() {
                let (mut scan, asked) = (
                    Scan::new(rest.clone(), direction, 500),
                    std::cell::Cell::new(0),
                );
                let is_late = || asked.replace(asked.get() + 1) >= records_in_time;
                let (offset, max_bytes) = scan.next_fetch().unwrap();
                scan.take(
                    &fetch(&log, offset, max_bytes),
                    (Some(&search), Keep::default(), None),
                    &|_| Value::Null,
                    &is_late,
                );
                let passed = rest.count() - scan.rest().count();
                assert!((1..=records_in_time + 5).contains(&passed), "{passed}");
                offsets.extend(scan.found.iter().map(|found| found.offset));
                rest = scan.rest();
            }
            if direction == Direction::Backward {
                offsets.reverse();
            }
            assert_eq!(offsets, Vec::from_iter((1..200).step_by(2)));
        }
    }

    #[test]
    fn a_high_watermark_that_is_behind_ends_the_scan_and_passes_nothing() {
        let mut scan = Scan::new(5..9, Direction::Forward, 10);
        let chunk = Chunk {
            from: 5,
            end: 4,
            bytes: Bytes::new(),
            aborted: None,
        };
        scan.take(
            &chunk,
            (None, Keep::default(), None),
            &|_| Value::Null,
            &|| false,
        );
        assert_eq!((scan.next_fetch(), scan.rest()), (None, 5..9));
    }
}
