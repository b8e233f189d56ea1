//! A user's command with all the processes that it starts, none of which outlives the drill.

use std::collections::VecDeque;
use std::io::{self, Read as _};
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, ExitStatus};
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use anyhow::{Result, bail};
use parking_lot::Mutex;
use rustix::process::{Signal, kill_process};
use tempfile::TempDir;

use crate::child::Child;
use crate::cluster::highwater;

const TAIL_BYTES: usize = 8192;
const TAIL_LINES: usize = 10;

/// The end of what one or more processes have written to stdout and stderr.
#[derive(Clone, Default)]
pub(crate) struct Tail(Arc<Mutex<VecDeque<u8>>>);

impl Tail {
    fn add(&self, bytes: &[u8]) {
        let mut tail = self.0.lock();
        tail.extend(bytes);
        let excess = tail.len().saturating_sub(TAIL_BYTES);
        tail.drain(..excess);
    }

    pub(crate) fn lines(&self) -> Vec<String> {
        let bytes = Vec::from(self.0.lock().clone());
        let text = String::from_utf8_lossy(&bytes);
        let lines = Vec::from_iter(text.lines().filter(|line| !line.trim().is_empty()));
        let last = &lines[lines.len().saturating_sub(TAIL_LINES)..];
        last.iter().map(|line| line.replace('\t', "    ")).collect()
    }
}

/// A command that runs under a [`guard`](crate::guard). Dropping it kills all its processes.
pub(crate) struct Process {
    guard: Child,
    reader: JoinHandle<()>,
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
        tail: &Tail,
        folder: &Arc<TempDir>,
    ) -> io::Result<Self> {
        let (mut output, writer) = io::pipe()?;
        let tail = tail.clone();
        let reader = thread::Builder::new().spawn(move || {
            let mut buffer = [0; 4096];
            while let Ok(count @ 1..) = output.read(&mut buffer) {
                tail.add(&buffer[..count]);
            }
        })?;
        let guard = Child::spawn(command.stderr(writer), Some(Arc::clone(folder)))?;
        Ok(Self { guard, reader })
    }

    /// Whether the tail has all of the output.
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
        match said.parse() {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tail_keeps_the_last_lines() {
        let tail = Tail::default();
        (0..5000).for_each(|number| tail.add(format!("line {number}\n\n").as_bytes()));
        let expected = Vec::from_iter((4990..5000).map(|number| format!("line {number}")));
        assert_eq!(tail.lines(), expected);
    }
}
