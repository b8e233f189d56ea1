//! The client's side of a login, whatever the mechanism.

use std::fmt;
use std::sync::Arc;

use crate::sasl::credentials::Credentials;
use crate::sasl::error::{LoginError, SaslError};
use crate::sasl::jaas::{self, JaasEntry};
use crate::sasl::mechanism::Mechanism;
use crate::sasl::oauth::client::{ACKNOWLEDGEMENT, OAuthClient};
use crate::sasl::plain;
use crate::sasl::scram::client::{Begun, Proven, ScramClient};
use crate::sasl::settings::{self, CLIENT_HANDLER, LOGIN_CLASS, LOGIN_HANDLER, Settings};
use crate::sasl::step::for_log;

/// How a client logs in. Clones share what is derived or fetched for it.
#[derive(Clone)]
pub struct ClientLogin {
    mechanism: Mechanism,
    kind: Kind,
}

#[derive(Clone)]
enum Kind {
    Plain(Arc<[u8]>),
    Scram(Arc<ScramClient>),
    OAuth(Arc<OAuthClient>),
}

impl ClientLogin {
    /// Reads the settings, and `jaas_section` unless they have `sasl.jaas.config`.
    ///
    /// # Errors
    /// A setting is missing, wrong, or names a class whose work is not built in.
    pub fn new(
        mechanism: Mechanism,
        settings: &Settings,
        jaas_section: Option<&[JaasEntry]>,
    ) -> Result<Self, SaslError> {
        let entries = jaas::entries(mechanism, settings, jaas_section)?;
        let kind = match mechanism {
            Mechanism::OAuthBearer => Kind::OAuth(Arc::new(OAuthClient::new(settings, &entries)?)),
            _ => Self::by_password(mechanism, settings, &entries)?,
        };
        Ok(Self { mechanism, kind })
    }

    fn by_password(
        mechanism: Mechanism,
        settings: &Settings,
        entries: &[JaasEntry],
    ) -> Result<Kind, SaslError> {
        settings::class(settings, CLIENT_HANDLER, &["SaslClientCallbackHandler"])?;
        settings::class(settings, LOGIN_CLASS, &["DefaultLogin"])?;
        let handler = "AbstractLogin$DefaultLoginCallbackHandler";
        settings::class(settings, LOGIN_HANDLER, &[handler])?;
        // Java takes name and password from any module, so files with the other mechanism's exist.
        let (entry, user, password) = (entries.iter().filter(|entry| entry.is_for(mechanism)))
            .chain(entries)
            .find_map(|entry| Some((entry, entry.option("username")?, entry.option("password")?)))
            .ok_or_else(|| jaas::missing(mechanism, "username=\"NAME\" password=\"PASSWORD\""))?;
        let by_token =
            (entry.option("tokenauth")).is_some_and(|on| on.eq_ignore_ascii_case("true"));
        Ok(match mechanism.scram() {
            Some(hash) => Kind::Scram(Arc::new(ScramClient::new(hash, user, password, by_token))),
            None => Kind::Plain(plain::message(user, password).into()),
        })
    }

    /// The mechanism to name in SaslHandshake.
    pub fn mechanism(&self) -> Mechanism {
        self.mechanism
    }

    /// Name and password, if it logs in as a SCRAM user.
    pub fn scram_user(&self) -> Option<(&str, &str)> {
        match &self.kind {
            Kind::Scram(scram) => scram.user(),
            Kind::Plain(_) | Kind::OAuth(_) => None,
        }
    }

    /// Has a SCRAM login show that it comes from a node with this `metadata`, so that it outlasts a change of its password.
    pub fn show_membership(&self, metadata: Arc<dyn Credentials>) {
        if let Kind::Scram(scram) = &self.kind {
            scram.show_membership(metadata);
        }
    }

    /// Begins a login, and returns the first token to send.
    ///
    /// # Errors
    /// The provider of tokens gives none.
    pub async fn begin(&self) -> Result<(ClientExchange, Vec<u8>), LoginError> {
        let (state, token) = match &self.kind {
            Kind::Plain(message) => (State::Over, message.to_vec()),
            Kind::OAuth(oauth) => (State::Shown(Arc::clone(oauth)), oauth.message().await?),
            Kind::Scram(scram) => {
                let (begun, token) = scram.begin();
                (State::Begun(scram.clone(), begun), token)
            }
        };
        Ok((ClientExchange(state), token))
    }
}

impl fmt::Debug for ClientLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ClientLogin({})", self.mechanism)
    }
}

pub struct ClientExchange(State);

enum State {
    Begun(Arc<ScramClient>, Begun),
    Proven(Proven),
    /// The bearer token has been sent.
    Shown(Arc<OAuthClient>),
    /// The server refused it with this text, and owes the error.
    Refused(String),
    Over,
}

impl ClientExchange {
    /// Takes the server's answer. Returns the next token to send, or `None` if the client is logged in.
    ///
    /// # Errors
    /// The answer is not what the mechanism prescribes, or the server does not know the password.
    pub async fn step(&mut self, answer: &[u8]) -> Result<Option<Vec<u8>>, LoginError> {
        match std::mem::replace(&mut self.0, State::Over) {
            State::Begun(scram, begun) => {
                let (proven, token) = scram.prove(begun, answer).await?;
                self.0 = State::Proven(proven);
                Ok(Some(token))
            }
            State::Proven(proven) => proven.check(answer).map(|()| None),
            State::Shown(_) if answer.is_empty() => Ok(None),
            State::Shown(oauth) => {
                oauth.on_refused().await;
                self.0 = State::Refused(for_log(&String::from_utf8_lossy(answer)));
                Ok(Some(ACKNOWLEDGEMENT.to_vec()))
            }
            State::Refused(text) => Err(LoginError(text)),
            State::Over => Ok(None),
        }
    }
}

impl fmt::Debug for ClientExchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClientExchange")
    }
}
