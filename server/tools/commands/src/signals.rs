//! SIGINT and SIGTERM, for tools that have something to finish before they end.

use anyhow::{Result, anyhow};
use highwater_host::signals;
use tokio::signal::unix::SignalKind;

/// Both signals, which do not end the process any more once this exists.
#[derive(Debug)]
pub(super) struct Signals(signals::Signals);

impl Signals {
    /// Listens from now on.
    ///
    /// # Errors
    /// When the operating system does not let it.
    pub(super) fn listen() -> Result<Self> {
        signals::Signals::listen(&[SignalKind::interrupt(), SignalKind::terminate()])
            .map(Self)
            .map_err(|error| anyhow!("cannot listen for signals: {error}"))
    }

    /// Waits for one of them; returns the exit code of a JVM that it has ended.
    pub(super) async fn next(&mut self) -> u8 {
        128 + self.0.next().await.as_raw_value() as u8
    }
}
