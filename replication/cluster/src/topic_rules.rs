//! What the configurations say about the replicas of one topic: how many must be in sync, whether an unclean election
//! is allowed, and which replicas only observe.

use highwater_types::log_config::{ConfigValue, topic_config_key};
use highwater_types::{BrokerId, TopicId};

use super::image::{ClusterImage, ConfigResource, PartitionImage, TopicImage};

/// How many in-sync replicas acks=all needs.
pub(super) const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";
const UNCLEAN_LEADER_ELECTION_ENABLE: &str = "unclean.leader.election.enable";
/// Brokers whose replicas follow and serve reads, but are never in the ISR and never elected. Highwater's own key.
pub const OBSERVER_REPLICAS: &str = "highwater.observer.replicas";

/// The controller's static settings, which apply where the metadata has none.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicationDefaults {
    /// `min.insync.replicas`, for topics of a cluster whose default is not in the metadata.
    pub min_insync_replicas: i32,
    /// `unclean.leader.election.enable`, for topics that do not say.
    pub unclean_leader_election_enable: bool,
}

impl Default for ReplicationDefaults {
    /// Kafka's defaults.
    fn default() -> Self {
        Self {
            min_insync_replicas: 1,
            unclean_leader_election_enable: false,
        }
    }
}

/// The replication settings of one topic, resolved once for all of its partitions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicRules {
    pub topic_id: TopicId,
    /// `min.insync.replicas` as configured.
    pub min_insync_replicas: usize,
    /// Whether a replica outside the ISR may lead when no other is left.
    pub unclean_leader_election: bool,
    /// Brokers whose replicas only observe.
    pub observers: Vec<BrokerId>,
    /// Whether eligible leader replicas are kept (KIP-966).
    pub is_elr_enabled: bool,
}

impl TopicRules {
    /// Resolves the settings of `topic`: its own configuration, then for `min.insync.replicas` the
    /// cluster's default, then the controller's `defaults`.
    pub fn of(image: &ClusterImage, topic: &TopicImage, defaults: &ReplicationDefaults) -> Self {
        let configs = image.topic_configs(&topic.name);
        let of_topic = |key: &str| configs.and_then(|configs| configs.get(key));
        let of_cluster = |key: &str| image.configs(&ConfigResource::default_broker())?.get(key);
        // Read as the brokers read them: both must have the same `min.insync.replicas` (KIP-966).
        let stored = |key: &str, text: Option<&String>| {
            text.and_then(|text| topic_config_key(key)?.stored(text))
        };
        let min_isr = of_topic(MIN_INSYNC_REPLICAS).or_else(|| of_cluster(MIN_INSYNC_REPLICAS));
        let min_insync_replicas = match stored(MIN_INSYNC_REPLICAS, min_isr) {
            Some(ConfigValue::Int(replicas)) => replicas,
            _ => defaults.min_insync_replicas,
        };
        let unclean = of_topic(UNCLEAN_LEADER_ELECTION_ENABLE);
        let unclean_leader_election = match stored(UNCLEAN_LEADER_ELECTION_ENABLE, unclean) {
            Some(ConfigValue::Boolean(is_enabled)) => is_enabled,
            _ => defaults.unclean_leader_election_enable,
        };
        Self {
            topic_id: topic.id,
            min_insync_replicas: usize::try_from(min_insync_replicas).unwrap_or(0),
            unclean_leader_election,
            observers: of_topic(OBSERVER_REPLICAS)
                .map_or_else(Vec::new, |text| parse_observers(text)),
            is_elr_enabled: image.is_elr_enabled(),
        }
    }

    /// Whether the replica on `broker` only observes.
    pub fn is_observer(&self, broker: BrokerId) -> bool {
        self.observers.contains(&broker)
    }

    /// The preferred leader: the first of `replicas` that is no observer.
    pub(crate) fn preferred_leader(&self, replicas: &[BrokerId]) -> Option<BrokerId> {
        replicas.iter().copied().find(|id| !self.is_observer(*id))
    }

    /// Whether the partition is led by its preferred leader.
    pub(crate) fn has_preferred_leader(&self, partition: &PartitionImage) -> bool {
        partition.leader.is_some() && partition.leader == self.preferred_leader(&partition.replicas)
    }

    /// `min.insync.replicas`, capped by the number of `replicas` that are no observers.
    pub fn effective_min_isr(&self, replicas: &[BrokerId]) -> usize {
        self.min_insync_replicas.min(self.potential_isr(replicas))
    }

    /// The ISR size that the leader of `partition` needs to commit, also during a reassignment.
    pub fn min_isr_of(&self, partition: &PartitionImage) -> usize {
        self.min_isr_without(&partition.replicas, partition.uncounted_replicas())
    }

    /// Whether the ISR of `partition` is too small to commit.
    pub fn is_under_min_isr(&self, partition: &PartitionImage) -> bool {
        partition.isr.len() < self.min_isr_of(partition)
    }

    /// The replicas that make `partition` under-replicated: those that should be in sync and are not. Observers and
    /// the replicas that a reassignment adds need not be.
    pub fn missing_replicas(&self, partition: &PartitionImage) -> impl Iterator<Item = BrokerId> {
        // Without eligible leader replicas, the last replica stays in the ISR when it is lost.
        partition.replicas.iter().copied().filter(move |id| {
            (partition.leader.is_none() || !partition.isr.contains(id))
                && !partition.adding_replicas.contains(id)
                && !self.is_observer(*id)
        })
    }

    /// The effective minimum of `replicas` without the `adding` ones, and at least 1. No leader
    /// commits with a smaller ISR; one of Apache Kafka or of an earlier release may need a larger one.
    pub(super) fn min_isr_without(&self, replicas: &[BrokerId], adding: &[BrokerId]) -> usize {
        let counts = |id: &&BrokerId| !self.is_observer(**id) && !adding.contains(id);
        let counted = replicas.iter().filter(counts).count();
        self.min_insync_replicas.min(counted).max(1)
    }

    /// Among how many logs of `partition` each committed record has a copy, whichever they are.
    pub(super) fn logs_that_include_a_copy(&self, partition: &PartitionImage) -> usize {
        let min_isr = self.min_isr_without(&partition.replicas, &partition.adding_replicas);
        self.potential_isr(&partition.replicas) + 1 - min_isr
    }

    /// How many of `replicas` can be in sync: all but the observers.
    pub(super) fn potential_isr(&self, replicas: &[BrokerId]) -> usize {
        replicas.iter().filter(|id| !self.is_observer(**id)).count()
    }
}

/// Parses a value of [`OBSERVER_REPLICAS`], a comma-separated list of broker ids.
pub fn parse_observers(text: &str) -> Vec<BrokerId> {
    let ids = text.split(',').filter_map(|id| id.trim().parse().ok());
    ids.map(BrokerId).collect()
}
