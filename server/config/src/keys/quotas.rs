//! Keys: quotas.

use crate::key::ConfigKey;
use crate::value::ConfigType::{Int, Long};

pub(super) const KEYS: &[ConfigKey] = &[
    ConfigKey::new("replication.quota.window.num", Int, Some("11"))
        .at_least(1)
        .doc("Samples kept for replication quotas."),
    ConfigKey::new("replication.quota.window.size.seconds", Int, Some("1"))
        .at_least(1)
        .doc("Length of one sample for replication quotas."),
    ConfigKey::new(
        "leader.replication.throttled.rate",
        Long,
        Some("9223372036854775807"),
    )
    .at_least(0)
    .cluster_wide()
    .internal()
    .doc("Bytes a second that a leader sends to throttled followers."),
    ConfigKey::new(
        "follower.replication.throttled.rate",
        Long,
        Some("9223372036854775807"),
    )
    .at_least(0)
    .cluster_wide()
    .internal()
    .doc("Bytes a second that a throttled follower fetches."),
    ConfigKey::new(
        "replica.alter.log.dirs.io.max.bytes.per.second",
        Long,
        Some("9223372036854775807"),
    )
    .at_least(0)
    .cluster_wide()
    .internal()
    .doc("Bytes a second that a broker copies between its log directories."),
];
