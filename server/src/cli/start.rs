//! `highwater start`.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use highwater_assembly::{Node, Owner};
use highwater_broker::broker::BoundListeners;
use highwater_broker::log_dirs::LogDirs;
use highwater_broker::release;
use highwater_config::{BrokerConfig, ConfigNotice, DynamicConfig, REGISTRY_LISTENERS};
use highwater_controller::InitialCredentials;
use highwater_web::WebServer;
use sd_notify::NotifyState;

use super::initial_controllers::format_by_variables;
use super::owner::{ForeignDir, leaving_to_owners};
use super::port_advice::with_advice;
use super::ready::{Ready, STOPPING_LINE};
use super::secure::{Secured, Wanted};
use super::settings::Settings;
use super::signals::StopSignals;
use super::{StartArguments, add_scram, announce, container, exposure, logging, loopback};
use crate::notices::log_notice;
use crate::{COMMIT, runtime};

/// Variable with the cluster id when the command line has none, as for Apache Kafka's container image.
const CLUSTER_ID_VARIABLE: &str = "CLUSTER_ID";

/// Starts the broker, serves until a signal ends it, and returns the exit code. `on_opened` is called once the node
/// has its addresses and directories.
pub(super) fn start(
    arguments: &StartArguments,
    on_opened: fn() -> anyhow::Result<()>,
) -> anyhow::Result<ExitCode> {
    let began = Instant::now();
    logging::begin(arguments, |name| std::env::var(name).ok()).map_err(anyhow::Error::msg)?;
    let (settings, secured) = load(arguments)?;
    let config = Arc::new(settings.config()?);
    let variable = |name: &str| settings.sources.variable(name);
    release::set_commit(COMMIT);
    tracing::info!(version = %release::VERSION, commit = %COMMIT, "starting Highwater");
    if cfg!(debug_assertions) {
        tracing::info!(
            "this build is not optimised; `cargo run --release -p highwater` runs one that is several times as fast"
        );
    }
    for notice in config
        .static_config()
        .notices()
        .iter()
        .chain(&settings.notices)
    {
        log_notice(notice);
    }
    let mut cluster_id = arguments
        .cluster_id
        .clone()
        .or_else(|| variable(CLUSTER_ID_VARIABLE))
        .filter(|id| !id.is_empty() && !arguments.settings.without_variables);
    if arguments.settings.container {
        container::check(&config, variable)?;
        cluster_id = cluster_id.or_else(|| container::cluster_id(&config.current(), variable));
    }
    let credentials = arguments.add_scram.parse()?;
    leaving_to_owners(&dirs_to_hand_over(&config.current()), |foreign_dirs| {
        let runtime = runtime::build()?;
        let startup = Startup {
            arguments,
            settings: &settings,
            config: config.current(),
            secured: secured.as_ref(),
            cluster_id: cluster_id.as_deref(),
            credentials,
            foreign_dirs,
            on_opened,
        };
        let code = runtime
            .block_on(serve(&startup, config, began))
            .map_err(|error| with_advice(error, &arguments.settings, &settings))?;
        runtime.shutdown_background();
        Ok(code)
    })
}

/// An ordinary user that runs a node in another's directories has replaced that user, as on platforms that assign ids.
fn dirs_to_hand_over(config: &BrokerConfig) -> Vec<PathBuf> {
    if rustix::process::geteuid().is_root() {
        config.log_manager().all_dirs()
    } else {
        Vec::new()
    }
}

/// The entries, with those that `--tls` and `--sasl` stand for.
fn load(arguments: &StartArguments) -> anyhow::Result<(Settings, Option<Secured>)> {
    let file = arguments.settings.file.as_deref();
    let wanted = arguments.security.wanted(std::env::vars_os())?;
    // The error of a missing file would repeat the password.
    let is_user = |file: &Path| !file.exists() && file.to_string_lossy().contains(':');
    anyhow::ensure!(
        wanted.is_none() || !file.is_some_and(is_user),
        "an argument was read as the name of the configuration file, but no such file exists: each user needs a \
         --sasl of its own"
    );
    let mut settings = arguments.settings.read(std::env::vars_os())?;
    let secured = wanted
        .map(|wanted| secure(&mut settings, wanted))
        .transpose()?;
    Ok((settings, secured))
}

