//! `highwater cluster`: several brokers on this machine as child processes, the shortest way to see replication.

pub(super) mod children;
mod folder;
mod outage;
mod plan;

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use clap::Args;
use highwater_broker::log_dirs;
use highwater_config::{
    BrokerConfig, INITIAL_RECORDS, INITIAL_SCHEMAS, Origin, Sources, StaticConfig, parse_properties,
};
use highwater_replication::cluster::topic_name::GROUP_METADATA_TOPIC;
use highwater_storage::log_manager::is_in_use;
use tokio::sync::mpsc;

use self::children::{Node, NodeEvent, print_line};
use self::folder::StoredCluster;
use self::outage::{Outages, PROBE_INTERVAL};
use self::plan::{
    ClusterPlan, Controllers, FIRST_DEDICATED_ID, MAX_CONTROLLERS, NodePlan, node_name,
    replication_factor,
};
use super::secure::{self, Mode, Secured, SecurityArguments};
use super::shortcuts::{CONSOLE_PORT, REGISTRY_PORT, Topics, is_among, topic_variables};
use super::signals::StopSignals;
use super::{FAILURE, print};
use crate::runtime;

/// How long the nodes may take to stop; longer than a controlled shutdown with its retries.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// How the cluster is started.
#[derive(Debug, Clone, Args)]
pub(super) struct ClusterArguments {
    /// Number of brokers; without --controllers, the first 1, 3 or 5 are also controllers
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=99))]
    brokers: u16,

    /// Run N controllers as processes of their own, so that any number of brokers can fail; a data directory keeps the
    /// controllers that it was created with
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=i64::from(MAX_CONTROLLERS)))]
    controllers: Option<u16>,

    /// Directory for the data directories broker-1, broker-2 ... and their .properties and .pid files
    #[arg(long, value_name = "DIR", default_value = "./highwater-cluster")]
    data_dir: PathBuf,

    /// Client port of the first broker; each broker uses two ports, one for clients and the next for controller traffic
    #[arg(long, value_name = "PORT", default_value_t = 9092, value_parser = clap::value_parser!(u16).range(1..))]
    port: u16,

    /// Set a configuration key on every node
    #[arg(long = "override", value_name = "KEY=VALUE")]
    overrides: Vec<String>,

    #[command(flatten)]
    topics: Topics,

    /// Serve a web console that can show records and make changes; each further broker uses the next port [default
    /// port: 9644]
    #[arg(long, value_name = "PORT", require_equals = true, value_parser = clap::value_parser!(u16).range(1..=65_400))]
    console: Option<Option<u16>>,

    /// Serve a schema registry; each further broker uses the next port [default port: 8081]
    #[arg(long, value_name = "PORT", require_equals = true, value_parser = clap::value_parser!(u16).range(1..=65_400))]
    schema_registry: Option<Option<u16>>,

    #[command(flatten)]
    security: SecurityArguments,

    /// Log filter of the brokers, such as info or highwater=debug,warn
    #[arg(long, value_name = "FILTER")]
    log: Option<String>,
}

impl ClusterArguments {
    /// With the topics, which are checked here so that not every broker complains of them.
    fn overrides(&self) -> anyhow::Result<Vec<String>> {
        let variables = topic_variables();
        let mut sources = Sources::read(Origin::Process, None, variables, &self.overrides)?;
        self.topics.apply(&mut sources);
        let mut entries = sources.written();
        entries.retain(|(key, _)| {
            key.starts_with("create.topics") || [INITIAL_SCHEMAS, INITIAL_RECORDS].contains(&&**key)
        });
        StaticConfig::from_entries(entries.clone())?;
        let topics = secure::properties(&entries);
        let lines = topics.lines().map(str::to_owned);
        Ok(self.overrides.iter().cloned().chain(lines).collect())
    }
}

/// Starts the cluster, serves until a signal ends it, and returns the exit code.
pub(super) fn cluster(arguments: &ClusterArguments) -> anyhow::Result<ExitCode> {
    runtime::build()?.block_on(run(arguments))
}

