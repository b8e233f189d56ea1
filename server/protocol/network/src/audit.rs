//! The log line and the count for each connection or request that is refused.

use std::sync::atomic::Ordering::Relaxed;

use highwater_diagnosis::text::clip;
use highwater_diagnosis::{About, Rejection};
use highwater_wire::kafka_names::error_name;
use highwater_wire::{Api, CloseReason};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;

use crate::context::RequestContext;
use crate::frame::InvalidFrameLength;
use crate::login::Failure;
use crate::memory::Shortage;

pub(crate) fn refused(ctx: &RequestContext, reason: CloseReason, detail: &str) {
    ctx.metrics.count_refused(reason);
    let (peer, listener) = (ctx.peer, &ctx.listener.name);
    tracing::info!(%peer, listener, %reason, detail, client_id = client_id(ctx), "connection refused");
    // The callers record these two with what the listener expects.
    if !matches!(
        reason,
        CloseReason::TlsHandshakeFailed | CloseReason::NotLoggedIn
    ) {
        ctx.record_closing(reason, detail);
    }
}

/// `count` says how often this client has recently been refused in this way.
pub(crate) fn request_refused(
    ctx: &RequestContext,
    error: ResponseError,
    about: &About,
    reason: &str,
    count: u64,
) {
    tracing::info!(
        api = api_name(ctx.api_key),
        error = error_name(error.code()),
        client_id = client_id(ctx),
        peer = %ctx.peer,
        principal = ctx.session.principal(),
        topic = about.topic,
        group = about.group,
        transactional_id = about.transactional_id,
        reason = (!reason.is_empty()).then(|| clip(reason)),
        count = (count > 1).then_some(count),
        "request refused"
    );
}

fn client_id(ctx: &RequestContext) -> Option<String> {
    ctx.client_id.as_deref().map(clip)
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

pub(crate) fn keeps_disk_space(ctx: &RequestContext) {
    tracing::warn!(
        peer = %ctx.peer,
        listener = ctx.listener.name,
        principal = ctx.session.principal(),
        client_id = client_id(ctx),
        detail = "the disk is full, and a response that the client has not read keeps the space of a deleted segment",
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
    ctx.record_closing(CloseReason::SessionExpired, detail);
}

pub(crate) fn login_failed(ctx: &RequestContext, failure: &Failure) {
    ctx.metrics.count_refused(CloseReason::LoginFailed);
    tracing::info!(
        peer = %ctx.peer,
        listener = ctx.listener.name,
        mechanism = failure.mechanism,
        user = failure.user,
        reason = failure.reason,
        client_id = client_id(ctx),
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

pub(crate) fn invalid_length(
    ctx: &RequestContext,
    api_key: i16,
    error: InvalidFrameLength,
    awaits_login: bool,
) {
    let setting = if awaits_login {
        "sasl.server.max.receive.size"
    } else {
        "socket.request.max.bytes"
    };
    tracing::warn!(
        peer = %ctx.peer,
        listener = ctx.listener.name,
        api = api_name(api_key),
        %error,
        setting,
        client = error.likely_client(),
        client_id = client_id(ctx),
        "closing connection"
    );
    if error.is_tls() {
        ctx.record_rejection(
            Rejection::Tls {
                has_sasl: awaits_login,
            },
            "",
        );
    } else if api_key == ApiKey::Produce as i16 && error.length > 0 && !awaits_login {
        ctx.record_rejection(Rejection::LargeRequest, &error.to_string());
    } else {
        let detail = match error.likely_client() {
            Some(client) => format!("it is probably {client}"),
            None => format!("{error}, see {setting}"),
        };
        ctx.record_closing(CloseReason::InvalidFrameLength, &detail);
    }
}
