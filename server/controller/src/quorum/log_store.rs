//! openraft's log storage: the entries, the vote and this log's identity, all in one append-only file.
//!
//! Every change is a [`Record`], a truncation and a purge too. Memory holds one [`Slot`] for each entry, and payloads
//! are read from the file.
//!
//! # Invariants
//! - The retained entries follow the last purged one without a gap.
//! - With peers, an entry or a new vote for somebody is synced before openraft is told that it is stored. A sole controller syncs
//!   only with entries that hold records ([`Durability`]).
//! - The vote, the last log id and the identity can be read without waiting for the disk ([`Summary`]).
//!
//! # Example
//! Follower 3 has the entries 7 to 9 of term 2, but only 7 was committed. It votes for 2 in term 3, whose entry 8 then
//! replaces its own. The file now ends with `Entry(7)`, `Entry(8)`, `Entry(9)`, `Vote(term 3)`, `Truncate(8)` and
//! `Entry(8)` of term 3. The truncation needs no sync of its own: the sync of the new entry covers it.

mod purge;
#[cfg(test)]
mod tests;

use std::fmt::Debug;
use std::ops::{Bound, RangeBounds};
use std::path::Path;
use std::sync::Arc;

use openraft::storage::{LogFlushed, RaftLogStorage};
use openraft::{EntryPayload, LogState, OptionalSend, RaftLogReader, StorageIOError};
use parking_lot::Mutex;

use super::identity::Identity;
use super::log_file::LogFile;
use super::log_record::{AppliedState, Contents, Record, Slot, corrupt, decode, encode};
use super::member::StoredMembership;
use super::types::{Entry, LogId, QuorumTypes, StorageError, Vote, vote_for_nobody};
use crate::metadata::MetadataError;
use crate::reserve::Reserve;

/// The most bytes of entries that are read for one AppendEntries request. A larger entry is sent alone.
const MAX_READ_BYTES: u64 = 1 << 20;

/// When writes to the log are synced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Durability {
    /// Before openraft is told that an entry or vote is stored, because peers rely on it.
    Always,
    /// Only with an entry that holds records. A quorum of one has promised nothing to anyone before that.
    WithRequests,
}

/// A copy of the values that threads read often and without waiting for the disk.
#[derive(Debug, Clone, Copy, Default)]
struct Summary {
    vote: Option<Vote>,
    last_log_id: Option<LogId>,
    identity: Option<Identity>,
}

struct Inner {
    file: LogFile,
    durability: Durability,
    contents: Contents,
    /// A purge that is not in the file yet, because its snapshot is not on disk.
    pending_purge: Option<LogId>,
    /// The index after the last entry of the snapshot on disk. While it is `None`, purges are written at once.
    snapshot_end: Option<u64>,
    /// Its lock is taken after that of the log.
    reserve: Option<Arc<Mutex<Reserve>>>,
    /// Updated after each change. Its lock is never held during I/O.
    summary: Arc<Mutex<Summary>>,
}

/// A shared handle on the quorum log, for openraft, its readers and the state machine.
#[derive(Clone)]
pub(super) struct LogStore {
    inner: Arc<Mutex<Inner>>,
    summary: Arc<Mutex<Summary>>,
}

impl LogStore {
    /// Opens the log in `path`, or makes an empty one. Blocks on the disk.
    pub(super) fn open(path: &Path, durability: Durability) -> Result<Self, MetadataError> {
        let mut contents = Contents::default();
        let file = LogFile::open(path, |bytes, extent| {
            contents.replay(decode(bytes)?, extent)
        })?;
        let summary = Arc::default();
        let mut inner = Inner {
            file,
            durability,
            contents,
            pending_purge: None,
            snapshot_end: None,
            reserve: None,
            summary: Arc::clone(&summary),
        };
        // Sync what was read: a follower acknowledges entries that it has already without writing them again.
        if inner.contents.vote.is_some() {
            inner.sync_unless_lazy()?;
        }
        inner.update_summary();
        let inner = Arc::new(Mutex::new(inner));
        Ok(Self { inner, summary })
    }

