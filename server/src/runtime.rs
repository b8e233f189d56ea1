//! The runtime of a node that has the process to itself.

use std::io;
use std::num::NonZero;
use std::thread::available_parallelism;

use highwater_broker::runtime;
use tokio::runtime::Runtime;

/// More workers than this gain nothing.
const MAX_WORKERS: usize = 64;

/// Raises the limit of open files, and builds a runtime with one worker a core.
pub(crate) fn build() -> io::Result<Runtime> {
    runtime::raise_open_file_limit();
    let cores = available_parallelism().map_or(1, NonZero::get);
    runtime::build(cores.min(MAX_WORKERS), "highwater")
}
