//! The SASL login of one connection (KIP-43, KIP-152) and its renewal (KIP-368), as a state machine without I/O.
//!
//! The state machine sits in front of the handlers. No handler can be reached before the login is complete, and
//! afterwards the state machine costs the connection nothing.

mod frames;
mod out_of_turn;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use highwater_security::sasl::{Credentials, ServerExchange, Step, UsedCredential};
use highwater_wire::{CloseReason, ResponseBody};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{
    ApiKey, SaslAuthenticateRequest, SaslHandshakeRequest, SaslHandshakeResponse,
};
use kafka_protocol::protocol::StrBytes;
use tokio::time::Instant;

use self::frames::Header;
pub(crate) use self::frames::api_key;
use crate::security::ListenerSasl;
use crate::session::{Proof, Session};

pub(crate) const HANDSHAKE: i16 = ApiKey::SaslHandshake as i16;
pub(crate) const AUTHENTICATE: i16 = ApiKey::SaslAuthenticate as i16;
pub(crate) const API_VERSIONS: i16 = ApiKey::ApiVersions as i16;

/// ApiVersions may be asked again after an error, but not for ever.
const MAX_VERSION_REQUESTS: u8 = 8;
/// A login is renewed at most so often.
const MIN_RENEWAL_INTERVAL: Duration = Duration::from_secs(1);

/// The two clocks, read together.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Now {
    pub(crate) instant: Instant,
    /// The time of day, by which tokens expire.
    pub(crate) ms: i64,
}

/// What is to be done about a frame.
pub(crate) enum Verdict {
    /// It goes to the handler.
    Serve(Bytes),
    /// The login goes on with this response. No frame is looked at before the future has ended.
    Answer(ResponseBody, Option<BoxFuture<'static, ()>>),
    /// The client has logged in.
    Done(ResponseBody, Arc<Session>),
    /// The login has failed: after the delay the response is sent, if there is one, and the connection closed.
    Failed(Failure),
    /// The connection is closed without a response; the text says why.
    Close(CloseReason, String),
}

pub(crate) struct Failure {
    pub(crate) response: Option<ResponseBody>,
    pub(crate) mechanism: Option<&'static str>,
    pub(crate) user: Option<String>,
    /// For the log; may say more than the client is told.
    pub(crate) reason: String,
}

enum State {
    /// ApiVersions or SaslHandshake may come.
    Start {
        version_requests: u8,
    },
    /// ApiVersions has been answered.
    Handshake,
    /// Tokens are due: bare after a handshake of version 0, else in SaslAuthenticate.
    Exchange {
        exchange: ServerExchange,
        mechanism: usize,
        is_bare: bool,
    },
    /// A renewal has asked for another mechanism, which ends the connection at its first token.
    OtherMechanism(usize),
    Done,
}

/// The login in force.
struct Current {
    principal: String,
    mechanism: usize,
    expires: Option<Instant>,
}

pub(crate) struct Login {
    sasl: Arc<ListenerSasl>,
    state: State,
    current: Option<Current>,
    renewed: Option<Instant>,
    /// Of a login that has just ended, until the connection takes it.
    used_credential: Option<UsedCredential>,
}

impl Login {
    pub(crate) fn new(sasl: Arc<ListenerSasl>) -> Self {
        Login {
            sasl,
            state: State::Start {
                version_requests: 0,
            },
            current: None,
            renewed: None,
            used_credential: None,
        }
    }

    /// Whether it is through and lasts as long as the connection, so that no frame needs a look.
    pub(crate) fn is_final(&self) -> bool {
        (self.current.as_ref()).is_some_and(|current| current.expires.is_none())
    }

    /// The credential of the login that has just ended, and where to look up whether it still holds.
    pub(crate) fn take_used_credential(
        &mut self,
    ) -> Option<(UsedCredential, Arc<dyn Credentials>)> {
        Some((
            self.used_credential.take()?,
            Arc::clone(&self.sasl.credentials),
        ))
    }

