//! `console-producer`: the lines of standard input become records. [`produce`] is its short form.

mod arguments;
mod encoding;
mod input;
mod line_reader;
mod produce;
mod progress;
pub(crate) mod short;
mod target;

use std::io::{self, IsTerminal as _, Write};
use std::time::Duration;

use anyhow::{Error, Result, bail, ensure};
pub use arguments::ConsoleProducerArguments;
use highwater_cluster_client::admin::{ClientProperties, Cluster, KafkaError};
use highwater_cluster_client::producer::{Pending, Producer, ProducerConfig, Record};
use highwater_contents::json_lines::Entry;
use highwater_contents::json_lines::input::{Format, Reading};
use highwater_host::clock::now_ms;
use highwater_tool_basics::error::{Exit, in_full, warn};
use highwater_tool_basics::signals::Signals;
use tokio::time::{Instant, timeout};

use self::input::{Chunks, Input};
use self::line_reader::LineReader;
use self::progress::{Counts, Progress};

pub(super) async fn run(arguments: ConsoleProducerArguments, out: &mut dyn Write) -> Result<()> {
    let mut reader = LineReader::new(&arguments.reader_properties()?).map_err(Error::msg)?;
    let mut work = Work::new(arguments, Mode::Kafka, out)?;
    let input = Input::open(None, Reading::of(Format::RawLines))?;
    let chunks = input.read(move |line, records| {
        let entry = reader.record(strip_end(line.bytes)).map_err(Error::msg)?;
        records.push(record_of(entry));
        Ok(())
    })?;
    work.run(chunks, out).await?;
    // Each has been reported.
    ensure!(work.counts.failed == 0, Exit(1));
    Ok(())
}

/// Which command runs, and so how it takes a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mode {
    /// `console-producer` reports each failed record, and looks for a missing topic again with each record.
    Kafka,
    /// `produce` exits if it cannot find the topic.
    Lines,
    /// `produce` with a large file also fits its batches to the topic.
    LargeFile,
    /// `produce --json` does that with any input, and stops at the first record that fails.
    Json,
}

/// The state that the tool keeps from one input line to the next.
struct Work {
    arguments: ConsoleProducerArguments,
    properties: ClientProperties,
    config: ProducerConfig,
    /// The client is created before the first record, so that invalid addresses are reported immediately.
    cluster: Option<Cluster>,
    producer: Option<Producer>,
    /// The partition of all records, if one was chosen.
    partition: Option<u32>,
    mode: Mode,
    is_typed: bool,
    counts: Counts,
    progress: Option<Progress>,
}

impl Work {
    fn new(arguments: ConsoleProducerArguments, mode: Mode, out: &mut dyn Write) -> Result<Self> {
        let properties = arguments.properties(mode)?;
        if properties.get("transactional.id").is_some() {
            // Kafka's tool fails at the first record.
            bail!(
                "The producer property transactional.id is not supported: this tool never commits a transaction."
            );
        }
        for text in arguments.deprecations() {
            writeln!(out, "{text}")?;
        }
        out.flush()?;
        let mut config = ProducerConfig::of(&properties)?;
        config.failover_timeout = arguments.failover_timeout(mode, &properties)?;
        let mut work = Work {
            config,
            properties,
            cluster: None,
            producer: None,
            arguments,
            partition: None,
            mode,
            is_typed: io::stdin().is_terminal(),
            counts: Counts::default(),
            progress: None,
        };
        work.cluster = Some(work.connect()?);
        Ok(work)
    }

    /// Reports connection problems before the user types the first line.
    async fn check_connection(&self) -> Result<(), KafkaError> {
        match &self.cluster {
            Some(cluster) => cluster.check_connection().await,
            None => Ok(()),
        }
    }

    /// Sends the records until the input ends or a signal comes.
    async fn run(&mut self, chunks: Chunks, out: &mut dyn Write) -> Result<()> {
        let mut signals = Signals::listen()?;
        let signal = tokio::select! {
            biased;
            code = signals.next() => Ok(Some(code)),
            done = self.produce(chunks, out) => done.map(|()| None),
        };
        self.progress = None;
        let Some(code) = signal? else {
            return Ok(());
        };
        tokio::select! {
            biased;
            _ = signals.next() => {}
            done = self.finish_after_signal() => {
                if let Err(error) = done {
                    warn(&in_full(&error));
                }
            }
        }
        if self.counts.pending() > 0 || (self.mode != Mode::Kafka && !self.is_typed) {
            if self.producer.is_none() {
                // Nothing is sent before the topic is found.
                self.counts.failed += self.counts.pending();
            }
            let (line, summary) = (self.counts.last_line, self.counts.summary());
            warn(&format!("Interrupted after line {line}. {summary}"));
        }
        bail!(Exit(code))
    }

    /// Sends the remaining records for as long as the brokers acknowledge any.
    async fn finish_after_signal(&mut self) -> Result<()> {
        if self.flush_briefly().await? {
            return Ok(());
        }
        warn(&format!(
            "Waiting for the brokers to acknowledge {} record(s). Press Ctrl-C to give up.",
            self.counts.pending()
        ));
        let (mut written, mut since) = (self.counts.written, Instant::now());
        while since.elapsed() < SIGNAL_PATIENCE && !self.flush_briefly().await? {
            if self.counts.written > written {
                (written, since) = (self.counts.written, Instant::now());
            }
        }
        Ok(())
    }

    fn connect(&self) -> Result<Cluster, KafkaError> {
        let servers = &self.arguments.bootstrap_server;
        Cluster::new(servers, &self.properties, "console-producer")
    }

