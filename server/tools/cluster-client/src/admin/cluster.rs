//! The nodes of a cluster and the connections to them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};
use std::time::Duration;

use highwater_host::random;
use highwater_wire::client::{Backoff, Client, ClientConfig, ClientError, requests};
use kafka_protocol::messages::{
    BrokerId, DescribeClusterRequest, DescribeClusterResponse, MetadataRequest, MetadataResponse,
};
use kafka_protocol::protocol::Request;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::advertised::{Watch, has_answered};
use super::bootstrap::{parse_bootstrap, resolvable};
use super::error::KafkaError;
use super::missing_security;
use super::properties::ClientProperties;
use super::reachable::ask_any;
use crate::outage::{self, Wait, WaitKind};
use crate::warnings::warn;

/// `default.api.timeout.ms` of Kafka's AdminClient.
const DEFAULT_API_TIMEOUT_MS: u64 = 60_000;
/// The DescribeCluster endpoint type for brokers.
const BROKERS: i8 = 1;
/// The DescribeCluster endpoint type for controllers.
pub(super) const CONTROLLERS: i8 = 2;

/// Whether the bootstrap addresses belong to brokers or to controllers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Endpoint {
    /// `bootstrap.servers`.
    Brokers,
    /// `bootstrap.controllers` (KIP-919).
    Controllers,
}

impl Endpoint {
    /// The endpoint type in DescribeCluster.
    pub(crate) fn code(self) -> i8 {
        match self {
            Self::Brokers => BROKERS,
            Self::Controllers => CONTROLLERS,
        }
    }
}

/// A node as the cluster's metadata reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeInfo {
    pub id: i32,
    /// The advertised host.
    pub host: String,
    /// The advertised port.
    pub port: i32,
    /// `broker.rack`, if it is set.
    pub rack: Option<String>,
}

/// A node from the metadata, and the connection to it.
struct KnownNode {
    info: NodeInfo,
    client: Arc<Client>,
    watch: Option<Arc<Watch>>,
}

/// The client of a cluster. Connections are made when they are first used.
pub struct Cluster {
    endpoint: Endpoint,
    config: Arc<ClientConfig>,
    bootstrap: Vec<Arc<Client>>,
    known: Mutex<BTreeMap<i32, KnownNode>>,
    /// The active controller as the controllers themselves report it; -1 when it is not known.
    active_controller: AtomicI32,
    api_timeout: Duration,
    retry_backoff: Backoff,
}

impl Cluster {
    /// Creates a client for the brokers at `bootstrap_servers`, without connecting yet.
    ///
    /// # Errors
    /// When an address or a property is invalid.
    pub fn new(
        bootstrap_servers: &str,
        properties: &ClientProperties,
        client_id: &str,
    ) -> Result<Self, KafkaError> {
        Self::of(Endpoint::Brokers, bootstrap_servers, properties, client_id)
    }

    /// Like [`new`](Self::new), where `endpoint` says whether the addresses belong to brokers or to controllers.
    ///
    /// # Errors
    /// When an address or a property is invalid.
    pub fn of(
        endpoint: Endpoint,
        bootstrap_servers: &str,
        properties: &ClientProperties,
        client_id: &str,
    ) -> Result<Self, KafkaError> {
        properties.security_protocol()?;
        let config = properties.client_config(client_id)?;
        let nodes = resolvable(parse_bootstrap(bootstrap_servers)?)?.into_iter();
        let client = |(host, port): (String, u16)| {
            outage::note_node(endpoint, &host, port, &config);
            Client::new(host, port, Arc::clone(&config))
        };
        Ok(Cluster {
            endpoint,
            bootstrap: nodes.map(client).map(Arc::new).collect(),
            config,
            known: Mutex::default(),
            active_controller: AtomicI32::new(-1),
            api_timeout: properties.millis("default.api.timeout.ms", DEFAULT_API_TIMEOUT_MS)?,
            retry_backoff: Backoff::new(
                properties.millis("retry.backoff.ms", 100)?,
                properties.millis("retry.backoff.max.ms", 1_000)?,
            ),
        })
    }

    /// The DescribeCluster endpoint type that matches the bootstrap addresses.
    pub fn endpoint_type(&self) -> i8 {
        self.endpoint.code()
    }

    /// Repeats `attempt` until it succeeds, fails with a non-retriable error, or `default.api.timeout.ms` has passed.
    /// `call` is the name that Java's AdminClient gives the call in its timeout message.
    ///
    /// # Errors
    /// The first non-retriable error, or a TimeoutException that quotes the last retriable error.
    pub async fn retry<T>(
        &self,
        call: &str,
        mut attempt: impl AsyncFnMut() -> Result<T, KafkaError>,
    ) -> Result<T, KafkaError> {
        let deadline = Instant::now() + self.api_timeout;
        let _wait = Wait::begin(WaitKind::Blocked);
        let mut failures = 0;
        loop {
            match attempt().await {
                Ok(value) => return Ok(value),
                Err(error) => {
                    failures += 1;
                    sleep(self.backoff(call, error, failures, deadline)?).await;
                }
            }
        }
    }