    /// Takes the next frame of the connection.
    pub(crate) fn on_frame(&mut self, frame: Bytes, now: Now) -> Verdict {
        let key = api_key(&frame);
        let verdict = match &mut self.state {
            State::Done => return self.on_request(frame, now),
            State::Exchange { is_bare: true, .. } => return self.on_token(&frame, None, now),
            State::Start { version_requests }
                if key == API_VERSIONS && *version_requests < MAX_VERSION_REQUESTS =>
            {
                *version_requests += 1;
                if frames::is_too_heavy(&frame) {
                    let text = "ApiVersions has too many fields".to_owned();
                    return Verdict::Close(CloseReason::MalformedRequest, text);
                }
                return Verdict::Serve(frame);
            }
            State::Start { .. } | State::Handshake if key == HANDSHAKE => self.on_handshake(frame),
            State::Start { .. } | State::Handshake => {
                let text = format!(
                    "a client without SASL: it sent a request with API key {key} before SaslHandshake"
                );
                return Verdict::Close(CloseReason::NotLoggedIn, text);
            }
            State::Exchange { .. } if key == AUTHENTICATE => {
                let request = frames::request::<SaslAuthenticateRequest>(frame);
                request.map(|(header, body)| self.on_token(&body.auth_bytes, Some(header), now))
            }
            State::Exchange { .. } => Ok(Verdict::Failed(Failure {
                response: out_of_turn::response(frame),
                mechanism: None,
                user: None,
                reason: format!(
                    "the client sent a request with API key {key} in place of SaslAuthenticate"
                ),
            })),
            &mut State::OtherMechanism(asked) => Ok(self.other_mechanism(asked, &frame)),
        };
        verdict.unwrap_or_else(|text| Verdict::Close(CloseReason::MalformedRequest, text))
    }

    /// Takes note of the handler's response to an ApiVersions request that was let through.
    pub(crate) fn on_versions(&mut self, response: &ResponseBody) {
        if matches!(self.state, State::Start { .. }) && frames::is_success(response) {
            self.state = State::Handshake;
        }
    }

    fn on_request(&mut self, frame: Bytes, now: Now) -> Verdict {
        let Some(expires) = self.current.as_ref().and_then(|current| current.expires) else {
            return Verdict::Serve(frame);
        };
        let too_soon = |renewed| now.instant < renewed + MIN_RENEWAL_INTERVAL;
        if api_key(&frame) == HANDSHAKE && !self.renewed.is_some_and(too_soon) {
            self.renewed = Some(now.instant);
            let verdict = self.on_handshake(frame);
            verdict.unwrap_or_else(|text| Verdict::Close(CloseReason::MalformedRequest, text))
        } else if now.instant > expires {
            let text =
                "the SASL session has expired and the client did not re-authenticate".to_owned();
            Verdict::Close(CloseReason::SessionExpired, text)
        } else {
            Verdict::Serve(frame)
        }
    }

    /// The enabled mechanisms, for a sentence.
    pub(crate) fn mechanisms(&self) -> String {
        let names = (0..self.sasl.mechanisms.len()).map(|mechanism| self.name(mechanism));
        Vec::from_iter(names).join(" or ")
    }

    fn name(&self, mechanism: usize) -> &'static str {
        self.sasl.mechanisms[mechanism].server.mechanism().name()
    }

    fn on_handshake(&mut self, frame: Bytes) -> Result<Verdict, String> {
        let (header, request) = frames::request::<SaslHandshakeRequest>(frame)?;
        let names = (0..self.sasl.mechanisms.len()).map(|mechanism| self.name(mechanism));
        let response = SaslHandshakeResponse::default()
            .with_mechanisms(names.clone().map(StrBytes::from_static_str).collect());
        let Some(mechanism) = names.clone().position(|name| *name == *request.mechanism) else {
            let error = ResponseError::UnsupportedSaslMechanism;
            let asked: String = request.mechanism.chars().take(32).collect();
            return Ok(Verdict::Failed(Failure {
                response: Some(header.respond(&response.with_error_code(error.code()))),
                mechanism: None,
                user: None,
                reason: format!("the mechanism {asked:?} is not enabled"),
            }));
        };
        self.state = match &self.current {
            Some(current) if current.mechanism != mechanism => State::OtherMechanism(mechanism),
            _ => State::Exchange {
                exchange: self.sasl.mechanisms[mechanism].server.begin(),
                mechanism,
                is_bare: header.api_version == 0,
            },
        };
        Ok(Verdict::Answer(header.respond(&response), None))
    }

