//! How much of the machine the process may take.

use std::sync::{LazyLock, OnceLock};

use rustix::process::{Resource, getrlimit};

use super::cgroup::{self, Limit};
use super::flavor::use_linux;
use super::memory;

/// Linux's default of `vm.max_map_count`.
const DEFAULT_MAX_MAPS: u64 = 65_530;
/// The kernel takes up to 10 KiB for a map, with its page tables, and they count as the process's memory.
const MEMORY_BYTES_PER_MAP: u64 = 128 << 10;

/// The memory that the operator has given the process. It has to be set before anything is sized by the memory limit.
pub static GIVEN_MEMORY: OnceLock<u64> = OnceLock::new();

/// The least of [`GIVEN_MEMORY`], the control group's memory limit, a third of `RLIMIT_DATA`, and the machine's memory.
pub(crate) fn memory_limit() -> Option<u64> {
    let limits = [
        // The operator may know better than `memory.high`, for example that the group can swap.
        GIVEN_MEMORY
            .get()
            .copied()
            .or_else(|| cgroup::memory_limit(Limit::High)),
        cgroup::memory_limit(Limit::Max),
        // A third, because this limit also counts stacks, space that was never touched, and what the allocator has
        // freed but keeps mapped.
        getrlimit(Resource::Data).current.map(|bytes| bytes / 3),
        memory::physical_bytes(),
    ];
    limits.into_iter().flatten().min()
}

/// How many descriptors the process may have.
pub fn descriptor_limit() -> usize {
    let limit = getrlimit(Resource::Nofile).current;
    limit.map_or(usize::MAX, |limit| limit.try_into().unwrap_or(usize::MAX))
}

/// How many files may be open and mapped at a time: they leave half of the descriptors and maps to others.
pub fn mapped_files_limit() -> usize {
    static MAPS: LazyLock<u64> = LazyLock::new(|| {
        let text = use_linux().then(|| std::fs::read_to_string("/proc/sys/vm/max_map_count"));
        let count = text.and_then(|text| text.ok()?.trim().parse().ok());
        let affordable = memory_limit().unwrap_or(u64::MAX) / MEMORY_BYTES_PER_MAP;
        affordable.min(count.unwrap_or(DEFAULT_MAX_MAPS) / 2)
    });
    (descriptor_limit() / 2).min(*MAPS as usize)
}
