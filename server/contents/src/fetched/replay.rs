//! The replay of `_schemas`, for the registry and the tools. It says what to fetch, is given the answer, and decides
//! whether the records continue the state that the caller has built so far.
//!
//! A reader that has seen a schema must also see its tombstone, which compaction removes after `delete.retention.ms`.
//! So a state is continued only by records without gaps. A replay from the start does meet gaps. If it was slow, or
//! its broker was frozen in the middle, the registry repeats it to see whether new gaps have appeared behind it.

use std::ops::ControlFlow;

use highwater_storage::record_batch::{BatchError, Keep};
use highwater_storage::{BrokerId, LeaderEpoch, TopicId};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::{FetchRequest, TopicName};

use crate::fetched::FetchedBatches;

/// The first version in which Produce and Fetch name a topic by its id, which tells a recreated topic from the old one.
pub const BY_TOPIC_ID: i16 = 13;
/// A copy of the topic may have been written in transactions.
pub const READ_COMMITTED: i8 = 1;
/// The first version of Fetch that has [`Position::last_epoch`].
const WITH_LAST_EPOCH: i16 = 12;
const FETCH_BYTES: i32 = 1 << 20;
/// A key or value is cut off here, and is then unreadable.
const MAX_FIELD_BYTES: usize = 16 << 20;

/// One leadership of the topic. While it lasts, no committed record is replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Leader {
    pub topic_id: TopicId,
    pub broker: Option<BrokerId>,
    pub epoch: LeaderEpoch,
}

/// How far the topic has been read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Position {
    pub leader: Leader,
    pub log_start_offset: i64,
    pub offset: i64,
    /// The leader epoch of the last batch that was read, or -1. The leader recognises a diverging log by it.
    pub last_epoch: i32,
}

impl Position {
    /// The request for the next batches, which does not wait.
    pub fn fetch(self, topic: &'static str, version: i16) -> FetchRequest {
        let mut partition = FetchPartition::default()
            .with_current_leader_epoch(self.leader.epoch.0)
            .with_fetch_offset(self.offset)
            .with_partition_max_bytes(FETCH_BYTES);
        if version >= WITH_LAST_EPOCH {
            partition.last_fetched_epoch = self.last_epoch;
        }
        let topic = FetchTopic::default()
            .with_topic(TopicName(topic.into()))
            .with_topic_id(self.leader.topic_id.0)
            .with_partitions(vec![partition]);
        FetchRequest::default()
            .with_min_bytes(1)
            .with_isolation_level(READ_COMMITTED)
            .with_topics(vec![topic])
    }
}

/// Whether the leader's log does not continue what was read.
pub fn is_diverging(fetched: &PartitionData) -> bool {
    fetched.error_code == ResponseError::OffsetOutOfRange.code()
        || fetched.diverging_epoch.end_offset >= 0
}

/// A replay up to the offset at which the topic ended when it began.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Replay {
    pub position: Position,
    pub gaps: Gaps,
    end: i64,
}

/// What the caller does next.
#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    Fetch(Replay),
    Done(Replay),
    /// The log does not continue the state, which must be dropped.
    StartOver,
}

#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    /// Skipping the batch could give its ids to other schemas.
    #[error("the batch at offset {0} is damaged: {1}")]
    Damaged(i64, BatchError),
    /// Another attempt may succeed.
    #[error("its leader returns no records")]
    NoRecords,
    #[error("the replay was abandoned")]
    Abandoned,
}

impl Replay {
    /// A replay of all `offsets` that the leader has, into an empty state.
    pub fn from_start(leader: Leader, offsets: std::ops::Range<i64>) -> Self {
        Self {
            position: Position {
                leader,
                log_start_offset: offsets.start,
                offset: offsets.start,
                last_epoch: -1,
            },
            gaps: Gaps::allowed_before(offsets.end),
            end: offsets.end,
        }
    }

    /// What remains of this replay for a caller whose state has `reached` a position already.
    pub fn after(self, reached: Position) -> Step {
        let leader = self.position.leader;
        // After DeleteRecords, a reader must not keep ids that a restarted registry gives to other schemas.
        if reached.leader.topic_id != leader.topic_id
            || reached.log_start_offset != self.position.log_start_offset
        {
            return Step::StartOver;
        }
        let rest = Self {
            position: Position { leader, ..reached },
            gaps: Gaps::default(),
            end: self.end,
        };
        // A new leader is asked at least once, since it may have other records up to the same offset.
        if reached.leader == leader && reached.offset >= self.end {
            Step::Done(rest)
        } else {
            Step::Fetch(rest)
        }
    }

