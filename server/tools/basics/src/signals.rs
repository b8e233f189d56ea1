//! SIGINT and SIGTERM, for tools that must clean up before they exit.

use anyhow::{Result, anyhow};
use highwater_host::signals;
use tokio::signal::unix::SignalKind;

/// A listener for SIGINT and SIGTERM. Once it exists, these signals no longer terminate the process.
#[derive(Debug)]
pub struct Signals(signals::Signals);

impl Signals {
    /// Installs the signal handlers.
    ///
    /// # Errors
    /// When the operating system refuses to install a handler.
    pub fn listen() -> Result<Self> {
        signals::Signals::listen(&[SignalKind::interrupt(), SignalKind::terminate()])
            .map(Self)
            .map_err(|error| anyhow!("cannot listen for signals: {error}"))
    }

    /// Waits for a signal, and returns the exit code that a JVM has after that signal.
    pub async fn next(&mut self) -> u8 {
        128 + self.0.next().await.as_raw_value() as u8
    }
}
