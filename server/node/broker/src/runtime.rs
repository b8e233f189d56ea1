//! The threads and limits that a node runs with, in a process of its own or in a test cluster.

use std::io;

use highwater_host::system::{STACK_BYTES, Threads, check_data_limit};
use tokio::runtime::{Builder, Runtime};

/// Builds a node's runtime, whose threads inherit the host of the calling thread.
pub fn build(workers: usize, thread_name: &str) -> io::Result<Runtime> {
    check_data_limit()?;
    highwater_host::task::build_runtime(
        Builder::new_multi_thread()
            .worker_threads(workers)
            .max_blocking_threads(Threads::allowed().per_pool)
            .thread_name(thread_name)
            .thread_stack_size(STACK_BYTES),
    )
}

/// Lets the process open as many files as the system allows, as the JVM does. A refusal is only logged.
pub fn raise_open_file_limit() {
    if let Err(error) = highwater_host::system::raise_open_file_limit() {
        tracing::warn!(%error, "cannot raise the limit on open files (ulimit -n); keeping the current limit");
    }
}
