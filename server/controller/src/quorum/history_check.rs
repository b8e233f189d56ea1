//! Keeps requests from a controller with another history away from Raft.
//!
//! Raft takes two entries with the same term and index for equal, and trusts a leader to have every committed entry.
//! Neither holds after a majority was emptied or restored from a backup, so every request carries a [`Trailer`] that
//! lets the receiver check both.
//!
//! For example, 1, 2 and 3 have applied entry 50 of term 4. Then 1 and 2 are rolled back to entry 40 of term 3, in a
//! way that they cannot detect. If 3 answers their pre-votes, it vetoes them ([`lacks_committed`]). If 3 is down, they
//! elect a leader of term 4 and write another entry 50. When 3 is back, the checksums differ ([`conflict`]), and it
//! stops instead of mixing the two histories.

use openraft::raft::AppendEntriesRequest;
use serde::{Deserialize, Serialize};

use super::log_record::checksum;
use super::log_store::LogStore;
use super::message::Message;
use super::types::{LogId, QuorumTypes, epoch_of};
use crate::metadata::{History, MetadataLog};

/// The part of a request after its envelope.
#[derive(Serialize, Deserialize)]
pub(super) struct Trailer {
    /// The history of the sender's metadata log.
    pub(super) history: History,
    /// The checksum of the entry at `prev_log_id` of an AppendEntries request, unless that entry is purged.
    pub(super) previous: Option<u32>,
}

impl Trailer {
    /// The data that this node sends after `message`, by which the receiver checks that both logs have the same origin:
    /// the history of the metadata log and, for AppendEntries, the checksum of the entry at `prev_log_id`.
    pub(super) fn of(message: &Message, log: &MetadataLog, store: &LogStore) -> Self {
        let previous = match message {
            Message::AppendEntries(request) => request.prev_log_id,
            _ => None,
        };
        let slot = previous.and_then(|id| store.slot(id.index).filter(|slot| slot.log_id == id));
        Self {
            history: History::clone(&log.history()),
            previous: slot.map(|slot| slot.checksum),
        }
    }
}

/// The index of an entry that proves `request` to be from another history: this node has other content under the same
/// log id, or would have to truncate an entry that it has applied. `previous` is [`Trailer::previous`]. Blocks on the
/// disk.
pub(super) fn conflict(
    store: &LogStore,
    applied: &History,
    request: &AppendEntriesRequest<QuorumTypes>,
    previous: Option<u32>,
) -> Option<u64> {
    let previous = request.prev_log_id.map(|log_id| (log_id, previous));
    let entries = request.entries.iter();
    let entries = entries.map(|entry| (entry.log_id, Some(checksum(entry))));
    for (log_id, sent) in previous.into_iter().chain(entries) {
        let Some(own) = store.slot(log_id.index) else {
            continue;
        };
        if own.log_id != log_id {
            // A deposed leader may rightly lack committed entries, and Raft rejects it anyway.
            let is_deposed =
                request.vote.leader_id.term < store.vote().unwrap_or_default().leader_id.term;
            let is_lost = !is_deposed && has_applied_from(store, applied, log_id.index);
            return is_lost.then_some(log_id.index);
        }
        if sent.is_some_and(|sent| sent != own.checksum) {
            return Some(log_id.index);
        }
    }
    None
}

/// Whether a candidate whose log ends with `last` lacks an entry that this node knows to be committed. Only voters that
/// have lost entries could elect it. Blocks on the disk.
pub(super) fn lacks_committed(store: &LogStore, applied: &History, last: Option<LogId>) -> bool {
    let index = last.map_or(0, |last| last.index);
    let own = store.last_log_id().map_or(0, |last| last.index);
    // A leader proposes records only after an entry of its term is committed, so records prove a commit after entry 0.
    let has_records = store.end_offset_at(own) > 0;
    (index == 0 && has_records)
        || store.purged().is_some_and(|purged| purged.index > index)
        || has_applied_from(store, applied, index.saturating_add(1))
}

/// Whether the records of an entry at `index` or later are in the metadata log.
fn has_applied_from(store: &LogStore, applied: &History, index: u64) -> bool {
    let mut slots = (index..=u64::MAX).map_while(|index| store.slot(index));
    slots.any(|slot| {
        let epoch = epoch_of(slot.log_id.leader_id.term);
        slot.has_records && applied.epoch_at(slot.end_offset - 1) == Some(epoch)
    })
}
