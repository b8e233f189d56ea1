//! The fetch position in one partition.

use crate::admin::{KafkaError, Results, TopicPartition};

/// A leader's ListOffsets response with the starting offsets of partitions.
pub(super) struct ListedOffsets {
    pub(super) leader: i32,
    pub(super) partitions: Vec<TopicPartition>,
    pub(super) result: Result<Results<i64>, KafkaError>,
}

/// How far a partition is read.
#[derive(Debug, Clone, Default)]
pub(super) struct Position {
    /// The offset to fetch next; `None` until it is known.
    pub(super) fetch: Option<i64>,
    /// The offset that may be committed while `fetch` is not known.
    pub(super) consumed: Option<i64>,
    pub(super) leader: Option<i32>,
    /// Whether the group's committed offset has been fetched, so that it is not fetched again.
    pub(super) has_asked_group: bool,
    /// The partition's place in a fetch, lowest first. A leader fills its response in that order, so a partition gets
    /// the highest rank after each turn.
    pub(super) rank: u64,
}

impl Position {
    /// Whether the leader or the offset must be looked up before the partition can be fetched.
    pub(super) fn is_incomplete(&self) -> bool {
        self.fetch.is_none() || self.leader.is_none()
    }

    pub(super) fn begin_at(&mut self, offset: i64) {
        (self.fetch, self.consumed) = (Some(offset), Some(offset));
    }
}

pub(super) fn no_offset(partitions: &[TopicPartition]) -> KafkaError {
    let names: Vec<_> = partitions.iter().map(ToString::to_string).collect();
    KafkaError::of_client(
        "NoOffsetForPartitionException",
        format!(
            "Undefined offset with no reset policy for partitions: [{}]",
            names.join(", ")
        ),
    )
}
