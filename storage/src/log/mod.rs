//! One partition's log: a list of segments, of which the last, the active one, takes the appends.
//!
//! [`Log`] has an example. Each operation has a file of its own in this module: append, read, lookup by time, roll,
//! flush, truncation, retention, compaction, and opening with recovery.
//!
//! Three owners know the state of the log's files. None of them knows the log.
//!
//! | owner | answers |
//! |---|---|
//! | `sync_state` | What is on disk, and what must be? |
//! | `compaction_history` | What was removed on purpose? |
//! | `defects` | What is wrong? |
//!
//! # Offsets
//!
//! ```text
//!         log start    last stable    high watermark    log end
//!             20           35               40             43
//!   deleted   |  stable    | open txn       | uncommitted  |
//! ```
//!
//! In this log a `read_committed` consumer may read offsets 20 to 34, any other consumer 20 to 39, and a follower 20 to
//! 42. The next record gets offset 43. The recovery point, below which everything is on disk, moves independently of
//! the high watermark.
//!
//! # Invariants
//!
//! - log start offset ≤ high watermark ≤ log end offset, and last stable offset ≤ high watermark.
//! - An open log has at least one segment. Offsets ascend from batch to batch, but compaction leaves gaps.
//! - Published bytes never change, unless they are damaged. Truncation and compaction put new `Segment` values into a new list.
//! - An append publishes the log end offset first, then the segment's size, then the index entries. A reader that loads
//!   the size and then the log end offset therefore knows that the offset covers the size.
//!
//! # Locks
//!
//! A read needs none of these locks: it uses an immutable list of segments and atomics. A thread that needs several
//! takes them in this order:
//!
//! 1. The cleaning lock, to write `.cleaned` files.
//! 2. The rewriting lock, to replace or remove segments.
//! 3. The flushing lock, to force files to disk.
//! 4. The writer lock, to append and to change the list of segments.

mod aborts;
mod append;
mod callback;
mod checked_read;
mod checkpoints;
mod compacted;
mod compaction;
mod compaction_check;
mod compaction_history;
mod compaction_types;
mod copied;
mod decided;
mod defects;
mod ended_transactions;
mod epoch_check;
mod evicted_producers;
mod evidence;
mod flush;
mod flushing_threads;
mod follower_append;
mod freshness;
mod future;
mod give_up;
mod group_commit;
mod holes;
mod idle;
mod incomplete;
mod journal_replay;
mod journaling;
mod last_epoch;
mod listing;
mod lookup;
mod lost_markers;
mod next_record;
mod old_format;
pub(crate) mod open;
mod outdated;
mod outside_changes;
mod presence;
mod producer_recovery;
mod producers;
mod read;
mod recovery;
mod recovery_mark;
mod relocate;
mod repair;
mod restored;
mod retention;
mod retriable_batches;
mod roll;
mod roll_clock;
mod scrub;
mod snapshot_scrub;
mod start_file;
mod status;
mod swap;
mod sync_state;
mod throttle;
mod trailing_bytes;
mod truncate;
mod truncated;
mod truncated_file;
mod txn_checksums;
mod txn_index_recovery;
mod types;
mod upkeep;
mod wide_gap;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use arc_swap::{ArcSwap, ArcSwapOption};
use callback::Callback;
pub use checkpoints::ExpectedTruncation;
use compaction_history::CompactionHistory;
pub use compaction_history::removals::{CopySource, Removals};
pub(crate) use compaction_types::{CompactionError, DirtyRange};
pub(crate) use copied::CopiedFiles;
pub use defects::Defects;
use defects::KnownDefects;
pub use defects::damage::Damage;
pub use defects::holes::Hole;
pub(crate) use flushing_threads::on_flushing_threads;
pub(crate) use freshness::FRESH_MS;
pub(crate) use future::FutureLog;
use highwater_host::aside;
pub(crate) use holes::check_complete;
pub(crate) use idle::LogsInUse;
pub(crate) use journaling::sweep_journal;
pub use journaling::{JournalRelease, RoundOutcome, flush_owed_together};
pub(crate) use listing::LOG_STATE_FILES;
pub use next_record::NextRecord;
pub use outdated::OutdatedLog;
use parking_lot::{Mutex, RwLock};
pub(crate) use recovery_mark::RECOVERY_MARK;
pub use repair::PatchSource;
use roll_clock::RollClock;
pub use scrub::{ScrubCursor, Scrubbed};
pub use status::LogStatus;
pub use sync_state::evidence::SyncEvidence;
use sync_state::{SyncState, Unsynced};
pub(crate) use throttle::Throttle;
pub(crate) use truncated::limit_truncated_files;
use truncated_file::TruncatedFile;
pub use types::{AppendInfo, LogRead, ProducerStateView, TimestampedOffset};

