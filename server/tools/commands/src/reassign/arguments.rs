//! The options of `reassign-partitions` and their validation.

use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::Args;
use highwater_tool_basics::cluster_options::EitherBootstrap;
use highwater_tool_basics::options::{Given, only_action};

const DIRECTORY_THROTTLE: &str = "replica-alter-log-dirs-throttle";

/// Options of the tool.
#[derive(Debug, Args)]
pub struct ReassignPartitionsArguments {
    #[command(flatten)]
    given: Given,

    #[command(flatten)]
    pub(super) bootstrap: EitherBootstrap,

    /// Client properties file, for example with TLS and SASL settings
    #[arg(long, value_name = "FILE")]
    pub(super) command_config: Option<PathBuf>,

    /// Print a proposed replica assignment without changing anything
    #[arg(long, help_heading = "Action")]
    pub(super) generate: bool,

    /// Start the reassignment in --reassignment-json-file
    #[arg(long, help_heading = "Action")]
    pub(super) execute: bool,

    /// Check the progress of the reassignment in --reassignment-json-file, and remove the throttles once it is complete
    #[arg(long, help_heading = "Action")]
    pub(super) verify: bool,

    /// Cancel the reassignment in --reassignment-json-file
    #[arg(long, help_heading = "Action")]
    pub(super) cancel: bool,

    /// List all reassignments in progress
    #[arg(long, help_heading = "Action")]
    pub(super) list: bool,

    /// JSON file with the new replicas; log_dirs, one for each replica, is a directory or "any" and may be left out:
    /// {"partitions": [{"topic": "foo", "partition": 1, "replicas": [1,2,3], "log_dirs": ["any","any","any"]}], "version": 1}
    #[arg(long, value_name = "FILE")]
    pub(super) reassignment_json_file: Option<PathBuf>,

    /// With --generate: JSON file with the topics: {"topics": [{"topic": "foo"}], "version": 1}
    #[arg(long, value_name = "FILE")]
    pub(super) topics_to_move_json_file: Option<PathBuf>,

    /// With --generate: the brokers to assign the replicas to
    #[arg(long, value_name = "ID,...")]
    pub(super) broker_list: Option<String>,

    /// With --generate: do not spread replicas over racks
    #[arg(long)]
    pub(super) disable_rack_aware: bool,

    /// With --execute: maximum bytes per second between brokers
    #[arg(long, value_name = "BYTES", default_value_t = -1, hide_default_value = true)]
    pub(super) throttle: i64,

    /// With --execute: maximum bytes per second between log directories
    #[arg(long, value_name = "BYTES", default_value_t = -1, hide_default_value = true)]
    pub(super) replica_alter_log_dirs_throttle: i64,

    /// With --execute: start even if other reassignments are in progress; --throttle then applies to those too
    #[arg(long)]
    pub(super) additional: bool,

    /// With --execute: fail if the replication factor would change
    #[arg(long)]
    pub(super) disallow_replication_factor_change: bool,

    /// With --verify or --cancel: keep the throttles
    #[arg(long)]
    pub(super) preserve_throttles: bool,

    /// With --execute or --cancel: milliseconds to wait for moves between log directories to start
    #[arg(long, value_name = "MS", default_value_t = 10_000)]
    pub(super) timeout: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Generate,
    Execute,
    Verify,
    Cancel,
    List,
}

/// Finds the action, and refuses options that do not go with it.
pub(super) fn check(arguments: &ReassignPartitionsArguments) -> Result<Action> {
    use Action::{Cancel, Execute, Generate, List, Verify};
    let actions = [
        (arguments.generate, Generate),
        (arguments.execute, Execute),
        (arguments.verify, Verify),
        (arguments.cancel, Cancel),
        (arguments.list, List),
    ];
    let names = "--generate, --execute, --verify, --cancel, --list";
    let action = only_action(&actions, names)?;
    let goes_with: &[(&str, &[Action])] = &[
        ("reassignment-json-file", &[Execute, Verify, Cancel]),
        ("topics-to-move-json-file", &[Generate]),
        ("broker-list", &[Generate]),
        ("disable-rack-aware", &[Generate]),
        ("throttle", &[Execute]),
        (DIRECTORY_THROTTLE, &[Execute]),
        ("additional", &[Execute]),
        ("disallow-replication-factor-change", &[Execute]),
        ("preserve-throttles", &[Verify, Cancel]),
        ("timeout", &[Execute, Cancel]),
        ("bootstrap-controller", &[Cancel, List]),
    ];
    // The first three options are required by every action that accepts them.
    for (option, _) in goes_with[..3].iter().filter(|it| it.1.contains(&action)) {
        arguments.given.require(option)?;
    }
    for option in arguments.given.misplaced(action, goes_with) {
        let is_default = match option {
            "throttle" => arguments.throttle == -1,
            DIRECTORY_THROTTLE => arguments.replica_alter_log_dirs_throttle == -1,
            "timeout" => arguments.timeout == 10_000,
            _ => false,
        };
        let action = format!("{action:?}").to_ascii_lowercase();
        ensure!(
            is_default,
            "Option \"[{option}]\" can't be used with action \"[{action}]\""
        );
    }
    Ok(action)
}
