//! The quorum's log and vote on disk, as the consensus reads and writes them.

mod purge;
#[cfg(test)]
mod tests;

use std::fmt::Debug;
use std::ops::{Bound, RangeBounds};
use std::path::Path;
use std::sync::Arc;

use highwater_metadata::MetadataError;
use openraft::storage::{LogFlushed, RaftLogStorage};
use openraft::{EntryPayload, LogState, OptionalSend, RaftLogReader, StorageIOError};
use parking_lot::Mutex;

use super::log_file::LogFile;
use super::log_record::{AppliedState, Contents, Record, Slot, corrupt, decode, encode};
use super::member::StoredMembership;
use super::seat::Seat;
use super::types::{Entry, LogId, QuorumTypes, StorageError, Vote, vote_for_nobody};

/// At most so much is sent in one request, but at least one entry.
const MAX_READ_BYTES: u64 = 1 << 20;

/// When what was written is forced to disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Durability {
    /// Before it counts: other nodes rely on it.
    Always,
    /// With the next entry of a request. A quorum of one promises nothing to anyone before that.
    WithRequests,
}

/// What is asked for often, and by threads that must not wait for the disk.
#[derive(Debug, Clone, Copy, Default)]
struct Summary {
    vote: Option<Vote>,
    last_log_id: Option<LogId>,
    seat: Option<Seat>,
}

struct Inner {
    file: LogFile,
    durability: Durability,
    contents: Contents,
    /// A purge that is not in the file yet, because its snapshot is not on disk.
    pending_purge: Option<LogId>,
    /// Index after the last entry of the snapshot on disk. Until it is known, no purge waits.
    snapshot_end: Option<u64>,
    /// Set after each change. Never locked while something is written.
    summary: Arc<Mutex<Summary>>,
}

/// The log, for the consensus, its readers and the state machine; all see the same.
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
            summary: Arc::clone(&summary),
        };
        // A follower acknowledges entries that it has already without writing them again.
        if inner.contents.vote.is_some() {
            inner.sync_unless_lazy()?;
        }
        inner.update_summary();
        let inner = Arc::new(Mutex::new(inner));
        Ok(Self { inner, summary })
    }

    /// Begins a log that is empty or unused: with the entry that says who votes, and a vote that keeps every later epoch above
    /// those that the metadata log has. `is_unseated` says that this may be in place of a log that is lost.
    pub(super) fn begin(
        &self,
        first: Entry,
        vote: Vote,
        is_unseated: bool,
    ) -> Result<(), MetadataError> {
        let mut inner = self.inner.lock();
        if !inner.contents.slots.is_empty() {
            let nothing_applied = Record::Applied(AppliedState::default());
            inner.write(vec![nothing_applied, Record::Truncate(0)])?;
        }
        // A start that did not come to its end has left one.
        let vote = Record::Vote(inner.contents.vote.unwrap_or(vote));
        inner.write(vec![
            vote,
            Record::Unseated(is_unseated),
            Record::Entry(first),
        ])?;
        inner.sync_unless_lazy()
    }

    /// The seat of this log, if it has one.
    pub(super) fn seat(&self) -> Option<Seat> {
        self.summary.lock().seat
    }

    /// Gives the log a seat, and makes it vote in no term below `term`.
    pub(super) fn take_seat(&self, seat: Seat, term: u64) -> Result<(), MetadataError> {
        let mut inner = self.inner.lock();
        if inner.contents.vote.unwrap_or_default().leader_id().term < term {
            inner.save_vote(vote_for_nobody(term))?;
        }
        let changed = (seat != inner.contents.seat).then_some(Record::Seat(seat));
        let records = changed.into_iter().chain([Record::Unseated(false)]);
        inner.write(records.collect())?;
        inner.file.sync()
    }

    /// Forgets that this node won the vote: it asks again after a start, in an epoch of its own.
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

    /// The last entry.
    pub(super) fn last_log_id(&self) -> Option<LogId> {
        self.summary.lock().last_log_id
    }

    /// What the state machine had on disk.
    pub(super) fn applied(&self) -> AppliedState {
        self.inner.lock().contents.applied.clone()
    }

    /// Notes what the state machine has on disk. It is not forced to disk itself: an older note is as good, but that
    /// more is applied again.
    pub(super) fn set_applied(&self, applied: AppliedState) -> Result<(), MetadataError> {
        let mut inner = self.inner.lock();
        if inner.contents.applied == applied {
            Ok(())
        } else {
            inner.write(vec![Record::Applied(applied)])
        }
    }

    /// Reserves space on disk for entries of so many bytes.
    pub(super) fn reserve(&self, bytes: u64) -> Result<(), MetadataError> {
        self.inner.lock().file.reserve(bytes)
    }

    /// Changes to [`Durability::Always`], also for what is written already.
    pub(super) fn sync_always(&self) -> Result<(), MetadataError> {
        let mut inner = self.inner.lock();
        inner.durability = Durability::Always;
        inner.file.sync()
    }

    /// Forces everything to disk.
    pub(super) fn sync(&self) -> Result<(), MetadataError> {
        self.inner.lock().file.sync()
    }

    /// Where the metadata log of a node ends that has everything up to `index`; -1 when that is not known.
    pub(super) fn end_offset_at(&self, index: u64) -> i64 {
        self.slot(index).map_or(-1, |slot| slot.end_offset)
    }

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

    /// The last entry that was purged.
    pub(super) fn purged(&self) -> Option<LogId> {
        self.inner.lock().contents.purged
    }

    /// Who votes, as the newest entry says that does; `None` when none in the log does.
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
    /// Appends records to the file with one write, and lets them take effect.
    fn write(&mut self, records: Vec<Record>) -> Result<(), MetadataError> {
        let encoded: Result<Vec<_>, _> = records.iter().map(encode).collect();
        for (record, extent) in records.into_iter().zip(self.file.append(&encoded?)?) {
            self.contents.take(record, extent);
        }
        self.update_summary();
        Ok(())
    }

    /// Notifies those who do not wait for the disk what has changed.
    fn update_summary(&self) {
        *self.summary.lock() = Summary {
            vote: self.contents.vote,
            last_log_id: self.contents.last_log_id(),
            seat: (!self.contents.is_unseated).then_some(self.contents.seat),
        };
    }

    fn entry(&self, slot: &Slot) -> Result<Entry, MetadataError> {
        match decode(&self.file.read(slot.extent)?)? {
            Record::Entry(entry) if entry.log_id == slot.log_id => Ok(entry),
            other => Err(corrupt(format!("{other:?} is in place of {slot:?}"))),
        }
    }

    fn sync_unless_lazy(&mut self) -> Result<(), MetadataError> {
        match self.durability {
            Durability::Always => self.file.sync(),
            Durability::WithRequests => Ok(()),
        }
    }

    fn save_vote(&mut self, vote: Vote) -> Result<(), MetadataError> {
        // That a vote was won is news for this process alone: after a start it asks again.
        let is_known = self.contents.vote.map(|it| it.leader_id) == Some(vote.leader_id);
        self.write(vec![Record::Vote(vote)])?;
        if is_known {
            return Ok(());
        }
        self.sync_unless_lazy()
    }

    fn append(&mut self, entries: Vec<Entry>) -> Result<(), MetadataError> {
        let mut payloads = entries.iter().map(|entry| &entry.payload);
        let has_request = (payloads.clone()).any(|it| matches!(it, EntryPayload::Normal(_)));
        // A quorum of one is getting company.
        if payloads.any(|it| matches!(it, EntryPayload::Membership(_))) {
            self.durability = Durability::Always;
        }
        // The file must have no gap.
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
