//! What a topic's configuration means for its partitions on this broker.

use std::collections::BTreeMap;

use highwater_storage::LogConfig;
use highwater_storage::log_config::topic_config_key;

use crate::cluster::ClusterImage;
use crate::state::leader::LeaderConfig;

/// The topic defaults that the broker's own configuration gives, by topic key.
pub type LogDefaults = BTreeMap<&'static str, String>;

/// Resolves the settings of `topic`: its own configuration overrides the broker's `defaults`,
/// which override Kafka's. Each stored value is judged by itself, so one that cannot be used
/// leaves the others in effect.
#[must_use]
pub fn topic_settings(image: &ClusterImage, topic: &str, defaults: &LogDefaults) -> LogConfig {
    let nothing = BTreeMap::new();
    let configs = image.topic_configs(topic).map_or(&nothing, |own| &**own);
    LogConfig::from_stored(defaults, configs)
}

/// The part of the settings that the leader's state machine needs.
pub(super) fn leader_config(settings: &LogConfig) -> LeaderConfig {
    LeaderConfig {
        min_insync_replicas: usize::try_from(settings.min_insync_replicas).unwrap_or(1),
        observers: settings.highwater_observer_replicas.to_vec(),
    }
}

/// Warns of the stored settings of `topic` that a request could not set, and says what holds in their place.
pub(super) fn warn_of_unusable(image: &ClusterImage, topic: &str) {
    for (key, stored) in image
        .topic_configs(topic)
        .into_iter()
        .flat_map(|own| &**own)
    {
        let known = topic_config_key(key);
        if known.is_some_and(|known| known.parse(stored).is_ok()) {
            continue;
        }
        // The value of an unknown key is not shown: it may be the secret of a plug-in.
        match known.and_then(|known| known.stored(stored)) {
            Some(value) => tracing::warn!(
                topic,
                key,
                stored,
                in_effect = value.to_string(),
                "a topic's stored setting is not valid in this release"
            ),
            None => tracing::warn!(topic, key, "a topic's stored setting has no effect"),
        }
    }
}
