//! From a frame to a handler: header, version check, decoding, and a net under panics.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use bytes::{Buf, Bytes};
use highwater_controller::authorizer::{Operation, ResourceType};
use highwater_controller::{QUORUM_API_KEY, QuorumServer};
use highwater_diagnosis::Rejection;
use highwater_diagnosis::text::OLD_CLIENT_REMEDY;
use highwater_network::context::RequestContext;
use highwater_network::{ListenerKind, RequestHandler};
use highwater_records::api::produce::together::Together;
use highwater_replication::cluster::acls::CLUSTER_NAME;
use highwater_wire::reply::{CloseReason, Reply, ResponseWriter};
use highwater_wire::request_shape::{self, take_client_id};
use highwater_wire::{Api, Dispatched};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;
use kafka_protocol::protocol::StrBytes;

use super::registry::api;
use super::table::{ApiEntry, DecodeError};
use super::{api_versions, metering, overlap};
use crate::node::Broker;

/// Bytes of the api key, the api version and the correlation id.
const FIXED_HEADER_BYTES: usize = 8;
/// A Produce or Fetch up to this size is not weighed. It cannot be heavy, and says by itself what it keeps when parked.
const MAX_UNWEIGHED_BYTES: usize = 16 * 1024;
/// A larger Produce that weighs no more than this is treated as a small one.
const MAX_LIGHT_WEIGHT: usize = 16 * 1024;

/// What is called with the body of a request that has passed the checks of its header.
type Handler<'a> =
    &'a mut dyn FnMut(&ApiEntry, &RequestContext, Bytes) -> Result<Dispatched, DecodeError>;

/// Decodes the header of the request in `frame` (without its length prefix) into `ctx`, and runs `handler`.
fn dispatch(
    broker: &Arc<Broker>,
    ctx: &mut RequestContext,
    mut frame: Bytes,
    handler: Handler<'_>,
) -> Dispatched {
    let Some(header) = frame.get(..FIXED_HEADER_BYTES) else {
        return close(
            ctx,
            CloseReason::MalformedHeader,
            "frame is shorter than a request header",
        );
    };
    let mut fixed = header;
    ctx.api_key = fixed.get_i16();
    ctx.api_version = fixed.get_i16();
    ctx.correlation_id = fixed.get_i32();
    let last_client_id = ctx.client_id.take();
    if ctx.api_key == QUORUM_API_KEY && ctx.listener.kind == ListenerKind::Controller {
        return quorum_message(broker, ctx, frame);
    }
    let Some(entry) = api(ctx.listener.kind, ctx.api_key) else {
        ctx.client_id = client_id_of(frame);
        return close(ctx, CloseReason::UnknownApi, "no handler for this api key");
    };
    if !(entry.min_version..=entry.max_version).contains(&ctx.api_version) {
        if entry.key == ApiKey::ApiVersions as i16 {
            ctx.metrics.count_request(ctx.api_key);
            return Dispatched::Done(api_versions::unsupported_version(ctx, entry).into());
        }
        ctx.client_id = client_id_of(frame);
        return unsupported_version(ctx, entry);
    }
    let forward = entry
        .forward
        .filter(|_| ctx.listener.kind == ListenerKind::Broker && !broker.controller.is_active());
    let whole = forward.map(|_| frame.clone()).unwrap_or_default();
    if let Err(error) = decode_header(ctx, &mut frame, last_client_id) {
        return close(ctx, CloseReason::MalformedHeader, &error);
    }
    ctx.metrics.count_request(ctx.api_key);
    ctx.on_request();
    metering::admit(&broker.quotas, ctx, |ctx| is_of_cluster(broker, ctx));
    let ctx = &*ctx;
    let timed = metering::timed(ctx);
    let _stopwatch = timed.and_then(|allowance| allowance.stopwatch());
    let handle = || match forward {
        Some(forward) => forward(broker, ctx, whole, frame),
        None => match broker.authorizer.admit(ctx) {
            Ok(()) => handler(entry, ctx, frame),
            Err(error) => refuse(entry, ctx, frame, error),
        },
    };
    match catch_unwind(AssertUnwindSafe(handle)) {
        Ok(Ok(dispatched)) => match timed {
            None => dispatched,
            Some(allowance) => metering::time_rest(allowance, dispatched),
        },
        Ok(Err(error)) => close(ctx, CloseReason::MalformedRequest, &error.to_string()),
        // The panic hook has logged the message and the place.
        Err(_) => close(ctx, CloseReason::Internal, "handler panicked"),
    }
}

