//! Opens a log: recovers its segments, then makes leader epochs and producer state agree with them.
//!
//! 1. List the directory, complete an interrupted swap of compaction, and remove temporary files.
//! 2. [Replay the journal](super::journal_replay), [verify the segments](super::recovery) from the recovery point on,
//!    and cut off a torn tail.
//! 3. Look for [changes from outside](super::outside_changes) and for [holes](super::holes). If the files contradict
//!    the checkpoint, verify again from further back.
//! 4. [Abort the transactions](super::lost_markers) whose markers may have been in a hole.
//! 5. [Check the leader epochs](super::epoch_check) against the batches.
//! 6. [Rebuild producer state](super::producer_recovery) from the latest snapshot and the batches after it.
//!
//! Afterwards the offsets from the checkpoints lie within the log. For example, if the checkpoint has a high watermark
//! of 130 and a power cut left batches up to offset 119 only, the log opens with both its end offset and its high
//! watermark at 120.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64};
use std::sync::{Arc, OnceLock};

use arc_swap::{ArcSwap, ArcSwapOption};
use parking_lot::{Mutex, RwLock};

use super::compaction_history::CompactionHistory;
use super::compaction_history::whole_from::read_whole_from;
use super::defects::holes::remember_holes;
use super::defects::{KnownDefects, LostEnd};
use super::evicted_producers::load_evicted_files;
use super::holes::extents;
use super::idle::Idleness;
use super::journal_replay::replay;
use super::listing::{Listing, remove};
use super::producer_recovery::recover_producers;
use super::producers::Replay;
use super::recovery::{OnDisk, SegmentEnd, Trust, rebuild_missing_indexes, recover_segment};
use super::recovery_mark::{RECOVERY_MARK, RecoveryMark};
use super::roll_clock::RollClock;
use super::sync_state::SyncState;
use super::trailing_bytes::{Remainder, TrailingBytes, keep_file, keep_segments};
use super::truncated_file::TruncatedFile;
use super::txn_checksums::find_damaged_txn_indexes;
use super::{Location, Log, NO_UNSTABLE_OFFSET, Rewrites, Writer};
use crate::checkpoint::{PARTITION_METADATA, read_partition_metadata};
use crate::errors::{ReadError, StorageError};
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::log_config::LogConfig;
use crate::log_dir::LogDir;
use crate::producer_state::{ProducerMemory, ProducerStateManager};
use crate::segment::check::UNKNOWN_END;
use crate::segment::list::SegmentList;
use crate::segment::{IndexBuilder, Segment};
use crate::types::{CLUSTER_METADATA_TOPIC, TopicPartition};

#[derive(Debug)]
pub(crate) struct OpenLog {
    pub(crate) topic_partition: TopicPartition,
    pub(crate) log_dir: Arc<LogDir>,
    pub(crate) dir: PathBuf,
    pub(crate) config: LogConfig,
    /// Whether the last stop was clean, or the directory is new.
    pub(crate) was_clean: bool,
    /// From the checkpoint; everything below is on disk.
    pub(crate) recovery_point: i64,
    /// From the checkpoint, if there.
    pub(crate) log_start_offset: Option<i64>,
    /// From the checkpoint, if there.
    pub(crate) high_watermark: Option<i64>,
    pub(crate) producer_id_expiration_ms: i64,
    pub(crate) producer_memory: Option<Arc<ProducerMemory>>,
    pub(crate) now_ms: i64,
}

