//! Gives up [damaged batches](super::checked_read) of which no replica has a sound copy.
//!
//! Batches without records take their place, so that consumers and followers get past these offsets. Transaction markers
//! among them are written again. Otherwise a producer's next marker would decide two transactions.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::Log;
use super::aborts::find_aborted;
use super::defects::undecided::{MARKER_BYTES, Skipped, TxnEnd};
use super::producers::Replay;
use super::trailing_bytes::keep_bytes;
use crate::errors::StorageError;
use crate::producer_state::{ProducerStateManager, read_marker};
use crate::record_batch::{
    BatchHeader, EndTransactionMarker, NO_SEQUENCE, RecordBatchBuilder, verify_crc,
};

/// The marker that damaged bytes seem to have been.
#[derive(Clone, Copy)]
struct DamagedMarker {
    producer_id: i64,
    is_commit: bool,
    /// One flipped bit explains the damage, and the checksum has located it.
    is_certain: bool,
}

/// `None` unless the damaged `bytes` have the size and the header of a marker.
fn damaged_marker(bytes: &[u8]) -> Option<DamagedMarker> {
    let damaged: [u8; MARKER_BYTES] = bytes.try_into().ok()?;
    let mut flipped = (0..8 * MARKER_BYTES).map(|bit| {
        let mut batch = damaged;
        batch[bit / 8] ^= 1 << (bit % 8);
        batch
    });
    let sound = flipped.find(|it| verify_crc(it).is_ok());
    let batch = sound.unwrap_or(damaged);
    let header = BatchHeader::read(batch.first_chunk()?);
    let is_abort = read_marker(&batch).is_ok_and(|it| it.is_some_and(|it| !it.is_commit));
    (header.is_control() && header.has_producer_id() && header.base_sequence == NO_SEQUENCE)
        .then_some(DamagedMarker {
            producer_id: header.producer_id,
            is_commit: !is_abort,
            is_certain: sound.is_some(),
        })
}

impl Log {
    /// Removes the damaged `offsets` from the log, so that readers go on behind them. The bytes are kept in a `.damaged`
    /// file. Returns false if the damage is no longer the same. Waits for the disk.
    ///
    /// # Errors
    /// When the log is closed, or cannot be read or written.
    pub fn give_up(&self, offsets: &Range<i64>, now_ms: i64) -> Result<bool, StorageError> {
        let truncations = self.rewriting.lock().truncations;
        let Some((segment, damaged)) = self.damaged_bytes_of(offsets)? else {
            return Ok(false);
        };
        let mut batches = self.lost_markers(
            offsets,
            &segment.slice(damaged.positions.start, damaged.positions.end)?,
        )?;
        // An empty batch ends each gap, by which other replicas know that nothing is missing by accident.
        for end in Vec::from_iter(batches.keys().copied().chain([offsets.end])) {
            if end > offsets.start {
                let empty = || RecordBatchBuilder::new().last_offset_delta(0);
                batches.entry(end - 1).or_insert_with(empty);
            }
        }
        let mut replacement = Vec::new();
        for (offset, batch) in batches {
            let epoch = self.epoch_for_offset(offset).map_or(-1, |it| it.0);
            let batch = batch.base_offset(offset).leader_epoch(epoch).build();
            replacement.extend(batch.expect("a header or a marker is within every limit"));
        }
        let kept_in = keep_bytes(&segment, damaged.positions)?;
        let is_given_up = self.replace(offsets, &replacement, truncations, now_ms)?;
        if is_given_up {
            tracing::warn!(
                topic_partition = %self.topic_partition, first_offset = offsets.start, next_offset = offsets.end,
                kept_in = %kept_in.display(), "gave up damaged records, as an operator has asked"
            );
            self.replay_if_skipped(offsets)?;
            self.defects.damage.forget(&self.mended()?);
        }
        Ok(is_given_up)
    }

