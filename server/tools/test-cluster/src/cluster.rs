//! A cluster's nodes, its startup, reset and shutdown, and waiting for changes to reach all nodes.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::future::{join_all, try_join_all};
use highwater_assembly::InitialData;
use highwater_broker::broker::{NotCreated, create_topics};
use highwater_broker::log_dirs;
use highwater_config::{
    ConfigNotice, INITIAL_RECORDS, INITIAL_SCHEMAS, InitialTopic, REGISTRY_LISTENERS,
};
use highwater_controller::Decision;
use highwater_replication::cluster::records::ProducerIdsRecord;
use highwater_replication::cluster::topic_name::{GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC};
use highwater_replication::cluster::{ClusterImage, ReplicationDefaults, TopicRules};
use highwater_storage::BrokerId;
use highwater_storage::log_manager::is_in_use;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::{RwLock, watch};
use tokio::time::{sleep, timeout};

use crate::error::{CallError, Result};
use crate::machine::Machine;
use crate::network::{BROWSERS, CLIENTS, Links, Network};
use crate::node::{Node, Serving};
use crate::plan::{CONTROLLER, MAX_BROKERS, Options, Plan, Settings, node_name};
use crate::port::Port;
use crate::requests::Faults;
use crate::state::BrokerState;

/// How long a call waits for its change to take effect. Shorter than the HTTP server's connection timeout.
pub(crate) const PATIENCE: Duration = Duration::from_secs(25);
/// How often a call checks whether its change has taken effect. Calls poll because the state that they wait for is
/// spread over several nodes.
pub(crate) const LOOK_INTERVAL: Duration = Duration::from_millis(1);

/// Brokers and their controller. Dropping the cluster kills all nodes.
pub struct Cluster {
    pub plan: Plan,
    pub network: Network,
    /// Stays the same through a reset.
    pub cluster_id: String,
    /// A warning about unknown settings, which do not prevent startup outside strict mode.
    pub warning: Option<String>,
    /// The URL of each broker's schema registry. Empty if the registry is off.
    pub schema_registry_urls: Vec<String>,
    pub(crate) options: Options,
    pub(crate) racks: Vec<String>,
    pub(crate) faults: Arc<Faults>,
    /// The killed brokers whose failover no call has waited for yet, each with the metadata from before its death.
    pub(crate) failovers: Mutex<BTreeMap<i32, Arc<ClusterImage>>>,
    /// The listener ports in the order described at [`Plan::first_port`], followed by the console ports, if any.
    pub(crate) ports: Vec<Arc<Port>>,
    registry_ports: Vec<Arc<Port>>,
    topics: Vec<InitialTopic>,
    initial: Arc<InitialData>,
    nodes: Mutex<Nodes>,
    observer: OnceLock<Arc<Observer>>,
    /// Keeps resets and other calls apart: a call holds the read lock, and a reset holds the write lock.
    resetting: RwLock<()>,
    /// Cancels the calls in progress when a reset is waiting for the lock.
    resets: watch::Sender<()>,
}

type Observer = dyn Fn(&ClusterImage, &ClusterImage) + Send + Sync;

#[derive(Default)]
struct Nodes {
    /// The latest run of each node, by node id. Each restart begins a new run.
    runs: BTreeMap<i32, Arc<Node>>,
    own_settings: BTreeMap<i32, Settings>,
    /// Set at shutdown, after which no node may be started.
    is_closed: bool,
}