    /// Initialises an empty or unused log with `first`, the initial membership, and with `vote`, whose term keeps later
    /// epochs above those of the metadata log. `needs_admission` says that the log may replace a lost one, and must not
    /// take part in Raft yet.
    pub(super) fn begin(
        &self,
        first: Entry,
        vote: Vote,
        needs_admission: bool,
    ) -> Result<(), MetadataError> {
        let mut inner = self.inner.lock();
        if !inner.contents.slots.is_empty() {
            let nothing_applied = Record::Applied(AppliedState::default());
            inner.write(vec![nothing_applied, Record::Truncate(0)])?;
        }
        // Keep the vote that an earlier, unfinished start has left.
        let vote = Record::Vote(inner.contents.vote.unwrap_or(vote));
        inner.write(vec![
            vote,
            Record::NeedsAdmission(needs_admission),
            Record::Entry(first),
        ])?;
        inner.sync_unless_lazy()
    }

    /// The Raft id that this log takes part under, and the entry that a candidate must have to get its vote. `None`
    /// while the log may replace a lost one, and has not been admitted to Raft yet.
    pub(super) fn identity(&self) -> Option<Identity> {
        self.summary.lock().identity
    }

    /// Durably stores `identity`, the Raft id that this log takes part under, and marks the log as allowed to run Raft.
    /// Raises its term to `term`, so that it votes in no earlier one.
    pub(super) fn admit(&self, identity: Identity, term: u64) -> Result<(), MetadataError> {
        let mut inner = self.inner.lock();
        if inner.contents.vote.unwrap_or_default().leader_id().term < term {
            inner.save_vote(vote_for_nobody(term))?;
        }
        let changed = (identity != inner.contents.identity).then_some(Record::Identity(identity));
        let records = changed.into_iter().chain([Record::NeedsAdmission(false)]);
        inner.write(records.collect())?;
        inner.file.sync()
    }

    /// Marks a stored vote for `node` itself as not won, in memory only. A restarted leader then has to win a new
    /// election, and so starts a new epoch, instead of resuming its old term.
    pub(super) fn resign(&self, node: u64) {
        let mut inner = self.inner.lock();
        if let Some(vote) = &mut inner.contents.vote
            && vote.leader_id().voted_for() == Some(node)
        {
            vote.committed = false;
        }
        inner.update_summary();
    }

    pub(super) fn vote(&self) -> Option<Vote> {
        self.summary.lock().vote
    }

    /// The id of the last entry, even if it has been purged.
    pub(super) fn last_log_id(&self) -> Option<LogId> {
        self.summary.lock().last_log_id
    }

    /// The last recorded progress of the state machine.
    pub(super) fn applied(&self) -> AppliedState {
        self.inner.lock().contents.applied.clone()
    }

    /// Records how far the state machine is on disk. This is not synced: with an older record, a start merely applies
    /// more entries again.
    pub(super) fn set_applied(&self, applied: AppliedState) -> Result<(), MetadataError> {
        let mut inner = self.inner.lock();
        if inner.contents.applied == applied {
            Ok(())
        } else {
            inner.write(vec![Record::Applied(applied)])
        }
    }

    /// Allocates disk space for `bytes` of further entries.
    pub(super) fn reserve(&self, bytes: u64) -> Result<(), MetadataError> {
        self.inner.lock().file.reserve(bytes)
    }

    /// As [`Self::reserve`], but a full disk costs the [`Reserve`].
    pub(super) fn reserve_urgently(&self, bytes: u64) -> Result<(), MetadataError> {
        self.inner
            .lock()
            .write_when_full(|file| file.reserve(bytes))
    }

    /// Lets writes that find the disk full use `reserve`. On a copy-on-write file system such as btrfs, even a write
    /// into allocated space can, and its failure would end the controller.
    pub(super) fn fall_back_on(&self, reserve: Arc<Mutex<Reserve>>) {
        self.inner.lock().reserve = Some(reserve);
    }

