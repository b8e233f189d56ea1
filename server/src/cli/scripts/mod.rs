//! Kafka's scripts that work on a node of this machine, and the names of all scripts. Those that are clients are in
//! [`highwater_tools`].

mod pid_file;
mod server_start;
mod server_stop;
mod storage;

use std::ffi::{OsStr, OsString};
use std::io;
use std::path::Path;
use std::process::ExitCode;

use clap::Subcommand;
use highwater_tools as tools;

use super::settings::SettingsArguments;

#[derive(Debug, Subcommand)]
pub(super) enum NodeScript {
    /// Format and inspect data directories
    #[command(display_order = 220, version, subcommand)]
    Storage(storage::StorageCommand),
    /// Start a node that server-stop can stop; with -daemon it runs in the background
    #[command(display_order = 221, version, arg_required_else_help = true)]
    ServerStart(server_start::ServerStartArguments),
    /// Stop the nodes that server-start has started
    #[command(display_order = 222, version)]
    ServerStop(server_stop::ServerStopArguments),
}

impl NodeScript {
    /// `called_as` is the script's path unless it runs as a subcommand; `start` runs a node until it stops.
    pub(super) fn run(
        self,
        called_as: Option<&Path>,
        start: impl FnOnce(SettingsArguments, fn() -> anyhow::Result<()>) -> ExitCode,
    ) -> anyhow::Result<ExitCode> {
        match self {
            Self::Storage(command) => storage::run(command, &mut io::stdout()),
            Self::ServerStart(arguments) => server_start::run(&arguments, called_as, start),
            Self::ServerStop(arguments) => server_stop::run(&arguments, &mut io::stdout()),
        }
    }
}

/// Whether a subcommand is one of Kafka's scripts.
pub(super) fn is_script(command: &OsStr) -> bool {
    tools::is_tool(command) || command.to_str().is_some_and(NodeScript::has_subcommand)
}

pub(super) fn names() -> impl Iterator<Item = String> {
    let own = NodeScript::augment_subcommands(clap::Command::new("scripts"));
    let own: Vec<_> = own
        .get_subcommands()
        .map(|script| format!("kafka-{}.sh", script.get_name()))
        .collect();
    tools::scripts().chain(own)
}

/// The subcommand that a program of this name stands for, with or without `.sh`.
pub(super) fn named_by_program(program: &OsStr) -> Option<OsString> {
    let name = Path::new(program).file_name()?.to_str()?;
    let name = name.strip_prefix("kafka-")?;
    let name = name.strip_suffix(".sh").unwrap_or(name);
    if NodeScript::has_subcommand(name) {
        Some(name.into())
    } else {
        tools::named_by_program(program)
    }
}
