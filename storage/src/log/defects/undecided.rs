//! Transactions whose outcome damage may hide.
//!
//! A replay that has to skip damage cannot know which transactions ended there, and takes the producer's next marker for
//! their end. Readers of committed records would get aborted ones that way, or miss committed ones. So they are refused
//! from the first offset of such a transaction to the end of the damage. What lies behind is decided by later markers.
//!
//! The transaction index narrows that down where it is known to have every abort.
//!
//! While any of this holds, the file `undecided` has the first damaged offset and the offset below which the aborts are
//! known. It makes each start replay from there, since the indexes that were built around the damage look sound.
//!
//! For example, a producer writes offsets 0 to 4, aborts at 5, writes 6 and commits at 7. A power cut takes the index,
//! and the batch at 5 is garbled. The replay sees one transaction from 0 to 7, so the offsets 0 to 5 are undecided.

use std::ops::Range;
use std::path::Path;

use crate::checkpoint::{read_sealed, write_sealed};
use crate::errors::StorageError;
use crate::log::aborts::find_aborted;
use crate::log::listing::{UNDECIDED, remove};
use crate::producer_state::{CompletedTxn, ProducerStateManager};
use crate::record_batch::BatchHeader;
use crate::segment::check::{DamagedBytes, Shape};
use crate::segment::list::SegmentList;

/// The size of a batch with a transaction marker.
pub(in crate::log) const MARKER_BYTES: usize = 78;

/// Bytes that a replay could not read.
#[derive(Debug)]
pub(in crate::log) struct Skipped {
    pub(in crate::log) offsets: Range<i64>,
    /// Otherwise the file was cut short, which leaves a [hole](crate::log::holes).
    is_damage: bool,
    /// The transactions whose markers may be there.
    pub(in crate::log) open: Vec<OpenTxn>,
    /// So many of the offsets are not known to have had records of those transactions.
    unexplained: i64,
}

/// A transaction that is open where damage begins.
#[derive(Debug, Clone, Copy)]
pub(in crate::log) struct OpenTxn {
    pub(in crate::log) producer_id: i64,
    pub(in crate::log) first_offset: i64,
    pub(in crate::log) end: TxnEnd,
    /// The producer's epoch and last sequence before the damage, until its next batch is replayed.
    last: Option<(i16, i32)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::log) enum TxnEnd {
    /// The transaction index has its abort in the damage.
    AbortedInside,
    /// The producer's first marker behind the damage.
    NextMarker {
        offset: i64,
        is_aborted: bool,
    },
    NotSeen,
}

impl Skipped {
    /// Notes that the replay into `producers` passes the `damaged` bytes, and ends the transactions that the index shows to be
    /// aborted there.
    pub(in crate::log) fn at(
        damaged: &DamagedBytes,
        producers: &mut ProducerStateManager,
        segments: &SegmentList,
    ) -> Result<Self, StorageError> {
        let (offsets, is_damage) = (damaged.offsets.clone(), damaged.hides_records());
        let is_data = damaged.shape == Shape::OneBatch && damaged.positions.len() != MARKER_BYTES;
        let mut open = Vec::new();
        if is_damage && !is_data {
            let aborted = match find_aborted(segments, offsets.clone(), usize::MAX) {
                Err(StorageError::Corrupt { .. }) => Vec::new(),
                found => found?.0,
            };
            for (producer_id, entry) in producers.entries() {
                let is_aborted = aborted.iter().any(|it| {
                    it.producer_id == producer_id
                        && it.first_offset < offsets.start
                        && offsets.contains(&it.last_offset)
                });
                open.extend(entry.current_txn_first_offset.map(|first_offset| OpenTxn {
                    producer_id,
                    first_offset,
                    end: if is_aborted {
                        TxnEnd::AbortedInside
                    } else {
                        TxnEnd::NotSeen
                    },
                    last: Some((entry.producer_epoch, entry.last_sequence())),
                }));
            }
            // A single marker ends a single transaction.
            if damaged.shape == Shape::OneBatch
                && aborted.iter().any(|it| offsets.contains(&it.last_offset))
            {
                open.retain(|it| it.end == TxnEnd::AbortedInside);
            }
        }
        for txn in open.iter().filter(|it| it.end == TxnEnd::AbortedInside) {
            producers.forget_transaction(txn.producer_id);
        }
        Ok(Self {
            unexplained: offsets.end - offsets.start,
            offsets,
            is_damage,
            open,
        })
    }

