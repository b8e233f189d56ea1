//! Problems that do not fail a call: an unknown property, a node that is being retried.

use parking_lot::RwLock;

static HANDLER: RwLock<fn(&str)> = RwLock::new(|text| tracing::warn!("{text}"));

/// Sends the warnings of all clients in this process to `handler` instead of `tracing`.
pub fn set_warning_handler(handler: fn(&str)) {
    *HANDLER.write() = handler;
}

pub(crate) fn warn(text: &str) {
    let handler = *HANDLER.read();
    handler(text);
}
