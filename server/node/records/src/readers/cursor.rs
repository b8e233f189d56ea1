//! Where a consumer started in a partition, and how far it has come.
//!
//! A cursor knows only the offsets that were fetched. Where a response ends would take a walk over its batches, whose
//! pages the broker otherwise need not touch.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};

use highwater_diagnosis::traffic::{self, Origin, Repetition, Start};
use highwater_replication::runtime::partition::Partition;

use super::slots::Number;

const NONE: i64 = -1;
/// How often a cursor remembers how far it has come.
const MARK_INTERVAL_MS: u64 = 15_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    Parked,
    Answered,
}

/// What a fetch asks for in all its partitions.
#[derive(Clone, Copy)]
pub(crate) struct Asked {
    pub(crate) min_bytes: usize,
    pub(crate) max_wait_ms: i32,
    pub(crate) reads_committed: bool,
    /// Whether its session has partitions that it need not look at, because they have nothing new.
    pub(crate) has_idle: bool,
}

/// The last fetch of a connection.
#[derive(Default)]
pub(crate) struct Fetching {
    at_ms: Number,
    min_bytes: Number,
    max_wait_ms: Number,
    reads_committed: AtomicBool,
    has_idle: AtomicBool,
    is_parked: AtomicBool,
}

impl Fetching {
    #[inline]
    pub(crate) fn on_fetch(&self, asked: Asked, stage: Stage, now_ms: i64) {
        self.at_ms.set(now_ms);
        self.min_bytes.set(asked.min_bytes as i64);
        self.max_wait_ms.set(asked.max_wait_ms.into());
        self.reads_committed.store(asked.reads_committed, Relaxed);
        self.has_idle.store(asked.has_idle, Relaxed);
        self.is_parked.store(stage == Stage::Parked, Relaxed);
    }
}

/// What a fetch has found in one partition.
#[derive(Clone, Copy)]
pub(crate) struct Step {
    pub(crate) offset: i64,
    /// Whether the consumer is sent records.
    pub(crate) is_served: bool,
    pub(crate) log_start: i64,
    /// The end of what the consumer may read.
    pub(crate) log_end: i64,
}

/// An offset, and when it was reached.
#[derive(Default)]
struct Mark {
    offset: Number,
    at_ms: Number,
}

impl Mark {
    fn set(&self, offset: i64, at_ms: i64) {
        self.offset.set(offset);
        self.at_ms.set(at_ms);
    }
}

#[derive(Default)]
pub(crate) struct Cursor {
    pub(super) partition: Weak<Partition>,
    /// The last answers of ListOffsets.
    listed_end: Number,
    listed_other: Number,
    start: Mark,
    starts_at_listed_end: AtomicBool,
    starts_at_listed_other: AtomicBool,
    log_start: Number,
    log_end: Number,
    /// The last fetch.
    position: Mark,
    was_served: AtomicBool,
    /// The offset of the last fetch that got records.
    served_from: Number,
    /// The offset below which the consumer is known to have got records: now, and at two earlier times.
    delivered: [Mark; 3],
    /// Where it last went back to, and when it first did.
    repeated: Mark,
    repetitions: Number,
    repeated_at_ms: Number,
}

impl Cursor {
    pub(super) fn new(partition: &Arc<Partition>) -> Self {
        Self::of(Arc::downgrade(partition))
    }

    fn of(partition: Weak<Partition>) -> Self {
        let cursor = Self {
            partition,
            listed_end: Number::new(NONE),
            listed_other: Number::new(NONE),
            served_from: Number::new(NONE),
            ..Self::default()
        };
        cursor.position.offset.set(NONE);
        cursor
    }

    #[inline]
    pub(super) fn is_in(&self, partition: &Arc<Partition>) -> bool {
        std::ptr::eq(self.partition.as_ptr(), Arc::as_ptr(partition))
    }

    pub(crate) fn on_listed(&self, offset: i64, is_end: bool) {
        if is_end {
            self.listed_end.set(offset);
        } else {
            self.listed_other.set(offset);
        }
    }

    #[inline]
    pub(crate) fn on_fetch(&self, step: Step, now_ms: i64) {
        let (offset, last) = (step.offset, self.position.offset.get());
        let was_served = self.was_served.load(Relaxed);
        if last == NONE || (!was_served && offset > last && offset == self.listed_end.get()) {
            self.begin(step, now_ms);
        }
        self.position.set(offset, now_ms);
        self.was_served.store(step.is_served, Relaxed);
        if step.is_served {
            if offset <= self.served_from.get() {
                self.on_repeated(offset, now_ms);
            }
            self.served_from.set(offset);
            self.on_delivered(offset.saturating_add(1), now_ms);
        } else if was_served {
            self.on_delivered(offset, now_ms);
        }
    }