use crate::checkpoint::{Durability, write_partition_metadata};
use crate::errors::StorageError;
pub use crate::index::AbortedTxn;
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::log_config::LogConfig;
use crate::log_dir::LogDir;
use crate::producer_state::{AppendTimes, ProducerStateManager};
use crate::record_batch::BatchHeader;
use crate::segment::list::SegmentList;
use crate::segment::{IndexBuilder, Segment};
pub use crate::types::AppendOrigin;
use crate::types::{LeaderEpoch, TopicId, TopicPartition};
use crate::upkeep::Pace;

/// The value of `first_unstable_offset` when no transaction holds back the last stable offset.
const NO_UNSTABLE_OFFSET: i64 = i64::MAX;

/// One partition's log. All methods take `&self`: any number of threads may read while one appends.
///
/// A [`LogManager`](crate::LogManager) creates and opens logs. The log does not replicate: its caller decides what is
/// committed and says so with [`Log::set_high_watermark`].
///
/// # Example
///
/// ```
/// use highwater_storage::record_batch::{Batches, RecordBatchBuilder};
/// use highwater_storage::{
///     AppendOrigin, LeaderEpoch, LogConfig, LogManager, LogManagerSettings, TopicPartition,
/// };
///
/// let dir = tempfile::tempdir()?;
/// let manager = LogManager::open(LogManagerSettings {
///     log_dirs: vec![dir.path().to_owned()],
///     ..LogManagerSettings::default()
/// })?;
/// let now_ms = 1_700_000_000_000;
/// let partition = TopicPartition::new("orders", 0);
/// let log = manager.get_or_create(&partition, None, LogConfig::default(), now_ms)?;
///
/// // As the leader of epoch 1, append two batches of two records. The log assigns the offsets.
/// for base_offset in [0, 2] {
///     let mut batch = RecordBatchBuilder::new();
///     batch.append(now_ms, Some(b"apples"), Some(b"3"));
///     batch.append(now_ms, Some(b"pears"), Some(b"5"));
///     let batch = batch.build()?;
///     let appended = log.append_as_leader(&batch, LeaderEpoch(1), AppendOrigin::Client, now_ms)?;
///     assert_eq!(appended.base_offset, base_offset);
/// }
/// assert_eq!(log.log_end_offset(), 4);
///
/// // The followers have the first batch. A consumer reads up to the high watermark only.
/// log.set_high_watermark(2);
/// let read = log.read(0, 1 << 20, log.high_watermark(), true)?;
/// let batches: Vec<_> = Batches::new(&read.records).collect::<Result<_, _>>()?;
/// assert_eq!(batches.len(), 1);
/// assert_eq!(batches[0].0.last_offset(), 1);
///
/// // A new leader never got the second batch, so this replica removes it.
/// log.truncate_to(2)?;
/// assert_eq!(log.end_offset_for_epoch(LeaderEpoch(1)), Some((LeaderEpoch(1), 2)));
///
/// // A clean shutdown flushes every log, which spares the next start the recovery.
/// manager.close(-1)?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
pub struct Log {
    topic_partition: TopicPartition,
    /// Changes only while the rewriting, flushing and writer locks are all held.
    location: ArcSwap<Location>,
    topic_id: Mutex<Option<TopicId>>,
    config: ArcSwap<LogConfig>,
    segments: ArcSwap<SegmentList>,
    log_start_offset: AtomicI64,
    /// Changes under the rewriting lock; see [`start_file`].
    start_file: Mutex<Option<start_file::StartFile>>,
    high_watermark: AtomicI64,
    log_end_offset: AtomicI64,
    first_unstable_offset: AtomicI64,
    /// What is on disk, and what must be.
    syncs: SyncState,
    /// What compaction has removed.
    history: CompactionHistory,
    /// What is wrong.
    defects: KnownDefects,
    idleness: idle::Idleness,
    /// The bytes that were appended since the log was opened.
    appended_bytes: AtomicU64,
    /// Whether any [`evicted_producers`] are on disk. It spares the callers of an append the writer lock.
    has_evicted_files: AtomicBool,
    /// Whether a read has found a file absent since the last check of the log's [`presence`].
    misses_file: AtomicBool,
    was_opened_with_evidence: bool,
    freshness: freshness::Freshness,
    /// The cleaning lock, held by a pass of compaction and by a repair that replaces a segment.
    cleaning: Mutex<()>,
    compaction_failure: Mutex<Option<compaction_types::CompactionFailure>>,
    /// See [`Log::restored_offset`]; -1 for none.
    restored_offset: AtomicI64,
    /// The files in which truncations have kept the removed batches; see [`truncated`].
    truncated: Mutex<Vec<TruncatedFile>>,
    /// Changes under the rewriting lock; see [`outdated`].
    outdated: ArcSwapOption<OutdatedLog>,
    /// Whether ended transactions wait for their markers to be replicated.
    has_unreplicated_txns: AtomicBool,
    /// The rewriting lock, held to replace or remove the files of segments. Ordinary appends do not need it.
    rewriting: Mutex<Rewrites>,
    is_closed: AtomicBool,
    /// Why the log is offline: it could not be read, written or forced to disk.
    failure: OnceLock<StorageError>,
    on_shortened: Callback,
    epochs: RwLock<LeaderEpochCache>,
    /// The flushing lock. A thread that has waited for it often finds its batches flushed by the previous holder.
    flushing: Mutex<()>,
    writer: Mutex<Writer>,
}

