//! Changes of configurations: AlterConfigs, IncrementalAlterConfigs and those that come with CreateTopics.
//!
//! All of them end in the same check, [`ConfigRules::validate`], so that no path takes a value that another refuses.

use super::automatic_min_isr::leave_to_user;
use super::error::{ClusterError, check_record_count};
use super::image::{ClusterImage, ConfigMap, ConfigResource, ResourceType};
use super::lowered::keep_min_isr;
use super::observers::become_observers;
use super::records::{ClearElrRecord, ConfigRecord, MetadataRecord, PartitionChangeRecord};
use super::statements::leave_to_operator;
use super::topic_rules::{MIN_INSYNC_REPLICAS, OBSERVER_REPLICAS, parse_observers};

const MAX_CONFIG_VALUE_LENGTH: usize = i16::MAX as usize;

/// The server's knowledge of configuration keys: their types, defaults and valid values.
pub trait ConfigRules {
    /// Whether the key's value is a list, to which something can be added.
    fn is_list(&self, resource_type: ResourceType, key: &str) -> bool;
    /// The value of the key when nothing is set.
    fn default_value(&self, resource_type: ResourceType, key: &str) -> Option<String>;
    /// Refuses `configs`, the complete configuration that the resource would have after a change,
    /// if it is invalid. `previous` is the configuration now.
    fn validate(
        &self,
        resource: &ConfigResource,
        configs: &ConfigMap,
        previous: &ConfigMap,
    ) -> Result<(), ClusterError>;
    /// Whether the node is a voter of the quorum. A voter may have settings without being
    /// registered: the only voter of a cluster never registers.
    fn is_voter(&self, _node_id: i32) -> bool {
        false
    }
}

/// One change of one key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConfigOperation {
    /// The key gets this value.
    Set(String),
    Delete,
    /// The values that are not in the list yet are added to it.
    Append(String),
    /// The values are taken from the list.
    Subtract(String),
}

/// A record that sets a key, or removes it when there is no value.
pub(super) fn config_record(
    resource: &ConfigResource,
    key: &str,
    value: Option<String>,
) -> MetadataRecord {
    ConfigRecord {
        resource_type: resource.resource_type.id(),
        resource_name: resource.name.to_string(),
        name: key.to_owned(),
        value,
    }
    .into()
}

/// The records of IncrementalAlterConfigs for one resource. Either all operations succeed or none.
pub fn incremental_alter_configs(
    image: &ClusterImage,
    resource: &ConfigResource,
    operations: &[(String, ConfigOperation)],
    rules: &dyn ConfigRules,
) -> Result<Vec<MetadataRecord>, ClusterError> {
    let changes = resolve_operations(image, resource, operations, rules)?;
    let records = validated_records(image, resource, changes, rules)?;
    check_existence(image, resource, rules)?;
    Ok(records)
}

/// The configuration records for a resource that the same request creates, and that is therefore
/// not in the image yet.
pub(super) fn alter_new_resource(
    image: &ClusterImage,
    resource: &ConfigResource,
    operations: &[(String, ConfigOperation)],
    rules: &dyn ConfigRules,
) -> Result<Vec<MetadataRecord>, ClusterError> {
    let changes = resolve_operations(image, resource, operations, rules)?;
    validated_records(image, resource, changes, rules)
}

/// The records of AlterConfigs for one resource: afterwards exactly the keys of `configs` are set.
pub fn legacy_alter_configs(
    image: &ClusterImage,
    resource: &ConfigResource,
    configs: &ConfigMap,
    rules: &dyn ConfigRules,
) -> Result<Vec<MetadataRecord>, ClusterError> {
    let current = image.configs(resource);
    let set = configs
        .iter()
        .map(|(key, value)| (key.clone(), Some(value.clone())));
    let removed = current.into_iter().flat_map(|current| current.keys());
    let removed = removed
        .filter(|key| !configs.contains_key(*key))
        .map(|key| (key.clone(), None));
    let changes: Vec<(String, Option<String>)> = set.chain(removed).collect();
    let records = validated_records(image, resource, changes, rules)?;
    check_existence(image, resource, rules)?;
    Ok(records)
}

