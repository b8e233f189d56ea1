//! What was sent to a partition, and what is known to be committed in it.

use std::collections::BTreeMap;
use std::fmt;

use crate::history::answer::{Answer, MayHaveLost};
use crate::history::freshness::Freshness;
use crate::restores::Restores;

pub(super) const NOTHING_LOST: &str = "nothing acknowledged is lost";

/// Unique in a run. It is also the record's value, unless that is a tombstone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RecordId(pub(crate) u64);

impl fmt::Display for RecordId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "v{}", self.0)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) id: RecordId,
    pub(crate) key: u64,
    pub(crate) is_tombstone: bool,
    pub(crate) timestamp: i64,
}

/// A record's place in the order of an idempotent producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Sequence {
    pub(crate) producer_id: i64,
    pub(crate) epoch: i16,
    pub(crate) number: i32,
}

/// What a topic's settings allow brokers to remove.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Cleanup {
    /// `Some` for a compacted topic.
    pub(crate) delete_retention_ms: Option<i64>,
    pub(crate) retention_ms: Option<i64>,
    pub(crate) retention_bytes: Option<usize>,
}

impl Cleanup {
    pub(crate) fn is_compacted(&self) -> bool {
        self.delete_retention_ms.is_some()
    }
}

#[derive(Debug)]
pub(super) struct Sent {
    pub(super) record: Record,
    pub(super) sequence: Option<Sequence>,
    /// When it was first sent: it cannot have been committed earlier.
    pub(super) sent_ms: u64,
    /// The size of the batch in its last record, 0 in the others.
    pub(super) batch_bytes: usize,
    pub(super) refused: Option<Answer>,
    /// Where a broker last said that it is, committed or not.
    pub(super) placed: Option<(i64, Answer)>,
    pub(super) is_duplicated: bool,
}

impl Sent {
    pub(super) fn may_be_after(&self, offset: i64, lost: MayHaveLost<'_>) -> bool {
        self.refused.is_none()
            && (self.placed.is_none_or(|(own, _)| own > offset)
                || self.is_duplicated
                || lost(self.sent_ms))
    }
}

/// A record that was acknowledged with `acks=all`, or given to a consumer.
#[derive(Debug)]
pub(super) struct Committed {
    pub(super) offset: i64,
    pub(super) record: Record,
    pub(super) sent_ms: u64,
    /// The first answer that showed it.
    pub(super) confirmed: Answer,
    /// The first fetch that returned it, and the leader epoch of its batch.
    pub(super) read: Option<(Answer, i32)>,
    /// For a tombstone: the latest answer in which each broker had it.
    pub(super) holders: BTreeMap<i32, Answer>,
    /// The first fetch that skipped it.
    pub(super) skipped: Option<Answer>,
}

impl fmt::Display for Committed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Committed {
            offset, confirmed, ..
        } = self;
        let Record {
            id,
            key,
            timestamp,
            is_tombstone,
        } = self.record;
        let kind = if is_tombstone { "tombstone " } else { "" };
        // Produce requests carry no leader epoch.
        let verb = if confirmed.leader_epoch.is_some() {
            "served"
        } else {
            "acknowledged"
        };
        write!(
            f,
            "{kind}{id} at offset {offset} (key {key}, time {timestamp}, {verb} by {confirmed})"
        )
    }
}

#[derive(Debug, Default)]
pub(crate) struct PartitionHistory {
    pub(super) cleanup: Cleanup,
    pub(super) sent: BTreeMap<RecordId, Sent>,
    pub(super) committed: BTreeMap<i64, Committed>,
    /// The committed records of idempotent producers.
    pub(super) sequences: BTreeMap<Sequence, RecordId>,
    pub(super) freshness: Freshness,
    /// OUT_OF_ORDER_SEQUENCE errors, by the offset of the record before, whose epoch will show
    /// whether they came from a deposed leader.
    pub(super) open_sequence_errors: BTreeMap<i64, Answer>,
    /// By broker and key: the offset of a tombstone that it had, and a fetch that skipped it.
    pub(super) dropped_tombstones: BTreeMap<(i32, u64), (i64, Answer)>,
    /// The highest offset that DeleteRecords was asked for.
    pub(super) deletion_sent: i64,
    /// The latest acknowledged DeleteRecords.
    pub(super) deleted: Option<(i64, Answer)>,
    pub(super) restores: Restores,
    /// The removal of records below this offset has been judged.
    pub(super) judged_log_start: i64,
    /// The highest log start in each leader epoch.
    pub(super) log_starts: BTreeMap<i32, (i64, Answer)>,
    /// The highest high watermark in each leader epoch.
    pub(super) high_watermarks: BTreeMap<i32, (i64, Answer)>,
}

impl PartitionHistory {
    pub(crate) fn new(cleanup: Cleanup) -> Self {
        PartitionHistory {
            cleanup,
            ..Self::default()
        }
    }

    /// The offset after the last record that is known to be committed.
    pub(crate) fn end_offset(&self) -> i64 {
        self.committed
            .last_key_value()
            .map_or(0, |(offset, _)| offset + 1)
    }

    /// The timestamp of the first known record from `offset` on.
    pub(crate) fn timestamp_from(&self, offset: i64) -> Option<i64> {
        let (_, entry) = self.committed.range(offset..).next()?;
        Some(entry.record.timestamp)
    }

    pub(super) fn between(
        &self,
        from: i64,
        to: i64,
    ) -> impl DoubleEndedIterator<Item = &Committed> {
        self.committed
            .range(from..to.max(from))
            .map(|(_, entry)| entry)
    }

    /// Whether the broker's log must reach as far as `entry`.
    pub(super) fn must_know(
        &self,
        answer: &Answer,
        entry: &Committed,
        lost: MayHaveLost<'_>,
    ) -> bool {
        let follows = |earlier| self.freshness.must_know(answer, &earlier);
        (follows(entry.confirmed) || entry.read.is_some_and(|(read, _)| follows(read)))
            && (!lost(entry.sent_ms) || self.freshness.has_led_since(answer, &entry.confirmed))
    }

    /// Whether the broker must agree with `entry` if its log reaches that far. Only after a loss can
    /// a deposed leader have other committed records.
    pub(super) fn must_agree(
        &self,
        answer: &Answer,
        entry: &Committed,
        lost: MayHaveLost<'_>,
    ) -> bool {
        !lost(0) || self.must_know(answer, entry, lost)
    }
}
