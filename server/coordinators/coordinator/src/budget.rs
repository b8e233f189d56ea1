//! `coordinator.state.max.bytes`: what the shards of all three coordinators may hold together.
//!
//! A shard counts with the [footprint](crate::Footprint) that it had when it was last measured. A request that would add to it
//! is admitted by a rough estimate from above, and the shard is measured again when those estimates have become a
//! noticeable part of it. So the walks cost a constant share of the requests' work, and no error adds up. Loading is never
//! refused.
//!
//! A budget that is not set has a [`Loan`], which raises each of its thresholds by what can be borrowed at the time.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};

use highwater_host::loan::Loan;
use kafka_protocol::ResponseError;

/// What a client is told at the limit. It tries again, so it waits until something has ended or expired.
pub const NO_ROOM: ResponseError = ResponseError::CoordinatorNotAvailable;

#[derive(Debug)]
pub struct StateBudget {
    limit: usize,
    max_weight: usize,
    loan: Option<Box<dyn Loan>>,
    /// What the state has used of the loan. It is not taken back, or existing groups and producers would lose their
    /// reserve.
    borrowed: AtomicUsize,
    used: AtomicUsize,
    /// What the shards have [set aside](Charge::set_aside).
    working: AtomicUsize,
    has_warned: AtomicBool,
}

impl StateBudget {
    /// A budget of `limit` bytes, on a broker where one request may have `max_weight`.
    pub fn new(limit: usize, max_weight: usize) -> Arc<Self> {
        Self::with_loan(limit, max_weight, None)
    }

    /// Like `new`, but the state may also grow into what `loan` gives.
    #[doc(hidden)]
    pub fn with_loan(limit: usize, max_weight: usize, loan: Option<Box<dyn Loan>>) -> Arc<Self> {
        let (used, working, has_warned) = Default::default();
        Arc::new(StateBudget {
            limit,
            max_weight,
            loan,
            borrowed: AtomicUsize::new(0),
            used,
            working,
            has_warned,
        })
    }

    /// The size of the budget in bytes.
    pub fn limit(&self) -> usize {
        self.limit
    }

    /// Tells the lender what is held beyond the part for [new](Growth::New) names, and returns what can be borrowed now.
    fn draw(&self) -> usize {
        let beyond = self.used.load(Relaxed).saturating_sub(self.limit / 8 * 5);
        let offered = self.loan.as_ref().map_or(0, |loan| loan.draw(beyond));
        let allowed = offered.max(self.borrowed.load(Relaxed));
        self.borrowed.store(allowed.min(beyond), Relaxed);
        allowed
    }
}

/// What a request does to the state. The last part of the budget is kept for existing groups and producers, so that a
/// flood of new ids does not stop them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Growth {
    /// A new group or id.
    New,
    /// A new member or offset of a known group.
    Addition,
    /// What known members and ids need to go on: a rebalance, or the next transaction.
    Change,
}

/// One shard's part of the budget. Without a budget it admits everything.
#[derive(Debug, Default)]
pub struct Charge {
    budget: Option<Arc<StateBudget>>,
    measured: usize,
    /// The sum of the estimates since the last measurement.
    changed: usize,
    /// What the operation under way has [set aside](Self::set_aside).
    working: usize,
    /// When to measure in any case, because state that expires is not covered by any estimate.
    measure_at_ms: Option<i64>,
}

impl Charge {
    /// Whether so many bytes more fit.
    pub fn has_room(&self, bytes: usize, growth: Growth) -> bool {
        self.budget.as_ref().is_none_or(|budget| {
            let eighths = match growth {
                // A broker that has taken over another's groups may be above the limit.
                Growth::Change if bytes <= budget.limit / 256 => 12,
                Growth::Change if Some(bytes.saturating_mul(4)) <= self.max_working_bytes() => 8,
                Growth::Addition if bytes <= budget.limit / 256 => 6,
                _ => 5,
            };
            let missing =
                (budget.used.load(Relaxed) + bytes).saturating_sub(budget.limit / 8 * eighths);
            bytes == 0 || missing == 0 || missing <= budget.draw()
        })
    }