async fn run(arguments: &ClusterArguments) -> anyhow::Result<ExitCode> {
    let began = Instant::now();
    let mut signals = StopSignals::listen()?;
    anyhow::ensure!(
        arguments.console.is_none() || !is_among("http.listeners", &arguments.overrides),
        "--console sets http.listeners for each broker: remove the --override of that key"
    );
    let registry = arguments.topics.registry(arguments.schema_registry);
    anyhow::ensure!(
        registry.is_none() || !is_among("schema.registry.listeners", &arguments.overrides),
        "--schema-registry sets schema.registry.listeners for each broker: remove the --override of that key"
    );
    let data_dir = std::path::absolute(&arguments.data_dir)?;
    let stored = StoredCluster::read(&data_dir, arguments.brokers)?;
    let controllers = match (&stored, arguments.controllers) {
        (Some(stored), wanted) => stored
            .controllers(wanted)
            .with_context(|| data_dir.display().to_string())?,
        (None, Some(count)) => Controllers::Dedicated(count),
        (None, None) => Controllers::Combined,
    };
    let short_topics = folder::short_topics(&data_dir, arguments.brokers)?
        .into_iter()
        .filter(|(_, prefix)| {
            !is_among(
                &format!("{prefix}.replication.factor"),
                &arguments.overrides,
            )
        });
    let plan = ClusterPlan {
        short_topics: short_topics.map(|(topic, _)| topic).collect(),
        first_registry_port: registry.map(|port| port.unwrap_or(REGISTRY_PORT)),
        first_console_port: arguments.console.map(|port| port.unwrap_or(CONSOLE_PORT)),
        brokers: arguments.brokers,
        first_port: arguments.port,
        controllers,
        data_dir,
        overrides: arguments.overrides()?,
    };
    let mut nodes = plan.nodes().map_err(anyhow::Error::msg)?;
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
    let secured = secure_nodes(arguments, &mut nodes)?;
    let cluster_id = stored.map_or_else(log_dirs::new_cluster_id, |stored| stored.id);
    // Before anything is written: the files say where the nodes that run now are.
    for node in &nodes {
        if is_in_use(&node.log_dir)? {
            bail!("{} is in use by another broker", node.log_dir.display());
        }
    }
    check_ports(plan.ports(), "--port")?;
    check_ports(console_ports.into_iter(), "--console=PORT")?;
    check_ports(registry_ports.into_iter(), "--schema-registry=PORT")?;
    std::fs::create_dir_all(&plan.data_dir)
        .with_context(|| format!("cannot create {}", plan.data_dir.display()))?;
    secured.as_ref().map(Secured::write_files).transpose()?;
    let (sender, mut events) = mpsc::channel(64);
    let mut running = BTreeMap::new();
    for node in &nodes {
        match secured {
            Some(_) => secure::write(&node.properties_file, &node.properties, Mode::Owner)?,
            None => write_file(&node.properties_file, &node.properties)?,
        }
        let log: Vec<&str> = match &arguments.log {
            Some(filter) => vec!["--log", filter],
            None => Vec::new(),
        };
        let name = node.name.clone();
        let print = move |line: &str| print_line(&name, line);
        let started = Node::start(node, &cluster_id, &log, print, &sender)?;
        running.insert(node.id, started);
    }
    let on_ready = |running: &BTreeMap<u16, Node>| {
        print_ready(&plan, &nodes, running, secured.as_ref(), began.elapsed());
    };
    let code = watch(&nodes, &mut running, &mut events, &mut signals, on_ready).await;
    stop(running, &mut events, &mut signals).await;
    Ok(code)
}

/// Reports what becomes of the nodes until a signal comes or none is left, and returns the exit code.
async fn watch(
    nodes: &[NodePlan],
    running: &mut BTreeMap<u16, Node>,
    events: &mut mpsc::Receiver<NodeEvent>,
    signals: &mut StopSignals,
    on_ready: impl Fn(&BTreeMap<u16, Node>),
) -> ExitCode {
    let mut outages = Outages::new(nodes);
    let mut waiting = nodes.len();
    // Dedicated controllers wait for their brokers to return, unless those have failed to start.
    while outages.running().any(|node| node.is_broker || waiting == 0) {
        tokio::select! {
            received = signals.next() => {
                print_line("cluster", &format!("{}: stopping", received.name));
                return ExitCode::SUCCESS;
            }
            () = tokio::time::sleep(PROBE_INTERVAL), if outages.is_watching() => outages.probe(),
            Some(event) = events.recv() => match event {
                NodeEvent::Ready { id, line } => {
                    print_line(&node_name(id), &line);
                    waiting = waiting.saturating_sub(1);
                    if waiting == 0 {
                        on_ready(running);
                    }
                }
                NodeEvent::Exited { id, status } => {
                    running.remove(&id);
                    let how = status.map_or_else(|error| error.to_string(), |status| status.to_string());
                    outages.on_exited(id, &how);
                }
            },
        }
    }
    print_line("cluster", "no broker is left running");
    ExitCode::from(FAILURE)
}

/// Adds what `--tls` and `--sasl` stand for to the files of the nodes, so that no password is on their command lines.
fn secure_nodes(
    arguments: &ClusterArguments,
    nodes: &mut [NodePlan],
) -> anyhow::Result<Option<Secured>> {
    let Some(wanted) = arguments.security.wanted(std::env::vars_os())? else {
        return Ok(None);
    };
    let mut secured = Secured::new(wanted, &arguments.data_dir)?;
    for node in nodes {
        let entries = parse_properties(node.properties.as_bytes())
            .ok()
            .context("an --override cannot be parsed")?;
        let given = StaticConfig::from_entries(entries)?;
        let added = secured.add_node(&given, &BrokerConfig::from_static(&given)?)?;
        node.properties += "# For --tls and --sasl. The last line of a key counts.\n";
        node.properties += &secure::properties(&added);
    }
    Ok(Some(secured))
}