impl OpenLog {
    /// Opens the log and repairs what a crash has left in its directory. An empty directory gets its first segment.
    pub(crate) fn open(mut self) -> Result<Log, StorageError> {
        let dir: Arc<Path> = Arc::from(self.dir.as_path());
        let mut listing = self.list_after_renaming_back()?;
        listing.refuse_old_formats(&dir)?;
        listing.finish_swaps(&dir)?;
        listing.remove_leftovers(&dir, self.recovery_point)?;
        let mut stand_ins = listing.take_stand_ins(&dir)?;
        let mut epochs = LeaderEpochCache::open(&dir)?;
        let mut segments = self.open_segments(&dir, &listing)?;
        let mut mark = (listing.has_mark && !self.was_clean)
            .then(|| RecoveryMark::read(&dir))
            .flatten()
            .filter(|mark| mark.fits(&segments, self.recovery_point));
        let (tails, journaled_end) = self.journaled()?;
        let marked_end = mark.as_ref().map_or(0, RecoveryMark::offset);
        if replay(
            &dir,
            &segments,
            &tails,
            &epochs,
            self.recovery_point.max(marked_end),
        )? {
            segments = self.open_segments(&dir, &listing)?;
        }
        let synced_end = self.recovery_point.max(journaled_end);
        let stored_whole_from = read_whole_from(&dir, &listing)?;
        let on_disk = OnDisk {
            synced_end: synced_end.max(marked_end),
            keeps_damage: !self.is_metadata(),
            end_offset: match self.recovery_point {
                end_offset @ 1.. if self.was_clean => end_offset,
                _ => UNKNOWN_END,
            },
            whole_from: stored_whole_from.unwrap_or(0),
        };
        let trust = match &mark {
            _ if self.was_clean => Trust::Headers,
            // From the last batch before the mark, so that its segment is completed even if it was being rolled.
            Some(mark) => Trust::NothingFrom(self.recovery_point.max(mark.offset() - 1)),
            None => Trust::NothingFrom(self.recovery_point),
        };
        let (mut segments, mut tail) =
            self.recover_segments(&dir, &mut listing, segments, trust, on_disk)?;
        self.look_for_lost_end(&mut listing, &tail, synced_end)?;
        let least_end_offset = self.recovery_point.max(self.log_start_offset.unwrap_or(0));
        mark.take_if(|mark| tail.next_offset < mark.offset().max(least_end_offset));
        if listing.has_mark && mark.is_none() {
            remove(&dir.join(RECOVERY_MARK))?;
        }
        let was_clean = self.was_clean;
        let checkpointed = self.log_dir.recovery_points.get(&self.topic_partition);
        let is_recovery_point_unknown =
            tail.next_offset < self.recovery_point || checkpointed.is_none();
        let mut extents = extents(&segments, tail.next_offset);
        let mut hole_signs = self.hole_signs(&listing, &epochs)?;
        let has_grown_since_shutdown =
            was_clean && checkpointed.is_some_and(|at| at < tail.next_offset);
        let end_at_shutdown = self.recovery_point;
        if let Some(offset) = self.offset_to_recheck(&listing, &mut segments, &extents)? {
            // The first recovery may have written indexes, which must reach the disk before their files are reopened.
            for segment in segments {
                segment.finish_and_close()?;
            }
            mark = None;
            remove(&dir.join(RECOVERY_MARK))?;
            let lost_txn_indexes = listing.lost_txn_indexes;
            listing = Listing::of(&dir)?;
            listing.lost_txn_indexes.extend(lost_txn_indexes);
            stand_ins.extend(listing.take_stand_ins(&dir)?);
            listing.logs.retain(|at| !stand_ins.contains_key(at));
            let all = self.open_segments(&dir, &listing)?;
            let (trust, end_offset) = (Trust::NothingFrom(offset), UNKNOWN_END);
            let on_disk = OnDisk {
                end_offset,
                ..on_disk
            };
            (segments, tail) = self.recover_segments(&dir, &mut listing, all, trust, on_disk)?;
            self.look_for_lost_end(&mut listing, &tail, synced_end)?;
            self.log_dir
                .recovery_points
                .lower(&self.topic_partition, tail.next_offset)?;
            (self.was_clean, self.recovery_point) = (false, offset);
            extents = super::holes::extents(&segments, tail.next_offset);
        }
        let start_file = self.recover_log_start(&listing, &segments, tail.next_offset)?;
        hole_signs.log_start_offset = self.log_start_offset.unwrap_or(0);
        let mut holes = hole_signs.holes(&extents);
        let is_mixed =
            has_grown_since_shutdown && end_at_shutdown < tail.next_offset && !self.is_metadata();
        if is_mixed && !holes.iter().any(|hole| hole.start == end_at_shutdown) {
            holes.push(end_at_shutdown..tail.next_offset);
        }
        let holes = remember_holes(
            &self.topic_partition,
            &dir,
            &listing,
            holes,
            (hole_signs.log_start_offset).max(extents[0].start)..tail.next_offset,
        )?;
        if !holes.is_empty() {
            self.log_dir.note_lost_records(&self.topic_partition);
            self.keep_log_start(&dir, &mut segments, &holes)?;
        }
        let topic_id = if listing.has_metadata {
            self.read_topic_id()?
        } else {
            None
        };
        if let Some(log_start_offset) = self.log_start_offset
            && log_start_offset > tail.next_offset
        {
            tracing::warn!(
                topic_partition = %self.topic_partition, log_start_offset, log_end_offset = tail.next_offset,
                "the log end offset is below the log start offset; starting an empty log at the log start offset"
            );
            listing
                .truncated
                .extend(self.set_aside_below_start(segments, was_clean)?);
            segments =
                vec![(self.log_dir).create_segment(&dir, log_start_offset, "", &self.config)?];
            epochs.begin_anew_at(log_start_offset);
            self.recovery_point = log_start_offset;
            tail = SegmentEnd {
                next_offset: log_start_offset,
                index_builder: IndexBuilder::new(),
                may_have_been_longer: false,
            };
        }
        let mut segments = Vec::from_iter(segments.into_iter().map(Arc::new));
        let (stand_ins, have_changed) = self.abort_transactions_in_holes(
            &mut listing,
            stand_ins,
            &mut segments,
            &holes,
            &epochs,
        )?;
        mark.take_if(|_| have_changed);
        let txn_checksums = find_damaged_txn_indexes(&dir, &mut listing, &segments)?;
        let (now_ms, expiration_ms) = (self.now_ms, self.producer_id_expiration_ms);
        let last_journaled = tails.last().map(|tail| tail.end().previous);
        let segments = SegmentList::new(segments);
        self.check_epochs(
            &mut listing,
            &segments,
            tail.next_offset,
            last_journaled,
            &mut epochs,
        )?;
        let mut log = self.assemble(&listing, topic_id, segments, tail, epochs, mark.as_ref())?;
        log.expire_recovered_producers(now_ms, expiration_ms);
        *log.start_file.lock() = start_file;
        log.rewriting.lock().txn_checksums = txn_checksums;
        let has_holes = !holes.is_empty();
        log.set_holes(holes, &stand_ins);
        log.load_restored_offset(&listing, if have_changed { &extents } else { &[] })?;
        if listing.has_removals {
            let committed = log.high_watermark().max(log.cleaner_offset());
            log.history.removals.load(&dir, committed)?;
        }
        log.load_outdated_log(&listing, now_ms)?;
        let assumed =
            (log.outdated_log()).map_or(log.log_end_offset(), |old| old.replacement_offset);
        (log.history.whole_from).load(stored_whole_from.unwrap_or(assumed));
        let gaps = hole_signs.compaction_gaps(&extents);
        let is_stale = (hole_signs.gaps).is_some_and(|listed| listed.contradicts(&extents));
        log.history.gaps.load(gaps, is_stale);
        if is_stale {
            // A killed process may not have synced the truncation.
            if let Err(error) = log.sync_dir().and_then(|()| log.sweep_gaps()) {
                tracing::warn!(%error, "cannot remove truncated gaps from their file, trying again later");
            }
        }
        log.list_recovered_damage()?;
        log.check_evidence()?;
        let flushed = if has_holes || log.defects.damage.is_any() {
            // The recovery point must pass holes and damage, or the next crash could cost all records behind them.
            log.checkpoint_flushed_below(log.log_end_offset())
        } else if is_recovery_point_unknown && mark.is_none() {
            // With a recovery point of 0, the next recovery would take old gaps for records lost in a crash. Below a
            // recovery mark there are no gaps.
            log.flush_below(log.active_segment()?.base_offset())
        } else {
            Ok(())
        };
        // `flush_recovered_if_due` runs even after a failed flush: it records the flush that `flush.messages` owes.
        if let Err(error) = flushed.and(log.flush_recovered_if_due(now_ms)) {
            tracing::warn!(topic_partition = %log.topic_partition, %error, "cannot flush the recovered segments");
        }
        log.resume_synced_place();
        Ok(log)
    }

