//! Collects the state of the cluster's brokers and partitions.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};
use highwater_cluster::lowered::settings_prefix;
use highwater_cluster::topic_name::{CLUSTER_METADATA_TOPIC, is_internal};
use highwater_cluster::topic_rules::{OBSERVER_REPLICAS, parse_observers};
use highwater_cluster_client::admin::{
    Cluster, DEFAULT_SOURCE, KafkaError, ResourceType, TopicPartition, requests,
};
use highwater_config::REGISTRY_LISTENERS;
use highwater_wire::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::MetadataResponse;

use super::plan::{Broker, BrokerState, Partition};
use super::rates;
use super::throttles::Leftovers;
use crate::reassign::{FOLLOWER_REPLICAS, LEADER_REPLICAS};
use crate::topics::{Reassignment, list_reassignments};

/// How many topics or partitions one request names.
pub(super) const PER_REQUEST: usize = 1000;
/// The error for a topic that has been deleted meanwhile.
pub(super) const UNKNOWN_TOPIC: ResponseError = ResponseError::UnknownTopicOrPartition;

const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";

/// Settings by topic, then by key.
pub(super) type TopicSettings = BTreeMap<String, BTreeMap<String, String>>;

/// The cluster as it will be once the reassignments under way have ended.
#[derive(Debug, Default)]
pub(super) struct Survey {
    /// The brokers, sorted by id.
    pub(super) brokers: Vec<Broker>,
    /// The partitions, sorted by name.
    pub(super) partitions: Vec<Partition>,
    pub(super) under_way: BTreeMap<TopicPartition, Reassignment>,
    /// The partitions whose leader is not the preferred replica.
    pub(super) wrongly_led: BTreeSet<TopicPartition>,
    /// The `min.insync.replicas` that applies to each topic.
    pub(super) min_isrs: BTreeMap<String, usize>,
    /// The topics that a drain may leave with fewer replicas.
    sized_by_cluster: BTreeSet<String>,
    pub(super) leftovers: Leftovers,
    /// Whether a running broker has a rate of an earlier run.
    pub(super) has_leftover_rates: bool,
}

/// Asks for all that a plan needs. The brokers of `drain` need not be running.
pub(super) async fn survey(cluster: &Cluster, drain: &[i32]) -> Result<Survey> {
    let mut survey = Survey {
        under_way: list_reassignments(cluster, None).await?,
        ..Survey::default()
    };
    let metadata = cluster.metadata(None).await?;
    let mut sizes = BTreeMap::new();
    for node in &metadata.brokers {
        let id = node.node_id.0;
        let request = DescribeLogDirsRequest { topics: None };
        let dirs = cluster.call_node("describeLogDirs", id, &request).await?;
        KafkaError::check(dirs.error_code, None)?;
        for (partition, bytes) in replica_sizes(&dirs) {
            let largest: &mut u64 = sizes.entry(partition).or_default();
            *largest = bytes.max(*largest);
        }
        if drain.contains(&id) {
            check_all_are_shown(id, &dirs, &metadata)?;
        }
        survey.has_leftover_rates |= rates::are_left_on(cluster, id).await?;
        let is_open = dirs.results.iter().any(|dir| !dir.is_cordoned);
        survey.brokers.push(Broker {
            id,
            rack: node.rack.as_ref().map(ToString::to_string),
            state: if is_open {
                BrokerState::Open
            } else {
                BrokerState::Cordoned
            },
        });
    }
    let topics = metadata.topics.iter().filter_map(|it| it.name.as_ref());
    let topics = Vec::from_iter(topics.map(|name| name.0.as_str()));
    let settings = topic_settings(cluster, &topics).await?;
    survey.leftovers = Leftovers::of(&settings);
    if !drain.is_empty() {
        survey.sized_by_cluster = sized_by_cluster(cluster, &survey.brokers, &topics).await?;
    }
    survey.add_partitions(&metadata, &sizes, &settings, drain);
    for id in drain {
        survey.mark_drained(*id)?;
    }
    survey.brokers.sort_by_key(|broker| broker.id);
    survey.partitions.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(survey)
}