#[derive(Debug)]
pub(crate) struct Location {
    pub(crate) log_dir: Arc<LogDir>,
    dir: Arc<Path>,
}

/// The state that the rewriting lock guards.
#[derive(Debug, Default)]
struct Rewrites {
    /// How often the log was truncated. Work that runs without the lock, such as compaction, compares this count before
    /// and after, and discards its result if the count has changed.
    truncations: u64,
    /// How often compaction has replaced segments.
    swaps: u64,
    pace: Pace,
    /// The log's `appended_bytes` at the last recovery mark.
    appended_at_mark: u64,
    /// The bytes that no recovery mark covers, not counting appends since: the whole log after a crash, a truncation or
    /// a move.
    unmarked_bytes: u64,
    /// How many producers the last recovery mark had.
    marked_producers: u64,
    /// The log's `appended_bytes` at the last snapshot inside a segment.
    appended_at_snapshot: u64,
    /// Whether the last sweep postponed the flush for such a snapshot because of a burst of appends.
    is_flush_put_off: bool,
    /// The text of the file of [`txn_checksums`].
    txn_checksums: String,
}

/// The state that the writer lock guards.
#[derive(Debug)]
struct Writer {
    /// Decides when the active segment's indexes get their next entry.
    index_builder: IndexBuilder,
    roll_clock: RollClock,
    /// The header of the log's last batch. `None` from a start or a truncation until the next append.
    last_batch: Option<BatchHeader>,
    producers: ProducerStateManager,
    append_times: AppendTimes,
    /// A failed append may have left bytes behind the published end, in the file or only on disk.
    tail_is_dirty: bool,
    /// When the oldest unflushed record was appended, for `flush.ms`.
    unflushed_since_ms: Option<i64>,
    /// Records appended since a flush last began or became due, for `flush.messages`.
    unflushed_records: i64,
}

impl Log {
    pub fn topic_partition(&self) -> &TopicPartition {
        &self.topic_partition
    }

    /// The log directory and the partition's directory in it, which a move changes.
    pub(crate) fn location(&self) -> Arc<Location> {
        self.location.load_full()
    }

    /// Whether the log's files are in `log_dir`.
    pub(crate) fn lies_in(&self, log_dir: &LogDir) -> bool {
        std::ptr::eq(&*self.location.load().log_dir, log_dir)
    }

    /// The partition's directory.
    pub fn dir(&self) -> PathBuf {
        self.location().dir.to_path_buf()
    }

    /// The log directory (one of `log.dirs`) the partition's directory lies in.
    pub fn log_dir(&self) -> PathBuf {
        self.location().log_dir.path().to_owned()
    }

    /// Whether the watchdog has found a disk operation in the log directory that has lasted too long.
    pub fn is_disk_hung(&self) -> bool {
        self.location.load().log_dir.calls.hangs()
    }

    /// Tells the watchdog of the log directory that a disk operation begins, so that it notices a disk that hangs. The
    /// operation ends when the result is dropped.
    #[inline]
    pub fn begin_call(&self) -> highwater_host::disk_calls::Call {
        self.location.load().log_dir.calls.begin()
    }

    /// The id of the partition's topic; `None` until `Log::set_topic_id` or `partition.metadata` has supplied it.
    pub fn topic_id(&self) -> Option<TopicId> {
        *self.topic_id.lock()
    }

