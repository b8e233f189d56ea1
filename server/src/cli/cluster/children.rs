//! The nodes of a cluster as child processes: their output, their end, and how they are stopped.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};

use anyhow::Context as _;
use highwater_host::{fs, java, task};
use tokio::io::{AsyncBufReadExt as _, AsyncRead, BufReader};
use tokio::process::{Child, ChildStdin, Command};
use tokio::sync::mpsc;

use super::output::print_line;
use super::plan::NodePlan;
use crate::cli::log_events::LogEvent;
use crate::cli::ready::STOPPING_LINE;
use crate::cli::secure;
use crate::cli::settings::is_config_variable;

/// What the line that a node prints when it is ready contains.
const READY_MARK: &str = " is ready on ";

/// What happens to a node.
#[derive(Debug)]
pub(super) enum NodeEvent {
    /// It has printed that it is ready.
    Ready { id: u16, line: String },
    /// It has written a line to its log.
    Logged { id: u16, event: LogEvent },
    /// It has begun to stop.
    Stopping { id: u16 },
    /// It has ended, and all that it has printed came before.
    Exited {
        id: u16,
        /// How; the error is that of waiting for it.
        status: std::io::Result<ExitStatus>,
    },
}

impl NodeEvent {
    pub(super) fn id(&self) -> u16 {
        match self {
            Self::Ready { id, .. }
            | Self::Logged { id, .. }
            | Self::Stopping { id }
            | Self::Exited { id, .. } => *id,
        }
    }
}

/// A running node. Closing its stdin stops it, so that none outlives this process, however that ends.
#[derive(Debug)]
pub(super) struct Node {
    pub(super) pid: u32,
    /// Has the pid until this is dropped.
    pid_file: PathBuf,
    stdin: Option<ChildStdin>,
}

impl Node {
    /// Starts a node in a process group of its own (Ctrl-C on the terminal is for us alone), and tells `events` what
    /// becomes of it. `log` is the filter of its log.
    ///
    /// # Errors
    /// When the process cannot be started, or its folder or its pid file cannot be created.
    pub(super) fn start(
        plan: &NodePlan,
        cluster_id: &str,
        log: Option<&str>,
        events: &mpsc::Sender<NodeEvent>,
    ) -> anyhow::Result<Self> {
        fs::create_dir_if_missing(&plan.log_dir)
            .with_context(|| format!("cannot create {}", plan.log_dir.display()))?;
        let program =
            std::env::current_exe().context("cannot find the path of the highwater executable")?;
        let variables = std::env::vars_os().map(|(name, _)| name);
        let mut child = command(program, plan, cluster_id, log, variables)
            .spawn()
            .with_context(|| format!("cannot start {}", plan.name))?;
        let pid = child.id().unwrap_or_default();
        let stdin = child.stdin.take();
        let events = events.clone();
        let id = plan.id;
        task::spawn(async move {
            let status = follow(id, &mut child, &events).await;
            // Nobody listens any more when this process ends.
            let _ = events.send(NodeEvent::Exited { id, status }).await;
        });
        let pid_file = plan.properties_file.with_extension("pid");
        std::fs::write(&pid_file, format!("{pid}\n"))
            .with_context(|| format!("cannot write {}", pid_file.display()))?;
        Ok(Node {
            pid,
            pid_file,
            stdin,
        })
    }

    pub(super) fn stop(&mut self) {
        self.stdin = None;
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_file(&self.pid_file) {
            let file = self.pid_file.display();
            print_line("cluster", &format!("cannot remove {file}: {error}"));
        }
    }
}

/// What starts a node. Of our own `variables` it does not get those that give configuration keys: they would win over
/// its properties file, and have all nodes use one id, the same ports, or a data folder that is none of ours.
fn command(
    program: PathBuf,
    plan: &NodePlan,
    cluster_id: &str,
    log: Option<&str>,
    variables: impl Iterator<Item = OsString>,
) -> Command {
    let mut command = Command::new(program);
    command
        .arg("start")
        .arg(&plan.properties_file)
        .args(["--cluster-id", cluster_id, "--until-stdin-closes"])
        .args(["--both-loopbacks", "--log-events"])
        .args(log.into_iter().flat_map(|filter| ["--log", filter]))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0);
    // What the flags stand for is in the file.
    let is_of_flag = |name: &OsString| secure::VARIABLES.iter().any(|known| name == known);
    let is_for_java = |name: &OsString| java::VARIABLES.iter().any(|known| name == known);
    for name in variables
        .filter(|name| (is_config_variable(name) && !is_for_java(name)) || is_of_flag(name))
    {
        command.env_remove(name);
    }
    command
}

/// Passes on what the node prints until it has ended.
async fn follow(
    id: u16,
    child: &mut Child,
    events: &mpsc::Sender<NodeEvent>,
) -> std::io::Result<ExitStatus> {
    let log = pass_on(child.stderr.take(), events, |line| {
        Some(NodeEvent::Logged {
            id,
            event: LogEvent::read(line),
        })
    });
    // The other lines are the examples of a single broker; ours name all of them.
    let state = pass_on(child.stdout.take(), events, |line| {
        if line == STOPPING_LINE {
            return Some(NodeEvent::Stopping { id });
        }
        line.contains(READY_MARK)
            .then_some(NodeEvent::Ready { id, line })
    });
    let ((), (), status) = tokio::join!(log, state, child.wait());
    status
}

async fn pass_on(
    pipe: Option<impl AsyncRead + Unpin>,
    events: &mpsc::Sender<NodeEvent>,
    event_of: impl Fn(String) -> Option<NodeEvent>,
) {
    let Some(pipe) = pipe else { return };
    let mut lines = BufReader::new(pipe).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        if let Some(event) = event_of(line) {
            // Nobody listens any more when this process ends.
            let _ = events.send(event).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_that_give_keys_are_kept_from_the_nodes() {
        let plan = NodePlan {
            id: 1,
            name: "broker-1".to_owned(),
            is_broker: true,
            is_controller: true,
            address: ([127, 0, 0, 1], 1).into(),
            properties_file: PathBuf::from("/data/broker-1.properties"),
            properties: String::new(),
            log_dir: PathBuf::from("/data/broker-1"),
        };
        let variables = ["KAFKA_LOG_DIRS", "PATH", "KAFKA_NODE_ID", "HIGHWATER_LOG"];
        let variables = variables.into_iter().map(OsString::from);
        let command = command(PathBuf::from("highwater"), &plan, "id", None, variables);
        let changed: Vec<_> = command.as_std().get_envs().collect();
        assert_eq!(
            changed,
            [
                ("KAFKA_LOG_DIRS".as_ref(), None),
                ("KAFKA_NODE_ID".as_ref(), None)
            ]
        );
    }
}
