//! Running the binary.

use std::io::{BufRead as _, BufReader, Read as _};
use std::net::SocketAddr;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, ChildStdout, Command, ExitStatus, Output, Stdio};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use highwater_host::held_port::HeldPort;
use rustix::process::{Pid, Signal, kill_process};

/// A command for the binary without any of the variables that it reads.
pub(crate) fn highwater(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_highwater"));
    command.args(arguments).stdin(Stdio::null());
    // The tests may themselves run in the background or under nohup, and the binary would inherit that.
    for signal in [libc::SIGINT, libc::SIGHUP] {
        start_with(&mut command, signal, libc::SIG_DFL);
    }
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy().into_owned();
        let is_own = text.starts_with("HIGHWATER_") && text != "HIGHWATER_PORTABLE";
        if text.starts_with("KAFKA_") || is_own || text == "CLUSTER_ID" {
            command.env_remove(name);
        }
    }
    command
}

/// Has the process begin with this action for a signal: `SIG_DFL` or `SIG_IGN`.
#[expect(unsafe_code)]
pub(crate) fn start_with(command: &mut Command, signal: libc::c_int, action: libc::sighandler_t) {
    // SAFETY: `signal` may be called between fork and exec, and neither action runs any code.
    unsafe {
        command.pre_exec(move || {
            libc::signal(signal, action);
            Ok(())
        });
    }
}

/// A pseudo-terminal: the user's side, and the program's side.
#[cfg(target_os = "linux")]
#[expect(unsafe_code)]
pub(crate) fn open_terminal() -> [std::fs::File; 2] {
    use std::os::fd::FromRawFd as _;
    use std::ptr::{null, null_mut};

    let (mut master, mut slave) = (0, 0);
    // SAFETY: the call writes two new descriptors, which nothing else owns.
    unsafe {
        assert_eq!(
            libc::openpty(&mut master, &mut slave, null_mut(), null(), null()),
            0
        );
        [master, slave].map(|descriptor| std::fs::File::from_raw_fd(descriptor))
    }
}

/// Runs the binary to its end.
pub(crate) fn run(arguments: &[&str]) -> Output {
    highwater(arguments).output().expect("the binary runs")
}

/// Runs a tool with arguments that have no blanks; its output, or all that it wrote if it fails.
pub(crate) fn tool(server: &str, line: &str) -> Result<String, String> {
    printed(&format!("{line} --bootstrap-server {server}"))
}

/// The output of a command whose arguments have no blanks, or all that it wrote if it fails.
pub(crate) fn printed(line: &str) -> Result<String, String> {
    let output = run(&Vec::from_iter(line.split(' ')));
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    if output.status.success() {
        Ok(stdout)
    } else {
        Err(stdout + &stderr(&output))
    }
}

/// What it wrote on stderr, after the log lines that name the release and the build.
pub(crate) fn stderr(output: &Output) -> String {
    let text = String::from_utf8_lossy(&output.stderr);
    let mut rest = &*text;
    for words in ["starting Highwater", "this build is not optimised"] {
        rest = match rest.split_once('\n') {
            Some((first, later)) if first.contains(words) => later,
            _ => rest,
        };
    }
    rest.to_owned()
}

/// A port that only a listener that names it can take while it is held.
pub(crate) fn reserve_port() -> (HeldPort, SocketAddr) {
    let port = HeldPort::take(0).expect("a port");
    let address = port.address();
    (port, address)
}

/// Sends a signal by its name.
pub(crate) fn signal(child: &Child, name: &str) {
    let signal = match name {
        "CONT" => Signal::CONT,
        "HUP" => Signal::HUP,
        "INT" => Signal::INT,
        "KILL" => Signal::KILL,
        "STOP" => Signal::STOP,
        "TERM" => Signal::TERM,
        _ => panic!("no signal {name}"),
    };
    kill_process(Pid::from_child(child), signal).expect("sent");
}

/// A broker that is ready; it is killed if the test ends before it does.
pub(crate) struct Running {
    child: Child,
    stdout: BufReader<ChildStdout>,
    stderr: Option<JoinHandle<String>>,
    /// The first line that it printed.
    pub(crate) ready_line: String,
}

impl Running {
    /// Starts the broker on free ports of 127.0.0.1 and waits until it says that it is ready.
    pub(crate) fn start(mut command: Command) -> Self {
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("the binary starts");
        let mut stdout = BufReader::new(child.stdout.take().expect("piped"));
        let mut errors = child.stderr.take().expect("piped");
        let stderr = std::thread::spawn(move || {
            let mut text = String::new();
            let _ = errors.read_to_string(&mut text);
            text
        });
        let mut ready_line = String::new();
        stdout.read_line(&mut ready_line).expect("stdout is text");
        let mut running = Running {
            child,
            stdout,
            stderr: Some(stderr),
            ready_line,
        };
        if !running.ready_line.contains(" is ready on ") {
            let (status, log) = running.wait();
            panic!("not ready, {status}: {log}");
        }
        running
    }

    /// Process id.
    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// The address after `scheme` in what it printed so far.
    pub(crate) fn address(&self, scheme: &str) -> String {
        let rest = self
            .ready_line
            .split_once(scheme)
            .expect("the scheme is named")
            .1;
        rest.chars()
            .take_while(|character| !" ,/\n".contains(*character))
            .collect()
    }

    /// The next line on stdout.
    pub(crate) fn line(&mut self) -> String {
        let mut line = String::new();
        self.stdout.read_line(&mut line).expect("stdout is text");
        line
    }

    /// Sends a signal by its name.
    pub(crate) fn signal(&self, name: &str) {
        signal(&self.child, name);
    }

    /// Whether it has ended.
    pub(crate) fn has_ended(&mut self) -> bool {
        self.child.try_wait().expect("a child").is_some()
    }

    /// Ends its stdin, where that is a pipe.
    pub(crate) fn close_stdin(&mut self) {
        drop(self.child.stdin.take().expect("piped"));
    }

    /// Stops it in order.
    pub(crate) fn stop(mut self) {
        self.signal("TERM");
        let (status, log) = self.wait();
        assert_eq!(status.code(), Some(0), "{log}");
    }

    /// Waits for its end; gives the status and the log.
    pub(crate) fn wait(&mut self) -> (ExitStatus, String) {
        let status = self.child.wait().expect("waited for");
        let log = self
            .stderr
            .take()
            .map(|reader| reader.join().expect("read"));
        (status, log.unwrap_or_default())
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // Ended already in most tests.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[track_caller]
pub(super) fn until(is_done: impl Fn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !is_done() {
        assert!(Instant::now() < deadline, "waited in vain");
        std::thread::sleep(Duration::from_millis(50));
    }
}