    /// How long to wait before the next attempt, or the error that ends the call. This is kept out of the generic
    /// [`retry`](Self::retry), which is compiled anew for each place that calls it.
    fn backoff(
        &self,
        call: &str,
        error: KafkaError,
        failures: u32,
        deadline: Instant,
    ) -> Result<Duration, KafkaError> {
        if !error.is_retriable {
            return Err(error);
        }
        let rest = self.retry_backoff.after(failures, random::u32());
        if Instant::now() + rest >= deadline {
            return Err(timed_out(call, &error));
        }
        if failures == 1 && error.code == 0 {
            warn(&format!("{}; trying again", error.message));
        }
        Ok(rest)
    }

    /// Sends a request to any node, with retries. Tries the nodes from the metadata first, then the bootstrap
    /// addresses.
    ///
    /// # Errors
    /// When no node responds before the timeout, or the request cannot be sent.
    pub async fn call_any<R: Request>(
        &self,
        call: &str,
        request: &R,
    ) -> Result<R::Response, KafkaError> {
        self.retry(call, async || self.try_any(request).await).await
    }

    /// Sends a request that only the controller serves. It goes to the active controller if the bootstrap addresses are
    /// controllers, and otherwise to any broker, which forwards it. Retries on retriable errors.
    ///
    /// # Errors
    /// When no node answers in time or the request cannot be made.
    pub async fn call_controller<R: Request>(
        &self,
        call: &str,
        request: &R,
    ) -> Result<R::Response, KafkaError> {
        if self.endpoint == Endpoint::Brokers {
            return self.call_any(call, request).await;
        }
        self.retry(call, async || {
            self.refresh().await?;
            let active = self.active_controller.load(Ordering::Relaxed);
            if active < 0 {
                let text = "there is no active controller";
                return Err(KafkaError::retriable("TimeoutException", text));
            }
            self.try_node(active, request).await
        })
        .await
    }

    /// One attempt of [`call_any`](Self::call_any): tries each node once, starting with nodes that have an open
    /// connection.
    ///
    /// # Errors
    /// The error of the last node, or the first that is not retriable.
    pub(crate) async fn try_any<R: Request>(&self, request: &R) -> Result<R::Response, KafkaError> {
        match ask_any(self.all_clients(), async |client| {
            client.call(request).await
        })
        .await
        {
            Err(error) => Err(Box::pin(self.explained(error)).await),
            answer => answer,
        }
    }

    /// Replaces a disconnect error with a more helpful one if all bootstrap servers require TLS or SASL that the client
    /// is not configured for.
    async fn explained(&self, error: KafkaError) -> KafkaError {
        if error.class != "DisconnectException" || self.knows_nodes() {
            return error;
        }
        let mut cause = None;
        for client in &self.bootstrap {
            cause = missing_security::find(client.address(), &self.config).await;
            if cause.is_none() {
                break;
            }
        }
        cause.unwrap_or(error)
    }

    /// Tries once to reach a node. A retriable failure is only reported as a warning.
    ///
    /// # Errors
    /// When the failure is not retriable, such as failed authentication.
    pub async fn check_connection(&self) -> Result<(), KafkaError> {
        match self.refresh().await {
            Err(error) if error.is_retriable => warn(&format!("{}; trying again", error.message)),
            result => result?,
        }
        Ok(())
    }

    pub(super) fn knows_nodes(&self) -> bool {
        !self.known.lock().is_empty()
    }

    /// The connections to the nodes in the cached metadata, sorted by node id, and then to the bootstrap servers.
    pub(super) fn all_clients(&self) -> Vec<Arc<Client>> {
        let known = self.known.lock();
        let clients = known.values().map(|node| Arc::clone(&node.client));
        clients.chain(self.bootstrap.iter().cloned()).collect()
    }

    /// Sends a request to node `id`, without retries.
    ///
    /// # Errors
    /// When the node is not in the metadata, cannot be reached or does not respond.
    pub async fn try_node<R: Request>(
        &self,
        id: i32,
        request: &R,
    ) -> Result<R::Response, KafkaError> {
        let _wait = Wait::begin(WaitKind::Blocked);
        let client = self.client(id).await?;
        (client.call(request).await).map_err(|error| self.failed(id, error))
    }

    fn failed(&self, id: i32, error: ClientError) -> KafkaError {
        let watch = self.known.lock().get(&id).and_then(|it| it.watch.clone());
        if let Some(watch) = watch {
            watch.on_failure(&error);
        }
        error.into()
    }

    /// Sends a request to node `id`, with retries.
    ///
    /// # Errors
    /// Those of [`try_node`](Self::try_node), once `default.api.timeout.ms` has passed.
    pub async fn call_node<R: Request>(
        &self,
        call: &str,
        id: i32,
        request: &R,
    ) -> Result<R::Response, KafkaError> {
        self.retry(call, async || self.try_node(id, request).await)
            .await
    }

