//! Configurations of topics as clients see them: every key with its value, where that comes from, and the broker's
//! keys that set it.

use std::sync::Arc;

use highwater_config::ConfigSynonym;
use highwater_replication::cluster::{ClusterImage, ConfigMap, ConfigResource};
use highwater_storage::TOPIC_CONFIG_KEYS;
use highwater_storage::log_config::ConfigType;
use kafka_protocol::protocol::StrBytes;

use crate::node::ClusterPart;

/// Kafka's id of the kind of resource that stands for the log levels of a broker.
pub(super) const BROKER_LOGGER: i8 = 8;
/// The source of a value that was set on the topic itself.
const TOPIC_CONFIG_SOURCE: i8 = 1;
/// The source of a value that nobody set.
const DEFAULT_CONFIG_SOURCE: i8 = 5;
/// What the names of the topic keys that Apache Kafka lacks begin with.
const OWN_PREFIX: &str = "highwater.";

/// A key that sets a value.
pub(super) struct Synonym {
    pub(super) name: String,
    pub(super) value: Option<String>,
    pub(super) source: i8,
}

/// One key of a topic.
pub(super) struct TopicConfigEntry {
    pub(super) name: &'static str,
    pub(super) value: String,
    pub(super) source: i8,
    /// Kafka's id of the type.
    pub(super) config_type: i8,
    pub(super) documentation: &'static str,
    /// In order of precedence, the highest first.
    pub(super) synonyms: Vec<Synonym>,
}

/// What is set at run time on all brokers and on this one.
pub(super) fn dynamic_broker_configs(
    part: &ClusterPart,
    image: &ClusterImage,
) -> (Arc<ConfigMap>, Arc<ConfigMap>) {
    let of = |resource: &ConfigResource| image.configs(resource).cloned().unwrap_or_default();
    (
        of(&ConfigResource::default_broker()),
        of(&ConfigResource::broker(part.controller.broker_id())),
    )
}

/// Every key of a topic on which `overrides` are set, by name, with the value that is in effect.
///
/// A key that Apache Kafka lacks is left out unless it is set or `asked` for. Tools such as MirrorMaker copy every
/// listed key, and Kafka refuses a topic with an unknown one.
pub(super) fn topic_config_entries(
    part: &ClusterPart,
    image: &ClusterImage,
    overrides: &ConfigMap,
    asked: &[StrBytes],
) -> Vec<TopicConfigEntry> {
    let (all_brokers, this_broker) = dynamic_broker_configs(part, image);
    let defaults = &part.config.current().topic_defaults;
    let keys = TOPIC_CONFIG_KEYS.iter().filter(|key| {
        let is_wanted =
            !key.name.starts_with(OWN_PREFIX) || asked.iter().any(|it| it.as_str() == key.name);
        (is_wanted && !key.internal) || overrides.contains_key(key.name)
    });
    let mut entries: Vec<TopicConfigEntry> = keys
        .map(|key| {
            let synonyms = part
                .config
                .topic_synonyms(key.name, &all_brokers, &this_broker);
            // As in Kafka, a weaker synonym alone (hours of retention) is not reported.
            let strongest = key.synonyms.first().map(|synonym| synonym.name);
            let mut synonyms: Vec<Synonym> = synonyms
                .into_iter()
                .skip_while(|synonym| Some(synonym.name.as_str()) != strongest)
                .map(Synonym::from)
                .collect();
            let set = overrides.get(key.name).and_then(|text| key.stored(text));
            let of_broker = || key.stored(defaults.get(key.name)?);
            let value = (set.clone().or_else(of_broker)).map_or_else(
                || key.default.unwrap_or_default().to_owned(),
                |value| value.to_string(),
            );
            if set.is_some() {
                let own = Synonym {
                    name: key.name.to_owned(),
                    value: Some(value.clone()),
                    source: TOPIC_CONFIG_SOURCE,
                };
                synonyms.insert(0, own);
            }
            TopicConfigEntry {
                name: key.name,
                value,
                source: synonyms
                    .first()
                    .map_or(DEFAULT_CONFIG_SOURCE, |strongest| strongest.source),
                config_type: type_id(key.kind),
                documentation: key.doc,
                synonyms,
            }
        })
        .collect();
    entries.sort_by_key(|entry| entry.name);
    entries
}

impl From<ConfigSynonym> for Synonym {
    fn from(synonym: ConfigSynonym) -> Self {
        Self {
            name: synonym.name,
            value: synonym.value,
            source: synonym.source.code(),
        }
    }
}

/// Kafka's ids of the types (KIP-569).
fn type_id(kind: ConfigType) -> i8 {
    match kind {
        ConfigType::Boolean => 1,
        ConfigType::String => 2,
        ConfigType::Int => 3,
        ConfigType::Long => 5,
        ConfigType::Double => 6,
        ConfigType::List => 7,
    }
}
