//! A user's command with all the processes that it starts, none of which outlives the drill.

use std::collections::VecDeque;
use std::io::{self, Read as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::{self, JoinHandle};

use parking_lot::Mutex;
use rustix::process::{Pid, Signal, getpgid, kill_process, kill_process_group};

/// Leads the process group, and kills it when the drill's end of the pipe closes, even if the drill was killed.
const GUARD: &str = "trap '' TERM; read -r _; kill -s KILL 0";
/// The environment variable by which processes that have left the group are found.
const MARK: &str = "HIGHWATER_DRILL_PROCESS";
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

/// Dropping it kills all its processes.
pub(crate) struct Process {
    guard: Child,
    child: Child,
    mark: String,
    /// Ends when no process has the output open any more.
    reader: JoinHandle<()>,
}

impl Process {
    pub(crate) fn start(mut command: Command, tail: &Tail) -> io::Result<Self> {
        static STARTED: AtomicU64 = AtomicU64::new(0);
        let number = STARTED.fetch_add(1, Ordering::Relaxed);
        let mark = format!("{}-{number}", std::process::id());
        let (mut output, writer) = io::pipe()?;
        command.stdout(writer.try_clone()?).stderr(writer);
        let tail = tail.clone();
        let reader = thread::Builder::new().spawn(move || {
            let mut buffer = [0; 4096];
            while let Ok(count @ 1..) = output.read(&mut buffer) {
                tail.add(&buffer[..count]);
            }
        })?;
        let mut guard = Command::new("/bin/sh")
            .args(["-c", GUARD])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()?;
        // Stdin stays open, because some applications run until it ends.
        let started = command
            .env(MARK, &mark)
            .stdin(Stdio::piped())
            .process_group(guard.id().cast_signed())
            .spawn();
        match started {
            Ok(child) => Ok(Self {
                guard,
                child,
                mark,
                reader,
            }),
            Err(error) => guard.wait().and(Err(error)),
        }
    }

    /// How the command itself has ended, if it has.
    pub(crate) fn status(&mut self) -> io::Result<Option<ExitStatus>> {
        self.child.try_wait()
    }

    /// Whether the command's children have ended too. A shell dies of SIGTERM while its child still shuts down.
    pub(crate) fn is_silent(&self) -> bool {
        self.reader.is_finished()
    }

    /// Sends `signal` once to each process. Those that have already ended make `kill` fail, which does no harm.
    pub(crate) fn signal(&self, signal: Signal) {
        let group = Pid::from_child(&self.guard);
        let strays = self.marked().into_iter();
        let strays = Vec::from_iter(strays.filter(|pid| getpgid(Some(*pid)) != Ok(group)));
        let _ = kill_process_group(group, signal);
        for pid in strays {
            let _ = kill_process(pid, signal);
        }
    }

    /// The live processes that have inherited the mark. Empty on a system without `/proc`.
    fn marked(&self) -> Vec<Pid> {
        let wanted = format!("{MARK}={}", self.mark);
        let marked = |entry: std::fs::DirEntry| {
            let pid = Pid::from_raw(entry.file_name().to_str()?.parse().ok()?)?;
            let environment = std::fs::read(entry.path().join("environ")).ok()?;
            let mut variables = environment.split(|byte| *byte == 0);
            variables.any(|it| it == wanted.as_bytes()).then_some(pid)
        };
        let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
        entries.filter_map(marked).collect()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.signal(Signal::KILL);
        // The command may have left the group, where there is no `/proc` to find it.
        let _ = self.child.kill();
        let _ = self.child.wait();
        let _ = self.guard.wait();
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn until(is_so: impl Fn() -> bool) {
        let is_reached = (0..6000).any(|_| {
            thread::sleep(Duration::from_millis(10));
            is_so()
        });
        assert!(is_reached);
    }

    #[test]
    fn a_signal_reaches_the_children_of_a_shell() {
        let (tail, mut command) = (Tail::default(), Command::new("sh"));
        let stray = if cfg!(target_os = "linux") {
            "setsid"
        } else {
            ""
        };
        let script = format!("sleep 600 & {stray} sh -c 'echo started; exec sleep 600' & wait");
        command.args(["-c", &script]);
        let process = Process::start(command, &tail).unwrap();
        until(|| tail.lines() == ["started"]);
        assert!(!process.is_silent());
        process.signal(Signal::KILL);
        until(|| process.is_silent());
    }

    #[test]
    fn the_tail_keeps_the_last_lines() {
        let tail = Tail::default();
        (0..5000).for_each(|number| tail.add(format!("line {number}\n\n").as_bytes()));
        let expected = Vec::from_iter((4990..5000).map(|number| format!("line {number}")));
        assert_eq!(tail.lines(), expected);
    }
}
