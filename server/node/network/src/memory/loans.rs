//! Lending what requests and responses leave free.
//!
//! Groups, producers and connections may outgrow their own budgets. They cannot be made to give memory back, but requests can
//! be made to wait. So they borrow only what the accounts do not use at the time, and the accounts' limits shrink by as
//! much until it is returned. The sum of all budgets stays the same.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use highwater_host::loan::Loan;
use parking_lot::Mutex;

use super::Memory;

/// An account keeps its size divided by this.
const KEPT_DIVISOR: usize = 8;

/// What all borrowers hold.
#[derive(Default)]
pub(super) struct Loans {
    bytes: AtomicUsize,
    /// Held while the total changes, so that the limits follow its last value.
    changing: Mutex<()>,
}

impl Memory {
    pub(super) fn lent(&self) -> usize {
        self.loans.bytes.load(Relaxed)
    }

    /// Sets a borrower's loan, `drawn`, to `bytes`.
    pub(super) fn lend(&self, drawn: &AtomicUsize, bytes: usize) {
        if drawn.load(Relaxed) == bytes {
            return;
        }
        let _changing = self.loans.changing.lock();
        let lent = self.loans.bytes.load(Relaxed) + bytes - drawn.swap(bytes, Relaxed);
        self.loans.bytes.store(lent, Relaxed);
        // The defaults of the accounts are equal, and so are their parts.
        let part = lent / self.lenders().count().max(1);
        for (account, size) in self.lenders() {
            let limit = size.saturating_sub(part).max(size / KEPT_DIVISOR);
            account.limit.store(limit, Relaxed);
        }
        // Each sixteenth of the memory that is lent takes an eighth from the drafts.
        let eighths = 8 - (lent / (self.bytes / 16).max(1)).min(5);
        (self.drafts.limit).store(self.max_weight / 8 * eighths, Relaxed);
    }

    /// What the borrower who holds `drawn` may hold.
    pub(super) fn free_for(&self, drawn: &AtomicUsize) -> usize {
        let (mut sizes, mut taken) = (0, 0);
        for (account, size) in self.lenders() {
            sizes += size;
            taken += account.used.load(Relaxed).max(size / KEPT_DIVISOR);
        }
        let of_others = (self.loans.bytes.load(Relaxed)).saturating_sub(drawn.load(Relaxed));
        sizes.saturating_sub(taken + of_others)
    }

    /// The accounts that lend, with their sizes.
    fn lenders(&self) -> impl Iterator<Item = (&super::Account, usize)> {
        let all = self
            .accounts()
            .map(|account| (account, account.lending_bytes.load(Relaxed)));
        all.into_iter().filter(|(_, size)| *size > 0)
    }
}

/// The loan of state that lies outside of the socket server.
#[derive(Debug)]
pub(crate) struct Borrower {
    pub(crate) memory: Arc<Memory>,
    pub(crate) drawn: AtomicUsize,
}

impl Loan for Borrower {
    fn most(&self) -> usize {
        let lenders = self.memory.lenders();
        lenders.map(|(_, size)| size - size / KEPT_DIVISOR).sum()
    }

    fn draw(&self, bytes: usize) -> usize {
        let memory = &self.memory;
        memory.lend(&self.drawn, bytes);
        let left = memory.left_by_connections(memory.connections.load(Relaxed));
        let of_others = memory.lent().saturating_sub(bytes);
        (memory.free_for(&self.drawn)).min(left.saturating_sub(of_others))
    }
}

#[cfg(test)]
mod tests {
    use highwater_config::settings::NetworkConfig;

    use super::super::MIB;
    use super::*;

    fn borrower(memory: &Arc<Memory>) -> Borrower {
        let (memory, drawn) = (Arc::clone(memory), 0.into());
        Borrower { memory, drawn }
    }

    fn limits(memory: &Memory) -> [usize; 3] {
        memory
            .accounts()
            .map(|account| account.limit.load(Relaxed) / MIB)
    }

    #[test]
    fn state_gets_what_requests_leave_free_and_requests_get_it_back() {
        let memory = Arc::new(Memory::new(256 * MIB, &NetworkConfig::default()));
        let [groups, producers] = [(); 2].map(|()| borrower(&memory));
        assert_eq!([groups.most(), groups.draw(30 * MIB)], [84 * MIB; 2]);
        assert_eq!((producers.draw(0), limits(&memory)), (54 * MIB, [22; 3]));
        memory.responses.used.store(64 * MIB, Relaxed);
        assert_eq!([groups.draw(30 * MIB), producers.draw(0)], [24 * MIB, 0]);
        // Stored state is loaded whatever it takes.
        groups.draw(200 * MIB);
        assert_eq!(limits(&memory), [4; 3]);
        assert_eq!(memory.drafts.limit.load(Relaxed), 12 * MIB);
        groups.draw(0);
        assert_eq!(limits(&memory), [32; 3]);
    }

    #[test]
    fn state_and_many_connections_leave_each_other_room_whichever_comes_first() {
        let config = NetworkConfig::default();
        let memory = Arc::new(Memory::new(256 * MIB, &config));
        let groups = borrower(&memory);
        assert!(!memory.on_connections(4096, &config));
        assert_eq!(groups.draw(48 * MIB), 48 * MIB);
        assert!(!memory.on_connections(4096, &config) && memory.on_connections(4097, &config));
    }

    #[test]
    fn a_budget_that_is_set_lends_nothing() {
        let config = NetworkConfig {
            queued_max_request_bytes: Some(64 * MIB),
            ..NetworkConfig::default()
        };
        let memory = Arc::new(Memory::new(256 * MIB, &config));
        memory.waiting.set(Some(100 * MIB));
        assert_eq!(borrower(&memory).draw(20 * MIB), 28 * MIB);
        assert_eq!(limits(&memory), [32, 100, 12]);
    }

    #[test]
    fn connections_that_borrow_report_more_until_an_eighth_of_the_others_has_gone() {
        let mut config = NetworkConfig::default();
        let memory = Memory::new(256 * MIB, &config);
        assert_eq!(memory.borrowed_connections(&config), 12_288);
        let steps = [8192, 8193, 8000, 8193, 7168].map(|count| {
            let wakes_all = memory.on_connections(count, &config);
            (wakes_all, memory.unreported_bytes() >> 10)
        });
        assert_eq!(
            steps,
            [(false, 8), (true, 1), (false, 1), (false, 1), (false, 8)]
        );
        memory.on_connections(20_480, &config);
        assert_eq!(limits(&memory), [4; 3]);
        config.max_connections = 30_000;
        memory.on_connections(20_480, &config);
        assert_eq!(
            (memory.borrowed_connections(&config), limits(&memory)),
            (0, [32; 3])
        );
    }
}
