//! Parses the principals in options.

use anyhow::{Context as _, Result};

/// A name as Kafka's tools trim it. Java's `trim` leaves Unicode spaces, and a name with one is another name.
pub(crate) fn trim(text: &str) -> &str {
    text.trim_matches(|character| character <= ' ')
}

/// Type and name of a principal like `User:alice`.
///
/// # Errors
/// When `text` has no colon. The message is the same as Kafka's.
pub(crate) fn split_principal(text: &str) -> Result<(&str, &str)> {
    let text = trim(text);
    text.split_once(':').with_context(|| {
        format!("expected a string in format principalType:principalName but got {text}")
    })
}
