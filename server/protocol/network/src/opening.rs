//! From an accepted socket to a connection that reads requests: the TLS handshake, and the bounds on all before a login.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll};
use std::time::Duration;

use highwater_diagnosis::Rejection;
use highwater_host::clock;
use highwater_host::net::Stream;
use highwater_security::tls::{HandshakeError, ServerTls};
use highwater_wire::CloseReason;
use tokio::time::{Sleep, sleep};

use crate::audit;
use crate::channel::Channel;
use crate::context::RequestContext;
use crate::registry::OpenConnection;
use crate::session::{Proof, Session};

/// So many arrivals of bytes in a TLS handshake count as progress. A client sends two or three flights.
const HANDSHAKE_STEPS: usize = 4;

/// A connection that has yet to get through TLS and SASL.
pub(crate) struct Opening {
    deadline: Pin<Box<Sleep>>,
    /// For each step. A login has few of them.
    limit: Duration,
    /// The time of this step has begun again once.
    is_prolonged: bool,
}

impl Opening {
    pub(crate) fn begin(open: &OpenConnection) -> Self {
        let limit = open.config().connections_max_login;
        let deadline = Box::pin(sleep(limit));
        Opening {
            deadline,
            limit,
            is_prolonged: false,
        }
    }

    /// The client has completed the handshake or a request, or the broker is at work on one.
    pub(crate) fn on_step(&mut self) {
        self.deadline.set(sleep(self.limit));
        self.is_prolonged = false;
    }

    /// Ready when the time for the present step is over, which is counted and logged. If the client `has_sent` bytes
    /// that the broker has not looked at, the delay is the broker's, and the time begins again. That happens only once
    /// per step, because the broker may never have memory for what was sent.
    pub(crate) fn poll_timed_out(
        &mut self,
        ctx: &RequestContext,
        has_sent: impl Fn() -> bool,
        cx: &mut Context<'_>,
    ) -> Poll<()> {
        while self.deadline.as_mut().poll(cx).is_ready() {
            if self.is_prolonged || !has_sent() {
                let detail = "authentication made no progress within connections.max.login.ms";
                audit::refused(ctx, CloseReason::LoginTimedOut, detail);
                return Poll::Ready(());
            }
            self.on_step();
            self.is_prolonged = true;
        }
        Poll::Pending
    }

    /// Shakes hands. A client's certificate becomes the session in `ctx`, unless SASL is to say who it is.
    pub(crate) async fn secure(
        &mut self,
        tls: &Arc<ServerTls>,
        stream: Stream,
        has_sasl: bool,
        ctx: &mut RequestContext,
        open: &mut OpenConnection,
    ) -> Option<Channel> {
        let has_spoken = poll_fn(|cx| Poll::Ready(stream.poll_read_ready(cx).is_ready())).await;
        let mut wakes = usize::from(has_spoken);
        let mut handshake = pin!(tls.accept(stream));
        let ended = poll_fn(|cx| {
            open.register(cx.waker());
            if let Some(reason) = open.cut() {
                audit::displaced(ctx, reason);
            }
            // A handshake is only woken by bytes from its client.
            if (1..=HANDSHAKE_STEPS).contains(&wakes) {
                open.note_step(clock::now());
            }
            wakes += 1;
            if open.is_stopping() {
                return Poll::Ready(None);
            }
            match handshake.as_mut().poll(cx) {
                Poll::Ready(ended) => Poll::Ready(Some(ended)),
                Poll::Pending => self.poll_timed_out(ctx, || false, cx).map(|()| None),
            }
        });
        let (stream, name) = match ended.await? {
            Ok(accepted) => accepted,
            Err(error) if error.is_fatal() => {
                ctx.metrics.logins_failed.fetch_add(1, Relaxed);
                audit::refused(ctx, CloseReason::TlsHandshakeFailed, &error.to_string());
                match &error {
                    HandshakeError::NotTls => {
                        ctx.record_rejection(Rejection::Plaintext { has_sasl }, "")
                    }
                    HandshakeError::Refused(why) => ctx.record_rejection(Rejection::Handshake, why),
                    HandshakeError::Http | HandshakeError::Io(_) => {}
                }
                return None;
            }
            // Such as a load balancer that looks whether the port is open.
            Err(error) => {
                tracing::debug!(peer = %ctx.peer, %error, "connection closed during the TLS handshake");
                return None;
            }
        };
        self.on_step();
        open.note_step(clock::now());
        if let Some(chain) = stream.peer_chain() {
            open.note_chain(chain, tls);
        }
        if !has_sasl {
            open.note_known();
            ctx.metrics.logins.fetch_add(1, Relaxed);
            if let Some(name) = name {
                ctx.session = Arc::new(Session::new(format!("User:{name}"), Proof::Certificate));
            }
        }
        Some(Channel::Tls(Box::new(stream)))
    }
}
