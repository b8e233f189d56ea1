//! Requests to the controller in this process: they go through the same handlers as those that come over the wire.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, OnceLock, Weak};

use bytes::{Buf, Bytes};
use highwater_network::{
    ANONYMOUS, Listener, ListenerKind, NetworkMetrics, Proof, RequestContext, RequestHandler,
    Session,
};
use highwater_wire::client::decode_response;
use highwater_wire::{Dispatched, Reply};
use kafka_protocol::messages::RequestHeader;
use kafka_protocol::protocol::{Encodable, Request, StrBytes};

/// Bytes of a frame's length prefix.
const LENGTH_BYTES: usize = 4;

/// Why the controller of this process returns no response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LocalError {
    /// The node is not far enough in its start, or is stopping.
    #[error("this node is starting or stopping")]
    NotReady,
    /// The request cannot be encoded, or the response does not parse.
    #[error("{0}")]
    Malformed(Arc<str>),
    /// The handler ended the connection instead of answering.
    #[error("the request was not answered: {0}")]
    NotAnswered(&'static str),
}

/// Serves a frame; `None` if the handler has been dropped.
type Serve = dyn Fn(&mut RequestContext, Bytes) -> Option<Dispatched> + Send + Sync;

/// Where requests go that are for this node's own controller.
pub struct LocalController {
    serve: OnceLock<Box<Serve>>,
    ctx: RequestContext,
}

impl LocalController {
    /// Refuses requests with [`LocalError::NotReady`] until [`open`](Self::open) gives it a handler.
    pub fn new(metrics: Arc<NetworkMetrics>) -> Self {
        let nowhere = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let listener = Listener {
            name: "CONTROLLER".to_owned(),
            kind: ListenerKind::Controller,
            local_address: nowhere,
            advertised_host: StrBytes::from_static_str("localhost"),
            advertised_port: 0,
        };
        LocalController {
            serve: OnceLock::new(),
            ctx: RequestContext {
                api_key: -1,
                api_version: -1,
                correlation_id: 0,
                client_id: None,
                listener: Arc::new(listener),
                peer: nowhere,
                connection_id: 0,
                metrics,
                session: Arc::new(Session::new(ANONYMOUS, Proof::OwnNode)),
                allowance: None,
                not_controller: None,
            },
        }
    }

    /// Has requests served by `handler` from now on. It is not kept alive by this. Only the first one counts.
    pub fn open<H: RequestHandler>(&self, handler: &Arc<H>) {
        let handler: Weak<H> = Arc::downgrade(handler);
        let serve =
            move |ctx: &mut RequestContext, frame| Some(handler.upgrade()?.handle(ctx, frame));
        if self.serve.set(Box::new(serve)).is_err() {
            tracing::error!(
                "internal error: the channel to this node's own controller was opened twice"
            );
        }
    }

    /// Serves a request in its highest version.
    pub(super) async fn call<R: Request>(&self, request: &R) -> Result<R::Response, LocalError> {
        self.call_as(self.ctx.clone(), R::VERSIONS.max, request)
            .await
    }

    /// Serves a request as one of the client that `ctx` describes, on the listener that it names.
    ///
    /// # Errors
    /// When there is no response.
    pub async fn call_as<R: Request>(
        &self,
        ctx: RequestContext,
        version: i16,
        request: &R,
    ) -> Result<R::Response, LocalError> {
        let frame = encode(request, version, ctx.client_id.clone())?;
        let response = self.exchange(ctx, frame).await?;
        decode_response::<R>(response, version).map_err(LocalError::Malformed)
    }

    /// The context of a request that this node sends to its own broker, as if on the listener of this name.
    pub fn context_on(&self, listener_name: String, client_id: StrBytes) -> RequestContext {
        let listener = Listener {
            name: listener_name,
            kind: ListenerKind::Broker,
            advertised_host: self.ctx.listener.advertised_host.clone(),
            ..*self.ctx.listener
        };
        RequestContext {
            client_id: Some(client_id),
            listener: Arc::new(listener),
            ..self.ctx.clone()
        }
    }

    async fn exchange(&self, mut ctx: RequestContext, frame: Bytes) -> Result<Bytes, LocalError> {
        let serve = self.serve.get().ok_or(LocalError::NotReady)?;
        let dispatched = serve(&mut ctx, frame).ok_or(LocalError::NotReady)?;
        let reply = match dispatched {
            Dispatched::Done(reply) => reply,
            Dispatched::Running(running) => running.await,
        };
        let body = match reply {
            Reply::Ready(body) => body,
            Reply::Parked(parked) => parked.await,
            Reply::Nothing => {
                return Err(LocalError::NotAnswered("the handler returned no response"));
            }
            Reply::Close(reason) => return Err(LocalError::NotAnswered(reason.as_str())),
        };
        if body.is_unencodable() {
            return Err(LocalError::NotAnswered("the response cannot be encoded"));
        }
        let mut frame = Bytes::from(body.to_vec());
        frame.advance(LENGTH_BYTES);
        Ok(frame)
    }
}

fn encode<R: Request>(
    request: &R,
    version: i16,
    client_id: Option<StrBytes>,
) -> Result<Bytes, LocalError> {
    let header = RequestHeader::default()
        .with_request_api_key(R::KEY)
        .with_request_api_version(version)
        .with_client_id(client_id);
    let mut frame = Vec::new();
    header
        .encode(&mut frame, R::header_version(version))
        .and_then(|()| request.encode(&mut frame, version))
        .map_err(|error| LocalError::Malformed(error.to_string().into()))?;
    Ok(Bytes::from(frame))
}
