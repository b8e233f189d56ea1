//! Forwarding a client's request to the active controller (KIP-590): it goes in an Envelope with who the client is, and
//! the response inside comes back to the client as it is.

#[cfg(test)]
mod tests;

use std::net::IpAddr;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use highwater_controller::ControllerHandle;
use highwater_error_code::missing_cluster_action;
use highwater_network::RequestContext;
use highwater_peer::controller_channel::{ChannelError, ControllerChannel};
use highwater_wire::{DecodeError, Dispatched, Reply, ResponseBody, decode};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{ApiKey, EnvelopeRequest, EnvelopeResponse, ResponseHeader};
use kafka_protocol::protocol::{Decodable, HeaderVersion, Request};

use super::replayed::is_awaited;
use crate::api::configs::until_cordon_is_reported;
use crate::api::forwarded_principal;
use crate::api::refusal::Refusable;
use crate::api::replayed::until_replayed;
use crate::node::{Broker, ClusterPart};

/// Bytes of the correlation id, with which a response begins.
const CORRELATION_ID_BYTES: usize = 4;

/// A forwarded request with parts that the receiving broker has to judge.
pub(crate) trait Screened: Refusable {
    /// Removes the parts that this broker refuses or carries out itself; the response for those, if there are any.
    fn take_answered(
        &mut self,
        part: &ClusterPart,
        ctx: &RequestContext,
    ) -> impl Future<Output = Option<Self::Response>> + Send;

    /// Whether the controller need not be asked.
    fn is_empty(&self) -> bool {
        false
    }

    /// Whether it changes which directories this broker has cordoned.
    fn cordons(&self, _part: &ClusterPart) -> bool {
        false
    }

    /// Adds the results of `other` to `response`.
    fn merge(response: &mut Self::Response, other: Self::Response);
}

/// Answers a request that could not be forwarded.
type Refuse = dyn FnOnce(&RequestContext, ResponseError) -> ResponseBody + Send;

/// What a forwarded request does, which decides when it may be sent again.
#[derive(Clone, Copy)]
enum Effect<'a> {
    /// It only reads.
    None,
    /// It writes records, which this node's metadata would show.
    Records(&'a ControllerHandle),
    /// It changes the quorum, which leaves no record.
    Voters,
}

/// How a request gets to the controller and back.
struct Route<'a> {
    channel: &'a ControllerChannel,
    effect: Effect<'a>,
    /// ACLs restrict the client, so the controller must have an authorizer.
    needs_judge: bool,
    /// The node whose metadata must have the change before the client is answered.
    replaying: Option<&'a ControllerHandle>,
}

impl<'a> Route<'a> {
    fn of(broker: &'a Broker, ctx: &RequestContext) -> Self {
        Route {
            channel: &broker.forwarding,
            effect: match ApiKey::try_from(ctx.api_key) {
                Ok(ApiKey::DescribeQuorum | ApiKey::ListPartitionReassignments) => Effect::None,
                Ok(ApiKey::AddRaftVoter | ApiKey::RemoveRaftVoter) => Effect::Voters,
                _ => Effect::Records(&broker.controller),
            },
            needs_judge: !broker.authorizer.is_unrestricted(ctx),
            replaying: is_awaited(ctx.api_key).then_some(&broker.controller),
        }
    }
}

/// Forwards the request `frame` (header and body), if it parses.
pub(super) fn forward<R: Refusable + Send + 'static>(
    broker: &Arc<Broker>,
    ctx: &RequestContext,
    frame: Bytes,
    body: Bytes,
) -> Result<Dispatched, DecodeError> {
    let request = decode::<R>(ctx.api_version, body)?;
    if let Some(reply) = request.answer_here(&broker.parts.cluster, ctx) {
        return Ok(Dispatched::Done(reply));
    }
    let refuse = move |ctx: &RequestContext, error| ctx.encode(&refuse(ctx, &request, error));
    Ok(forward_frame(broker, ctx, frame, Box::new(refuse)))
}

/// The part of [`forward`] that is compiled once for all APIs.
fn forward_frame(
    broker: &Arc<Broker>,
    ctx: &RequestContext,
    frame: Bytes,
    refuse: Box<Refuse>,
) -> Dispatched {
    let (broker, ctx) = (Arc::clone(broker), ctx.clone());
    Dispatched::Running(Box::pin(async move {
        let answered = send_envelope(Route::of(&broker, &ctx), &ctx, frame).await;
        answered.unwrap_or_else(|error| refuse(&ctx, error)).into()
    }))
}

