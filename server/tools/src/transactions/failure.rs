//! How the commands word a failed request.

use highwater_cluster_client::admin::KafkaError;

use crate::error::ToolError;

/// For `map_err`: says what was tried, and why it failed.
pub(super) fn failed_to(action: &str) -> impl Fn(KafkaError) -> ToolError {
    move |error| {
        let reason = error.message.trim_end_matches('.');
        ToolError::failed(format!("Failed to {action}: {reason}."))
    }
}
