//! The `name:` of the log events that `highwater cluster` tells its story by. A log line does not show its name.

/// A warning that says no more than that another node is away.
pub const OUTAGE: &str = "outage";
/// A change of leaders or ISRs, with the field `metadata_offset`.
pub const STATE_CHANGE: &str = "state change";
/// A follower cuts its log where it diverges, with the fields `topic_partition`, `log_end_offset` and `offset`.
pub const TRUNCATION: &str = "truncation";
/// The cluster's `min.insync.replicas` differs from the node's.
pub const OUTRANKED_MIN_ISR: &str = "outranked min.insync.replicas";
