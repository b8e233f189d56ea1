//! The server's side of a login, whatever the mechanism.

use std::fmt;
use std::sync::Arc;

use highwater_host::task;
use tokio::sync::Notify;

use crate::sasl::credentials::Credentials;
use crate::sasl::error::SaslError;
use crate::sasl::jaas::{self, JaasEntry};
use crate::sasl::mechanism::Mechanism;
use crate::sasl::oauth::server::OAuthServer;
use crate::sasl::plain::PlainServer;
use crate::sasl::scram::server::{Challenged, ScramServer};
use crate::sasl::settings::{self, SERVER_HANDLER, Settings};
use crate::sasl::step::Step;
use crate::sasl::used_credential::UsedCredential;

/// The option, and its value, by which `--sasl` marks the JAAS entries that it makes.
const MARK_OF_FLAG: (&str, &str) = ("source", "--sasl");

/// Where a SCRAM user outside the metadata comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum UserSource {
    /// An option `user_NAME` of a JAAS entry.
    JaasEntry,
    /// `--sasl`, which gives it the same password for PLAIN.
    Flag,
}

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
    /// until the user gets another password in the metadata or is deleted there.
    ///
    /// # Errors
    /// A setting is missing, wrong, or names a class whose work is not built in.
    pub fn new(
        mechanism: Mechanism,
        settings: &Settings,
        jaas_section: Option<&[JaasEntry]>,
    ) -> Result<Self, SaslError> {
        let mut entries = jaas::entries(mechanism, settings, jaas_section)?;
        let kind = match mechanism.scram() {
            Some(algorithm) => {
                settings::class(settings, SERVER_HANDLER, &["ScramServerCallbackHandler"])?;
                let of_all_listeners = settings::text(settings, settings::SCRAM_USERS);
                entries.extend(of_all_listeners.map(JaasEntry::parse).transpose()?);
                let users = jaas::users(mechanism, &entries);
                let (option, mark) = MARK_OF_FLAG;
                let is_of_flag = (entries.iter()).any(|entry| entry.option(option) == Some(mark));
                Kind::Scram(Arc::new(ScramServer::new(algorithm, users, is_of_flag)))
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
    /// dropped.
    ///
    /// # Errors
    /// The keys that sign tokens cannot be had.
    pub async fn prepare(&self) -> Result<(), SaslError> {
        match &self.kind {
            Kind::Plain(_) | Kind::Scram(_) => Ok(()),
            Kind::OAuth(oauth) => oauth.prepare().await,
        }
    }

    /// Has `withdrawn` notified whenever a key that signs tokens is no longer listed.
    pub fn report_withdrawals(&self, withdrawn: Arc<Notify>) {
        if let Kind::OAuth(oauth) = &self.kind {
            oauth.report_withdrawals(withdrawn);
        }
    }

    /// Where this mechanism has a password for `user` from, if it is SCRAM and has one of its own.
    pub fn scram_user(&self, user: &str) -> Option<UserSource> {
        match &self.kind {
            Kind::Scram(scram) if !scram.has_user(user) => None,
            Kind::Scram(scram) if scram.is_of_flag() => Some(UserSource::Flag),
            Kind::Scram(_) => Some(UserSource::JaasEntry),
            Kind::Plain(_) | Kind::OAuth(_) => None,
        }
    }

    /// The SCRAM users whose source is [`UserSource::JaasEntry`].
    pub fn scram_users_of_jaas_entry(&self) -> Vec<String> {
        match &self.kind {
            Kind::Scram(scram) if !scram.is_of_flag() => scram.users(),
            _ => Vec::new(),
        }
    }

    pub fn begin(&self) -> ServerExchange {
        ServerExchange {
            server: self.clone(),
            state: State::First,
            used_credential: None,
        }
    }
}

impl fmt::Debug for ServerMechanism {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ServerMechanism({})", self.mechanism)
    }
}

pub struct ServerExchange {
    server: ServerMechanism,
    state: State,
    used_credential: Option<UsedCredential>,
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
            (Kind::Scram(scram), State::Challenged(login)) => {
                let (step, used_credential) = scram.finish(&login, token, credentials, now_ms);
                self.used_credential = used_credential;
                step
            }
            (Kind::OAuth(oauth), State::First) => {
                let (step, failure) = oauth.step(token, now_ms, &mut self.used_credential);
                self.state = failure.map_or(State::Over, State::Failing);
                step
            }
            (_, State::Failing(failure)) => failure,
            _ => Step::invalid(
                self.server.mechanism,
                "the client sent a SASL message after the exchange had finished",
                None,
            ),
        }
    }

    /// What the login rests on, once it is done.
    pub fn into_used_credential(self) -> Option<UsedCredential> {
        self.used_credential
    }

    /// What to wait for before the next [`step`](Self::step), which would else take milliseconds. That is rare: at the
    /// first login of a delegation token, and at the first of all if the JAAS entry has users.
    pub fn slow_work(&self) -> Option<impl Future<Output = ()> + Send + use<>> {
        let (Kind::Scram(scram), State::Challenged(login)) = (&self.server.kind, &self.state)
        else {
            return None;
        };
        let work = task::spawn_blocking(scram.slow_work(login)?);
        // If the runtime cancels the work, the step does it.
        Some(async { drop(work.await) })
    }
}

impl fmt::Debug for ServerExchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ServerExchange({})", self.server.mechanism)
    }
}