impl Cluster {
    /// Reserves the ports and validates the settings. Must be called inside the tokio runtime that will forward the
    /// cluster's network traffic.
    ///
    /// # Errors
    /// When a port is in use or a setting is invalid, and in strict mode when a setting is unknown.
    pub fn new(mut plan: Plan, options: Options) -> anyhow::Result<Self> {
        ensure!(
            (1..=MAX_BROKERS).contains(&plan.brokers),
            "a test cluster has 1 to {MAX_BROKERS} brokers"
        );
        highwater_broker::runtime::raise_open_file_limit();
        if options.has_kafka_timing {
            plan.add_kafka_timing();
        }
        let brokers = 1..=plan.brokers;
        let reserve = |callers, first: u16, owners: Vec<i32>| {
            let mut ports = Vec::new();
            for (index, node) in (0..).zip(owners) {
                let number = match first {
                    0 => 0,
                    _ => first.checked_add(index).with_context(|| {
                        format!(
                            "the consecutive ports that start at {first} do not all lie below 65536"
                        )
                    })?,
                };
                let port = Port::reserve((callers, node), number);
                ports.push(Arc::new(port.with_context(|| {
                    format!("port {number} of {} cannot be used", node_name(node))
                })?));
            }
            anyhow::Ok(ports)
        };
        let of_nodes = Vec::from_iter(brokers.clone().chain([CONTROLLER]));
        let mut ports = match plan.first_port {
            Some(first) => reserve(CLIENTS, first, brokers.clone().chain(of_nodes).collect())?,
            None => {
                let mut ports = reserve(
                    CLIENTS,
                    options.first_client_port,
                    brokers.clone().collect(),
                )?;
                ports.extend(reserve(CLIENTS, 0, of_nodes)?);
                ports
            }
        };
        if let Some(first) = options.first_console_port {
            ports.extend(reserve(BROWSERS, first, brokers.clone().collect())?);
        }
        let (mut registry_ports, mut schema_registry_urls) = (Vec::new(), Vec::new());
        if let Some((scheme, first)) = plan.registry()? {
            registry_ports = reserve(CLIENTS, first, brokers.collect())?;
            let url = |port: &Arc<Port>| format!("{scheme}://{}", port.address);
            schema_registry_urls = registry_ports.iter().map(url).collect();
        }
        let config = plan.config(1, &numbers(&ports), &Settings::new())?;
        let mut unknown = plan.keys_of_unknown_listeners();
        for notice in config.static_config().notices() {
            match notice {
                ConfigNotice::Unknown { .. } => unknown.push(notice.to_string()),
                ConfigNotice::NoCounterpart { .. } => tracing::info!("{notice}"),
                _ => tracing::warn!("{notice}"),
            }
        }
        let warning = if unknown.is_empty() {
            None
        } else {
            options.on_mistake(anyhow::anyhow!(unknown.join("; ")))?
        };
        // The cluster creates and fills the initial topics itself, once all brokers are up. A broker with these settings
        // would also recreate deleted topics at each restart.
        plan.settings.retain(|(key, _)| {
            !["create.topics", INITIAL_SCHEMAS, INITIAL_RECORDS].contains(&&**key)
        });
        Ok(Cluster {
            plan,
            network: Network::new(Handle::current()),
            cluster_id: log_dirs::new_cluster_id(),
            warning,
            schema_registry_urls,
            options,
            racks: Vec::new(),
            faults: Arc::default(),
            failovers: Mutex::default(),
            ports,
            registry_ports,
            topics: config.static_config().initial_topics().to_vec(),
            initial: Arc::new(InitialData::read(&config)?),
            nodes: Mutex::default(),
            observer: OnceLock::new(),
            resetting: RwLock::default(),
            resets: watch::Sender::default(),
        })
    }

    /// Starts all nodes, and creates the initial topics and the internal topics.
    ///
    /// # Errors
    /// When a node fails to start, or a topic cannot be created.
    pub async fn start(&self) -> Result {
        self.start_from(0).await
    }

