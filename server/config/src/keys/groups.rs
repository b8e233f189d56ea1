//! Keys: consumer groups and their offsets.

use crate::key::ConfigKey;
use crate::value::ConfigType::*;

pub(super) const KEYS: &[ConfigKey] = &[
    ConfigKey::new("group.min.session.timeout.ms", Int, Some("6000"))
        .doc("Shortest session time-out a member may ask for."),
    ConfigKey::new("group.max.session.timeout.ms", Int, Some("1800000"))
        .doc("Longest session time-out a member may ask for."),
    ConfigKey::new("group.initial.rebalance.delay.ms", Int, Some("3000"))
        .default_here("0")
        .doc("How long the first rebalance of a new group waits for more members."),
    ConfigKey::new("group.max.size", Int, Some("2147483647"))
        .at_least(1)
        .doc("Most members of one group."),
    ConfigKey::new("group.coordinator.threads", Int, Some("4"))
        .at_least(1)
        .no_counterpart("groups are served where their requests arrive")
        .doc("Threads of the group coordinator."),
    ConfigKey::new("group.coordinator.background.threads", Int, Some("2"))
        .at_least(1)
        .no_counterpart("background work runs on the shared runtime")
        .doc("Threads for the group coordinator's background work."),
    ConfigKey::new(
        "group.coordinator.cached.buffer.max.bytes",
        Int,
        Some("1048588"),
    )
    .at_least(524288)
    .cluster_wide()
    .no_counterpart("buffers are given back")
    .doc("Buffer the group coordinator keeps for its next write."),
    ConfigKey::new("offsets.topic.num.partitions", Int, Some("50"))
        .at_least(1)
        .doc("Partitions of `__consumer_offsets`."),
    ConfigKey::new("offsets.topic.replication.factor", Short, Some("3"))
        .default_here("1")
        .at_least(1)
        .doc("Replicas of `__consumer_offsets`. When not set: one for each broker, at most 3."),
    ConfigKey::new("offsets.topic.segment.bytes", Int, Some("104857600"))
        .at_least(1)
        .doc("Segment size of `__consumer_offsets`."),
    ConfigKey::new("offsets.topic.compression.codec", Int, Some("0")).doc(
        "Codec of the batches in `__consumer_offsets`: 0 none, 1 gzip, 2 snappy, 3 \
             lz4, 4 zstd.",
    ),
    ConfigKey::new("offsets.retention.minutes", Int, Some("10080"))
        .at_least(1)
        .doc("How long the offsets of an empty group are kept."),
    ConfigKey::new("offsets.retention.check.interval.ms", Long, Some("600000"))
        .at_least(1)
        .doc("How often expired offsets are looked for."),
    ConfigKey::new("offset.metadata.max.bytes", Int, Some("4096"))
        .doc("Longest metadata text of a committed offset."),
    ConfigKey::new("offsets.commit.timeout.ms", Int, Some("5000"))
        .at_least(1)
        .doc("How long an offset commit may wait for its replicas."),
    ConfigKey::new("offsets.load.buffer.size", Int, Some("5242880"))
        .at_least(1)
        .no_counterpart("logs are read through the page cache")
        .doc("Bytes read at a time when `__consumer_offsets` is loaded."),
];
