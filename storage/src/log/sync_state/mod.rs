//! What of a log is on disk, and what must be. The log does the syncs, and reports them here.
//!
//! ```text
//!          recovery point      synced offset        owed offset       log end
//!   batches and  |    batches, in the  |  must be synced  |  needs no   |
//!   indexes are  |    segments or in   |  before it is    |  sync       |
//!   on disk      |    the journal      |  committed       |             |
//! ```
//!
//! # Invariants
//!
//! - Only a sync or a durable deletion raises the recovery point or the synced offset.
//! - Both are lowered before a truncation gives their offsets to other records.
//! - A sync does not count if the log's files have changed since it began, other than by an append.

pub(super) mod evidence;

use std::path::Path;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Release, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicI64};

use parking_lot::Mutex;

use self::evidence::EvidenceFile;
use super::listing::remove;
use super::recovery_mark::RECOVERY_MARK;
use crate::journal::Place;

/// Where the part of a log ends that this node has made durable. The journal can go on from there.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct SyncedPlace {
    /// How often the place was forgotten. A sync counts only if that has not happened since it began.
    pub(super) resets: u64,
    pub(super) place: Option<Place>,
}

/// A small change that may not be on disk yet.
#[derive(Debug, Clone, Copy)]
pub(super) enum Unsynced {
    /// `partition.metadata`, whichever run has written it.
    TopicId,
    /// This run has written that file.
    NewTopicId,
    /// A power cut could bring back segments that were deleted from the start of the log.
    Deletion,
    /// `leader-epoch-checkpoint` could not be written. Each sweep tries again.
    Epochs,
}

#[derive(Debug)]
pub(super) struct SyncState {
    /// The log end offset when the log was opened.
    recovered_end_offset: i64,
    recovery_point: AtomicI64,
    synced_offset: AtomicI64,
    /// Held for moments only, and no other lock is taken meanwhile.
    synced_place: Mutex<SyncedPlace>,
    owed_offset: AtomicI64,
    /// Where an expected truncation will end the log; `i64::MAX` without one.
    expected_end_offset: AtomicI64,
    /// Whether there may be a recovery mark to remove.
    has_mark: AtomicBool,
    /// By [`Unsynced`].
    unsynced: [AtomicBool; 4],
    evidence: EvidenceFile,
}

impl SyncState {
    /// The state of a log that was just opened, and ends at `end_offset`. `recovery_point` is from the checkpoint.
    pub(super) fn new(recovery_point: i64, end_offset: i64, has_evidence: bool) -> Self {
        let state = Self {
            recovered_end_offset: end_offset,
            recovery_point: AtomicI64::new(recovery_point.clamp(0, end_offset)),
            synced_offset: AtomicI64::new(0),
            synced_place: Mutex::default(),
            owed_offset: AtomicI64::new(0),
            expected_end_offset: AtomicI64::new(i64::MAX),
            has_mark: AtomicBool::new(false),
            unsynced: Default::default(),
            evidence: EvidenceFile::new(has_evidence),
        };
        state.set_unsynced(Unsynced::TopicId, true);
        state
    }

    pub(super) fn recovered_end_offset(&self) -> i64 {
        self.recovered_end_offset
    }

    #[inline]
    pub(super) fn recovery_point(&self) -> i64 {
        self.recovery_point.load(Acquire)
    }

    #[inline]
    pub(super) fn synced_offset(&self) -> i64 {
        self.synced_offset.load(SeqCst).max(self.recovery_point())
    }

    /// The synced offset, if the recovery point does not tell it.
    pub(super) fn synced_beyond_recovery_point(&self) -> Option<i64> {
        Some(self.synced_offset.load(SeqCst)).filter(|offset| *offset > self.recovery_point())
    }

    /// An offset in the first segment that may have unsynced changes. A killed process may have cut the segment that
    /// ends at the recovery point, and not synced that.
    pub(super) fn first_unsynced_offset(&self) -> i64 {
        let recovery_point = self.recovery_point();
        recovery_point - i64::from(recovery_point <= self.recovered_end_offset)
    }

    #[inline]
    pub(super) fn owed_offset(&self) -> i64 {
        self.owed_offset.load(SeqCst)
    }

    /// Records that the batches below `offset` must be on disk. An append calls this before it publishes its batches.
    #[inline]
    pub(super) fn owe_up_to(&self, offset: i64) {
        self.owed_offset.fetch_max(offset, SeqCst);
    }

    /// Notes that nothing below `offset` needs recovery: it is on disk with its indexes, or durably deleted.
    pub(super) fn on_flushed(&self, offset: i64) {
        self.recovery_point.fetch_max(offset, AcqRel);
    }

    /// What a sync has to read before it begins.
    pub(super) fn synced_place(&self) -> SyncedPlace {
        *self.synced_place.lock()
    }

    /// Notes that the batches are durable up to `end_offset`, which is at `place`, by a sync that began after so many
    /// `resets`.
    pub(super) fn on_durable(&self, resets: u64, end_offset: i64, place: Option<Place>) {
        let mut synced = self.synced_place.lock();
        if synced.resets == resets {
            synced.place = place;
            self.synced_offset.fetch_max(end_offset, SeqCst);
        }
    }

    /// Takes the `place` up to which an earlier run has synced the log, while that is opened.
    pub(super) fn resume_at(&self, place: Option<Place>) {
        self.synced_place.lock().place = place;
    }

