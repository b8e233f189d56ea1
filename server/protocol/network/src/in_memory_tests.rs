//! A client and a socket server on a host whose network is in memory.

use std::collections::HashMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use highwater_host::net::Loopback;
use highwater_host::net::{BindOptions, BoundSocket, Connecting, ListeningSocket, Stream};
use highwater_host::{Host, task};
use highwater_wire::client::resolver::{Fallback, resolve};
use highwater_wire::client::{Client, ClientConfig, ClientError};
use highwater_wire::{CloseReason, Dispatched, Reply};
use kafka_protocol::messages::api_versions_response::ApiVersion;
use kafka_protocol::messages::{
    ApiKey, ApiVersionsResponse, HeartbeatRequest, MetadataRequest, MetadataResponse,
};
use kafka_protocol::protocol::StrBytes;
use parking_lot::Mutex;
use tokio::sync::mpsc;

use crate::{
    ListenerConfig, ListenerKind, NetworkConfig, RequestContext, RequestHandler, SocketServer,
};

const NAME: &str = "broker.test";
pub(crate) const PORT: u16 = 1;
/// Less than a frame, so that reads and writes are partial.
const PIPE_BYTES: usize = 7;

#[derive(Default)]
pub(crate) struct MemoryHost(Mutex<HashMap<SocketAddr, mpsc::UnboundedSender<Stream>>>);

impl Host for MemoryHost {
    fn resolve(&self, _: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        Ok(vec![(Ipv4Addr::LOCALHOST, port).into()])
    }

    fn connect(&self, address: SocketAddr, _: Option<usize>) -> Connecting {
        let (client, server) = tokio::io::duplex(PIPE_BYTES);
        let result = match self.0.lock().get(&address) {
            Some(queue) if queue.send(Stream::custom(server)).is_ok() => Ok(Stream::custom(client)),
            _ => Err(io::ErrorKind::ConnectionRefused.into()),
        };
        Box::pin(std::future::ready(result))
    }

    fn bind(&self, address: SocketAddr, _: BindOptions) -> io::Result<Box<dyn BoundSocket>> {
        let (sender, queue) = mpsc::unbounded_channel();
        self.0.lock().insert(address, sender);
        Ok(Box::new(MemorySocket { address, queue }))
    }
}

#[derive(Debug)]
struct MemorySocket {
    address: SocketAddr,
    queue: mpsc::UnboundedReceiver<Stream>,
}

impl BoundSocket for MemorySocket {
    fn listen(self: Box<Self>, _: i32) -> io::Result<Box<dyn ListeningSocket>> {
        Ok(self)
    }
}

impl ListeningSocket for MemorySocket {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }

    fn poll_accept(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<(Stream, SocketAddr)>> {
        self.queue
            .poll_recv(cx)
            .map(|stream| Ok((stream.unwrap(), self.address)))
    }
}

/// Answers Metadata with the connection's id as the cluster id, and closes the connection on Heartbeat.
struct Handler;

impl RequestHandler for Handler {
    fn handle(self: &Arc<Self>, ctx: &mut RequestContext, mut frame: Bytes) -> Dispatched {
        ctx.api_key = frame.get_i16();
        ctx.api_version = frame.get_i16();
        ctx.correlation_id = frame.get_i32();
        Dispatched::Done(match ApiKey::try_from(ctx.api_key) {
            Ok(ApiKey::ApiVersions) => {
                let keys = [ApiKey::Metadata, ApiKey::Heartbeat].map(|key| {
                    ApiVersion::default()
                        .with_api_key(key as i16)
                        .with_max_version(4)
                });
                Reply::Ready(ctx.encode(&ApiVersionsResponse::default().with_api_keys(keys.into())))
            }
            Ok(ApiKey::Metadata) => {
                let id = StrBytes::from_string(ctx.connection_id.to_string());
                Reply::Ready(ctx.encode(&MetadataResponse::default().with_cluster_id(Some(id))))
            }
            _ => Reply::Close(CloseReason::Internal),
        })
    }
}

/// Starts a server on the present host.
pub(crate) fn serve(handler: impl RequestHandler) -> SocketServer {
    let listener = ListenerConfig {
        name: "PLAINTEXT".to_owned(),
        kind: ListenerKind::Broker,
        host: NAME.to_owned(),
        port: PORT,
        advertised_host: NAME.to_owned(),
        advertised_port: PORT,
    };
    let mut server = SocketServer::bind(
        Loopback::AsNamed,
        highwater_host::process_memory(),
        &[listener],
        NetworkConfig::default(),
        Arc::default(),
    )
    .unwrap();
    server.start(&Arc::new(handler));
    server
}

async fn connection_id(client: &Client) -> String {
    let response = client.call(&MetadataRequest::default()).await.unwrap();
    response.cluster_id.unwrap().to_string()
}

#[test]
fn a_client_talks_to_a_server_without_a_real_socket() {
    let _host = highwater_host::enter(Arc::new(MemoryHost::default()));
    // This runtime has no I/O driver: a real socket would panic.
    task::build_timer_runtime().unwrap().block_on(async {
        let server = serve(Handler);
        let config = ClientConfig::named(StrBytes::from_static_str("test"));
        let client = Client::new(NAME, PORT, Arc::new(config));

        let pipelined = tokio::join!(connection_id(&client), connection_id(&client));
        assert_eq!(pipelined, ("1".to_owned(), "1".to_owned()));
        client.call(&HeartbeatRequest::default()).await.unwrap_err();
        assert_eq!(connection_id(&client).await, "2");

        server.stop(Duration::from_secs(60)).await;
        assert!(client.has_lost_connection());
        let refused = client.connect().await;
        assert!(matches!(refused, Err(ClientError::Connect { .. })));
    });
}

#[tokio::test]
async fn hosts_do_not_share_cached_lookups() {
    struct NoNames;

    impl Host for NoNames {
        fn resolve(&self, _: &str, _: u16) -> io::Result<Vec<SocketAddr>> {
            Err(io::ErrorKind::NotFound.into())
        }
    }

    let _first = highwater_host::enter(Arc::new(MemoryHost::default()));
    resolve(NAME, PORT, Fallback::LastKnown).await.unwrap();
    let _second = highwater_host::enter(Arc::new(NoNames));
    resolve(NAME, PORT, Fallback::LastKnown).await.unwrap_err();
}