    /// Passes the offset, key and value of each committed record to `apply`. A tombstone's value is empty.
    pub fn take(
        mut self,
        fetched: &PartitionData,
        mut apply: impl FnMut(i64, &[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<Step, ReplayError> {
        let keep = Keep {
            field_bytes: MAX_FIELD_BYTES,
            ..Keep::default()
        };
        let before = self.position;
        for batch in FetchedBatches::of(fetched) {
            let from = self.position.offset;
            let damaged = |error| ReplayError::Damaged(from, error);
            let batch = batch.map_err(damaged)?;
            let header = &batch.header;
            match self
                .gaps
                .with(from..header.next_offset(), header.records_count)
            {
                Some(gaps) => self.gaps = gaps,
                None => return Ok(Step::StartOver),
            }
            let walked = batch.walk(|offset, _, reader| {
                let record = reader.read(keep, &mut |_, _, _| {})?;
                let [key, value] = [&record.key, &record.value]
                    .map(|field| field.as_ref().map_or(&[][..], |it| &it.start));
                Ok(apply(offset, key, value))
            });
            if walked.map_err(damaged)?.is_break() {
                return Err(ReplayError::Abandoned);
            }
            self.position.offset = header.next_offset();
            self.position.last_epoch = header.partition_leader_epoch;
        }
        if self.position.offset >= self.end {
            Ok(Step::Done(self))
        } else if self.position == before {
            Err(ReplayError::NoRecords)
        } else {
            Ok(Step::Fetch(self))
        }
    }
}

/// The offsets without a record that a replay has passed. By default, none is allowed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Gaps {
    allowed_before: i64,
    count: i64,
}

impl Gaps {
    /// For a replay from the start of a topic that ends at `end`.
    fn allowed_before(end: i64) -> Self {
        Self {
            allowed_before: end,
            count: 0,
        }
    }

    /// Adds those among `offsets`, which have so many `records`. `None` if they are not allowed.
    fn with(self, offsets: std::ops::Range<i64>, records: i32) -> Option<Self> {
        let missing = offsets.end - offsets.start - i64::from(records);
        let count = self.count + missing;
        (missing == 0 || offsets.end <= self.allowed_before).then_some(Self { count, ..self })
    }

    /// Whether a replay from the start may have read a record and missed its tombstone. `previous` are the gaps of the
    /// replay just before it. The retention counts by half, since it begins when the cleaner does.
    pub fn may_hide_tombstone(
        self,
        previous: Option<Self>,
        took_ms: i64,
        retention_ms: i64,
    ) -> bool {
        self.count > 0 && took_ms >= retention_ms / 2 && previous != Some(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_state_is_continued_only_in_the_same_topic_with_the_same_start() {
        let replay = |id, epoch, offsets| {
            let leader = Leader {
                topic_id: TopicId(uuid::Uuid::from_u128(id)),
                broker: None,
                epoch: LeaderEpoch(epoch),
            };
            Replay::from_start(leader, offsets)
        };
        let reached = Position {
            offset: 5,
            ..replay(1, 0, 0..5).position
        };
        assert!(matches!(replay(1, 0, 0..5).after(reached), Step::Done(_)));
        for longer_or_moved in [replay(1, 0, 0..6), replay(1, 1, 0..5)] {
            let step = longer_or_moved.after(reached);
            assert!(matches!(step, Step::Fetch(it) if it.position.offset == 5));
        }
        assert_eq!(replay(2, 0, 0..5).after(reached), Step::StartOver);
        assert_eq!(replay(1, 0, 1..5).after(reached), Step::StartOver);
    }

    #[test]
    fn only_a_replay_from_the_start_passes_gaps_and_only_those_that_were_there_before() {
        assert!(Gaps::default().with(5..8, 3).is_some());
        assert!(Gaps::default().with(5..8, 2).is_none());
        assert!(Gaps::allowed_before(8).with(5..8, 0).is_some());
        assert!(Gaps::allowed_before(8).with(8..10, 1).is_none());
    }

    #[test]
    fn a_slow_replay_is_repeated_until_it_meets_no_new_gaps() {
        let [none, one, two] =
            [9, 8, 7].map(|records| Gaps::allowed_before(9).with(0..9, records).unwrap());
        assert!(!none.may_hide_tombstone(None, 100, 100));
        assert!(!one.may_hide_tombstone(None, 1, 100));
        assert!(one.may_hide_tombstone(None, 100, 100));
        assert!(two.may_hide_tombstone(Some(one), 100, 100));
        assert!(!two.may_hide_tombstone(Some(two), 100, 0));
    }
}
