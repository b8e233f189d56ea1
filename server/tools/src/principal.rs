//! Principals as options give them.

use crate::error::ToolError;

/// Type and name of a principal like `User:alice`.
///
/// # Errors
/// In Kafka's words, when there is no colon.
pub(crate) fn split_principal(text: &str) -> Result<(&str, &str), ToolError> {
    let text = text.trim();
    text.split_once(':').ok_or_else(|| {
        ToolError::failed(format!(
            "expected a string in format principalType:principalName but got {text}"
        ))
    })
}
