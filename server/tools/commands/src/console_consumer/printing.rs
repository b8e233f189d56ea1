//! Prints records until there are enough, none comes, or the tool is ended.

use std::io::{self, Write};

use anyhow::{Error, Result};
use highwater_cluster_client::admin::KafkaError;
use highwater_cluster_client::consumer::Received;
use tokio::time::Instant;

use super::formatter::Formatter;
use super::options::ConsoleOptions;
use crate::error::{Exit, warn};
use crate::signals::Signals;

/// Where the records come from.
pub(super) trait Source {
    /// Whether an error of the consumer fails the tool. Kafka's tools report it and exit with 0.
    const FAILS_ON_ERRORS: bool = false;

    /// Whether a record is here already.
    fn has_received(&self) -> bool;

    /// The next of at most `wanted` more records, with its delivery count if it has one; `None` after the deadline.
    async fn next(
        &mut self,
        wanted: u64,
        deadline: Option<Instant>,
    ) -> Result<Option<(Received, Option<i16>)>, KafkaError>;

    /// Whether a record is to be printed and counted.
    fn is_wanted(&mut self, _received: &Received) -> bool {
        true
    }

    /// Whether no record came because there is none left, and not for want of time.
    fn is_at_its_end(&self) -> bool {
        false
    }

    /// The last record was written, or else passed over because it cannot be printed.
    fn on_handled(&mut self, _is_written: bool) {}

    /// All that was written has left the process.
    fn on_flushed(&mut self) {}
}

/// How records are printed.
pub(super) struct Printer<'a> {
    pub(super) options: &'a ConsoleOptions,
    pub(super) formatter: Formatter,
    /// What is said to be done with a record that cannot be printed; without it the tool fails.
    pub(super) on_error: Option<&'static str>,
}

/// How reading ends.
enum End {
    /// So many records as were asked for, no record in time, or an error that was reported.
    Done,
    /// Nobody reads the output.
    OutputGone,
    /// A failure, or the exit code after a signal.
    Failed(Error),
}

/// What came of printing.
pub(super) struct Printed {
    count: u64,
    end: End,
}

impl Printer<'_> {
    pub(super) async fn print(&self, source: &mut impl Source, out: &mut dyn Write) -> Printed {
        let mut count = 0;
        let end = self.until_end(source, &mut count, out).await;
        Printed { count, end }
    }

    async fn until_end<S: Source>(
        &self,
        source: &mut S,
        count: &mut u64,
        out: &mut dyn Write,
    ) -> End {
        let mut signals = match Signals::listen() {
            Ok(signals) => signals,
            Err(error) => return End::Failed(error),
        };
        while let wanted @ 1.. = self.options.still_wanted(*count) {
            // What was printed is flushed before there is something to wait for.
            if !source.has_received() && flush(source, out).is_err() {
                return End::OutputGone;
            }
            let deadline = self.options.timeout().map(|rest| Instant::now() + rest);
            let next = tokio::select! {
                biased;
                code = signals.next() => return End::Failed(Exit(code).into()),
                next = source.next(wanted, deadline) => next,
            };
            let (received, deliveries) = match next {
                Ok(Some((received, _))) if !source.is_wanted(&received) => continue,
                Ok(Some(next)) => next,
                Ok(None) if source.is_at_its_end() => break,
                Err(error) if S::FAILS_ON_ERRORS => return End::Failed(error.into()),
                Ok(None) => return terminate("no message in time"),
                Err(error) => return terminate(&error.in_full()),
            };
            *count += 1;
            let written = self.formatter.write(&received, deliveries, out);
            match (written, self.on_error) {
                (Ok(()), _) => source.on_handled(true),
                (Err(error), _) if error.is::<io::Error>() => return End::OutputGone,
                (Err(error), Some(doing)) => {
                    warn(&format!(
                        "Error processing message, {doing} this message: {error}"
                    ));
                    source.on_handled(false);
                }
                (Err(error), None) => return End::Failed(error),
            }
        }
        End::Done
    }
}

/// Ends the reading with a warning and not with a failure, as Kafka's tool does.
fn terminate(reason: &str) -> End {
    warn(&format!(
        "Error processing message, terminating consumer process: {reason}"
    ));
    End::Done
}

fn flush(source: &mut impl Source, out: &mut dyn Write) -> io::Result<()> {
    out.flush().map(|()| source.on_flushed())
}

impl Printed {
    /// Flushes the last records, unless the output is gone.
    pub(super) fn flush(&self, source: &mut impl Source, out: &mut dyn Write) -> io::Result<()> {
        match self.end {
            End::OutputGone => Ok(()),
            _ => flush(source, out),
        }
    }

    /// The last words and the result of the tool, once its consumer is closed.
    pub(super) fn report(self, closed: Result<(), KafkaError>) -> Result<()> {
        warn(&format!("Processed a total of {} messages", self.count));
        match self.end {
            End::Done => Ok(closed?),
            End::OutputGone => {
                warn("Unable to write to standard out, closing consumer.");
                Ok(closed?)
            }
            End::Failed(error) => Err(error),
        }
    }
}
