//! The warnings at a start about settings of a node that have no effect, because the metadata has another value,
//! about values that stay in force from earlier starts, and about stored ACLs that are not understood or match no client.

use highwater_config::{ConfigSource, DynamicConfig};
use highwater_replication::cluster::acls::host_warnings;
use highwater_replication::cluster::{ClusterImage, ConfigResource};
use highwater_replication::runtime::log_names;
use highwater_storage::BrokerId;

use super::internal_topics::InternalTopic;

const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";
const ALTER: &str = "highwater configs --bootstrap-server HOST:PORT --alter";

/// Warns of each such setting, with the command that puts it into effect. `image` must be current.
pub fn warn_of_outranked_settings(config: &DynamicConfig, image: &ClusterImage) {
    for warning in warnings(config, image) {
        // A warning about a setting begins with its key.
        if warning.starts_with(MIN_INSYNC_REPLICAS) {
            tracing::warn!(name: log_names::OUTRANKED_MIN_ISR, "{warning}");
        } else {
            tracing::warn!("{warning}");
        }
    }
}

fn warnings(config: &DynamicConfig, image: &ClusterImage) -> Vec<String> {
    let mut warnings = of_broker_settings(config, image);
    warnings.extend(config.remembered().iter().map(|(key, value)| {
        format!(
            "{key}={value} is remembered from an earlier start, because it keeps more than the default. To change it, \
             write a value in this node's settings"
        )
    }));
    for topic in InternalTopic::OF_COORDINATORS {
        warnings.extend(of_internal_topic(topic, config, image));
    }
    let acls = image.acls().iter().map(|(_, acl)| acl);
    let unknown = acls.filter(|acl| acl.pattern_type.is_unknown() || acl.permission.is_unknown());
    warnings.extend(unknown.map(|acl| {
        format!("this node cannot interpret a stored ACL, so that ACL allows nothing and may deny more than intended: \
             {acl}")
    }));
    let hosts = image.acls().iter().map(|(_, acl)| acl.host.as_str());
    warnings.extend(host_warnings(hosts));
    warnings
}

/// What was stored for all brokers or for this one. Passwords are not compared.
fn of_broker_settings(config: &DynamicConfig, image: &ClusterImage) -> Vec<String> {
    let id = config.current().node_id;
    let stored = |resource| {
        let entries = image.configs(&resource);
        entries
            .map(|entries| (**entries).clone())
            .unwrap_or_default()
    };
    let all_brokers = stored(ConfigResource::default_broker());
    let this_broker = stored(ConfigResource::broker(BrokerId(id)));
    let entries = config.describe(&all_brokers, &this_broker).into_iter();
    let warnings = entries.filter(|entry| !entry.read_only).filter_map(|entry| {
        let (name, stored) = (&entry.name, entry.value.as_ref()?);
        let own = entry.synonyms.iter().find(|synonym| {
            // A key without a listener's prefix still counts for the other listeners.
            let is_replaced = synonym.name == *name || !name.starts_with("listener.name.");
            synonym.source == ConfigSource::StaticBroker && is_replaced && config.is_set_at_start(&synonym.name)
        })?;
        let value = own.value.as_ref().filter(|value| *value != stored)?;
        let cure = match entry.source {
            ConfigSource::DynamicBroker => format!("--entity-name {id} --delete-config {name}"),
            // Every cluster has this one from its first start, and it cannot be deleted (KIP-966).
            ConfigSource::DynamicDefaultBroker if name == MIN_INSYNC_REPLICAS => {
                format!("--entity-default --add-config {name}={value}")
            }
            ConfigSource::DynamicDefaultBroker => format!("--entity-default --delete-config {name}"),
            ConfigSource::StaticBroker | ConfigSource::Default => return None,
        };
        Some(format!(
            "{} in this node's settings has no effect: the cluster's metadata has {name}={stored}. To use the node's \
             value: {ALTER} --entity-type brokers {cure}",
            own.name
        ))
    });
    warnings.collect()
}

