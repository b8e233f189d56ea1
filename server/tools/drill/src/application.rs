//! The application under test, and the user's other commands, with the environment of one run.

use std::process::{Command, ExitStatus};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use rustix::process::Signal;
use tempfile::TempDir;

use crate::cluster::Addresses;
use crate::pace::Clock;
use crate::process::Process;
use crate::transcript::Transcript;

/// The time between SIGTERM and SIGKILL, as in `docker stop`.
pub(crate) const SHUTDOWN: Duration = Duration::from_secs(10);
/// How long the last lines of a command that has exited may take to arrive. A process that cannot be killed may keep
/// the pipe open.
const LAST_WORDS: Duration = Duration::from_secs(3);

pub(crate) struct Application {
    /// `None` between an exit and the next start.
    process: Option<Process>,
    /// The temporary folder of this run, which keeps the local state of runs apart.
    folder: Arc<TempDir>,
    words: Vec<String>,
    addresses: Addresses,
    pub(crate) output: Transcript,
    pub(crate) exits: Vec<ExitStatus>,
    /// Whether its latest exit was by SIGKILL, after a SIGTERM that had not reached all its clients.
    pub(crate) had_unsignalled: bool,
}

/// The result of `--check` or `--reset`.
pub(crate) struct Finished {
    pub(crate) is_success: bool,
    pub(crate) output: Vec<String>,
}

impl Application {
    pub(crate) fn new(words: &[String], addresses: &Addresses) -> Result<Self> {
        let folder = TempDir::with_prefix("highwater-drill-");
        Ok(Self {
            process: None,
            folder: Arc::new(folder.context("cannot create a temporary folder")?),
            words: words.to_vec(),
            addresses: addresses.clone(),
            output: Transcript::default(),
            exits: Vec::new(),
            had_unsignalled: false,
        })
    }

    fn command(&self, words: &[String]) -> Result<Command> {
        let servers = &self.addresses.bootstrap_servers;
        let registry = self.addresses.schema_registry_urls.first();
        let fill = |word: &String| {
            let word = word.replace("{bootstrap}", servers);
            registry.map_or(word.clone(), |url| word.replace("{schema_registry}", url))
        };
        // Java ignores TMPDIR, and Kafka Streams keeps its state in Java's temporary folder.
        let mut java = std::env::var_os("JAVA_TOOL_OPTIONS").unwrap_or_default();
        java.push(format!(
            " \"-Djava.io.tmpdir={}\"",
            self.folder.path().display()
        ));
        let mut command = Process::command()?;
        command
            .args(words.iter().map(fill))
            .env("KAFKA_BOOTSTRAP_SERVERS", servers)
            .envs(registry.map(|url| ("SCHEMA_REGISTRY_URL", url)))
            .env("TMPDIR", self.folder.path())
            .env("JAVA_TOOL_OPTIONS", java)
            // Otherwise SIGKILL discards what Python has printed.
            .env("PYTHONUNBUFFERED", "1");
        Ok(command)
    }

    pub(crate) fn start(&mut self) -> Result<()> {
        self.process = Some(Process::start(
            self.command(&self.words)?,
            &self.output,
            &self.folder,
        )?);
        Ok(())
    }

    pub(crate) fn is_running(&self) -> bool {
        self.process.is_some()
    }

    pub(crate) fn signal(&mut self, signal: Signal) {
        if let Some(process) = &mut self.process {
            process.signal(signal);
        }
    }

    /// Returns the status, once, if the application has exited. Like a container, it takes its children with it.
    pub(crate) fn take_exit(&mut self) -> Result<Option<ExitStatus>> {
        let Some(process) = &mut self.process else {
            return Ok(None);
        };
        let status = process.status()?;
        if let Some(status) = status {
            self.had_unsignalled = process.had_unsignalled;
            self.process = None;
            self.exits.push(status);
        }
        Ok(status)
    }

    /// Runs the shell command of `option` to its end.
    pub(crate) async fn run(
        &self,
        option: &str,
        script: &str,
        limit: Duration,
    ) -> Result<Finished> {
        let (transcript, mut clock) = (Transcript::default(), Clock::start());
        let command = self.command(&["/bin/sh", "-c", script].map(str::to_owned))?;
        let mut process = Process::start(command, &transcript, &self.folder)?;
        while clock.now() < limit {
            clock.tick().await;
            if let Some(status) = process.status()? {
                let deadline = clock.now() + LAST_WORDS;
                while !process.is_read() && clock.now() < deadline {
                    clock.tick().await;
                }
                return Ok(Finished {
                    is_success: status.success(),
                    output: transcript.lines(),
                });
            }
        }
        bail!("the command of {option} has not ended; raise --timeout if it is only slow")
    }
}