/// Turns operations into the value that each key has afterwards; `None` for a deleted key.
fn resolve_operations(
    image: &ClusterImage,
    resource: &ConfigResource,
    operations: &[(String, ConfigOperation)],
    rules: &dyn ConfigRules,
) -> Result<Vec<(String, Option<String>)>, ClusterError> {
    let current = image.configs(resource);
    let resolve = |(key, operation): &(String, ConfigOperation)| {
        let list = |verb: &str| -> Result<Vec<String>, ClusterError> {
            if !rules.is_list(resource.resource_type, key) {
                return Err(ClusterError::InvalidConfig(format!(
                    "Can't {verb} to key {key} because its type is not LIST."
                )));
            }
            let value = current.and_then(|current| current.get(key)).cloned();
            let value = value
                .or_else(|| rules.default_value(resource.resource_type, key))
                .unwrap_or_default();
            Ok(value
                .split(',')
                .filter(|part| !part.is_empty())
                .map(str::to_owned)
                .collect())
        };
        let value = match operation {
            ConfigOperation::Set(value) => Some(value.clone()),
            ConfigOperation::Delete => None,
            ConfigOperation::Append(values) => {
                let mut list = list("APPEND")?;
                for value in values.split(',') {
                    if !list.iter().any(|part| part == value) {
                        list.push(value.to_owned());
                    }
                }
                Some(list.join(","))
            }
            ConfigOperation::Subtract(values) => {
                let mut list = list("SUBTRACT")?;
                for value in values.split(',') {
                    if let Some(position) = list.iter().position(|part| part == value) {
                        list.remove(position);
                    }
                }
                Some(list.join(","))
            }
        };
        Ok((key.clone(), value))
    };
    operations.iter().map(resolve).collect()
}

/// Validates the configuration that `changes` would give the resource, and returns their records. A
/// change of `min.insync.replicas` also clears the eligible leader replicas, and a change of the
/// observers takes those out of the ISRs.
fn validated_records(
    image: &ClusterImage,
    resource: &ConfigResource,
    changes: Vec<(String, Option<String>)>,
    rules: &dyn ConfigRules,
) -> Result<Vec<MetadataRecord>, ClusterError> {
    let nothing = ConfigMap::new();
    let previous = image
        .configs(resource)
        .map_or(&nothing, |configs| &**configs);
    let mut configs = previous.clone();
    let mut records = Vec::with_capacity(changes.len());
    let (mut min_isr_changed, mut observers_changed) = (false, false);
    for (key, value) in changes {
        if key == MIN_INSYNC_REPLICAS && resource.resource_type == ResourceType::Topic {
            records.extend(keep_min_isr(image, &resource.name));
        }
        if key == MIN_INSYNC_REPLICAS {
            records.extend(leave_to_user(image, resource));
            records.extend(leave_to_operator(image, resource));
        }
        // A broker reloads what a record names, so it gets one even for the value that it has (KAFKA-14136).
        if previous.get(&key) == value.as_ref() && resource.resource_type != ResourceType::Broker {
            continue;
        }
        check_min_isr_change(image, resource, &key, value.is_some())?;
        match &value {
            None => configs.remove(&key),
            Some(value) if value.encode_utf16().count() > MAX_CONFIG_VALUE_LENGTH => {
                return Err(ClusterError::InvalidConfig(format!(
                    "The configuration value cannot be added because it exceeds the maximum value size of \
                     {MAX_CONFIG_VALUE_LENGTH} bytes."
                )));
            }
            Some(value) => configs.insert(key.clone(), value.clone()),
        };
        min_isr_changed |= key == MIN_INSYNC_REPLICAS;
        observers_changed |=
            key == OBSERVER_REPLICAS && resource.resource_type == ResourceType::Topic;
        records.push(config_record(resource, &key, value));
    }
    rules.validate(resource, &configs, previous)?;
    if observers_changed && let Some(topic) = image.topic(&resource.name) {
        let observers = configs.get(OBSERVER_REPLICAS).map(String::as_str);
        let observers = parse_observers(observers.unwrap_or_default());
        records.extend(become_observers(image, topic, observers)?);
    }
    check_record_count(records.len() + usize::from(min_isr_changed))?;
    if min_isr_changed && image.is_elr_enabled() {
        let topic_name = match resource.resource_type {
            ResourceType::Topic => resource.name.to_string(),
            _ => String::new(),
        };
        let last_leaders = keep_last_leaders(image, &topic_name);
        records.push(ClearElrRecord { topic_name }.into());
        records.extend(last_leaders);
    }
    Ok(records)
}

