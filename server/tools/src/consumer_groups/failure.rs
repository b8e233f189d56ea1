//! The errors of `consumer-groups`.

use std::io::Write;

use highwater_cluster_client::admin::KafkaError;

use crate::error::ToolError;

/// How an action fails: as every tool, or in the cluster.
pub(super) enum Failure {
    Tool(ToolError),
    /// The text behind "failed due to".
    Kafka(String),
}

impl From<KafkaError> for Failure {
    fn from(error: KafkaError) -> Self {
        Failure::Kafka(error.in_full())
    }
}

impl From<ToolError> for Failure {
    fn from(error: ToolError) -> Self {
        Failure::Tool(error)
    }
}

impl From<std::io::Error> for Failure {
    fn from(error: std::io::Error) -> Self {
        Failure::Tool(error.into())
    }
}

pub(super) fn print_error(out: &mut dyn Write, text: &str) -> Result<(), ToolError> {
    writeln!(out, "\nError: {text}")?;
    Ok(())
}
