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

/// The features that stand for what this start has written down, and for those of the `repeated` settings that it
/// leaves out.
pub fn stated_features(
    config: &DynamicConfig,
    repeated: &[(&str, Option<&str>)],
) -> Vec<FeatureRange> {
    let mut kept = config.written_data_settings();
    for &(key, value) in repeated {
        if !kept.iter().any(|(written, _)| *written == key) {
            kept.push((key, value.map(str::to_owned)));
        }
    }
    let kept = kept.into_iter().map(|(key, value)| Statement::Keeps {
        key: key.to_owned(),
        value,
    });
    let written = config.static_config();
    let minimums = MINIMUMS.into_iter().filter_map(|(key, topic)| {
        let (topic, value) = (topic.to_owned(), written.number(key)?);
        Some(Statement::MinIsr { topic, value })
    });
    let factor = written.number("default.replication.factor");
    kept.chain(minimums)
        .chain(factor.map(Statement::Factor))
        .map(|it| it.to_feature())
        .collect()
}
