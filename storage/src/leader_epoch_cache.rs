//! Which leader epoch begins at which offset (KIP-101, KIP-279), kept in `leader-epoch-checkpoint`.
//!
//! Epochs and start offsets both ascend strictly. The file has an epoch before the first record of it is
//! appended; it is forced to disk before the recovery point passes that record, since recovery finds the epochs
//! of later records in the batches. An epoch that has no records yet begins at the log's end, and a start drops
//! such epochs anyway, so it is not written for its own sake.
//!
//! No batch tells the start of an epoch that begins in a gap, as compaction leaves them. Once a log may have such an
//! epoch, every version of the file is therefore forced to disk before it replaces the last one.
//!
//! The file begins with the last deleted record, not at the log start. A log without records then still knows the
//! epoch in which it ends, by which an election compares it with others.
//!
//! # Example
//!
//! ```text
//! epoch          3     5     8
//! start offset   0   100   250      the log ends at 300
//! ```
//!
//! A follower whose last batch has epoch 6 asks where that epoch ends. This leader never had it, so it answers with
//! epoch 5 and offset 250, and the follower truncates to 250 or to its own end of epoch 5, whichever is lower. If
//! retention now deletes the offsets below 120, the entries become (5, 120) and (8, 250), and the file begins with (5,
//! 119).

use std::path::{Path, PathBuf};

use parking_lot::{RwLock, RwLockUpgradableReadGuard};

use crate::checkpoint::{
    Durability, LeaderEpochs, read_leader_epochs, sync_leader_epochs, write_leader_epochs,
};
use crate::errors::StorageError;
use crate::types::LeaderEpoch;

/// Where an epoch begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct EpochEntry {
    pub(crate) epoch: i32,
    pub(crate) start_offset: i64,
}

/// The latest epoch, if a start has learnt it from the last batch alone.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Unconfirmed {
    pub(crate) entry: EpochEntry,
    /// The epoch that the file has for that batch, and keeps.
    pub(crate) listed_epoch: i32,
}

/// The epochs of one log.
#[derive(Debug, Clone)]
pub(crate) struct LeaderEpochCache {
    partition_dir: PathBuf,
    entries: Vec<EpochEntry>,
    /// The offset just before the log start with its epoch, if that is known.
    last_deleted: Option<EpochEntry>,
    /// Whether the file lacks the newest state.
    file_is_stale: bool,
    /// Whether the file begins before the log does. A start corrects that, so no append waits for it.
    file_starts_early: bool,
    /// Whether the file may be lost in a power cut.
    file_is_unsynced: bool,
    /// Whether an epoch may begin at an offset that no batch has.
    pub(crate) has_starts_in_gaps: bool,
    /// Whether the file that was read had a checksum.
    pub(crate) was_sealed: bool,
    pub(crate) unconfirmed: Option<Unconfirmed>,
    /// The entries ascend, so they cannot have the epochs of the batches before one whose epoch is lower, as in a log
    /// that has come from another cluster. This is the last such offset that is known.
    pub(crate) unchecked_end: i64,
}

impl LeaderEpochCache {
    /// Reads the checkpoint in `partition_dir`. A damaged one is an empty one, and reported; the epochs that have
    /// records come back from those.
    pub(crate) fn open(partition_dir: &Path) -> Result<Self, StorageError> {
        let mut cache = Self {
            partition_dir: partition_dir.to_owned(),
            entries: Vec::new(),
            last_deleted: None,
            file_is_stale: false,
            file_starts_early: false,
            file_is_unsynced: false,
            has_starts_in_gaps: false,
            was_sealed: false,
            unconfirmed: None,
            unchecked_end: 0,
        };
        match read_leader_epochs(partition_dir) {
            Ok(LeaderEpochs { entries, is_sealed }) => {
                cache.was_sealed = is_sealed;
                for (epoch, start_offset) in entries.into_iter().filter(|(epoch, _)| *epoch >= 0) {
                    cache.insert(EpochEntry {
                        epoch,
                        start_offset,
                    });
                }
            }
            Err(error @ StorageError::Corrupt { .. }) => {
                tracing::warn!(%error, "cannot use the leader epoch checkpoint file; continuing without it");
                cache.file_is_stale = true;
            }
            Err(error) => return Err(error),
        }
        Ok(cache)
    }