    /// Starts the cluster, which allocates producer ids beginning at `next_producer_id`. Ids must not be reused after a
    /// reset: a producer may outlive the reset, and if a new producer got the same id, the records of one would be
    /// mistaken for duplicates of the other's.
    async fn start_from(&self, next_producer_id: i64) -> Result {
        // The controller starts first, because a broker that cannot reach it would back off and slow down startup.
        self.launch(CONTROLLER)?.until_serving().await?;
        if let Some(observer) = self.observer.get().cloned() {
            let decided = Arc::clone(self.controller()?.broker.controller.committed());
            let first = decided.image();
            let last = Mutex::new(Arc::clone(&first));
            let subscriber = move |image: &Arc<ClusterImage>, _: &_| {
                let before = std::mem::replace(&mut *last.lock(), Arc::clone(image));
                observer(&before, image);
            };
            decided.join(&first, vec![Box::new(subscriber)]);
        }
        if next_producer_id > 0 {
            let record = ProducerIdsRecord {
                broker_id: -1,
                broker_epoch: -1,
                next_producer_id,
            };
            let decide = |_: &_, _| Decision {
                records: vec![record.into()],
                response: (),
            };
            let submitted = self.controller()?.broker.controller.submit(decide);
            submitted.await.map_err(CallError::conflict)?;
        }
        let brokers: Vec<_> = self
            .broker_ids()
            .map(|id| self.launch(id))
            .collect::<Result<_>>()?;
        try_join_all(brokers.iter().map(|node| node.until_serving())).await?;
        let topics = self.topics.clone();
        let created = self.controller()?.run(|controller| async move {
            // The test's topics come first, since they may include an internal one.
            if let Err(NotCreated::Refused(text) | NotCreated::TooFewBrokers(text)) =
                create_topics(&controller, &topics).await
            {
                return Err(CallError::Conflict(text));
            }
            let internal = [GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC];
            let created = try_join_all(internal.map(|name| controller.auto_topics.ensure(name)));
            created.await.map_err(CallError::conflict)
        });
        created.await??;
        self.until_known().await?;
        let first = self.serving(1)?;
        let (initial, registry) = (Arc::clone(&self.initial), first.registry.clone());
        let loaded =
            first.run(|broker| async move { initial.load(&broker, registry.as_ref()).await });
        loaded.await?.map_err(CallError::conflict)?;
        self.until_known().await?;
        let are_loaded = || {
            self.reachable().iter().all(|node| {
                node.broker.groups.list().is_ok()
                    && node.broker.transactions.for_each(&mut |_, _| {}).is_ok()
            })
        };
        until("the coordinators have not loaded their state", are_loaded).await
    }

    /// Kills all nodes, and waits until their threads have exited. The cluster cannot be started again.
    pub async fn close(&self) {
        self.nodes.lock().is_closed = true;
        self.kill_all().await;
    }

    /// Shuts down all nodes gracefully, the controller last.
    pub async fn stop(&self) {
        self.nodes.lock().is_closed = true;
        self.network.change(Links::heal);
        for ids in [Vec::from_iter(self.broker_ids()), vec![CONTROLLER]] {
            let nodes = Vec::from_iter(ids.into_iter().filter_map(|id| self.node(id)));
            nodes.iter().for_each(|node| node.stop());
            join_all(nodes.iter().map(|node| node.until_ended())).await;
        }
    }

    async fn kill_all(&self) {
        let nodes = Vec::from_iter(self.nodes.lock().runs.values().cloned());
        nodes.iter().for_each(|node| node.kill());
        join_all(nodes.iter().map(|node| node.until_ended())).await;
    }

    /// Runs any call other than a reset. The call waits for a reset in progress to finish, and is cancelled if another
    /// reset begins.
    ///
    /// # Errors
    /// The call's own error, or a conflict if a reset has cancelled the call.
    pub async fn between_resets<T>(&self, call: impl Future<Output = Result<T>>) -> Result<T> {
        let mut resets = self.resets.subscribe();
        let _shared = self.resetting.read().await;
        tokio::select! {
            biased;
            outcome = call => outcome,
            _ = resets.changed() => Err(CallError::conflict("the cluster was reset during this call")),
        }
    }

