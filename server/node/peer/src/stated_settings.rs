//! The settings of a broker that it [states](highwater_replication::cluster::statements) in its registration.

use highwater_config::DynamicConfig;
use highwater_replication::cluster::records::FeatureRange;
use highwater_replication::cluster::statements::Statement;
use highwater_replication::cluster::topic_name::{
    SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC,
};

/// Each key that sets a minimum ISR, with its topic.
const MINIMUMS: [(&str, &str); 3] = [
    ("min.insync.replicas", ""),
    ("transaction.state.log.min.isr", TRANSACTION_STATE_TOPIC),
    (
        "share.coordinator.state.topic.min.isr",
        SHARE_GROUP_STATE_TOPIC,
    ),
];

/// The features that stand for what this start has written down.
pub fn stated_features(config: &DynamicConfig) -> Vec<FeatureRange> {
    let kept = config.written_data_settings().into_iter();
    let kept = kept.map(|(key, value)| Statement::Keeps {
        key: key.to_owned(),
        value,
    });
    let minimums = MINIMUMS.into_iter().filter_map(|(key, topic)| {
        let written = config.static_config().entries().get(key)?;
        Some(Statement::MinIsr {
            topic: topic.to_owned(),
            value: written.trim().parse().ok()?,
        })
    });
    let factor = config
        .static_config()
        .entries()
        .get("default.replication.factor");
    let factor = factor
        .and_then(|text| text.trim().parse().ok())
        .map(Statement::Factor);
    kept.chain(minimums)
        .chain(factor)
        .map(|it| it.to_feature())
        .collect()
}
