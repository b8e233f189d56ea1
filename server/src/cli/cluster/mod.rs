//! `highwater cluster`: several brokers on this machine as child processes, the shortest way to see replication.

mod arguments;
mod banner;
mod children;
mod control;
mod folder;
mod outage;
pub(super) mod output;
mod plan;
mod repeats;
mod settle;
mod story;
mod supervisor;
mod teller;

use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::process::ExitCode;
use std::time::Instant;

use anyhow::{Context as _, bail};
use highwater_assembly::Protections;
use highwater_broker::log_dirs;
use highwater_config::{BrokerConfig, DynamicConfig, StaticConfig, parse_properties};
use highwater_storage::log_manager::is_in_use;

pub(super) use self::arguments::ClusterArguments;
use self::arguments::{ClusterCommand, Options};
use self::control::Control;
use self::folder::{LastRun, StoredCluster};
use self::output::Output;
use self::plan::{ClusterPlan, Controllers, NodePlan};
use self::settle::Settling;
use self::supervisor::Supervisor;
use super::secure::{self, Mode, Secured};
use super::shortcuts::{CONSOLE_PORT, REGISTRY_PORT, is_among};
use super::signals::StopSignals;
use crate::runtime;

const DEFAULT_BROKERS: u16 = 3;
const DEFAULT_PORT: u16 = 9092;

/// Starts the cluster and serves until a signal ends it, or has a running one start nodes. Returns the exit code.
pub(super) fn cluster(arguments: &ClusterArguments) -> anyhow::Result<ExitCode> {
    let data_dir = std::path::absolute(&arguments.data_dir)?;
    match &arguments.command {
        None => runtime::build()?.block_on(run(&arguments.options, &data_dir)),
        Some(ClusterCommand::Start { nodes }) => {
            anyhow::ensure!(
                arguments.options == Options::default(),
                "`cluster start` takes no option but --data-dir: a node starts with the settings of the running cluster"
            );
            control::request_start(&data_dir, nodes)
        }
    }
}

async fn run(options: &Options, data_dir: &Path) -> anyhow::Result<ExitCode> {
    let began = Instant::now();
    let mut signals = StopSignals::listen()?;
    let stored = StoredCluster::read(data_dir)?;
    let plan = plan(options, data_dir, stored.as_ref())?;
    let mut nodes = plan.nodes().map_err(anyhow::Error::msg)?;
    let secured = secure_nodes(options, data_dir, &mut nodes)?;
    check_place(&plan, &nodes)?;
    check_protections(&nodes)?;

    std::fs::create_dir_all(data_dir)
        .with_context(|| format!("cannot create {}", data_dir.display()))?;
    let control = Control::open(data_dir).await?;
    let this_run = LastRun::of(plan.brokers, &nodes[0].properties);
    let (cluster_id, last_run) = stored.map_or_else(
        || (log_dirs::new_cluster_id(), this_run),
        |stored| (stored.id, stored.last_run),
    );
    // A start that fails must not count as the last run, although it replaces the nodes' files.
    last_run.write(data_dir)?;
    secured.as_ref().map(Secured::write_files).transpose()?;
    for node in &nodes {
        // An `--override` can be a password too.
        secure::write(&node.properties_file, &node.properties, Mode::Owner)?;
    }

    let settling = Settling::new(&plan, &nodes[0], secured.as_ref(), last_run, this_run);
    let mut output = Output::new(&nodes, options.log.is_some(), data_dir)?;
    if settling.applies_min_isr() {
        output.leave_out_min_isr_warnings();
    }
    let mut supervisor = Supervisor::new(&nodes, &cluster_id, options.log.as_deref(), output);
    let banner = |pids: &_, has_log_files| {
        let took = began.elapsed();
        banner::text(&plan, &nodes, pids, secured.as_ref(), has_log_files, took)
    };
    let code = supervisor
        .serve(control, &mut signals, &settling, banner)
        .await;
    supervisor.stop(&mut signals).await;
    code
}

