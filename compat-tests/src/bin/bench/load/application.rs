//! An application in a process of its own: a real producer at a steady rate, and a consumer in a group.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use compat_tests::apache_kafka;
use compat_tests::clients::java_classes;

use super::window::run_window_with;
use super::{Length, LoadThread, Measured, Samples, Topic, librdkafka};

const RECORD_BYTES: usize = 1 << 10;
const JAVA_HEAP_MIB: u32 = 512;

/// The client that an application is written with.
#[derive(Clone, Copy)]
pub(crate) enum Library {
    Librdkafka,
    Java,
}

impl Library {
    pub(crate) const ALL: [Self; 2] = [Self::Librdkafka, Self::Java];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Librdkafka => "librdkafka",
            Self::Java => "Java",
        }
    }

    pub(crate) fn workload(self) -> &'static str {
        match self {
            Self::Librdkafka => "application-librdkafka",
            Self::Java => "application-java",
        }
    }

    fn command(self) -> Result<Command> {
        match self {
            Self::Librdkafka => librdkafka::script("application.py"),
            Self::Java => {
                let mut command = apache_kafka::java(JAVA_HEAP_MIB, &[&java_classes()?])?;
                command.arg("Application");
                Ok(command)
            }
        }
    }
}

/// Keeps its connections and its place in the group from one step to the next.
pub(crate) struct Application {
    process: Child,
    output: BufReader<ChildStdout>,
}

impl Application {
    pub(crate) fn start(library: Library, topic: &Topic) -> Result<Self> {
        let mut command = library.command()?;
        command
            .args([&topic.leaders[0].to_string(), &topic.name])
            .arg(RECORD_BYTES.to_string())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let started = command.spawn();
        let mut process = started.with_context(|| format!("cannot start {command:?}"))?;
        let output = BufReader::new(process.stdout.take().context("no output")?);
        Ok(Self { process, output })
    }

    /// Produces `rate` records a second for `length`. The window lasts until all have been consumed.
    pub(crate) fn step(&mut self, rate: u32, length: Duration, pids: &[u32]) -> Result<Measured> {
        let records = (f64::from(rate) * length.as_secs_f64()).ceil() as usize;
        let mut delays = String::new();
        let thread: LoadThread<'_> = Box::new(|_| {
            let input = self.process.stdin.as_mut().context("no input")?;
            writeln!(input, "{rate} {records}").context("the application has ended")?;
            self.output.read_line(&mut delays)?;
            ensure!(delays.ends_with('\n'), "the application has ended");
            Ok(Samples::default())
        });
        // This load writes little. The memory freed for it would go back to the host, which stalls the disk meanwhile.
        let mut measured = run_window_with(None, Length::UNTIL_DONE, vec![thread], pids)?;
        let latencies = &mut measured.samples.latencies;
        for word in delays.split_ascii_whitespace() {
            let micros = word.parse();
            let micros = micros.with_context(|| format!("the application printed {word:?}"))?;
            latencies.push(Duration::from_micros(micros));
        }
        let consumed = latencies.count();
        ensure!(
            consumed == records,
            "{consumed} of {records} records were consumed"
        );
        Ok(measured)
    }

    /// Ends its input, and waits until it has left its group.
    pub(crate) fn stop(mut self) -> Result<()> {
        let status = self.process.wait()?;
        ensure!(status.success(), "the application ended with {status}");
        Ok(())
    }
}

impl Drop for Application {
    fn drop(&mut self) {
        self.process.kill().ok();
        self.process.wait().ok();
    }
}
