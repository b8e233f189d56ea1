//! A share partition on its leader: which member has acquired which records, and what has to be stored.
//!
//! As in Apache Kafka, deliveries are not stored, because each fetch would then wait for a round of replication. As a
//! result, a new leader knows no locks and redelivers the records that were acquired.
//!
//! An acknowledgement takes effect only once it is stored. The leader's own decisions, such as the expiry of a lock,
//! take effect immediately and are stored afterwards. If that write is lost, a record is merely delivered once more.

mod acknowledge;
mod acquire;
mod storing;
mod window;

#[cfg(test)]
mod model;
#[cfg(test)]
mod tests;

pub use acknowledge::Acknowledgement;
pub use acquire::{Acquired, Demand, LogBatch};

use self::window::{Run, Storing, Window};
use crate::share::stored::DeliveryState;

/// The expiry time that marks a lock as released because its member's session closed.
const WITH_SESSION_MS: i64 = i64::MIN;

/// The group's settings at the time of one operation.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// `share.record.lock.duration.ms`.
    pub lock_duration_ms: i64,
    /// `share.delivery.count.limit`.
    pub delivery_count_limit: i16,
    /// `share.partition.max.record.locks`.
    pub max_record_locks: i64,
    /// `share.renew.acknowledge.enable`.
    pub is_renew_enabled: bool,
    /// Whether records that are rejected or reach the delivery limit are written to a dead-letter topic.
    pub has_dead_letters: bool,
}

impl Limits {
    /// The state of a record that is rejected or has had all its deliveries.
    fn given_up(&self) -> DeliveryState {
        if self.has_dead_letters {
            DeliveryState::Archiving
        } else {
            DeliveryState::Archived
        }
    }

    /// The next state of a record that is released or whose lock expires.
    fn released(&self, delivery_count: i16) -> DeliveryState {
        if delivery_count < self.delivery_count_limit {
            DeliveryState::Available
        } else {
            self.given_up()
        }
    }
}

/// Counts of offsets, for the metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// Deliveries, including redeliveries.
    pub delivered: u64,
    /// Acknowledged as accepted.
    pub accepted: u64,
    /// Acknowledged as released.
    pub released: u64,
    /// Acknowledged as rejected.
    pub rejected: u64,
    /// Records whose lock was renewed.
    pub renewed: u64,
    /// Records whose lock expired.
    pub locks_expired: u64,
    /// Records that reached the delivery limit.
    pub over_limit: u64,
}

impl std::ops::AddAssign for Tally {
    fn add_assign(&mut self, other: Self) {
        self.delivered += other.delivered;
        self.accepted += other.accepted;
        self.released += other.released;
        self.rejected += other.rejected;
        self.renewed += other.renewed;
        self.locks_expired += other.locks_expired;
        self.over_limit += other.over_limit;
    }
}

/// Consecutive offsets whose dead letters are to be written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GivenUp {
    pub first_offset: i64,
    /// The last offset, inclusive.
    pub last_offset: i64,
    /// How often they were delivered.
    pub delivery_count: i16,
    /// Whether a member rejected the records. If not, they have reached the delivery limit.
    pub is_rejected: bool,
}

impl GivenUp {
    /// The number of offsets in the range.
    pub fn count(&self) -> u64 {
        self.last_offset.abs_diff(self.first_offset) + 1
    }
}

/// The state of a share partition on its leader. Times are on the monotonic clock.
#[derive(Debug)]
pub struct SharePartition {
    state_epoch: i32,
    leader_epoch: i32,
    window: Window,
    /// The share coordinator has this start offset, or a later one.
    stored_start_offset: i64,
    /// The start offset of the write that is under way.
    sent_start_offset: Option<i64>,
    is_write_due: bool,
    /// A lower bound on the next lock expiry. The lock that set it may already be gone.
    next_lock_end_ms: Option<i64>,
    /// The highest log start that was followed.
    log_start_offset: i64,
    tally: Tally,
}

impl SharePartition {
    /// The share-partition start offset: no record below it is delivered again.
    pub fn start_offset(&self) -> i64 {
        self.window.start_offset()
    }

    /// How many offsets count against [`Limits::max_record_locks`]: all from the start offset to the last one that was
    /// delivered.
    pub fn window_len(&self) -> i64 {
        self.window.len()
    }

