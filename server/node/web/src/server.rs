//! Binds, accepts and serves HTTP connections within fixed limits.

use std::convert::Infallible;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use highwater_config::HttpAddress;
use highwater_host::net::{self, BindOptions, BoundSocket, ListeningSocket, Loopback, Stream};
use highwater_host::task;
use hyper::body::{Body as _, Incoming};
use hyper::header::{AUTHORIZATION, CONNECTION, CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::admission::{Admission, Ticket};
use crate::handler::{Body, Handler, text};
use crate::host::AllowedHosts;
use crate::kept_alive::{BUSY_GRACE, Connection, ConnectionLimits, IDLE_GRACE, KeptAlive};
use crate::login::Verdict;
use crate::security::WebSecurity;
use crate::write_deadline::WriteDeadline;

/// Connections that may wait to be accepted.
const BACKLOG: i32 = 4096;
/// A response of up to this size leaves at once, into the socket's buffer.
const SMALL_BODY_BYTES: u64 = 64 << 10;
/// Bytes of a request's head.
const MAX_HEAD_BYTES: usize = 16 * 1024;
/// Time for the TLS handshake, and again for a request's head to arrive.
const HEAD_TIMEOUT: Duration = Duration::from_secs(5);
/// Time until the next request on a kept-alive connection. Clients drop idle connections sooner (Go's after 90 s), so
/// they do not send a request on one that is just being closed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);
/// Time for a whole connection, unless it is kept alive or has a stream of events.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(30);
/// Time for a client to take what it is sent.
const WRITE_TIMEOUT: Duration = Duration::from_secs(20);
/// With the limit on connections it bounds how fast passwords can be tried.
const FAILED_LOGIN_DELAY: Duration = Duration::from_millis(100);
/// Wait after an accept that failed, for lack of descriptors say.
const ACCEPT_RETRY: Duration = Duration::from_millis(200);

const WRONG_HOST: &str = "this host name is not served here: use localhost or the IP address\n";
const CLOSED: &str = "this port has no TLS, so it does not ask for the passwords of --sasl: use https:// in its \
    address, or give it a login of its own with http.password or schema.registry.password\n";

/// Addresses that are taken. Who connects is refused until [`WebServer::start`].
pub struct WebSockets(Vec<(String, Listen)>);

/// Begins to queue the connections to one address.
type Listen = Box<dyn FnOnce() -> io::Result<Box<dyn ListeningSocket>> + Send + Sync>;

impl WebSockets {
    /// Takes every address of the setting `key`.
    ///
    /// # Errors
    /// When one cannot be bound; the text names it.
    pub fn bind(
        key: &'static str,
        listeners: &[HttpAddress],
        loopback: Loopback,
    ) -> io::Result<Self> {
        let mut sockets = Vec::new();
        for listener in listeners {
            let named = listener.clone();
            let failed = move |error| not_bound(key, &named, &error);
            let socket = bind(listener, listeners, loopback).map_err(&failed)?;
            let listen: Listen = Box::new(|| socket.listen(BACKLOG).map_err(failed));
            sockets.push((listener.host.clone(), listen));
        }
        Ok(Self(sockets))
    }
}

/// A socket of this machine whose owner needs to know the port before there is a server.
impl From<Box<dyn ListeningSocket>> for WebSockets {
    fn from(socket: Box<dyn ListeningSocket>) -> Self {
        Self(vec![("localhost".to_owned(), Box::new(|| Ok(socket)))])
    }
}

#[derive(Debug)]
pub struct WebServer {
    addresses: Vec<SocketAddr>,
    tasks: Vec<JoinHandle<()>>,
    gate: Gate,
    security: Arc<WebSecurity>,
}

impl WebServer {
    /// Begins to serve on these addresses. `security` must be made of the same setting as `sockets`. With `kept_alive`,
    /// connections are kept alive and many of them are served at once. Must run inside a tokio runtime.
    ///
    /// # Errors
    /// When another process has begun to listen on one meanwhile; the text names it.
    pub fn start(
        sockets: WebSockets,
        handler: Arc<dyn Handler>,
        security: WebSecurity,
        kept_alive: Option<ConnectionLimits>,
    ) -> io::Result<Self> {
        let mut server = WebServer {
            addresses: Vec::new(),
            tasks: Vec::new(),
            gate: match kept_alive {
                Some(limits) => Gate::KeptAlive(KeptAlive::new(limits)),
                None => Gate::OneRequest(Admission::new()),
            },
            security: Arc::new(security),
        };
        for (host, listen) in sockets.0 {
            server.add(listen()?, &host, Arc::clone(&handler))?;
        }
        server.tasks.extend(server.security.follow_files());
        Ok(server)
    }

    fn add(
        &mut self,
        socket: Box<dyn ListeningSocket>,
        host: &str,
        handler: Arc<dyn Handler>,
    ) -> io::Result<()> {
        let address = socket.local_addr()?;
        let (index, is_loopback) = (
            self.addresses.len(),
            address.ip().to_canonical().is_loopback(),
        );
        let site = Site {
            hosts: AllowedHosts::of_listener(host, address.ip()),
            handler,
            security: Arc::clone(&self.security),
            has_tls: self.security.is_https(index),
            is_closed: self.security.config().is_closed(index, is_loopback),
        };
        self.addresses.push(address);
        let gate = self.gate.clone();
        self.tasks
            .push(task::spawn(accept(socket, Arc::new(site), gate)));
        Ok(())
    }

    /// The bound addresses, each with `http://` or `https://` before it.
    pub fn urls(&self) -> Vec<String> {
        let url = |(index, address)| {
            if self.security.is_https(index) {
                format!("https://{address}")
            } else {
                format!("http://{address}")
            }
        };
        self.addresses.iter().enumerate().map(url).collect()
    }

    /// The bound addresses, with real ports.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// Stops accepting, and closes kept-alive connections. Others end by themselves or with the runtime.
    pub fn stop(&self) {
        for task in &self.tasks {
            task.abort();
        }
        if let Gate::KeptAlive(connections) = &self.gate {
            connections.close();
        }
    }
}

impl Drop for WebServer {
    fn drop(&mut self) {
        self.stop();
    }
}

fn not_bound(key: &str, listener: &HttpAddress, error: &io::Error) -> io::Error {
    let HttpAddress { host, port } = listener;
    let text = format!("cannot listen on {key}={host}:{port}: {error}");
    io::Error::new(error.kind(), text)
}

fn bind(
    listener: &HttpAddress,
    all: &[HttpAddress],
    loopback: Loopback,
) -> io::Result<Box<dyn BoundSocket>> {
    let HttpAddress { host, port } = listener;
    // An IPv6 listener may have the port of an IPv4 one.
    let neighbours = all
        .iter()
        .filter(|it| it.port != 0 && it.port == *port && it.host != *host);
    let neighbours = Vec::from_iter(neighbours.map(|it| it.host.as_str()));
    let options = BindOptions {
        dual_stack: neighbours.is_empty(),
        ..BindOptions::default()
    };
    net::bind(&neighbours, host, *port, options, loopback)
}

/// What one address is served with.
struct Site {
    hosts: AllowedHosts,
    handler: Arc<dyn Handler>,
    security: Arc<WebSecurity>,
    has_tls: bool,
    /// Serves only what needs no login.
    is_closed: bool,
}

/// How a server admits connections.
#[derive(Debug, Clone)]
enum Gate {
    OneRequest(Arc<Admission>),
    KeptAlive(Arc<KeptAlive>),
}

/// A connection that has passed a [`Gate`].
#[derive(Clone)]
enum Admitted {
    OneRequest(Arc<Ticket>),
    KeptAlive(Arc<Connection>),
}

impl Gate {
    async fn admit(&self, peer: SocketAddr) -> Admitted {
        match self {
            Self::OneRequest(admission) => Admitted::OneRequest(admission.enter(peer.ip())),
            Self::KeptAlive(connections) => Admitted::KeptAlive(connections.enter().await.into()),
        }
    }
}

impl Admitted {
    async fn displaced(&self) {
        match self {
            Self::OneRequest(ticket) => ticket.displaced().await,
            Self::KeptAlive(connection) => connection.displaced().await,
        }
    }

    /// Serves the connection when its turn has come; `None` when it took too long.
    async fn serve(&self, mut stream: Stream, peer: SocketAddr, site: Arc<Site>) -> Option<()> {
        let _place = match self {
            Self::OneRequest(_) => None,
            Self::KeptAlive(connection) => {
                // An accepted socket counts as readable until a read finds nothing. An error shows again later.
                let _ = stream.try_read(&mut []);
                let has_sent = poll_fn(|cx| stream.poll_read_ready(cx));
                timeout(IDLE_TIMEOUT, has_sent).await.ok()?.ok()?;
                Some(connection.take_place().await)
            }
        };
        // Boxed, so that a waiting connection takes next to no memory.
        Box::pin(serve(stream, peer, site, self.clone())).await
    }
}

async fn accept(mut socket: Box<dyn ListeningSocket>, site: Arc<Site>, gate: Gate) {
    loop {
        match socket.accept().await {
            Ok((stream, peer)) => {
                let (site, admitted) = (Arc::clone(&site), gate.admit(peer).await);
                task::spawn(async move {
                    let served = tokio::select! {
                        biased;
                        () = admitted.displaced() => None,
                        served = admitted.serve(stream, peer, site) => served,
                    };
                    if served.is_none() {
                        tracing::debug!(%peer, "http connection took too long");
                    }
                });
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept an http connection");
                sleep(ACCEPT_RETRY).await;
            }
        }
    }
}

async fn answer(
    site: &Site,
    peer: SocketAddr,
    admitted: &Admitted,
    mut request: Request<Incoming>,
) -> Response<Body> {
    request.extensions_mut().insert(peer);
    if site.is_closed {
        // Or a probe would tell whether a password is right.
        request.headers_mut().remove(AUTHORIZATION);
    }
    let path = request.uri().path();
    if !site.handler.is_open(path) {
        // A web site that rebinds its name to this port lacks the login.
        let serves_any_host =
            site.security.config().needs_login() && site.handler.is_for_programs(path);
        if !serves_any_host && !site.hosts.allows(request.headers()) {
            return site.handler.refusal(StatusCode::FORBIDDEN, WRONG_HOST);
        }
        if site.is_closed {
            return site.handler.refusal(StatusCode::FORBIDDEN, CLOSED);
        }
        if let Some(reason) = site.security.withholds(path) {
            return site.handler.refusal(StatusCode::FORBIDDEN, reason);
        }
    }
    let login = site.security.login();
    let verdict = login.check(request.headers());
    let shown = request.headers().get(AUTHORIZATION);
    let mut place_for_login = None;
    match admitted {
        // A probe's answer is small and comes at once, so it needs no place unless it tries a password.
        Admitted::OneRequest(_) if site.handler.is_open(path) && shown.is_none() => {}
        Admitted::OneRequest(ticket) => ticket.take_place().await,
        Admitted::KeptAlive(connection) => {
            connection.spare_for(BUSY_GRACE);
            if let Some(shown) = shown {
                let is_right = verdict == Verdict::Allowed;
                place_for_login = connection.begin_login(peer.ip(), shown, is_right).await;
            }
        }
    }
    if verdict == Verdict::Wrong {
        tracing::info!(%peer, "authentication failed on the HTTP port");
        delay_failed_login((admitted.clone(), place_for_login.take())).await;
    }
    drop(place_for_login);
    match verdict {
        Verdict::Allowed => site.handler.handle(request).await,
        _ if site.handler.is_open(path) => match site.handler.handle(request).await {
            response if response.status() == StatusCode::SERVICE_UNAVAILABLE => {
                text(response.status(), "unavailable\n")
            }
            response => response,
        },
        _ => login.challenge(&*site.handler),
    }
}

/// Keeps `places` even if the client hangs up, which it can do as soon as the delay has told it the verdict.
async fn delay_failed_login(places: impl Send + 'static) {
    let delay = task::spawn(async move {
        sleep(FAILED_LOGIN_DELAY).await;
        drop(places);
    });
    // It fails only when the runtime shuts down.
    let _ = delay.await;
}

fn end_request(connection: &Connection, response: &mut Response<Body>) {
    let is_small = response.body().size_hint().lower() <= SMALL_BODY_BYTES;
    connection.spare_for(if is_small { IDLE_GRACE } else { BUSY_GRACE });
    if connection.is_crowded() {
        let close = HeaderValue::from_static("close");
        response.headers_mut().insert(CONNECTION, close);
    }
}

/// Serves one connection; `None` when it took too long.
async fn serve(
    mut stream: Stream,
    peer: SocketAddr,
    site: Arc<Site>,
    admitted: Admitted,
) -> Option<()> {
    let is_kept_alive = matches!(admitted, Admitted::KeptAlive(_));
    if is_kept_alive && let Err(error) = stream.enable_nodelay() {
        tracing::debug!(%error, "cannot set TCP_NODELAY on an http connection");
    }
    if let Some(tls) = site.security.tls().filter(|_| site.has_tls) {
        match timeout(HEAD_TIMEOUT, tls.accept(stream)).await.ok()? {
            Ok((secured, _)) => stream = secured.into_stream(),
            Err(error) => {
                if error.is_fatal() {
                    tracing::info!(%peer, %error, "a TLS handshake at the HTTP port failed");
                }
                return Some(());
            }
        }
    }
    let may_last = Arc::new(AtomicBool::new(false));
    let lasts = Arc::clone(&may_last);
    let service = service_fn(move |request: Request<Incoming>| {
        let (site, lasts) = (Arc::clone(&site), Arc::clone(&lasts));
        let admitted = admitted.clone();
        async move {
            let mut response = answer(&site, peer, &admitted, request).await;
            if let Admitted::KeptAlive(connection) = &admitted {
                end_request(connection, &mut response);
            }
            let content_type = response.headers().get(CONTENT_TYPE);
            let is_stream = content_type.is_some_and(|value| value == "text/event-stream");
            lasts.store(is_stream, Ordering::Relaxed);
            Ok::<_, Infallible>(response)
        }
    });
    let io = TokioIo::new(WriteDeadline::new(stream, WRITE_TIMEOUT));
    let served = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(if is_kept_alive {
            IDLE_TIMEOUT
        } else {
            HEAD_TIMEOUT
        })
        .max_buf_size(MAX_HEAD_BYTES)
        .keep_alive(is_kept_alive)
        // Otherwise a body is copied, and gives its part of the budget back before it is sent.
        .writev(true)
        .serve_connection(io, service);
    let mut served = std::pin::pin!(served);
    let ended = match timeout(CONNECTION_TIMEOUT, served.as_mut()).await {
        Ok(ended) => ended,
        Err(_) if is_kept_alive || may_last.load(Ordering::Relaxed) => served.await,
        Err(_) => return None,
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "http connection ended early");
    }
    Some(())
}

#[cfg(test)]
mod tests;
