//! The controller's knowledge of configuration keys, for validating changes, and the defaults that it takes from its
//! own configuration.

use std::sync::Arc;

use highwater_config::client_metrics::{self, Refusal};
use highwater_config::share::DEAD_LETTER_TOPIC;
use highwater_config::{BrokerConfig, ConfigType, DynamicConfig, group_keys, keys, validate_group};
use highwater_replication::cluster::configs::ConfigRules;
use highwater_replication::cluster::create_topics::TopicDefaults;
use highwater_replication::cluster::{
    ClusterError, ClusterImage, ConfigMap, ConfigResource, ReplicationDefaults, ResourceType,
    automatic_factor, topic_name,
};
use highwater_storage::LogConfig;
use highwater_storage::log_config::{ConfigType as TopicConfigType, topic_config_key};

/// This controller's `min.insync.replicas` and `unclean.leader.election.enable`, which apply where the metadata sets
/// neither.
pub fn replication_defaults(config: &BrokerConfig) -> ReplicationDefaults {
    let of_topics = LogConfig::from_stored(&config.topic_defaults, &ConfigMap::new());
    ReplicationDefaults {
        min_insync_replicas: of_topics.min_insync_replicas,
        unclean_leader_election_enable: of_topics.unclean_leader_election_enable,
    }
}

/// `num.partitions` and `default.replication.factor`, for a topic whose creator gives neither.
pub fn topic_defaults(config: &DynamicConfig, image: &ClusterImage) -> TopicDefaults {
    let current = config.current();
    let replication_factor = if config.is_set_at_start("default.replication.factor") {
        i16::try_from(current.default_replication_factor).unwrap_or(i16::MAX)
    } else {
        automatic_factor::replication_factor(image)
    };
    TopicDefaults {
        num_partitions: current.num_partitions,
        replication_factor,
    }
}

/// Validates configuration changes of topics, brokers, groups and client metrics by the keys of this release.
#[derive(Debug, Clone)]
pub struct ServerConfigRules {
    config: Arc<DynamicConfig>,
    voters: Vec<i32>,
}

impl ServerConfigRules {
    /// Creates rules that take their defaults from the current `config`.
    pub fn new(config: Arc<DynamicConfig>) -> Self {
        Self {
            config,
            voters: Vec::new(),
        }
    }

    /// Adds the `node.id`s of the quorum's voters, for [`ConfigRules::is_voter`].
    pub fn with_voters(self, voters: Vec<i32>) -> Self {
        Self { voters, ..self }
    }
}

impl ConfigRules for ServerConfigRules {
    fn is_voter(&self, node_id: i32) -> bool {
        self.voters.contains(&node_id)
    }

    fn is_list(&self, resource_type: ResourceType, key: &str) -> bool {
        match resource_type {
            ResourceType::Topic => {
                topic_config_key(key).is_some_and(|key| key.kind == TopicConfigType::List)
            }
            ResourceType::Broker => {
                keys::find(key).is_some_and(|key| key.config_type == ConfigType::List)
            }
            ResourceType::ClientMetrics => (client_metrics::KEYS.iter())
                .any(|(name, kind, ..)| *name == key && *kind == ConfigType::List),
            ResourceType::Group => {
                group_keys().any(|it| it.name == key && it.config_type() == ConfigType::List)
            }
        }
    }

    fn default_value(&self, resource_type: ResourceType, key: &str) -> Option<String> {
        let default = match resource_type {
            // As in Kafka, the broker's own default is ignored: the value that gets stored must not depend on one node.
            ResourceType::Topic => topic_config_key(key)?.default,
            ResourceType::Broker => keys::find(key)?.default,
            ResourceType::ClientMetrics | ResourceType::Group => None,
        };
        default.map(str::to_owned)
    }

    fn validate(
        &self,
        resource: &ConfigResource,
        configs: &ConfigMap,
        previous: &ConfigMap,
    ) -> Result<(), ClusterError> {
        let invalid_request = |text: &str| Err(ClusterError::InvalidRequest(text.to_owned()));
        match resource.resource_type {
            ResourceType::Topic if resource.name.is_empty() => {
                invalid_request("Default topic resources are not allowed.")
            }
            ResourceType::Topic => {
                topic_name::validate(&resource.name)?;
                let current = self.config.current();
                LogConfig::check_change(&current.topic_defaults, previous, configs)
                    .map_err(|error| ClusterError::InvalidConfig(error.to_string()))
            }
            // The broker that received the change has validated its keys.
            ResourceType::Broker => Ok(()),
            ResourceType::Group if resource.name.is_empty() => {
                invalid_request("Default group resources are not allowed.")
            }
            ResourceType::ClientMetrics if resource.name.is_empty() => {
                invalid_request("Subscription name can't be empty")
            }
            ResourceType::Group => {
                let broker = self.config.current();
                validate_group(
                    &broker.consumer_groups,
                    &broker.share,
                    &broker.streams,
                    configs,
                    previous,
                )
                .and_then(|()| check_dead_letter_topic(configs, previous))
                .map_err(ClusterError::InvalidConfig)
            }
            ResourceType::ClientMetrics => {
                let mut changed = configs.clone();
                changed.retain(|key, value| previous.get(key) != Some(value));
                client_metrics::validate(&changed).map_err(|refusal| match refusal {
                    Refusal::Request(text) => ClusterError::InvalidRequest(text),
                    Refusal::Config(text) => ClusterError::InvalidConfig(text),
                })
            }
        }
    }
}

/// Refuses a new dead-letter topic whose name is not a valid topic name. Apache Kafka accepts it, and then loses the
/// dead letters.
fn check_dead_letter_topic(configs: &ConfigMap, previous: &ConfigMap) -> Result<(), String> {
    let name = configs.get(DEAD_LETTER_TOPIC);
    let new_name = name.filter(|_| name != previous.get(DEAD_LETTER_TOPIC));
    match new_name.map_or("", |name| name.trim()) {
        "" => Ok(()),
        name => topic_name::validate(name).map_err(|error| format!("{DEAD_LETTER_TOPIC}: {error}")),
    }
}