    /// Estimates the window's memory, assuming that its B-tree is half full.
    pub fn window_bytes(&self) -> usize {
        2 * self.window.run_count() * size_of::<(i64, Run)>()
    }

    /// Returns the counters accumulated since the last call, and resets them.
    pub fn take_tally(&mut self) -> Tally {
        std::mem::take(&mut self.tally)
    }

    /// When to call [`end_locks`](Self::end_locks).
    pub fn next_lock_end_ms(&self) -> Option<i64> {
        self.next_lock_end_ms
    }

    /// Releases the records whose locks have expired.
    pub fn end_locks(&mut self, limits: &Limits, now_ms: i64) {
        if self.next_lock_end_ms.is_none_or(|end| end > now_ms) {
            return;
        }
        self.next_lock_end_ms = None;
        for (first_offset, run) in self.window.iter_mut() {
            let Some(lock) = run.lock.as_ref().filter(|_| run.next_state.is_none()) else {
                continue;
            };
            if lock.ends_at_ms > now_ms {
                lower(&mut self.next_lock_end_ms, lock.ends_at_ms);
                continue;
            }
            let records = count(first_offset, run);
            if lock.ends_at_ms != WITH_SESSION_MS {
                self.tally.locks_expired += records;
            }
            run.is_rejected = false;
            decide(run, limits.released(run.delivery_count));
            if !run.is_available() {
                self.tally.over_limit += records;
            }
            self.is_write_due = true;
        }
        self.window.advance();
    }

    /// Releases the records of a member whose session has closed. The deliveries still count towards the limit.
    pub fn release_all(&mut self, member_id: &str, limits: &Limits, now_ms: i64) {
        let locks = self.window.iter_mut().flat_map(|(_, run)| &mut run.lock);
        for lock in locks.filter(|lock| *lock.member_id == *member_id) {
            lock.ends_at_ms = WITH_SESSION_MS;
            self.next_lock_end_ms = Some(WITH_SESSION_MS);
        }
        self.end_locks(limits, now_ms);
    }

    /// Archives the records that retention or DeleteRecords has removed, except for records whose acknowledgement is
    /// being stored and those that wait for a dead letter or may yet get one.
    pub fn follow_log_start(&mut self, log_start_offset: i64, limits: &Limits) {
        self.log_start_offset = self.log_start_offset.max(log_start_offset);
        let start_offset = self.start_offset();
        if start_offset < log_start_offset {
            self.archive(start_offset, log_start_offset - 1, |run| {
                let is_held = run.lock.is_some() && run.next_state.is_none();
                run.is_available() || (is_held && !limits.has_dead_letters)
            });
        }
    }

    /// The records that wait for their dead letters, in order.
    pub fn given_up(&self) -> impl Iterator<Item = GivenUp> {
        let runs = self.window.iter();
        let runs = runs.filter(|(_, run)| run.state == DeliveryState::Archiving);
        runs.map(|(first_offset, run)| GivenUp {
            first_offset,
            last_offset: run.last_offset,
            delivery_count: run.delivery_count,
            is_rejected: run.is_rejected,
        })
    }

    /// Archives a range from [`given_up`](Self::given_up) once its dead letters are written or abandoned.
    pub fn on_dead_letters_done(&mut self, first_offset: i64, last_offset: i64) {
        self.archive(first_offset, last_offset, |run| {
            run.state == DeliveryState::Archiving
        });
    }

    fn archive(&mut self, first_offset: i64, last_offset: i64, is_meant: impl Fn(&Run) -> bool) {
        let runs = self.window.cut_out(first_offset, last_offset);
        for (_, run) in runs.filter(|(_, run)| is_meant(run)) {
            decide(run, DeliveryState::Archived);
            self.is_write_due = true;
        }
        self.window.advance();
    }
}

/// Gives a run a state that the leader has decided on by itself.
fn decide(run: &mut Run, state: DeliveryState) {
    run.state = state;
    run.lock = None;
    run.storing = Storing::Due;
}

fn count(first_offset: i64, run: &Run) -> u64 {
    run.last_offset.abs_diff(first_offset) + 1
}

fn lower(earliest_ms: &mut Option<i64>, to_ms: i64) {
    *earliest_ms = Some(earliest_ms.map_or(to_ms, |earliest| earliest.min(to_ms)));
}