    /// `header` is that of the SaslAuthenticate request, unless the token came bare.
    fn on_token(&mut self, token: &[u8], header: Option<Header>, now: Now) -> Verdict {
        let State::Exchange {
            mut exchange,
            mechanism,
            is_bare,
        } = std::mem::replace(&mut self.state, State::Handshake)
        else {
            unreachable!("tokens are taken in this state only");
        };
        let name = self.name(mechanism);
        let failed = |message: String, reason, user| {
            Verdict::Failed(Failure {
                response: header.map(|header| frames::refusal(header, message)),
                mechanism: Some(name),
                user,
                reason,
            })
        };
        match exchange.step(token, &*self.sasl.credentials, now.ms) {
            Step::Challenge(challenge) => {
                let slow_work = exchange.slow_work().map(|work| Box::pin(work) as _);
                self.state = State::Exchange {
                    exchange,
                    mechanism,
                    is_bare,
                };
                Verdict::Answer(frames::token(header, challenge, 0), slow_work)
            }
            Step::Failed {
                message,
                reason,
                user,
            } => match self.current {
                Some(_) => {
                    let message =
                        message.replace("during authentication", "during re-authentication");
                    failed(message, reason, user)
                }
                None => failed(message, reason, user),
            },
            Step::Done {
                reply,
                principal,
                by_token,
                expires_at_ms,
            } => {
                if let Some(current) = self.current.as_ref().filter(|c| c.principal != principal) {
                    let [from, to] =
                        [&current.principal, &principal].map(|p| p.replacen(':', ".", 1));
                    let text = format!(
                        "Cannot change principals during re-authentication from {from}: {to}"
                    );
                    return failed(
                        text,
                        "the client tried to re-authenticate as a different principal".into(),
                        Some(to),
                    );
                }
                let left_ms = expires_at_ms.map(|at_ms| at_ms.saturating_sub(now.ms).max(0));
                let limits = [left_ms, self.sasl.mechanisms[mechanism].max_lifetime_ms];
                let lifetime_ms = limits.into_iter().flatten().min();
                let end = |ms: i64| {
                    now.instant
                        .checked_add(Duration::from_millis(ms.unsigned_abs()))
                };
                let proof = if by_token {
                    Proof::DelegationToken
                } else {
                    Proof::Sasl
                };
                let session = Session::new(&principal, proof);
                self.state = State::Done;
                self.used_credential = exchange.into_used_credential();
                self.current = Some(Current {
                    principal,
                    mechanism,
                    expires: lifetime_ms.and_then(end),
                });
                Verdict::Done(
                    frames::token(header, reply, lifetime_ms.unwrap_or(0)),
                    Arc::new(session),
                )
            }
        }
    }

    fn other_mechanism(&self, asked: usize, frame: &Bytes) -> Verdict {
        let current = self.current.as_ref();
        let before = current.map(|current| self.name(current.mechanism));
        let reason = format!(
            "SASL mechanism '{}' requested by client is not supported for re-authentication of mechanism '{}'",
            self.name(asked),
            before.unwrap_or_default(),
        );
        let header = Header::of(frame).filter(|header| header.api_key == AUTHENTICATE);
        Verdict::Failed(Failure {
            response: header.map(|header| frames::refusal(header, reason.clone())),
            mechanism: Some(self.name(asked)),
            user: current.map(|current| current.principal.clone()),
            reason,
        })
    }
}
