//! The runtime of a node that has the process to itself.

use std::io;

use highwater_broker::runtime;
use tokio::runtime::Runtime;

/// Raises the limit of open files, and builds a runtime with one worker a core.
pub(crate) fn build() -> io::Result<Runtime> {
    runtime::raise_open_file_limit();
    runtime::build(
        highwater_host::system::Threads::allowed().workers,
        "highwater",
    )
}
