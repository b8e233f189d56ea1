//! Purging: entries leave the file only when a snapshot on disk covers them.
//!
//! openraft purges as soon as it has handed a received snapshot to the state machine. Such a purge takes effect in
//! memory at once, but is written only when the snapshot is durable or further entries are appended.
//!
//! For example, a follower with the entries 1 to 10 receives a snapshot up to entry 500. If it crashes before the
//! snapshot is on disk, it restarts with the entries 1 to 10. If it crashes after that but before the purge is written,
//! [`LogStore::recover`] completes the purge.

use openraft::LogIdOptionExt as _;

use super::{
    Contents, Durability, Entry, Identity, Inner, LogId, LogStore, MetadataError, Record, encode,
};

/// The file is rewritten when purged entries take more than this and more than half of it.
const MIN_GARBAGE_BYTES: u64 = 1 << 20;

impl LogStore {
    /// At a start, makes the log agree with the snapshot on disk, whose last entry is `snapshot`. From then on a purge
    /// beyond it is written by [`Self::on_snapshot_durable`]. `first` is the entry that every log begins with.
    pub(in crate::quorum) fn recover(
        &self,
        snapshot: Option<LogId>,
        first: Entry,
    ) -> Result<(), MetadataError> {
        let mut inner = self.inner.lock();
        inner.snapshot_end = Some(snapshot.next_index());
        // A quorum of one receives no snapshots.
        if inner.durability == Durability::WithRequests {
            return Ok(());
        }
        let contents = &inner.contents;
        if contents.purged > snapshot.max(contents.applied.last_applied) {
            return inner.reset(snapshot, first);
        }
        if let Some(last) = snapshot
            && snapshot > contents.purged
            && contents.slot(last.index).map(|slot| slot.log_id) != snapshot
        {
            // The snapshot was installed, and the log that it replaces is still there.
            inner.write(vec![Record::Truncate(last.index)])?;
            inner.purge(last)?;
        }
        Ok(())
    }

    /// Records that a snapshot up to the entry `last` is on disk, and writes the purge that waited for it.
    pub(in crate::quorum) fn on_snapshot_durable(
        &self,
        last: Option<LogId>,
    ) -> Result<(), MetadataError> {
        let mut inner = self.inner.lock();
        inner.snapshot_end = inner.snapshot_end.max(Some(last.next_index()));
        inner.write_purge_if_covered()
    }
}

impl Inner {
    /// Drops the entries up to `upto` from memory, and writes that to the file if a snapshot on disk covers them.
    pub(super) fn purge(&mut self, upto: LogId) -> Result<(), MetadataError> {
        self.contents.purge(upto);
        self.pending_purge = Some(upto);
        self.update_summary();
        self.write_purge_if_covered()
    }

    /// Writes the purge that is waiting, if any, whether or not its snapshot is on disk.
    pub(super) fn write_pending_purge(&mut self) -> Result<(), MetadataError> {
        if let Some(upto) = self.pending_purge {
            self.write(vec![Record::Purge(upto)])?;
            self.pending_purge = None;
        }
        Ok(())
    }

    /// Writes the waiting purge if the snapshot on disk covers it, and then rewrites the file if most of it is garbage.
    fn write_purge_if_covered(&mut self) -> Result<(), MetadataError> {
        let is_covered = |upto: LogId| self.snapshot_end.is_none_or(|end| upto.index < end);
        if !self.pending_purge.is_some_and(is_covered) {
            return Ok(());
        }
        self.write_pending_purge()?;
        let slots = self.contents.slots.iter();
        let live_bytes = slots.map(|slot| slot.extent.size_bytes()).sum();
        if self.file.end().saturating_sub(live_bytes) <= MIN_GARBAGE_BYTES.max(live_bytes) {
            return Ok(());
        }
        match self.rewrite(None) {
            Err(error) if error.is_storage_full() => {
                tracing::warn!(%error, "no space on the disk to rewrite the quorum log; keeping the existing file");
                Ok(())
            }
            result => result,
        }
    }

    /// Repairs a log that an earlier release purged for a snapshot that never reached the disk. It backs the file up,
    /// and restarts the log at `snapshot`, the one that exists, or with `first`. The vote is kept. Acknowledged entries
    /// are gone, so the log needs admission again.
    fn reset(&mut self, snapshot: Option<LogId>, first: Entry) -> Result<(), MetadataError> {
        let backup = self.file.back_up()?;
        tracing::warn!(
            backup = %backup.display(),
            "the quorum's log was purged for a snapshot that is not on disk; this controller votes again when it has \
             caught up with the active controller"
        );
        self.contents = Contents {
            vote: self.contents.vote,
            purged: snapshot,
            needs_admission: true,
            identity: self.contents.identity,
            ..Contents::default()
        };
        self.rewrite(snapshot.is_none().then_some(first))
    }

    /// Replaces the file by one with only the current state and the retained entries. `first` is entry 0 for a log that
    /// has no entries.
    fn rewrite(&mut self, first: Option<Entry>) -> Result<(), MetadataError> {
        let old = &self.contents;
        debug_assert!(
            first.is_none() || old.last_log_id().is_none(),
            "entry 0 begins only an empty log"
        );
        let mut records = Vec::from_iter(old.vote.map(Record::Vote));
        records.extend(
            (old.identity != Identity::default()).then_some(Record::Identity(old.identity)),
        );
        records.push(Record::NeedsAdmission(old.needs_admission));
        records.push(Record::Applied(old.applied.clone()));
        records.extend(old.purged.map(Record::Purge));
        for slot in &old.slots {
            records.push(Record::Entry(self.entry(slot)?));
        }
        records.extend(first.map(Record::Entry));
        let encoded: Result<Vec<_>, _> = records.iter().map(encode).collect();
        let extents = self.file.rewrite(&encoded?)?;
        self.contents = Contents::default();
        for (record, extent) in records.into_iter().zip(extents) {
            self.contents.take(record, extent);
        }
        self.update_summary();
        Ok(())
    }
}