    /// Appends `entry`, after dropping the entries whose epoch or start offset is not below its own.
    fn insert(&mut self, entry: EpochEntry) {
        let keep = self.entries.partition_point(|known| {
            known.epoch < entry.epoch && known.start_offset < entry.start_offset
        });
        self.entries.truncate(keep);
        self.entries.push(entry);
        self.last_deleted
            .take_if(|last| last.epoch > entry.epoch || last.start_offset >= entry.start_offset);
    }

    /// Writes the epochs as the `leader-epoch-checkpoint` of `dir`. The epoch of the last deleted record, if known,
    /// comes first, so that a restart still knows the epoch just before the log start.
    fn write_in(&self, dir: &Path, durability: Durability) -> Result<(), StorageError> {
        let listed = |entry: &EpochEntry| match self.unconfirmed {
            Some(it) if it.entry == *entry => (it.listed_epoch, entry.start_offset),
            _ => (entry.epoch, entry.start_offset),
        };
        let mut entries = Vec::from_iter(self.last_deleted.iter().chain(&self.entries).map(listed));
        entries.dedup_by_key(|(epoch, _)| *epoch);
        write_leader_epochs(dir, &entries, durability)
    }

    /// Writes the file into a directory that the log is about to move to.
    pub(crate) fn write_copy(&self, dir: &Path) -> Result<(), StorageError> {
        self.write_in(dir, Durability::Synced)
    }

    /// Makes later writes of `leader-epoch-checkpoint` go to `partition_dir`. Call it once the log has moved there,
    /// with a [copy](Self::write_copy) of that file.
    pub(crate) fn on_moved(&mut self, partition_dir: &Path) {
        self.partition_dir = partition_dir.to_owned();
    }

    /// Whether recording that `epoch` starts at `start_offset` would change the cache: it is not the newest epoch, or
    /// would start earlier than is known.
    pub(crate) fn would_change(&self, epoch: LeaderEpoch, start_offset: i64) -> bool {
        self.entries
            .last()
            .is_none_or(|last| epoch.0 != last.epoch || start_offset < last.start_offset)
    }

    /// Whether [`Self::before_append`] must run before a record of `epoch` is appended at `start_offset`.
    pub(crate) fn is_write_due(&self, epoch: LeaderEpoch, start_offset: i64) -> bool {
        self.file_is_stale || self.unconfirmed.is_some() || self.would_change(epoch, start_offset)
    }

    /// Records that `epoch` begins at `start_offset`, and writes the file if it is out of date. The file is not synced:
    /// it survives the end of this process, but not a power cut.
    pub(crate) fn before_append(
        &mut self,
        epoch: LeaderEpoch,
        start_offset: i64,
    ) -> Result<(), StorageError> {
        self.assign(epoch, start_offset);
        if self.file_is_stale {
            self.write_in(&self.partition_dir, Durability::Cached)?;
            self.on_written(Durability::Cached);
        }
        Ok(())
    }

    /// Notes that the log continues in `epoch` at `start_offset`. An epoch that began earlier keeps its start.
    pub(crate) fn assign(&mut self, epoch: LeaderEpoch, start_offset: i64) {
        self.confirm();
        if epoch.0 >= 0 && self.would_change(epoch, start_offset) {
            let mut earlier = self.entries.iter().rev();
            let last_with_records = earlier.find(|it| it.start_offset < start_offset);
            if last_with_records.is_some_and(|it| it.epoch > epoch.0) {
                self.unchecked_end = start_offset;
            }
            let known = self
                .entries
                .binary_search_by_key(&epoch.0, |entry| entry.epoch);
            let known_start = known.map_or(start_offset, |at| self.entries[at].start_offset);
            self.insert(EpochEntry {
                epoch: epoch.0,
                start_offset: start_offset.min(known_start),
            });
            self.file_is_stale = true;
        }
    }

