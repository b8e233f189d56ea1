//! Envelope (KIP-590): a broker forwards a client's request that only the active controller can answer.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::{Buf, Bytes};
use highwater_controller::ControllerHandle;
use highwater_network::{RequestContext, RequestHandler};
use highwater_peer::controller_channel::envelope_tags::{
    is_of_earlier_epoch, with_committed_offset,
};
use highwater_wire::{Dispatched, Reply, ResponseBody};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{EnvelopeRequest, EnvelopeResponse};

use crate::api::forwarded_principal;
use crate::api::metadata_change::active_epoch;
use crate::api::refusal::{Refusal, refused_with};

const LENGTH_BYTES: usize = 4;
const API_KEY_BYTES: usize = 2;

/// What runs the request inside an envelope.
pub(super) struct Dispatcher<'a, H> {
    pub(super) handler: &'a Arc<H>,
    pub(super) controller: &'a ControllerHandle,
    /// Whether requests with this api key may come in an envelope.
    pub(super) is_forwarded: fn(i16) -> bool,
}

/// Handles an Envelope request. Its sender has ClusterAction, so it is believed who the client is.
pub(super) async fn handle<H: RequestHandler>(
    dispatcher: Dispatcher<'_, H>,
    ctx: &RequestContext,
    request: &EnvelopeRequest,
) -> Result<EnvelopeResponse, Refusal> {
    let controller = dispatcher.controller;
    let data = serve(dispatcher, ctx, request).await?;
    let response = EnvelopeResponse::default().with_response_data(Some(data));
    let offset = controller.committed().image().offset();
    Ok(with_committed_offset(response, offset))
}

refused_with!(error_code: EnvelopeRequest);

/// The response to the request inside, with its header.
async fn serve<H: RequestHandler>(
    dispatcher: Dispatcher<'_, H>,
    ctx: &RequestContext,
    request: &EnvelopeRequest,
) -> Result<Bytes, ResponseError> {
    if is_of_earlier_epoch(request, active_epoch(dispatcher.controller)?) {
        return Err(ResponseError::NotController);
    }
    let session = forwarded_principal::decode(request.request_principal.clone())?;
    let client = client_address(&request.client_host_address)?;
    let mut header = request.request_data.clone();
    if header.len() < API_KEY_BYTES {
        return Err(ResponseError::InvalidRequest);
    }
    let api_key = header.get_i16();
    if !(dispatcher.is_forwarded)(api_key) {
        tracing::warn!(api_key, peer = %ctx.peer, "an Envelope request contains a request that cannot be forwarded to \
             the controller");
        return Err(ResponseError::InvalidRequest);
    }
    let not_controller = Arc::new(AtomicBool::new(false));
    let mut inner = RequestContext {
        peer: client,
        session: Arc::new(session),
        not_controller: Some(Arc::clone(&not_controller)),
        ..ctx.clone()
    };
    let frame = request.request_data.clone();
    let reply = match dispatcher.handler.handle(&mut inner, frame) {
        Dispatched::Done(reply) => reply,
        Dispatched::Running(running) => running.await,
    };
    let body = match reply {
        Reply::Ready(body) => body,
        Reply::Parked(parked) => parked.await,
        // The client's broker closes the client's connection.
        Reply::Close(_) | Reply::Nothing => return Err(ResponseError::InvalidRequest),
    };
    // Another controller became active meanwhile: the sender shall ask that one, the client need not know.
    if not_controller.load(Ordering::Acquire) {
        return Err(ResponseError::NotController);
    }
    response_data(&body)
}

fn response_data(body: &ResponseBody) -> Result<Bytes, ResponseError> {
    if body.is_unencodable() {
        return Err(ResponseError::UnknownServerError);
    }
    let mut frame = Bytes::from(body.to_vec());
    frame.advance(LENGTH_BYTES);
    Ok(frame)
}

/// The client behind the broker, of which the port is not reported.
fn client_address(bytes: &Bytes) -> Result<SocketAddr, ResponseError> {
    let ip: IpAddr = match bytes.len() {
        4 => <[u8; 4]>::try_from(&bytes[..]).map(IpAddr::from),
        16 => <[u8; 16]>::try_from(&bytes[..]).map(IpAddr::from),
        _ => return Err(ResponseError::InvalidRequest),
    }
    .map_err(|_| ResponseError::InvalidRequest)?;
    Ok(SocketAddr::new(ip, 0))
}