    /// Marks the log as [incomplete](super::incomplete) if it ends at `tail` although it was synced up to a later
    /// `synced_end`, or if nobody can tell. The journal's tails beyond that end must not come back among new records.
    fn look_for_lost_end(
        &self,
        listing: &mut Listing,
        tail: &SegmentEnd,
        synced_end: i64,
    ) -> Result<(), StorageError> {
        let end_offset = tail.next_offset;
        let (journal, name) = (&self.log_dir.journal, &self.topic_partition);
        let is_short = end_offset.max(self.log_start_offset.unwrap_or(0)) < synced_end;
        if is_short || tail.may_have_been_longer || journal.was_damaged() {
            self.mark_as_incomplete(listing)?;
        }
        if is_short {
            journal.cut(&self.log_dir, std::slice::from_ref(name), end_offset)?;
        }
        Ok(())
    }

    /// The start offset of a log with these `segments`.
    pub(super) fn start_offset_of(&self, segments: &SegmentList) -> i64 {
        let first_offset = segments.as_slice().first().map(|it| it.base_offset());
        self.log_start_offset.max(first_offset).unwrap_or(0)
    }

    /// Whether this is the log of the cluster metadata.
    pub(super) fn is_metadata(&self) -> bool {
        *self.topic_partition.topic == *CLUSTER_METADATA_TOPIC
    }

