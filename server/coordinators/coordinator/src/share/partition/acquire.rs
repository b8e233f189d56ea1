//! Which records a fetch gets.
//!
//! The log is read between [`SharePartition::wanted`] and [`SharePartition::acquire`], while other members keep
//! fetching and acknowledging. Only the offset ranges of the batches are used, so no batch is decoded.

use std::ops::RangeInclusive;
use std::sync::Arc;

use super::window::{Lock, Run};
use super::{Limits, SharePartition, lower};
use crate::share::stored::{DeliveryState, MAX_STATE_BATCHES};

/// What a fetch asks of one partition.
#[derive(Clone, Copy, Debug)]
pub struct Demand {
    /// The maximum number of records to acquire. Unless `is_record_limit`, that is rounded up to the end of a batch.
    pub max_records: i64,
    /// Unless `is_record_limit`, a new range ends with the batch that brings it to this size.
    pub batch_size: i64,
    /// The acquire mode `record_limit` (KIP-1206).
    pub is_record_limit: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogBatch {
    /// Its base offset.
    pub first_offset: i64,
    /// Its last offset, inclusive.
    pub last_offset: i64,
    /// Whether the batch belongs to an aborted transaction and the group's isolation level is `read_committed`.
    pub is_aborted: bool,
}

/// Consecutive offsets that a member now holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Acquired {
    pub first_offset: i64,
    /// The last offset, inclusive.
    pub last_offset: i64,
    /// How often the records were delivered, this delivery included.
    pub delivery_count: i16,
}

/// What one call has acquired so far.
struct Taking {
    acquired: Vec<Acquired>,
    records: i64,
    /// The [range](Run::range) of the records acquired last.
    range: Option<(i64, i64)>,
    /// If the acquired records are suspects (see `admits`), their delivery count before this delivery.
    suspects: Option<i16>,
}

impl SharePartition {
    /// The last offset that may be delivered. In the worst case each offset needs its own state batch, and at most
    /// `MAX_STATE_BATCHES` can be stored. Only a record batch with very many records reaches this limit.
    fn last_deliverable(&self) -> i64 {
        (self.window.start_offset()).saturating_add(MAX_STATE_BATCHES as i64 - 1)
    }

    /// The offsets to read for a fetch of `max_records`, whether or not the log has them yet. `None` if nothing is
    /// available and the window is full.
    pub fn wanted(&self, max_records: i64, limits: &Limits) -> Option<RangeInclusive<i64>> {
        let (mut wanted, mut left) = (None::<(i64, i64)>, max_records);
        let mut add = |first, last| wanted = Some((wanted.map_or(first, |(first, _)| first), last));
        for (first_offset, run) in self.window.iter().filter(|(_, run)| run.is_available()) {
            if left <= 0 || first_offset > self.last_deliverable() {
                break;
            }
            let last_offset = if run.has_range {
                run.range.1
            } else {
                run.last_offset.min(first_offset.saturating_add(left - 1))
            };
            add(first_offset, last_offset);
            left -= run.last_offset - first_offset + 1;
        }
        let new = left.min(limits.max_record_locks - self.window.len());
        if new > 0 && self.window.end_offset() <= self.last_deliverable() {
            let end_offset = self.window.end_offset();
            add(end_offset, end_offset.saturating_add(new - 1));
        }
        wanted.map(|(first, last)| first..=last)
    }