/// The internal ones of `topics` whose replication factor all `brokers` leave to the size of the cluster. Such a broker
/// reports a default of 1, and one of Apache Kafka a default of 3.
async fn sized_by_cluster(
    cluster: &Cluster,
    brokers: &[Broker],
    topics: &[&str],
) -> Result<BTreeSet<String>> {
    let mut internal = Vec::from_iter(topics.iter().filter_map(|topic| {
        let key = format!("{}.replication.factor", settings_prefix(topic)?);
        Some((*topic, key))
    }));
    let mut has_registry = false;
    for broker in brokers {
        let settings = cluster
            .describe_configs(ResourceType::Broker, &[&broker.id.to_string()], false)
            .await;
        if rates::is_forbidden(&settings) {
            return Ok(BTreeSet::new());
        }
        let mut unset = settings?.concat();
        has_registry |= unset.iter().any(|entry| {
            entry.name.as_str() == REGISTRY_LISTENERS
                && entry
                    .value
                    .as_deref()
                    .is_some_and(|value| !value.is_empty())
        });
        unset.retain(|entry| {
            entry.config_source == DEFAULT_SOURCE && entry.value.as_deref() == Some("1")
        });
        internal.retain(|(_, key)| unset.iter().any(|entry| entry.name.as_str() == key));
    }
    // Without the built-in registry, `_schemas` has the replication factor that another one has chosen.
    internal.retain(|(topic, _)| has_registry || is_internal(topic));
    Ok(internal
        .into_iter()
        .map(|(topic, _)| topic.to_owned())
        .collect())
}

/// Fails if a drained broker has a topic that is missing from the metadata. The metadata leaves out the topics that the
/// principal may not describe, and a drain would leave them behind.
fn check_all_are_shown(
    id: i32,
    dirs: &DescribeLogDirsResponse,
    metadata: &MetadataResponse,
) -> Result<()> {
    let shown = metadata.topics.iter().filter_map(|it| it.name.as_ref());
    let shown = BTreeSet::from_iter(shown.map(|name| name.0.as_str()));
    for (TopicPartition { topic, .. }, _) in replica_sizes(dirs) {
        ensure!(
            shown.contains(topic.as_str()) || topic == CLUSTER_METADATA_TOPIC,
            "Cannot drain broker {id}: it has replicas of {topic}, which the metadata does not show. \
             You need the Describe permission \
             on the topic. If the topic has just been created or deleted, run the command again."
        );
    }
    Ok(())
}

impl Survey {
    /// Leaves the leaders of all but these topics alone. Fails if one of the topics is unknown.
    pub(super) fn choose(&mut self, topics: &BTreeSet<String>) -> Result<()> {
        let known = BTreeSet::from_iter(
            self.partitions
                .iter()
                .map(|partition| &partition.name.topic),
        );
        for topic in topics {
            ensure!(
                known.contains(topic),
                "Topic '{topic}' does not exist, or you lack the Describe permission on it."
            );
        }
        self.wrongly_led.retain(|name| topics.contains(&name.topic));
        Ok(())
    }

    fn add_partitions(
        &mut self,
        metadata: &MetadataResponse,
        sizes: &BTreeMap<TopicPartition, u64>,
        settings: &TopicSettings,
        drain: &[i32],
    ) {
        for topic in &metadata.topics {
            let topic_name = topic.name.as_ref().map_or("", |name| name.0.as_str());
            let setting = |key: &str| Some(settings.get(topic_name)?.get(key)?.trim());
            let observers = parse_observers(setting(OBSERVER_REPLICAS).unwrap_or_default());
            if let Some(min_isr) = setting(MIN_INSYNC_REPLICAS).and_then(|text| text.parse().ok()) {
                self.min_isrs.insert(topic_name.to_owned(), min_isr);
            }
            for found in &topic.partitions {
                let name = TopicPartition::new(topic_name, found.partition_index);
                let mut replicas = Vec::from_iter(found.replica_nodes.iter().map(|id| id.0));
                if let Some(reassignment) = self.under_way.get(&name) {
                    replicas.clone_from(&reassignment.replicas);
                    replicas.retain(|id| !reassignment.removing.contains(id));
                }
                let leader = found.leader_id.0;
                if leader >= 0 && replicas.first() != Some(&leader) {
                    self.wrongly_led.insert(name.clone());
                }
                let mut offline = found.offline_replicas.iter().map(|id| id.0);
                let stays = |id| replicas.contains(&id) && !drain.contains(&id);
                let mut out_of_sync = replicas.clone();
                out_of_sync.retain(|id| found.isr_nodes.iter().all(|member| member.0 != *id));
                self.partitions.push(Partition {
                    out_of_sync,
                    follows_cluster_size: self.sized_by_cluster.contains(topic_name),
                    is_offline: leader < 0 || offline.any(stays),
                    bytes: sizes.get(&name).copied().unwrap_or(0),
                    observers: observers.iter().map(|id| id.0).collect(),
                    replicas,
                    name,
                });
            }
        }
    }

