//! The threads and limits of the process.

use std::io;
use std::num::NonZero;
use std::thread::available_parallelism;

use tokio::runtime::{Builder, Runtime};

/// More workers than this gain nothing.
const MAX_WORKERS: usize = 64;
/// Threads for work that blocks: cold reads, forced writes, loading. They end when they are idle.
const MAX_BLOCKING_THREADS: usize = 32;
/// Room for the deepest decoder; only what is touched takes memory.
const STACK_BYTES: usize = 1024 * 1024;

/// Builds the runtime with one worker a core, and raises the limit of open files as the JVM does.
pub(crate) fn build() -> io::Result<Runtime> {
    if let Err(error) = highwater_host::system::raise_open_file_limit() {
        tracing::warn!(%error, "the limit of open files stays as it is");
    }
    let cores = available_parallelism().map_or(1, NonZero::get);
    highwater_host::task::build_runtime(
        Builder::new_multi_thread()
            .worker_threads(cores.min(MAX_WORKERS))
            .max_blocking_threads(MAX_BLOCKING_THREADS)
            .thread_name("highwater")
            .thread_stack_size(STACK_BYTES),
    )
}