/// Adds the entries that `--tls` and `--sasl` stand for. They depend on the listeners that the other entries give.
fn secure(settings: &mut Settings, wanted: Wanted) -> anyhow::Result<Secured> {
    let config = settings.config()?;
    let open = config.current();
    anyhow::ensure!(
        !wanted.has_tls() || open.quorum.is_quorum_of_one(),
        "--tls generates a CA for this node only; for a cluster, generate certificates with `highwater certs` \
         and set ssl.keystore.location"
    );
    let dir = open.log_dirs.first().context("log.dirs is empty")?;
    let mut secured = Secured::new(wanted, dir)?;
    let added = secured.add_node(config.static_config(), &open)?;
    let requires_certificate = |(key, value): &(String, String)| {
        key.ends_with(".ssl.client.auth") && value.trim() == "required"
    };
    if added.iter().any(requires_certificate) {
        settings.notices.push(ConfigNotice::Suspicious(
            "ssl.client.auth is set together with --tls and --sasl: clients need a certificate as well as a \
             password, unlike on a SASL_SSL listener of Apache Kafka; client.properties is configured with a \
             client certificate"
                .to_owned(),
        ));
    }
    for (key, value) in &added {
        settings.sources.set(key, value);
    }
    Ok(secured)
}

/// What the command adds to the startup of its node.
struct Startup<'a> {
    arguments: &'a StartArguments,
    settings: &'a Settings,
    config: Arc<BrokerConfig>,
    /// Writes the files of `--tls` and `--sasl`.
    secured: Option<&'a Secured>,
    cluster_id: Option<&'a str>,
    credentials: InitialCredentials,
    foreign_dirs: &'a [ForeignDir],
    on_opened: fn() -> anyhow::Result<()>,
}

impl Owner for Startup<'_> {
    fn is_set_by_user(&self, key: &str) -> bool {
        self.settings.port_keys.contains(&key) && !self.arguments.both_loopbacks
    }

    fn on_bound(&self, listeners: BoundListeners) -> anyhow::Result<BoundListeners> {
        let variable = |name: &str| self.settings.sources.variable(name);
        format_by_variables(&self.config, self.cluster_id, variable)?;
        Ok(listeners)
    }

    fn cluster_id(&self) -> Option<&str> {
        self.cluster_id
    }

    fn on_dirs_opened(&self, dirs: &LogDirs) -> anyhow::Result<()> {
        for dir in &dirs.formatted {
            tracing::info!(dir = %dir.display(), cluster_id = dirs.cluster_id, "formatted an empty data directory");
        }
        for dir in self.foreign_dirs {
            tracing::warn!(
                "this node runs as root in the data directory {dir}. After a crash or a kill, that user cannot \
                 start the node until root runs `{}`",
                dir.chown_command()
            );
        }
        add_scram::store(&self.credentials, &self.config, &dirs.manager)?;
        // The directory's lock keeps other nodes from these files.
        self.secured.map(Secured::write_files).transpose()?;
        Ok(())
    }

    fn on_alive(&self, listeners: &BoundListeners, web: &WebServer) -> anyhow::Result<()> {
        loopback::warn(
            self.config.clone(),
            listeners.all().to_vec(),
            web.addresses(),
        )?;
        (self.on_opened)()
    }
}

