//! Takes connections from a listener and gives each a task.

use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use highwater_host::net::{ListeningSocket, Stream};
use highwater_host::{fs, task};
use highwater_wire::CloseReason;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout_at};

use super::audit;
use super::channel::Channel;
use super::connection::Connection;
use super::connection_rates::Pace;
use super::handler::DynHandler;
use super::listener::Listener;
use super::opening::Opening;
use super::registry::{NoRoom, OpenConnection, Shared};
use super::security::ListenerSecurity;
use crate::{RequestContext, Session};

/// How long the acceptor waits after an error that would come again at once.
const BACKOFF: Duration = Duration::from_millis(100);

/// Refused sockets that are kept open for a while, so that their clients do not come again at once.
const MAX_HELD: usize = 256;

/// Accepts for as long as the server runs.
pub(super) async fn accept(
    mut socket: Box<dyn ListeningSocket>,
    listener: Arc<Listener>,
    handler: Arc<dyn DynHandler>,
    shared: Arc<Shared>,
) {
    let mut reserve = Reserve::new();
    let held = Arc::new(Semaphore::new(MAX_HELD));
    // Sockets without room wait here. In the kernel's queue, those of one address would block the clients behind them,
    // for which there is room.
    let mut waiting: VecDeque<(Stream, SocketAddr)> = VecDeque::new();
    let admit_from = |stream, peer| {
        let ctx = context(peer, &listener, &shared);
        admit(stream, ctx, &handler, &shared, &held)
    };
    loop {
        let mut changed = pin!(shared.changed.notified());
        changed.as_mut().enable();
        let first = next_waiting(&waiting, &listener, &shared);
        let accepted = match first {
            None => socket.accept().await,
            Some(Ok(next)) => {
                if let Some((stream, peer)) = waiting.remove(next) {
                    admit_from(stream, peer).await;
                }
                continue;
            }
            Some(Err(NoRoom(until))) => {
                let may_be_room = async {
                    match until {
                        Some(until) => _ = timeout_at(until, changed).await,
                        None => changed.await,
                    }
                };
                tokio::select! {
                    biased;
                    accepted = socket.accept() => accepted,
                    () = may_be_room => continue,
                }
            }
        };
        match accepted {
            Ok((stream, peer)) => {
                if shared.make_room(&listener, peer.ip(), false).is_ok() {
                    admit_from(stream, peer).await;
                    continue;
                }
                // As in Kafka, it waits until a connection ends.
                waiting.push_back((stream, peer));
                if waiting.len() > shared.max_waiting(&listener)
                    && let Some((stream, peer)) = waiting.pop_front()
                {
                    if shared.make_room(&listener, peer.ip(), true).is_ok() {
                        admit_from(stream, peer).await;
                        continue;
                    }
                    let detail =
                        "max.connections is reached, and too many connections are already waiting";
                    audit::refused(
                        &context(peer, &listener, &shared),
                        CloseReason::MadeRoom,
                        detail,
                    );
                }
            }
            Err(error) if no_descriptor_left(&error) => {
                shared.metrics.count_refused(CloseReason::NoDescriptorLeft);
                tracing::error!(listener = listener.name, %error, "cannot accept a connection: no file descriptor is \
                     left (too many open files)");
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

/// The index of the waiting socket that gets room now. `None` if none waits.
fn next_waiting(
    waiting: &VecDeque<(Stream, SocketAddr)>,
    listener: &Listener,
    shared: &Shared,
) -> Option<Result<usize, NoRoom>> {
    let ip = |at: usize| waiting[at].1.ip();
    let with_room = |at| shared.make_room(listener, ip(at), false).map(|()| at);
    let newest = waiting.len().checked_sub(1)?;
    if !shared.has_login(listener) {
        return Some(with_room(0));
    }
    // Newest first: even in a flood some logins end every second, but the oldest clients have given up by then.
    Some(with_room(newest).or_else(|no_room| {
        // That address may only have used up its own share.
        let other = (0..newest).rfind(|at| ip(*at) != ip(newest));
        other.and_then(|at| with_room(at).ok()).ok_or(no_room)
    }))
}

/// Serves a connection for which there is room, as far as the rates allow.
async fn admit(
    stream: Stream,
    mut ctx: RequestContext,
    handler: &Arc<dyn DynHandler>,
    shared: &Arc<Shared>,
    held: &Arc<Semaphore>,
) {
    match shared.pace(&ctx.listener, ctx.peer.ip()) {
        Pace::Refuse(wait) => {
            let detail = "the IP address has exceeded its connection_creation_rate quota";
            audit::refused(&ctx, CloseReason::ConnectionRate, detail);
            hold(stream, wait, held);
        }
        Pace::Serve(pause) => {
            if !pause.is_zero() {
                shared.metrics.accept_pauses.fetch_add(1, Relaxed);
                sleep(pause).await;
            }
            if let Some(open) = register(&stream, &mut ctx, shared) {
                serve(stream, ctx, open, Arc::clone(handler), shared);
            }
        }
    }
}

fn context(peer: SocketAddr, listener: &Arc<Listener>, shared: &Shared) -> RequestContext {
    RequestContext {
        api_key: -1,
        api_version: -1,
        correlation_id: 0,
        client_id: None,
        listener: Arc::clone(listener),
        peer,
        session: Arc::new(Session::anonymous()),
        allowance: None,
        connection_id: 0,
        metrics: Arc::clone(&shared.metrics),
        not_controller: None,
    }
}

fn hold(stream: Stream, wait: Duration, held: &Arc<Semaphore>) {
    if let Ok(place) = Arc::clone(held).try_acquire_owned() {
        task::spawn(async move {
            sleep(wait).await;
            drop((stream, place));
        });
    }
}

fn register(
    stream: &Stream,
    ctx: &mut RequestContext,
    shared: &Arc<Shared>,
) -> Option<OpenConnection> {
    let (peer, listener) = (ctx.peer, &ctx.listener);
    let Ok(open) = shared.open(peer.ip(), listener) else {
        shared
            .metrics
            .count_refused(CloseReason::TooManyConnectionsFromAddress);
        tracing::warn!(%peer, listener = listener.name, "too many connections from this address");
        return None;
    };
    if let Err(error) = set_options(stream) {
        tracing::debug!(%peer, %error, "socket options cannot be set");
        return None;
    }
    ctx.connection_id = open.id();
    Some(open)
}

fn serve(
    stream: Stream,
    mut ctx: RequestContext,
    mut open: OpenConnection,
    handler: Arc<dyn DynHandler>,
    shared: &Shared,
) {
    let Some(ListenerSecurity { tls, sasl }) = shared.security(&ctx.listener) else {
        let detail = "the listener's TLS or SASL settings could not be loaded";
        return audit::refused(&ctx, CloseReason::Internal, detail);
    };
    if tls.is_none() && sasl.is_none() {
        task::spawn(Connection::new(Channel::Plain(stream), ctx, handler, open).run());
        return;
    }
    let mut opening = Opening::begin(&open);
    task::spawn(async move {
        let channel = match tls {
            None => Channel::Plain(stream),
            Some(tls) => {
                let secured = opening.secure(&tls, stream, sasl.is_some(), &mut ctx, &mut open);
                // Boxed, so that the task does not keep the handshake's size for life.
                let Some(channel) = Box::pin(secured).await else {
                    return;
                };
                channel
            }
        };
        let mut connection = Connection::new(channel, ctx, handler, open);
        match sasl {
            Some(sasl) => connection.require_login(sasl, opening),
            None => drop(opening),
        }
        connection.run().await;
    });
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
                Err(error) => tracing::debug!(%error, "cannot open a spare file descriptor"),
            }
        }
    }

    /// Accepts with the reserved descriptor and closes at once, for as long as clients wait.
    fn reject_waiting(&mut self, socket: &mut dyn ListeningSocket) {
        if self.0.take().is_some() {
            let waker = futures_util::task::noop_waker_ref();
            let mut cx = std::task::Context::from_waker(waker);
            while let std::task::Poll::Ready(Ok((stream, peer))) = socket.poll_accept(&mut cx) {
                tracing::debug!(%peer, "rejected a connection because no file descriptor is left");
                drop(stream);
            }
        }
        self.refill();
    }
}
