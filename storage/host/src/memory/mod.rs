//! The memory of a node: one measured figure, and the marks at which it stops admitting state.
//!
//! The figure is what the allocator has handed out. A node that cannot ask the allocator, such as an embedded one, takes
//! the sum of the coarse counts that each kind of state keeps in its [`Account`].
//!
//! A measurement does not show what state will need later, when nothing can be refused any more: the groups of a broker
//! that stops, or the tombstones of offsets that expire. That is the *reserve*, and it comes from the counts too.
//!
//! State is admitted by measurement because estimates err in both directions, and separate budgets refuse state while
//! most memory is free. The counts also show which kind of state is large, which the measurement cannot. The memory of
//! a request is still estimated, since a measurement would come only after the allocation.

mod account;
#[cfg(test)]
mod tests;
mod usage;

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicI64, AtomicUsize};
use std::sync::{Arc, OnceLock};

pub use self::account::{Account, Bound, Count, Tally};
pub use self::usage::Usage;
use crate::{clock, host};

/// Asks the global allocator of this process how many bytes it has handed out. A program that knows its allocator sets this.
pub static ALLOCATOR: OnceLock<fn() -> Option<usize>> = OnceLock::new();

/// A refusal rests on a measurement that is at most this old.
const MAX_AGE_MS: i64 = 10;

/// What a request does to the state. As memory fills, these are refused in this order, so that a flood of new names
/// stops no client that is at work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Growth {
    /// A new group, transactional id, producer or partition.
    New,
    /// The same, of a kind of state that is [not what fills the memory](Account::has_room).
    Minor,
    /// New offsets of a known group.
    Addition,
    /// A new member of a known group.
    Member,
    /// The same, or a rebalance, in state that has just been loaded. It needs room for only half of the reserve.
    Return,
    /// What known members and ids need to go on: a rebalance, or the next transaction.
    Change,
}

/// With the reserve, the figure may be so many percent of the memory above a mark.
const RESERVE_PERCENT: usize = 10;

impl Growth {
    /// Its mark, in percent of the memory.
    fn percent(self) -> usize {
        match self {
            Growth::New => 60,
            Growth::Minor => 68,
            Growth::Addition => 72,
            Growth::Member | Growth::Return => 76,
            Growth::Change => 80,
        }
    }
}

/// The memory of one node.
#[derive(Debug, Default)]
pub struct NodeMemory {
    /// The bytes that the node may use.
    pub limit: usize,
    /// The figure as it was last measured.
    used: AtomicUsize,
    measured_at_ms: AtomicI64,
    /// By about how much the state has changed since.
    changed: AtomicUsize,
    /// The sums over all [tallies](Tally). That of the takeover wraps below zero once a takeover has used more than its room.
    held: AtomicUsize,
    copies: AtomicUsize,
    takeover: AtomicUsize,
}

impl NodeMemory {
    /// For a node that may use `limit` bytes.
    pub fn new(limit: usize) -> Arc<Self> {
        Arc::new(NodeMemory {
            limit,
            ..NodeMemory::default()
        })
    }

    /// The figure as it was last measured.
    #[inline]
    pub fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    /// Measures the figure, and returns it.
    pub fn measure(&self) -> usize {
        self.changed.store(0, Relaxed);
        let allocated = host::with(|host| host.allocated_bytes());
        let used = allocated.unwrap_or_else(|| self.held.load(Relaxed));
        self.used.store(used, Relaxed);
        used
    }

    /// Measures what is left for something that has no mark. A sixteenth of the memory stays for what the figure omits.
    pub fn measure_free(&self) -> usize {
        (self.limit / 16 * 15).saturating_sub(self.measure())
    }

    /// Takes note that the state changes by about `bytes`. Such estimates only decide when to measure again.
    pub fn note(&self, bytes: usize) {
        if bytes > 0 && self.changed.fetch_add(bytes, Relaxed) + bytes > self.limit / 256 {
            self.measure();
        }
    }

    fn takeover(&self) -> usize {
        (self.takeover.load(Relaxed).cast_signed().max(0)).cast_unsigned()
    }

    fn reserve(&self) -> usize {
        self.copies.load(Relaxed) + self.takeover()
    }

    /// Whether `bytes` more fit by the last measurement.
    fn fits(&self, bytes: usize, growth: Growth) -> bool {
        let beyond = match growth {
            Growth::Return => self.reserve() / 2,
            _ => (self.reserve()).saturating_sub(self.limit / 100 * RESERVE_PERCENT),
        };
        self.used() + beyond + bytes <= self.limit / 100 * growth.percent()
    }

    /// Whether `bytes` more fit below the mark of `growth`.
    pub fn has_room(&self, bytes: usize, growth: Growth) -> bool {
        if !self.fits(bytes, growth) {
            let now_ms = clock::now_ms();
            if (now_ms - self.measured_at_ms.load(Relaxed)).abs() >= MAX_AGE_MS {
                self.measured_at_ms.store(now_ms, Relaxed);
                self.measure();
            }
        }
        self.fits(bytes, growth)
    }
}
