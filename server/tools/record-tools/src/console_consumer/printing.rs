//! Prints records until the limit is reached, the timeout expires, or a signal arrives.

use std::io::{self, Write};

use anyhow::{Error, Result};
use highwater_cluster_client::admin::KafkaError;
use highwater_cluster_client::consumer::Received;
use highwater_tool_basics::error::{Exit, warn};
use highwater_tool_basics::signals::Signals;
use tokio::time::Instant;

use super::formatter::{Decodings, Formatter};
use super::options::ConsoleOptions;

/// How many buffered records are printed between two looks for a signal, which cost more than a record.
const RECORDS_BETWEEN_SIGNALS: u32 = 1024;

/// Where the records come from.
pub(super) trait Source {
    /// Whether an error of the consumer fails the tool. Kafka's tools report it and exit with 0.
    const FAILS_ON_ERRORS: bool = false;

    /// Whether a fetched record is buffered, so that `next` need not wait.
    fn has_received(&mut self) -> bool;

    /// The next of at most `wanted` more records, with its delivery count if it has one; `None` after the deadline.
    async fn next(
        &mut self,
        wanted: u64,
        deadline: Option<Instant>,
    ) -> Result<Option<(Received, Option<i16>)>, KafkaError>;

    /// Decodes a record for printing, or returns `None` if it is not to be printed and counted. No signal interrupts
    /// this, because the record already counts as consumed.
    async fn select(&mut self, _received: &mut Received) -> Result<Option<Decodings>> {
        Ok(Some(Decodings::default()))
    }

    /// Whether `next` returned `None` because all records were read, rather than because of a timeout.
    fn is_at_its_end(&self) -> bool {
        false
    }

    /// Called after the last record was written, or was skipped on purpose.
    fn on_handled(&mut self, is_written: bool);

    /// Called after the output was flushed.
    fn on_flushed(&mut self);
}

/// How records are printed.
pub(super) struct Printer<'a> {
    pub(super) options: &'a ConsoleOptions,
    pub(super) formatter: Formatter,
    /// The verb, such as "skipping", in the warning for a record that cannot be printed. With `None`, such a record
    /// fails the tool.
    pub(super) on_error: Option<&'static str>,
}

/// How reading ends.
enum End {
    /// The limit was reached, no more records arrived, or an error was already reported.
    Done,
    /// The output cannot be written, for example because its pipe was closed.
    OutputGone(io::Error),
    /// A failure, or the exit code after a signal.
    Failed(Error),
}

/// The number of processed records, and the reason why printing stopped.
pub(super) struct Printed {
    count: u64,
    end: End,
}

impl Printer<'_> {
    pub(super) async fn print(&self, source: &mut impl Source, out: &mut dyn Write) -> Printed {
        let mut count = 0;
        let end = match self.until_end(source, &mut count, out).await {
            gone @ End::OutputGone(_) => gone,
            end => match (flush(source, out), end) {
                (Err(error), End::Done) => End::OutputGone(error),
                (_, end) => end,
            },
        };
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
        let (mut line, mut until_signals) = (Vec::new(), 0);
        while let wanted @ 1.. = self.options.still_wanted(*count) {
            let has_received = source.has_received();
            // Flush the output before waiting for more records.
            if !has_received && let Err(error) = flush(source, out) {
                return End::OutputGone(error);
            }
            let deadline = self.options.timeout().map(|rest| Instant::now() + rest);
            let next = if has_received && until_signals > 0 {
                until_signals -= 1;
                source.next(wanted, deadline).await
            } else {
                until_signals = RECORDS_BETWEEN_SIGNALS;
                // The runtime learns of a signal only when it gets a turn.
                tokio::task::yield_now().await;
                tokio::select! {
                    biased;
                    code = signals.next() => return End::Failed(Exit(code).into()),
                    next = source.next(wanted, deadline) => next,
                }
            };
            let (mut received, deliveries) = match next {
                Ok(Some(next)) => next,
                Ok(None) if source.is_at_its_end() => break,
                Err(error) if S::FAILS_ON_ERRORS => return End::Failed(error.into()),
                Ok(None) => {
                    highwater_cluster_client::admin::warn_of_unreached_nodes();
                    return terminate("no message in time");
                }
                Err(error) => return terminate(&error.in_full()),
            };
            let decodings = match source.select(&mut received).await {
                Ok(Some(decodings)) => decodings,
                Ok(None) => {
                    source.on_handled(false);
                    continue;
                }
                Err(error) => return End::Failed(error),
            };
            *count += 1;
            line.clear();
            let formatted = self
                .formatter
                .write(&received, deliveries, decodings, &mut line);
            match (formatted, self.on_error) {
                (Ok(()), _) => match out.write_all(&line) {
                    Ok(()) => source.on_handled(true),
                    Err(error) => return End::OutputGone(error),
                },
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
    pub(super) fn is_output_gone(&self) -> bool {
        matches!(self.end, End::OutputGone(_))
    }

    /// Prints the summary and returns the tool's result. `closed` is the result of closing the consumer.
    pub(super) fn report(self, closed: Result<(), KafkaError>) -> Result<()> {
        warn(&format!("Processed a total of {} messages", self.count));
        match self.end {
            End::Done => Ok(closed?),
            End::OutputGone(error) => {
                warn("Unable to write to standard out, closing consumer.");
                closed?;
                Err(error.into())
            }
            End::Failed(error) => Err(error),
        }
    }
}
