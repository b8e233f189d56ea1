//! What is observed, as plain data that may be used outside the node's process.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use highwater_replication::runtime::partition::{PartitionView, RoleView};
use highwater_storage::log::LogStatus;
use highwater_storage::record_batch::{
    BatchHeader, Batches, ControlRecord, DecompressLimits, EndTransactionMarker, Record,
    decode_records, verify_crc,
};
use highwater_storage::{AbortedTxn, BrokerEpoch, LeaderEpoch, TopicId};

use super::judges::syncs::Syncs;

/// A partition of one incarnation of a topic.
pub(super) type PartitionId = (TopicId, i32);

/// What the markers of a log say about a batch. One outside a transaction counts as committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Decision {
    Open,
    Committed,
    Aborted,
}

/// A stored batch with a valid CRC.
pub(crate) struct Batch {
    pub(super) header: BatchHeader,
    pub(super) bytes: Bytes,
    records: OnceLock<Vec<Record>>,
}

impl Batch {
    /// The valid batches at the start of `bytes`, and whether nothing else follows.
    pub(super) fn parse_all(bytes: &Bytes) -> (Vec<Arc<Self>>, bool) {
        let valid = Batches::new(bytes)
            .map_while(Result::ok)
            .take_while(|(_, batch)| verify_crc(batch).is_ok());
        let batches: Vec<_> = valid
            .map(|(header, batch)| {
                Arc::new(Self {
                    header,
                    bytes: bytes.slice_ref(batch),
                    records: OnceLock::new(),
                })
            })
            .collect();
        let size: usize = batches.iter().map(|batch| batch.bytes.len()).sum();
        (batches, size == bytes.len())
    }

    pub(super) fn records(&self) -> &[Record] {
        self.records.get_or_init(|| {
            decode_records(&self.bytes, DecompressLimits::default())
                .and_then(Iterator::collect)
                .expect("a stored batch with a valid CRC can be decoded")
        })
    }

    /// Of a marker that still has its record.
    fn marker(&self) -> Option<EndTransactionMarker> {
        let record = self.is_control().then(|| self.records().first())??;
        match ControlRecord::parse(record.key.as_deref(), record.value.as_deref()).ok()? {
            ControlRecord::EndTransaction(marker) => Some(marker),
            ControlRecord::Other { .. } => None,
        }
    }

    fn decision(&self) -> Option<Decision> {
        Some(if self.marker()?.is_commit {
            Decision::Committed
        } else {
            Decision::Aborted
        })
    }

    /// Whether it is the abort marker that a start writes into a hole. It decides a transaction like any other, but
    /// counts as a part of the gap when logs are compared.
    pub(super) fn is_stand_in(&self) -> bool {
        self.marker().is_some_and(|it| it.coordinator_epoch == -1)
    }

    /// Whether both are the same append. Compaction may have removed different records from each.
    pub(super) fn matches(&self, other: &Self, is_compacted: bool) -> bool {
        let identity = |batch: &Self| {
            let offsets = (batch.base_offset, batch.last_offset_delta);
            let producer = (batch.producer_id, batch.producer_epoch, batch.base_sequence);
            (offsets, batch.partition_leader_epoch, producer)
        };
        let agrees = |ours: &Record| {
            let mut theirs = other.records().iter();
            theirs.all(|theirs| theirs.offset != ours.offset || theirs == ours)
        };
        self.bytes == other.bytes
            || (is_compacted
                && identity(self) == identity(other)
                && self.records().iter().all(agrees))
    }
}

impl Deref for Batch {
    type Target = BatchHeader;

    fn deref(&self) -> &BatchHeader {
        &self.header
    }
}

impl fmt::Debug for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (first, last) = (self.base_offset, self.last_offset());
        let (epoch, crc) = (self.partition_leader_epoch, self.crc);
        write!(f, "batch {first}..={last} (epoch {epoch}, CRC {crc:08x})")
    }
}