    /// Returns the connection to a node. Refreshes the metadata if the node is not known yet.
    ///
    /// # Errors
    /// When the metadata has no such node, or no node responds.
    pub async fn client(&self, id: i32) -> Result<Arc<Client>, KafkaError> {
        if let Some(client) = self.connection(id) {
            return Ok(client);
        }
        self.refresh().await?;
        self.connection(id).ok_or_else(|| {
            KafkaError::retriable(
                "TimeoutException",
                format!("node {id} is not in the metadata"),
            )
        })
    }

    /// The connection to a node, if the node is in the cached metadata.
    pub(crate) fn connection(&self, id: i32) -> Option<Arc<Client>> {
        let mut known = self.known.lock();
        let node = known.get_mut(&id)?;
        if node.watch.is_none() && !has_answered(&node.client) {
            node.watch = Watch::start(id, &node.client, &self.bootstrap).map(Arc::new);
        }
        outage::note_use(&node.client);
        Some(Arc::clone(&node.client))
    }

    /// Lists all nodes, sorted by id, with retries.
    ///
    /// # Errors
    /// When no node responds.
    pub async fn nodes(&self) -> Result<Vec<NodeInfo>, KafkaError> {
        self.retry("listNodes", async || self.refresh().await)
            .await?;
        let known = self.known.lock();
        Ok(known.values().map(|node| node.info.clone()).collect())
    }

    /// Asks any node for the cluster's id and its nodes.
    ///
    /// # Errors
    /// When no node responds, or the request is refused.
    pub async fn describe(&self, with_fenced: bool) -> Result<DescribeClusterResponse, KafkaError> {
        let request = DescribeClusterRequest::default()
            .with_endpoint_type(self.endpoint_type())
            .with_include_fenced_brokers(with_fenced);
        let response = self.call_any("listNodes", &request).await?;
        KafkaError::check(response.error_code, response.error_message.as_deref())?;
        Ok(response)
    }

    /// Looks up a node in the cached metadata.
    pub fn info(&self, id: i32) -> Option<NodeInfo> {
        let known = self.known.lock();
        known.get(&id).map(|node| node.info.clone())
    }

    /// Refreshes the list of nodes, without retries.
    pub(super) async fn refresh(&self) -> Result<(), KafkaError> {
        match self.endpoint {
            Endpoint::Brokers => {
                // No topics: only the brokers are wanted.
                let request = requests::metadata(Some(&[])).with_allow_auto_topic_creation(true);
                self.try_metadata(&request).await.map(drop)
            }
            Endpoint::Controllers => {
                let request = DescribeClusterRequest::default().with_endpoint_type(CONTROLLERS);
                let response = self.try_any(&request).await?;
                let text = response.error_message.as_deref();
                KafkaError::check(response.error_code, text)?;
                let BrokerId(active) = response.controller_id;
                self.active_controller.store(active, Ordering::Relaxed);
                let nodes = response.brokers.iter();
                self.learn(nodes.map(|node| NodeInfo {
                    id: node.broker_id.0,
                    host: node.host.to_string(),
                    port: node.port,
                    rack: node.rack.as_ref().map(ToString::to_string),
                }));
                Ok(())
            }
        }
    }

    /// Sends a Metadata request to any node, without retries, and updates the cached nodes from the response.
    ///
    /// # Errors
    /// When no node responds.
    pub(crate) async fn try_metadata(
        &self,
        request: &MetadataRequest,
    ) -> Result<MetadataResponse, KafkaError> {
        for name in request
            .topics
            .iter()
            .flatten()
            .flat_map(|topic| &topic.name)
        {
            outage::note_topic(name);
        }
        let response = self.try_any(request).await?;
        let nodes = response.brokers.iter();
        self.learn(nodes.map(|node| NodeInfo {
            id: node.node_id.0,
            host: node.host.to_string(),
            port: node.port,
            rack: node.rack.as_ref().map(ToString::to_string),
        }));
        Ok(response)
    }

    /// Replaces the cached nodes. Keeps the connections to nodes whose address has not changed.
    fn learn(&self, nodes: impl Iterator<Item = NodeInfo>) {
        let mut known = self.known.lock();
        let mut before = std::mem::take(&mut *known);
        for info in nodes {
            let Ok(port) = u16::try_from(info.port) else {
                continue;
            };
            outage::note_node(self.endpoint, &info.host, port, &self.config);
            let node = match before.remove(&info.id) {
                Some(node) if node.client.is_at(&info.host, port) => KnownNode { info, ..node },
                _ => KnownNode {
                    client: Arc::new(Client::new(&info.host, port, Arc::clone(&self.config))),
                    info,
                    watch: None,
                },
            };
            known.insert(node.info.id, node);
        }
    }
}

/// The timeout error of a retried call, in the wording of Java's AdminClient, followed by the last cause.
fn timed_out(call: &str, cause: &KafkaError) -> KafkaError {
    let message = match cause.code {
        0 => format!(
            "Timed out waiting for a node assignment. Call: {call} ({})",
            cause.message
        ),
        _ => format!("Call {call} timed out: {cause}"),
    };
    KafkaError::of_client("TimeoutException", message)
}