/// The records that restore `last_known_elr` of leaderless partitions after a `ClearElrRecord`,
/// which clears it too. Without it such a partition would never get a leader again. An empty
/// `topic_name` means all topics.
fn keep_last_leaders(image: &ClusterImage, topic_name: &str) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    for topic in image
        .topics()
        .filter(|topic| topic_name.is_empty() || *topic.name == *topic_name)
    {
        for (partition_id, partition) in (0..).zip(&topic.partitions) {
            let mut last_known: Vec<i32> = partition.last_known_elr.iter().map(|id| id.0).collect();
            if last_known.is_empty() {
                last_known.extend(partition.eligible_leader_replicas.first().map(|id| id.0));
            }
            if partition.leader.is_none() && !last_known.is_empty() {
                let record = PartitionChangeRecord {
                    topic_id: topic.id.0,
                    partition_id,
                    last_known_elr: Some(last_known),
                    ..PartitionChangeRecord::default()
                };
                records.push(record.into());
            }
        }
    }
    records
}

/// While eligible leader replicas are in use, refuses to set `min.insync.replicas` for one broker
/// or to remove the cluster's default: leaders and controller must agree on the value (KIP-966).
fn check_min_isr_change(
    image: &ClusterImage,
    resource: &ConfigResource,
    key: &str,
    has_value: bool,
) -> Result<(), ClusterError> {
    if key != MIN_INSYNC_REPLICAS
        || resource.resource_type != ResourceType::Broker
        || !image.is_elr_enabled()
    {
        return Ok(());
    }
    match (resource.name.is_empty(), has_value) {
        (false, _) => Err(ClusterError::InvalidConfig(
            "Broker-level min.insync.replicas cannot be altered while ELR is enabled.".to_owned(),
        )),
        (true, false) => Err(ClusterError::InvalidConfig(
            "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.".to_owned(),
        )),
        (true, true) => Ok(()),
    }
}

/// Refuses to configure a topic or node that does not exist. Groups and client metrics
/// subscriptions need not exist beforehand.
fn check_existence(
    image: &ClusterImage,
    resource: &ConfigResource,
    rules: &dyn ConfigRules,
) -> Result<(), ClusterError> {
    match resource.resource_type {
        ResourceType::Broker if resource.name.is_empty() => Ok(()),
        ResourceType::Broker => {
            let id = resource.name.parse::<i32>().map_err(|_| {
                ClusterError::InvalidRequest("Invalid broker name ".to_owned() + &resource.name)
            })?;
            let is_broker = image.broker(highwater_types::BrokerId(id)).is_some();
            if is_broker || image.controllers().contains_key(&id) || rules.is_voter(id) {
                Ok(())
            } else {
                Err(ClusterError::BrokerIdNotRegistered(format!(
                    "No node with id {id} found."
                )))
            }
        }
        ResourceType::Topic if image.topic(&resource.name).is_none() => {
            Err(ClusterError::UnknownTopicOrPartition(format!(
                "The topic '{}' does not exist.",
                resource.name
            )))
        }
        ResourceType::Topic | ResourceType::ClientMetrics | ResourceType::Group => Ok(()),
    }
}
