//! How much a disk can still take: what its size leaves, and what a fault does.
//!
//! Space is counted in bytes, not in blocks, and a file gives it back with its name, even if it is still open.

use super::state::State;

/// The size of a disk that files can fill.
#[derive(Debug, Clone, Copy)]
pub(super) struct Capacity {
    pub(super) total_bytes: usize,
    /// What other programs have taken.
    pub(super) foreign_bytes: usize,
    /// Whether a new name needs space too, which depends on the file system.
    pub(super) refuses_names: bool,
}

impl State {
    /// `None` if there is no limit.
    pub(super) fn free_bytes(&self) -> Option<usize> {
        let by_fault = self.faults.full.as_ref().map(|full| full.free_bytes);
        let by_size = self.capacity.map(|capacity| {
            let used_bytes = capacity.foreign_bytes + self.model.allocated_bytes();
            // A power cut can bring back a deleted file whose space has been used again.
            capacity.total_bytes.saturating_sub(used_bytes)
        });
        by_fault.into_iter().chain(by_size).min()
    }

    pub(super) fn refuses_names(&self) -> bool {
        let by_fault = (self.faults.full.as_ref()).is_some_and(|full| full.refuses_names);
        let by_size = self.capacity.is_some_and(|capacity| capacity.refuses_names);
        (by_fault || by_size) && self.free_bytes() == Some(0)
    }
}