/// As [`forward`], without the parts that this broker answers itself.
pub(super) fn screen_and_forward<R: Screened<Response: Send> + Send + Sync + 'static>(
    broker: &Arc<Broker>,
    ctx: &RequestContext,
    frame: Bytes,
    body: Bytes,
) -> Result<Dispatched, DecodeError> {
    let header = frame[..frame.len() - body.len()].to_vec();
    let mut request = decode::<R>(ctx.api_version, body)?;
    let (broker, ctx) = (Arc::clone(broker), ctx.clone());
    let forwarded = async move {
        let part = &broker.parts.cluster;
        let own = match request.take_answered(part, &ctx).await {
            Some(own) if request.is_empty() => return Reply::from(ctx.encode(&own)),
            own => own,
        };
        let (mut route, cordons) = (Route::of(&broker, &ctx), request.cordons(part));
        route.replaying = route.replaying.or(cordons.then_some(&broker.controller));
        let answered = call(route, &ctx, header, &request).await;
        if cordons && answered.is_ok() {
            until_cordon_is_reported(part).await;
        }
        let mut response = answered.unwrap_or_else(|error| refuse(&ctx, &request, error));
        if let Some(own) = own {
            R::merge(&mut response, own);
        }
        Reply::from(ctx.encode(&response))
    };
    Ok(Dispatched::Running(Box::pin(forwarded)))
}

fn refuse<R: Refusable>(ctx: &RequestContext, request: &R, error: ResponseError) -> R::Response {
    ctx.count_error(error);
    request.refused(&error.into(), ctx.api_version)
}

/// Forwards `request` behind the client's header, which `frame` holds, and decodes the response.
async fn call<R: Request>(
    route: Route<'_>,
    ctx: &RequestContext,
    mut frame: Vec<u8>,
    request: &R,
) -> Result<R::Response, ResponseError> {
    let version = ctx.api_version;
    let failed = |error| {
        tracing::error!(api_key = ctx.api_key, %error, "forwarded request or its response is malformed");
        ResponseError::UnknownServerError
    };
    request.encode(&mut frame, version).map_err(failed)?;
    let mut answer = exchange(route, ctx, frame.into()).await?;
    ResponseHeader::decode(&mut answer, R::Response::header_version(version)).map_err(failed)?;
    R::Response::decode(&mut answer, version).map_err(failed)
}

async fn send_envelope(
    route: Route<'_>,
    ctx: &RequestContext,
    frame: Bytes,
) -> Result<ResponseBody, ResponseError> {
    let mut body = ResponseBody::from_frame(exchange(route, ctx, frame).await?);
    if ctx.allowance.is_some() {
        ctx.throttle_response(&mut body);
    }
    Ok(body)
}

async fn exchange(
    route: Route<'_>,
    ctx: &RequestContext,
    frame: Bytes,
) -> Result<Bytes, ResponseError> {
    let envelope = envelope(ctx, frame)?;
    let (channel, needs_judge) = (route.channel, route.needs_judge);
    let change = |metadata| Box::pin(channel.forward_change(&envelope, needs_judge, metadata));
    let answered = match route.effect {
        Effect::None if needs_judge => channel.call_if_judged(&envelope).await,
        Effect::None => channel.call(&envelope).await.map(Some),
        Effect::Records(metadata) => change(Some(metadata)).await,
        Effect::Voters => change(None).await,
    };
    let Some(response) = answered.map_err(|error| channel_error(ctx, error))? else {
        tracing::error!(
            api_key = ctx.api_key,
            principal = ?ctx.session.principal(),
            "a request is refused, because the active controller has no authorizer and would allow everything: set \
             authorizer.class.name on the controllers too"
        );
        return Err(ResponseError::ClusterAuthorizationFailed);
    };
    if let Some(controller) = route.replaying {
        until_replayed(&response, controller).await;
    }
    open_envelope(ctx, response)
}

fn channel_error(ctx: &RequestContext, error: ChannelError) -> ResponseError {
    if matches!(error, ChannelError::TimedOut { .. }) {
        tracing::warn!(api_key = ctx.api_key, %error, "forwarding a request to the active controller timed out");
        return ResponseError::RequestTimedOut;
    }
    tracing::error!(api_key = ctx.api_key, %error, "a request could not be forwarded to the active controller");
    ResponseError::UnknownServerError
}

fn envelope(ctx: &RequestContext, frame: Bytes) -> Result<EnvelopeRequest, ResponseError> {
    let principal = forwarded_principal::encode(&ctx.session)?;
    let client = match ctx.peer.ip().to_canonical() {
        IpAddr::V4(client) => client.octets().to_vec(),
        IpAddr::V6(client) => client.octets().to_vec(),
    };
    Ok(EnvelopeRequest::default()
        .with_request_data(frame)
        .with_request_principal(Some(principal))
        .with_client_host_address(client.into()))
}

/// The response inside. An error of the envelope itself is none that the client could do anything about.
fn open_envelope(ctx: &RequestContext, response: EnvelopeResponse) -> Result<Bytes, ResponseError> {
    let inside = response
        .response_data
        .filter(|_| response.error_code == 0)
        .ok_or_else(|| {
            tracing::error!(
                api_key = ctx.api_key,
                error_code = response.error_code,
                hint = missing_cluster_action(response.error_code),
                "the controller rejected a forwarded request"
            );
            ResponseError::UnknownServerError
        })?;
    let answers = (inside.len() >= CORRELATION_ID_BYTES).then(|| inside.clone().get_i32());
    if answers != Some(ctx.correlation_id) {
        tracing::error!(
            api_key = ctx.api_key,
            correlation_id = ctx.correlation_id,
            answers,
            "the controller's response does not match the request that was forwarded"
        );
        return Err(ResponseError::UnknownServerError);
    }
    Ok(inside)
}
