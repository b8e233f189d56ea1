//! The process that the drill puts above each of the user's commands, as a container has an init process.
//!
//! The guard passes SIGTERM on to the command alone, as an orchestrator does, because a launcher may pass it on too. Once
//! the command has ended, each process that has lost its parent gets the signal.
//!
//! The guard kills all processes when the command exits by itself, and when its own stdin closes, which also happens if
//! the drill is killed. On Linux it adopts orphans, so every process stays its descendant, whatever its session or
//! environment. Elsewhere it reaches only the command's process group.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io;
use std::os::fd::AsFd as _;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result};
use rustix::process::{
    Pid, Signal, WaitOptions, getpgid, getpid, kill_process, kill_process_group,
    test_kill_process_group, wait,
};
use tokio::io::AsyncReadExt as _;
use tokio::net::unix::pipe;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::sleep;

/// Leads the command's process group, and kills it if the guard itself is killed. The guard stays outside of that
/// group, because scripts signal their own group with `kill 0`.
const LEADER: &str = "read -r _; kill -s KILL 0";
const INTERVAL: Duration = Duration::from_millis(20);
/// Ends the attempts to kill a process that does not die, such as one of another user.
const KILL_ROUNDS: usize = 250;

/// Follows the status in a guard's report if SIGKILL has met a client that had not been sent SIGTERM.
pub(crate) const UNSIGNALLED: &str = " unsignalled";

/// Runs the command `words` with its output on stderr. Once all its processes have ended, returns the report for the
/// drill, which begins with the command's raw wait status.
pub async fn guard(words: &[OsString]) -> Result<String> {
    let mut terminations = signal(SignalKind::terminate())?;
    let mut drill = pipe::Receiver::from_owned_fd(io::stdin().as_fd().try_clone_to_owned()?)?;
    let has_orphans = adopt_orphans();
    let mut family = Family::start(words)?;
    let mut is_terminating = false;
    // A shell dies of SIGTERM while its child still shuts down.
    while family.reap() && (family.status.is_none() || is_terminating) {
        if is_terminating {
            family.terminate(has_orphans);
        }
        tokio::select! {
            _ = terminations.recv() => is_terminating = true,
            _ = drill.read_u8() => break,
            () = sleep(INTERVAL) => {}
        }
    }
    family.freeze();
    let has_unsignalled = is_terminating && family.has_unsignalled_client();
    for _ in 0..KILL_ROUNDS {
        if !family.reap() {
            break;
        }
        family.signal(Signal::KILL);
        sleep(INTERVAL).await;
    }
    let status = family.status.context("the command cannot be killed")?;
    let remark = if has_unsignalled { UNSIGNALLED } else { "" };
    Ok(format!("{status}{remark}"))
}

/// Returns whether orphans become children of this process, and can be listed. Some emulators refuse that.
fn adopt_orphans() -> bool {
    #[cfg(target_os = "linux")]
    if rustix::process::set_child_subreaper(Some(getpid())).is_ok() {
        return std::path::Path::new("/proc/self/stat").exists();
    }
    false
}

/// A command and all the processes that it starts.
struct Family {
    /// Keeps the leader's stdin open.
    leader: Child,
    /// The leader's process group, until it is empty and its id may go to a stranger.
    group: Option<Pid>,
    command: Child,
    /// The command's raw wait status, once it has ended.
    status: Option<i32>,
    /// The processes that have been sent SIGTERM.
    terminated: Vec<Pid>,
}

impl Family {
    fn start(words: &[OsString]) -> Result<Self> {
        let (program, arguments) = words.split_first().context("no command is given")?;
        let leader = Command::new("/bin/sh")
            .args(["-c", LEADER])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .process_group(0)
            .spawn()?;
        // Stdin stays open, because some applications run until it ends.
        let command = Command::new(program)
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(io::stderr())
            .process_group(leader.id().cast_signed())
            .spawn();
        Ok(Self {
            group: Some(Pid::from_child(&leader)),
            leader,
            command: command.with_context(|| format!("cannot start {}", program.display()))?,
            status: None,
            terminated: Vec::new(),
        })
    }

    /// Collects the processes that have ended, and returns whether any is left.
    fn reap(&mut self) -> bool {
        let has_children = loop {
            match wait(WaitOptions::NOHANG) {
                Ok(Some((pid, status))) if pid == Pid::from_child(&self.command) => {
                    self.status = Some(status.as_raw());
                }
                Ok(Some(_)) => {}
                Ok(None) => break true,
                Err(_) => break false,
            }
        };
        self.group
            .take_if(|it| test_kill_process_group(*it).is_err());
        has_children || self.group.is_some()
    }