/// The client id of a request that is not served, if it can be read. It has the same place in all versions.
fn client_id_of(mut frame: Bytes) -> Option<StrBytes> {
    frame.advance(FIXED_HEADER_BYTES);
    let id = take_client_id(&mut frame, false).ok()??;
    Some(StrBytes::from_string(id.as_str().to_owned()))
}

fn unsupported_version(ctx: &RequestContext, entry: &ApiEntry) -> Dispatched {
    let (api_key, version) = (ctx.api_key, ctx.api_version);
    let ApiEntry {
        name,
        min_version,
        max_version,
        ..
    } = *entry;
    let (fault, remedy) = if version < min_version {
        ctx.record_rejection(
            Rejection::OldRequest {
                api_key,
                version,
                min_version,
            },
            "",
        );
        ("old", OLD_CLIENT_REMEDY)
    } else {
        let detail =
            format!("{name} version {version} is too new, the newest is version {max_version}");
        ctx.record_closing(CloseReason::UnsupportedVersion, &detail);
        (
            "new",
            "Lower the Kafka version in the client's configuration.",
        )
    };
    let detail = format!(
        "{name} version {version} is too {fault}: versions {min_version} to {max_version} are served. {remedy}"
    );
    close(ctx, CloseReason::UnsupportedVersion, &detail)
}

/// Whether a request is one that only the cluster's nodes send, and comes from somebody who may.
fn is_of_cluster(broker: &Broker, ctx: &RequestContext) -> bool {
    let line = highwater_controller::authorizer::line(ctx.api_key);
    let right = line.and_then(|line| line.for_request(ctx.listener.kind, ctx.api_version));
    right.is_some_and(|right| right.operation == Operation::ClusterAction)
        && broker.authorizer.allows_quietly(
            ctx,
            Operation::ClusterAction,
            ResourceType::Cluster,
            CLUSTER_NAME,
        )
}

/// Answers a request that lacks its right on the cluster.
fn refuse(
    entry: &ApiEntry,
    ctx: &RequestContext,
    body: Bytes,
    error: ResponseError,
) -> Result<Dispatched, DecodeError> {
    let Some(refuse) = entry.refuse else {
        return Ok(close(
            ctx,
            CloseReason::Internal,
            "the request was denied, and its API has no error response for \
             that",
        ));
    };
    ctx.count_error(error);
    Ok(Dispatched::Done(refuse(ctx, body, error)?.into()))
}

/// A message of another controller, which is not of Kafka's protocol but for its frame.
fn quorum_message(broker: &Broker, ctx: &RequestContext, mut frame: Bytes) -> Dispatched {
    // The client id is null.
    const HEADER_BYTES: usize = FIXED_HEADER_BYTES + 2;
    let Some(server) = broker.controller.quorum_server().cloned() else {
        return close(
            ctx,
            CloseReason::UnknownApi,
            "this node is no controller, and only controllers serve this \
             request",
        );
    };
    if frame.len() < HEADER_BYTES {
        return close(
            ctx,
            CloseReason::MalformedHeader,
            "frame is shorter than its header",
        );
    }
    frame.advance(HEADER_BYTES);
    let is_admitted = broker.authorizer.admit(ctx).is_ok();
    let ctx = ctx.clone();
    Dispatched::Running(Box::pin(async move {
        let answered = if is_admitted {
            server.handle(ctx.api_version, &frame).await
        } else {
            QuorumServer::unauthorized(ctx.session.principal())
        };
        match answered {
            Ok(answer) => {
                let mut writer = ResponseWriter::new(ctx.correlation_id, 0, answer.len());
                writer.buffer().extend_from_slice(&answer);
                writer.finish().into()
            }
            Err(error) => {
                tracing::warn!(peer = %ctx.peer, %error, "cannot parse a message from another controller");
                Reply::Close(CloseReason::MalformedRequest)
            }
        }
    }))
}

