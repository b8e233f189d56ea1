//! How much of the machine the process may take.

use std::num::NonZero;
use std::sync::{LazyLock, OnceLock};
use std::{io, thread};

use rustix::process::{Resource, getrlimit};

use super::cgroup::{self, Limit};
use super::flavor::use_linux;
use super::memory;

/// Linux's default of `vm.max_map_count`.
const DEFAULT_MAX_MAPS: u64 = 65_530;
/// The kernel takes up to 10 KiB for a map, with its page tables, and they count as the process's memory.
const MEMORY_BYTES_PER_MAP: u64 = 128 << 10;

/// More workers than this gain nothing.
const MAX_WORKERS: usize = 64;
/// A runtime's threads for work that blocks: cold reads, forced writes, loading. They end when they are idle.
pub const MAX_BLOCKING_THREADS: usize = 32;
/// For each thread of a runtime. Room for the deepest decoder and the deepest schema; only what is touched takes memory.
pub const STACK_BYTES: usize = 4 << 20;
/// The stacks of a node's other threads: 32 that flush and a dozen more at 2 MiB each, 4 of the allocator at 8 MiB, and
/// the 40 MiB that the C library keeps of threads that have ended.
const OTHER_STACKS_BYTES: usize = 160 << 20;
/// A node needs at least so much memory.
const MIN_MEMORY_BYTES: u64 = 32 << 20;
/// `RLIMIT_DATA` also counts space that was never touched, and what the allocator has freed but keeps mapped.
const MAPPED_PER_USED: u64 = 3;

/// The memory that the operator has given the process. It has to be set before anything is sized by the memory limit.
pub static GIVEN_MEMORY: OnceLock<u64> = OnceLock::new();

/// The least of [`GIVEN_MEMORY`], the control group's memory limit, a third of what the stacks leave of `RLIMIT_DATA`,
/// and the machine's memory.
pub(crate) fn memory_limit() -> Option<u64> {
    let limits = [
        // The operator may know better than `memory.high`, for example that the group can swap.
        GIVEN_MEMORY
            .get()
            .copied()
            .or_else(|| cgroup::memory_limit(Limit::High)),
        cgroup::memory_limit(Limit::Max),
        // Only a tool runs with less than the minimum, and it has few threads.
        (getrlimit(Resource::Data).current).map(|bytes| {
            (bytes.saturating_sub(all_stacks_bytes()) / MAPPED_PER_USED).max(MIN_MEMORY_BYTES)
        }),
        memory::physical_bytes(),
    ];
    limits.into_iter().flatten().min()
}

/// How many workers a node's runtime has: one for each core.
pub fn workers() -> usize {
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    cores.min(MAX_WORKERS)
}

/// The stacks of a node that has started all its threads. `RLIMIT_DATA` counts each whole, however little is touched.
fn all_stacks_bytes() -> u64 {
    ((workers() + MAX_BLOCKING_THREADS) * STACK_BYTES + OTHER_STACKS_BYTES) as u64
}

/// Checks that `RLIMIT_DATA` has room for a node, which would otherwise abort at some allocation.
///
/// # Errors
/// A message that names the limit that would do.
pub fn check_data_limit() -> io::Result<()> {
    let needed = || all_stacks_bytes() + MAPPED_PER_USED * MIN_MEMORY_BYTES;
    match getrlimit(Resource::Data).current {
        Some(bytes) if bytes < needed() => Err(io::Error::other(format!(
            "`ulimit -d` is {} KiB, and a node needs at least {} KiB, since that limit also counts the stacks of its \
             threads. Raise it, and limit the memory with process.memory.max.bytes",
            bytes >> 10,
            needed() >> 10
        ))),
        _ => Ok(()),
    }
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
