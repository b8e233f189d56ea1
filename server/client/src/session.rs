//! A connection in use, whose login is renewed between its requests (KIP-368).

use std::sync::Arc;

use highwater_host::{clock, task};
use tokio::sync::Mutex;
use tokio::time::sleep_until;

use crate::connection::Turn;
use crate::login::Login;
use crate::setup::Ready;
use crate::{ApiVersionRanges, ClientError, Connection};

/// A connection and the versions that its node serves.
pub(crate) struct Session {
    pub(crate) connection: Connection,
    pub(crate) versions: ApiVersionRanges,
    /// When to log in again, for a session that began with a lifetime. Requests pass this lock one by one, in the order
    /// in which they came, and none passes during a login.
    renew_at: Option<Arc<Mutex<Option<clock::Instant>>>>,
}

impl Session {
    pub(crate) fn new(ready: Ready) -> Self {
        Self {
            connection: ready.connection,
            versions: ready.versions,
            renew_at: ready.renew_at.map(|at| Arc::new(Mutex::new(Some(at)))),
        }
    }

    /// Waits until a request may be put in line, for a new login if one is due. `None` if the connection ended meanwhile.
    pub(crate) async fn turn(self: &Arc<Self>) -> Option<Turn> {
        let Some(renew_at) = &self.renew_at else {
            return Some(None);
        };
        let mut turn = Arc::clone(renew_at).lock_owned().await;
        // The session could end while a request lies unread.
        if let Some(end) = self.connection.muted_until() {
            sleep_until(end).await;
        }
        if turn.is_some_and(|at| at <= clock::now()) && !self.connection.is_closed() {
            // A task of its own, since a login that is dropped halfway would cost the others their connection.
            let session = Arc::clone(self);
            let renewing = task::spawn(async move {
                match session.log_in_again().await {
                    Ok(next) => *turn = next,
                    // Earlier requests were answered before this. A new connection shows whether the refusal lasts.
                    Err(error) => (session.connection).close(&format!("no new login: {error}")),
                }
                turn
            });
            turn = renewing.await.ok()?;
        }
        (!self.connection.is_closed()).then_some(Some(turn))
    }

    async fn log_in_again(&self) -> Result<Option<clock::Instant>, ClientError> {
        let endpoint = self.connection.endpoint();
        let layers = endpoint.config.security.current();
        let login = (layers.login.as_ref()).ok_or_else(|| endpoint.closed_error("SASL is off"))?;
        let login = Login::begin(login, endpoint).await?;
        login.finish(&self.connection, &self.versions).await
    }
}
