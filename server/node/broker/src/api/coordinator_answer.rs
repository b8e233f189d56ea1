//! What the handlers of the coordinators share: texts, and answers that may have to wait.

use std::sync::Arc;

use futures_util::future::FutureExt;
use highwater_groups::runtime::Answer;
use highwater_network::RequestContext;
pub(super) use highwater_wire::strings::text;
use highwater_wire::{Reply, ResponseBody};
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::StrBytes;

/// Replies with the answer, now or when it is there.
pub(super) fn reply<T: Send + 'static>(
    ctx: &RequestContext,
    answer: Answer<T>,
    respond: impl FnOnce(&RequestContext, T) -> ResponseBody + Send + 'static,
) -> Reply {
    match answer {
        Answer::Ready(answer) => Reply::Ready(respond(ctx, answer)),
        Answer::Parked(later) => {
            let ctx = ctx.clone();
            Reply::Parked(later.map(move |answer| respond(&ctx, answer)).boxed())
        }
    }
}

/// The error code of a result, counted if it is an error.
pub(super) fn code(ctx: &RequestContext, error: Option<ResponseError>) -> i16 {
    match error {
        Some(error) => {
            ctx.count_error(error);
            error.code()
        }
        None => 0,
    }
}

/// A message may quote an id of any length, and Java's clients refuse a string of more than 32,767 bytes.
pub(super) fn error_message(mut message: String) -> StrBytes {
    message.truncate(message.floor_char_boundary(i16::MAX as usize));
    StrBytes::from_string(message)
}

/// A text to keep: it does not hold on to the buffer of its request.
pub(super) fn owned(text: &str) -> Arc<str> {
    Arc::from(text)
}

/// A nullable text to keep.
pub(super) fn owned_option(text: Option<&StrBytes>) -> Option<Arc<str>> {
    text.map(|text| Arc::from(text.as_str()))
}

/// A nullable kept text for a response.
pub(super) fn text_option(kept: Option<&Arc<str>>) -> Option<StrBytes> {
    kept.map(|kept| text(kept))
}
