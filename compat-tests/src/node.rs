//! One server process, Highwater or Apache Kafka, and what can be done to it.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rustix::process::Signal;

use crate::apache_kafka::JvmStart;
use crate::clock::Clock;
use crate::process::{ManagedProcess, POLL_INTERVAL, START_LIMIT, poll_at_least_every};
use crate::sync_delay::SyncDelay;
use crate::{apache_kafka, highwater};

/// Which broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum BrokerKind {
    /// Ours.
    Highwater,
    /// The reference, version [`crate::apache_kafka::VERSION`].
    ApacheKafka,
}

impl fmt::Display for BrokerKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Highwater => "highwater",
            Self::ApacheKafka => "kafka",
        })
    }
}

/// How Apache Kafka's JVM is started.
#[derive(Debug, Clone, Copy)]
pub(crate) struct JavaOptions {
    /// Largest heap.
    pub(crate) heap_mib: u32,
    pub(crate) start: JvmStart,
}

/// `command`, which takes the place of a shell that has run `prelude`.
fn after(prelude: &str, command: &Command) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("{prelude} && exec \"$@\""), "sh"]);
    shell.arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => shell.env(name, value),
            None => shell.env_remove(name),
        };
    }
    shell
}

/// A process with its properties, its folder and its log; killed when dropped.
#[derive(Debug)]
pub struct Node {
    kind: BrokerKind,
    /// Another binary of Highwater than the one under test.
    binary: Option<PathBuf>,
    properties: BTreeMap<String, String>,
    variables: BTreeMap<String, String>,
    prelude: Option<String>,
    folder: PathBuf,
    removed_with_tests: PathBuf,
    java: JavaOptions,
    features: BTreeMap<String, i16>,
    clock: Option<Clock>,
    sync_delay: Option<SyncDelay>,
    process: Option<ManagedProcess>,
    started: Instant,
    paused: bool,
}

impl Node {
    /// A node that does not run yet. Its log and properties file are kept in `folder`; should the tests be killed,
    /// `removed_with_tests` is removed.
    pub(crate) fn new(
        kind: BrokerKind,
        properties: BTreeMap<String, String>,
        folder: &Path,
        removed_with_tests: &Path,
        java: JavaOptions,
    ) -> Self {
        Self {
            kind,
            binary: None,
            properties,
            variables: BTreeMap::new(),
            prelude: None,
            folder: folder.to_owned(),
            removed_with_tests: removed_with_tests.to_owned(),
            java,
            features: BTreeMap::new(),
            clock: None,
            sync_delay: None,
            process: None,
            started: Instant::now(),
            paused: false,
        }
    }

    /// Variables of the process, besides those of the tests.
    pub(crate) fn set_variables(&mut self, variables: BTreeMap<String, String>) {
        self.variables = variables;
    }

    /// A command that a shell runs before it becomes this process.
    pub(crate) fn set_prelude(&mut self, prelude: Option<String>) {
        self.prelude = prelude;
    }

    /// Levels of features that Apache Kafka's directories are formatted with, in place of its defaults.
    pub(crate) fn set_features(&mut self, features: BTreeMap<String, i16>) {
        self.features = features;
    }

    /// The binary of Highwater for its next start; `None` for the one under test.
    pub(crate) fn set_binary(&mut self, binary: Option<&Path>) {
        self.binary = binary.map(Path::to_owned);
    }

    /// The binary of Highwater that it starts with.
    pub(crate) fn binary(&self) -> Result<PathBuf> {
        self.binary.clone().map_or_else(highwater::binary, Ok)
    }

    /// Writes its properties into a file for the tools, and gives the path.
    pub(crate) fn write_properties(&self) -> Result<PathBuf> {
        let properties = self.properties.iter();
        let lines = Vec::from_iter(properties.map(|(key, value)| format!("{key}={value}\n")));
        let file = self.folder.join("tools.properties");
        std::fs::write(&file, lines.concat())?;
        Ok(file)
    }

    /// Gives it a wall clock of its own in place of the machine's.
    pub(crate) fn set_clock(&mut self, clock: Clock) {
        self.clock = Some(clock);
    }

    /// Its own wall clock; `None` when it has the machine's.
    pub(crate) fn clock(&self) -> Option<&Clock> {
        self.clock.as_ref()
    }

    /// Lets its syncs be delayed, from its next start on.
    pub(crate) fn set_sync_delay(&mut self, delay: SyncDelay) {
        self.sync_delay = Some(delay);
    }

    /// What holds back its syncs; `None` when nothing can.
    pub(crate) fn sync_delay(&self) -> Option<&SyncDelay> {
        self.sync_delay.as_ref()
    }

