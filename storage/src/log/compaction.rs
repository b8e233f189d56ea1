//! Compaction (`cleanup.policy=compact`): finds the part of a log that is due, and rewrites its segments.
//!
//! A pass has two halves, as in Kafka's log cleaner. It reads the dirty part, which was never compacted, into an offset
//! map from each key to its latest offset. Then it rewrites the segments from the log start to the end of that map, in
//! groups, without the records that the map supersedes. Each group becomes one `.cleaned` segment, which is forced to
//! disk and then [swapped](super::swap) in.
//!
//! # Invariants
//!
//! - The active segment, and everything from the last stable offset on, stays as it is.
//! - A record keeps its offset.
//! - A record is removed only after the record that supersedes it is on disk, and [`Log::whole_from`] is past that.
//! - A tombstone or marker expires only below the [removal limit](Log::removal_limit), and its removal is
//!   [recorded](super::compaction_history::removals) before the swap.
//! - Nothing is removed unless offsets and transaction indexes pass a [check](super::compaction_check).
//! - A transaction that has [lost its marker](super::lost_markers) keeps its records.
//! - A pass holds only the cleaning lock while it reads and writes, so a truncation meanwhile makes it discard its work.
//!
//! # Example
//!
//! ```text
//! offset    0  1  2 | 3  4  5 | 6 (active segment)
//! before    a  b  c | a  d  a | b
//! after     .  b  c   .  d  a | b
//! ```
//!
//! With the cleaner checkpoint at 3, the dirty part is offsets 3 to 5, and the map is a → 5, d → 4. Offsets 0 and 3 are
//! removed. Offset 1 stays, since the newer `b` is in the active segment. The two old segments become one with base
//! offset 0, and the checkpoint moves to 6.

mod dirty_range;
mod output;
mod walk;

use std::sync::Arc;

use self::output::Output;
use self::walk::Stop;
use super::Log;
use super::aborts::AbortWindow;
use super::compaction_check::CompactionCheck;
use super::compaction_types::{CompactionError, CompactionFailure, DirtyRange};
use super::lost_markers::{Restorable, restorable_holes};
use super::retriable_batches::RetriableBatches;
use super::swap::groups;
use super::throttle::Throttle;
use crate::errors::StorageError;
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::log_config::LogConfig;
use crate::record_batch::compaction::{
    CompactedBatch, CompactionRules, OffsetMap, TransactionFilter, compact_batch, emptied,
    has_expired, index_batch,
};
use crate::record_batch::{BATCH_HEADER_BYTES, BatchHeader, DecompressLimits, verify_crc};
use crate::segment::list::SegmentList;
use crate::segment::{CLEANED_SUFFIX, Segment};

impl Log {
    /// Whether `cleanup.policy` includes `compact`.
    pub fn is_compacted(&self) -> bool {
        self.config.load().cleanup_policy.compact
    }

    /// Why the last pass of compaction has failed on what the log contains, unless one has succeeded since.
    pub fn compaction_failure(&self) -> Option<String> {
        let failure = self.compaction_failure.lock();
        (failure.as_ref().filter(|_| self.is_compacted())).map(|it| it.reason.clone())
    }

    /// Whether the pause after a failed pass is still going on.
    pub(crate) fn is_compaction_paused(&self, now_ms: i64) -> bool {
        (self.compaction_failure.lock().as_ref()).is_some_and(|it| now_ms < it.retry_at_ms())
    }

    /// Pauses compaction, for longer with each failure in a row, and lists the damage that may be the cause. Returns
    /// the pause.
    pub(crate) fn on_compaction_failed(&self, reason: String, now_ms: i64) -> i64 {
        let mut failure = self.compaction_failure.lock();
        let next = CompactionFailure::after(failure.as_ref(), reason, now_ms);
        let pause_ms = failure.insert(next).retry_at_ms() - now_ms;
        drop(failure);
        if !self.defects.damage.is_any()
            && let Err(error) = self.look_for_damage(|_| true)
        {
            tracing::warn!(topic_partition = %self.topic_partition, %error, "cannot look for damaged batches");
        }
        pause_ms
    }

