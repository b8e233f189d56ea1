//! The ids of groups and members, and the partition that stores a group.

use std::sync::Arc;

use highwater_wire::java::java_hash;

/// The internal topic that holds groups and committed offsets.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";

/// A group's id.
pub type GroupId = Arc<str>;

/// A member's id, made by the coordinator.
pub type MemberId = Arc<str>;

/// The partition of `__consumer_offsets` that a group belongs to: Java's `String.hashCode` without its sign, modulo the
/// number of partitions, so that a data directory of Apache Kafka keeps its groups.
pub fn partition_for(group_id: &str, partitions: i32) -> i32 {
    let hash = java_hash(group_id);
    // The one value without a positive counterpart counts as 0, as in Kafka.
    hash.checked_abs().unwrap_or(0) % partitions.max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partition_is_that_of_java() {
        // "g1".hashCode() == 3242, "polygenelubricants".hashCode() == Integer.MIN_VALUE, as Java computes them.
        assert_eq!(partition_for("g1", 50), 3242 % 50);
        assert_eq!(partition_for("", 50), 0);
        // A negative one: "movers".hashCode() == -1068262958; Kafka 4.4.0 keeps that group in partition 8 of 50.
        assert_eq!(partition_for("movers", 50), 8);
        assert_eq!(partition_for("polygenelubricants", 50), 0);
        // Two UTF-16 units: 0xD83D * 31 + 0xDE00.
        assert_eq!(
            partition_for("\u{1F600}", 1_000_000),
            (0xD83D * 31 + 0xDE00) % 1_000_000
        );
    }
}