    /// Makes every later entry and vote be synced before it counts as stored ([`Durability::Always`]), as peers
    /// require, and syncs what has been written so far.
    pub(super) fn sync_always(&self) -> Result<(), MetadataError> {
        let mut inner = self.inner.lock();
        inner.durability = Durability::Always;
        inner.file.sync()
    }

    /// Forces everything to disk.
    pub(super) fn sync(&self) -> Result<(), MetadataError> {
        self.inner.lock().file.sync()
    }

    /// The end offset that the metadata log has once the entry `index` is applied; -1 if that is not known.
    pub(super) fn end_offset_at(&self, index: u64) -> i64 {
        self.slot(index).map_or(-1, |slot| slot.end_offset)
    }

    /// What is kept in memory of the entry `index`; `None` if it is purged or not written yet.
    pub(super) fn slot(&self, index: u64) -> Option<Slot> {
        self.inner.lock().contents.slot(index)
    }

    /// The entries with these indexes, as far as the log has them: no more than `max_bytes`, but at least one.
    pub(super) fn entries(
        &self,
        indexes: &impl RangeBounds<u64>,
        max_bytes: u64,
    ) -> Result<Vec<Entry>, MetadataError> {
        let inner = self.inner.lock();
        let skipped = match indexes.start_bound() {
            Bound::Included(index) | Bound::Excluded(index) => inner.contents.count_before(*index),
            Bound::Unbounded => 0,
        };
        let is_wanted = |slot: &&Slot| indexes.contains(&slot.log_id.index);
        let slots = inner.contents.slots.range(skipped..);
        let (mut entries, mut bytes) = (Vec::new(), 0);
        for slot in slots.skip_while(|it| !is_wanted(it)).take_while(is_wanted) {
            bytes += slot.extent.size_bytes();
            if bytes > max_bytes && !entries.is_empty() {
                break;
            }
            entries.push(inner.entry(slot)?);
        }
        Ok(entries)
    }

    /// The first retained entry with records at or after `offset` of the metadata log. Reads from the disk.
    pub(super) fn first_entry_beyond(&self, offset: i64) -> Result<Option<Entry>, MetadataError> {
        let inner = self.inner.lock();
        let mut slots = inner.contents.slots.iter();
        let slot = slots.find(|slot| slot.has_records && slot.end_offset > offset);
        slot.map(|slot| inner.entry(slot)).transpose()
    }

    pub(super) fn purged(&self) -> Option<LogId> {
        self.inner.lock().contents.purged
    }

    /// The newest membership among the retained entries; `None` if none of them is one. Reads from the disk.
    pub(super) fn membership(&self) -> Result<Option<StoredMembership>, MetadataError> {
        let inner = self.inner.lock();
        let newest_first = inner.contents.slots.iter().rev();
        for slot in newest_first.filter(|slot| !slot.has_records) {
            if let EntryPayload::Membership(membership) = inner.entry(slot)?.payload {
                return Ok(Some(StoredMembership::new(Some(slot.log_id), membership)));
            }
        }
        Ok(None)
    }
}

impl Inner {
    /// Appends `records` to the file with one write, without a sync, and applies them to the state in memory.
    fn write(&mut self, records: Vec<Record>) -> Result<(), MetadataError> {
        let encoded = records.iter().map(encode).collect::<Result<Vec<_>, _>>()?;
        let extents = self.write_when_full(|file| file.append(&encoded))?;
        for (record, extent) in records.into_iter().zip(extents) {
            self.contents.take(record, extent);
        }
        self.update_summary();
        Ok(())
    }

    /// Runs `write`, and on a full disk again with the help of the [`Reserve`]. Only then does it wait for that lock.
    fn write_when_full<T>(
        &mut self,
        write: impl Fn(&mut LogFile) -> Result<T, MetadataError>,
    ) -> Result<T, MetadataError> {
        match (write(&mut self.file), &self.reserve) {
            (Err(error), Some(reserve)) if error.is_storage_full() => {
                reserve.lock().write_when_full(|| write(&mut self.file))
            }
            (written, _) => written,
        }
    }