    /// Runs one pass of compaction over `dirty`, and advances the cleaner checkpoint. The offset map takes at most
    /// `map_bytes`; if it fills up, the pass covers only a part of the range. `throttle` limits reads and writes.
    pub(crate) fn compact(
        &self,
        dirty: &DirtyRange,
        map_bytes: usize,
        throttle: &Throttle,
        now_ms: i64,
    ) -> Result<(), CompactionError> {
        let _cleaning = self.cleaning.lock();
        let config = self.config.load_full();
        let limits = DecompressLimits::OF_A_LOG;
        let segments = self.segments.load_full();
        let mut map = OffsetMap::new(map_bytes);
        let removal_limit = self.removal_limit();
        let decided = self.check_decided(self.log_start_offset()..dirty.first_uncleanable_offset);
        decided.map_err(|error| CompactionError::Damaged(error.to_string()))?;
        let builder = OffsetMapBuilder {
            log: self,
            dirty,
            removal_limit,
            log_start_offset: self.log_start_offset(),
            limits,
            throttle,
            now_ms,
        };
        let filled = builder
            .fill_map(&segments, &mut map)
            .inspect_err(|_| self.fail_if_unreadable());
        let rewriting = self.lock_unless_truncated(dirty.truncations)?;
        let Filled {
            has_room,
            markers_end_offset,
        } = filled?;
        let whole_from = markers_end_offset.max(map.latest_offset() + 1);
        self.history.whole_from.raise(&self.dir(), whole_from)?;
        self.epochs.write().has_starts_in_gaps = true;
        LeaderEpochCache::flush_shared(&self.epochs)?;
        drop(rewriting);
        let mut end_offset = map.latest_offset() + 1;
        if has_room && end_offset <= dirty.first_dirty_offset {
            // The dirty part is only a gap, which a follower has copied before a transaction that is still open.
            end_offset = dirty.first_uncleanable_offset;
        }
        if end_offset <= dirty.first_dirty_offset && map.is_empty() {
            return Err(CompactionError::Damaged(
                "the keys of a single batch do not fit into the log cleaner's offset map"
                    .to_owned(),
            ));
        }
        let rules = CompactionRules::new(
            now_ms,
            config.delete_retention_ms,
            limits,
            &self.writer.lock().producers,
        );
        let holes = restorable_holes(&self.location().dir, segments.as_slice())?;
        let mut pass = Pass {
            log: self,
            segments: &segments,
            truncations: dirty.truncations,
            first_uncleanable_offset: dirty.first_uncleanable_offset,
            removal_limit,
            removed_end: None,
            config: &config,
            rules,
            transactions: TransactionFilter::default(),
            aborts: AbortWindow::new(&segments),
            map,
            retriable: self.retriable_batches(throttle)?,
            holes: &holes,
            throttle,
        };
        let before = self.size_in_bytes();
        let is_stand_in = |it: &Segment| {
            holes
                .iter()
                .any(|hole| hole.markers.start == it.base_offset())
        };
        let groups = groups(&segments, end_offset, &config).into_iter();
        for group in groups.flat_map(|it| it.chunk_by(|a, b| !is_stand_in(a) && !is_stand_in(b))) {
            let rewritten = pass.rewrite(group);
            // A truncation changes the epochs that the batches are checked against.
            if matches!(rewritten, Err(CompactionError::Damaged(_))) {
                drop(self.lock_unless_truncated(dirty.truncations)?);
            }
            rewritten.inspect_err(|_| self.fail_if_unreadable())?;
        }
        // Tombstones may have filled the map before the dirty part; they are gone now.
        let end_offset = end_offset.max(dirty.first_dirty_offset);
        let _rewriting = self.lock_unless_truncated(dirty.truncations)?;
        self.location()
            .log_dir
            .cleaner_offsets
            .set(&self.topic_partition, end_offset)?;
        *self.compaction_failure.lock() = None;
        tracing::info!(
            topic_partition = %self.topic_partition, end_offset, keys = pass.map.len(),
            bytes_before = before, bytes_after = self.size_in_bytes(), "compacted"
        );
        Ok(())
    }
}

