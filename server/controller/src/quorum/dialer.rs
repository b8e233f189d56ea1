//! Opens connections to other controllers, with TLS and a SASL login where their listener needs them.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use highwater_config::settings::QuorumSettings;
use highwater_host::clock::{self, Instant};
use highwater_host::net::{self, Stream};
use highwater_host::task;
use highwater_wire::client::resolver::{Fallback, resolve};
use highwater_wire::client::{ClientConfig, secure};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::member::Address;

/// How long the [`Outcome`] of a handshake is kept for the next caller.
const KEPT: Duration = Duration::from_secs(1);

/// A connection whose handshakes are done.
pub(super) struct Connection {
    pub(super) stream: Stream,
    /// When the SASL session is about to expire.
    renew_at: Option<Instant>,
}

impl Connection {
    /// Whether the SASL session is still valid. An expiring connection is replaced rather than re-authenticated, which
    /// costs little because it has no requests in flight.
    pub(super) fn is_usable(&self) -> bool {
        self.renew_at.is_none_or(|at| clock::now() < at)
    }
}

/// The result of a handshake that the next caller can use: a connection whose caller stopped waiting, or the reason why
/// authentication failed.
type Outcome = Result<Connection, AuthenticationFailed>;

/// A failed TLS handshake or login. It holds the error's text, so that every caller can get a copy.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{0}")]
struct AuthenticationFailed(String);

struct KeptOutcome {
    since: Instant,
    outcome: Outcome,
}

#[derive(Clone)]
pub(super) struct Dialer {
    config: Arc<ClientConfig>,
    kept: Arc<Mutex<BTreeMap<Address, KeptOutcome>>>,
}

impl Dialer {
    pub(super) fn new(settings: &QuorumSettings) -> Self {
        Self {
            config: Arc::new(ClientConfig {
                security: settings.security.clone(),
                ..ClientConfig::named(format!("raft-client-{}", settings.node_id))
            }),
            kept: Arc::default(),
        }
    }

    /// Connects to `address` and completes the handshakes, or reuses the outcome of a recent attempt. A failure of TLS
    /// or of the login has the kind `PermissionDenied`.
    pub(super) async fn dial(&self, address: Address) -> io::Result<Connection> {
        if let Some(outcome) = self.take_kept(&address) {
            return outcome.map_err(refusal);
        }
        let (host, port) = &address;
        let addresses = resolve(host, *port, Fallback::LastKnown).await?;
        let stream = net::connect(&addresses, None).await?;
        stream.enable_nodelay()?;
        if self.config.security.current().is_plain() {
            let renew_at = None;
            return Ok(Connection { stream, renew_at });
        }
        // A request may time out before the handshakes end. They go on in a task, so that the retry finds them done.
        let (done, outcome) = oneshot::channel();
        task::spawn(self.clone().set_up(stream, address, done));
        outcome.await.map_err(io::Error::other)?
    }

    /// Runs the TLS and SASL handshakes on `stream` and sends the result to `done`. Keeps an authentication failure,
    /// and a connection that nobody waits for any more, for the next caller.
    async fn set_up(
        self,
        stream: Stream,
        address: Address,
        done: oneshot::Sender<io::Result<Connection>>,
    ) {
        let keep = |outcome| {
            let mut kept = self.kept.lock();
            let since = clock::now();
            kept.insert(address.clone(), KeptOutcome { since, outcome })
        };
        let (host, port) = &address;
        let result = match secure(stream, host, *port, &self.config).await {
            Ok((stream, renew_at)) => Ok(Connection { stream, renew_at }),
            Err(error) if error.is_authentication() => {
                let reason = AuthenticationFailed(error.to_string());
                keep(Err(reason.clone()));
                Err(refusal(reason))
            }
            Err(error) => Err(io::Error::other(error)),
        };
        if let Err(Ok(connection)) = done.send(result) {
            keep(Ok(connection));
        }
    }

    /// The unexpired outcome of an earlier handshake with `address`. A connection is handed out once, and a failure
    /// until it expires.
    fn take_kept(&self, address: &Address) -> Option<Outcome> {
        let mut kept = self.kept.lock();
        kept.retain(|_, KeptOutcome { since, outcome }| {
            since.elapsed() < KEPT && outcome.as_ref().map_or(true, Connection::is_usable)
        });
        match &kept.get(address)?.outcome {
            Err(reason) => Some(Err(reason.clone())),
            Ok(_) => kept.remove(address).map(|it| it.outcome),
        }
    }
}

/// The error for a failed TLS handshake or login: `reason`, with the kind `PermissionDenied`.
fn refusal(reason: AuthenticationFailed) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, reason)
}
