//! Commands for the binary, and the ports and terminals that they need.

use std::net::SocketAddr;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Output};

use highwater_host::held_port::HeldPort;
use test_kit::wait::{PATIENCE, eventually, until_ok};

use super::child::{RunToEnd as _, program};

/// A command for the binary without any of the variables that it reads.
pub(crate) fn highwater(arguments: &[&str]) -> Command {
    let mut command = program(env!("CARGO_BIN_EXE_highwater"));
    command.args(arguments);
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
    highwater(arguments).run_to_end()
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

/// Reserves so many ports in a row, as `highwater cluster` takes them. Also returns the first one's address.
pub(crate) fn reserve_ports(count: u16) -> (Vec<HeldPort>, SocketAddr) {
    let ports: Vec<_> = eventually(PATIENCE, "free ports in a row", || {
        // At a distance from the free one: macOS gives out ports in order, and holding one takes the next.
        let free = reserve_port().1.port();
        let take = |step| HeldPort::take_unused(free.checked_add(100 + step)?).ok();
        (0..count).map(take).collect()
    });
    let address = ports[0].address();
    (ports, address)
}

/// Waits until what `attempt` prints has all these words.
#[track_caller]
pub(crate) fn until_printed(attempt: impl Fn() -> Result<String, String>, expected: &[&str]) {
    until_ok(&format!("{expected:?} is printed"), || {
        let printed = attempt()?;
        let has_all = expected.iter().all(|words| printed.contains(words));
        has_all.then_some(()).ok_or(printed)
    });
}