    /// Sends SIGTERM to the processes whose turn it is, unless they have had it.
    fn terminate(&mut self, has_orphans: bool) {
        let leader = Pid::from_child(&self.leader);
        if self.status.is_none() {
            self.terminate_once(Pid::from_child(&self.command));
        } else if has_orphans {
            for (pid, parent) in processes() {
                if parent == getpid() {
                    self.terminate_once(pid);
                }
            }
        } else if !self.terminated.contains(&leader) {
            self.terminated.push(leader);
            self.signal(Signal::TERM);
        }
    }

    fn terminate_once(&mut self, pid: Pid) {
        if !self.terminated.contains(&pid) {
            self.terminated.push(pid);
            // This fails only for a process of another user.
            let _ = kill_process(pid, Signal::TERM);
        }
    }

    /// Whether a process that may be the application has had no SIGTERM from the guard. One without a TCP connection,
    /// such as the `sleep` of a slow shutdown or an application that has closed its clients, does not count.
    fn has_unsignalled_client(&self) -> bool {
        let is_unsignalled = |pid: &Pid| !self.terminated.contains(pid);
        descendants()
            .into_iter()
            .filter(is_unsignalled)
            .any(has_connection)
    }

    /// Keeps the command from finishing its work in the milliseconds that it takes to find all processes.
    fn freeze(&self) {
        if let Some(group) = self.group {
            let _ = kill_process_group(group, Signal::STOP);
        }
    }

    /// Sends `signal` once to each process. Those that have already ended make `kill` fail, which does no harm.
    fn signal(&self, signal: Signal) {
        let mut strays = descendants();
        // Without `/proc`, the command is not among them.
        let command = Pid::from_child(&self.command);
        strays.extend((self.status.is_none() && !strays.contains(&command)).then_some(command));
        if let Some(group) = self.group {
            strays.retain(|pid| getpgid(Some(*pid)) != Ok(group));
            let _ = kill_process_group(group, signal);
        }
        for pid in strays {
            let _ = kill_process(pid, signal);
        }
    }
}

/// Each process with its parent. Empty on a system without `/proc`.
fn processes() -> Vec<(Pid, Pid)> {
    let with_parent = |entry: std::fs::DirEntry| {
        let pid = Pid::from_raw(entry.file_name().to_str()?.parse().ok()?)?;
        let stat = std::fs::read(entry.path().join("stat")).ok()?;
        Some((pid, parent(&String::from_utf8_lossy(&stat))?))
    };
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(with_parent).collect()
}

fn descendants() -> Vec<Pid> {
    let mut others = processes();
    let mut found = vec![getpid()];
    while let Some(index) = others.iter().position(|(_, parent)| found.contains(parent)) {
        found.push(others.swap_remove(index).0);
    }
    found.split_off(1)
}

fn has_connection(pid: Pid) -> bool {
    const INODE_COLUMN: usize = 9;
    let folder = format!("/proc/{}", pid.as_raw_nonzero());
    let tables = ["tcp", "tcp6"]
        .map(|name| std::fs::read_to_string(format!("{folder}/net/{name}")).unwrap_or_default());
    let inodes = (tables.iter().flat_map(|table| table.lines()))
        .filter_map(|row| row.split_whitespace().nth(INODE_COLUMN));
    let sockets =
        BTreeSet::from_iter(inodes.map(|inode| PathBuf::from(format!("socket:[{inode}]"))));
    let mut files = std::fs::read_dir(format!("{folder}/fd"))
        .into_iter()
        .flatten()
        .flatten();
    files.any(|file| std::fs::read_link(file.path()).is_ok_and(|target| sockets.contains(&target)))
}

/// Reads `PID (NAME) STATE PARENT …`, where the name can have any characters.
fn parent(stat: &str) -> Option<Pid> {
    let (_, fields) = stat.rsplit_once(") ")?;
    Pid::from_raw(fields.split(' ').nth(1)?.parse().ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(target_os = "linux")]
    #[test]
    fn an_empty_group_is_forgotten_while_the_command_still_runs() {
        let _alone = crate::child::tests::CHILDREN.blocking_lock();
        let mut family = Family::start(&["setsid", "cat"].map(OsString::from)).unwrap();
        let (group, command) = (family.group.unwrap(), Pid::from_child(&family.command));
        while getpgid(Some(command)) == Ok(group) {
            std::thread::sleep(INTERVAL);
        }
        kill_process_group(group, Signal::KILL).unwrap();
        while family.reap() && test_kill_process_group(group).is_ok() {
            std::thread::sleep(INTERVAL);
        }
        assert!(family.reap() && family.group.is_none());
        family.signal(Signal::KILL);
        while family.reap() {
            std::thread::sleep(INTERVAL);
        }
        assert_eq!(family.status, Some(Signal::KILL.as_raw()));
    }

    #[test]
    fn a_name_cannot_hide_the_parent() {
        assert_eq!(parent("7 (a) S 1 (b) R 42 7 7 0"), Pid::from_raw(42));
        assert_eq!(parent("1 (init) S 0 1 1 0"), None);
    }
}
