//! The quorum's log and vote on disk, as the consensus reads and writes them.

mod purge;

use std::collections::VecDeque;
use std::fmt::Debug;
use std::ops::{Bound, RangeBounds};
use std::path::Path;
use std::sync::Arc;

use highwater_metadata::MetadataError;
use openraft::storage::{LogFlushed, RaftLogStorage};
use openraft::{EntryPayload, LogState, OptionalSend, RaftLogReader, StorageIOError};
use parking_lot::Mutex;

use super::log_file::{Extent, LogFile};
use super::log_record::{AppliedState, Record, Replayed, Slot, decode, encode, encode_entry, slot};
use super::member::StoredMembership;
use super::seat::Seat;
use super::types::{Entry, LogId, QuorumTypes, StorageError, Vote, vote_for_nobody};

/// The newest entries are kept in memory, up to so many bytes: the followers that keep up, and the state machine, read
/// nothing else.
const CACHE_BYTES: usize = 1 << 20;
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
    vote: Option<Vote>,
    is_unseated: bool,
    seat: Seat,
    purged: Option<LogId>,
    /// A purge that is not in the file yet, because its snapshot is not on disk.
    pending_purge: Option<LogId>,
    /// Index after the last entry of the snapshot on disk. Until it is known, no purge waits.
    snapshot_end: Option<u64>,
    /// All entries after `purged`, without a gap.
    slots: VecDeque<Slot>,
    /// The last entries of `slots`.
    cache: VecDeque<Entry>,
    cache_bytes: usize,
    applied: AppliedState,
    live_bytes: u64,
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
        let mut state = Replayed::default();
        let file = LogFile::open(path, |content, extent| {
            let record = decode(path, content)?;
            state.take(path, record, extent)
        })?;
        let summary = Arc::default();
        let mut inner = Inner {
            file,
            durability,
            vote: state.vote,
            is_unseated: state.is_unseated,
            seat: state.seat,
            purged: state.purged,
            pending_purge: None,
            snapshot_end: None,
            live_bytes: state
                .slots
                .iter()
                .map(|slot| slot.extent.size_bytes())
                .sum(),
            slots: state.slots,
            cache: VecDeque::new(),
            cache_bytes: 0,
            applied: state.applied,
            summary: Arc::clone(&summary),
        };
        // A follower acknowledges entries that it has already without writing them again.
        if inner.vote.is_some() {
            inner.sync_unless_lazy()?;
        }
        inner.update_summary();
        Ok(Self {
            inner: Arc::new(Mutex::new(inner)),
            summary,
        })
    }

    /// Whether it has no entry, and never had one.
    pub(super) fn is_empty(&self) -> bool {
        let inner = self.inner.lock();
        inner.purged.is_none() && inner.slots.is_empty()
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
        if !inner.slots.is_empty() {
            inner.applied = AppliedState::default();
            inner.append_records(&[Record::Applied(AppliedState::default())])?;
            inner.truncate(0)?;
        }
        // A start that did not come to its end has left one.
        let vote = inner.vote.unwrap_or(vote);
        let before = [Record::Vote(vote), Record::Unseated(is_unseated)];
        inner.append_entries(&before, vec![first])?;
        inner.vote = Some(vote);
        inner.is_unseated = is_unseated;
        inner.update_summary();
        inner.sync_unless_lazy()
    }

    /// The seat of this log, if it has one.
    pub(super) fn seat(&self) -> Option<Seat> {
        self.summary.lock().seat
    }

    /// Gives the log a seat, and makes it vote in no term below `term`.
    pub(super) fn take_seat(&self, seat: Seat, term: u64) -> Result<(), MetadataError> {
        let mut inner = self.inner.lock();
        if inner.vote.unwrap_or_default().leader_id().term < term {
            inner.save_vote(vote_for_nobody(term))?;
        }
        let changed = (seat != inner.seat).then_some(Record::Seat(seat));
        let records = changed.into_iter().chain([Record::Unseated(false)]);
        inner.append_records(&Vec::from_iter(records))?;
        inner.file.sync()?;
        (inner.seat, inner.is_unseated) = (seat, false);
        inner.update_summary();
        Ok(())
    }

    /// Forgets that this node won the vote: it asks again after a start, in an epoch of its own.
    pub(super) fn resign(&self, node: u64) {
        let mut inner = self.inner.lock();
        if let Some(vote) = &mut inner.vote
            && vote.leader_id().voted_for() == Some(node)
        {
            vote.committed = false;
        }
        inner.update_summary();
    }

    /// The vote.
    pub(super) fn vote(&self) -> Option<Vote> {
        self.summary.lock().vote
    }

    /// The last entry.
    pub(super) fn last_log_id(&self) -> Option<LogId> {
        self.summary.lock().last_log_id
    }

    /// What the state machine had on disk.
    pub(super) fn applied(&self) -> AppliedState {
        self.inner.lock().applied.clone()
    }

    /// Notes what the state machine has on disk. It is not forced to disk itself: an older note is as good, but that
    /// more is applied again.
    pub(super) fn set_applied(&self, applied: AppliedState) -> Result<(), MetadataError> {
        let mut inner = self.inner.lock();
        if inner.applied == applied {
            return Ok(());
        }
        inner.append_records(&[Record::Applied(applied.clone())])?;
        inner.applied = applied;
        Ok(())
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

    /// How much of the file is on disk for sure.
    #[cfg(test)]
    pub(super) fn synced(&self) -> u64 {
        self.inner.lock().file.synced()
    }

    /// Index of the first entry that is not purged.
    #[cfg(test)]
    pub(super) fn first_index(&self) -> Option<u64> {
        self.inner.lock().first_index()
    }

    /// Does something while another thread seems to write.
    #[cfg(test)]
    pub(super) fn while_it_is_written<R>(&self, act: impl FnOnce() -> R) -> R {
        let _inner = self.inner.lock();
        act()
    }

    /// Has every write from now on fail.
    #[cfg(test)]
    pub(super) fn fail_writes(&self) {
        self.inner.lock().file.fail_writes();
    }

    /// Where the metadata log of a node ends that has everything up to `index`; -1 when that is not known.
    pub(super) fn end_offset_at(&self, index: u64) -> i64 {
        let inner = self.inner.lock();
        inner.slot(index).map_or(-1, |slot| slot.end_offset)
    }

    /// The entry with this index, if the log has it.
    pub(super) fn entry_at(&self, index: u64) -> Result<Option<Entry>, MetadataError> {
        let inner = self.inner.lock();
        inner.slot(index).map(|slot| inner.entry(slot)).transpose()
    }

    /// The last entry that was purged.
    pub(super) fn purged(&self) -> Option<LogId> {
        self.inner.lock().purged
    }

    /// Who votes, as the newest entry says that does; `None` when none in the log does.
    pub(super) fn membership(&self) -> Result<Option<StoredMembership>, MetadataError> {
        let inner = self.inner.lock();
        for slot in inner.slots.iter().rev() {
            if let EntryPayload::Membership(membership) = inner.entry(slot)?.payload {
                return Ok(Some(StoredMembership::new(Some(slot.log_id), membership)));
            }
        }
        Ok(None)
    }
}