    /// Lets the file have an unconfirmed epoch too.
    pub(crate) fn confirm(&mut self) {
        self.file_is_stale |= self.unconfirmed.take().is_some();
    }

    /// Drops the epochs that begin at `end_offset` or later.
    pub(crate) fn truncate_from_end(&mut self, end_offset: i64) {
        self.unchecked_end = self.unchecked_end.min(end_offset);
        self.unconfirmed
            .take_if(|it| it.entry.start_offset >= end_offset);
        let keep = self
            .entries
            .partition_point(|entry| entry.start_offset < end_offset);
        if keep < self.entries.len() {
            self.entries.truncate(keep);
            self.file_is_stale = true;
        }
        let is_cut = |last: &mut EpochEntry| last.start_offset >= end_offset;
        self.file_is_stale |= self.last_deleted.take_if(is_cut).is_some();
    }

    /// Drops what lies before `start_offset`; the epoch in which it lies begins there now.
    pub(crate) fn truncate_from_start(&mut self, start_offset: i64) {
        let before = self
            .entries
            .partition_point(|entry| entry.start_offset <= start_offset);
        if before == 0 || (before == 1 && self.entries[0].start_offset == start_offset) {
            return;
        }
        self.last_deleted = self
            .epoch_for_offset(start_offset - 1)
            .map(|epoch| EpochEntry {
                epoch: epoch.0,
                start_offset: start_offset - 1,
            });
        self.entries.drain(..before - 1);
        self.entries[0].start_offset = start_offset;
        self.file_starts_early = true;
    }

    /// The epoch of the record before `start_offset`, the log start, if this log once had that record.
    pub(crate) fn epoch_before_start(&self, start_offset: i64) -> Option<LeaderEpoch> {
        let last = self.last_deleted?;
        (last.start_offset == start_offset - 1).then_some(LeaderEpoch(last.epoch))
    }

    /// Resets the epochs for a log that lost its tail and starts again, empty, at its log start offset `start_offset`.
    /// Only an entry for the last deleted record itself is kept, since an older file may lack epochs of the lost tail.
    pub(crate) fn begin_anew_at(&mut self, start_offset: i64) {
        let is_last_deleted = |entry: &EpochEntry| entry.start_offset == start_offset - 1;
        let last_deleted = self.entries.iter().copied().find(is_last_deleted);
        self.clear();
        self.entries.extend(last_deleted);
    }

    pub(crate) fn clear(&mut self) {
        self.file_is_stale |= self.last_deleted.take().is_some() || !self.entries.is_empty();
        self.entries.clear();
        (self.unchecked_end, self.unconfirmed) = (0, None);
    }

    /// Drops the epochs outside a log that spans `start_offset` to `end_offset`. The file may keep them until the next
    /// append, since a start would drop them again.
    pub(crate) fn trim(&mut self, start_offset: i64, end_offset: i64) {
        self.truncate_from_end(end_offset);
        self.truncate_from_start(start_offset);
    }

    /// Notes that a crashed process has flushed the log only below `recovery_point`, and so may not have synced the file.
    pub(crate) fn on_crashed_at(&mut self, recovery_point: i64) {
        self.file_is_unsynced |=
            (self.latest()).is_some_and(|it| it.start_offset >= recovery_point.max(1));
    }

    /// Whether `leader-epoch-checkpoint` is out of date or not yet forced to disk, so that [`Self::flush`] has work.
    pub(crate) fn is_flush_due(&self) -> bool {
        self.file_is_stale || self.file_starts_early || self.file_is_unsynced
    }

