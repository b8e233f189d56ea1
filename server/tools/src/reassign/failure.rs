//! The errors of `reassign-partitions`.

use highwater_cluster_client::admin::KafkaError;

use crate::error::ToolError;

/// Why the tool fails: what is meant for people is printed as it is, other errors with "Error: " before them.
#[derive(Debug)]
pub(super) enum Failure {
    /// A sentence of its own.
    Terse(String),
    /// Any other error.
    Other(ToolError),
}

impl<E: Into<ToolError>> From<E> for Failure {
    fn from(error: E) -> Self {
        Failure::Other(error.into())
    }
}

/// The error of a topic that is not there, as this tool words it.
pub(super) fn not_found(error: KafkaError, topic: &str) -> KafkaError {
    match error.class {
        "UnknownTopicOrPartitionException" => KafkaError {
            message: format!("Topic {topic} not found."),
            ..error
        },
        _ => error,
    }
}