    /// Stores the id of the log's topic in `partition.metadata`. Does nothing if the log has this id already.
    ///
    /// # Errors
    /// When the log has another id, or the file cannot be written.
    pub(crate) fn set_topic_id(&self, topic_id: TopicId) -> Result<(), StorageError> {
        let mut known = self.topic_id.lock();
        match *known {
            Some(found) if found == topic_id => Ok(()),
            Some(found) => Err(StorageError::InconsistentTopicId {
                topic_partition: self.topic_partition.clone(),
                expected: topic_id,
                found,
            }),
            None => {
                // An empty log leaves the sync to its first flush: thousands of new partitions would take minutes here.
                let durability = match self.log_end_offset() {
                    0 => Durability::Cached,
                    _ => Durability::Synced,
                };
                write_partition_metadata(&self.location().dir, topic_id, durability)?;
                *known = Some(topic_id);
                self.syncs.set_unsynced(Unsynced::NewTopicId, true);
                self.location().log_dir.on_new_folder();
                Ok(())
            }
        }
    }

    /// The settings in force.
    pub fn config(&self) -> Arc<LogConfig> {
        self.config.load_full()
    }

    /// Changes the settings, from the next append, roll or sweep on.
    pub fn set_config(&self, config: LogConfig) {
        if **self.config.load() != config {
            self.config.store(Arc::new(config));
            self.note_use();
        }
    }

    /// The lowest offset that can be read.
    pub fn log_start_offset(&self) -> i64 {
        self.log_start_offset.load(Ordering::Acquire)
    }

    /// The offset up to which records are committed, exclusive.
    pub fn high_watermark(&self) -> i64 {
        self.high_watermark.load(Ordering::Acquire)
    }

    /// Sets the high watermark to `offset`, clamped between log start and log end, and returns the value that was set.
    /// The last stable offset follows it.
    pub fn set_high_watermark(&self, offset: i64) -> i64 {
        // The log end is read before the flag below, so that the flag accounts for every marker below `offset`.
        let offset = offset.min(self.log_end_offset());
        let ends_txns = self.has_unreplicated_txns.load(Ordering::Acquire);
        let mut writer = ends_txns.then(|| aside::lock(&self.writer));
        let clamped = offset
            .max(self.log_start_offset())
            .min(self.log_end_offset());
        // The last stable offset moves first: a reader that sees this high watermark sleeps until the next one.
        if let Some(writer) = &mut writer {
            writer.producers.on_high_watermark_updated(clamped);
            self.publish_unstable_offset(&writer.producers, clamped);
        }
        if self.high_watermark.swap(clamped, Ordering::SeqCst) != clamped {
            self.note_use();
        }
        clamped
    }

    /// The offset the next record gets.
    pub fn log_end_offset(&self) -> i64 {
        self.log_end_offset.load(Ordering::Acquire)
    }

    /// The lower of the high watermark and the first offset of an open transaction.
    pub fn last_stable_offset(&self) -> i64 {
        self.high_watermark()
            .min(self.first_unstable_offset.load(Ordering::Acquire))
    }

    /// The offset below which everything is on disk.
    pub fn recovery_point(&self) -> i64 {
        self.syncs.recovery_point()
    }

    /// What is known to be wrong with the log. Does not touch the disk.
    pub fn defects(&self) -> Defects {
        Defects {
            damage: self.defects.damage.all(),
            holes: self.defects.holes.all(),
            is_incomplete: self.is_incomplete(),
            unconfirmed_offset: self.unconfirmed_offset(),
        }
    }

    /// The bytes of all segments.
    pub fn size_in_bytes(&self) -> u64 {
        self.segments.load().size_in_bytes()
    }

    pub fn segment_count(&self) -> usize {
        self.segments.load().as_slice().len()
    }