impl Inner {
    fn append_records(&mut self, records: &[Record]) -> Result<Vec<Extent>, MetadataError> {
        let contents: Result<Vec<_>, _> = records.iter().map(encode).collect();
        self.file.append(&contents?)
    }

    /// Appends entries, and what is to be there before them, with one write.
    fn append_entries(
        &mut self,
        before: &[Record],
        entries: Vec<Entry>,
    ) -> Result<(), MetadataError> {
        let contents = before.iter().map(encode);
        let contents: Result<Vec<_>, _> =
            contents.chain(entries.iter().map(encode_entry)).collect();
        let extents = self.file.append(&contents?)?;
        for (entry, extent) in entries
            .into_iter()
            .zip(extents.into_iter().skip(before.len()))
        {
            let before = self.slots.back().map_or(-1, |slot| slot.end_offset);
            self.slots.push_back(slot(&entry, extent, before));
            self.live_bytes += extent.size_bytes();
            self.cache_bytes += extent.size_bytes() as usize;
            self.cache.push_back(entry);
        }
        while self.cache_bytes > CACHE_BYTES && self.cache.len() > 1 {
            self.cache.pop_front();
            let oldest = self.slots.len() - self.cache.len() - 1;
            self.cache_bytes -= self.slots[oldest].extent.size_bytes() as usize;
        }
        Ok(())
    }

    /// Notifies those who do not wait for the disk what has changed.
    fn update_summary(&self) {
        *self.summary.lock() = Summary {
            vote: self.vote,
            last_log_id: self.last_log_id(),
            seat: (!self.is_unseated).then_some(self.seat),
        };
    }

    fn last_log_id(&self) -> Option<LogId> {
        self.slots.back().map(|slot| slot.log_id).or(self.purged)
    }

    fn first_index(&self) -> Option<u64> {
        self.slots.front().map(|slot| slot.log_id.index)
    }

    fn slot(&self, index: u64) -> Option<&Slot> {
        let position = index.checked_sub(self.first_index()?)?;
        self.slots.get(usize::try_from(position).ok()?)
    }

    fn entry(&self, slot: &Slot) -> Result<Entry, MetadataError> {
        let index = slot.log_id.index;
        if let Some(first) = self.cache.front()
            && index >= first.log_id.index
            && let Some(entry) = self.cache.get((index - first.log_id.index) as usize)
        {
            return Ok(entry.clone());
        }
        match decode(Path::new("quorum log"), &self.file.read(slot.extent)?)? {
            Record::Entry(entry) if entry.log_id == slot.log_id => Ok(entry),
            other => Err(MetadataError::corrupt(
                "quorum log",
                format!("{other:?} is found in place of entry {index}"),
            )),
        }
    }

