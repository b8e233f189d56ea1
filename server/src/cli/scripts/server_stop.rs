//! `kafka-server-stop.sh`: signals nodes and waits for their end. Kafka's does not wait, but no start of a JVM
//! comes early enough to find the directories still locked.

use std::io::Write;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use clap::{Args, ValueEnum};
use rustix::io::Errno;
use rustix::process::{Signal, kill_process};

use super::pid_file::{Node, PidDir};

const MAX_WAIT: Duration = Duration::from_secs(30);
/// No portable call waits for a process that is not a child.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Debug, Args)]
#[command(after_help = "The environment variable SIGNAL sets the signal to send [default: TERM].")]
pub(crate) struct ServerStopArguments {
    /// Stop only the node with this node.id
    #[arg(long, value_name = "ID")]
    node_id: Option<i32>,

    /// Stop only the nodes with exactly these process.roles
    #[arg(long, value_name = "ROLE,...", value_delimiter = ',')]
    process_role: Vec<Role>,

    /// Many unit files pass the properties file, which Kafka's script does not look at either.
    #[arg(hide = true)]
    _operands: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Role {
    Broker,
    Controller,
}

impl ServerStopArguments {
    fn selects(&self, node: &Node) -> bool {
        let has = |role| self.process_role.contains(&role);
        match self.node_id {
            Some(id) => id == node.id,
            None if self.process_role.is_empty() => true,
            None => {
                has(Role::Broker) == node.is_broker && has(Role::Controller) == node.is_controller
            }
        }
    }
}

pub(super) fn run(
    arguments: &ServerStopArguments,
    out: &mut dyn Write,
) -> anyhow::Result<ExitCode> {
    let name = std::env::var_os("SIGNAL").unwrap_or_default();
    let name = name.to_string_lossy();
    let signal = signal(&name).with_context(|| {
        format!("SIGNAL={name}: TERM, INT, HUP, QUIT, KILL, STOP, CONT or a number is expected")
    })?;
    if arguments.node_id.is_some() && !arguments.process_role.is_empty() {
        writeln!(
            out,
            "When both node-id and process-role are provided, the value for node-id will take precedence"
        )?;
    }
    let dir = PidDir::open()?;
    let mut running = dir.running()?;
    if running.is_empty() {
        writeln!(out, "No kafka server to stop")?;
        return Ok(ExitCode::FAILURE);
    }
    running.retain(|(_, node)| arguments.selects(node));
    for (pid, node) in &running {
        match kill_process(*pid, signal) {
            // It has just stopped.
            Err(Errno::SRCH) => {}
            sent => sent.with_context(|| format!("cannot signal node {}", node.id))?,
        }
    }
    if [Signal::TERM, Signal::INT, Signal::KILL].contains(&signal) {
        let deadline = Instant::now() + MAX_WAIT;
        while !running.is_empty() && Instant::now() < deadline {
            std::thread::sleep(CHECK_INTERVAL);
            let left = dir.running()?;
            running.retain(|(pid, _)| left.iter().any(|(other, _)| other == pid));
        }
        for (_, node) in running {
            writeln!(out, "Node {} is still stopping", node.id)?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn signal(name: &str) -> Option<Signal> {
    let name = name.to_ascii_uppercase();
    Some(match name.strip_prefix("SIG").unwrap_or(&name) {
        "" | "TERM" => Signal::TERM,
        "INT" => Signal::INT,
        "HUP" => Signal::HUP,
        "QUIT" => Signal::QUIT,
        "KILL" => Signal::KILL,
        "STOP" => Signal::STOP,
        "CONT" => Signal::CONT,
        number => Signal::from_named_raw(number.parse().ok()?)?,
    })
}
