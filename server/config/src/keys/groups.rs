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
        .doc("Most members of a classic group."),
    ConfigKey::new("group.coordinator.rebalance.protocols", List, Some("classic,consumer,streams")).default_here("classic,consumer").list_of(&["consumer", "classic", "share", "streams"]).doc("Group protocols that are served. `classic` must be among them; `share` and `streams` have no effect."),
    ConfigKey::new("group.consumer.session.timeout.ms", Int, Some("45000")).at_least(1).doc("Session time-out of a member with `group.protocol=consumer`."),
    ConfigKey::new("group.consumer.min.session.timeout.ms", Int, Some("45000")).at_least(1).doc("Lower bound of that time-out, also of a group's own."),
    ConfigKey::new("group.consumer.max.session.timeout.ms", Int, Some("60000")).at_least(1).doc("Upper bound of that time-out, also of a group's own."),
    ConfigKey::new("group.consumer.heartbeat.interval.ms", Int, Some("5000")).at_least(1).doc("Heartbeat interval of a member with `group.protocol=consumer`. When not set: shorter while its group changes."),
    ConfigKey::new("group.consumer.min.heartbeat.interval.ms", Int, Some("5000")).at_least(1).doc("Lower bound of that setting, also of a group's own."),
    ConfigKey::new("group.consumer.max.heartbeat.interval.ms", Int, Some("15000")).at_least(1).doc("Upper bound of that setting, also of a group's own."),
    ConfigKey::new("group.consumer.assignment.interval.ms", Int, Some("1000")).at_least(0).cluster_wide().doc("Shortest time between two assignments that the broker makes for a group."),
    ConfigKey::new("group.consumer.min.assignment.interval.ms", Int, Some("0")).at_least(0).doc("Lower bound of that time, also of a group's own."),
    ConfigKey::new("group.consumer.max.assignment.interval.ms", Int, Some("15000")).at_least(0).doc("Upper bound of that time, also of a group's own."),
    ConfigKey::new("group.consumer.max.size", Int, Some("2147483647")).at_least(1).doc("Most members of a group with the consumer protocol."),
    ConfigKey::new("group.consumer.assignors", List, Some("uniform,range")).doc("Assignors that members may ask for, of `uniform` and `range`; the first is the default."),
    ConfigKey::new("group.consumer.migration.policy", Text, Some("bidirectional")).one_of_ignoring_case(&["DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"]).doc("Whether a group with members may change from the classic to the consumer protocol (`upgrade`), back (`downgrade`), both or neither (`disabled`)."),
    ConfigKey::new("group.consumer.regex.refresh.interval.ms", Int, Some("600000")).at_least(10000).internal().doc("How often the regular expressions of subscriptions are resolved again."),
    ConfigKey::new("group.consumer.assignor.offload.enable", Boolean, Some("true")).cluster_wide().internal().no_counterpart("an assignment is made in the heartbeat that needs it").doc("Whether assignments are worked out on a background thread."),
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