    /// Whether the log start offset lies inside the first segment, as after DeleteRecords. The segment's name does not
    /// tell the log start then, so the checkpoint must.
    pub(crate) fn has_start_inside_segment(&self) -> bool {
        let segments = self.segments.load();
        let first = segments.as_slice().first();
        first.is_some_and(|first| first.base_offset() < self.log_start_offset())
    }

    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        let latest = self.epochs.read().latest()?;
        Some(LeaderEpoch(latest.epoch))
    }

    /// Records that leader epoch `epoch` begins at `offset`. The entry reaches `leader-epoch-checkpoint` before the
    /// epoch's first record is appended.
    ///
    /// # Errors
    /// When `offset` is below the log's end and the file cannot be written.
    pub fn assign_epoch_start(&self, epoch: LeaderEpoch, offset: i64) -> Result<(), StorageError> {
        let mut epochs = self.epochs.write();
        epochs.assign(epoch, offset);
        // An epoch at the log end has no records yet, so its write can wait: thousands of partitions may get a leader
        // at once.
        if offset < self.log_end_offset() {
            drop(epochs);
            LeaderEpochCache::flush_shared(&self.epochs)?;
        }
        Ok(())
    }

    /// Writes `epoch` to `leader-epoch-checkpoint`, unless it is there, before a batch of it is appended at `offset`.
    fn write_epoch_before_append(
        &self,
        epoch: LeaderEpoch,
        offset: i64,
    ) -> Result<(), StorageError> {
        if epoch.0 < 0 || !self.epochs.read().is_write_due(epoch, offset) {
            return Ok(());
        }
        aside::run(|| {
            let mut epochs = self.epochs.write();
            if !epochs.has_starts_in_gaps {
                return epochs.before_append(epoch, offset);
            }
            epochs.assign(epoch, offset);
            drop(epochs);
            LeaderEpochCache::flush_shared(&self.epochs)
        })
    }

    /// Answers OffsetForLeaderEpoch: the largest known epoch not above `epoch`, and its end offset. `None` if `epoch`
    /// is negative or above all known epochs. An epoch below all known ones ends where the first one begins.
    pub fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, i64)> {
        self.epochs
            .read()
            .end_offset_for(epoch, self.log_end_offset())
    }

    /// All leader epochs of the log with their start offsets, in order.
    pub fn epoch_starts(&self) -> Vec<(i32, i64)> {
        let epochs = self.epochs.read();
        let entries = epochs.entries().iter();
        entries.map(|it| (it.epoch, it.start_offset)).collect()
    }

    /// The epoch `offset` was written in.
    pub fn epoch_for_offset(&self, offset: i64) -> Option<LeaderEpoch> {
        self.epochs.read().epoch_for_offset(offset)
    }

    /// The epoch of the record just before the log start, if this log had that record before it was deleted.
    pub fn last_deleted_epoch(&self) -> Option<LeaderEpoch> {
        let start_offset = self.log_start_offset();
        self.epochs.read().epoch_before_start(start_offset)
    }

    /// The segment that takes appends. An open log always has one.
    fn active_segment(&self) -> Result<Arc<Segment>, StorageError> {
        self.segments
            .load()
            .active()
            .cloned()
            .ok_or_else(|| StorageError::corrupt(&self.location().dir, "no segment"))
    }

    /// The error that took the log offline, if any: a failed read, write or sync, or a call of [`Log::set_failed`].
    /// Only the next start brings the log back.
    pub fn failure(&self) -> Option<&StorageError> {
        self.failure.get()
    }

    /// Takes the log offline until the next start. Only the first call has an effect: it stores `reason` and notifies
    /// the listener of [`LogManager::watch_failures`](crate::LogManager::watch_failures).
    pub fn set_failed(&self, reason: StorageError) {
        let topic_partition = &self.topic_partition;
        let text = reason.to_string();
        if self.failure.set(reason).is_ok() {
            tracing::error!(%topic_partition, error = text, recovery_point = self.recovery_point(), "the log is offline until a restart");
            self.location().log_dir.on_log_failure(topic_partition);
            // The kernel may drop pages that it could not write, so the next start must not trust the mark.
            self.syncs.remove_mark(&self.location().dir);
        }
    }

    /// Fails if the log is closed or offline.
    pub(crate) fn check_open(&self) -> Result<(), StorageError> {
        if self.is_closed.load(Ordering::Acquire) {
            Err(StorageError::Closed(self.topic_partition.clone()))
        } else {
            self.check_online()
        }
    }

    /// Fails if the log is offline. A closed log passes, since closing it includes a flush.
    pub(crate) fn check_online(&self) -> Result<(), StorageError> {
        match self.failure() {
            None => Ok(()),
            Some(failure) => Err(StorageError::Offline {
                topic_partition: self.topic_partition.clone(),
                reason: failure.to_string(),
            }),
        }
    }

    /// Copies the first unstable offset from `producers` to where readers see it without a lock. Also sets
    /// `has_unreplicated_txns`, which makes [`Log::set_high_watermark`] take the writer lock and update that offset.
    fn publish_unstable_offset(&self, producers: &ProducerStateManager, high_watermark: i64) {
        let offset = producers
            .first_unstable_offset()
            .unwrap_or(NO_UNSTABLE_OFFSET);
        self.first_unstable_offset
            .store(offset.max(self.log_start_offset()), Ordering::Release);
        let undecided = producers
            .first_undecided_offset()
            .unwrap_or(NO_UNSTABLE_OFFSET);
        // A transaction that has ended becomes stable once the high watermark passes its marker.
        let waits = offset < undecided || (offset != NO_UNSTABLE_OFFSET && offset < high_watermark);
        self.has_unreplicated_txns.store(waits, Ordering::Release);
    }
}

#[cfg(test)]
pub(crate) mod tests;