/// The batches of a replica.
#[derive(Debug, Clone, Default)]
pub(crate) struct Contents {
    pub(super) start_offset: i64,
    pub(super) end_offset: i64,
    /// With those of the first segments that lie below the start.
    pub(super) batches: Arc<Vec<Arc<Batch>>>,
}

impl Contents {
    /// The batches that reach `offset`, also below the start.
    pub(super) fn reaching(&self, offset: i64) -> &[Arc<Batch>] {
        let before = self
            .batches
            .partition_point(|batch| batch.last_offset() < offset);
        &self.batches[before..]
    }

    /// The batches that can be fetched.
    pub(super) fn visible(&self) -> &[Arc<Batch>] {
        self.reaching(self.start_offset)
    }

    /// The end of the last offsets between the start and the end that have no batch.
    pub(super) fn last_gap_end(&self) -> Option<i64> {
        let mut next = self.start_offset;
        let batches = self.visible().iter().filter(|it| !it.is_stand_in());
        let after_gaps = batches
            .filter(|batch| batch.base_offset > std::mem::replace(&mut next, batch.next_offset()));
        after_gaps.map(|batch| batch.base_offset).max()
    }

    /// Whether `whole` starts behind this log's last gap, or is empty and starts in it, and no open transaction may have
    /// lost its marker in a gap.
    pub(super) fn could_replace(&self, whole: &Self) -> bool {
        let start = whole.start_offset;
        self.last_gap_end().is_none_or(|end| {
            let mut open = self.decisions().filter(|(_, it)| *it == Decision::Open);
            let first = self.reaching(start).first();
            let is_empty_in_gap =
                whole.end_offset == start && first.is_some_and(|it| it.base_offset == end);
            (end <= start || is_empty_in_gap)
                && open.all(|(batch, _)| batch.base_offset >= end)
                && !self.visible().iter().any(|it| it.is_stand_in())
        })
    }

    /// The old batches that a backup has put in front of what this log was `before`, if a hole lies between the two.
    pub(super) fn restored_apart_from(&self, before: &Self) -> Option<Self> {
        let first = before.batches.first()?.base_offset;
        let visible = self.visible().iter();
        let is_old = |it: &&Arc<Batch>| it.base_offset < first && !it.is_stand_in();
        let old = Vec::from_iter(visible.take_while(is_old).cloned());
        let end_offset = old.last()?.next_offset();
        (end_offset < first.min(before.start_offset)).then(|| Self {
            start_offset: self.start_offset,
            end_offset,
            batches: Arc::new(old),
        })
    }

    /// The visible batches other than markers, the newest first.
    pub(super) fn decisions(&self) -> impl Iterator<Item = (&Batch, Decision)> {
        let mut markers = BTreeMap::new();
        self.visible().iter().rev().filter_map(move |batch| {
            if batch.is_control() {
                markers.insert(batch.producer_id, batch.decision()?);
                return None;
            }
            let decision = if batch.is_transactional() {
                *markers.get(&batch.producer_id).unwrap_or(&Decision::Open)
            } else {
                Decision::Committed
            };
            Some((&**batch, decision))
        })
    }

    /// The latest committed record of each key, from an offset on.
    pub(super) fn latest_by_key(&self, from: i64) -> BTreeMap<&Bytes, &Record> {
        let mut latest = BTreeMap::new();
        let committed = self
            .decisions()
            .filter(|(_, decision)| *decision == Decision::Committed);
        for record in committed.flat_map(|(batch, _)| batch.records().iter().rev()) {
            if let Some(key) = &record.key
                && record.offset >= from
            {
                latest.entry(key).or_insert(record);
            }
        }
        latest
    }

    /// The first batch that shares an offset with `other`.
    pub(super) fn overlapping(&self, other: &Batch) -> Option<&Arc<Batch>> {
        let found = self.reaching(other.base_offset).first();
        found.filter(|found| found.base_offset <= other.last_offset() && !found.is_stand_in())
    }