    /// Takes note that a request of this API adds so many bytes at most.
    ///
    /// # Errors
    /// The message to go with [`NO_ROOM`], if there is no [room](Self::has_room).
    pub fn admit(&mut self, api: &str, bytes: usize, growth: Growth) -> Result<(), String> {
        let Some(budget) = self
            .budget
            .as_ref()
            .filter(|_| !self.has_room(bytes, growth))
        else {
            self.note(bytes);
            return Ok(());
        };
        let (limit, used, loan) = (budget.limit, budget.used.load(Relaxed), budget.draw());
        let message = format!(
            "{api} needs {bytes} bytes, but the coordinators hold {used}. They may borrow {loan} beyond \
             coordinator.state.max.bytes={limit}, of which three eighths are kept for members and ids that they know."
        );
        if !budget.has_warned.swap(true, Relaxed) {
            tracing::warn!(
                "{message} Requests that add to the state are refused until it has shrunk."
            );
        }
        Err(message)
    }

    /// The most that an operation should [set aside](Self::set_aside), so that its result leaves most of the room to
    /// others. `None` without a budget.
    pub fn max_working_bytes(&self) -> Option<usize> {
        let budget = self.budget.as_ref()?;
        Some(budget.limit / 4 + budget.loan.as_ref().map_or(0, |loan| loan.most() / 3 * 2))
    }

    /// Reserves working memory until the end of this operation, such as for an assignment. False if there is no room. A
    /// [change](Growth::Change) needs no room while no other shard has working memory, so it gets its turn however
    /// large the state is.
    pub fn set_aside(&mut self, bytes: usize, growth: Growth) -> bool {
        let Some(budget) = (self.budget.as_ref()).filter(|budget| bytes > budget.limit / 256)
        else {
            return true;
        };
        let free = (budget.limit + budget.draw()).saturating_sub(budget.used.load(Relaxed));
        let has_turn = |all| growth == Growth::Change && all == self.working;
        let add = |all| (has_turn(all) || all + bytes <= free).then_some(all + bytes);
        let fits = budget.working.fetch_update(Relaxed, Relaxed, add).is_ok();
        self.working += if fits { bytes } else { 0 };
        fits
    }

    /// Gives back what was set aside.
    fn end_operation(&mut self) {
        if let Some(budget) = self.budget.as_ref().filter(|_| self.working > 0) {
            (budget.working).fetch_sub(std::mem::take(&mut self.working), Relaxed);
        }
    }

    /// The memory that one request may take while it is worked on; `None` without a budget.
    pub fn max_weight(&self) -> Option<usize> {
        self.budget.as_ref().map(|budget| budget.max_weight)
    }

    /// An upper bound of the shard's memory.
    #[doc(hidden)]
    pub fn estimate(&self) -> usize {
        self.measured.saturating_add(self.changed)
    }

    /// Takes note that the state has grown or shrunk by about so many bytes.
    pub fn note(&mut self, bytes: usize) {
        self.changed = self.changed.saturating_add(bytes);
    }

    /// To be called after each operation. Whether the state is to be measured.
    pub(crate) fn is_due(&mut self, now_ms: i64) -> bool {
        self.end_operation();
        let Some(budget) = &self.budget else {
            return false;
        };
        let least = budget.limit / 2048;
        if self.measured > least {
            let pause_ms = (self.measured / 4096).max(1000) as i64;
            self.measure_at_ms.get_or_insert(now_ms + pause_ms);
        }
        let free = (budget.limit / 8 * 5).saturating_sub(budget.used.load(Relaxed));
        self.changed > (self.measured / 8).max(free / 256).max(least)
            || self.measure_at_ms.is_some_and(|at_ms| at_ms <= now_ms)
    }

    pub(crate) fn deadline_ms(&self) -> Option<i64> {
        self.measure_at_ms
    }

    /// Has the shard count against `budget` from now on.
    pub fn begin(&mut self, budget: Arc<StateBudget>) {
        (self.budget, self.changed) = (Some(budget), usize::MAX);
    }

