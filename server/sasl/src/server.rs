//! The server's side of a login, whatever the mechanism.

use std::fmt;
use std::sync::Arc;

use highwater_host::task;

use crate::credentials::Credentials;
use crate::error::SaslError;
use crate::jaas::{self, JaasEntry};
use crate::mechanism::Mechanism;
use crate::oauth::server::OAuthServer;
use crate::plain::PlainServer;
use crate::scram::server::{Challenged, ScramServer};
use crate::settings::{self, SERVER_HANDLER, Settings};
use crate::step::Step;

/// One mechanism of one listener. Clones share everything.
#[derive(Clone)]
pub struct ServerMechanism {
    mechanism: Mechanism,
    kind: Kind,
}

#[derive(Clone)]
enum Kind {
    Plain(Arc<PlainServer>),
    Scram(Arc<ScramServer>),
    OAuth(Arc<OAuthServer>),
}

impl ServerMechanism {
    /// Reads the settings, and `jaas_section` unless they have `sasl.jaas.config`.
    ///
    /// The options `user_NAME="password"` of the entry are the users of PLAIN. Unlike in Kafka they count for SCRAM too,
    /// for names that have no credential in the metadata.
    ///
    /// # Errors
    /// A setting is missing, wrong, or names a class whose work is not built in.
    pub fn new(
        mechanism: Mechanism,
        settings: &Settings,
        jaas_section: Option<&[JaasEntry]>,
    ) -> Result<Self, SaslError> {
        let entries = jaas::entries(mechanism, settings, jaas_section)?;
        let kind = match mechanism.scram() {
            Some(algorithm) => {
                settings::class(settings, SERVER_HANDLER, &["ScramServerCallbackHandler"])?;
                let users = jaas::users(mechanism, &entries);
                Kind::Scram(Arc::new(ScramServer::new(algorithm, users)))
            }
            None if mechanism == Mechanism::Plain => {
                settings::class(settings, SERVER_HANDLER, &["PlainServerCallbackHandler"])?;
                if !entries.iter().any(|entry| entry.is_for(mechanism)) {
                    return Err(jaas::missing(mechanism, "user_NAME=\"PASSWORD\""));
                }
                Kind::Plain(Arc::new(PlainServer::new(jaas::users(mechanism, &entries))))
            }
            None => Kind::OAuth(Arc::new(OAuthServer::new(settings, &entries)?)),
        };
        Ok(Self { mechanism, kind })
    }

    /// Which one it is.
    pub fn mechanism(&self) -> Mechanism {
        self.mechanism
    }

    /// What the operator should be told at the start.
    pub fn warnings(&self) -> Vec<String> {
        match &self.kind {
            Kind::Plain(plain) if !plain.has_users() => vec![
                "nobody can log in with PLAIN: its JAAS entry has no option user_NAME=\"PASSWORD\""
                    .to_owned(),
            ],
            Kind::OAuth(oauth) => oauth.warning().into_iter().collect(),
            _ => Vec::new(),
        }
    }

    /// Gets ready for logins. Fetches the keys that sign tokens, and keeps them fresh until the last clone and exchange is
    /// dropped. The keys of SCRAM users are derived on another thread, which this does not wait for.
    ///
    /// # Errors
    /// The keys that sign tokens cannot be had.
    pub async fn prepare(&self) -> Result<(), SaslError> {
        match &self.kind {
            Kind::Plain(_) => {}
            Kind::Scram(scram) => drop(scram.slow_work(None).map(task::spawn_blocking)),
            Kind::OAuth(oauth) => oauth.prepare().await?,
        }
        Ok(())
    }

    /// Begins a login.
    pub fn begin(&self) -> ServerExchange {
        ServerExchange {
            server: self.clone(),
            state: State::First,
        }
    }
}

impl fmt::Debug for ServerMechanism {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ServerMechanism({})", self.mechanism)
    }
}

/// One login at a server.
pub struct ServerExchange {
    server: ServerMechanism,
    state: State,
}

enum State {
    First,
    Challenged(Box<Challenged>),
    /// The client was told why, and has to acknowledge it.
    Failing(Step),
    Over,
}

impl ServerExchange {
    /// Takes the client's next token. Does no I/O.
    pub fn step(&mut self, token: &[u8], credentials: &dyn Credentials, now_ms: i64) -> Step {
        let state = std::mem::replace(&mut self.state, State::Over);
        match (&self.server.kind, state) {
            (Kind::Plain(plain), State::First) => plain.step(token),
            (Kind::Scram(scram), State::First) => {
                let (step, login) = scram.challenge(token, credentials);
                self.state = login.map_or(State::Over, |login| State::Challenged(Box::new(login)));
                step
            }
            (Kind::Scram(scram), State::Challenged(login)) => scram.finish(&login, token, now_ms),
            (Kind::OAuth(oauth), State::First) => {
                let (step, failure) = oauth.step(token, now_ms);
                self.state = failure.map_or(State::Over, State::Failing);
                step
            }
            (_, State::Failing(failure)) => failure,
            _ => Step::invalid(self.server.mechanism, "a token after the last", None),
        }
    }

    /// What to wait for before the next [`step`](Self::step), which would else take milliseconds. That is rare: at the
    /// first login of a delegation token, and just after the start.
    pub fn slow_work(&self) -> Option<impl Future<Output = ()> + Send + use<>> {
        let (Kind::Scram(scram), State::Challenged(login)) = (&self.server.kind, &self.state)
        else {
            return None;
        };
        let work = task::spawn_blocking(scram.slow_work(Some(login))?);
        // If the runtime cancels the work, the step does it.
        Some(async { drop(work.await) })
    }
}

impl fmt::Debug for ServerExchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ServerExchange({})", self.server.mechanism)
    }
}