fn plan(
    options: &Options,
    data_dir: &Path,
    stored: Option<&StoredCluster>,
) -> anyhow::Result<ClusterPlan> {
    anyhow::ensure!(
        options.console.is_none() || !is_among("http.listeners", &options.overrides),
        "--console sets http.listeners for each broker: remove the --override of that key"
    );
    let registry = options.topics.registry(options.schema_registry);
    anyhow::ensure!(
        registry.is_none() || !is_among("schema.registry.listeners", &options.overrides),
        "--schema-registry sets schema.registry.listeners for each broker: remove the --override of that key"
    );
    let folder = || data_dir.display().to_string();
    let (brokers, controllers) = match stored {
        Some(stored) => (
            stored.brokers(options.brokers).with_context(folder)?,
            stored
                .controllers(options.controllers)
                .with_context(folder)?,
        ),
        None => (
            options.brokers.unwrap_or(DEFAULT_BROKERS),
            (options.controllers).map_or(Controllers::Combined, Controllers::Dedicated),
        ),
    };
    let short_topics = stored
        .iter()
        .flat_map(|stored| stored.short_topics(data_dir, brokers))
        .filter(|(_, prefix)| {
            !is_among(&format!("{prefix}.replication.factor"), &options.overrides)
        });
    Ok(ClusterPlan {
        short_topics: short_topics.map(|(topic, _)| topic).collect(),
        absent: stored
            .map(|stored| stored.absent(brokers))
            .unwrap_or_default(),
        first_registry_port: registry.map(|port| port.unwrap_or(REGISTRY_PORT)),
        first_console_port: options.console.map(|port| port.unwrap_or(CONSOLE_PORT)),
        brokers,
        first_port: options.port.unwrap_or(DEFAULT_PORT),
        controllers,
        data_dir: data_dir.to_owned(),
        overrides: options.overrides()?,
    })
}

/// Whether the ports and the folders of the nodes are free. This comes before anything is written, because the files
/// say where the nodes that run now are.
fn check_place(plan: &ClusterPlan, nodes: &[NodePlan]) -> anyhow::Result<()> {
    let console_ports = Vec::from_iter((1..=plan.brokers).filter_map(|id| plan.console_port(id)));
    if let Some(port) = plan.ports().find(|port| console_ports.contains(port)) {
        bail!(
            "port {port} is needed by a broker and by a console: choose other console ports with --console=PORT"
        );
    }
    let registry_ports = Vec::from_iter((1..=plan.brokers).filter_map(|id| plan.registry_port(id)));
    let mut others = plan.ports().chain(console_ports.clone());
    if let Some(port) = others.find(|port| registry_ports.contains(port)) {
        bail!("port {port} is needed twice: choose other ports with --schema-registry=PORT");
    }
    for node in nodes {
        if is_in_use(&node.log_dir)? {
            bail!("{} is in use by another broker", node.log_dir.display());
        }
    }
    check_ports(plan.ports(), "--port")?;
    check_ports(console_ports.into_iter(), "--console=PORT")?;
    check_ports(registry_ports.into_iter(), "--schema-registry=PORT")
}

/// Adds what `--tls` and `--sasl` stand for to the files of the nodes, so that no password is on their command lines.
fn secure_nodes(
    options: &Options,
    data_dir: &Path,
    nodes: &mut [NodePlan],
) -> anyhow::Result<Option<Secured>> {
    let Some(wanted) = options.security.wanted(std::env::vars_os())? else {
        return Ok(None);
    };
    let mut secured = Secured::new(wanted, data_dir)?;
    for node in nodes {
        let given = settings_of(node)?;
        let added = secured.add_node(&given, &BrokerConfig::from_static(&given)?)?;
        node.properties += "# For --tls and --sasl. The last line of a key counts.\n";
        node.properties += &secure::properties(&added);
    }
    Ok(Some(secured))
}

fn settings_of(node: &NodePlan) -> anyhow::Result<StaticConfig> {
    let entries = parse_properties(node.properties.as_bytes())
        .ok()
        .context("an --override cannot be parsed")?;
    Ok(StaticConfig::from_entries(entries)?)
}

/// Each node checks this too, but by then the secured files are replaced, and new nodes run without the protection.
fn check_protections(nodes: &[NodePlan]) -> anyhow::Result<()> {
    for node in nodes {
        let config = DynamicConfig::new(settings_of(node)?)?;
        Protections::check(&config).with_context(|| node.log_dir.display().to_string())?;
    }
    Ok(())
}

/// Whether nobody listens on these ports. Else brokers that have theirs would wait for those that do not start.
fn check_ports(ports: impl Iterator<Item = u16>, flag: &str) -> anyhow::Result<()> {
    for port in ports {
        TcpListener::bind((Ipv4Addr::LOCALHOST, port))
            .with_context(|| format!("port {port} cannot be used (choose others with {flag})"))?;
    }
    Ok(())
}
