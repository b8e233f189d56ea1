//! `highwater test-cluster`: brokers for one test, in a temporary folder, with a control API for faults.

use std::cell::Cell;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use highwater_config::{BrokerConfig, Origin, Sources};
use highwater_host::net;
use highwater_test_cluster::Cluster;
use highwater_test_cluster::api::{ControlApi, PREFIX};
use highwater_test_cluster::folder::{self, TemporaryFolder};
use highwater_test_cluster::plan::{MAX_BROKERS, Options, Plan, Settings};
use highwater_web::{WebSecurity, WebServer};
use rustix::fs::{FileType, fstat};
use rustix::process::{Pid, getppid};
use serde_json::json;

use super::secure::{Secured, SecurityArguments};
use super::shortcuts::{Topics, allow_registry, topic_variables};
use super::signals::{Received, StopSignals};
use super::{LogFormat, announce, logging};
use crate::COMMIT;

/// Linux's signal for the end of a parent also comes when only the thread that started this process ends, so the
/// parent is looked for at this interval.
const PARENT_INTERVAL: Duration = Duration::from_millis(100);

/// How the test cluster is started.
#[derive(Debug, Clone, Args)]
pub(super) struct TestClusterArguments {
    /// Number of brokers
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(i32).range(1..=i64::from(MAX_BROKERS)))]
    brokers: i32,

    /// Listen for clients on consecutive ports starting at this one, one for each broker [default: free ports]
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,

    /// Assign these racks to the brokers in turn, and let consumers with client.rack read from followers
    #[arg(long, value_name = "RACK,...", value_delimiter = ',')]
    racks: Vec<String>,

    #[command(flatten)]
    topics: Topics,

    /// Set a configuration key on every node
    #[arg(long = "override", value_name = "KEY=VALUE")]
    overrides: Vec<String>,

    /// Reject misspelt settings and error codes, and exit with code 1 if an injected request fault matched no request
    /// [env: HIGHWATER_STRICT=true]
    #[arg(long)]
    strict: bool,

    /// Fail over and rebalance as slowly as Apache Kafka, to test an application's timeouts
    /// [env: HIGHWATER_KAFKA_TIMING=true]
    #[arg(long)]
    kafka_timing: bool,

    /// Enable TLS, with certificates that are generated in the cluster's directory
    #[arg(long)]
    tls: bool,

    /// Require SASL authentication (PLAIN or SCRAM) and add this user; may be repeated
    #[arg(long, value_name = "USER:PASSWORD")]
    sasl: Vec<String>,

    /// Serve a web console on each broker, on free ports or on consecutive ports starting at this one
    #[arg(long, value_name = "PORT", require_equals = true, value_parser = clap::value_parser!(u16).range(..=65_400))]
    console: Option<Option<u16>>,

    /// Serve a schema registry on each broker, on free ports or on consecutive ports starting at this one
    #[arg(long, value_name = "PORT", require_equals = true)]
    schema_registry: Option<Option<u16>>,

    /// Filter for the log on stderr, such as info or highwater=debug,warn [env: HIGHWATER_LOG] [default: warn]
    #[arg(long, value_name = "FILTER")]
    log: Option<String>,

    /// Keep running when stdin closes, which happens immediately when a script starts the command in the background
    #[arg(long)]
    ignore_stdin: bool,
}

impl TestClusterArguments {
    fn settings(&self) -> anyhow::Result<Settings> {
        let mut sources = Sources::read(Origin::Process, None, topic_variables(), &self.overrides)?;
        self.topics.apply(&mut sources);
        if let Some(port) = self.topics.registry(self.schema_registry) {
            allow_registry(&mut sources, port, ("127.0.0.1", 0))?;
        }
        Ok(sources.written())
    }

    /// Adds the settings and the files that `--tls` and `--sasl` stand for. Their variables are meant for other commands.
    fn secure(&self, plan: &mut Plan) -> anyhow::Result<Option<Secured>> {
        let flags = SecurityArguments {
            tls: self.tls,
            sasl: self.sasl.clone(),
        };
        let Some(wanted) = flags.wanted([])? else {
            return Ok(None);
        };
        let mut secured = Secured::new(wanted, &plan.data_dir)?.with_open_http();
        let given = plan.sample_config()?;
        let added = secured.add_node(&given, &BrokerConfig::from_static(&given)?)?;
        // The clients are no super users here, or a test of ACLs would pass whatever they say.
        plan.settings.extend(
            added
                .into_iter()
                .filter(|(key, _)| key != "listeners" && key != "super.users"),
        );
        secured.write_files()?;
        Ok(Some(secured))
    }
}