    /// Writes `leader-epoch-checkpoint` with the current epochs and forces it to disk, unless it is there already.
    pub(crate) fn flush(&mut self) -> Result<(), StorageError> {
        if self.is_flush_due() {
            let is_rewritten = self.sync_file()?;
            self.on_synced(is_rewritten);
        }
        Ok(())
    }

    /// Like [`Self::flush`], but holds only a read lock during the I/O, so that appends can still read the epochs.
    pub(crate) fn flush_shared(epochs: &RwLock<Self>) -> Result<(), StorageError> {
        let epochs = epochs.upgradable_read();
        if epochs.is_flush_due() {
            let is_rewritten = epochs.sync_file()?;
            RwLockUpgradableReadGuard::upgrade(epochs).on_synced(is_rewritten);
        }
        Ok(())
    }

    /// Durably rewrites `leader-epoch-checkpoint`, and returns `true`. A mere fsync would not do: the file was closed,
    /// so it may not report a failed writeback. Returns `false` if the disk is full and the existing file has all
    /// epochs that are needed; that file is synced instead.
    fn sync_file(&self) -> Result<bool, StorageError> {
        match self.write_in(&self.partition_dir, Durability::Synced) {
            Err(error) if error.is_storage_full() && !self.file_is_stale => {
                if self.file_is_unsynced {
                    sync_leader_epochs(&self.partition_dir)?;
                }
                Ok(false)
            }
            written => written.map(|()| true),
        }
    }

    /// Records that `leader-epoch-checkpoint` is on disk after [`Self::sync_file`]. Unless it `is_rewritten`, it may
    /// still list epochs before the log start, and then stays due for a flush.
    fn on_synced(&mut self, is_rewritten: bool) {
        let starts_early = self.file_starts_early && !is_rewritten;
        self.on_written(Durability::Synced);
        self.file_starts_early = starts_early;
    }

    /// Records that `leader-epoch-checkpoint` is up to date, and by `durability` whether it still needs a sync.
    fn on_written(&mut self, durability: Durability) {
        (self.file_is_stale, self.file_starts_early) = (false, false);
        self.file_is_unsynced = durability == Durability::Cached;
    }

    /// The newest epoch.
    pub(crate) fn latest(&self) -> Option<EpochEntry> {
        self.entries.last().copied()
    }

    /// All epochs, in order.
    pub(crate) fn entries(&self) -> &[EpochEntry] {
        &self.entries
    }

    /// The largest epoch not above `epoch` and the offset where it ends, which is `log_end_offset` for the newest
    /// one. An epoch before all known ones ends where the first known one begins.
    pub(crate) fn end_offset_for(
        &self,
        epoch: LeaderEpoch,
        log_end_offset: i64,
    ) -> Option<(LeaderEpoch, i64)> {
        debug_assert!(
            self.entries
                .is_sorted_by(|a, b| a.epoch < b.epoch && a.start_offset < b.start_offset),
            "leader epochs and their start offsets do not ascend"
        );
        if epoch.0 < 0 {
            return None;
        }
        if self.entries.last()?.epoch == epoch.0 {
            return Some((epoch, log_end_offset));
        }
        let later = self.entries.partition_point(|entry| entry.epoch <= epoch.0);
        // No later epoch: the one asked for is not known here yet.
        let end_offset = self.entries.get(later)?.start_offset;
        Some(match later.checked_sub(1) {
            None => (epoch, end_offset),
            Some(earlier) => (LeaderEpoch(self.entries[earlier].epoch), end_offset),
        })
    }

    /// The epoch that the batch at `offset` must have, if that is known.
    pub(crate) fn epoch_to_check(&self, offset: i64) -> Option<i32> {
        let epoch = self.epoch_for_offset(offset)?;
        (offset >= self.unchecked_end).then_some(epoch.0)
    }