    /// Copies the current vote, last log id and identity to the [`Summary`]. Other threads read them there without
    /// waiting for the disk.
    fn update_summary(&self) {
        *self.summary.lock() = Summary {
            vote: self.contents.vote,
            last_log_id: self.contents.last_log_id(),
            identity: (!self.contents.needs_admission).then_some(self.contents.identity),
        };
    }

    /// Reads the entry of `slot` from the file.
    fn entry(&self, slot: &Slot) -> Result<Entry, MetadataError> {
        match decode(&self.file.read(slot.extent)?)? {
            Record::Entry(entry) if entry.log_id == slot.log_id => Ok(entry),
            other => Err(corrupt(format!(
                "found {other:?} where {slot:?} was expected"
            ))),
        }
    }

    /// Syncs the file, unless this node is a quorum of one. No peer relies on its votes and entries, so it syncs only
    /// with an entry that holds metadata records.
    fn sync_unless_lazy(&mut self) -> Result<(), MetadataError> {
        match self.durability {
            Durability::Always => self.file.sync(),
            Durability::WithRequests => Ok(()),
        }
    }

    /// Writes `vote`, and syncs it as the durability demands if it is for a new candidate or in a new term.
    fn save_vote(&mut self, vote: Vote) -> Result<(), MetadataError> {
        // That the same vote has now won needs no sync: a start does not rely on it.
        let is_known = self.contents.vote.map(|it| it.leader_id) == Some(vote.leader_id);
        self.write(vec![Record::Vote(vote)])?;
        // A vote for nobody promises nothing. A leader steps down by one, and a slow disk would hold up its broker.
        if is_known || vote.leader_id.voted_for().is_none() {
            return Ok(());
        }
        self.sync_unless_lazy()
    }

    /// Writes `entries`, and syncs them if they hold records or the log has peers.
    fn append(&mut self, entries: Vec<Entry>) -> Result<(), MetadataError> {
        let mut payloads = entries.iter().map(|entry| &entry.payload);
        let has_request = (payloads.clone()).any(|it| matches!(it, EntryPayload::Normal(_)));
        // A membership entry means that a quorum of one is getting peers.
        if payloads.any(|it| matches!(it, EntryPayload::Membership(_))) {
            self.durability = Durability::Always;
        }
        // These entries may follow a received snapshot. Without its purge, the file would have a gap before them.
        self.write_pending_purge()?;
        self.write(entries.into_iter().map(Record::Entry).collect())?;
        if has_request {
            self.file.sync()
        } else {
            self.sync_unless_lazy()
        }
    }
}

impl RaftLogReader<QuorumTypes> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, StorageError> {
        let entries = self.entries(&range, u64::MAX);
        entries.map_err(|error| StorageIOError::read_logs(&error).into())
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, StorageError> {
        let entries = self.entries(&(start..end), MAX_READ_BYTES);
        entries.map_err(|error| StorageIOError::read_logs(&error).into())
    }
}

impl RaftLogStorage<QuorumTypes> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<QuorumTypes>, StorageError> {
        Ok(LogState {
            last_purged_log_id: self.purged(),
            last_log_id: self.last_log_id(),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), StorageError> {
        let saved = self.inner.lock().save_vote(*vote);
        saved.map_err(|error| StorageIOError::write_vote(&error).into())
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, StorageError> {
        Ok(self.vote())
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: LogFlushed<QuorumTypes>,
    ) -> Result<(), StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let appended = self.inner.lock().append(entries.into_iter().collect());
        appended.map_err(|error| StorageIOError::write_logs(&error))?;
        callback.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, log_id: LogId) -> Result<(), StorageError> {
        let record = Record::Truncate(log_id.index);
        let truncated = self.inner.lock().write(vec![record]);
        truncated.map_err(|error| StorageIOError::write_logs(&error).into())
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), StorageError> {
        let purged = self.inner.lock().purge(log_id);
        purged.map_err(|error| StorageIOError::write_logs(&error).into())
    }
}