    /// Takes note of a batch behind the damage. If the sequences that are missing fill all its offsets, it had no marker.
    pub(in crate::log) fn on_batch(&mut self, header: &BatchHeader) {
        let txn = (self.open.iter_mut()).find(|it| it.producer_id == header.producer_id);
        if let Some((epoch, sequence)) = txn.and_then(|txn| txn.last.take())
            && !header.is_control()
            && header.producer_epoch == epoch
            && (0..header.base_sequence).contains(&sequence)
        {
            self.unexplained -= i64::from(header.base_sequence - sequence - 1);
            if self.unexplained == 0 {
                self.open.clear();
            }
        }
    }

    /// Takes note of a transaction that ends behind the damage.
    pub(in crate::log) fn on_completed(&mut self, txn: &CompletedTxn) {
        let is_it =
            |it: &&mut OpenTxn| it.producer_id == txn.producer_id && it.end == TxnEnd::NotSeen;
        if let Some(open) = self.open.iter_mut().find(is_it) {
            open.end = TxnEnd::NextMarker {
                offset: txn.last_offset,
                is_aborted: txn.is_aborted,
            };
        }
    }

    /// The producers whose transaction may have been aborted in the damage, and does not count as aborted yet.
    pub(in crate::log) fn maybe_aborted(&self) -> impl Iterator<Item = i64> {
        let open = self.open.iter().filter(|txn| match txn.end {
            TxnEnd::AbortedInside => false,
            TxnEnd::NextMarker { is_aborted, .. } => !is_aborted,
            TxnEnd::NotSeen => true,
        });
        open.map(|txn| txn.producer_id)
    }

    /// The offsets at which a reader of committed records could be misled, if the transaction indexes have every abort
    /// below `known_aborts_end`.
    fn undecided(&self, known_aborts_end: i64) -> Range<i64> {
        let is_decided = |txn: &&OpenTxn| match txn.end {
            TxnEnd::AbortedInside => true,
            TxnEnd::NextMarker { offset, is_aborted } => {
                offset < known_aborts_end || (!is_aborted && self.offsets.end <= known_aborts_end)
            }
            TxnEnd::NotSeen => false,
        };
        let undecided = self.open.iter().filter(|txn| !is_decided(txn));
        let first_offset = undecided.map(|txn| txn.first_offset).min();
        first_offset.unwrap_or(self.offsets.start)..self.offsets.end
    }
}

/// What the file says.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::log) struct ReplayDue {
    /// The first damaged offset.
    pub(in crate::log) offset: i64,
    /// The transaction indexes have every abort below this offset, with the right first offset.
    pub(in crate::log) known_aborts_end: i64,
}

impl ReplayDue {
    /// Reads the file in `dir`. If it is damaged, nothing is known.
    pub(in crate::log) fn read(dir: &Path) -> Result<Self, StorageError> {
        let parse = |line: &str| {
            let (offset, known_aborts_end) = line.split_once(' ')?;
            Some(Self {
                offset: offset.parse().ok()?,
                known_aborts_end: known_aborts_end.parse().ok()?,
            })
        };
        Ok(read_sealed(&dir.join(UNDECIDED), parse)?.unwrap_or_default())
    }
}

/// What the last replay of a log has left open.
#[derive(Debug)]
pub(in crate::log) struct Undecided {
    pub(in crate::log) due: ReplayDue,
    ranges: Vec<Range<i64>>,
}

impl Undecided {
    /// `None` if a replay has `skipped` no damage.
    pub(in crate::log) fn after(skipped: &[Skipped], known_aborts_end: i64) -> Option<Self> {
        let damage = || skipped.iter().filter(|it| it.is_damage);
        Some(Self {
            due: ReplayDue {
                offset: damage().next()?.offsets.start,
                known_aborts_end,
            },
            ranges: Vec::from_iter(damage().map(|it| it.undecided(known_aborts_end))),
        })
    }

    /// The first of the undecided ranges that end behind `offset`.
    pub(in crate::log) fn next_from(&self, offset: i64) -> Option<&Range<i64>> {
        let later = self.ranges.iter().filter(|it| it.end > offset);
        later.min_by_key(|it| it.start)
    }

    /// Durably writes the file into `dir`. That must come before any index that is built around the damage.
    pub(in crate::log) fn write(&self, dir: &Path) -> Result<(), StorageError> {
        let text = format!("{} {}", self.due.offset, self.due.known_aborts_end);
        write_sealed(dir, UNDECIDED, &text)
    }

    /// Removes the file from `dir`. If a power cut brings it back, it only costs a replay.
    pub(in crate::log) fn remove(dir: &Path) -> Result<(), StorageError> {
        remove(&dir.join(UNDECIDED))
    }
}
