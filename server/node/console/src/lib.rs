//! What the console shows and does. Its pages are in `server/node/web/src/page`.
//!
//! Leaders, in-sync replicas and epochs come from this node's copy of the metadata. For everything else the brokers are
//! asked in Kafka's own requests, this one without a socket and the others over their listener for brokers. They are
//! asked only while a page is open, and only for what that page shows.
//!
//! Only the reports on clients use a private field. ListOffsets and Fetch, sent the way a replica sends them,
//! return a replica's log end offset and high watermark.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod base64;
mod caller;
mod calls;
mod changes;
mod clients;
mod failure;
mod groups;
mod health;
mod leader_changes;
mod list_filter;
mod memory;
mod metadata;
mod offsets;
mod overview;
mod records;
mod replicas;
mod schemas;
mod security;
mod settings;
mod topics;
mod traffic;
mod transactions;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use futures_util::future::BoxFuture;
use highwater_config::{Budget, DynamicConfig};
use highwater_controller::ControllerHandle;
use highwater_controller::authorizer::Authorizer;
use highwater_peer::connections::Connections;
use highwater_peer::controller_channel::LocalController;
use highwater_web::rows::Rows;
use highwater_web::{ConsoleQuery, ResponseBudget};
use highwater_wire::client::ClientConfig;
use kafka_protocol::protocol::Request;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::Instant;

use self::caller::{ACTION_TIMEOUT, Caller, OVERVIEW_TIMEOUT};
pub use self::memory::MemoryUse;
pub use self::schemas::{ChosenSchema, Decode, Decoded, NamedSchema, Schemas};

/// Calls that read records at the same time. Each holds one answer to a fetch and what it keeps of the records.
const MAX_READERS: usize = 2;

/// The node that serves a console.
pub struct Node {
    /// Its metadata and its view of the quorum.
    pub controller: ControllerHandle,
    /// Judges the console's principal.
    pub authorizer: Authorizer,
    pub config: Arc<DynamicConfig>,
    /// The way to its request handlers.
    pub local: LocalController,
    /// The program's version.
    pub version: &'static str,
    /// The commit that the program was built from.
    pub commit: &'static str,
    /// How much of its budgets it uses now.
    pub memory: Box<dyn Fn() -> MemoryUse + Send + Sync>,
}

/// Lists, in sentences, the faults that a test cluster is causing. No node can see all of them.
pub type InjectedFaults = Box<dyn Fn() -> Vec<String> + Send + Sync>;

/// The partitions that a group reads, with the offsets that it has committed. Those of a share group are its start offsets.
pub type GroupOffsets = BTreeMap<(Arc<str>, i32), Option<i64>>;

/// The console of one node. Clones share their state.
#[derive(Clone)]
pub struct Console(Arc<Shared>);

struct Shared {
    node: Node,
    listener_name: String,
    overview_peers: Connections,
    /// Connections of their own, so that a slow produce does not hold up the overview's requests.
    action_peers: Connections,
    /// Separate connections for the offsets of share groups, for which a coordinator waits on other brokers.
    share_peers: Connections,
    /// Separate connections for pings, which must not wait behind any other request.
    ping_peers: Connections,
    /// Separate connections for the reports on clients, which can be large.
    report_peers: Connections,
    reports: clients::LastReports,
    /// Held while the rules run on reports.
    diagnosing: Arc<Mutex<()>>,
    pings: health::LastPings,
    leader_changes: Arc<parking_lot::Mutex<leader_changes::LeaderChanges>>,
    topic_readers: groups::LastReaders,
    injected_faults: OnceLock<InjectedFaults>,
    schemas: OnceLock<Arc<dyn Schemas>>,
    /// The overview's groups and transactions, and when they were asked for.
    coordinated: Mutex<Option<(Instant, Rows)>>,
    readers: Arc<Semaphore>,
    responses: ResponseBudget,
}

impl Console {
    /// The console of `node`, which reaches the other brokers on their listener for brokers.
    pub fn new(node: Node) -> Self {
        let config = node.config.current();
        let listener_name = config.inter_broker_listener_name.clone();
        let client = config.console_client();
        let peers = |timeout| {
            let client = ClientConfig {
                request_timeout: timeout,
                connection_setup_timeout: health::PING_TIMEOUT,
                ..client.clone()
            };
            Connections::new(listener_name.clone(), client)
        };
        let limit =
            (node.config.static_config()).budget(Budget::HTTP, highwater_host::process_memory());
        Console(Arc::new(Shared {
            responses: ResponseBudget::new(limit),
            node,
            overview_peers: peers(OVERVIEW_TIMEOUT),
            action_peers: peers(ACTION_TIMEOUT),
            share_peers: peers(OVERVIEW_TIMEOUT),
            ping_peers: peers(health::PING_TIMEOUT),
            report_peers: peers(ACTION_TIMEOUT),
            reports: Default::default(),
            diagnosing: Arc::default(),
            pings: Default::default(),
            leader_changes: Arc::default(),
            topic_readers: Default::default(),
            injected_faults: OnceLock::new(),
            schemas: OnceLock::new(),
            listener_name,
            coordinated: Mutex::default(),
            readers: Arc::new(Semaphore::new(MAX_READERS)),
        }))
    }

    /// The rows of the page of the cluster.
    pub fn overview<'a>(&'a self, query: &'a ConsoleQuery) -> BoxFuture<'a, Rows> {
        Box::pin(async move { overview::rows(&Caller::of_node(&self.0), query).await })
    }

    /// Has the pages show the changes of leaders from now on. To be called once, when the node has started: what it
    /// replays until then would pass for news.
    pub fn follow_leaders(&self) {
        let changes = Arc::clone(&self.0.leader_changes);
        leader_changes::follow(self.0.node.controller.publisher(), changes);
    }

    /// Has every page show these faults. Only the first call counts.
    pub fn show_faults(&self, faults: InjectedFaults) {
        self.0.injected_faults.get_or_init(|| faults);
    }

    /// Has the pages show these schemas, and decode records with them. Only the first call counts.
    pub fn show_schemas(&self, schemas: Arc<dyn Schemas>) {
        self.0.schemas.get_or_init(|| schemas);
    }

    /// `http.max.response.bytes`.
    pub fn response_budget(&self) -> &ResponseBudget {
        &self.0.responses
    }

    /// Has this node's broker serve a request, which no ACL limits.
    ///
    /// # Errors
    /// Why there is no response.
    pub async fn ask<R: Request>(&self, request: R) -> Result<R::Response, String> {
        Caller::of_node(&self.0).call_here(&request).await
    }

    /// A group's offsets, and whether it is rebalancing.
    ///
    /// # Errors
    /// When there is no such group, or its coordinator does not answer.
    pub fn group_offsets<'a>(
        &'a self,
        group: &'a str,
    ) -> BoxFuture<'a, Result<(GroupOffsets, bool), String>> {
        Box::pin(async move {
            let group = groups::named(&Caller::of_node(&self.0), group).await;
            let group = group.map_err(|failure| failure.text)?;
            let partitions = group.partitions().into_iter();
            let offsets = partitions
                .map(|partition| (partition.clone(), group.committed.get(partition).copied()));
            Ok((offsets.collect(), group.is_rebalancing()))
        })
    }
}
