//! Takes connections from a listener and gives each a task.

use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use highwater_host::net::{ListeningSocket, Stream};
use highwater_host::{fs, task};
use highwater_wire::CloseReason;
use tokio::time::sleep;

use super::connection::Connection;
use super::handler::DynHandler;
use super::listener::Listener;
use super::registry::Shared;
use crate::{RequestContext, Session};

/// How long the acceptor waits after an error that would come again at once.
const BACKOFF: Duration = Duration::from_millis(100);

/// Accepts for as long as the server runs.
pub(super) async fn accept(
    mut socket: Box<dyn ListeningSocket>,
    listener: Arc<Listener>,
    handler: Arc<dyn DynHandler>,
    shared: Arc<Shared>,
) {
    let mut reserve = Reserve::new();
    loop {
        // As Kafka does at max.connections: wait until a connection ends.
        shared.until_below_limit().await;
        match socket.accept().await {
            Ok((stream, peer)) => open(stream, peer, &listener, &handler, &shared),
            Err(error) if no_descriptor_left(&error) => {
                shared.metrics.count_refused(CloseReason::NoDescriptorLeft);
                tracing::error!(listener = listener.name, %error, "no file descriptor left for a connection");
                reserve.reject_waiting(socket.as_mut());
                sleep(BACKOFF).await;
            }
            // The client is gone already.
            Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {
                tracing::debug!(listener = listener.name, %error, "connection aborted before it was accepted");
            }
            Err(error) => {
                tracing::error!(listener = listener.name, %error, "accepting a connection failed");
                sleep(BACKOFF).await;
            }
        }
    }
}

fn open(
    stream: Stream,
    peer: SocketAddr,
    listener: &Arc<Listener>,
    handler: &Arc<dyn DynHandler>,
    shared: &Arc<Shared>,
) {
    let Ok(open) = shared.open(peer.ip(), listener) else {
        shared
            .metrics
            .count_refused(CloseReason::TooManyConnectionsFromAddress);
        tracing::warn!(%peer, listener = listener.name, "too many connections from this address");
        return;
    };
    if let Err(error) = set_options(&stream) {
        tracing::debug!(%peer, %error, "socket options cannot be set");
        return;
    }
    let ctx = RequestContext {
        api_key: -1,
        api_version: -1,
        correlation_id: 0,
        client_id: None,
        listener: Arc::clone(listener),
        peer,
        session: Arc::new(Session::anonymous()),
        connection_id: open.id(),
        metrics: Arc::clone(&shared.metrics),
        not_controller: None,
    };
    task::spawn(Connection::new(stream, ctx, Arc::clone(handler), open).run());
}

fn set_options(stream: &Stream) -> io::Result<()> {
    stream.enable_nodelay()?;
    stream.enable_keepalive()
}

fn no_descriptor_left(error: &io::Error) -> bool {
    use rustix::io::Errno;
    let errno = error.raw_os_error();
    [Errno::MFILE, Errno::NFILE]
        .iter()
        .any(|no_descriptor| errno == Some(no_descriptor.raw_os_error()))
}

/// A descriptor kept back, so that a client can be turned away when there is no other: left in the kernel's queue it
/// would wait without an answer.
struct Reserve(Option<File>);

impl Reserve {
    fn new() -> Self {
        let mut reserve = Reserve(None);
        reserve.refill();
        reserve
    }

    fn refill(&mut self) {
        if self.0.is_none() {
            match fs::open("/dev/null") {
                Ok(file) => self.0 = Some(file),
                Err(error) => tracing::debug!(%error, "no descriptor to keep in reserve"),
            }
        }
    }

    /// Accepts with the reserved descriptor and closes at once, for as long as clients wait.
    fn reject_waiting(&mut self, socket: &mut dyn ListeningSocket) {
        if self.0.take().is_some() {
            let waker = futures_util::task::noop_waker_ref();
            let mut cx = std::task::Context::from_waker(waker);
            while let std::task::Poll::Ready(Ok((stream, peer))) = socket.poll_accept(&mut cx) {
                tracing::debug!(%peer, "turned away");
                drop(stream);
            }
        }
        self.refill();
    }
}
