//! Why a call has no result.

use std::fmt::Display;

use highwater_wire::kafka_names::error_label;
use hyper::StatusCode;
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::StrBytes;

pub(crate) type Result<T = serde_json::Value> = std::result::Result<T, Failure>;

/// A status of HTTP, and a sentence for the page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) status: StatusCode,
    pub(crate) text: String,
}

impl Failure {
    pub(crate) fn new(status: StatusCode, text: impl Display) -> Self {
        let text = text.to_string();
        Failure { status, text }
    }

    pub(crate) fn invalid(text: impl Display) -> Self {
        Self::new(StatusCode::BAD_REQUEST, text)
    }

    pub(crate) fn forbidden(text: impl Display) -> Self {
        Self::new(StatusCode::FORBIDDEN, text)
    }

    pub(crate) fn missing(what: impl Display) -> Self {
        Self::new(StatusCode::NOT_FOUND, format!("There is no {what}."))
    }

    pub(crate) fn unavailable(text: impl Display) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, text)
    }
}

/// Fails if a response has an error code, with the broker's message if it has one.
pub(crate) fn check(code: i16, message: Option<&StrBytes>) -> Result<()> {
    use ResponseError::*;
    let status = match ResponseError::try_from_code(code) {
        None => return Ok(()),
        Some(TopicAuthorizationFailed | GroupAuthorizationFailed | ClusterAuthorizationFailed) => {
            StatusCode::FORBIDDEN
        }
        Some(error) if error.is_retriable() => StatusCode::SERVICE_UNAVAILABLE,
        Some(_) => StatusCode::CONFLICT,
    };
    let text = match message.filter(|message| !message.is_empty()) {
        Some(message) => format!("{}: {message}", error_label(code)),
        None => error_label(code),
    };
    Err(Failure::new(status, text))
}

/// The one entry of a response to a request for one thing.
pub(crate) fn only<T>(entries: impl IntoIterator<Item = T>) -> Result<T> {
    let entry = entries.into_iter().next();
    entry.ok_or_else(|| Failure::unavailable("The broker's response is empty."))
}