    /// Voids the syncs that are under way, and leaves the next one to the log's own segments. Call it before the files
    /// change other than by an append.
    pub(super) fn forget_synced_place(&self) {
        let mut synced = self.synced_place.lock();
        (synced.resets, synced.place) = (synced.resets + 1, None);
    }

    fn is_place_in(&self, base_offset: i64) -> bool {
        (self.synced_place().place).is_some_and(|place| place.segment_base_offset == base_offset)
    }

    /// Whether the directory was synced since the segment at `base_offset` was created. Syncing a file does not make
    /// its name durable.
    pub(super) fn is_name_synced(&self, base_offset: i64) -> bool {
        self.is_place_in(base_offset) || base_offset < self.recovery_point()
    }

    /// Whether this node has synced the very file of the active segment, which begins at `base_offset`. A flush skips
    /// what lies below the recovery point, although a copy may have that in the page cache only.
    pub(super) fn has_synced_active(&self, base_offset: i64) -> bool {
        self.is_place_in(base_offset) || self.recovery_point() > self.recovered_end_offset
    }

    /// Announces a truncation to `end_offset`, or with `None` withdraws that.
    pub(super) fn expect_truncation(&self, end_offset: Option<i64>) {
        (self.expected_end_offset).store(end_offset.unwrap_or(i64::MAX), SeqCst);
    }

    /// `offset`, or the target of an [expected truncation](Self::expect_truncation) if that is lower.
    pub(super) fn within_expected_end(&self, offset: i64) -> i64 {
        offset.min(self.expected_end_offset.load(SeqCst))
    }

    /// Call it before any file is truncated to `end_offset`.
    pub(super) fn before_truncation(&self, end_offset: i64) {
        self.forget_synced_place();
        self.recovery_point.fetch_min(end_offset, AcqRel);
        self.synced_offset.fetch_min(end_offset, SeqCst);
    }

    /// Call it when the log ends at `end_offset`. Until then, the batches behind that still need their sync.
    pub(super) fn on_truncated(&self, end_offset: i64) {
        self.owed_offset.fetch_min(end_offset, SeqCst);
    }

    /// Notes that the log has other segments now, which are on disk and end at `end_offset`.
    pub(super) fn on_replaced(&self, end_offset: i64) {
        self.recovery_point.store(end_offset, Release);
        self.forget_synced_place();
        self.synced_offset.store(end_offset, SeqCst);
        self.on_truncated(end_offset);
    }

    /// Notes that the log has moved to a copy of its files, which is on disk below `end_offset`.
    pub(super) fn on_moved(&self, end_offset: i64) {
        self.recovery_point.store(end_offset, Release);
    }

    pub(super) fn is_unsynced(&self, what: Unsynced) -> bool {
        self.unsynced[what as usize].load(SeqCst)
    }

    /// Returns what it was before.
    pub(super) fn set_unsynced(&self, what: Unsynced, is_unsynced: bool) -> bool {
        self.unsynced[what as usize].swap(is_unsynced, SeqCst)
    }

    /// Notes that the log's directory has a [recovery mark](super::recovery_mark), or a part of one.
    pub(super) fn on_marked(&self) {
        self.has_mark.store(true, SeqCst);
    }

    /// Deletes the recovery mark in `dir`, if there may be one, so that the next start verifies the log from the
    /// recovery point on. An error is only logged.
    pub(super) fn remove_mark(&self, dir: &Path) {
        if self.has_mark.swap(false, SeqCst)
            && let Err(error) = remove(&dir.join(RECOVERY_MARK))
        {
            tracing::warn!(%error, "cannot remove the recovery mark");
        }
    }

    pub(super) fn evidence(&self) -> &EvidenceFile {
        &self.evidence
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offsets(state: &SyncState) -> [i64; 3] {
        [
            state.recovery_point(),
            state.synced_offset(),
            state.owed_offset(),
        ]
    }

    #[test]
    fn a_sync_of_the_batches_leaves_the_recovery_point_behind() {
        let state = SyncState::new(10, 10, false);
        state.owe_up_to(20);
        state.on_durable(state.synced_place().resets, 20, None);
        assert_eq!(offsets(&state), [10, 20, 20]);
        assert_eq!(state.synced_beyond_recovery_point(), Some(20));
        state.on_flushed(25);
        assert_eq!(offsets(&state), [25, 25, 20]);
        assert_eq!(state.synced_beyond_recovery_point(), None);
    }

    #[test]
    fn a_sync_that_began_before_a_truncation_does_not_count() {
        let state = SyncState::new(10, 10, false);
        state.owe_up_to(20);
        let began = state.synced_place();
        state.before_truncation(5);
        assert_eq!(offsets(&state), [5, 5, 20]);
        state.on_truncated(5);
        state.on_durable(began.resets, 20, Some(Place::FIRST));
        assert_eq!(offsets(&state), [5, 5, 5]);
        assert!(state.synced_place().place.is_none());
    }

    #[test]
    fn the_first_flush_after_a_start_includes_the_segment_before_the_recovery_point() {
        let state = SyncState::new(99, 10, false);
        assert_eq!(state.first_unsynced_offset(), 9);
        assert!(!state.has_synced_active(0) && !state.is_name_synced(10));
        state.on_flushed(11);
        assert_eq!(state.first_unsynced_offset(), 11);
        assert!(state.has_synced_active(0) && state.is_name_synced(10));
    }
}