/// The first half of a pass: builds the map from each key of the dirty part to its latest offset.
///
/// The map also gets the expired tombstones of the clean part, which this pass drops. Older values of their keys then
/// go with them, even if the cleaner checkpoint is wrong about what was compacted. Such an error cannot be detected
/// once a truncated log has grown past the checkpoint.
struct OffsetMapBuilder<'a> {
    log: &'a Log,
    dirty: &'a DirtyRange,
    removal_limit: i64,
    log_start_offset: i64,
    limits: DecompressLimits,
    now_ms: i64,
    throttle: &'a Throttle,
}

/// What the first half of a pass has found, besides the keys.
struct Filled {
    /// Whether all keys have fitted into the map.
    has_room: bool,
    /// The offset after the last marker that was looked for. A transactional record displaces others only with its
    /// marker.
    markers_end_offset: i64,
}

impl OffsetMapBuilder<'_> {
    /// Adds keys to `map` until it is full or the first uncleanable offset is reached. Then reads on as far as the
    /// [`CompactionCheck`] needs.
    fn fill_map(
        &self,
        segments: &SegmentList,
        map: &mut OffsetMap,
    ) -> Result<Filled, CompactionError> {
        let start = self.dirty.first_dirty_offset;
        let first_uncleanable_offset = self.dirty.first_uncleanable_offset;
        let mut transactions = TransactionFilter::default();
        let mut aborts = AbortWindow::new(segments);
        let mut check = CompactionCheck::new(self.log_start_offset);
        let (mut has_room, mut markers_end_offset) = (true, 0);
        for segment in segments.as_slice() {
            let is_rewritten = has_room && segment.base_offset() < first_uncleanable_offset;
            if !is_rewritten && !check.awaits_marker() {
                break;
            }
            let is_whole = self
                .log
                .walk_to_compact(segments, segment, |header, bytes| {
                    let is_compacted =
                        is_rewritten && header.base_offset < first_uncleanable_offset;
                    if !is_compacted && !check.awaits_marker() {
                        return Err(Stop::Done);
                    }
                    let is_mapped = is_compacted && has_room;
                    self.throttle.pay(if is_mapped {
                        bytes.len()
                    } else {
                        BATCH_HEADER_BYTES
                    })?;
                    if header.is_control() && check.awaits_marker() {
                        markers_end_offset = header.next_offset();
                    }
                    let aborted = aborts.advance_to(header.base_offset)?;
                    check
                        .on_batch(header, bytes, is_compacted, &aborts)
                        .map_err(Stop::Damage)?;
                    if !is_mapped {
                        return Ok(());
                    }
                    transactions.add_aborted(aborted);
                    // Only the second half needs them.
                    transactions.take_retained();
                    let is_expired = has_expired(header, self.now_ms, self.removal_limit);
                    if is_expired || header.last_offset() >= start {
                        verify_crc(bytes).map_err(Stop::damage)?;
                    }
                    has_room = index_batch(
                        header,
                        bytes,
                        start,
                        is_expired,
                        self.limits,
                        &mut transactions,
                        map,
                    )
                    .map_err(Stop::damage)?;
                    Ok(())
                })?;
            if !is_whole {
                break;
            }
        }
        Ok(Filled {
            has_room,
            markers_end_offset,
        })
    }
}

/// The second half of a pass: the state that the rewrites of all groups of segments share.
struct Pass<'a> {
    log: &'a Log,
    segments: &'a SegmentList,
    truncations: u64,
    /// Lies within a segment when a transaction is open there.
    first_uncleanable_offset: i64,
    /// The lowest [`Log::removal_limit`] since the pass began.
    removal_limit: i64,
    /// The offset after the last tombstone or marker that has expired in the present group.
    removed_end: Option<i64>,
    config: &'a LogConfig,
    rules: CompactionRules,
    transactions: TransactionFilter,
    aborts: AbortWindow<'a>,
    map: OffsetMap,
    retriable: RetriableBatches,
    holes: &'a [Restorable],
    throttle: &'a Throttle,
}

