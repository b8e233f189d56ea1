//! What the file of the quorum's log holds, and the state that it makes.

use std::collections::VecDeque;
use std::path::Path;

use highwater_metadata::MetadataError;
use openraft::EntryPayload;
use serde::{Deserialize, Serialize};

use super::log_file::Extent;
use super::member::{DetailsById, StoredMembership, details_of, restore, restore_stored};
use super::seat::Seat;
use super::types::{Entry, LogId, Vote};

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

#[derive(Debug, Clone, Copy)]
pub(super) struct Slot {
    pub(super) log_id: LogId,
    pub(super) extent: Extent,
    /// Where the metadata log ends after this entry, if it is applied; -1 when no entry said yet.
    pub(super) end_offset: i64,
}

/// The state that the records of the file make.
#[derive(Default)]
pub(super) struct Replayed {
    pub(super) vote: Option<Vote>,
    pub(super) purged: Option<LogId>,
    pub(super) slots: VecDeque<Slot>,
    pub(super) applied: AppliedState,
    pub(super) is_unseated: bool,
    pub(super) seat: Seat,
}

impl Replayed {
    pub(super) fn take(
        &mut self,
        path: &Path,
        record: Record,
        extent: Extent,
    ) -> Result<(), MetadataError> {
        match record {
            Record::Vote(vote) => self.vote = Some(vote),
            Record::Applied(applied) => self.applied = applied,
            Record::Unseated(is_unseated) => self.is_unseated = is_unseated,
            Record::Seat(seat) => self.seat = seat,
            Record::Truncate(from) => self.slots.retain(|slot| slot.log_id.index < from),
            Record::Purge(upto) => {
                self.slots.retain(|slot| slot.log_id.index > upto.index);
                self.purged = Some(upto);
            }
            Record::Entry(entry) => {
                let last = self.slots.back().map(|slot| slot.log_id).or(self.purged);
                let expected = last.map_or(0, |last| last.index + 1);
                // A log may begin anywhere when nothing was purged from it.
                if entry.log_id.index != expected && last.is_some() {
                    return Err(MetadataError::corrupt(
                        path,
                        format!(
                            "entry {} follows where {expected} is expected",
                            entry.log_id.index
                        ),
                    ));
                }
                let before = self.slots.back().map_or(-1, |slot| slot.end_offset);
                self.slots.push_back(slot(&entry, extent, before));
            }
        }
        Ok(())
    }
}

pub(super) fn slot(entry: &Entry, extent: Extent, end_offset_before: i64) -> Slot {
    let end_offset = match &entry.payload {
        EntryPayload::Normal(entry) => entry.end_offset,
        _ => end_offset_before,
    };
    Slot {
        log_id: entry.log_id,
        extent,
        end_offset,
    }
}

pub(super) fn encode(record: &Record) -> Result<Vec<u8>, MetadataError> {
    let details = match record {
        Record::Entry(Entry {
            payload: EntryPayload::Membership(membership),
            ..
        }) => details_of(membership),
        Record::Applied(applied) => details_of(applied.membership.membership()),
        _ => DetailsById::new(),
    };
    let encoded = match details.is_empty() {
        true => postcard::to_stdvec(record),
        false => postcard::to_stdvec(&(record, details)),
    };
    encoded.map_err(|error| {
        MetadataError::corrupt("quorum log", format!("a record cannot be encoded: {error}"))
    })
}

/// As [`encode`] of a [`Record::Entry`], without a copy of the entry.
pub(super) fn encode_entry(entry: &Entry) -> Result<Vec<u8>, MetadataError> {
    // Cloning an entry shares its batches.
    encode(&Record::Entry(entry.clone()))
}

pub(super) fn decode(path: &Path, content: &[u8]) -> Result<Record, MetadataError> {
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
    decoded
        .map_err(|error| MetadataError::corrupt(path, format!("a record does not parse: {error}")))
}
