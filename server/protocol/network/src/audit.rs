//! The log line and the count for each connection that is refused.

use std::sync::atomic::Ordering::Relaxed;

use highwater_wire::{Api, CloseReason};

use crate::context::RequestContext;
use crate::login::Failure;
use crate::memory::Shortage;

pub(crate) fn refused(ctx: &RequestContext, reason: CloseReason, detail: &str) {
    ctx.metrics.count_refused(reason);
    let (peer, listener) = (ctx.peer, &ctx.listener.name);
    tracing::info!(%peer, listener, %reason, detail, "connection refused");
}

pub(crate) fn api_name(api_key: i16) -> Option<&'static str> {
    Api::of(api_key).map(Api::name)
}

pub(crate) fn short_of_memory(
    ctx: &RequestContext,
    api_key: i16,
    shortage: Shortage,
    detail: &str,
) {
    ctx.metrics.shortages[shortage as usize].fetch_add(1, Relaxed);
    tracing::warn!(
        peer = %ctx.peer,
        listener = ctx.listener.name,
        principal = ctx.session.principal(),
        api = api_name(api_key),
        reason = %Shortage::NAMES[shortage as usize],
        detail,
        "closing connection"
    );
}

pub(crate) fn revoked(ctx: &RequestContext, detail: &str) {
    ctx.metrics.count_refused(CloseReason::SessionExpired);
    tracing::info!(
        peer = %ctx.peer,
        listener = ctx.listener.name,
        principal = ctx.session.principal(),
        detail,
        "login revoked"
    );
}

pub(crate) fn login_failed(ctx: &RequestContext, failure: &Failure) {
    ctx.metrics.count_refused(CloseReason::LoginFailed);
    tracing::info!(
        peer = %ctx.peer,
        listener = ctx.listener.name,
        mechanism = failure.mechanism,
        user = failure.user,
        reason = failure.reason,
        "failed authentication"
    );
}

pub(crate) fn displaced(ctx: &RequestContext, reason: CloseReason) {
    let detail = match reason {
        CloseReason::TooManyLogins => {
            "max.connections.before.login is reached, so this unauthenticated connection was closed to make room for \
             a new one"
        }
        _ => {
            "max.connections is reached, so this connection was closed to make room for a new one: it had not yet \
             authenticated or sent a request, or its IP address has the most connections"
        }
    };
    refused(ctx, reason, detail);
}