    /// Locks available records for a member. `batches` is what a read from `fetch_offset` has returned, or a prefix of
    /// that. Available offsets that turn out to be compacted away or aborted are archived.
    pub fn acquire(
        &mut self,
        member_id: &Arc<str>,
        demand: Demand,
        (fetch_offset, mut batches): (i64, &[LogBatch]),
        limits: &Limits,
        now_ms: i64,
    ) -> Vec<Acquired> {
        let mut taking = Taking {
            acquired: Vec::new(),
            records: 0,
            range: None,
            suspects: None,
        };
        let mut room = limits.max_record_locks - self.window.len();
        let (mut offset, mut last_deliverable) = (fetch_offset, self.last_deliverable());
        loop {
            let found = (self.window.from(offset)).find(|(_, run)| run.is_available());
            let is_new = found.is_none();
            let (first_offset, run) = match found {
                Some((first_offset, run)) => (first_offset, run.clone()),
                // Stop if the window is full. A fetch that began beyond the window's end would leave a hole in it.
                None if room <= 0 || offset > self.window.end_offset() => break,
                None => (self.window.end_offset(), Run::new(0, i64::MAX - 1)),
            };
            batches = &batches[batches.partition_point(|batch| batch.last_offset < first_offset)..];
            let Some(batch) = batches.first().filter(|_| first_offset <= last_deliverable) else {
                break;
            };
            if batch.first_offset > first_offset || batch.is_aborted {
                let last_offset = if batch.is_aborted {
                    batch.last_offset.min(run.last_offset)
                } else {
                    (batch.first_offset - 1).min(run.last_offset)
                };
                self.archive(first_offset, last_offset, Run::is_available);
                // A gap of any length needs only one state batch.
                last_deliverable = last_deliverable.saturating_add(last_offset - first_offset);
                offset = last_offset + 1;
                continue;
            }
            let mut left = demand.max_records - taking.records;
            if is_new {
                left = left.min(room);
            }
            let Some(most) = taking.admits(&run, left, demand, limits) else {
                break;
            };
            let at_most = first_offset.saturating_add(most - 1).min(last_deliverable);
            let (range, last_offset) = if !run.has_range {
                let size = if demand.is_record_limit {
                    left
                } else {
                    left.min(demand.batch_size)
                };
                let last_offset =
                    end_of_batches(batches, first_offset.saturating_add(size.max(1) - 1));
                let range = (first_offset, last_offset.min(run.last_offset));
                // In the mode `record_limit`, the rest of the batch joins the window as it is.
                self.window.cut_out(range.0, range.1).for_each(drop);
                (range, range.1.min(at_most))
            } else {
                let last_offset = at_most.min(run.last_offset);
                (
                    run.range,
                    end_of_batches(batches, last_offset).min(last_offset),
                )
            };
            let lock = Lock {
                member_id: Arc::clone(member_id),
                ends_at_ms: now_ms + limits.lock_duration_ms,
            };
            lower(&mut self.next_lock_end_ms, lock.ends_at_ms);
            let delivery_count = run.delivery_count.saturating_add(1);
            for (_, run) in self.window.cut_out(first_offset, last_offset) {
                run.state = DeliveryState::Acquired;
                run.delivery_count = delivery_count;
                (run.range, run.has_range) = (range, true);
                run.lock = Some(lock.clone());
            }
            let acquired = Acquired {
                first_offset,
                last_offset,
                delivery_count,
            };
            taking.add(acquired, range);
            if is_new {
                room -= range.1 - range.0 + 1;
                if room <= 0 {
                    break;
                }
            }
            offset = last_offset + 1;
        }
        self.tally.delivered += taking.records.unsigned_abs();
        taking.acquired
    }

    /// Undoes a delivery that was never sent, so that it does not count.
    pub fn take_back(&mut self, member_id: &str, delivery: &[Acquired]) {
        for acquired in delivery {
            for (_, run) in self
                .window
                .cut_out(acquired.first_offset, acquired.last_offset)
            {
                let is_held = run
                    .lock
                    .as_ref()
                    .is_some_and(|lock| *lock.member_id == *member_id);
                if is_held
                    && run.next_state.is_none()
                    && run.delivery_count == acquired.delivery_count
                {
                    (run.state, run.lock) = (DeliveryState::Available, None);
                    run.delivery_count -= 1;
                }
            }
        }
    }
}

impl Taking {
    /// How many records of an available run may be added, if any, when `left` more are asked for.
    ///
    /// Records that have had half of their deliveries are *suspects*: one of them may be a poison record that makes
    /// consumers fail. Suspects are delivered separately from other records, half as many on each attempt and singly on
    /// the last, so that a poison record does not push others over the delivery limit.
    fn admits(&mut self, run: &Run, left: i64, demand: Demand, limits: &Limits) -> Option<i64> {
        let (count, limit) = (run.delivery_count, limits.delivery_count_limit);
        let threshold = ((limit + 1) / 2).max(2);
        let suspects = (count >= threshold).then_some(count);
        let is_same_range = run.has_range && self.range == Some(run.range);
        if self.records > 0 && (suspects != self.suspects || (suspects.is_some() && !is_same_range))
        {
            return None;
        }
        self.suspects = suspects;
        let asked = if demand.is_record_limit || (left <= 0 && !is_same_range) {
            left
        } else {
            i64::MAX
        };
        let allowed = match suspects {
            None => i64::MAX,
            Some(_) if count >= limit - 1 => 1,
            Some(_) => ((run.range.1 - run.range.0 + 1) >> (count - threshold + 1).min(62)).max(1),
        };
        Some(asked.min(allowed - self.records)).filter(|most| *most > 0)
    }

    fn add(&mut self, acquired: Acquired, range: (i64, i64)) {
        self.records += acquired.last_offset - acquired.first_offset + 1;
        let is_same_range = self.range.replace(range) == Some(range);
        match self.acquired.last_mut() {
            Some(last)
                if is_same_range
                    && last.last_offset + 1 == acquired.first_offset
                    && last.delivery_count == acquired.delivery_count =>
            {
                last.last_offset = acquired.last_offset;
            }
            _ => self.acquired.push(acquired),
        }
    }
}

/// The last offset of the batches that begin at or before `offset`, up to the first that is aborted. The first of
/// `batches` is one of them.
fn end_of_batches(batches: &[LogBatch], offset: i64) -> i64 {
    let within = batches.iter();
    let within = within.take_while(|batch| batch.first_offset <= offset && !batch.is_aborted);
    within.last().map_or(offset, |batch| batch.last_offset)
}