    /// Reads the topic id from `partition.metadata`. A damaged file is set aside, and gives `None`.
    fn read_topic_id(&self) -> Result<Option<crate::types::TopicId>, StorageError> {
        match read_partition_metadata(&self.dir) {
            // A crash can tear the file, since a new log writes it unsynced. The cluster metadata still has the id.
            Err(error @ StorageError::Corrupt { .. }) => {
                tracing::warn!(%error, "partition.metadata is corrupt; opening the log without its topic id");
                keep_file(&self.dir.join(PARTITION_METADATA), "it holds no topic id")?;
                Ok(None)
            }
            other => other,
        }
    }

    /// Opens the segments of `listing` without verifying them. Removes the empty ones that a failed roll has left, and
    /// creates the first one if there is none.
    fn open_segments(
        &self,
        dir: &Arc<Path>,
        listing: &Listing,
    ) -> Result<Vec<Segment>, StorageError> {
        let mut segments = Vec::with_capacity(listing.logs.len().max(1));
        for base_offset in &listing.logs {
            let segment = Segment::open(dir, *base_offset, &self.config)?;
            if self.is_of_failed_roll(dir, &segment, segments.last())? {
                tracing::warn!(segment = %segment.path().display(), "removing an empty segment that begins inside the one before it");
                remove(&segment.path())?;
                continue;
            }
            segments.push(segment);
        }
        if segments.is_empty() {
            let base_offset = self.log_start_offset.unwrap_or(0).max(0);
            segments.push((self.log_dir).create_segment(dir, base_offset, "", &self.config)?);
        }
        for segment in &segments {
            if !listing.txn_indexes.contains(&segment.base_offset()) {
                segment.txn_index.assume_empty();
            }
            // The first sweep releases space that the crashed process had reserved. The metadata log keeps its space,
            // on which the quorum relies.
            if !self.was_clean && !self.is_metadata() {
                segment.find_reserved_space();
            }
        }
        Ok(segments)
    }

