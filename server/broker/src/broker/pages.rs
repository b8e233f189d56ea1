//! What a broker shows on its HTTP port.

use std::fmt;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use highwater_controller::{ControllerError, Decision};
use highwater_web::rows::Rows;
use highwater_web::{ConsoleQuery, Handler, Pages};

use crate::console::Console;
use crate::metrics::{Metrics, WriteMetrics};
use crate::node::Broker;

/// The pages of the HTTP port, over a running broker.
pub struct BrokerPages {
    broker: Arc<Broker>,
    metrics: Arc<Metrics>,
    console: Console,
}

impl BrokerPages {
    /// Pages over `broker`.
    pub fn new(broker: Arc<Broker>) -> Self {
        let config = broker.config.current();
        let console = Console::new(
            Arc::clone(&broker),
            config.inter_broker_listener_name.clone(),
            config.console_client(),
        );
        Self {
            metrics: Metrics::new(Arc::clone(&broker)),
            broker,
            console,
        }
    }
}

impl Pages for BrokerPages {
    fn metrics(&self) -> Result<String, fmt::Error> {
        self.metrics.page(None)
    }

    fn max_response_bytes(&self) -> usize {
        self.console.max_response_bytes()
    }

    fn scrape(self: Arc<Self>) -> BoxFuture<'static, WriteMetrics> {
        Box::pin(Arc::clone(&self.metrics).scrape())
    }

    /// The controller answers, and its log can be written, where this node is the active controller. Others work without
    /// it: that the cluster has none is not cured by a restart of theirs. Partitions that are offline do not count: a
    /// restart would take the others down with them.
    fn health(&self) -> BoxFuture<'_, Result<(), String>> {
        let answer = self
            .broker
            .controller
            .commit(|_, _| Decision::unchanged(()));
        Box::pin(async move {
            match answer.await {
                Ok(()) | Err(ControllerError::NotController { .. }) => Ok(()),
                Err(error) => Err(error.to_string()),
            }
        })
    }

    fn ready(&self) -> Result<(), String> {
        if self.broker.is_stopping() {
            Err("stopping".to_owned())
        } else {
            Ok(())
        }
    }

    fn console(&self, query: &ConsoleQuery) -> BoxFuture<'_, Rows> {
        let query = query.clone();
        Box::pin(async move { self.console.rows(&query).await })
    }

    fn console_calls(&self) -> Option<Arc<dyn Handler>> {
        Some(self.console.calls())
    }
}