    fn begin(&self, step: Step, now_ms: i64) {
        let (end, other) = (self.listed_end.get(), self.listed_other.get());
        self.start.set(step.offset, now_ms);
        // Some clients ask for both bounds wherever they start.
        (self.starts_at_listed_end).store(step.offset == end && other == NONE, Relaxed);
        (self.starts_at_listed_other).store(step.offset == other, Relaxed);
        self.log_start.set(step.log_start);
        self.log_end.set(step.log_end);
    }

    fn on_repeated(&self, offset: i64, now_ms: i64) {
        if self.repetitions.get() == 0 || self.repeated.offset.get() != offset {
            self.repeated.set(offset, now_ms);
            self.repetitions.set(0);
        }
        self.repetitions.set(self.repetitions.get() + 1);
        self.repeated_at_ms.set(now_ms);
    }

    #[inline]
    fn on_delivered(&self, below: i64, now_ms: i64) {
        let [now, newer, older] = &self.delivered;
        if below > now.offset.get() {
            now.set(below, now_ms);
            if newer.at_ms.age_ms(now_ms) >= MARK_INTERVAL_MS {
                older.set(newer.offset.get(), newer.at_ms.get());
                newer.set(below, now_ms);
            }
        }
    }

    /// What a report says of the cursor, without the connection and the partition. `None` before the first fetch.
    pub(super) fn report(
        &self,
        fetching: &Fetching,
        [stable_end, high_watermark]: [i64; 2],
        now_ms: i64,
    ) -> Option<traffic::Cursor> {
        let position = Some(self.position.offset.get()).filter(|offset| *offset != NONE)?;
        let reads_committed = fetching.reads_committed.load(Relaxed);
        let end = if reads_committed {
            stable_end
        } else {
            high_watermark
        };
        let is_in_last_fetch = self.position.at_ms.get() == fetching.at_ms.get()
            || (fetching.has_idle.load(Relaxed) && position >= end);
        let fetch_age_ms = match (is_in_last_fetch, fetching.is_parked.load(Relaxed)) {
            (true, true) => 0,
            (true, false) => fetching.at_ms.age_ms(now_ms),
            (false, _) => self.position.at_ms.age_ms(now_ms),
        };
        let origin = if self.starts_at_listed_other.load(Relaxed) {
            Origin::Query
        } else if self.starts_at_listed_end.load(Relaxed) {
            Origin::End
        } else {
            Origin::Own
        };
        let delivered = self.delivered.iter().filter(|mark| mark.offset.get() > 0);
        Some(traffic::Cursor {
            start: Start {
                offset: self.start.offset.get(),
                origin,
                age_ms: self.start.at_ms.age_ms(now_ms),
                log_start: self.log_start.get(),
                log_end: self.log_end.get(),
            },
            position,
            fetch_age_ms,
            delivered: delivered
                .map(|mark| (mark.offset.get(), mark.at_ms.age_ms(now_ms)))
                .collect(),
            repetition: (self.repetitions.get() > 0).then(|| Repetition {
                offset: self.repeated.offset.get(),
                count: self.repetitions.count(),
                first_age_ms: self.repeated.at_ms.age_ms(now_ms),
                age_ms: self.repeated_at_ms.age_ms(now_ms),
            }),
            reads_committed,
            min_bytes: fetching.min_bytes.count(),
            max_wait_ms: fetching.max_wait_ms.count(),
            ..traffic::Cursor::default()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const END: i64 = 50;
    const NOW_MS: i64 = 1_000_000;

    /// Fetches each of `offsets`, a second apart, in a log that ends at [`END`].
    fn after(cursor: &Cursor, offsets: &[i64]) -> traffic::Cursor {
        for (&offset, second) in offsets.iter().zip(0..) {
            let step = Step {
                offset,
                is_served: offset < END,
                log_start: 0,
                log_end: END,
            };
            cursor.on_fetch(step, NOW_MS + 1000 * second);
        }
        let report = cursor.report(&Fetching::default(), [END; 2], NOW_MS + 60_000);
        report.unwrap()
    }

    #[test]
    fn only_going_back_to_served_records_is_a_repetition() {
        let repeated = |offsets| {
            let repetition = after(&Cursor::of(Weak::new()), offsets).repetition;
            repetition.map(|it| (it.offset, it.count))
        };
        assert_eq!(repeated(&[0, 20, 50, 50, 50]), None);
        assert_eq!(repeated(&[0, 50, 37, 50, 37, 40, 37]), Some((37, 2)));
        assert_eq!(repeated(&[37, 37, 37, 38, 38]), Some((38, 1)));
    }

    #[test]
    fn a_consumer_that_measures_its_lag_has_not_started_at_the_end() {
        let start = |offsets| {
            let cursor = Cursor::of(Weak::new());
            cursor.on_listed(END, true);
            let report = after(&cursor, offsets);
            (
                report.start.offset,
                report.start.origin,
                report.delivered.first().map(|it| it.0),
            )
        };
        assert_eq!(start(&[50, 50]), (50, Origin::End, None));
        assert_eq!(start(&[10, 50]), (10, Origin::Own, Some(50)));
    }
}
