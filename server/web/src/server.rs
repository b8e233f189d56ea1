//! Binds, accepts and serves HTTP connections within fixed limits.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use highwater_config::HttpAddress;
use highwater_host::net::{self, BindOptions, BoundSocket, ListeningSocket, Stream};
use highwater_host::task;
use hyper::body::Incoming;
use hyper::header::CONTENT_TYPE;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::TcpListener;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::handler::{Handler, text};
use crate::host::AllowedHosts;
use crate::write_deadline::WriteDeadline;

/// Connections that are served at the same time; further ones wait to be accepted.
const MAX_CONNECTIONS: usize = 16;
/// Connections that may wait to be accepted.
const BACKLOG: i32 = 128;
/// Bytes of a request's head.
const MAX_HEAD_BYTES: usize = 16 * 1024;
/// Time for a request's head to arrive.
const HEAD_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for a whole connection, streams of events excepted.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(30);
/// Time for a client to take what it is sent.
const WRITE_TIMEOUT: Duration = Duration::from_secs(20);
/// Wait after an accept that failed, for lack of descriptors say.
const ACCEPT_RETRY: Duration = Duration::from_millis(200);

const WRONG_HOST: &str = "this host is not served here: use localhost or the IP address\n";

/// Addresses that are taken. Who connects is refused until [`WebServer::start`].
#[derive(Debug, Default)]
pub struct WebSockets(Vec<(HttpAddress, Box<dyn BoundSocket>)>);

impl WebSockets {
    /// Takes every address.
    ///
    /// # Errors
    /// When one cannot be bound; the text names it.
    pub fn bind(listeners: &[HttpAddress]) -> io::Result<Self> {
        let mut sockets = Vec::new();
        for listener in listeners {
            let socket = bind(listener, listeners).map_err(|error| not_bound(listener, &error))?;
            sockets.push((listener.clone(), socket));
        }
        Ok(WebSockets(sockets))
    }
}

/// A running HTTP server.
#[derive(Debug)]
pub struct WebServer {
    addresses: Vec<SocketAddr>,
    acceptors: Vec<JoinHandle<()>>,
}

impl WebServer {
    /// Begins to serve on these addresses. Must run inside a tokio runtime.
    ///
    /// # Errors
    /// When another process has begun to listen on one meanwhile; the text names it.
    pub fn start(sockets: WebSockets, handler: Arc<dyn Handler>) -> io::Result<Self> {
        let permits = Arc::new(Semaphore::new(MAX_CONNECTIONS));
        let mut server = WebServer {
            addresses: Vec::new(),
            acceptors: Vec::new(),
        };
        for (listener, socket) in sockets.0 {
            let socket = socket
                .listen(BACKLOG)
                .map_err(|error| not_bound(&listener, &error))?;
            server.add(
                socket,
                &listener.host,
                Arc::clone(&handler),
                Arc::clone(&permits),
            )?;
        }
        Ok(server)
    }

    /// Begins to serve on a socket that is bound already. Must run inside a tokio runtime.
    ///
    /// # Errors
    /// When the socket does not report its address.
    pub fn on_socket(socket: TcpListener, handler: Arc<dyn Handler>) -> io::Result<Self> {
        let mut server = WebServer {
            addresses: Vec::new(),
            acceptors: Vec::new(),
        };
        server.add(
            Box::new(socket),
            "localhost",
            handler,
            Arc::new(Semaphore::new(MAX_CONNECTIONS)),
        )?;
        Ok(server)
    }

    fn add(
        &mut self,
        socket: Box<dyn ListeningSocket>,
        host: &str,
        handler: Arc<dyn Handler>,
        permits: Arc<Semaphore>,
    ) -> io::Result<()> {
        let address = socket.local_addr()?;
        let hosts = AllowedHosts::of_listener(host, address.ip());
        self.addresses.push(address);
        self.acceptors
            .push(task::spawn(accept(socket, hosts, handler, permits)));
        Ok(())
    }

    /// The bound addresses, with real ports.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// Stops accepting. Connections that are being served end by themselves or with the runtime.
    pub fn stop(&self) {
        for acceptor in &self.acceptors {
            acceptor.abort();
        }
    }
}

impl Drop for WebServer {
    fn drop(&mut self) {
        self.stop();
    }
}

fn not_bound(listener: &HttpAddress, error: &io::Error) -> io::Error {
    let HttpAddress { host, port } = listener;
    let text = format!("cannot listen on http.listeners={host}:{port}: {error}");
    io::Error::new(error.kind(), text)
}

fn bind(listener: &HttpAddress, all: &[HttpAddress]) -> io::Result<Box<dyn BoundSocket>> {
    let host = if listener.host.is_empty() {
        "0.0.0.0"
    } else {
        &listener.host
    };
    // An IPv6 listener may have the port of an IPv4 one.
    let shares_port = all
        .iter()
        .any(|other| other.port == listener.port && other.host != listener.host);
    let options = BindOptions {
        dual_stack: listener.port == 0 || !shares_port,
        ..BindOptions::default()
    };
    net::bind(host, listener.port, options)
}

async fn accept(
    mut socket: Box<dyn ListeningSocket>,
    hosts: AllowedHosts,
    handler: Arc<dyn Handler>,
    permits: Arc<Semaphore>,
) {
    loop {
        let Ok(permit) = Arc::clone(&permits).acquire_owned().await else {
            return;
        };
        match socket.accept().await {
            Ok((stream, peer)) => {
                let (hosts, handler) = (hosts.clone(), Arc::clone(&handler));
                task::spawn(async move {
                    if serve(stream, hosts, handler).await.is_none() {
                        tracing::debug!(%peer, "http connection took too long");
                    }
                    drop(permit);
                });
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept an http connection");
                sleep(ACCEPT_RETRY).await;
            }
        }
    }
}

/// Serves one connection; `None` when it took too long.
async fn serve(stream: Stream, hosts: AllowedHosts, handler: Arc<dyn Handler>) -> Option<()> {
    let may_last = Arc::new(AtomicBool::new(false));
    let lasts = Arc::clone(&may_last);
    let service = service_fn(move |request: Request<Incoming>| {
        let response =
            if hosts.allows(request.headers()) || handler.serves_any_host(request.uri().path()) {
                handler.handle(request)
            } else {
                Box::pin(std::future::ready(text(StatusCode::FORBIDDEN, WRONG_HOST)))
            };
        let lasts = Arc::clone(&lasts);
        async move {
            let response = response.await;
            let content_type = response.headers().get(CONTENT_TYPE);
            let is_stream = content_type.is_some_and(|value| value == "text/event-stream");
            lasts.store(is_stream, Ordering::Relaxed);
            Ok::<_, Infallible>(response)
        }
    });
    let io = TokioIo::new(WriteDeadline::new(stream, WRITE_TIMEOUT));
    let served = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEAD_TIMEOUT)
        .max_buf_size(MAX_HEAD_BYTES)
        .keep_alive(false)
        .serve_connection(io, service);
    let mut served = std::pin::pin!(served);
    let ended = match timeout(CONNECTION_TIMEOUT, served.as_mut()).await {
        Ok(ended) => ended,
        Err(_) if may_last.load(Ordering::Relaxed) => served.await,
        Err(_) => return None,
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "http connection ended early");
    }
    Some(())
}

#[cfg(test)]
mod tests;
