//! The choice between Linux's own interfaces and the fallbacks.

use std::sync::LazyLock;

/// Whether to use Linux's own interfaces: on Linux, unless `HIGHWATER_PORTABLE=1` is set.
pub(super) fn use_linux() -> bool {
    static IS_PORTABLE: LazyLock<bool> =
        LazyLock::new(|| std::env::var_os("HIGHWATER_PORTABLE").is_some_and(|value| value == "1"));
    cfg!(target_os = "linux") && !*IS_PORTABLE
}