    fn mark_drained(&mut self, id: i32) -> Result<()> {
        let state = BrokerState::Drained;
        if let Some(broker) = self.brokers.iter_mut().find(|broker| broker.id == id) {
            broker.state = state;
            return Ok(());
        }
        let replicas = self.partitions.iter().map(|it| &it.replicas);
        let mut replicas = replicas.chain(self.under_way.values().map(|it| &it.replicas));
        ensure!(
            replicas.any(|replicas| replicas.contains(&id)),
            "Cannot drain broker {id}: it is not running and has no replicas."
        );
        self.brokers.push(Broker {
            id,
            rack: None,
            state,
        });
        Ok(())
    }
}

/// The size of each replica of a broker, without the copies that move between its directories.
pub(super) fn replica_sizes(
    dirs: &DescribeLogDirsResponse,
) -> impl Iterator<Item = (TopicPartition, u64)> {
    let topics = dirs.results.iter().flat_map(|dir| &dir.topics);
    topics.flat_map(|topic| {
        let replicas = topic.partitions.iter().filter(|it| !it.is_future_key);
        replicas.map(|replica| {
            let name = TopicPartition::new(topic.name.as_str(), replica.partition_index);
            (name, replica.partition_size.max(0) as u64)
        })
    })
}

/// The observers, the minimum ISR and the throttled replicas of those topics that still exist.
pub(super) async fn topic_settings(cluster: &Cluster, topics: &[&str]) -> Result<TopicSettings> {
    let keys = [
        OBSERVER_REPLICAS,
        MIN_INSYNC_REPLICAS,
        LEADER_REPLICAS,
        FOLLOWER_REPLICAS,
    ];
    let mut settings = TopicSettings::new();
    for some in topics.chunks(PER_REQUEST) {
        let request = requests::describe_configs(ResourceType::Topic as i8, some, Some(&keys));
        let results = cluster.call_any("describeConfigs", &request).await?.results;
        for result in results
            .iter()
            .filter(|it| it.error_code != UNKNOWN_TOPIC.code())
        {
            KafkaError::check(result.error_code, result.error_message.as_deref())?;
            let configs = result.configs.iter();
            let values = configs
                .filter_map(|it| Some((it.name.to_string(), it.value.as_ref()?.to_string())));
            settings.insert(result.resource_name.to_string(), values.collect());
        }
    }
    Ok(settings)
}

#[cfg(test)]
mod tests {
    use highwater_wire::messages::describe_log_dirs_response::{
        DescribeLogDirsResult, DescribeLogDirsTopic,
    };
    use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
    use kafka_protocol::protocol::StrBytes;

    use super::*;

    #[test]
    fn a_broker_with_a_topic_that_the_metadata_hides_is_not_drained() {
        let name = StrBytes::from_static_str("secret");
        let topic = DescribeLogDirsTopic {
            name: name.clone(),
            partitions: vec![Default::default()],
        };
        let dir = DescribeLogDirsResult {
            topics: vec![topic],
            ..Default::default()
        };
        let dirs = DescribeLogDirsResponse {
            results: vec![dir],
            ..Default::default()
        };
        let mut metadata = MetadataResponse::default();
        let refused = check_all_are_shown(4, &dirs, &metadata).expect_err("hidden");
        assert!(refused.to_string().contains("replicas of secret"));
        let shown = MetadataResponseTopic::default().with_name(Some(name.into()));
        metadata.topics.push(shown);
        check_all_are_shown(4, &dirs, &metadata).expect("shown");
    }
}
