//! Signals that end the broker.

use std::io;
use std::time::Duration;

use highwater_host::signals::Signals;
use tokio::io::AsyncReadExt as _;
use tokio::signal::unix::SignalKind;
use tokio::time::Instant;

/// A signal that comes sooner after the one that began the stop is part of it: `timeout` and terminals send one to the
/// process and one to its group, a moment apart.
const ON_PURPOSE_AFTER: Duration = Duration::from_secs(1);

/// The signals that end the broker: SIGTERM, SIGINT and SIGHUP, as for Apache Kafka.
pub(super) struct StopSignals {
    signals: Signals,
    /// Set while the end of stdin counts as SIGTERM.
    stdin: Option<tokio::io::Stdin>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Received {
    pub(super) name: &'static str,
    /// Number; a process that it ends at once exits with 128 and this.
    pub(super) number: u8,
}

impl Received {
    pub(super) const END_OF_STDIN: Self = Self {
        name: "the end of stdin",
        number: 15,
    };
}

impl StopSignals {
    /// Begins to listen; from now on none of them ends the process by itself.
    pub(super) fn listen() -> io::Result<Self> {
        Ok(StopSignals {
            signals: Signals::listen(&[
                SignalKind::terminate(),
                SignalKind::interrupt(),
                SignalKind::hangup(),
            ])?,
            stdin: None,
        })
    }

    /// From now on the end of stdin counts as SIGTERM, once. A process that is frozen when its parent ends is woken for it.
    pub(super) fn watch_stdin(&mut self) {
        if let Err(error) = highwater_host::system::continue_when_parent_ends() {
            tracing::warn!(%error, "cannot ask for a wake-up when the parent process exits; if this process is suspended at that time, \
                 it will not shut down");
        }
        self.stdin = Some(tokio::io::stdin());
    }

    pub(super) async fn next(&mut self) -> Received {
        tokio::select! {
            kind = self.signals.next() => match kind.as_raw_value() {
                1 => Received { name: "SIGHUP", number: 1 },
                2 => Received { name: "SIGINT", number: 2 },
                _ => Received { name: "SIGTERM", number: 15 },
            },
            () = end_of(&mut self.stdin) => Received::END_OF_STDIN,
        }
    }

    /// Waits for a signal that comes at least a second after `stopping_since`, and so was sent to cut the stop short.
    pub(super) async fn next_on_purpose(&mut self, stopping_since: Instant) -> Received {
        loop {
            let received = self.next().await;
            if stopping_since.elapsed() >= ON_PURPOSE_AFTER {
                return received;
            }
            tracing::info!(
                signal = received.name,
                "already stopping; to make the broker exit immediately, send another signal at least one second \
                 after the first"
            );
        }
    }
}

/// Completes at the end of what is read, or when it cannot be read; never without a reader.
async fn end_of(stdin: &mut Option<tokio::io::Stdin>) {
    if let Some(reader) = stdin {
        let mut ignored = [0; 256];
        while reader.read(&mut ignored).await.is_ok_and(|read| read > 0) {}
        *stdin = None;
    } else {
        std::future::pending().await
    }
}