    /// Kills all nodes, deletes their data and starts the cluster again. A reset marks the end of a test, so it returns
    /// the result of [`check_request_faults`](Self::check_request_faults).
    pub(crate) async fn reset(&self) -> Result<Option<String>> {
        self.resets.send_replace(());
        let _alone = self.resetting.write().await;
        // Kill the brokers first, so that no producer id is allocated after `next_producer_id` has been read.
        for node in self.broker_ids().filter_map(|id| self.node(id)) {
            node.kill();
        }
        let next_producer_id = self.image()?.next_producer_id();
        self.kill_all().await;
        self.network.change(Links::heal);
        self.faults.reset();
        self.failovers.lock().clear();
        for id in self.broker_ids().chain([CONTROLLER]) {
            let dir = self.plan.log_dir(id);
            match std::fs::remove_dir_all(&dir) {
                Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                    return Err(CallError::conflict(format!(
                        "cannot remove {}: {error}",
                        dir.display()
                    )));
                }
                _ => {}
            }
        }
        self.start_from(next_producer_id).await?;
        self.check_request_faults()
    }

    /// Waits until the controller fails, which makes the cluster unusable, and returns the reason.
    pub async fn until_failed(&self) -> String {
        loop {
            // Only a reset replaces the controller.
            let controller = {
                let _settled = self.resetting.read().await;
                self.node(CONTROLLER)
                    .filter(|node| !node.machine.is_killed())
            };
            let Some(controller) = controller else {
                return "the controller is not running".to_owned();
            };
            if let Some(cause) = controller.until_ended().await {
                return format!("the controller has exited: {cause}");
            }
        }
    }

    /// Registers `observer`, which is called on the controller's thread with the metadata before and after each
    /// committed change. Must be called before startup. Only the first observer is kept.
    pub fn observe_decisions(&self, observer: Arc<Observer>) {
        self.observer.get_or_init(|| observer);
    }

    /// Sets configuration overrides for one broker. They apply the next time that the broker starts.
    pub fn set_own_settings(&self, broker: i32, settings: Settings) {
        self.nodes.lock().own_settings.insert(broker, settings);
    }

    /// Starts a node that is down, without waiting for its startup to finish.
    pub(crate) fn launch(&self, id: i32) -> Result<Arc<Node>> {
        let mut nodes = self.nodes.lock();
        if nodes.is_closed {
            return Err(CallError::conflict("the cluster is stopping"));
        }
        if nodes
            .runs
            .get(&id)
            .is_some_and(|node| node.state() != BrokerState::Stopped)
        {
            return Err(CallError::conflict(format!(
                "broker {id} has not been stopped or killed"
            )));
        }
        let mut own = nodes.own_settings.get(&id).cloned().unwrap_or_default();
        let registry = self.schema_registry_urls.get(id as usize - 1);
        own.extend(self.rack_setting(id));
        own.extend(registry.map(|url| (REGISTRY_LISTENERS.to_owned(), url.clone())));
        let config = self
            .plan
            .config(id, &numbers(&self.ports), &own)
            .map_err(CallError::conflict)?;
        let dir = self.plan.log_dir(id);
        highwater_host::fs::create_dir_if_missing(&dir).map_err(|error| {
            CallError::conflict(format!("cannot create {}: {error}", dir.display()))
        })?;
        let ports = [&self.ports[..], &self.registry_ports].concat();
        let machine = Machine::new(id, self.network.clone(), ports);
        let node = Node::start(
            machine,
            config,
            self.cluster_id.clone(),
            Arc::clone(&self.faults),
            self.options,
        );
        let node = Arc::new(node.map_err(CallError::conflict)?);
        nodes.runs.insert(id, Arc::clone(&node));
        Ok(node)
    }

    /// Waits until the node's previous run has released the lock on its data directory. Another call may still hold a
    /// reference to that run's components, which keeps the directory locked.
    pub(crate) async fn until_unlocked(&self, id: i32) -> Result {
        let is_free = || !is_in_use(&self.plan.log_dir(id)).unwrap_or(false);
        until("the broker's data directory is still locked", is_free).await
    }

    pub(crate) fn broker_ids(&self) -> std::ops::RangeInclusive<i32> {
        1..=self.plan.brokers
    }

    pub(crate) fn node(&self, id: i32) -> Option<Arc<Node>> {
        self.nodes.lock().runs.get(&id).cloned()
    }

    pub(crate) fn serving(&self, id: i32) -> Result<Serving> {
        let serving = self.node(id).and_then(|node| node.serving());
        serving.ok_or_else(|| CallError::conflict(format!("{} is not running", node_name(id))))
    }

    pub(crate) fn controller(&self) -> Result<Serving> {
        self.serving(CONTROLLER)
    }

    /// The controller's metadata.
    ///
    /// # Errors
    /// When the controller is not running.
    pub fn image(&self) -> Result<Arc<ClusterImage>> {
        Ok(self.controller()?.broker.controller.committed().image())
    }

    /// The brokers that are running and can receive metadata updates from the controller.
    pub(crate) fn reachable(&self) -> Vec<Serving> {
        let links = self.network.links();
        let ids = self
            .broker_ids()
            .filter(|id| !links.is_obstructed(*id, CONTROLLER));
        ids.filter_map(|id| self.serving(id).ok()).collect()
    }

    /// Waits until the reachable brokers have applied all metadata changes that the controller has committed so far.
    pub(crate) async fn until_known(&self) -> Result {
        let offset = self.image()?.offset();
        let is_known = || {
            self.reachable()
                .iter()
                .all(|node| node.broker.image().offset() >= offset)
        };
        until("not all brokers have the latest metadata", is_known).await
    }

    /// Waits until the controller's metadata satisfies `is_so`, and the reachable brokers have applied that metadata.
    /// `lacking` is the text of the timeout error.
    pub(crate) async fn until_decided(
        &self,
        lacking: &str,
        is_so: impl Fn(&ClusterImage) -> bool,
    ) -> Result {
        until(lacking, || self.image().is_ok_and(|image| is_so(&image))).await?;
        self.until_known().await
    }

    /// Waits until the stopped brokers are fenced, the running brokers are unfenced, and every replica is in the ISR.
    /// Skips observers, and the brokers and replicas that an active fault prevents from recovering.
    pub(crate) async fn until_recovered(&self) -> Result {
        let is_recovered = |image: &ClusterImage| {
            let (links, up) = (self.network.links(), self.reachable());
            let is_up = |id: BrokerId| up.iter().any(|node| node.id == id.0);
            let mut partitions = self.partitions(image).into_iter();
            let is_observer = |topic: &str, id| {
                image.topic(topic).is_some_and(|topic| {
                    TopicRules::of(image, topic, &ReplicationDefaults::default())
                        .is_observer(BrokerId(id))
                })
            };
            let is_unnoticed = |id: i32| {
                self.broker_state(id) == BrokerState::Stopped
                    && image.is_active(BrokerId(id))
                    && !links.is_obstructed(id, CONTROLLER)
            };
            !self.broker_ids().any(is_unnoticed)
                && up.iter().all(|node| {
                    image.is_active(BrokerId(node.id))
                        && !node.broker.replicas.context().is_session_expired()
                })
                && partitions.all(|partition| {
                    let Some(leader) = partition.leader.filter(|id| is_up(BrokerId(*id))) else {
                        return true;
                    };
                    let is_kept_out = |id: &i32| {
                        !is_up(BrokerId(*id))
                            || partition.held.contains(id)
                            || is_observer(&partition.topic, *id)
                            || links.is_obstructed(*id, leader)
                    };
                    partition
                        .replicas
                        .iter()
                        .all(|id| partition.isr.contains(id) || is_kept_out(id))
                })
        };
        self.until_decided("not all replicas are back in sync", is_recovered)
            .await
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.nodes
            .get_mut()
            .runs
            .values()
            .for_each(|node| node.kill());
    }
}

fn numbers(ports: &[Arc<Port>]) -> Vec<u16> {
    ports.iter().map(|port| port.address.port()).collect()
}

/// Polls until `is_so` returns true. After [`PATIENCE`], fails with a timeout error whose text is `lacking`, which says
/// what has not happened yet.
pub(crate) async fn until(lacking: &str, is_so: impl Fn() -> bool) -> Result {
    let looking = async {
        while !is_so() {
            sleep(LOOK_INTERVAL).await;
        }
    };
    in_time(lacking, looking).await
}

pub(crate) async fn in_time<T>(lacking: &str, work: impl Future<Output = T>) -> Result<T> {
    let late = |_| CallError::TimedOut(format!("{lacking} after {} s", PATIENCE.as_secs()));
    timeout(PATIENCE, work).await.map_err(late)
}