impl Pass<'_> {
    /// Compacts a group of adjacent segments into one new segment, and swaps that in for them.
    fn rewrite(&mut self, group: &[Arc<Segment>]) -> Result<(), CompactionError> {
        let Some(first) = group.first() else {
            return Ok(());
        };
        let dir = &self.log.location().dir;
        let new =
            Segment::create_unreserved(dir, first.base_offset(), CLEANED_SUFFIX, self.config)?;
        self.removal_limit = self.removal_limit.min(self.log.removal_limit());
        let result = self.fill(&new, group).and_then(|()| {
            // A record may only go once the one that replaces it is on disk.
            self.log.flush_below(self.map.latest_offset() + 1)?;
            self.log
                .swap(&new, group, self.truncations, self.removed_end.take())
        });
        result.inspect_err(|_| self.log.remove_cleaned(&new))
    }

    /// Writes what compaction keeps of the segments of `group` into `new`, with its indexes, and forces it to disk.
    fn fill(&mut self, new: &Segment, group: &[Arc<Segment>]) -> Result<(), CompactionError> {
        let (log, segments, location) = (self.log, self.segments, self.log.location());
        let mut output = Output::new(
            new,
            self.config.index_interval_bytes,
            (&location.log_dir, self.log.cleaner()),
            self.throttle,
        );
        for segment in group {
            log.walk_to_compact(segments, segment, |header, bytes| {
                self.look_up_aborts(header.base_offset, new)?;
                let (rules, map) = (&self.rules, &self.map);
                self.throttle.pay(bytes.len())?;
                // A rewritten batch gets a new checksum, which would hide the damage.
                verify_crc(bytes).map_err(Stop::damage)?;
                let is_expired = has_expired(header, rules.now_ms, self.removal_limit);
                let compacted = compact_batch(
                    header,
                    bytes,
                    self.removal_limit,
                    rules,
                    &mut self.transactions,
                    map,
                )
                .and_then(|compacted| match compacted {
                    _ if self.awaits_lost_marker(header) => Ok(CompactedBatch::Kept),
                    // The last batch of the pass stays as an empty one: if no batch follows, nothing else would
                    // take followers and consumers to the end of the log.
                    CompactedBatch::Dropped => {
                        let is_last = header.last_offset() >= map.latest_offset()
                            || (self.holes.iter())
                                .any(|it| it.last_batch == Some(header.base_offset));
                        emptied(header, is_last || self.retriable.contains(header))
                    }
                    stays => Ok(stays),
                })
                .map_err(Stop::damage)?;
                if is_expired
                    && compacted != CompactedBatch::Kept
                    && header.base_offset < self.first_uncleanable_offset
                {
                    self.removed_end = Some(header.next_offset());
                }
                match compacted {
                    _ if header.base_offset >= self.first_uncleanable_offset => output.push(bytes),
                    CompactedBatch::Dropped => Ok(()),
                    CompactedBatch::Kept => output.push(bytes),
                    CompactedBatch::Replaced(bytes) => output.push(&bytes),
                }
            })?;
        }
        self.index_retained_aborts(new)?;
        output.finish()?;
        let last = group.last().map_or(new, |last| last);
        Ok(self.log.finish_cleaned(new, last)?)
    }

    /// Whether a batch is a stand-in for a lost marker, is aborted by one, or is a later marker. That one may be the real
    /// end of such a transaction, and counts again when the hole is filled.
    fn awaits_lost_marker(&self, header: &BatchHeader) -> bool {
        if header.is_control() {
            let mut holes = self.holes.iter();
            return holes
                .any(|hole| !hole.markers.is_empty() && hole.markers.start <= header.base_offset);
        }
        let marker = self
            .aborts
            .marker_of(header.producer_id, header.base_offset);
        marker.is_some_and(|at| self.holes.iter().any(|hole| hole.markers.contains(&at)))
    }

    /// Tells the filter of the aborted transactions around the batch at `offset`, and relieves it of those before.
    fn look_up_aborts(&mut self, offset: i64, new: &Segment) -> Result<(), CompactionError> {
        self.transactions
            .add_aborted(self.aborts.advance_to(offset)?);
        Ok(self.index_retained_aborts(new)?)
    }

    fn index_retained_aborts(&mut self, new: &Segment) -> Result<(), StorageError> {
        (self.transactions.take_retained().into_iter())
            .try_for_each(|txn| new.txn_index.append_buffered(txn))
            .map_err(|error| StorageError::io("write", new.txn_index.path(), error))
    }
}
