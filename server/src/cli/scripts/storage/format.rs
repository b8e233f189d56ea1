//! `storage format`: what a first start does to empty directories, as a step of its own. It also restores the
//! `meta.properties` of a directory that has data.

use std::io::{self, Write};
use std::path::Path;

use anyhow::{bail, ensure};
use clap::Args;
use highwater_broker::log_dirs;
use highwater_config::{BrokerConfig, QuorumConfig};
use highwater_controller::InitialControllers;
use highwater_storage::MetaProperties;

use super::levels::{self, LevelArguments};
use crate::cli::add_scram::AddScram;
use crate::cli::initial_controllers;

#[derive(Debug, Args)]
pub(crate) struct FormatArguments {
    /// Id of the cluster: any text, usually from random-uuid
    #[arg(long, short = 't', value_name = "ID")]
    cluster_id: String,

    /// Skip directories that are formatted already
    #[arg(long, short = 'g')]
    ignore_formatted: bool,

    /// Format this controller as the only voter of a new quorum
    #[arg(long, short, group = "voters")]
    standalone: bool,

    /// The voters of a new quorum, the same on every controller: id@host:port:directory-id,...
    #[arg(long, short = 'I', group = "voters", value_name = "LIST", value_parser = InitialControllers::parse_list)]
    initial_controllers: Option<InitialControllers>,

    /// Format this node to join an existing quorum
    #[arg(long, short = 'N', group = "voters")]
    no_initial_controllers: bool,

    #[command(flatten)]
    levels: LevelArguments,

    #[command(flatten)]
    add_scram: AddScram,
}

impl FormatArguments {
    fn initial(&self) -> Option<&InitialControllers> {
        match (self.standalone, self.no_initial_controllers) {
            (true, _) => Some(&InitialControllers::Standalone),
            (_, true) => Some(&InitialControllers::None),
            _ => self.initial_controllers.as_ref(),
        }
    }

    fn names_voters(&self) -> bool {
        self.standalone || self.initial_controllers.is_some()
    }
}

pub(super) fn format(
    arguments: &FormatArguments,
    config: &BrokerConfig,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let credentials = arguments.add_scram.parse()?;
    let settings = config.log_manager();
    let lost = log_dirs::find_without_identity(&settings)?;
    // Directories with data have their voters already.
    if lost.is_empty() {
        check_quorum(arguments, &config.quorum)?;
    }
    let is_dynamic = arguments.initial().is_some() && config.quorum.voters.is_empty();
    let (wanted, features) = arguments.levels.check(is_dynamic)?;
    let version = levels::initial_version()?;

    let mut is_done = true;
    for dir in settings.all_dirs().iter().filter(|dir| !lost.contains(dir)) {
        match MetaProperties::read(dir) {
            Ok(Some(found)) => check_formatted(arguments, config.node_id, dir, &found)?,
            // Opening decides whether the node can do without a directory that cannot be read.
            Ok(None) | Err(_) => is_done = false,
        }
    }
    log_dirs::restore_identity(&settings, &lost, config.node_id, &arguments.cluster_id)?;
    for dir in &lost {
        let dir = dir.display();
        writeln!(out, "Restored meta.properties in {dir}. Its data is kept.")?;
    }
    if is_done {
        if lost.is_empty() {
            writeln!(out, "All of the log directories are already formatted.")?;
        }
        return Ok(());
    }

    let dirs = log_dirs::open(
        settings.clone(),
        config.node_id,
        Some(&arguments.cluster_id),
    )?;
    let mut is_listed = false;
    if let Some(dir) = dirs
        .formatted
        .iter()
        .find(|dir| settings.is_metadata_dir(dir))
    {
        features.write(dir)?;
        if config.quorum.roles.controller {
            credentials.add_to(dir)?;
        }
        if let Some(initial) = arguments.initial() {
            is_listed =
                initial_controllers::store(initial, dir, &arguments.cluster_id, config.node_id)?;
        }
    }
    if wanted != version {
        writeln!(
            io::stderr(),
            "metadata.version {wanted} is not supported; using {version}."
        )?;
    }
    for dir in dirs.manager.unusable_dirs() {
        let dir = dir.path.display();
        writeln!(
            out,
            "I/O error trying to read log directory {dir}. Ignoring..."
        )?;
    }
    writeln!(
        out,
        "Bootstrap metadata: {}",
        levels::bootstrap_metadata(&features)
    )?;
    for dir in &dirs.formatted {
        let kind = if !settings.is_metadata_dir(dir) {
            "data"
        } else if arguments.standalone || is_listed {
            "dynamic metadata voter"
        } else {
            "metadata"
        };
        let dir = dir.display();
        writeln!(
            out,
            "Formatting {kind} directory {dir} with metadata.version {version}."
        )?;
    }
    Ok(())
}

/// A controller's voters come either from its settings or from the options.
fn check_quorum(arguments: &FormatArguments, quorum: &QuorumConfig) -> anyhow::Result<()> {
    let is_static = !quorum.voters.is_empty();
    match (arguments.names_voters(), is_static, quorum.roles.controller) {
        (true, true, _) => bail!(
            "You cannot specify controller.quorum.voters and format the node with --initial-controllers or \
             --standalone. If you want to use dynamic quorum, please remove controller.quorum.voters and specify \
             controller.quorum.bootstrap.servers instead."
        ),
        (true, _, false) if arguments.standalone => {
            bail!("You can only use --standalone on a controller.")
        }
        (false, false, true) if !arguments.no_initial_controllers => bail!(
            "Because controller.quorum.voters is not set on this controller, you must specify one of the following: \
             --standalone, --initial-controllers, or --no-initial-controllers."
        ),
        _ => Ok(()),
    }
}

fn check_formatted(
    arguments: &FormatArguments,
    node_id: i32,
    dir: &Path,
    found: &MetaProperties,
) -> anyhow::Result<()> {
    let dir = dir.display();
    ensure!(
        found.cluster_id == arguments.cluster_id,
        "Invalid cluster.id in: {dir}/meta.properties. Expected {}, but read {}",
        arguments.cluster_id,
        found.cluster_id
    );
    ensure!(
        found.node_id == node_id,
        "Stored node id {} doesn't match previous node id {node_id} in {dir}/meta.properties.",
        found.node_id
    );
    ensure!(
        arguments.ignore_formatted,
        "Log directory {dir} is already formatted. Use --ignore-formatted to ignore this directory and format the others."
    );
    Ok(())
}
