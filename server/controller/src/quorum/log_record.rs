//! The records in the file of the quorum log, and the in-memory state that replaying them gives.

use std::collections::VecDeque;

use highwater_storage::record_batch::BATCH_HEADER_BYTES;
use openraft::EntryPayload;
use openraft::entry::RaftPayload as _;
use serde::{Deserialize, Serialize};

use super::identity::Identity;
use super::log_file::{Extent, LOG_FILE};
use super::member::{DetailsById, StoredMembership, details_of, restore, restore_stored};
use super::types::{Entry, LogId, Vote, records_of};
use crate::metadata::MetadataError;

/// One change of the log. The variants are stored by position, so their order must not change.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Record {
    Vote(Vote),
    Entry(Entry),
    /// Removes the entries from this index on.
    Truncate(u64),
    /// Removes the entries up to and including this one.
    Purge(LogId),
    /// What the state machine has on disk.
    Applied(AppliedState),
    /// `true` marks the log as not [admitted](super::identity): it is new, and may replace a lost one.
    NeedsAdmission(bool),
    /// Written only for an identity other than the default, since earlier releases cannot read this record.
    Identity(Identity),
}

/// What the state machine has applied and forced to disk.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct AppliedState {
    pub(super) last_applied: Option<LogId>,
    pub(super) membership: StoredMembership,
}

/// What is kept in memory of an entry. Its payload is read from the file when needed.
#[derive(Debug, Clone, Copy)]
pub(super) struct Slot {
    pub(super) log_id: LogId,
    pub(super) extent: Extent,
    /// The end offset of the metadata log once this entry is applied; -1 if no retained entry up to here has records.
    pub(super) end_offset: i64,
    /// Whether [`records_of`] finds batches in the entry.
    pub(super) has_records: bool,
    /// See [`checksum`].
    pub(super) checksum: u32,
}

/// The state of the log after all records of the file.
#[derive(Default)]
pub(super) struct Contents {
    pub(super) vote: Option<Vote>,
    pub(super) purged: Option<LogId>,
    /// All entries after `purged`, without a gap.
    pub(super) slots: VecDeque<Slot>,
    pub(super) applied: AppliedState,
    pub(super) needs_admission: bool,
    pub(super) identity: Identity,
}

impl Contents {
    /// Applies `record`, which is stored at `extent` of the file, to this state.
    pub(super) fn take(&mut self, record: Record, extent: Extent) {
        match record {
            Record::Vote(vote) => self.vote = Some(vote),
            Record::Applied(applied) => self.applied = applied,
            Record::NeedsAdmission(needs_admission) => self.needs_admission = needs_admission,
            Record::Identity(identity) => self.identity = identity,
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

    /// Applies a record that was read at a start. Fails for an entry that does not follow the last one.
    pub(super) fn replay(&mut self, record: Record, extent: Extent) -> Result<(), MetadataError> {
        // A log may begin anywhere when nothing was purged from it.
        if let (Record::Entry(entry), Some(last)) = (&record, self.last_log_id())
            && last.index + 1 != entry.log_id.index
        {
            return Err(corrupt(format!(
                "entry {} is out of sequence after entry {last}",
                entry.log_id
            )));
        }
        self.take(record, extent);
        Ok(())
    }

    /// Drops the entries up to and including `upto` from memory.
    pub(super) fn purge(&mut self, upto: LogId) {
        self.slots.drain(..self.count_before(upto.index + 1));
        self.purged = Some(upto);
    }

    /// The id of the last entry, even if it has been purged.
    pub(super) fn last_log_id(&self) -> Option<LogId> {
        self.slots.back().map(|slot| slot.log_id).or(self.purged)
    }

    /// What is kept in memory of the entry `index`, such as its log id and its position in the file; `None` if it is
    /// purged or not written yet.
    pub(super) fn slot(&self, index: u64) -> Option<Slot> {
        let slot = self.slots.get(self.count_before(index));
        slot.filter(|slot| slot.log_id.index == index).copied()
    }

    /// The number of retained entries with an index below `index`.
    pub(super) fn count_before(&self, index: u64) -> usize {
        self.slots.partition_point(|slot| slot.log_id.index < index)
    }
}

/// A checksum that tells apart two entries with the same log id from different histories; 0 for an entry without
/// batches. The header of the first batch is enough, as it holds that batch's timestamp and CRC.
pub(super) fn checksum(entry: &Entry) -> u32 {
    let EntryPayload::Normal(entry) = &entry.payload else {
        return 0;
    };
    crc32c::crc32c(entry.batches.get(..BATCH_HEADER_BYTES).unwrap_or_default())
}

/// The error that reports the quorum log's file as corrupt, for `reason`.
pub(super) fn corrupt(reason: String) -> MetadataError {
    MetadataError::corrupt(LOG_FILE, reason)
}

/// Encodes `record` with postcard, followed by the member details if it holds a membership that has any.
pub(super) fn encode(record: &Record) -> Result<Vec<u8>, MetadataError> {
    let details = match record {
        Record::Entry(entry) => entry.get_membership().map(details_of).unwrap_or_default(),
        Record::Applied(applied) => details_of(applied.membership.membership()),
        _ => DetailsById::new(),
    };
    let encoded = if details.is_empty() {
        postcard::to_vec(record)
    } else {
        postcard::to_vec(&(record, details))
    };
    encoded.map_err(|error| corrupt(format!("a record cannot be encoded: {error}")))
}

/// The inverse of [`encode`].
pub(super) fn decode(content: &[u8]) -> Result<Record, MetadataError> {
    let decoded = crate::decoding::take(content).and_then(|(mut record, rest)| {
        match &mut record {
            _ if rest.is_empty() => {}
            Record::Entry(Entry {
                payload: EntryPayload::Membership(membership),
                ..
            }) => restore(membership, crate::decode(rest)?),
            Record::Applied(applied) => {
                restore_stored(&mut applied.membership, crate::decode(rest)?)
            }
            _ => {}
        }
        Ok(record)
    });
    decoded.map_err(|error| corrupt(format!("a record cannot be parsed: {error}")))
}