    /// Starts the process, without waiting until it serves.
    pub(crate) fn spawn(&mut self) -> Result<()> {
        if self.process.is_some() {
            bail!("it still runs");
        }
        let mut command = match self.kind {
            BrokerKind::Highwater => highwater::command(&self.binary()?, &self.properties),
            BrokerKind::ApacheKafka => apache_kafka::command(
                &self.properties,
                &self.features,
                &self.folder,
                self.java.heap_mib,
                self.java.start,
            )?,
        };
        if let Some(prelude) = &self.prelude {
            command = after(prelude, &command);
        }
        command.envs(&self.variables);
        let of_script = ["KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_OPTS", "EXTRA_ARGS"];
        let options = of_script
            .iter()
            .filter_map(|name| self.variables.get(*name));
        let options = Vec::from_iter(options.map(String::as_str));
        if self.kind == BrokerKind::ApacheKafka && !options.is_empty() {
            // Java puts these on its command line, in the order that Kafka's scripts would.
            command.env("JDK_JAVA_OPTIONS", options.join(" "));
        }
        if let Some(clock) = &self.clock {
            clock.preload_into(&mut command);
        }
        if let Some(delay) = &self.sync_delay {
            delay.preload_into(&mut command);
        }
        self.started = Instant::now();
        self.process = Some(ManagedProcess::spawn(
            command,
            &self.log_path(),
            &self.removed_with_tests,
        )?);
        self.paused = false;
        Ok(())
    }

    /// Waits until `ready` holds, and gives how long that took from the start of the process.
    ///
    /// # Errors
    /// When the process ends first, or it is not ready in time; it is ended then, and the text holds its log.
    pub(crate) fn wait_until_ready(&mut self, mut ready: impl FnMut() -> bool) -> Result<Duration> {
        let process = self.process.as_mut().context("it does not run")?;
        let mut ended = None;
        let in_time = poll_at_least_every(POLL_INTERVAL, START_LIMIT, || {
            if let Ok(Some(status)) = process.exited() {
                ended = Some(status);
                return Some(());
            }
            ready().then_some(())
        });
        let kind = self.kind;
        let failure = match (ended, in_time) {
            (Some(status), _) => format!("{kind} ended with {status} while starting"),
            (None, None) => format!("{kind} is not ready after {START_LIMIT:?}"),
            (None, Some(())) => return Ok(self.started.elapsed()),
        };
        self.process = None;
        bail!("{failure}:\n{}", self.log());
    }

    /// Which implementation this is.
    #[must_use]
    pub fn kind(&self) -> BrokerKind {
        self.kind
    }

    /// A server property as it was given.
    #[must_use]
    pub fn property(&self, key: &str) -> Option<&str> {
        self.properties.get(key).map(String::as_str)
    }

    /// Changes a server property for the next start.
    pub fn set_property(&mut self, key: &str, value: impl std::fmt::Display) {
        self.properties.insert(key.to_owned(), value.to_string());
    }

    /// Leaves a server property out of the next start.
    pub fn remove_property(&mut self, key: &str) {
        self.properties.remove(key);
    }

    /// Process id, while it runs.
    #[must_use]
    pub fn id(&self) -> Option<u32> {
        self.process.as_ref().map(ManagedProcess::id)
    }

    /// Whether it was started and not ended by the tests; it may be paused.
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.process.is_some()
    }

    /// Whether it runs and is not stopped by SIGSTOP.
    #[must_use]
    pub fn is_awake(&self) -> bool {
        self.is_running() && !self.paused
    }

    /// The exit status, when the process has ended by itself.
    ///
    /// # Errors
    /// I/O errors of the wait.
    pub fn exited(&mut self) -> Result<Option<ExitStatus>> {
        match &mut self.process {
            Some(process) => process.exited(),
            None => Ok(None),
        }
    }

    fn log_path(&self) -> PathBuf {
        self.folder.join("broker.log")
    }

    /// All that it has logged.
    #[must_use]
    pub fn log(&self) -> String {
        std::fs::read(self.log_path())
            .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
            .unwrap_or_default()
    }

    /// `kill -9`, also when it is paused.
    ///
    /// # Errors
    /// When it does not run.
    pub fn kill(&mut self) -> Result<()> {
        self.take()?.kill()?;
        Ok(())
    }

    /// SIGTERM, then waits for the end; the exit status is the server's.
    ///
    /// # Errors
    /// When it does not run or does not end.
    pub fn stop(&mut self) -> Result<ExitStatus> {
        let mut process = self.take()?;
        process.signal(Signal::TERM)?;
        process
            .wait(START_LIMIT)
            .with_context(|| format!("log:\n{}", process.log()))
    }

    fn take(&mut self) -> Result<ManagedProcess> {
        self.process.take().context("it does not run")
    }

    /// Sends a signal.
    ///
    /// # Errors
    /// When it does not run.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        self.process
            .as_ref()
            .context("it does not run")?
            .signal(signal)
    }

    /// SIGSTOP: it keeps its connections and answers nothing any more.
    ///
    /// # Errors
    /// When it does not run, or does not stop.
    pub fn pause(&mut self) -> Result<()> {
        self.process.as_ref().context("it does not run")?.pause()?;
        self.paused = true;
        Ok(())
    }

    /// SIGCONT.
    ///
    /// # Errors
    /// When it does not run.
    pub fn resume(&mut self) -> Result<()> {
        self.signal(Signal::CONT)?;
        self.paused = false;
        Ok(())
    }
}