fn decode_header(
    ctx: &mut RequestContext,
    frame: &mut Bytes,
    last_client_id: Option<StrBytes>,
) -> Result<(), String> {
    let api = Api::of(ctx.api_key).ok_or("unknown api key")?;
    let is_flexible = api.is_flexible(ctx.api_version);
    frame.advance(FIXED_HEADER_BYTES);
    let client_id = take_client_id(frame, is_flexible).map_err(|error| error.to_string())?;
    // The context outlives the request, and a slice would keep the whole frame alive.
    ctx.client_id = client_id.map(|id| {
        let same = last_client_id.filter(|last| *last == id);
        same.unwrap_or_else(|| StrBytes::from_string(id.as_str().to_owned()))
    });
    Ok(())
}

fn close(ctx: &RequestContext, reason: CloseReason, detail: &str) -> Dispatched {
    tracing::warn!(
        peer = %ctx.peer,
        listener = ctx.listener.name,
        api = Api::of(ctx.api_key).map(Api::name),
        api_key = ctx.api_key,
        api_version = ctx.api_version,
        client_id = ctx.client_id.as_deref(),
        %reason,
        detail,
        "closing connection"
    );
    // `unsupported_version` has recorded which version it is.
    if reason != CloseReason::UnsupportedVersion {
        ctx.record_closing(reason, detail);
    }
    Dispatched::Done(Reply::Close(reason))
}

impl RequestHandler for Broker {
    fn handle(self: &Arc<Self>, ctx: &mut RequestContext, frame: Bytes) -> Dispatched {
        dispatch(self, ctx, frame, &mut |entry, ctx, body| {
            (entry.dispatch)(self, ctx, body)
        })
    }

    fn handle_produces(
        self: &Arc<Self>,
        ctx: &mut RequestContext,
        frames: &mut dyn Iterator<Item = Bytes>,
        on_dispatched: &mut dyn FnMut(&RequestContext, Dispatched),
    ) {
        let (part, mut together) = (&self.parts.records, Together::default());
        let mut alone = None;
        while !together.is_full()
            && let Some(frame) = frames.next()
        {
            let mut is_taken = false;
            let dispatched = dispatch(self, ctx, frame, &mut |_, ctx, body| {
                let dispatched = together.add(part, ctx, body)?;
                is_taken = dispatched.is_none();
                Ok(dispatched.unwrap_or(Reply::Nothing.into()))
            });
            if !is_taken {
                alone = Some(dispatched);
                break;
            }
        }
        let finish = || together.finish(part, ctx, |ctx, reply| on_dispatched(ctx, reply.into()));
        if catch_unwind(AssertUnwindSafe(finish)).is_err() {
            alone = Some(close(ctx, CloseReason::Internal, "handler panicked"));
        }
        if let Some(dispatched) = alone {
            on_dispatched(ctx, dispatched);
        }
    }

    fn may_overlap(&self, parked_api_key: i16, api_key: i16) -> bool {
        overlap::may_overlap(parked_api_key, api_key)
    }

    fn weight(&self, frame: &[u8], limit: usize) -> usize {
        let is_of = |api: ApiKey| frame.starts_with(&(api as i16).to_be_bytes());
        if frame.len() <= MAX_UNWEIGHED_BYTES && (is_of(ApiKey::Produce) || is_of(ApiKey::Fetch)) {
            return 0;
        }
        let weight = request_shape::weight(frame, limit);
        // Records weigh nothing, so a large Produce for a few partitions is no heavier than a small one.
        if is_of(ApiKey::Produce) && weight <= MAX_LIGHT_WEIGHT.min(limit) {
            0
        } else {
            weight
        }
    }

    fn on_connection_end(&self, ctx: &RequestContext) {
        if ctx.listener.kind == ListenerKind::Controller {
            self.broker_sessions.on_connection_end(ctx.connection_id);
        } else {
            self.parts.share.on_connection_end(ctx.connection_id);
        }
    }
}
