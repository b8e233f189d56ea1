//! Purging: entries leave the file only when a snapshot on disk covers them.
//!
//! openraft purges as soon as it has handed a received snapshot to the state machine. Such a purge takes effect in
//! memory at once and is written when the snapshot is durable, so a crash in between leaves the log as it was.

use openraft::LogIdOptionExt as _;

use super::{
    Contents, Durability, Entry, Inner, LogId, LogStore, MetadataError, Record, Seat, encode,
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
    pub(super) fn purge(&mut self, upto: LogId) -> Result<(), MetadataError> {
        self.contents.purge(upto);
        self.pending_purge = Some(upto);
        self.update_summary();
        self.write_purge_if_covered()
    }

    pub(super) fn write_pending_purge(&mut self) -> Result<(), MetadataError> {
        if let Some(upto) = self.pending_purge {
            self.write(vec![Record::Purge(upto)])?;
            self.pending_purge = None;
        }
        Ok(())
    }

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
                tracing::warn!(%error, "no space to write the quorum's log anew, it stays as it is");
                Ok(())
            }
            result => result,
        }
    }

    /// Repairs a log that was purged for a snapshot that never reached the disk, as earlier releases left it: it ends at
    /// the snapshot that exists. The vote is kept. Acknowledged entries are gone, so the log loses its seat.
    fn reset(&mut self, snapshot: Option<LogId>, first: Entry) -> Result<(), MetadataError> {
        let backup = self.file.back_up()?;
        tracing::warn!(
            backup = %backup.display(),
            "the quorum's log was purged for a snapshot that is not on disk; this controller votes again when it has caught up with the active one"
        );
        self.contents = Contents {
            vote: self.contents.vote,
            purged: snapshot,
            is_unseated: true,
            seat: self.contents.seat,
            ..Contents::default()
        };
        self.rewrite(snapshot.is_none().then_some(first))
    }

    /// Writes the file anew without what is gone. `first` begins a log that has no entries.
    fn rewrite(&mut self, first: Option<Entry>) -> Result<(), MetadataError> {
        let old = &self.contents;
        let mut records = Vec::from_iter(old.vote.map(Record::Vote));
        records.extend((old.seat != Seat::default()).then_some(Record::Seat(old.seat)));
        records.push(Record::Unseated(old.is_unseated));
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
