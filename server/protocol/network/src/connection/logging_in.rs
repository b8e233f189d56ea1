//! What a connection does about the verdicts of its login.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll};

use bytes::Bytes;
use highwater_diagnosis::text::clip;
use highwater_diagnosis::{About, Rejection, What};
use highwater_host::clock;
use highwater_security::sasl::Step;
use highwater_wire::{CloseReason, Dispatched, Reply};
use kafka_protocol::messages::ApiKey;
use tokio::time::sleep;

use super::Connection;
use crate::audit;
use crate::channel::Channel;
use crate::login::{API_VERSIONS, AUTHENTICATE, HANDSHAKE, Login, Now, Verdict, api_key};
use crate::opening::Opening;
use crate::security::ListenerSasl;

impl Connection {
    /// Serves nothing but ApiVersions, and takes only small frames, until the client has logged in.
    pub(crate) fn require_login(&mut self, sasl: Arc<ListenerSasl>, opening: Opening) {
        self.frames.set_limit(sasl.max_frame_bytes);
        self.login = Some(Box::new(Login::new(sasl)));
        self.opening = Some(opening);
    }

    /// Ready when the client has let the time for a step of its login pass.
    pub(super) fn poll_login_timed_out(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(opening) = &mut self.opening else {
            return Poll::Pending;
        };
        if self.running.is_some() {
            opening.on_step();
        }
        let has_sent = || self.frames.has_frame() || self.stream.socket().unread_bytes() > 0;
        opening.poll_timed_out(&self.ctx, has_sent, cx)
    }

    /// Gives up what is parked if the client may no longer be served: a fetch would bring it records that are written
    /// from now on. A handler that runs and a write that waits are still answered, so that the client knows what it has
    /// done, as when it has changed its own password.
    #[cold]
    pub(super) fn heed_revocation(&mut self) {
        let Some(reason) = self.open.revoked() else {
            return;
        };
        if !std::mem::replace(&mut self.is_revoked, true) {
            audit::revoked(&self.ctx, reason);
        }
        let writes = [ApiKey::Produce as i16, ApiKey::OffsetCommit as i16];
        if self.queue.has_parked(|api_key| !writes.contains(&api_key)) {
            self.queue.abandon_waiting();
            self.running = None;
        }
    }

    pub(super) fn handle_with_login(&mut self, frame: Bytes) -> Dispatched {
        let Some(login) = &mut self.login else {
            return self.handler.handle(&mut self.ctx, frame);
        };
        self.opening.iter_mut().for_each(Opening::on_step);
        self.open.note_step(clock::now());
        let key = api_key(&frame);
        let now = Now {
            instant: clock::now(),
            ms: clock::now_ms(),
        };
        let verdict = login.on_frame(frame, now);
        if !matches!(verdict, Verdict::Serve(_) | Verdict::Close(..)) {
            self.ctx.api_key = if key == HANDSHAKE { key } else { AUTHENTICATE };
            self.ctx.metrics.count_request(self.ctx.api_key);
        }
        match verdict {
            Verdict::Serve(frame) => {
                let dispatched = self.handler.handle(&mut self.ctx, frame);
                if let (API_VERSIONS, Dispatched::Done(Reply::Ready(body))) = (key, &dispatched) {
                    login.on_versions(body);
                }
                dispatched
            }
            Verdict::Answer(body, None) => Reply::Ready(body).into(),
            Verdict::Answer(body, Some(work)) => Dispatched::Running(Box::pin(async {
                work.await;
                body.into()
            })),
            Verdict::Done(body, session) => {
                if let Some((used_credential, credentials)) = login.take_used_credential() {
                    self.open.note_login(used_credential, credentials);
                    self.closing |= self.open.revoked().is_some();
                }
                self.login.take_if(|login| login.is_final());
                self.ctx.metrics.logins.fetch_add(1, Relaxed);
                // Requests in flight may still mute the session of a login that was merely renewed.
                if self.ctx.session.proof() != session.proof() {
                    tracing::debug!(peer = %self.ctx.peer, principal = session.principal(), "logged in");
                    session.limit_silence(self.ctx.session.silence_limit());
                    (self.ctx.session, self.ctx.allowance) = (session, None);
                }
                self.ctx.record(About::default(), What::LoggedIn, "");
                self.ctx
                    .metrics
                    .census()
                    .on_named(self.ctx.connection_id, self.ctx.client());
                self.opening = None;
                let max_bytes = self.open.config().socket_request_max_bytes;
                self.frames.set_limit(max_bytes);
                Reply::Ready(body).into()
            }
            Verdict::Failed(failure) => {
                self.ctx.metrics.logins_failed.fetch_add(1, Relaxed);
                audit::login_failed(&self.ctx, &failure);
                let why = if key == HANDSHAKE {
                    Rejection::Mechanism {
                        enabled: login.mechanisms(),
                    }
                } else {
                    Rejection::Credentials {
                        mechanism: failure.mechanism.unwrap_or("SASL").to_owned(),
                        // An unknown name may be a password in the wrong field.
                        user: (failure.user.as_deref())
                            .filter(|_| failure.reason != Step::UNKNOWN_USER)
                            .map(clip),
                    }
                };
                self.ctx.record_rejection(why, &failure.reason);
                (self.closing, self.has_failed_login) = (true, true);
                let delay = sleep(self.open.config().failed_authentication_delay);
                Dispatched::Running(Box::pin(async {
                    delay.await;
                    failure.response.map_or(Reply::Nothing, Reply::Ready)
                }))
            }
            Verdict::Close(reason, detail) => {
                audit::refused(&self.ctx, reason, &detail);
                if reason == CloseReason::NotLoggedIn {
                    let has_tls = matches!(self.stream, Channel::Tls(_));
                    (self.ctx)
                        .record_rejection(Rejection::NoLogin { has_tls }, &login.mechanisms());
                }
                self.closing = true;
                Reply::Nothing.into()
            }
        }
    }
}
