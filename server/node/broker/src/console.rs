//! The console of a running broker.

use std::sync::Arc;

use highwater_client::ClientConfig;
pub(crate) use highwater_console::Peers;
use highwater_console::{MemoryUse, Node};
use highwater_peer::controller_channel::LocalController;
use highwater_web::rows::Rows;
use highwater_web::{ConsoleQuery, Handler};

use crate::node::Broker;
use crate::release;

/// Where the logs of a broker's replicas end, as the broker says itself.
pub mod offsets {
    pub use highwater_console::offsets::{
        Answer, ReplicaOffsets, TopicPartitions, error_name, for_consumers, of_replicas,
    };
}

pub struct Console {
    console: highwater_console::Console,
    /// The console's requests reach it by a weak reference.
    _broker: Arc<Broker>,
}

impl Console {
    /// The console of `broker`, which reaches the others over the listener for brokers.
    pub fn new(broker: Arc<Broker>, listener_name: String, client: ClientConfig) -> Self {
        let local = LocalController::new(Arc::clone(&broker.network_metrics));
        local.open(&broker);
        let node = Node {
            controller: broker.controller.clone(),
            authorizer: broker.authorizer.clone(),
            config: Arc::clone(&broker.config),
            local,
            version: release::VERSION,
            commit: release::commit(),
        };
        let console = highwater_console::Console::new(node, listener_name, client);
        (broker.parts.memory.console).get_or_init(|| console.response_budget().clone());
        let shown = Arc::downgrade(&broker);
        console.show_memory(Box::new(move || {
            shown
                .upgrade()
                .map_or_else(MemoryUse::default, |broker| MemoryUse {
                    state: broker.state_usage(),
                    requests: broker.request_usage(),
                })
        }));
        Console {
            console,
            _broker: broker,
        }
    }

    /// What is shown now.
    pub async fn rows(&self, query: &ConsoleQuery) -> Rows {
        self.console.overview(query).await
    }

    /// What a test cluster uses beside the pages.
    #[doc(hidden)]
    pub fn inner(&self) -> &highwater_console::Console {
        &self.console
    }

    pub(crate) fn calls(&self) -> Arc<dyn Handler> {
        Arc::new(self.console.clone())
    }
}