/// What a coordinator's topic was created with.
fn of_internal_topic(
    topic: InternalTopic,
    config: &DynamicConfig,
    image: &ClusterImage,
) -> Vec<String> {
    let name = topic.name();
    let Some(stored) = image.topic_configs(name) else {
        return Vec::new();
    };
    // The replication factor matters only for keys that the node does not set.
    let wanted = topic.configs(config, 1);
    let copied = topic.copied_keys().iter();
    let set = copied.filter(|(key, _)| config.is_set_at_start(key));
    let warnings = set.filter_map(|(key, topic_key)| {
        let (_, value) = wanted.iter().find(|(other, _)| other == topic_key)?;
        let stored = stored.get(*topic_key).filter(|stored| *stored != value)?;
        Some(format!(
            "{key} in this node's settings has no effect: {name} exists and has {topic_key}={stored}. To use the node's \
             value: {ALTER} --entity-type topics --entity-name {name} --add-config {topic_key}={value}"
        ))
    });
    warnings.collect()
}

#[cfg(test)]
mod tests {
    use highwater_config::StaticConfig;
    use highwater_replication::cluster::MetadataRecord;
    use highwater_replication::cluster::records::{
        AccessControlEntryRecord, ConfigRecord, TopicRecord,
    };

    use super::*;

    const TRANSACTIONS: &str = "__transaction_state";

    /// The commands that node 1 suggests with these settings, when `resource` has `key=value`.
    fn cures(
        own: &[(&str, &str)],
        resource: &ConfigResource,
        key: &str,
        value: &str,
    ) -> Vec<String> {
        let config = StaticConfig::from_entries(own.iter().copied()).unwrap();
        let topic = TopicRecord {
            name: TRANSACTIONS.to_owned(),
            topic_id: uuid::Uuid::from_u128(7),
        };
        let stored = ConfigRecord {
            resource_type: resource.resource_type.id(),
            resource_name: resource.name.to_string(),
            name: key.to_owned(),
            value: Some(value.to_owned()),
        };
        let records: [MetadataRecord; 2] = [topic.into(), stored.into()];
        let (image, _) = ClusterImage::empty("c").apply(&records, 1, 1).unwrap();
        let warnings = warnings(&DynamicConfig::new(config).unwrap(), &image);
        let cure = |text: &String| text.split_once("--entity-type ").unwrap().1.to_owned();
        warnings.iter().map(cure).collect()
    }

    #[test]
    fn min_insync_replicas_is_named_only_if_the_node_sets_another_value() {
        let all = ConfigResource::default_broker();
        let with = |own: &[_]| cures(own, &all, MIN_INSYNC_REPLICAS, "1");
        assert_eq!(
            with(&[(MIN_INSYNC_REPLICAS, "2")]),
            ["brokers --entity-default --add-config min.insync.replicas=2"]
        );
        assert_eq!(with(&[(MIN_INSYNC_REPLICAS, "1")]), [""; 0]);
        assert_eq!(with(&[]), [""; 0]);
    }

    #[test]
    fn other_stored_values_are_to_be_deleted_also_where_the_node_uses_another_unit() {
        let own = [("log.retention.hours", "168")];
        let of = |resource| cures(&own, &resource, "log.retention.ms", "1000");
        assert_eq!(
            of(ConfigResource::default_broker()),
            ["brokers --entity-default --delete-config log.retention.ms"]
        );
        assert_eq!(
            of(ConfigResource::broker(BrokerId(1))),
            ["brokers --entity-name 1 --delete-config log.retention.ms"]
        );
        assert_eq!(of(ConfigResource::broker(BrokerId(2))), [""; 0]);
    }

    #[test]
    fn what_an_internal_topic_was_created_with_is_named_too() {
        let topic = ConfigResource::topic(TRANSACTIONS);
        let with = |own: &[_], stored| cures(own, &topic, MIN_INSYNC_REPLICAS, stored);
        let own = [("transaction.state.log.min.isr", "2")];
        assert_eq!(
            with(&own, "1"),
            ["topics --entity-name __transaction_state --add-config min.insync.replicas=2"]
        );
        assert_eq!(with(&own, "2"), [""; 0]);
        assert_eq!(with(&[], "2"), [""; 0]);
    }

    #[test]
    fn a_stored_acl_that_matches_no_client_is_named() {
        let acl = AccessControlEntryRecord {
            host: "::1".to_owned(),
            ..Default::default()
        };
        let (image, _) = ClusterImage::empty("c").apply(&[acl.into()], 0, 1).unwrap();
        let config = StaticConfig::from_entries([("node.id", "1")]).unwrap();
        let warnings = warnings(&DynamicConfig::new(config).unwrap(), &image).concat();
        assert!(warnings.contains("0:0:0:0:0:0:0:1"), "{warnings}");
    }
}