/// Starts the cluster, and serves until stdin closes, the parent ends, or a signal comes.
pub(super) fn test_cluster(arguments: &TestClusterArguments) -> anyhow::Result<ExitCode> {
    let parent = getppid();
    let filter = arguments
        .log
        .clone()
        .or_else(|| std::env::var(logging::FILTER_VARIABLE).ok());
    let filter = filter.filter(|text| !text.is_empty());
    logging::begin_for_nodes(
        filter.as_deref().unwrap_or("warn"),
        LogFormat::Text,
        |node, line| {
            let name = if node.is_empty() { "cluster" } else { node };
            logging::write_line(format!("{name} | {line}\n").as_bytes());
        },
    )
    .map_err(anyhow::Error::msg)?;
    highwater_broker::release::set_commit(COMMIT);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let served = runtime.block_on(run(arguments, parent));
    // Dropping the runtime would wait for the thread that reads stdin.
    runtime.shutdown_background();
    served.map(|()| ExitCode::SUCCESS)
}

async fn run(arguments: &TestClusterArguments, parent: Option<Pid>) -> anyhow::Result<()> {
    let mut signals = StopSignals::listen()?;
    if !arguments.ignore_stdin {
        signals.watch_stdin();
    }
    let settings = arguments.settings()?;
    let temporary = std::env::temp_dir();
    let folder = TemporaryFolder::make(&temporary)
        .with_context(|| format!("cannot create a directory in {}", temporary.display()))?;
    let mut plan = Plan {
        brokers: arguments.brokers,
        data_dir: folder.path().to_owned(),
        first_port: None,
        settings,
    };
    let secured = arguments.secure(&mut plan)?;
    let mut options = Options::new(arguments.strict)?;
    options.has_kafka_timing |= arguments.kafka_timing;
    options.first_client_port = arguments.port.unwrap_or_default();
    options.first_console_port = arguments.console.map(Option::unwrap_or_default);
    let cluster = Arc::new(Cluster::new(plan, options)?.with_racks(&arguments.racks)?);
    let is_ready = Cell::new(false);
    let served = tokio::select! {
        failed = serve(&cluster, secured.as_ref(), &is_ready) => failed,
        received = signals.next() => {
            match received {
                _ if is_ready.get() && !arguments.ignore_stdin && is_stdin_a_pipe() => {}
                Received::END_OF_STDIN => {
                    say_why_it_ends("its stdin is closed. To keep it running, add --ignore-stdin");
                }
                signal => say_why_it_ends(&format!("it has received {}", signal.name)),
            }
            Ok(())
        }
        () = end_of(parent) => {
            say_why_it_ends("the process that started it has ended");
            Ok(())
        }
    };
    cluster.close().await;
    let removed = folder
        .remove()
        .context("cannot remove the cluster's folder");
    served.and(removed)?;
    Ok(cluster.check_request_faults().map(drop)?)
}

fn say_why_it_ends(reason: &str) {
    logging::write_line(format!("highwater: the test cluster ends because {reason}\n").as_bytes());
}

/// A test that holds such a stdin stops its ready cluster on purpose, by closing the pipe or by a signal, and needs no
/// explanation. Node.js makes its pipes of sockets.
fn is_stdin_a_pipe() -> bool {
    let kind = fstat(std::io::stdin()).map(|stat| FileType::from_raw_mode(stat.st_mode));
    matches!(kind, Ok(FileType::Fifo | FileType::Socket))
}

/// Ends only by an error.
async fn serve(
    cluster: &Arc<Cluster>,
    secured: Option<&Secured>,
    is_ready: &Cell<bool>,
) -> anyhow::Result<()> {
    let socket = net::listen_on_loopback(0)?;
    let address = socket.local_addr()?;
    cluster.start().await?;
    let api = ControlApi {
        cluster: Arc::clone(cluster),
        port: address.port(),
    };
    let _web = WebServer::start(socket.into(), Arc::new(api), WebSecurity::default(), None)?;
    let mut ready = json!({
        "bootstrap_servers": cluster.bootstrap_servers(),
        "control_url": format!("http://{address}{PREFIX}"),
        "cluster_id": cluster.cluster_id,
        "data_dir": cluster.plan.data_dir,
        "admin_servers": cluster.admin_servers(),
    });
    if let Some(secured) = secured {
        ready["client_settings"] = secured.client_json();
    }
    if let urls @ [_, ..] = &cluster.console_urls()[..] {
        ready["console_urls"] = urls.into();
    }
    if let urls @ [_, ..] = &cluster.schema_registry_urls[..] {
        ready["schema_registry_url"] = urls.join(",").into();
        ready["schema_registry_urls"] = urls.into();
    }
    if let Some(warning) = &cluster.warning {
        ready["warning"] = json!(warning);
    }
    announce(&format!("{ready}\n"));
    is_ready.set(true);
    tokio::task::spawn_blocking(|| folder::sweep(&std::env::temp_dir()));
    anyhow::bail!(cluster.until_failed().await)
}

async fn end_of(parent: Option<Pid>) {
    while getppid() == parent {
        tokio::time::sleep(PARENT_INTERVAL).await;
    }
}
