//! How the topics of the coordinators and of the schema registry are made, and the warning when one has too few replicas.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use highwater_config::{BrokerConfig, DynamicConfig};
use highwater_controller::metadata::{MetadataPublisher, MetadataSubscriber};
use highwater_host::clock;
use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::lowered::{Wanted, is_lowered};
use highwater_replication::cluster::topic_name::{
    GROUP_METADATA_TOPIC, SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC,
};
use tokio::time::{Instant, timeout_at};

/// Kafka's default. A cluster with fewer brokers gets one replica on each.
const DEFAULT_REPLICATION_FACTOR: usize = 3;
const DEFAULT_FACTOR_KEY: &str = "default.replication.factor";
/// Brokers that were started together have registered within this time.
const STARTUP_WINDOW: Duration = Duration::from_secs(5);

/// The topic of a coordinator, or of the schema registry.
#[derive(Debug, Clone, Copy)]
pub(super) enum InternalTopic {
    Offsets,
    Transactions,
    ShareState,
    Schemas,
}

impl InternalTopic {
    pub(super) const OF_COORDINATORS: [Self; 3] =
        [Self::Offsets, Self::Transactions, Self::ShareState];

    /// Without its own registry, a node treats `_schemas` like any other topic.
    fn of_node(config: &DynamicConfig) -> impl Iterator<Item = Self> {
        let has_registry = !config.current().schema_registry.listeners.is_empty();
        Self::OF_COORDINATORS
            .into_iter()
            .chain(has_registry.then_some(Self::Schemas))
    }

    pub(super) fn named(name: &str, config: &DynamicConfig) -> Option<Self> {
        Self::of_node(config).find(|topic| topic.name() == name)
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Offsets => GROUP_METADATA_TOPIC,
            Self::Transactions => TRANSACTION_STATE_TOPIC,
            Self::ShareState => SHARE_GROUP_STATE_TOPIC,
            Self::Schemas => "_schemas",
        }
    }

    pub(super) fn partitions(self, config: &DynamicConfig) -> i32 {
        match self {
            Self::Offsets => config.current().offsets_topic_num_partitions,
            Self::Transactions => config.current().transaction_state_log_num_partitions,
            Self::ShareState => config.current().share.coordinator.num_partitions,
            Self::Schemas => 1,
        }
    }

    /// The replication factor, if it is set.
    pub(super) fn configured_factor(self, config: &DynamicConfig) -> Option<i16> {
        let current = config.current();
        let (key, factor) = match self {
            Self::Offsets | Self::Schemas => (
                "offsets.topic.replication.factor",
                current.offsets_topic_replication_factor,
            ),
            Self::Transactions => (
                "transaction.state.log.replication.factor",
                current.transaction_state_log_replication_factor,
            ),
            Self::ShareState => (
                "share.coordinator.state.topic.replication.factor",
                config.current().share.coordinator.replication_factor,
            ),
        };
        config.is_set_at_start(key).then_some(factor)
    }

    /// What the topic is to get later, if it gets only `factor` replicas for lack of brokers. Without a
    /// `default.replication.factor` on this broker, the controller limits that to its own.
    pub(super) fn wanted_beyond(self, config: &DynamicConfig, factor: i16) -> Option<Wanted> {
        let replicas = expected_brokers(config);
        let full_factor = replicas as i16;
        if factor >= full_factor || self.configured_factor(config).is_some() {
            return None;
        }
        let configs = self.configs(config, full_factor);
        let min_isr = configs
            .iter()
            .find(|(key, _)| *key == "min.insync.replicas");
        Some(Wanted {
            replicas,
            min_isr: min_isr.and_then(|(_, text)| text.parse().ok()).unwrap_or(1),
            is_set: config.is_set_at_start(DEFAULT_FACTOR_KEY),
        })
    }

    /// The keys of a broker that are copied into the topic's configuration when it is created, each with its name there.
    pub(super) fn copied_keys(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Self::Schemas => &[],
            Self::Offsets => &[("offsets.topic.segment.bytes", "segment.bytes")],
            Self::Transactions => &[
                ("transaction.state.log.min.isr", "min.insync.replicas"),
                ("transaction.state.log.segment.bytes", "segment.bytes"),
            ],
            Self::ShareState => &[
                (
                    "share.coordinator.state.topic.min.isr",
                    "min.insync.replicas",
                ),
                (
                    "share.coordinator.state.topic.segment.bytes",
                    "segment.bytes",
                ),
            ],
        }
    }

    /// The topic's configuration when it gets `factor` replicas.
    pub(super) fn configs(
        self,
        config: &DynamicConfig,
        factor: i16,
    ) -> Vec<(&'static str, String)> {
        let current = config.current();
        let share = current.share.coordinator;
        // Kafka's default of 2, unless one stopped broker would then block writes.
        let fitting = (i32::from(factor) - 1).clamp(1, 2);
        let of_broker = current.topic_defaults.get("min.insync.replicas");
        let of_broker = of_broker.and_then(|text| text.trim().parse().ok());
        let min_isr = |key, configured: i32| {
            let configured = config.is_set_at_start(key).then_some(configured);
            configured.unwrap_or(fitting).to_string()
        };
        match self {
            Self::Offsets => vec![
                ("cleanup.policy", "compact".to_owned()),
                ("compression.type", "producer".to_owned()),
                (
                    "segment.bytes",
                    current.offsets_topic_segment_bytes.to_string(),
                ),
            ],
            Self::Transactions => vec![
                ("cleanup.policy", "compact".to_owned()),
                ("compression.type", "uncompressed".to_owned()),
                (
                    "min.insync.replicas",
                    min_isr(
                        "transaction.state.log.min.isr",
                        current.transaction_state_log_min_isr,
                    ),
                ),
                (
                    "segment.bytes",
                    current.transaction_state_log_segment_bytes.to_string(),
                ),
                ("unclean.leader.election.enable", "false".to_owned()),
            ],
            // A schema that a power cut loses would leave its records unreadable, and its id to another schema.
            Self::Schemas => {
                let mut configs = vec![
                    ("cleanup.policy", "compact".to_owned()),
                    ("flush.messages", "1".to_owned()),
                    ("unclean.leader.election.enable", "false".to_owned()),
                ];
                // The cluster's 2 may be the automatic minimum, which the controller fits to fewer replicas.
                if fitting == 2 || of_broker != Some(2) {
                    let minimum = fitting.max(of_broker.unwrap_or(1));
                    configs.push(("min.insync.replicas", minimum.to_string()));
                }
                configs
            }
            // Only the coordinator deletes records. Kafka leaves the topic open to `log.retention.bytes`.
            Self::ShareState => vec![
                ("cleanup.policy", "delete".to_owned()),
                ("compression.type", "producer".to_owned()),
                (
                    "min.insync.replicas",
                    min_isr(
                        "share.coordinator.state.topic.min.isr",
                        share.min_isr.into(),
                    ),
                ),
                ("retention.bytes", "-1".to_owned()),
                ("retention.ms", "-1".to_owned()),
                ("segment.bytes", share.segment_bytes.to_string()),
            ],
        }
    }
}

