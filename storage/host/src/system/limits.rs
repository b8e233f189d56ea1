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
const MAX_POOL_THREADS: usize = 32;
/// A pool has a thread for so many bytes of `RLIMIT_DATA`, so that the stacks leave room for the heap.
const DATA_BYTES_PER_THREAD: u64 = 32 << 20;
const MIN_POOL_THREADS: usize = 12;
/// For each thread of a runtime. Room for the deepest decoder and the deepest schema; only what is touched takes memory.
pub const STACK_BYTES: usize = 4 << 20;
/// Rust's default.
const FLUSHING_STACK_BYTES: usize = 2 << 20;
/// The stacks outside the pools: a dozen at 2 MiB each, 4 of the allocator at 8 MiB, and the 40 MiB that the C library
/// keeps of threads that have ended.
const OTHER_STACKS_BYTES: usize = 96 << 20;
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
        data_limit().map(|bytes| memory_within(bytes, cores()).max(MIN_MEMORY_BYTES)),
        memory::physical_bytes(),
    ];
    limits.into_iter().flatten().min()
}

/// How many threads a node's pools may have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Threads {
    /// The workers of its runtime: one for each core.
    pub workers: usize,
    /// The threads for work that blocks, and those that flush logs side by side, each. They end when they are idle.
    pub per_pool: usize,
    /// The most threads that a setting may ask for.
    pub most: usize,
}

impl Threads {
    /// Those that this process can afford.
    pub fn allowed() -> Self {
        static ALLOWED: LazyLock<Threads> =
            LazyLock::new(|| Threads::within(data_limit().unwrap_or(u64::MAX), cores()));
        *ALLOWED
    }

    fn within(data_bytes: u64, cores: usize) -> Self {
        let most = usize::try_from(data_bytes / DATA_BYTES_PER_THREAD).unwrap_or(usize::MAX);
        let most = most.max(MIN_POOL_THREADS);
        Self {
            workers: cores.min(most).min(MAX_WORKERS),
            per_pool: most.min(MAX_POOL_THREADS),
            most,
        }
    }

    /// The same share of this process's blocking threads as `of_full_pool` is of 32, so that one kind of work leaves
    /// threads to the others.
    pub fn share(of_full_pool: usize) -> usize {
        (of_full_pool * Self::allowed().per_pool / MAX_POOL_THREADS).max(1)
    }

    /// The stacks of a node that has started all its threads. `RLIMIT_DATA` counts each whole, however little is touched.
    fn stacks_bytes(self) -> u64 {
        let of_runtime = (self.workers + self.per_pool) * STACK_BYTES;
        (of_runtime + self.per_pool * FLUSHING_STACK_BYTES + OTHER_STACKS_BYTES) as u64
    }
}

fn cores() -> usize {
    thread::available_parallelism().map_or(1, NonZero::get)
}

fn data_limit() -> Option<u64> {
    getrlimit(Resource::Data).current
}

/// The memory that an `RLIMIT_DATA` of `data_bytes` leaves a node.
fn memory_within(data_bytes: u64, cores: usize) -> u64 {
    data_bytes.saturating_sub(Threads::within(data_bytes, cores).stacks_bytes()) / MAPPED_PER_USED
}

fn least_data_limit(cores: usize) -> u64 {
    Threads::within(0, cores).stacks_bytes() + MAPPED_PER_USED * MIN_MEMORY_BYTES
}

/// Checks that `RLIMIT_DATA` has room for a node, which would otherwise abort at some allocation.
///
/// # Errors
/// A message that names the limit that would do.
pub fn check_data_limit() -> io::Result<()> {
    let needed = || least_data_limit(cores());
    match data_limit() {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_limit_from_the_least_on_leaves_the_least_memory() {
        for cores in 1..=128 {
            let least = least_data_limit(cores);
            assert!(least <= 312 << 20);
            assert!(memory_within(least - 1, cores) < MIN_MEMORY_BYTES);
            for bytes in (least..4 << 30).step_by(1 << 20) {
                assert!(memory_within(bytes, cores) >= MIN_MEMORY_BYTES);
            }
        }
    }

    #[test]
    fn only_a_small_limit_takes_threads_from_the_pools() {
        let threads = |bytes, cores| {
            let threads = Threads::within(bytes, cores);
            (threads.workers, threads.per_pool)
        };
        assert_eq!(threads(u64::MAX, 128), (64, 32));
        assert_eq!(threads(1 << 30, 4), (4, 32));
        assert_eq!(threads(512 << 20, 128), (16, 16));
    }
}
