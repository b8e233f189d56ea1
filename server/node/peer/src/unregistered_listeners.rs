//! The warning about listeners that a dynamic config has added, moved or removed.
//!
//! A broker registers the listeners of its static configuration, also after a restart, and the other brokers direct
//! clients only to those.

use std::collections::BTreeSet;
use std::sync::Arc;

use highwater_config::DynamicConfig;
use highwater_controller::metadata::MetadataSubscriber;
use highwater_replication::cluster::ClusterImage;
use parking_lot::Mutex;

/// Warns once of each such listener, now or as soon as there is a second broker. The subscriber must come after the one
/// that applies changes to `config`.
pub fn warn_of_unregistered_listeners(
    config: &Arc<DynamicConfig>,
    image: &ClusterImage,
) -> MetadataSubscriber {
    let (config, reported) = (Arc::clone(config), Mutex::default());
    let look = move |image: &ClusterImage| {
        let new = unreported(&config, image.brokers().len(), &mut reported.lock());
        for listener in new {
            tracing::warn!(
                "the other brokers do not know that a dynamic config has added, moved or removed the listener \
                 {listener}, so its clients cannot reach all partitions and groups: make the same change to listeners \
                 and advertised.listeners in the settings of every broker, and restart the brokers one at a time"
            );
        }
    };
    look(image);
    Box::new(move |image, delta| {
        if !delta.changed_configs.is_empty() || !delta.changed_brokers.is_empty() {
            look(image);
        }
    })
}

/// The listeners to warn of now, which then count as `reported`.
fn unreported(
    config: &DynamicConfig,
    brokers: usize,
    reported: &mut BTreeSet<String>,
) -> Vec<String> {
    if brokers < 2 {
        return Vec::new();
    }
    let before = std::mem::replace(reported, config.changed_listeners());
    reported.difference(&before).cloned().collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use highwater_config::StaticConfig;

    use super::*;

    #[test]
    fn a_changed_listener_is_reported_once_where_there_are_other_brokers() {
        let own = [
            ("listeners", "A://h:1,B://h:2"),
            ("advertised.listeners", "A://h:1"),
            ("inter.broker.listener.name", "A"),
            (
                "listener.security.protocol.map",
                "A:PLAINTEXT,B:PLAINTEXT,C:PLAINTEXT",
            ),
        ];
        let config = DynamicConfig::new(StaticConfig::from_entries(own).unwrap()).unwrap();
        let mut reported = BTreeSet::new();
        for (listeners, brokers, expected) in [
            ("A://h:1,B://h:2,C://h:3", 1, ""),
            ("A://h:1,B://h:2,C://h:3", 2, "C"),
            ("A://h:1,B://h:2,C://h:3", 3, ""),
            ("A://h:1,B://h:4,C://h:3", 3, "B"),
            ("A://h:1,B://h:2", 3, ""),
            ("A://h:1", 3, "B"),
        ] {
            let stored = BTreeMap::from([("listeners".to_owned(), listeners.to_owned())]);
            config.apply(&BTreeMap::new(), &stored);
            let new = unreported(&config, brokers, &mut reported);
            assert_eq!(new.concat(), expected, "{listeners} with {brokers}");
        }
    }
}
