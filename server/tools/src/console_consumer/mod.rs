//! `console-consumer`: records become lines of standard output.

mod arguments;
mod deserializer;
mod formatter;

use std::io::Write;

use anyhow::{Error, Result};
pub(crate) use arguments::ConsoleConsumerArguments;
use highwater_cluster_client::consumer::{Consumer, ConsumerConfig, Received};
use tokio::time::Instant;

use crate::error::{Exit, in_full, warn};
use crate::signals::Signals;

const CLIENT_ID: &str = "console-consumer";

/// How reading ends.
enum End {
    /// So many records as were asked for, no record in time, or an error that was reported.
    Done,
    /// Nobody reads the output.
    OutputGone,
    /// A failure, or the exit code after a signal.
    Failed(Error),
}

/// Runs the tool.
pub(super) async fn run(arguments: ConsoleConsumerArguments, out: &mut dyn Write) -> Result<()> {
    let plan = arguments.plan()?;
    for text in arguments.deprecations() {
        writeln!(out, "{text}")?;
    }
    let (servers, properties) = (&arguments.bootstrap_server, &plan.properties);
    let config = ConsumerConfig::of(properties)?;
    let subscription = plan.subscription.clone();
    let mut consumer = Consumer::connect(servers, properties, CLIENT_ID, config, subscription)?;
    let mut count = 0;
    let end = consume(&mut consumer, &arguments, &plan, &mut count, out).await;
    out.flush().or_else(|error| match end {
        End::OutputGone => Ok(()),
        _ => Err(error),
    })?;
    let closed = consumer.close().await;
    warn(&format!("Processed a total of {count} messages"));
    match end {
        End::Done => Ok(closed?),
        End::OutputGone => {
            warn("Unable to write to standard out, closing consumer.");
            Ok(closed?)
        }

        End::Failed(error) => Err(error),
    }
}

async fn consume(
    consumer: &mut Consumer,
    arguments: &ConsoleConsumerArguments,
    plan: &arguments::Plan,
    count: &mut u64,
    out: &mut dyn Write,
) -> End {
    let mut signals = match Signals::listen() {
        Ok(signals) => signals,
        Err(error) => return End::Failed(error),
    };
    while arguments.wants_more(*count) {
        let deadline = plan.timeout.map(|timeout| Instant::now() + timeout);
        let received = tokio::select! {
            biased;
            code = signals.next() => return End::Failed(Exit(code).into()),
            received = next(consumer, deadline, out) => received,
        };
        let received = match received {
            Ok(Some(received)) => received,
            Ok(None) => {
                warn("Error processing message, terminating consumer process: no message in time");
                return End::Done;
            }
            Err(End::Failed(error)) => {
                // Reported, and no failure, as in Kafka.
                let error = in_full(&error);
                warn(&format!(
                    "Error processing message, terminating consumer process: {error}"
                ));
                return End::Done;
            }
            Err(end) => return end,
        };
        *count += 1;
        match plan.formatter.write(&received, out) {
            Ok(()) => {}
            Err(error) if error.is::<std::io::Error>() => return End::OutputGone,
            Err(error) if arguments.skip_message_on_error => {
                warn(&format!(
                    "Error processing message, skipping this message: {error}"
                ));
            }
            Err(error) => return End::Failed(error),
        }
    }
    End::Done
}

/// The next record; what was printed is flushed before there is something to wait for.
async fn next(
    consumer: &mut Consumer,
    deadline: Option<Instant>,
    out: &mut dyn Write,
) -> Result<Option<Received>, End> {
    if !consumer.has_received() && out.flush().is_err() {
        return Err(End::OutputGone);
    }
    let received = consumer.next(deadline).await;
    received.map_err(|error| End::Failed(error.into()))
}
