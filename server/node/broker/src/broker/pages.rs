//! What a broker shows on its HTTP port.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use futures_util::future::BoxFuture;
use highwater_config::{Budget, DynamicConfig};
use highwater_controller::{CommitError, ControllerError, Decision};
use highwater_host::memory::Growth;
use highwater_web::rows::Rows;
use highwater_web::{ConsoleQuery, Handler, Pages};

use crate::console::Console;
use crate::metrics::{self, Metrics, WriteMetrics};
use crate::node::Broker;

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
    /// Pages over `broker`.
    pub fn new(broker: Arc<Broker>) -> Self {
        let pages = Self::before_start(&broker.config);
        pages.show(&broker);
        pages.on_ports_open();
        pages
    }

    /// Pages that answer probes for a node that is yet to be built.
    #[doc(hidden)]
    pub fn before_start(config: &DynamicConfig) -> Self {
        let memory = highwater_host::process_memory();
        Self {
            node: OnceLock::new(),
            are_ports_open: AtomicBool::new(false),
            max_response_bytes: config.static_config().budget(Budget::HTTP, memory),
        }
    }

    /// Gives the pages their node, if they have none. It may still be starting.
    #[doc(hidden)]
    pub fn show(&self, broker: &Arc<Broker>) {
        let config = broker.config.current();
        self.node.get_or_init(|| Node {
            broker: Arc::clone(broker),
            metrics: Metrics::new(Arc::clone(broker)),
            console: Console::new(
                Arc::clone(broker),
                config.inter_broker_listener_name.clone(),
                config.console_client(),
            ),
        });
    }

    /// Notes that all ports of the node are served. Until then the node counts as starting.
    #[doc(hidden)]
    pub fn on_ports_open(&self) {
        self.are_ports_open.store(true, Ordering::Release);
    }

    /// The node's console, once the pages have their node.
    #[doc(hidden)]
    pub fn node_console(&self) -> Option<&highwater_console::Console> {
        Some(self.node.get()?.console.inner())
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

impl Pages for BrokerPages {
    fn metrics(&self) -> Result<String, fmt::Error> {
        (self.node.get()).map_or_else(metrics::page_of_process, |node| node.metrics.page(None))
    }

    fn max_response_bytes(&self) -> usize {
        self.max_response_bytes
    }

    fn is_short_of_memory(&self) -> bool {
        let memory = self
            .node
            .get()
            .map(|node| &node.broker.parts.records.memory);
        memory.is_some_and(|memory| !memory.has_room(0, Growth::Minor))
    }

    fn scrape(self: Arc<Self>) -> BoxFuture<'static, WriteMetrics> {
        if let Ok(node) = self.started() {
            return Box::pin(Arc::clone(&node.metrics).scrape());
        }
        let write: WriteMetrics = Box::new(move || self.metrics());
        Box::pin(std::future::ready(write))
    }

    /// On the active controller, checks that the controller answers and that its log can be written. Other nodes are
    /// healthy without a controller, because restarting them would not give the cluster one. Offline partitions do not
    /// count: a restart would take the others down with them. A node that is starting is healthy, since it exits if it
    /// fails.
    fn health(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let Ok(Node { broker, .. }) = self.started() else {
                return Ok(());
            };
            match broker
                .controller
                .commit(|_, _| Decision::unchanged(()))
                .await
            {
                Ok(()) | Err(CommitError::Refused(ControllerError::NotController { .. })) => Ok(()),
                Err(error) => Err(error.to_string()),
            }
        })
    }

    fn starting(&self) -> Option<String> {
        self.started().err()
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
                Some(node) => node.console.rows(&query).await,
                None => Rows::new(),
            }
        })
    }

    fn console_calls(&self) -> Option<Arc<dyn Handler>> {
        Some(self.node.get()?.console.calls())
    }
}