    /// Verifies the segments that `trust` does not cover, and rebuilds missing indexes of the earlier ones. Returns the
    /// segments that stay in the log, and the end of the last one.
    fn recover_segments(
        &self,
        dir: &Arc<Path>,
        listing: &mut Listing,
        mut segments: Vec<Segment>,
        trust: Trust,
        on_disk: OnDisk,
    ) -> Result<(Vec<Segment>, SegmentEnd), StorageError> {
        let interval = self.config.index_interval_bytes;
        let index = match trust {
            Trust::Headers => segments.len() - 1,
            Trust::NothingFrom(offset) => segments
                .partition_point(|segment| segment.base_offset() <= offset)
                .saturating_sub(1),
        };
        rebuild_missing_indexes(&segments[..index], listing, interval)?;
        let mut later = VecDeque::from(segments.split_off(index));
        while let Some(mut segment) = later.pop_front() {
            let is_active = later.is_empty();
            let end_offset = (later.front()).map_or(on_disk.end_offset, Segment::base_offset);
            let on_disk = OnDisk {
                end_offset,
                ..on_disk
            };
            let mut truncate = |segment: &mut Segment, damage: &TrailingBytes| {
                if !on_disk.leaves_hole_at(damage.offset)
                    && (later.front()).is_some_and(|next| next.base_offset() != damage.offset)
                {
                    keep_segments(dir, later.drain(..), "an earlier segment is damaged")?;
                }
                self.truncate_at(listing, segment, damage)
            };
            let tail = recover_segment(
                &mut segment,
                (trust, on_disk),
                &mut truncate,
                interval,
                is_active,
            )?;
            if let Some(next) = later.front()
                && !on_disk.leaves_hole_at(tail.next_offset)
                && self.is_lost_in_crash(listing, &segment, tail.next_offset, next)
                && !self.is_wide_gap(listing, tail.next_offset, next)?
                && !self.has_brought_gap(listing, tail.next_offset..next.base_offset())?
            {
                keep_segments(
                    dir,
                    later.drain(..),
                    "a crash lost records before this segment",
                )?;
            }
            if later.is_empty() {
                segments.push(segment);
                return Ok((segments, tail));
            }
            segment.finish_and_close()?;
            segments.push(segment);
        }
        Err(StorageError::corrupt(dir, "no segment"))
    }

    /// Whether `segment` is empty and would hide records that went into the one `before` it after a roll had failed.
    fn is_of_failed_roll(
        &self,
        dir: &Arc<Path>,
        segment: &Segment,
        before: Option<&Segment>,
    ) -> Result<bool, StorageError> {
        let Some(before) = before.filter(|_| segment.size() == 0) else {
            return Ok(false);
        };
        // Opened a second time, so that this lookup leaves no state in a segment that is not recovered yet. Recovery
        // reports damaged batches.
        let before = Segment::open(dir, before.base_offset(), &self.config)?;
        match before.find(segment.base_offset(), before.size()) {
            Err(ReadError::Storage(error @ StorageError::Io { .. })) => Err(error),
            found => Ok(matches!(found, Ok(Some(_)))),
        }
    }

    /// Whether the gap from `end_offset`, where `segment` ends, to the `next` segment had records that a crash lost
    /// before they were flushed. The log must then end at the gap, or a follower would never fetch them again. Without
    /// a checkpoint file the gap may be an old one.
    fn is_lost_in_crash(
        &self,
        listing: &Listing,
        segment: &Segment,
        end_offset: i64,
        next: &Segment,
    ) -> bool {
        let gap = end_offset..next.base_offset();
        let checkpoint = &self.log_dir.recovery_points;
        // A log that is missing from an existing checkpoint may be newer than it, so its recovery point is 0. Without
        // any checkpoint the same is assumed for a gap that cannot be old: one beside an empty segment of a log that is
        // not compacted, and any gap in the metadata log.
        let is_new = checkpoint.was_found()
            || (segment.size().min(next.size()) == 0 && !self.config.cleanup_policy.compact)
            || self.is_metadata();
        let recovery_point = checkpoint
            .get(&self.topic_partition)
            .or(is_new.then_some(0));
        let compacted_end = self.log_dir.cleaner_offsets.get(&self.topic_partition);
        // A gap after a clean shutdown, or where a file was removed, is a hole instead. The metadata log cannot have
        // holes.
        let was_removed = listing.removed_logs.iter().any(|at| gap.contains(at));
        let may_be_unflushed = !(self.was_clean || was_removed) || self.is_metadata();
        !gap.is_empty()
            && may_be_unflushed
            && recovery_point.is_some_and(|offset| offset <= gap.start)
            && compacted_end.is_none_or(|offset| offset <= segment.base_offset())
    }

