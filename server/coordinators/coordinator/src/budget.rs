//! Limits how much the coordinators' shards may add to [the node's memory](highwater_host::memory).
//!
//! A shard estimates (*counts*) its memory by walking its whole state. It recounts once the requests admitted since the
//! last walk make up a noticeable fraction of its size. The walks therefore cost a constant fraction of the requests'
//! work, and estimation errors do not accumulate. Loading a shard is never refused.

use std::collections::HashMap;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

use highwater_host::memory::{Account, Count, Growth, Tally};
use kafka_protocol::ResponseError;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The error for a request that would exceed the memory limit. It is retriable, so the client keeps retrying until
/// other state has been deleted or has expired.
pub const NO_ROOM: ResponseError = ResponseError::CoordinatorNotAvailable;

/// Estimates the memory of a request or a part of the state: the bytes of each field, and 16 more for padding, pointers
/// and the nodes of trees. A derived [`Hash`] visits every field, so none can be forgotten.
pub fn weigh(value: impl Hash) -> usize {
    struct Scale(usize);
    impl Hasher for Scale {
        #[inline]
        fn write(&mut self, bytes: &[u8]) {
            self.0 += 16 + bytes.len();
        }

        fn finish(&self) -> u64 {
            self.0 as u64
        }
    }
    let mut scale = Scale(0);
    value.hash(&mut scale);
    scale.0
}

/// The memory budget that all shards of one coordinator share.
#[derive(Debug, Clone)]
pub struct StateBudget {
    pub account: Account,
    /// The memory limit for processing one request.
    pub max_weight: usize,
    /// The limit on the [working memory](Charge::take_turn) of one operation, so that its result leaves room for
    /// others.
    pub max_working: usize,
    turn: Arc<Semaphore>,
    /// The minute in which a refusal was last logged.
    warned_in: Arc<AtomicI64>,
}

impl StateBudget {
    pub fn new(account: Account, max_weight: usize) -> Self {
        let default = account.memory.limit / 16 * 5;
        StateBudget {
            max_working: account.bound.limit.map_or(default, |limit| limit / 4),
            account,
            max_weight,
            turn: Arc::new(Semaphore::new(1)),
            warned_in: Arc::default(),
        }
    }
}

/// Tracks one shard's memory against the budget. Without a budget, every request is admitted.
#[derive(Debug, Default)]
pub struct Charge {
    budget: Option<(StateBudget, Tally)>,
    /// The shard's size in bytes when it was loaded, or when its takeover factor last changed.
    loaded: usize,
    /// The bytes admitted since the last count.
    added: usize,
    turn: Option<OwnedSemaphorePermit>,
    /// When to recount even if nothing is added, because expiry also changes the size.
    pub(crate) count_at_ms: Option<i64>,
}

impl Charge {
    /// Records `count` as the shard's current use of `budget`.
    pub fn set(&mut self, budget: &StateBudget, count: Count) {
        let is_first = self.budget.is_none();
        let (_, tally) =
            (self.budget).get_or_insert_with(|| (budget.clone(), Tally::new(&budget.account)));
        let takeovers = tally.get().takeovers;
        tally.set(count);
        if is_first || tally.get().takeovers != takeovers {
            self.loaded = count.total();
        }
        (self.added, self.count_at_ms) = (0, None);
    }

    pub fn budget(&self) -> Option<&StateBudget> {
        self.budget.as_ref().map(|(budget, _)| budget)
    }

    /// The shard's estimated size: the last count plus the bytes admitted since.
    pub fn estimate(&self) -> usize {
        self.added + (self.budget.as_ref()).map_or(0, |(_, tally)| tally.get().total())
    }

    /// Accounts for a request of `api` that adds about `bytes` to the state.
    ///
    /// # Errors
    /// The message to send with [`NO_ROOM`], if there is not enough memory.
    pub fn admit(&mut self, api: &str, bytes: usize, mut growth: Growth) -> Result<(), String> {
        if let Some(budget) = self.budget().filter(|_| bytes > 0) {
            // Loading is never refused, so the state may already exceed every memory threshold. Members of the loaded
            // groups must still be able to rejoin.
            let most = self.loaded + self.loaded / 8 + budget.max_working / 256;
            let may_return = growth >= Growth::Member && self.estimate() + bytes <= most;
            if may_return && !budget.account.has_room(bytes, growth) {
                growth = Growth::Return;
            }
            budget.account.admit(api, bytes, growth).inspect_err(|message| {
                let minute = highwater_host::clock::now_ms() / 60_000;
                if budget.warned_in.swap(minute, Relaxed) != minute {
                    tracing::warn!("{message} Requests that add coordinator state are refused until memory is freed.");
                }
            })?;
        }
        self.added += bytes;
        Ok(())
    }