    pub(crate) fn set(&mut self, bytes: usize) {
        if let Some(budget) = &self.budget {
            let change = bytes.wrapping_sub(self.measured);
            if budget.used.fetch_add(change, Relaxed).wrapping_add(change) < budget.limit / 2 {
                budget.has_warned.store(false, Relaxed);
            }
            budget.draw();
            (self.measured, self.changed, self.measure_at_ms) = (bytes, 0, None);
        }
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.end_operation();
        self.set(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    fn charge_of(budget: &Arc<StateBudget>, bytes: usize) -> Charge {
        let mut charge = Charge::default();
        charge.begin(Arc::clone(budget));
        assert!(charge.is_due(0));
        charge.set(bytes);
        charge
    }

    #[test]
    fn the_end_of_the_budget_is_for_those_who_are_at_work() {
        let budget = StateBudget::new(64 * MIB, MIB);
        let (mut own, mut other) = (charge_of(&budget, MIB), charge_of(&budget, 39 * MIB));
        let refusal = own.admit("JoinGroup", 1, Growth::New).unwrap_err();
        assert!(
            refusal.contains("JoinGroup")
                && refusal.contains("coordinator.state.max.bytes=67108864")
        );
        let fits = |growth| [1000, MIB, 5 * MIB].map(|bytes| own.has_room(bytes, growth));
        assert_eq!(fits(Growth::Addition), [true, false, false]);
        other.set(50 * MIB);
        assert_eq!(fits(Growth::Addition), [false; 3]);
        assert_eq!(fits(Growth::Change), [true, true, false]);
        other.set(70 * MIB);
        assert_eq!(fits(Growth::Change), [true, false, false]);
        other.set(96 * MIB);
        assert!(own.has_room(0, Growth::New) && !own.has_room(1, Growth::Change));
        drop(other);
        assert!(own.has_room(39 * MIB, Growth::New));
    }

    /// Gives so many bytes.
    #[derive(Debug)]
    struct Fixed(Arc<AtomicUsize>);

    impl Loan for Fixed {
        fn most(&self) -> usize {
            60 * MIB
        }

        fn draw(&self, _: usize) -> usize {
            self.0.load(Relaxed)
        }
    }

    #[test]
    fn a_loan_raises_each_threshold_and_what_is_used_of_it_is_not_taken_back() {
        let spare = Arc::new(AtomicUsize::new(60 * MIB));
        let loan = Box::new(Fixed(Arc::clone(&spare)));
        let budget = StateBudget::with_loan(64 * MIB, MIB, Some(loan));
        let mut own = charge_of(&budget, 90 * MIB);
        assert!(own.has_room(10 * MIB, Growth::New) && !own.has_room(11 * MIB, Growth::New));
        assert!(own.has_room(14 * MIB, Growth::Change) && !own.has_room(15 * MIB, Growth::Change));
        spare.store(0, Relaxed);
        assert!(!own.has_room(1, Growth::New) && own.has_room(1, Growth::Addition));
        assert!(!own.set_aside(25 * MIB, Growth::New) && own.set_aside(24 * MIB, Growth::New));
        // Additions get their eighth once, and not again with each measuring.
        own.set(98 * MIB);
        assert!(!own.has_room(1, Growth::Addition) && own.has_room(1, Growth::Change));
        own.set(MIB);
        assert!(!own.has_room(40 * MIB, Growth::New));
    }

    #[test]
    fn large_work_takes_turns_and_stops_no_request() {
        let budget = StateBudget::new(64 * MIB, MIB);
        let (mut own, mut other) = (charge_of(&budget, 30 * MIB), charge_of(&budget, MIB));
        assert!(!own.set_aside(40 * MIB, Growth::New) && own.set_aside(40 * MIB, Growth::Change));
        assert!(other.has_room(MIB, Growth::New));
        assert!(!other.set_aside(MIB, Growth::Change) && other.set_aside(1000, Growth::New));
        own.is_due(0);
        assert!(other.set_aside(20 * MIB, Growth::New) && own.set_aside(10 * MIB, Growth::New));
        drop((own, other));
        assert_eq!(budget.working.load(Relaxed), 0);
    }

    #[test]
    fn a_shard_is_measured_after_much_has_changed_or_some_time() {
        let budget = StateBudget::new(64 * MIB, MIB);
        let mut large = charge_of(&budget, 8 * MIB);
        large.note(MIB);
        assert!(!large.is_due(0) && large.is_due(2048));
        large.set(8 * MIB);
        large.note(MIB + 1);
        assert!(large.is_due(2048));
        let mut small = charge_of(&budget, 1000);
        assert!(!small.is_due(0));
        assert_eq!(small.deadline_ms(), None);
    }
}