    /// Ends `segment` at the damage.
    fn truncate_at(
        &self,
        listing: &mut Listing,
        segment: &mut Segment,
        damage: &TrailingBytes,
    ) -> Result<(), StorageError> {
        let remainder = damage.remainder(segment)?;
        let is_torn = match remainder {
            Remainder::Zeros => true,
            // Without the recovery point, the batch may have been on disk whole. Apache Kafka has none for its metadata
            // log, and leaves the file empty until its first checkpoint.
            Remainder::Torn => {
                !self.was_clean
                    && (self.is_metadata() || !self.log_dir.recovery_points.was_unreadable())
            }
            Remainder::WrongLength | Remainder::Unknown => false,
        };
        if is_torn && damage.offset >= self.recovery_point {
            return damage.drop_remainder(segment, self.recovery_point);
        }
        self.log_dir.note_lost_records(&self.topic_partition);
        self.void_evidence(listing)?;
        // Batches above the recovery point may have been synced too, unless a power cut explains the damage.
        if remainder == Remainder::WrongLength || !damage.has_unwritten_sector(segment)? {
            self.mark_as_incomplete(listing)?;
        }
        damage.keep_remainder(segment)
    }

    /// Builds the [`Log`] from its recovered segments: rebuilds producer state, and clamps the checkpointed offsets to
    /// the log.
    fn assemble(
        self,
        listing: &Listing,
        topic_id: Option<crate::types::TopicId>,
        segments: SegmentList,
        tail: SegmentEnd,
        epochs: LeaderEpochCache,
        mark: Option<&RecoveryMark>,
    ) -> Result<Log, StorageError> {
        let first_offset = (segments.as_slice().first()).map_or(0, |first| first.base_offset());
        let (log_start_offset, log_end_offset) =
            (self.start_offset_of(&segments), tail.next_offset);
        let mut producers = ProducerStateManager::within(
            self.topic_partition.clone(),
            self.producer_memory.as_ref(),
        );
        let high_watermark = self
            .high_watermark
            .unwrap_or(log_start_offset)
            .clamp(log_start_offset, log_end_offset);
        let mut replay = Replay {
            dir: &self.dir,
            may_have_snapshots: !listing.snapshots.is_empty(),
            latest_snapshot: log_end_offset,
            mark,
            log_start_offset,
            end_offset: log_end_offset,
            log_end_offset,
            high_watermark,
            now_ms: self.now_ms,
            epoch_at: &|offset| epochs.epoch_to_check(offset),
        };
        if listing.has_evicted {
            load_evicted_files(&mut producers, &mut replay, &segments)?;
        } else {
            producers.set_evicted_files([]);
        }
        let crashed_at = (!self.was_clean).then_some(self.recovery_point);
        let undecided = recover_producers(&mut producers, &segments, listing, replay, crashed_at)?;
        let is_covered = self.was_clean || mark.is_some_and(|mark| mark.offset() == log_end_offset);
        let rewrites = Rewrites {
            unmarked_bytes: if is_covered {
                0
            } else {
                segments.size_in_bytes()
            },
            ..Rewrites::default()
        };
        let clock = if log_end_offset == first_offset {
            RollClock::new(self.now_ms)
        } else {
            RollClock::of_old_segment(self.now_ms)
        };
        let cleaner_offset = self.log_dir.cleaner_offsets.get(&self.topic_partition);
        let history = CompactionHistory::default();
        if listing.has_whole_from || listing.has_gaps || cleaner_offset > Some(0) {
            history.whole_from.on_compacted();
        }
        let syncs = SyncState::new(self.recovery_point, log_end_offset, listing.has_evidence);
        if mark.is_some() {
            syncs.on_marked();
        }
        let log = Log {
            topic_partition: self.topic_partition,
            location: ArcSwap::from_pointee(Location {
                log_dir: self.log_dir,
                dir: self.dir.into(),
            }),
            topic_id: Mutex::new(topic_id),
            config: ArcSwap::from_pointee(self.config),
            segments: ArcSwap::from_pointee(segments),
            log_start_offset: AtomicI64::new(log_start_offset),
            start_file: Mutex::default(),
            high_watermark: AtomicI64::new(high_watermark),
            log_end_offset: AtomicI64::new(log_end_offset),
            first_unstable_offset: AtomicI64::new(NO_UNSTABLE_OFFSET),
            syncs,
            history,
            defects: KnownDefects {
                lost_end: LostEnd::new(listing.is_incomplete),
                undecided: ArcSwapOption::from_pointee(undecided),
                ..KnownDefects::default()
            },
            idleness: Idleness::default(),
            has_unreplicated_txns: AtomicBool::new(false),
            appended_bytes: AtomicU64::new(0),
            has_evicted_files: AtomicBool::new(false),
            misses_file: AtomicBool::new(false),
            was_opened_with_evidence: false,
            freshness: Default::default(),
            cleaning: Mutex::default(),
            compaction_failure: Mutex::default(),
            restored_offset: AtomicI64::new(-1),
            truncated: Mutex::new(listing.truncated.clone()),
            outdated: Default::default(),
            rewriting: Mutex::new(rewrites),
            is_closed: AtomicBool::new(false),
            failure: OnceLock::new(),
            on_shortened: Default::default(),
            epochs: RwLock::new(epochs),
            flushing: Mutex::new(()),
            writer: Mutex::new(Writer {
                index_builder: tail.index_builder,
                roll_clock: clock,
                last_batch: None,
                producers,
                append_times: Default::default(),
                tail_is_dirty: false,
                unflushed_since_ms: None,
                unflushed_records: 0,
            }),
        };
        log.on_producers_rebuilt(&mut log.writer.lock().producers);
        if let Some(error) = log.read_error() {
            return Err(error);
        }
        log.check_cleaner_checkpoint();
        Ok(log)
    }

    /// Takes `segments` out of the log, which all lie below the log start offset. Either DeleteRecords moved the start
    /// into records that a crash then lost, or the checkpoint is wrong. So their batches are kept for a while, in the
    /// `.truncated` files that are returned. After a clean shutdown only the second is possible, and they are kept as
    /// `.damaged`.
    fn set_aside_below_start(
        &self,
        segments: Vec<Segment>,
        was_clean: bool,
    ) -> Result<Vec<TruncatedFile>, StorageError> {
        let mut kept = Vec::new();
        if was_clean {
            self.log_dir.note_lost_records(&self.topic_partition);
            let reason = "the log ends before its start offset";
            keep_segments(&self.dir, segments.into_iter(), reason)?;
            return Ok(kept);
        }
        for segment in &segments {
            if segment.size() > 0 {
                let file = TruncatedFile {
                    offset: segment.base_offset(),
                    time_ms: self.now_ms,
                    bytes: segment.size().into(),
                };
                highwater_host::fs::rename(segment.path(), self.dir.join(file.name()))
                    .map_err(|error| StorageError::io("rename", segment.path(), error))?;
                kept.push(file);
            }
            for path in segment.rename_to_deleted()? {
                remove(&path)?;
            }
        }
        Ok(kept)
    }
}