    /// Whether `batch` is here, or retention or compaction may have removed it.
    pub(super) fn covers(&self, batch: &Batch, is_compacted: bool) -> bool {
        batch.last_offset() < self.start_offset
            || batch.is_stand_in()
            || match self.overlapping(batch) {
                Some(own) => own.matches(batch, is_compacted),
                None => is_compacted && batch.last_offset() < self.end_offset,
            }
    }
}

/// A replica at one instant.
#[derive(Debug, Clone)]
pub(crate) struct ReplicaSample {
    pub(super) view: Arc<PartitionView>,
    pub(super) status: LogStatus,
    pub(super) contents: Contents,
    /// The offset below which the log takes its batches to be on disk.
    pub(super) synced_offset: i64,
    pub(super) syncs: Syncs,
    /// Whether the log was opened or created since the last sample.
    pub(super) is_first: bool,
    /// Whether the log had a hole when this run opened it.
    pub(super) had_hole: bool,
    /// Whether the log was compacted, and without evidence that it has its end, when this run opened it.
    pub(super) may_have_lost_end: bool,
    /// Whether anything but appends and retention has changed the batches since the last sample.
    pub(super) is_rewritten: bool,
    /// Offset of the node's metadata; `None` while it is applying a change.
    pub(super) metadata_offset: Option<i64>,
    /// Whether retention or compaction that began before the log's settings changed may still be at work.
    pub(super) uses_earlier_settings: bool,
    /// No node's clock has shown a later time.
    pub(super) max_wall_ms: i64,
}

impl ReplicaSample {
    /// Whether the log still ends in a hole with which it was opened, as a leader's does until its first append.
    pub(super) fn ends_in_hole(&self) -> bool {
        let log = &self.contents;
        let last = log.visible().last();
        (self.had_hole || self.may_have_lost_end)
            && log.end_offset == self.status.recovered_end_offset
            && last.map_or(log.start_offset, |last| last.next_offset()) < log.end_offset
    }

    /// Of a leader: the epoch since which it leads without a break.
    pub(super) fn led_since(&self) -> Option<LeaderEpoch> {
        match self.view.role {
            RoleView::Leader { led_since, .. } => Some(led_since),
            RoleView::Follower | RoleView::None => None,
        }
    }

    /// Of a leader: its log end offset when the epoch began.
    pub(super) fn epoch_start_offset(&self) -> Option<i64> {
        match self.view.role {
            RoleView::Leader {
                epoch_start_offset, ..
            } => Some(epoch_start_offset),
            RoleView::Follower | RoleView::None => None,
        }
    }
}

/// A partition's entries in the checkpoint files of its log directory.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Checkpoints {
    pub(super) log_start_offset: Option<i64>,
    pub(super) recovery_point: Option<i64>,
    pub(super) high_watermark: Option<i64>,
    pub(super) cleaner_offset: Option<i64>,
}

/// The answers of a log's derived state, at the instant of a [`ReplicaSample`].
#[derive(Debug, Default)]
pub(crate) struct Answers {
    /// Fetch offsets, and the base offset of the batch that was read.
    pub(super) by_offset: Vec<(i64, Option<i64>)>,
    /// Timestamps, and the offset that was found.
    pub(super) by_time: Vec<(i64, Option<i64>)>,
    pub(super) segment_max_timestamps: Vec<Option<i64>>,
    pub(super) checkpoints: Checkpoints,
    pub(super) aborted: Vec<AbortedTxn>,
    pub(super) last_stable_offset: i64,
    /// Producers whose last batch is older may have expired.
    pub(super) producers_since_ms: i64,
}

/// A node at one instant.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NodeSample {
    pub(super) metadata_offset: i64,
    pub(super) broker_epoch: BrokerEpoch,
    /// Id and epoch of the controller that it takes for active.
    pub(super) controller: Option<(i32, i32)>,
    /// Whether it votes with the disk that it has.
    pub(super) is_voter: bool,
    pub(super) offline_replicas: usize,
    pub(super) is_stopping: bool,
}
