//! The faults that are set on a running disk, and which call they hit. Pure.

use std::path::Path;

use fastrand::Rng;

/// On a slow disk, one in this many calls other than fsync stalls.
const STALL_ODDS: u32 = 50;

/// A kind of call that a fault can hit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    /// Reading a file other than through a map, or listing a directory.
    Read,
    /// Writing, truncating or reserving space.
    Write,
    /// An fsync of a file or a directory.
    Sync,
    /// Renaming a file or a directory.
    Rename,
    /// Removing a file or a directory.
    Remove,
}

/// How long the calls of a slow disk take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Speed {
    /// For each fsync, and for each name that is created, renamed or removed.
    pub call_ms: u64,
    /// For writes, and for reads other than through a map.
    pub bytes_per_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    IoError,
    CrashBefore,
    CrashDuring,
    CrashAfter,
}

impl Fault {
    pub(super) fn any_crash(rng: &mut Rng) -> Self {
        [Self::CrashBefore, Self::CrashDuring, Self::CrashAfter][rng.usize(..3)]
    }
}

#[derive(Debug)]
pub(super) struct Full {
    pub(super) free_bytes: usize,
    /// Whether a new name needs space too, which depends on the file system.
    pub(super) refuses_names: bool,
}

#[derive(Debug, Default)]
pub(super) struct Faults {
    pub(super) max_delay_ms: u64,
    pub(super) sync_ms: u64,
    pub(super) speed: Option<Speed>,
    /// What earlier calls have moved in less than a millisecond.
    untimed_bytes: u64,
    pub(super) full: Option<Full>,
    /// Writes, renames and removals fail, and nothing is lost.
    pub(super) is_failed: bool,
    /// The next call on a path that contains the text takes so many ms.
    pub(super) stalls: Vec<(String, u64)>,
    /// Calls on paths that contain the text wait.
    pub(super) hung: Option<String>,
    /// The next fsync of a path that contains the text fails.
    pub(super) failing_sync: Option<String>,
    /// Paths that contain the text cannot be opened.
    pub(super) refused_opens: Option<(String, rustix::io::Errno)>,
    /// Each with the number of calls that it still lets pass. No operation stands for all but reads.
    armed: Vec<(Option<Operation>, u32, Fault)>,
    /// Armed when a path that contains the text is changed.
    waiting: Vec<(String, u32, Fault)>,
}

impl Faults {
    pub(super) fn arm(&mut self, operation: Operation, skip: u32, fault: Fault) {
        self.armed.push((Some(operation), skip, fault));
    }

    pub(super) fn arm_on_change(&mut self, part: &str, skip: u32, fault: Fault) {
        self.waiting.push((part.to_owned(), skip, fault));
    }

    pub(super) fn on_sync(&mut self, path: &Path) {
        let is_hit = |part: &mut String| path.to_string_lossy().contains(&**part);
        if self.failing_sync.take_if(is_hit).is_some() {
            self.arm(Operation::Sync, 0, Fault::IoError);
        }
    }

    pub(super) fn on_change(&mut self, path: &Path) {
        let due = self
            .waiting
            .extract_if(.., |(part, ..)| path.to_string_lossy().contains(&**part));
        self.armed
            .extend(due.map(|(_, skip, fault)| (None, skip, fault)));
    }

    /// Counts a call, and returns the fault that hits it.
    pub(super) fn on_call(&mut self, operation: Operation) -> Option<Fault> {
        if self.is_failed && !matches!(operation, Operation::Read | Operation::Sync) {
            return Some(Fault::IoError);
        }
        let counts = |kind: Option<Operation>| {
            kind.map_or(operation != Operation::Read, |kind| kind == operation)
        };
        let due = self
            .armed
            .iter()
            .position(|&(kind, skip, _)| counts(kind) && skip == 0);
        for (kind, skip, _) in &mut self.armed {
            *skip = skip.saturating_sub(u32::from(counts(*kind)));
        }
        due.map(|index| self.armed.remove(index).2)
    }

    pub(super) fn delay_ms(&self, operation: Operation, rng: &mut Rng) -> u64 {
        let is_slow =
            self.max_delay_ms > 0 && (operation == Operation::Sync || rng.u32(..STALL_ODDS) == 0);
        let usual_ms = match operation {
            Operation::Read | Operation::Write => 0,
            Operation::Sync => self.call_ms() + self.sync_ms,
            Operation::Rename | Operation::Remove => self.call_ms(),
        };
        if is_slow {
            usual_ms + rng.u64(..=self.max_delay_ms)
        } else {
            usual_ms
        }
    }

    pub(super) fn call_ms(&self) -> u64 {
        self.speed.map_or(0, |speed| speed.call_ms)
    }

    /// How long it takes to move `bytes`. Fractions of a millisecond add up over the calls.
    pub(super) fn take_transfer_ms(&mut self, bytes: usize) -> u64 {
        let Some(speed) = self.speed else {
            return 0;
        };
        let bytes = self.untimed_bytes + bytes as u64;
        self.untimed_bytes = bytes % speed.bytes_per_ms;
        bytes / speed.bytes_per_ms
    }

    /// How long a call on `path` stalls; each stall happens once.
    pub(super) fn take_stall_ms(&mut self, path: &Path) -> u64 {
        let due = self
            .stalls
            .extract_if(.., |(part, _)| path.to_string_lossy().contains(&**part));
        due.map(|(_, ms)| ms).sum()
    }

    pub(super) fn hangs(&self, path: &Path) -> bool {
        let part = self.hung.as_deref();
        part.is_some_and(|part| path.to_string_lossy().contains(part))
    }

    /// Changes the space of a file to `len`, for which the disk has room.
    pub(super) fn allocate(&mut self, allocated: &mut usize, len: usize) {
        if let Some(full) = &mut self.full {
            full.free_bytes = full.free_bytes + *allocated - len;
        }
        *allocated = len;
    }
}

#[cfg(test)]
mod tests {
    use super::Operation::{Read, Write};
    use super::*;

    #[test]
    fn each_fault_hits_one_call_of_its_kind() {
        let mut faults = Faults::default();
        faults.arm(Write, 1, Fault::IoError);
        faults.arm(Write, 1, Fault::CrashAfter);
        assert_eq!(
            [Read, Write, Read, Write, Write, Write].map(|call| faults.on_call(call)),
            [
                None,
                None,
                None,
                Some(Fault::IoError),
                Some(Fault::CrashAfter),
                None
            ]
        );
    }
}