/// Stops all nodes and waits for them; a second signal or too long a wait ends this process, and with it their stdin.
async fn stop(
    mut running: BTreeMap<u16, Node>,
    events: &mut mpsc::Receiver<NodeEvent>,
    signals: &mut StopSignals,
) {
    let stopping_since = tokio::time::Instant::now();
    let all_ended = async {
        while !running.is_empty() {
            // Dedicated controllers stop last, because a broker's controlled shutdown needs them.
            let has_brokers = running.keys().any(|id| *id < FIRST_DEDICATED_ID);
            for (id, node) in &mut running {
                if *id < FIRST_DEDICATED_ID || !has_brokers {
                    node.stop();
                }
            }
            match events.recv().await {
                Some(NodeEvent::Exited { id, .. }) => drop(running.remove(&id)),
                Some(NodeEvent::Ready { .. }) => {}
                None => return,
            }
        }
    };
    tokio::select! {
        stopped = tokio::time::timeout(STOP_TIMEOUT, all_ended) => match stopped {
            Ok(()) => print_line("cluster", "stopped"),
            Err(_) => print_line("cluster", "some brokers are still stopping; not waiting for them"),
        },
        _ = signals.next_on_purpose(stopping_since) => print_line("cluster", "not waiting for the brokers"),
    }
}

/// Whether nobody listens on these ports. Else brokers that have theirs would wait for those that do not start.
fn check_ports(ports: impl Iterator<Item = u16>, flag: &str) -> anyhow::Result<()> {
    for port in ports {
        TcpListener::bind((Ipv4Addr::LOCALHOST, port))
            .with_context(|| format!("port {port} cannot be used (choose others with {flag})"))?;
    }
    Ok(())
}

fn write_file(file: &Path, text: &str) -> anyhow::Result<()> {
    std::fs::write(file, text).with_context(|| format!("cannot write {}", file.display()))
}

/// Tells that all brokers are ready, and what can be done now.
fn print_ready(
    plan: &ClusterPlan,
    nodes: &[NodePlan],
    running: &BTreeMap<u16, Node>,
    secured: Option<&Secured>,
    took: Duration,
) {
    let bootstrap = plan.bootstrap_servers();
    let mut text = format!(
        "\nA cluster of {} brokers is ready ({} ms), data in {}\n",
        plan.brokers,
        took.as_millis(),
        plan.data_dir.display()
    );
    let width = nodes.iter().map(|node| node.name.len()).max().unwrap_or(0);
    for node in nodes {
        let pid = running.get(&node.id).map_or(0, |node| node.pid);
        text += &format!("  {:width$}  {}  pid {pid}\n", node.name, node.address);
    }
    if let Some(port) = plan.first_console_port {
        text += &format!("Console on http://127.0.0.1:{port}/\n");
    }
    for port in nodes.iter().filter_map(|node| plan.registry_port(node.id)) {
        text += &format!("Schema registry on http://127.0.0.1:{port}\n");
    }
    if let Some(secured) = secured {
        text += &format!("\n{}", secured.client_settings());
    }
    let program = super::ready::program();
    let options = super::ready::connection_options(&bootstrap, secured);
    let factor = replication_factor(plan.brokers);
    if !plan.short_topics.is_empty() {
        text += &format!(
            "\nThe internal topics were created for fewer brokers. If the new ones are to stay, add replicas:\n  \
             {program} rebalance --bootstrap-server {bootstrap}{} --topic {} --replication-factor {factor} --execute\n",
            secured.map(Secured::client_arguments).unwrap_or_default(),
            plan.short_topics.join(",")
        );
        let with_minimum = plan
            .short_topics
            .iter()
            .filter(|topic| factor >= 3 && **topic != GROUP_METADATA_TOPIC);
        for topic in with_minimum {
            text += &format!(
                "  {program} configs --bootstrap-server {bootstrap}{} --alter --topic {topic} --add-config min.insync.replicas=2\n",
                secured.map(Secured::client_arguments).unwrap_or_default()
            );
        }
    }
    text += &format!(
        "\nTry it:\n  \
         {program} topics create orders --partitions 3 --replication-factor {factor}{options}\n{}  \
         kill -9 <pid> of one, then {program} topics describe orders{options}\n\
         Ctrl-C stops all.\n\n",
        super::ready::examples(&bootstrap, secured, "orders")
    );
    // A reader that has gone away does not matter.
    print(&text);
}
