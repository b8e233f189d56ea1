//! Metrics for Prometheus, under the names that the usual exporters give to Kafka's own.
//!
//! The parts count with plain atomics, and what a scrape shows is read at the scrape. Only `recent.rs` and
//! `lag/ages.rs` keep anything from one scrape to the next.

mod authorizer;
mod broker;
mod cluster;
mod confluent;
mod connections;
mod damage;
mod disks;
mod families;
mod groups;
mod lag;
mod memory;
mod network;
mod partitions;
mod process;
mod quorum;
mod recent;
mod schema_registry;
mod security;
mod share;
mod threads;
mod topics;
mod transactions;

use std::fmt;
use std::sync::Arc;

use highwater_peer::connections::Connections;
use highwater_web::WriteMetrics;
use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, text};
use prometheus_client::registry::Registry;
use tokio::runtime::Handle;

pub use self::process::LINES_LEFT_OUT;
pub use self::schema_registry::SchemaRegistryMetrics;

use self::families::Families;
use self::lag::{Ages, Lags};
use self::recent::History;
use crate::node::{Broker, Stage};

/// What a broker counts.
pub struct Metrics {
    broker: Arc<Broker>,
    /// The runtime that serves the node's requests.
    runtime: Option<Handle>,
    history: Mutex<History>,
    leaders: Connections,
    /// Those of the last scrape.
    ages: Mutex<Arc<Ages>>,
}

impl Metrics {
    /// The threads that it reports on are those of the runtime in which it is called.
    pub fn new(broker: Arc<Broker>) -> Arc<Self> {
        if broker.metrics_config.has_confluent_names {
            broker.network_metrics.begin_timing_stages();
        }
        Arc::new(Metrics {
            runtime: Handle::try_current().ok(),
            history: Mutex::default(),
            leaders: lag::leaders(&broker),
            ages: Mutex::default(),
            broker,
        })
    }

    /// Asks other brokers what the lag of groups needs, and returns what writes the page.
    pub async fn scrape(self: Arc<Self>) -> WriteMetrics {
        let last_ages = Arc::clone(&self.ages.lock());
        match Lags::of_cluster(&self.broker, &self.leaders, last_ages).await {
            Ok(lags) => Box::new(|| {
                *self.ages.lock() = Arc::clone(&lags.ages);
                Scrape {
                    metrics: Some(self),
                    lags: Some(lags),
                }
                .page()
            }),
            Err(error) => {
                tracing::error!(%error, "reading the groups' offsets for the consumer lag metrics failed");
                Box::new(|| Err(fmt::Error))
            }
        }
    }

    /// All metrics as OpenMetrics text. It asks no other broker, so it has the lag of consumers only in the partitions
    /// that this one leads, none of share groups, and no age of an unread record.
    pub fn page(self: Arc<Self>) -> Result<String, fmt::Error> {
        Scrape {
            metrics: Some(self),
            lags: None,
        }
        .page()
    }
}

/// The metrics of the process alone, while it has no node.
pub fn page_of_process() -> Result<String, fmt::Error> {
    Scrape::default().page()
}

#[derive(Default)]
struct Scrape {
    metrics: Option<Arc<Metrics>>,
    lags: Option<Lags>,
}

impl Scrape {
    fn page(self) -> Result<String, fmt::Error> {
        let (mut page, mut registry) = (String::new(), Registry::default());
        registry.register_collector(Box::new(self));
        text::encode(&mut page, &registry)?;
        Ok(page)
    }
}

impl fmt::Debug for Scrape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Scrape")
    }
}

impl Collector for Scrape {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> Result<(), fmt::Error> {
        let Some(metrics) = &self.metrics else {
            return process::encode(&mut Families::new(encoder, false));
        };
        let broker = &*metrics.broker;
        let families = &mut Families::new(encoder, broker.metrics_config.has_confluent_names);
        {
            let mut history = metrics.history.lock();
            let recent = &mut history.until(broker.replicas.context().now_ms());
            network::encode(families, &broker.network_metrics, recent)?;
            connections::encode(families, &broker.network_metrics, recent)?;
            quorum::encode(families, broker, recent)?;
            if let Some(runtime) = &metrics.runtime {
                threads::encode(families, runtime, recent)?;
            }
        }
        memory::encode(families, broker)?;
        schema_registry::encode(families, broker)?;
        security::encode(families, broker)?;
        authorizer::encode(families, broker)?;
        cluster::encode(families, broker)?;
        broker::encode_for_any_role(families, broker)?;
        damage::encode(families, broker)?;
        // Dashboards count the nodes that have these as brokers.
        let is_broker = broker.config.current().quorum.roles.broker;
        if is_broker {
            broker::encode_state(families, broker)?;
            disks::encode(families, broker.replicas.logs())?;
        }
        // Until then its partitions are not all there, and their recovery may hold locks for long.
        if is_broker && broker.stage() >= Stage::CreatingTopics {
            let hosted = broker.replicas.partitions();
            broker::encode(families, broker, &hosted)?;
            topics::encode(families, broker, &hosted)?;
            partitions::encode(families, broker, &hosted)?;
            groups::encode(families, broker)?;
            match &self.lags {
                Some(lags) => lags.encode(families, broker)?,
                None => Lags::of_this_broker(broker).encode(families, broker)?,
            }
            share::encode(families, broker)?;
            transactions::encode(families, broker)?;
        }
        process::encode(families)
    }
}