/// Starts the node, and stops it when a signal asks for it.
async fn serve(
    startup: &Startup<'_>,
    config: Arc<DynamicConfig>,
    began: Instant,
) -> anyhow::Result<ExitCode> {
    let (arguments, current) = (startup.arguments, &startup.config);
    let mut signals = StopSignals::listen()?;
    if arguments.until_stdin_closes {
        signals.watch_stdin();
    }
    // A broker that the controllers do not let in may wait for long.
    let cancelled = async {
        let signal = signals.next().await.name;
        tracing::info!(
            signal,
            "stopping before the broker has finished starting up"
        );
    };
    let Some(node) = Node::start(config, startup, Box::pin(cancelled)).await? else {
        return Ok(ExitCode::SUCCESS);
    };
    log_registry_exposure(&node);
    log_exposure(current, &node, arguments.settings.container);
    print_ready(current, &node, startup.secured, began.elapsed());
    // Set-ups written for Kafka's images and start script wait for its lines.
    if arguments.settings.container || arguments.settings.without_variables {
        announce(&container::started_lines(current));
    }
    notify_systemd(NotifyState::Ready);

    let received = tokio::select! {
        received = signals.next() => received,
        reason = node.until_failed() => {
            if let Err(error) = node.stop().await {
                tracing::error!(%error, "the node has not stopped cleanly");
            }
            anyhow::bail!("{reason}");
        }
    };
    let stopping_since = tokio::time::Instant::now();
    tracing::info!(signal = received.name, "stopping");
    notify_systemd(NotifyState::Stopping);
    if arguments.until_stdin_closes {
        announce(&format!("{STOPPING_LINE}\n"));
    }
    tokio::select! {
        stopped = node.stop() => {
            stopped?;
            tracing::info!("stopped");
            Ok(ExitCode::SUCCESS)
        }
        again = signals.next_on_purpose(stopping_since) => {
            tracing::warn!(signal = again.name, "stopping at once, the next start will recover");
            // No destructor runs and no thread is waited for, as if the signal had ended the process.
            std::process::exit(128 + i32::from(again.number))
        }
    }
}

/// For a unit of systemd with `Type=notify`. Without `NOTIFY_SOCKET` it does nothing.
fn notify_systemd(state: NotifyState<'_>) {
    if let Err(error) = sd_notify::notify(&[state]) {
        tracing::warn!(%error, "cannot notify the service manager at NOTIFY_SOCKET");
    }
}

fn log_exposure(config: &BrokerConfig, node: &Node, is_container: bool) {
    for listener in node.listeners() {
        match exposure::of_listener(config, &listener.name, &listener.local_address) {
            // Who reaches a container is decided where its ports are published.
            Some(warning) if is_container => tracing::info!("{warning}"),
            Some(warning) => tracing::warn!("{warning}"),
            None => {}
        }
    }
    let access = node.broker().config.current().http_console_access;
    for (index, address) in node.web().addresses().iter().enumerate() {
        let of_console = exposure::of_console(config, access, address);
        if let Some(warning) = of_console.or_else(|| exposure::of_http(config, index, address)) {
            tracing::warn!("{warning}");
        }
    }
}

fn log_registry_exposure(node: &Node) {
    let config = node.broker().config.current();
    let given = &config.schema_registry;
    let security = given.security(&config);
    loopback::warn_of_http(
        REGISTRY_LISTENERS,
        &given.listeners,
        node.registry_addresses(),
    );
    for (index, address) in node.registry_addresses().iter().enumerate() {
        if let Some(warning) = exposure::of_registry(&security, index, address) {
            tracing::warn!("{warning}");
        }
    }
}

/// Tells on stdout that the broker is ready; a reader that has gone away does not matter.
fn print_ready(config: &BrokerConfig, node: &Node, secured: Option<&Secured>, took: Duration) {
    let logs = node.broker().replicas.logs();
    let used = logs.log_dirs().into_iter().map(|dir| dir.path);
    let unusable = logs.unusable_dirs().iter().map(|dir| dir.path.clone());
    let message = Ready {
        listeners: node.listeners(),
        http: &node.web().urls(),
        registry: &node.registry_urls(),
        security: &config.security,
        secured,
        node_id: config.node_id,
        cluster_id: node.broker().image().cluster_id(),
        log_dirs: used.collect(),
        unusable_log_dirs: unusable.collect(),
        took,
    }
    .message();
    // A reader that has gone away does not matter.
    announce(&message);
}
