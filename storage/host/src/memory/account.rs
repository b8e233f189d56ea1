//! The coarse count of one kind of state, and the budget that may bound it.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use super::{Growth, NodeMemory};

/// The setting that bounds a kind of state.
#[derive(Debug, Clone, Copy)]
pub struct Bound {
    pub key: &'static str,
    pub limit: Option<usize>,
    /// Whether an operator has set that limit.
    pub is_set: bool,
    /// How many eighths of the limit each [`Growth`] may fill.
    pub eighths: fn(Growth) -> usize,
}

impl Bound {
    pub(super) fn mark(&self, growth: Growth) -> Option<usize> {
        Some((self.limit? / 8).saturating_mul((self.eighths)(growth)))
    }
}

/// One kind of state, such as groups or producers. Clones share their counts.
#[derive(Debug, Clone)]
pub struct Account {
    pub memory: Arc<NodeMemory>,
    pub bound: Bound,
    /// The count of all kinds that share its bound.
    used: Arc<AtomicUsize>,
    /// Its own count, with what a takeover would add.
    size: Arc<AtomicUsize>,
}

impl Account {
    pub fn new(memory: &Arc<NodeMemory>, bound: Bound) -> Self {
        Account {
            memory: Arc::clone(memory),
            bound,
            used: Arc::default(),
            size: Arc::default(),
        }
    }

    /// Another kind that shares this one's bound.
    pub fn sibling(&self) -> Self {
        let mut sibling = self.clone();
        sibling.size = Arc::default();
        sibling
    }

    /// The count of all kinds that share its bound.
    pub fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    pub fn is_within_bound(&self, bytes: usize, growth: Growth) -> bool {
        (self.bound.mark(growth)).is_none_or(|mark| self.used() + bytes <= mark)
    }

    /// Whether `bytes` more fit into its bound and into the node's memory. A kind that takes less than half of the first
    /// mark is not what fills the memory, and goes on above that mark, as does one whose bound an operator has set. A
    /// kind that takes next to nothing goes on even after a flood of offsets.
    pub fn has_room(&self, bytes: usize, growth: Growth) -> bool {
        let percent = (self.size.load(Relaxed) + bytes) / (self.memory.limit / 100).max(1);
        let least = match percent {
            ..3 => Growth::Member,
            3..30 => Growth::Minor,
            _ if self.bound.is_set => Growth::Minor,
            _ => Growth::New,
        };
        self.is_within_bound(bytes, growth) && self.memory.has_room(bytes, growth.max(least))
    }

    /// Takes note that `what` adds about `bytes`, if there [is room](Self::has_room) for them.
    ///
    /// # Errors
    /// A message for the client that names the limit.
    pub fn admit(&self, what: &str, bytes: usize, growth: Growth) -> Result<(), String> {
        self.memory.note(bytes);
        if bytes == 0 || self.has_room(bytes, growth) {
            return Ok(());
        }
        let (Bound { key, limit, .. }, used) = (self.bound, self.used());
        let (all, taken, reserve) = (self.memory.limit, self.memory.used(), self.memory.reserve());
        let cause = match limit.filter(|_| !self.is_within_bound(bytes, growth)) {
            Some(limit) => format!("{used} of {key}={limit} are in use"),
            None => format!(
                "the node is short of memory: of its {all} bytes, {taken} are in use and {reserve} are reserved. The \
                 state that {key} covers takes about {used} bytes"
            ),
        };
        Err(format!("{what} needs {bytes} bytes, but {cause}."))
    }
}

/// A coarse count of some state, in bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Count {
    /// What it takes now.
    pub held: usize,
    /// What it takes besides while it is listed, deleted or written to a snapshot.
    pub copies: usize,
    /// How many times as much a takeover would add: 2 for a partition that this broker usually leads, beside two
    /// others. It is -1 for a partition that has been taken over, and so uses that room.
    pub takeovers: isize,
}

impl Count {
    pub fn new(held: usize, copies: usize) -> Self {
        Count {
            held,
            copies,
            takeovers: 0,
        }
    }

    /// What counts against a bound.
    pub fn total(self) -> usize {
        self.held + self.copies
    }
}

/// One log's or one shard's part of an [`Account`], which is given back on drop.
#[derive(Debug)]
pub struct Tally {
    pub account: Account,
    count: Count,
}

impl Tally {
    pub fn new(account: &Account) -> Self {
        let (account, count) = (account.clone(), Count::default());
        Tally { account, count }
    }

    pub fn get(&self) -> Count {
        self.count
    }

    pub fn set(&mut self, mut new: Count) {
        // An operator who sets a bound has decided how much room stays free.
        new.takeovers *= isize::from(!self.account.bound.is_set);
        let (old, memory) = (
            std::mem::replace(&mut self.count, new),
            &self.account.memory,
        );
        let add = |sum: &AtomicUsize, of: fn(Count) -> usize| {
            if of(new) != of(old) {
                sum.fetch_add(of(new).wrapping_sub(of(old)), Relaxed);
            }
        };
        add(&memory.held, |it| it.held);
        add(&memory.copies, |it| it.copies);
        add(&memory.takeover, |it| {
            it.total().wrapping_mul(it.takeovers as usize)
        });
        add(&self.account.used, Count::total);
        add(&self.account.size, |it| {
            it.total() * (1 + it.takeovers.max(0) as usize)
        });
        memory.note(new.held.abs_diff(old.held));
    }
}

impl Drop for Tally {
    fn drop(&mut self) {
        self.set(Count::default());
    }
}
