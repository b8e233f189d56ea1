//! What a node shows on its HTTP port: the probes and the metrics of its broker, and the console.

use std::future::ready;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use futures_util::future::BoxFuture;
use highwater_broker::broker::Broker;
use highwater_broker::metrics::{self, Metrics};
use highwater_broker::release;
use highwater_config::{Budget, DynamicConfig};
use highwater_console::{Console, MemoryUse};
use highwater_peer::controller_channel::LocalController;
use highwater_web::rows::Rows;
use highwater_web::{ConsoleQuery, Handler, Pages, WriteMetrics};

/// The pages of the HTTP port, over a broker.
pub struct BrokerPages {
    /// Empty while a starting node reads its copy of the metadata.
    node: OnceLock<Node>,
    are_ports_open: AtomicBool,
    max_response_bytes: usize,
}

struct Node {
    broker: Arc<Broker>,
    metrics: Arc<Metrics>,
    console: Console,
}

impl BrokerPages {
    /// Pages that answer probes for a node that is yet to be built.
    pub fn new(config: &DynamicConfig) -> Self {
        let memory = highwater_host::process_memory();
        Self {
            node: OnceLock::new(),
            are_ports_open: AtomicBool::new(false),
            max_response_bytes: config.static_config().budget(Budget::HTTP, memory),
        }
    }

    /// Gives the pages their node, if they have none. It may still be starting.
    pub fn show(&self, broker: &Arc<Broker>) {
        self.node.get_or_init(|| Node {
            broker: Arc::clone(broker),
            metrics: Metrics::new(Arc::clone(broker)),
            console: console_of(broker),
        });
    }

    /// Notes that all ports of the node are served. Until then the node counts as starting.
    pub fn on_ports_open(&self) {
        if let Some(node) = self.node.get() {
            node.console.follow_leaders();
        }
        self.are_ports_open.store(true, Ordering::Release);
    }

    /// The node's console. The pages must have been shown their node.
    pub(crate) fn node_console(&self) -> &Console {
        &self.node.get().expect("the pages have their node").console
    }

    /// The node once it has started, or else what it waits for.
    fn started(&self) -> Result<&Node, String> {
        let waiting = |reason| format!("starting: {reason}");
        let node = self
            .node
            .get()
            .ok_or_else(|| waiting("reading the metadata"))?;
        let is_opening = !self.are_ports_open.load(Ordering::Acquire);
        node.broker
            .start_waits_for()
            .or(is_opening
                .then_some("opening its ports, or loading initial.schemas and initial.records"))
            .map(waiting)
            .map_or(Ok(node), Err)
    }
}

fn console_of(broker: &Arc<Broker>) -> Console {
    let local = LocalController::new(Arc::clone(&broker.network_metrics));
    local.open(broker);
    let shown = Arc::downgrade(broker);
    let usage = |broker: Arc<Broker>| MemoryUse {
        state: broker.state_usage(),
        requests: broker.request_usage(),
    };
    let console = Console::new(highwater_console::Node {
        controller: broker.controller.clone(),
        authorizer: broker.authorizer.clone(),
        config: Arc::clone(&broker.config),
        local,
        version: release::VERSION,
        commit: release::commit(),
        memory: Box::new(move || shown.upgrade().map(usage).unwrap_or_default()),
    });
    broker.count_http_responses(console.response_budget());
    console
}

impl Pages for BrokerPages {
    fn max_response_bytes(&self) -> usize {
        self.max_response_bytes
    }

    fn is_short_of_memory(&self) -> bool {
        (self.node.get()).is_some_and(|node| node.broker.is_short_of_memory())
    }

    fn scrape(self: Arc<Self>) -> BoxFuture<'static, WriteMetrics> {
        if let Ok(node) = self.started() {
            return Box::pin(Arc::clone(&node.metrics).scrape());
        }
        let write: WriteMetrics = Box::new(move || match self.node.get() {
            Some(node) => Arc::clone(&node.metrics).page(),
            None => metrics::page_of_process(),
        });
        Box::pin(ready(write))
    }

    /// A node that is starting is healthy, since it exits if it fails.
    fn health(&self) -> BoxFuture<'_, Result<(), String>> {
        match self.started() {
            Ok(node) => Box::pin(node.broker.health()),
            Err(_) => Box::pin(ready(Ok(()))),
        }
    }

    fn ready(&self) -> Result<(), String> {
        if self.started()?.broker.is_stopping() {
            return Err("stopping".to_owned());
        }
        Ok(())
    }

    fn caught_up(&self) -> Result<(), String> {
        self.ready()?;
        self.started()?.broker.caught_up()
    }

    fn console(&self, query: &ConsoleQuery) -> BoxFuture<'_, Rows> {
        let query = query.clone();
        Box::pin(async move {
            match self.node.get() {
                Some(node) => node.console.overview(&query).await,
                None => Rows::new(),
            }
        })
    }

    fn console_calls(&self) -> Result<&dyn Handler, String> {
        Ok(&self.started()?.console)
    }
}
