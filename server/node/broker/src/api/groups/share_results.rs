//! The errors and messages in the responses about the offsets of share groups.

use highwater_coordinator::share::Failure;
use highwater_diagnosis::About;
use highwater_groups::state::Refusal;
use highwater_network::RequestContext;
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::StrBytes;

use crate::api::coordinator_answer::error_message;

pub(super) fn refusal(failure: Failure) -> Refusal {
    Refusal {
        error: failure.error,
        message: Some(failure.message),
    }
}

/// The error code and the message of a result. Tools print the message in place of the error, so each has one.
pub(super) fn code_and_message(
    ctx: &RequestContext,
    group_id: &str,
    topic: Option<&str>,
    refusal: Option<Refusal>,
) -> (i16, Option<StrBytes>) {
    let Some(Refusal { error, message }) = refusal else {
        return (0, None);
    };
    let message = message.map(error_message).unwrap_or_else(|| match error {
        ResponseError::UnknownTopicOrPartition => {
            "This server does not host this topic-partition.".into()
        }
        ResponseError::TopicAuthorizationFailed => "Topic authorization failed.".into(),
        ResponseError::GroupAuthorizationFailed => "Group authorization failed.".into(),
        ResponseError::InvalidGroupId => "The group id is invalid.".into(),
        ResponseError::UnsupportedVersion => "Share groups need share.version 1 or above.".into(),
        other => other.to_string().into(),
    });
    let mut about = About::group(group_id);
    if let Some(topic) = topic {
        about = about.and_topic(topic);
    }
    ctx.refuse(error, about, &message);
    (error.code(), Some(message))
}