/// How many brokers the internal topics are meant for: three, unless a smaller `default.replication.factor` is set.
fn expected_brokers(config: &DynamicConfig) -> usize {
    if !config.is_set_at_start(DEFAULT_FACTOR_KEY) {
        return DEFAULT_REPLICATION_FACTOR;
    }
    let factor = config.current().default_replication_factor.unsigned_abs();
    DEFAULT_REPLICATION_FACTOR.min(factor as usize)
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

    /// The registered brokers, once no others are expected to be starting beside this one.
    pub(super) fn settled(&self, config: &BrokerConfig) -> Option<usize> {
        let timeout_ms = config.initial_broker_registration_timeout_ms.unsigned_abs();
        let wait = if !config.quorum.is_quorum_of_one() {
            Duration::from_millis(timeout_ms.into())
        } else if config.controller_listeners.is_empty() {
            Duration::ZERO
        } else {
            // Most such nodes stay alone, and their clients must not wait for long.
            STARTUP_WINDOW
        };
        (clock::now() >= self.started + wait).then(|| self.metadata.image().brokers().len())
    }

    /// One replica for each registered broker up to three. A broker that has just started
    /// waits for the others: a consumer that asks the first one up must not leave all offsets on it.
    pub(super) async fn replication_factor(&self, settings: &DynamicConfig) -> i16 {
        let expected = expected_brokers(settings);
        if !settings.current().quorum.is_quorum_of_one() {
            let complete = self
                .metadata
                .wait_for(|image| image.brokers().len() >= expected);
            // A smaller cluster is no error.
            let _ = timeout_at(self.started + STARTUP_WINDOW, complete).await;
        }
        // Stopped and cordoned brokers count: they are expected back, and a controller of Apache Kafka
        // never raises a replication factor.
        let brokers = self.metadata.image().brokers().len();
        brokers.clamp(1, DEFAULT_REPLICATION_FACTOR) as i16
    }
}

/// Warns when a topic has fewer replicas than it would be created with, and the controller will not add them: now, and
/// again when the cluster has grown.
pub fn warn_of_too_few_replicas(
    config: &DynamicConfig,
    image: &ClusterImage,
) -> MetadataSubscriber {
    let checks =
        Vec::from_iter(InternalTopic::of_node(config).map(|topic| replica_check(topic, config)));
    checks.iter().for_each(|check| check(image));
    Box::new(move |image, delta| {
        // The controller's notes of lowered topics are configs.
        if !delta.changed_brokers.is_empty()
            || !delta.created_topics.is_empty()
            || !delta.changed_configs.is_empty()
        {
            checks.iter().for_each(|check| check(image));
        }
    })
}

fn replica_check(topic: InternalTopic, config: &DynamicConfig) -> impl Fn(&ClusterImage) + use<> {
    let factor = topic
        .configured_factor(config)
        .map_or(DEFAULT_REPLICATION_FACTOR, |factor| {
            factor.unsigned_abs().into()
        });
    let name = topic.name();
    let risk = match topic {
        InternalTopic::Offsets => "groups can lose their offsets",
        InternalTopic::Transactions => "transactions can lose their state",
        InternalTopic::ShareState => "share groups can lose their state",
        InternalTopic::Schemas => "the registry can lose its schemas",
    };
    let warned_for = AtomicUsize::new(0);
    move |image| {
        let wanted = factor.min(image.brokers().len());
        let partitions = image
            .topic(name)
            .filter(|topic| !is_lowered(image, topic.id))
            .into_iter()
            .flat_map(|topic| &topic.partitions);
        if let Some(replicas) = partitions.map(|partition| partition.replicas.len()).min()
            && replicas < wanted
            && warned_for.swap(wanted, Ordering::Relaxed) != wanted
        {
            let has_minimum = wanted >= DEFAULT_REPLICATION_FACTOR && name != GROUP_METADATA_TOPIC;
            let then = if has_minimum {
                ", and then raise the topic's min.insync.replicas to 2. Add them"
            } else {
                ""
            };
            tracing::warn!(
                "{name} has replication factor {replicas}, too few replicas for this cluster: {risk} if a disk \
                 fails. Add replicas{then} with: highwater rebalance --bootstrap-server HOST:PORT --topic {name} \
                 --replication-factor {wanted} --execute"
            );
        }
    }
}