    /// Returns whether the current operation may use `bytes` of working memory, for example to compute an assignment.
    /// Only one shard at a time may run a large operation. A [change](Growth::Change) needs only its turn and no free
    /// memory, so that an existing group can rebalance however large the state is.
    pub fn take_turn(&mut self, bytes: usize, growth: Growth) -> bool {
        let Some((budget, _)) =
            (self.budget.as_ref()).filter(|(it, _)| bytes > it.max_working / 64)
        else {
            return true;
        };
        self.turn = (self.turn.take()).or_else(|| budget.turn.clone().try_acquire_owned().ok());
        self.turn.is_some()
            && (growth == Growth::Change || budget.account.has_room(bytes, Growth::Change))
    }

    /// Releases the shard's turn and returns whether its state must be recounted. Call this after each operation.
    pub(crate) fn is_due(&mut self, now_ms: i64) -> bool {
        self.turn = None;
        let Some(least) = self.budget().map(|it| it.max_working / 2048) else {
            return false;
        };
        if self.estimate() > 0 {
            let pause_ms = (self.estimate() / 4096).max(1000) as i64;
            self.count_at_ms.get_or_insert(now_ms + pause_ms);
        }
        self.added > (self.estimate() / 9).max(least)
            || self.count_at_ms.is_some_and(|at| at <= now_ms)
    }
}

/// Frees the memory of a table that has lost most of its entries.
pub fn shrink<K: Eq + Hash, V>(table: &mut HashMap<K, V>) {
    if table.capacity() > 4 * table.len() + 16 {
        table.shrink_to(2 * table.len());
    }
}

#[cfg(test)]
mod tests {
    use highwater_host::memory::{Bound, NodeMemory};

    use super::*;

    const MIB: usize = 1 << 20;

    fn budget(memory_mib: usize, limit: Option<usize>) -> StateBudget {
        let bound = Bound {
            key: "",
            limit,
            is_set: limit.is_some(),
            eighths: |growth| if growth < Growth::Return { 7 } else { 12 },
        };
        StateBudget::new(Account::new(&NodeMemory::new(memory_mib * MIB), bound), MIB)
    }

    fn loaded(budget: &StateBudget, bytes: usize) -> Charge {
        let mut charge = Charge::default();
        charge.set(budget, Count::new(bytes, 0));
        charge
    }

    #[test]
    fn members_return_to_a_shard_that_was_loaded_above_the_marks() {
        for (budget, takeovers) in [(budget(200, None), 2), (budget(200, Some(64 * MIB)), 0)] {
            let (mut own, mut other) = (loaded(&budget, 8 * MIB), Charge::default());
            other.set(
                &budget,
                Count {
                    takeovers,
                    ..Count::new(60 * MIB, 0)
                },
            );
            assert!(own.admit("OffsetCommit", 1, Growth::Addition).is_err());
            assert_eq!(own.admit("JoinGroup", MIB / 2, Growth::Member), Ok(()));
            assert_eq!(own.admit("SyncGroup", MIB / 2, Growth::Change), Ok(()));
            // They get their eighth once, and not again with each count.
            own.set(&budget, Count::new(9 * MIB, 0));
            assert!(own.admit("JoinGroup", MIB, Growth::Member).is_err());
        }
    }

    #[test]
    fn large_work_takes_turns_and_stops_no_request() {
        let budget = budget(80, None);
        let (mut own, mut other) = (loaded(&budget, 30 * MIB), loaded(&budget, MIB));
        assert!(!own.take_turn(40 * MIB, Growth::New) && own.take_turn(40 * MIB, Growth::Change));
        assert_eq!(other.admit("JoinGroup", MIB, Growth::New), Ok(()));
        assert!(!other.take_turn(MIB, Growth::Change) && other.take_turn(1000, Growth::New));
        own.is_due(0);
        assert!(other.take_turn(20 * MIB, Growth::New));
    }

    #[test]
    fn a_shard_is_counted_after_much_has_been_added_or_some_time() {
        let budget = budget(256, None);
        let mut large = loaded(&budget, 8 * MIB);
        assert!(!large.is_due(0) && large.is_due(2048));
        large.set(&budget, Count::new(8 * MIB, 0));
        large.admit("JoinGroup", MIB + 100, Growth::New).unwrap();
        assert!(large.is_due(2048));
        let mut small = loaded(&budget, 0);
        assert!(!small.is_due(0) && small.count_at_ms.is_none());
        small.admit("JoinGroup", 100, Growth::New).unwrap();
        assert!(!small.is_due(0) && small.is_due(1000));
    }
}
