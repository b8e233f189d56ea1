//! The log levels that clients describe and change. They belong to the process, so a node has them only if it is the
//! process's only one and the subscriber follows them.

use std::sync::{Arc, OnceLock};

use highwater_config::log_levels::LogLevels;
use parking_lot::RwLock;

/// Levels that a subscriber reads for each place that logs, and again when `tracing` has it rebuild its cache.
pub type SharedLevels = Arc<RwLock<LogLevels>>;

static LEVELS: OnceLock<SharedLevels> = OnceLock::new();

/// Lets clients change these levels. Only the first call does anything, as a process has one subscriber.
pub fn serve(levels: SharedLevels) {
    LEVELS.get_or_init(|| levels);
}

pub(crate) fn served() -> Option<&'static SharedLevels> {
    LEVELS.get()
}
