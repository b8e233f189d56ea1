//! A child process: a node, a tool or a shell. Every wait for it has a deadline.

#![allow(dead_code, reason = "each test program uses a part of it")]

use std::ffi::OsStr;
use std::io::{self, BufRead as _, BufReader, Read as _};
use std::process::{Child, ChildStdin, ChildStdout, Command, ExitStatus, Output, Stdio};
use std::sync::Arc;
use std::thread::JoinHandle;

use parking_lot::Mutex;
use rustix::process::{Pid, Signal, kill_process};
use test_kit::wait::{PATIENCE, eventually, finish, until};

/// A command without input, whose output the test reads.
pub(crate) fn program(name: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(name);
    command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    command
}

pub(crate) trait RunToEnd {
    /// [`Command::output`] with a deadline, for a command that [`program`] has made.
    fn run_to_end(&mut self) -> Output;
}

impl RunToEnd for Command {
    fn run_to_end(&mut self) -> Output {
        Running::spawn(self).output()
    }
}

/// A process that is killed when this is dropped. If its test fails, its log is printed.
pub(crate) struct Running {
    child: Child,
    command_line: String,
    /// Read only on demand, so that a test can hold up the process with a full pipe.
    stdout: Option<BufReader<ChildStdout>>,
    stderr: Arc<Mutex<Vec<u8>>>,
    stderr_reader: Option<JoinHandle<()>>,
    /// The first line that a node has printed, once it is ready.
    pub(crate) ready_line: String,
}

impl Running {
    /// Starts a command that [`program`] has made, and waits for nothing.
    pub(crate) fn spawn(command: &mut Command) -> Self {
        let command_line = format!("{command:?}");
        let mut child = command.spawn().expect(&command_line);
        let stderr = Arc::new(Mutex::new(Vec::new()));
        let stderr_reader = child.stderr.take().map(|pipe| {
            let stderr = Arc::clone(&stderr);
            std::thread::spawn(move || {
                let (mut pipe, mut line) = (BufReader::new(pipe), Vec::new());
                while pipe.read_until(b'\n', &mut line).expect("stderr is read") > 0 {
                    stderr.lock().append(&mut line);
                }
            })
        });
        Running {
            stdout: child.stdout.take().map(BufReader::new),
            child,
            command_line,
            stderr,
            stderr_reader,
            ready_line: String::new(),
        }
    }

    /// Starts a node and waits until it says that it is ready.
    pub(crate) fn start(command: Command) -> Self {
        Self::start_all([command]).remove(0)
    }

    /// Starts nodes of which none may be ready before the others run, and waits until all are.
    pub(crate) fn start_all(commands: impl IntoIterator<Item = Command>) -> Vec<Self> {
        let spawn = |mut command| Self::spawn(&mut command);
        let mut nodes = Vec::from_iter(commands.into_iter().map(spawn));
        for node in &mut nodes {
            node.ready_line = node.line();
            if !node.ready_line.contains(" is ready on ") {
                let (status, _) = node.wait();
                panic!("not ready, {status}: {}", node.command_line);
            }
        }
        nodes
    }

    /// Process id.
    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// The address after `scheme` in its ready line.
    pub(crate) fn address(&self, scheme: &str) -> String {
        let (_, rest) = self
            .ready_line
            .split_once(scheme)
            .expect("the scheme is named");
        rest.chars()
            .take_while(|character| !" ,/\n".contains(*character))
            .collect()
    }

    /// The next line on stdout with its line break, or nothing at the end.
    pub(crate) fn line(&mut self) -> String {
        let line = self.read("a line on stdout", |pipe, bytes| {
            pipe.read_until(b'\n', bytes)
        });
        String::from_utf8(line).expect("stdout is text")
    }

    /// The further lines on stdout, each with its line break.
    pub(crate) fn lines(&mut self) -> impl Iterator<Item = String> {
        std::iter::repeat_with(|| self.line()).take_while(|line| !line.is_empty())
    }

    fn read(
        &mut self,
        what: &str,
        read: fn(&mut BufReader<ChildStdout>, &mut Vec<u8>) -> io::Result<usize>,
    ) -> Vec<u8> {
        let Some(mut pipe) = self.stdout.take() else {
            return Vec::new();
        };
        let (pipe, bytes) = finish(what, move || {
            let mut bytes = Vec::new();
            read(&mut pipe, &mut bytes).expect("stdout is read");
            (pipe, bytes)
        });
        self.stdout = Some(pipe);
        bytes
    }

    /// What it has written on stderr so far.
    pub(crate) fn log(&self) -> String {
        String::from_utf8_lossy(&self.stderr.lock()).into_owned()
    }

    #[track_caller]
    pub(crate) fn until_logged(&self, text: &str) {
        until(&format!("the log has {text:?}"), || {
            self.log().contains(text)
        });
    }

    /// Sends a signal by its name.
    pub(crate) fn signal(&self, name: &str) {
        let signal = match name {
            "CONT" => Signal::CONT,
            "HUP" => Signal::HUP,
            "INT" => Signal::INT,
            "KILL" => Signal::KILL,
            "STOP" => Signal::STOP,
            "TERM" => Signal::TERM,
            _ => panic!("no signal {name}"),
        };
        kill_process(Pid::from_child(&self.child), signal).expect("sent");
    }

    /// Whether it has ended.
    pub(crate) fn has_ended(&mut self) -> bool {
        self.child.try_wait().expect("a child").is_some()
    }

    /// Its stdin, where that is a pipe. Dropping that closes it.
    pub(crate) fn take_stdin(&mut self) -> ChildStdin {
        self.child.stdin.take().expect("piped")
    }

    /// Stops it in order.
    pub(crate) fn stop(mut self) {
        self.signal("TERM");
        assert_eq!(self.wait().0.code(), Some(0));
    }

    /// Waits for its end; gives the status and the log.
    pub(crate) fn wait(&mut self) -> (ExitStatus, String) {
        if let Some(reader) = self.stderr_reader.take() {
            finish("the end of stderr", || reader.join()).expect("read");
        }
        let status = eventually(PATIENCE, "the process ends", || {
            self.child.try_wait().expect("a child")
        });
        (status, self.log())
    }

    /// Waits for its end; gives the status, the unread rest of stdout, and all of stderr.
    pub(crate) fn output(&mut self) -> Output {
        let stdout = self.read("the end of stdout", BufReader::read_to_end);
        let (status, _) = self.wait();
        let stderr = self.stderr.lock().clone();
        Output {
            status,
            stdout,
            stderr,
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let ended = self.child.kill().and_then(|()| self.child.wait());
        if std::thread::panicking() {
            eprintln!("stderr of {}:\n{}", self.command_line, self.log());
        } else {
            ended.expect("killed");
        }
    }
}

/// Lets a test change a limit of its process, or count its descriptors. Returns `true` in a process that runs no
/// other test. Otherwise it runs the calling test in such a process, checks that it has passed, and returns `false`.
pub(crate) fn is_alone_in_its_process() -> bool {
    const IS_ALONE: &str = "HIGHWATER_TEST_IS_ALONE";
    if std::env::var_os(IS_ALONE).is_some() {
        return true;
    }
    // The test harness names each thread after its test.
    let thread = std::thread::current();
    let output = program(std::env::current_exe().unwrap())
        .args(["--exact", thread.name().unwrap()])
        .env(IS_ALONE, "1")
        .run_to_end();
    let printed = String::from_utf8(output.stdout).unwrap();
    assert!(printed.contains("ok. 1 passed"), "{printed}");
    false
}