    /// The markers that the damaged `offsets` had, by offset. Their `bytes` may still be recognisable as one.
    ///
    /// The transaction index has the aborts. Any other transaction that is open before the damage was committed there,
    /// unless it goes on behind it. It needs no marker if its producer's next one is a commit too. If the index was lost,
    /// only a marker that the checksum confirms counts as a commit, and all that may have ended there is aborted. Fails if
    /// that takes more markers than there are offsets.
    fn lost_markers(
        &self,
        offsets: &Range<i64>,
        bytes: &[u8],
    ) -> Result<BTreeMap<i64, RecordBatchBuilder>, StorageError> {
        // First, so that a transaction that ends meanwhile is known to go on.
        let live = self.writer.lock().producer_views();
        let (mut undecided, skipped) = self.replay_across(offsets.start)?;
        let knows_aborts = self.knows_aborts_in(offsets);
        let skipped = skipped.iter().find(|it| it.offsets.start == offsets.start);
        let is_open =
            |id| skipped.is_some_and(|it| it.open.iter().any(|txn| txn.producer_id == id));
        let first = damaged_marker(bytes)
            .filter(|it| it.is_certain || knows_aborts || is_open(it.producer_id))
            .map(|it| DamagedMarker {
                is_commit: it.is_commit && (it.is_certain || knows_aborts),
                ..it
            });
        let marker = |producer_id, is_commit| {
            let producer = live.iter().find(|it| it.producer_id == producer_id);
            let marker = EndTransactionMarker {
                is_commit,
                coordinator_epoch: producer.map_or(0, |it| it.coordinator_epoch.max(0)),
            };
            let epoch = producer.map_or(0, |it| it.producer_epoch);
            RecordBatchBuilder::end_transaction(marker, producer_id, epoch, -1)
        };
        // The producer id may be what is damaged, and a commit must not be made up for it.
        let first = first
            .filter(|it| it.is_certain || !it.is_commit || undecided.contains(&it.producer_id));
        undecided.retain(|id| first.is_none_or(|it| *id != it.producer_id));
        let mut markers = BTreeMap::new();
        let (aborted, _) = find_aborted(&self.segments.load(), offsets.clone(), usize::MAX)?;
        for txn in aborted {
            if txn.first_offset < offsets.start {
                undecided.remove(&txn.producer_id);
            }
            if offsets.contains(&txn.last_offset) {
                markers.insert(txn.last_offset, marker(txn.producer_id, false));
            }
        }
        if let Some(first) = first {
            (markers.entry(offsets.start))
                .or_insert_with(|| marker(first.producer_id, first.is_commit));
        }
        if !knows_aborts {
            // A marker that is recognised is the only batch.
            let doubtful = skipped.filter(|_| first.is_none()).into_iter();
            for producer_id in doubtful.flat_map(Skipped::maybe_aborted) {
                let free = offsets.clone().find(|it| !markers.contains_key(it));
                let reason = "it is not known which of several transactions has ended in the damaged batches. Delete the \
                              records up to there, or, to count them all as committed, stop the broker and remove the \
                              file `undecided`";
                let offset = free.ok_or_else(|| StorageError::corrupt(self.dir(), reason))?;
                tracing::warn!(
                    topic_partition = %self.topic_partition, producer_id, offset,
                    "a transaction may have ended in the damaged batches, so its records before them count as aborted"
                );
                markers.insert(offset, marker(producer_id, false));
            }
            return Ok(markers);
        }
        for producer in &live {
            if producer
                .current_txn_start_offset
                .is_some_and(|it| it < offsets.start)
            {
                undecided.remove(&producer.producer_id);
            }
        }
        for producer_id in undecided {
            let free = offsets.clone().find(|it| !markers.contains_key(it));
            let reason = "more transactions end in the damaged batches than they have offsets";
            let offset = free.ok_or_else(|| StorageError::corrupt(self.dir(), reason))?;
            markers.insert(offset, marker(producer_id, true));
        }
        Ok(markers)
    }

    /// The producers whose transaction, by the readable batches, is open at `offset` and is not committed later.
    pub(super) fn uncommitted_across(&self, offset: i64) -> Result<BTreeSet<i64>, StorageError> {
        Ok(self.replay_across(offset)?.0)
    }

    /// As [`Self::uncommitted_across`], with what the replay has skipped.
    fn replay_across(&self, offset: i64) -> Result<(BTreeSet<i64>, Vec<Skipped>), StorageError> {
        let dir = self.dir();
        let replay = Replay {
            epoch_at: &|offset| self.epoch_to_check(offset),
            ..Replay::to_the_end(&dir, offset)
        };
        let mut producers = ProducerStateManager::keeping(self.topic_partition.clone(), []);
        let mut found = BTreeSet::new();
        let skipped = Self::rebuild_producers(
            &mut producers,
            &self.segments.load_full(),
            &replay,
            |_, txn| {
                if txn.is_aborted && (txn.first_offset..txn.last_offset).contains(&offset) {
                    found.insert(txn.producer_id);
                }
            },
        )?;
        for (producer_id, entry) in producers.entries() {
            let first_offset = entry.current_txn_first_offset.filter(|it| *it < offset);
            found.extend(first_offset.map(|_| producer_id));
        }
        let aborted = (skipped.iter().filter(|it| it.offsets.end > offset))
            .flat_map(|it| &it.open)
            .filter(|it| it.end == TxnEnd::AbortedInside && it.first_offset < offset);
        found.extend(aborted.map(|it| it.producer_id));
        Ok((found, skipped))
    }
}