    /// The epoch that `offset` lies in.
    pub(crate) fn epoch_for_offset(&self, offset: i64) -> Option<LeaderEpoch> {
        let after = self
            .entries
            .partition_point(|entry| entry.start_offset <= offset);
        Some(LeaderEpoch(self.entries[after.checked_sub(1)?].epoch))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cache(entries: &[(i32, i64)]) -> (tempfile::TempDir, LeaderEpochCache) {
        let dir = tempfile::tempdir().expect("a directory");
        let mut cache = LeaderEpochCache::open(dir.path()).expect("no file");
        for (epoch, start) in entries {
            cache
                .before_append(LeaderEpoch(*epoch), *start)
                .expect("written");
        }
        (dir, cache)
    }

    fn entries(cache: &LeaderEpochCache) -> Vec<(i32, i64)> {
        let pair = |entry: &EpochEntry| (entry.epoch, entry.start_offset);
        cache.entries().iter().map(pair).collect()
    }

    #[test]
    fn an_epoch_with_records_is_in_the_file() {
        let (dir, _cache) = cache(&[(0, 0), (2, 10)]);
        let again = LeaderEpochCache::open(dir.path()).expect("read");
        assert_eq!(entries(&again), vec![(0, 0), (2, 10)]);
    }

    #[test]
    fn an_epoch_displaces_what_it_contradicts() {
        assert_eq!(entries(&cache(&[(0, 0), (0, 5)]).1), vec![(0, 0)]);
        assert_eq!(
            entries(&cache(&[(0, 0), (1, 5), (2, 5)]).1),
            vec![(0, 0), (2, 5)]
        );
        assert_eq!(
            entries(&cache(&[(0, 0), (3, 5), (2, 7)]).1),
            vec![(0, 0), (2, 7)]
        );
        assert_eq!(entries(&cache(&[(0, 4), (0, 2)]).1), vec![(0, 2)]);
    }

    #[test]
    fn end_offsets_follow_the_rules_of_kip_279() {
        let (_dir, cache) = cache(&[(2, 10), (4, 20), (5, 30)]);
        let end = |epoch| {
            cache
                .end_offset_for(LeaderEpoch(epoch), 40)
                .map(|(e, o)| (e.0, o))
        };
        assert_eq!(end(-1), None);
        assert_eq!(end(1), Some((1, 10)));
        assert_eq!(end(2), Some((2, 20)));
        assert_eq!(end(3), Some((2, 20)));
        assert_eq!(end(4), Some((4, 30)));
        assert_eq!(end(5), Some((5, 40)));
        assert_eq!(end(6), None);
    }

    #[test]
    fn truncation_drops_epochs_that_wrote_nothing() {
        let (_dir, mut cache) = cache(&[(2, 10), (4, 20), (5, 30)]);
        cache.truncate_from_end(30);
        assert_eq!(entries(&cache), vec![(2, 10), (4, 20)]);
        cache.truncate_from_start(15);
        assert_eq!(entries(&cache), vec![(2, 15), (4, 20)]);
        cache.truncate_from_start(20);
        assert_eq!(entries(&cache), vec![(4, 20)]);
        cache.truncate_from_start(5);
        assert_eq!(entries(&cache), vec![(4, 20)]);
    }

    #[test]
    fn a_damaged_file_is_replaced() {
        let (dir, _cache) = cache(&[(1, 0)]);
        std::fs::write(dir.path().join("leader-epoch-checkpoint"), "0\n9\n").expect("written");
        let mut again = LeaderEpochCache::open(dir.path()).expect("tolerated");
        assert_eq!(again.latest(), None);
        again.assign(LeaderEpoch(1), 0);
        again.flush().expect("written");
        let again = LeaderEpochCache::open(dir.path()).expect("read");
        assert_eq!(entries(&again), vec![(1, 0)]);
    }

    #[test]
    fn the_epoch_of_an_offset_is_the_last_that_begins_before() {
        let (_dir, cache) = cache(&[(2, 10), (4, 20)]);
        let epoch = |offset| cache.epoch_for_offset(offset).map(|epoch| epoch.0);
        assert_eq!(
            (epoch(9), epoch(10), epoch(19), epoch(25)),
            (None, Some(2), Some(2), Some(4))
        );
    }
}
