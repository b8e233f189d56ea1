//! How the commands word a failed request.

use anyhow::{Error, anyhow};
use highwater_cluster_client::admin::KafkaError;

/// For `map_err`: says what was tried, and why it failed.
pub(super) fn failed_to(action: &str) -> impl Fn(KafkaError) -> Error {
    move |error| {
        let reason = error.message.trim_end_matches('.');
        anyhow!("Failed to {action}: {reason}.")
    }
}
