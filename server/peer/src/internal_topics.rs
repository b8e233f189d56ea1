//! How many replicas `__consumer_offsets` gets, and the warning when it has too few.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use highwater_config::DynamicConfig;
use highwater_host::clock;
use highwater_metadata::{MetadataPublisher, MetadataSubscriber};
use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::topic_name::GROUP_METADATA_TOPIC;
use tokio::time::{Instant, timeout_at};

/// Kafka's default, which holds here as far as there are brokers.
const DEFAULT_REPLICATION_FACTOR: usize = 3;
/// Brokers that were started together have registered within this time.
const STARTUP_WINDOW: Duration = Duration::from_secs(5);

/// `offsets.topic.replication.factor`, if it is set.
fn configured(config: &DynamicConfig) -> Option<i16> {
    config
        .is_set_at_start("offsets.topic.replication.factor")
        .then(|| config.current().offsets_topic_replication_factor)
}

/// Chooses the replication factor from the size of the cluster.
#[derive(Debug, Clone)]
pub(super) struct ClusterSize {
    metadata: Arc<MetadataPublisher>,
    started: Instant,
}

impl ClusterSize {
    pub(super) fn new(metadata: Arc<MetadataPublisher>) -> Self {
        Self {
            metadata,
            started: clock::now(),
        }
    }

    /// The configured factor, or one replica for each registered broker up to three. A broker that has just started
    /// waits for the others: a consumer that asks the first one up must not leave all offsets on it.
    pub(super) async fn replication_factor(&self, config: &DynamicConfig) -> i16 {
        if let Some(factor) = configured(config) {
            return factor;
        }
        if !config.current().quorum.is_quorum_of_one() {
            let complete = self
                .metadata
                .wait_for(|image| image.brokers().len() >= DEFAULT_REPLICATION_FACTOR);
            // A smaller cluster is no error.
            let _ = timeout_at(self.started + STARTUP_WINDOW, complete).await;
        }
        let image = self.metadata.image();
        // A broker that was stopped in order is given no replicas.
        let brokers = image
            .brokers()
            .values()
            .filter(|broker| !broker.in_controlled_shutdown);
        brokers.count().clamp(1, DEFAULT_REPLICATION_FACTOR) as i16
    }
}

/// Warns when the topic has fewer replicas than it would be created with: now, and again when the cluster has grown.
pub fn warn_of_too_few_replicas(
    config: &DynamicConfig,
    image: &ClusterImage,
) -> MetadataSubscriber {
    let factor = configured(config).map_or(DEFAULT_REPLICATION_FACTOR, |factor| {
        factor.unsigned_abs().into()
    });
    let warned_for = AtomicUsize::new(0);
    let check = move |image: &ClusterImage| {
        let wanted = factor.min(image.brokers().len());
        let partitions = image
            .topic(GROUP_METADATA_TOPIC)
            .into_iter()
            .flat_map(|topic| &topic.partitions);
        if let Some(replicas) = partitions.map(|partition| partition.replicas.len()).min()
            && replicas < wanted
            && warned_for.swap(wanted, Ordering::Relaxed) != wanted
        {
            tracing::warn!(
                "{GROUP_METADATA_TOPIC} has replication factor {replicas}, too few replicas for this cluster: groups can \
                 lose their offsets with a disk. Give each of its partitions {wanted} replicas with: highwater \
                 reassign-partitions --bootstrap-server HOST:PORT --reassignment-json-file FILE --execute"
            );
        }
    };
    check(image);
    Box::new(move |image, delta| {
        if !delta.changed_brokers.is_empty() || !delta.created_topics.is_empty() {
            check(image);
        }
    })
}
