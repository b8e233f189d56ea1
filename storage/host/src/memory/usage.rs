//! What operators are shown of a node's memory.

use std::sync::atomic::Ordering::Relaxed;

use super::{Account, Growth, NodeMemory, RESERVE_PERCENT};

/// How much of a budget is in use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Usage {
    /// The name of its setting, or `process` or `takeover`.
    pub budget: &'static str,
    pub used: usize,
    /// From where on clients are refused or have to wait. `None` if only the marks of the process apply.
    pub limit: Option<usize>,
}

impl Usage {
    /// Whether an operator should be warned: three quarters are used. The alert `MemoryAlmostFull` has the same share.
    pub fn is_high(&self) -> bool {
        self.limit.is_some_and(|limit| self.used > limit / 4 * 3)
    }
}

impl NodeMemory {
    /// The figure against the first mark: as `process`, and as `takeover` with the room for that if any is kept.
    pub fn usage(&self) -> impl Iterator<Item = Usage> {
        let (percent, copies) = (self.limit / 100, self.copies.load(Relaxed));
        let (used, mark) = (self.measure(), percent * Growth::New.percent());
        let own = used + copies.saturating_sub(percent * RESERVE_PERCENT);
        let with_reserve = (
            "takeover",
            used + self.reserve(),
            mark + percent * RESERVE_PERCENT,
        );
        let takeover = (self.takeover() > 0).then_some(with_reserve);
        let all = [("process", own, mark)].into_iter().chain(takeover);
        all.map(move |(budget, used, limit)| Usage {
            budget,
            used,
            limit: Some(limit),
        })
    }
}

impl Account {
    pub fn usage(&self) -> Usage {
        Usage {
            budget: self.bound.key,
            used: self.used(),
            limit: self.bound.mark(Growth::New),
        }
    }
}
