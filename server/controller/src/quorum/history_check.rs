//! Keeps messages of another history away from the consensus.
//!
//! Raft takes entries of equal term and index for equal, and trusts a leader to have all that was committed. Neither holds
//! after a majority was emptied or restored from a backup, so every message carries what is needed to check both.

use highwater_metadata::{History, MetadataError, MetadataLog};
use highwater_storage::record_batch::BATCH_HEADER_BYTES;
use openraft::EntryPayload;
use openraft::raft::AppendEntriesRequest;
use serde::{Deserialize, Serialize};

use super::log_store::LogStore;
use super::message::Message;
use super::types::{Entry, LogId, QuorumTypes, records_of};

/// Follows the envelope of a message. Earlier releases send none and ignore it.
#[derive(Serialize, Deserialize)]
pub(super) struct Trailer {
    /// What the sender has applied.
    pub(super) history: History,
    /// Checksum of the entry that an AppendEntries request continues, unless it is purged.
    pub(super) previous: Option<u32>,
}

impl Trailer {
    /// The trailer of a message of this node. Blocks on the disk.
    pub(super) fn of(
        message: &Message,
        log: &MetadataLog,
        store: &LogStore,
    ) -> Result<Self, MetadataError> {
        let mut previous = None;
        if let Message::AppendEntries(request) = message
            && let Some(log_id) = request.prev_log_id
        {
            previous = store
                .entry_at(log_id.index)?
                .filter(|entry| entry.log_id == log_id);
        }
        Ok(Self {
            history: History::clone(&log.history()),
            previous: previous.as_ref().map(checksum),
        })
    }
}

/// The header of the first batch is enough: it holds that batch's time and checksum.
fn checksum(entry: &Entry) -> u32 {
    match &entry.payload {
        EntryPayload::Normal(entry) => {
            crc32c::crc32c(entry.batches.get(..BATCH_HEADER_BYTES).unwrap_or_default())
        }
        _ => 0,
    }
}

/// The index of an entry that shows `request` to be of another history: this node has other content under the same id, or
/// would have to truncate what it has applied. Blocks on the disk.
pub(super) fn conflict(
    store: &LogStore,
    applied: &History,
    request: &AppendEntriesRequest<QuorumTypes>,
    previous: Option<u32>,
) -> Result<Option<u64>, MetadataError> {
    let previous = request.prev_log_id.map(|log_id| (log_id, previous));
    let entries = request
        .entries
        .iter()
        .map(|entry| (entry.log_id, Some(checksum(entry))));
    for (log_id, sent) in previous.into_iter().chain(entries) {
        let Some(own) = store.entry_at(log_id.index)? else {
            continue;
        };
        if own.log_id != log_id {
            // A deposed leader may lack what was committed; the consensus rejects it.
            let is_lost = has_applied_from(store, applied, log_id.index)?
                && request.vote.leader_id().term
                    >= store.vote().unwrap_or_default().leader_id().term;
            return Ok(is_lost.then_some(log_id.index));
        }
        if sent.is_some_and(|sent| sent != checksum(&own)) {
            return Ok(Some(log_id.index));
        }
    }
    Ok(None)
}

/// Whether a log that ends with `last` lacks an entry that this node knows to be committed. Only voters that have lost
/// entries could elect its owner. Blocks on the disk.
pub(super) fn lacks_committed(
    store: &LogStore,
    applied: &History,
    last: Option<LogId>,
) -> Result<bool, MetadataError> {
    let index = last.map_or(0, |last| last.index);
    let own = store.last_log_id().map_or(0, |last| last.index);
    // A leader proposes records only after an entry of its term is committed.
    let has_records = store.end_offset_at(own) > 0;
    Ok((index == 0 && has_records)
        || store.purged().is_some_and(|purged| purged.index > index)
        || has_applied_from(store, applied, index.saturating_add(1))?)
}

/// Whether the records of an entry at `index` or later are in the metadata log.
fn has_applied_from(
    store: &LogStore,
    applied: &History,
    mut index: u64,
) -> Result<bool, MetadataError> {
    while let Some(entry) = store.entry_at(index)? {
        if records_of(&entry)
            .is_some_and(|records| applied.epoch_at(records.end_offset - 1) == Some(records.epoch))
        {
            return Ok(true);
        }
        index += 1;
    }
    Ok(false)
}
