//! Which release this is, for the console and the metrics.

use std::sync::OnceLock;

pub const VERSION: &str = env!("CARGO_PKG_VERSION");

static COMMIT: OnceLock<&'static str> = OnceLock::new();

/// Notes the commit that the program was built from. Only the topmost crate knows it, so that a new commit does not
/// compile this one again.
pub fn set_commit(commit: &'static str) {
    COMMIT.get_or_init(|| commit);
}

pub fn commit() -> &'static str {
    COMMIT.get().copied().unwrap_or("unknown")
}
