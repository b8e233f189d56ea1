//! What the file of the quorum's log holds, and the state that it makes.

use std::collections::VecDeque;

use highwater_metadata::MetadataError;
use highwater_storage::record_batch::BATCH_HEADER_BYTES;
use openraft::EntryPayload;
use openraft::entry::RaftPayload as _;
use serde::{Deserialize, Serialize};

use super::log_file::{Extent, LOG_FILE};
use super::member::{DetailsById, StoredMembership, details_of, restore, restore_stored};
use super::seat::Seat;
use super::types::{Entry, LogId, Vote, records_of};

/// One change of the log, as it is in the file.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Record {
    Vote(Vote),
    Entry(Entry),
    /// Entries from this index on are gone.
    Truncate(u64),
    /// Entries up to this one are gone.
    Purge(LogId),
    /// What the state machine has on disk.
    Applied(AppliedState),
    /// Whether the log is without a seat: it was begun anew, maybe in place of one that is lost.
    Unseated(bool),
    /// Written only where it is not the default, since earlier releases cannot read it.
    Seat(Seat),
}

/// What the state machine has applied and forced to disk.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct AppliedState {
    pub(super) last_applied: Option<LogId>,
    pub(super) membership: StoredMembership,
}

/// What is kept in memory of an entry.
#[derive(Debug, Clone, Copy)]
pub(super) struct Slot {
    pub(super) log_id: LogId,
    pub(super) extent: Extent,
    /// Where the metadata log ends after this entry, if it is applied; -1 when no entry said yet.
    pub(super) end_offset: i64,
    /// See [`records_of`].
    pub(super) has_records: bool,
    /// See [`checksum`].
    pub(super) checksum: u32,
}

/// The state that the records of the file make.
#[derive(Default)]
pub(super) struct Contents {
    pub(super) vote: Option<Vote>,
    pub(super) purged: Option<LogId>,
    /// All entries after `purged`, without a gap.
    pub(super) slots: VecDeque<Slot>,
    pub(super) applied: AppliedState,
    pub(super) is_unseated: bool,
    pub(super) seat: Seat,
}

impl Contents {
    /// Takes the record that is at `extent` of the file.
    pub(super) fn take(&mut self, record: Record, extent: Extent) {
        match record {
            Record::Vote(vote) => self.vote = Some(vote),
            Record::Applied(applied) => self.applied = applied,
            Record::Unseated(is_unseated) => self.is_unseated = is_unseated,
            Record::Seat(seat) => self.seat = seat,
            Record::Truncate(from) => self.slots.truncate(self.count_before(from)),
            Record::Purge(upto) => self.purge(upto),
            Record::Entry(entry) => {
                let end_offset = match &entry.payload {
                    EntryPayload::Normal(entry) => entry.end_offset,
                    _ => self.slots.back().map_or(-1, |slot| slot.end_offset),
                };
                self.slots.push_back(Slot {
                    log_id: entry.log_id,
                    extent,
                    end_offset,
                    has_records: records_of(&entry).is_some(),
                    checksum: checksum(&entry),
                });
            }
        }
    }

    /// Takes a record that was read from the file.
    pub(super) fn replay(&mut self, record: Record, extent: Extent) -> Result<(), MetadataError> {
        // A log may begin anywhere when nothing was purged from it.
        if let (Record::Entry(entry), Some(last)) = (&record, self.last_log_id())
            && last.index + 1 != entry.log_id.index
        {
            return Err(corrupt(format!("entry {} follows {last}", entry.log_id)));
        }
        self.take(record, extent);
        Ok(())
    }

    pub(super) fn purge(&mut self, upto: LogId) {
        self.slots.drain(..self.count_before(upto.index + 1));
        self.purged = Some(upto);
    }

    pub(super) fn last_log_id(&self) -> Option<LogId> {
        self.slots.back().map(|slot| slot.log_id).or(self.purged)
    }

    pub(super) fn slot(&self, index: u64) -> Option<Slot> {
        let slot = self.slots.get(self.count_before(index));
        slot.filter(|slot| slot.log_id.index == index).copied()
    }

    /// How many slots are before the entry `index`.
    pub(super) fn count_before(&self, index: u64) -> usize {
        self.slots.partition_point(|slot| slot.log_id.index < index)
    }
}

/// Tells entries of two histories apart. The header of the first batch is enough: it holds that batch's time and checksum.
pub(super) fn checksum(entry: &Entry) -> u32 {
    let EntryPayload::Normal(entry) = &entry.payload else {
        return 0;
    };
    crc32c::crc32c(entry.batches.get(..BATCH_HEADER_BYTES).unwrap_or_default())
}

pub(super) fn corrupt(reason: String) -> MetadataError {
    MetadataError::corrupt(LOG_FILE, reason)
}

pub(super) fn encode(record: &Record) -> Result<Vec<u8>, MetadataError> {
    let details = match record {
        Record::Entry(entry) => entry.get_membership().map(details_of).unwrap_or_default(),
        Record::Applied(applied) => details_of(applied.membership.membership()),
        _ => DetailsById::new(),
    };
    let encoded = if details.is_empty() {
        postcard::to_stdvec(record)
    } else {
        postcard::to_stdvec(&(record, details))
    };
    encoded.map_err(|error| corrupt(format!("a record cannot be encoded: {error}")))
}

pub(super) fn decode(content: &[u8]) -> Result<Record, MetadataError> {
    let decoded = postcard::take_from_bytes(content).and_then(|(mut record, rest)| {
        match &mut record {
            _ if rest.is_empty() => {}
            Record::Entry(Entry {
                payload: EntryPayload::Membership(membership),
                ..
            }) => restore(membership, postcard::from_bytes(rest)?),
            Record::Applied(applied) => {
                restore_stored(&mut applied.membership, postcard::from_bytes(rest)?)
            }
            _ => {}
        }
        Ok(record)
    });
    decoded.map_err(|error| corrupt(format!("a record does not parse: {error}")))
}
