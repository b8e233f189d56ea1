//! The log line and the count for each connection that is refused.

use highwater_host::clock;
use highwater_wire::CloseReason;

use crate::context::RequestContext;
use crate::login::Failure;

/// Counts the refusal; `Some` if it gets a line, with the number of lines that were left out before it.
fn count(ctx: &RequestContext, reason: CloseReason) -> Option<Option<u64>> {
    ctx.metrics.count_refused(reason);
    let left_out = ctx.metrics.lines[reason as usize]
        .lock()
        .take(clock::now())?;
    Some((left_out > 0).then_some(left_out))
}

pub(crate) fn refused(ctx: &RequestContext, reason: CloseReason, detail: &str) {
    if let Some(left_out) = count(ctx, reason) {
        let (peer, listener) = (ctx.peer, &ctx.listener.name);
        tracing::info!(%peer, listener, %reason, detail, left_out, "connection refused");
    }
}

pub(crate) fn login_failed(ctx: &RequestContext, failure: &Failure) {
    if let Some(left_out) = count(ctx, CloseReason::LoginFailed) {
        tracing::info!(
            peer = %ctx.peer,
            listener = ctx.listener.name,
            mechanism = failure.mechanism,
            user = failure.user,
            reason = failure.reason,
            left_out,
            "failed authentication"
        );
    }
}
