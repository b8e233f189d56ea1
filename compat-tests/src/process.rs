//! A child process that cannot outlive the tests.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use rustix::process::{
    Pid, Resource, Signal, WaitId, WaitIdOptions, getrlimit, kill_process, setrlimit, waitid,
};
pub use test_kit::wait::{PATIENCE, POLL_INTERVAL, eventually, poll, poll_at_least_every, until};

pub use crate::port::{free_port, free_ports_in_a_row};

/// Limit for a start or a clean stop: generous, since a JVM may share two cores with a build.
pub(crate) const START_LIMIT: Duration = Duration::from_secs(240);

/// How long a process may take to stop after SIGSTOP.
const STOP_LIMIT: Duration = Duration::from_secs(30);

/// A long-running child whose output goes to a log file.
///
/// It is killed when this value is dropped. Should the test process itself die first, a small shell that
/// waits for the end of its standard input kills the child and removes its folder.
#[derive(Debug)]
pub struct ManagedProcess {
    child: Child,
    watchdog: Child,
    log: PathBuf,
}

impl ManagedProcess {
    /// Starts `command` with both outputs appended to `log`. `folder` is removed if the tests are killed.
    ///
    /// # Errors
    /// When the program is missing or the log cannot be written.
    pub fn spawn(mut command: Command, log: &Path, folder: &Path) -> Result<Self> {
        let output = File::options().create(true).append(true).open(log)?;
        let child = command
            .stdin(Stdio::null())
            .stdout(output.try_clone()?)
            .stderr(output)
            .spawn()
            .with_context(|| format!("cannot start {command:?}"))?;
        let watchdog = Command::new("sh")
            .arg("-c")
            .arg(r#"read -r _; kill -9 "$1" 2>/dev/null; sleep 0.2; rm -rf "$2" 2>/dev/null || { sleep 3; rm -rf "$2"; }"#)
            .arg("watchdog")
            .arg(child.id().to_string())
            .arg(folder)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
        match watchdog {
            Ok(watchdog) => Ok(Self {
                child,
                watchdog,
                log: log.to_owned(),
            }),
            Err(error) => {
                let mut child = child;
                child.kill().ok();
                child.wait().ok();
                Err(error).context("cannot start sh")
            }
        }
    }

    /// The child's process id.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Sends `signal` to the child.
    ///
    /// # Errors
    /// When it is no longer there.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        Ok(kill_process(self.pid()?, signal)?)
    }

    fn pid(&self) -> Result<Pid> {
        let pid = i32::try_from(self.child.id()).ok().and_then(Pid::from_raw);
        pid.context("no process id")
    }

    /// SIGSTOP, and waits until the kernel says that the child has stopped. One thread of it takes the signal, when
    /// it is its turn; on a busy machine the others run and answer until then.
    ///
    /// # Errors
    /// When it is no longer there, or does not stop.
    pub fn pause(&self) -> Result<()> {
        self.signal(Signal::STOP)?;
        let pid = self.pid()?;
        let options = WaitIdOptions::STOPPED | WaitIdOptions::NOHANG;
        let stopped = poll(STOP_LIMIT, || {
            let status = waitid(WaitId::Pid(pid), options).transpose()?;
            Some(status.map(|_| ()))
        });
        match stopped {
            Some(stopped) => Ok(stopped?),
            None => bail!("process {} does not stop", self.child.id()),
        }
    }

    /// The exit status, once the child has ended.
    ///
    /// # Errors
    /// I/O errors of the wait.
    pub fn exited(&mut self) -> Result<Option<ExitStatus>> {
        Ok(self.child.try_wait()?)
    }

    /// Waits for the child's end.
    ///
    /// # Errors
    /// When it still runs after `limit`.
    pub fn wait(&mut self, limit: Duration) -> Result<ExitStatus> {
        let status = poll(limit, || self.child.try_wait().ok().flatten());
        match status {
            Some(status) => Ok(status),
            None => bail!("process {} still runs after {limit:?}", self.child.id()),
        }
    }

    /// `kill -9` and wait for the end.
    ///
    /// # Errors
    /// I/O errors of the wait.
    pub fn kill(&mut self) -> Result<ExitStatus> {
        self.child.kill()?;
        Ok(self.child.wait()?)
    }

    /// All that the child has written so far.
    #[must_use]
    pub fn log(&self) -> String {
        std::fs::read(&self.log)
            .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
            .unwrap_or_default()
    }
}

impl Drop for ManagedProcess {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
        self.watchdog.kill().ok();
        self.watchdog.wait().ok();
    }
}

/// Waits until `child` ends by itself.
///
/// # Panics
/// When it still runs after [`PATIENCE`]. It is killed then.
#[track_caller]
pub fn wait_for_exit(child: &mut Child, name: &str) -> ExitStatus {
    let Some(status) = poll(PATIENCE, || child.try_wait().expect("a child")) else {
        child.kill().and_then(|()| child.wait()).expect("a child");
        panic!("not within {PATIENCE:?}: the end of {name}");
    };
    status
}

/// The lines that a child prints, up to the end of `output`.
///
/// # Panics
/// When the next line takes longer than [`PATIENCE`], or cannot be read.
pub fn printed_lines(
    output: impl Read + Send + 'static,
    name: &'static str,
) -> impl Iterator<Item = String> {
    let (sender, lines) = mpsc::channel();
    std::thread::spawn(move || {
        BufReader::new(output)
            .lines()
            .try_for_each(|line| sender.send(line))
    });
    std::iter::from_fn(move || match lines.recv_timeout(PATIENCE) {
        Ok(line) => Some(line.expect("a line of text")),
        Err(RecvTimeoutError::Disconnected) => None,
        Err(RecvTimeoutError::Timeout) => panic!("not within {PATIENCE:?}: a line from {name}"),
    })
}

/// Thousands of connections need more than the usual 1,024.
///
/// # Errors
/// When the limit cannot be changed.
pub fn raise_open_file_limit() -> Result<()> {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    Ok(setrlimit(Resource::Nofile, limit)?)
}

/// Has a process load a library before all others, but after those that it is to preload already.
pub(crate) fn preload(command: &mut Command, library: &Path) {
    let mut variables = command.get_envs();
    let earlier = variables.find_map(|(name, value)| value.filter(|_| name == "LD_PRELOAD"));
    let mut libraries = earlier.unwrap_or_default().to_owned();
    libraries.push(":");
    libraries.push(library);
    command.env("LD_PRELOAD", libraries);
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn a_paused_process_does_nothing_more_until_it_goes_on() {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("log");
        let mut command = Command::new("sh");
        command.args(["-c", "while :; do echo; done"]);
        let process = ManagedProcess::spawn(command, &log, folder.path()).unwrap();
        let written = || std::fs::metadata(&log).unwrap().len();
        for _ in 0..50 {
            process.pause().unwrap();
            let before = written();
            std::thread::sleep(Duration::from_millis(2));
            assert_eq!(written(), before);
            process.signal(Signal::CONT).unwrap();
            eventually(STOP_LIMIT, "it goes on", || {
                (written() > before).then_some(())
            });
        }
    }

    #[test]
    fn a_process_that_has_ended_cannot_be_paused() {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("log");
        let mut process = ManagedProcess::spawn(Command::new("true"), &log, folder.path()).unwrap();
        process.wait(STOP_LIMIT).unwrap();
        process.pause().unwrap_err();
    }
}
