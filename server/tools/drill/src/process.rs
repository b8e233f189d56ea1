//! A user's command with all the processes that it starts, none of which outlives the drill.

use std::io::{self, Read as _};
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, ExitStatus};
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use anyhow::{Result, bail};
use rustix::process::{Signal, kill_process};
use tempfile::TempDir;

use crate::child::Child;
use crate::cluster::highwater;
use crate::guard::UNSIGNALLED;
use crate::pace::wall_ms;
use crate::transcript::Transcript;

/// A command that runs under a [`guard`](crate::guard). Dropping it kills all its processes.
pub(crate) struct Process {
    guard: Child,
    reader: JoinHandle<()>,
    /// Whether SIGKILL has ended a client that SIGTERM had not reached. Known with the [`status`](Self::status).
    pub(crate) had_unsignalled: bool,
}

impl Process {
    /// The command for [`start`](Self::start), to which the caller adds the user's words and environment.
    pub(crate) fn command() -> Result<Command> {
        let mut command = highwater()?;
        command.args(["drill-guard", "--"]);
        Ok(command)
    }

    pub(crate) fn start(
        mut command: Command,
        transcript: &Transcript,
        folder: &Arc<TempDir>,
    ) -> io::Result<Self> {
        let (mut output, writer) = io::pipe()?;
        let transcript = transcript.clone();
        let reader = thread::Builder::new().spawn(move || {
            let mut buffer = [0; 4096];
            while let Ok(count @ 1..) = output.read(&mut buffer) {
                transcript.add(&buffer[..count], wall_ms());
            }
        })?;
        let guard = Child::spawn(command.stderr(writer), Some(Arc::clone(folder)))?;
        Ok(Self {
            guard,
            reader,
            had_unsignalled: false,
        })
    }

    /// Whether the transcript has all of the output.
    pub(crate) fn is_read(&self) -> bool {
        self.reader.is_finished()
    }

    /// How the command has ended, once all its processes have. Fails if it could not be started.
    pub(crate) fn status(&mut self) -> Result<Option<ExitStatus>> {
        let Some(of_guard) = self.guard.try_wait()? else {
            return Ok(None);
        };
        let said = self.guard.stdout.take().map(io::read_to_string);
        let said = said.transpose()?.unwrap_or_default();
        self.had_unsignalled = said.ends_with(UNSIGNALLED);
        match said.trim_end_matches(UNSIGNALLED).parse() {
            Ok(raw) => Ok(Some(ExitStatus::from_raw(raw))),
            // A signal has ended the guard itself.
            Err(_) if said.is_empty() => Ok(Some(of_guard)),
            Err(_) => bail!(said),
        }
    }

    /// Sends SIGTERM to the command, or SIGKILL to all its processes.
    pub(crate) fn signal(&mut self, signal: Signal) {
        if signal == Signal::KILL {
            self.guard.close_stdin();
        } else {
            // This fails only if the guard has ended, which `status` will tell.
            let _ = kill_process(self.guard.pid, signal);
        }
    }
}