    /// The slots of a range of indexes.
    fn range(&self, range: &impl RangeBounds<u64>) -> impl Iterator<Item = &Slot> {
        let first = self.first_index().unwrap_or(0);
        let from = match range.start_bound() {
            Bound::Included(index) => *index,
            Bound::Excluded(index) => index.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let to = match range.end_bound() {
            Bound::Included(index) => index.saturating_add(1),
            Bound::Excluded(index) => *index,
            Bound::Unbounded => u64::MAX,
        };
        let at = |index: u64| usize::try_from(index.saturating_sub(first)).unwrap_or(usize::MAX);
        let count = at(to).saturating_sub(at(from));
        self.slots.iter().skip(at(from)).take(count)
    }

    fn sync_unless_lazy(&mut self) -> Result<(), MetadataError> {
        match self.durability {
            Durability::Always => self.file.sync(),
            Durability::WithRequests => Ok(()),
        }
    }

    fn save_vote(&mut self, vote: Vote) -> Result<(), MetadataError> {
        // That a vote was won is news for this process alone: after a start it asks again.
        let is_known = self
            .vote
            .is_some_and(|known| known.leader_id() == vote.leader_id());
        self.append_records(&[Record::Vote(vote)])?;
        self.vote = Some(vote);
        self.update_summary();
        if is_known {
            return Ok(());
        }
        self.sync_unless_lazy()
    }

    fn append(&mut self, entries: Vec<Entry>) -> Result<(), MetadataError> {
        let has_request = entries
            .iter()
            .any(|entry| matches!(entry.payload, EntryPayload::Normal(_)));
        // A quorum of one is getting company.
        if entries
            .iter()
            .any(|entry| matches!(entry.payload, EntryPayload::Membership(_)))
        {
            self.durability = Durability::Always;
        }
        // The file must have no gap.
        self.write_pending_purge()?;
        self.append_entries(&[], entries)?;
        self.update_summary();
        match has_request {
            true => self.file.sync(),
            false => self.sync_unless_lazy(),
        }
    }

    fn truncate(&mut self, from: u64) -> Result<(), MetadataError> {
        self.append_records(&[Record::Truncate(from)])?;
        while self
            .slots
            .back()
            .is_some_and(|slot| slot.log_id.index >= from)
        {
            self.slots.pop_back();
        }
        self.update_summary();
        self.reset_cache();
        Ok(())
    }

    /// The cache holds the last entries only.
    fn reset_cache(&mut self) {
        self.cache.clear();
        self.cache_bytes = 0;
    }

    /// Writes the file anew without what is gone. `first` begins a log that has no entries.
    fn rewrite(&mut self, first: Option<&Entry>) -> Result<(), MetadataError> {
        let mut contents = Vec::new();
        contents.extend(self.vote.map(|vote| encode(&Record::Vote(vote))));
        contents.extend((self.seat != Seat::default()).then(|| encode(&Record::Seat(self.seat))));
        contents.push(encode(&Record::Unseated(self.is_unseated)));
        contents.push(encode(&Record::Applied(self.applied.clone())));
        contents.extend(self.purged.map(|purged| encode(&Record::Purge(purged))));
        let before = contents.len();
        for slot in &self.slots {
            contents.push(Ok(self.file.read(slot.extent)?));
        }
        contents.extend(first.map(encode_entry));
        let contents: Result<Vec<_>, _> = contents.into_iter().collect();
        let extents = self.file.rewrite(&contents?)?;
        for (slot, extent) in self.slots.iter_mut().zip(&extents[before..]) {
            slot.extent = *extent;
        }
        if let Some((entry, extent)) = first.zip(extents.last()) {
            self.slots.push_back(slot(entry, *extent, -1));
            self.live_bytes += extent.size_bytes();
        }
        Ok(())
    }
}

impl RaftLogReader<QuorumTypes> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, StorageError> {
        let inner = self.inner.lock();
        let entries = inner.range(&range).map(|slot| inner.entry(slot));
        let entries: Result<Vec<_>, _> = entries.collect();
        entries.map_err(|error| StorageIOError::read_logs(&error).into())
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, StorageError> {
        let inner = self.inner.lock();
        let mut entries = Vec::new();
        let mut bytes = 0;
        for slot in inner.range(&(start..end)) {
            bytes += slot.extent.size_bytes();
            if bytes > MAX_READ_BYTES && !entries.is_empty() {
                break;
            }
            let entry = inner.entry(slot);
            entries.push(entry.map_err(|error| StorageIOError::read_logs(&error))?);
        }
        Ok(entries)
    }
}

impl RaftLogStorage<QuorumTypes> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<QuorumTypes>, StorageError> {
        let inner = self.inner.lock();
        Ok(LogState {
            last_purged_log_id: inner.purged,
            last_log_id: inner.last_log_id(),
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
        let truncated = self.inner.lock().truncate(log_id.index);
        truncated.map_err(|error| StorageIOError::write_logs(&error).into())
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), StorageError> {
        let purged = self.inner.lock().purge(log_id);
        purged.map_err(|error| StorageIOError::write_logs(&error).into())
    }
}