    async fn produce(&mut self, mut chunks: Chunks, out: &mut dyn Write) -> Result<()> {
        let is_prompting = self.is_typed && io::stdout().is_terminal();
        let read = loop {
            if is_prompting {
                write!(out, ">")?;
                out.flush()?;
            }
            match self.next_chunk(&mut chunks).await? {
                Some(Ok(records)) => self.send(records).await?,
                Some(Err(error)) => break Err(error),
                None => break Ok(()),
            }
        };
        // The lines before an error are still sent.
        while !self.flush_briefly().await? {}
        if self.has_given_up() {
            bail!("Stopped after line {}.", self.counts.last_line);
        }
        read
    }

    fn has_given_up(&self) -> bool {
        self.mode == Mode::Json && self.counts.failed > 0
    }

    async fn send(&mut self, records: Vec<Record>) -> Result<()> {
        for mut record in records {
            self.counts.taken += 1;
            self.counts.last_line = record.number;
            record.partition = self.partition.or(record.partition);
            if self.producer.is_none() {
                Box::pin(self.begin_for(&record)).await?;
            }
            if let Some(producer) = &mut self.producer {
                producer.send(record).await?;
                if self.arguments.more.sync {
                    producer.flush().await?;
                }
                self.report()?;
            }
            if self.has_given_up() {
                break;
            }
        }
        Ok(())
    }

    /// Drives the producer while waiting for more input. Returns `None` when there is nothing more to send.
    async fn next_chunk(&mut self, chunks: &mut Chunks) -> Result<Option<Result<Vec<Record>>>> {
        let rest = self.config.linger.clamp(MIN_POLL_TIME, MAX_POLL_TIME);
        while !self.has_given_up() {
            self.show_progress();
            let Some(producer) = &mut self.producer else {
                return Ok(chunks.recv().await);
            };
            tokio::select! {
                biased;
                chunk = chunks.recv() => return Ok(chunk),
                worked = producer.work_until(Instant::now() + rest) => worked?,
            }
            self.report()?;
        }
        Ok(None)
    }

    fn show_progress(&mut self) {
        if let Some(progress) = &mut self.progress {
            progress.show(&self.counts);
        }
    }

    /// Reports the records that failed. With `--sync`, the first failure stops the tool, as in Kafka.
    fn report(&mut self) -> Result<()> {
        let Some(producer) = &mut self.producer else {
            return Ok(());
        };
        for completion in producer.completions() {
            let Some(error) = completion.error else {
                self.counts.written += completion.records.len() as u64;
                continue;
            };
            for record in &completion.records {
                self.counts.failed += 1;
                self.counts.in_doubt += u64::from(completion.is_in_doubt);
                match self.mode {
                    Mode::Json if self.counts.failed > 1 => {}
                    Mode::Json => warn(&format!("Line {}: {}", record.number, error.in_full())),
                    _ if self.arguments.more.sync => return Err(error.into()),
                    _ => warn(&given_up(&self.arguments.topic, record, &error)),
                }
            }
        }
        Ok(())
    }

    async fn begin(&mut self) -> Result<Producer, KafkaError> {
        let cluster = match self.cluster.take() {
            Some(cluster) => cluster,
            None => self.connect()?,
        };
        let producer = Producer::new(cluster, &self.arguments.topic, self.config.clone()).await?;
        if let Some(partition) = self.partition {
            producer.check_partition(partition)?;
        }
        Ok(producer)
    }

    /// Looks up the topic at the first record, as Kafka does.
    async fn begin_for(&mut self, record: &Record) -> Result<()> {
        match self.begin().await {
            Ok(mut producer) => {
                if self.mode == Mode::LargeFile {
                    self.fit_to_topic(&mut producer).await;
                }
                self.producer = Some(producer);
            }
            Err(error) => {
                self.counts.failed += 1;
                if self.arguments.more.sync || self.mode != Mode::Kafka {
                    return Err(error.into());
                }
                let pending = Pending::of(record, Instant::now());
                warn(&given_up(&self.arguments.topic, &pending, &error));
            }
        }
        Ok(())
    }

    /// Sends for a moment, and returns whether every record has been acknowledged or has failed.
    async fn flush_briefly(&mut self) -> Result<bool> {
        let Some(producer) = &mut self.producer else {
            return Ok(true);
        };
        let flushed = timeout(MAX_POLL_TIME, producer.flush()).await.ok();
        self.report()?;
        self.show_progress();
        Ok(flushed.transpose()?.is_some())
    }
}

/// The shortest and longest time for which the producer runs between reports of failed records, while no input arrives.
const MIN_POLL_TIME: Duration = Duration::from_millis(50);
const MAX_POLL_TIME: Duration = Duration::from_millis(500);
/// How long the tool waits for the next acknowledgement after a signal. Docker kills a process after 10 seconds.
const SIGNAL_PATIENCE: Duration = Duration::from_secs(5);

fn record_of(entry: Entry) -> Record {
    Record {
        key: entry.key,
        value: entry.value,
        headers: entry.headers,
        timestamp: entry.timestamp.unwrap_or_else(now_ms),
        partition: entry.partition,
        number: entry.line,
    }
}

fn strip_end(line: &[u8]) -> &[u8] {
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    line.strip_suffix(b"\r").unwrap_or(line)
}

fn given_up(topic: &str, record: &Pending, error: &KafkaError) -> String {
    let size = |bytes: i64| match bytes {
        0.. => format!("{bytes} bytes"),
        _ => "null".to_owned(),
    };
    format!(
        "Error when sending message to topic {topic} with key: {}, value: {} with error: {}",
        size(record.key_bytes),
        size(record.value_bytes),
        error.in_full()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_ends_before_its_end() {
        assert_eq!(strip_end(b"a\r\n"), b"a");
        assert_eq!(strip_end(b"a\n"), b"a");
        assert_eq!(strip_end(b"a"), b"a");
        assert_eq!(strip_end(b"\n"), b"");
    }
}
