//! Makes connections to other controllers, with TLS and a login where their listener has them.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use highwater_client::resolver::{Fallback, resolve};
use highwater_client::{ClientConfig, secure};
use highwater_config::settings::QuorumSettings;
use highwater_host::clock::{self, Instant};
use highwater_host::net::{self, Stream};
use highwater_host::task;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::member::Address;

/// How long a refusal is repeated without asking, and how long a connection is kept for the next who needs one.
const KEPT: Duration = Duration::from_secs(1);

/// A connection that is ready for messages.
pub(super) struct Line {
    pub(super) stream: Stream,
    /// When its session is about to end.
    renew_at: Option<Instant>,
}

impl Line {
    /// A line carries one message at a time, so it is replaced instead of logged in again.
    pub(super) fn is_usable(&self) -> bool {
        self.renew_at.is_none_or(|at| clock::now() < at)
    }
}

/// What became of the last set-up, if it is of use to the next caller: a line that its own did not wait for, or a refusal.
type Outcome = Result<Line, String>;

#[derive(Clone)]
pub(super) struct Dialer {
    config: Arc<ClientConfig>,
    kept: Arc<Mutex<BTreeMap<Address, (Instant, Outcome)>>>,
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

    /// A failure of TLS or of the login has the kind `PermissionDenied`.
    pub(super) async fn dial(&self, address: Address) -> io::Result<Line> {
        if let Some(outcome) = self.take_kept(&address) {
            return outcome.map_err(refusal);
        }
        let addresses = resolve(&address.0, address.1, Fallback::LastKnown).await?;
        let stream = net::connect(&addresses, None).await?;
        stream.enable_nodelay()?;
        if self.config.security.current().is_plain() {
            let renew_at = None;
            return Ok(Line { stream, renew_at });
        }
        // A message may have less time than the handshakes take, so they go on without their caller.
        let (done, outcome) = oneshot::channel();
        task::spawn(self.clone().set_up(stream, address, done));
        outcome.await.map_err(io::Error::other)?
    }

    async fn set_up(
        self,
        stream: Stream,
        address: Address,
        done: oneshot::Sender<io::Result<Line>>,
    ) {
        let keep = |outcome| (self.kept.lock()).insert(address.clone(), (clock::now(), outcome));
        let result = match secure(stream, &address.0, address.1, &self.config).await {
            Ok((stream, renew_at)) => Ok(Line { stream, renew_at }),
            Err(error) if error.is_authentication() => {
                keep(Err(error.to_string()));
                Err(refusal(error.to_string()))
            }
            Err(error) => Err(io::Error::other(error)),
        };
        if let Err(Ok(line)) = done.send(result) {
            keep(Ok(line));
        }
    }

    fn take_kept(&self, address: &Address) -> Option<Outcome> {
        let mut kept = self.kept.lock();
        kept.retain(|_, (since, outcome)| {
            since.elapsed() < KEPT && outcome.as_ref().map_or(true, Line::is_usable)
        });
        match kept.get(address)? {
            (_, Err(reason)) => Some(Err(reason.clone())),
            (_, Ok(_)) => kept.remove(address).map(|(_, line)| line),
        }
    }
}

fn refusal(reason: String) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, reason)
}
