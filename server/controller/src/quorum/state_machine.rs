//! openraft's state machine: appends the batches of committed entries to the metadata log.
//!
//! # Invariants
//! - Nothing is decided here, so every controller arrives at the same metadata log.
//! - An entry is appended only in the epoch and at the offset that its requests were decided for. Otherwise it is
//!   [`Applied::Stale`] and changes nothing.
//! - Applying an entry twice is harmless. The metadata log is not synced with each entry, so a start applies again all
//!   entries after the last one that is known to be on disk.
//!
//! # Example
//! Entry 41 of term 5 has two batches, with the offsets 100 to 101 and 102 to 104. A crash leaves the metadata log
//! ending at 102. When entry 41 is applied again, the log has offset 100 in epoch 5, so only the second batch is
//! appended. Had entry 41 been decided in epoch 4 and logged in term 5, every controller would skip it.

use std::io::Cursor;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use highwater_host::clock::now_ms;
use highwater_replication::cluster::ClusterDelta;
use highwater_storage::LeaderEpoch;
use openraft::storage::{RaftStateMachine, Snapshot, SnapshotMeta};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder, StorageIOError};
use parking_lot::Mutex;

use super::event::{Events, QuorumEvent, Source};
use super::log_record::AppliedState;
use super::log_store::LogStore;
use super::member::{Member, StoredMembership};
use super::snapshot_meta::SnapshotMetaFile;
use super::types::{Applied, Entry, LogId, MetadataEntry, QuorumTypes, StorageError, epoch_of};
use crate::metadata::snapshot::write_durably;
use crate::metadata::{MetadataError, MetadataReplica, batches_from};
use crate::reserve::Reserve;

/// How long a controller whose disk is full waits before it tries again to apply what the quorum has agreed on.
const FULL_DISK_BACKOFF: Duration = Duration::from_secs(1);

/// The metadata, and how far the quorum log has been applied to it.
struct State {
    replica: MetadataReplica,
    applied: AppliedState,
    snapshot: Option<SnapshotMetaFile>,
    reserve: Arc<Mutex<Reserve>>,
    events: Events,
}

/// A shared handle on the state machine.
#[derive(Clone)]
pub(super) struct StateMachine {
    state: Arc<Mutex<State>>,
    store: LogStore,
}

impl StateMachine {
    /// Creates the state machine that writes to `replica`, and works out from which entry on the log must be applied
    /// again. Blocks on the disk.
    pub(super) fn open(
        replica: MetadataReplica,
        store: LogStore,
        reserve: Arc<Mutex<Reserve>>,
        events: Events,
    ) -> Result<Self, MetadataError> {
        let (mut applied, next_offset) = (store.applied(), replica.image().offset() + 1);
        // A metadata log that has lost its tail would skip every later entry: apply them again.
        if (applied.last_applied).is_some_and(|it| store.end_offset_at(it.index) > next_offset) {
            applied = AppliedState::default();
        }
        let snapshot = SnapshotMetaFile::read(replica.dir())?;
        // A crash may have come after the snapshot was written and before its entries were recorded as applied.
        if let Some(meta) = &snapshot
            && meta.last_log_id > applied.last_applied
            && next_offset >= meta.end_offset
        {
            applied = meta.applied();
        }
        let state = State {
            replica,
            applied,
            snapshot,
            reserve,
            events,
        };
        Ok(Self {
            state: Arc::new(Mutex::new(state)),
            store,
        })
    }

    /// Whether a snapshot is due: at least `max_bytes` were logged since the last one or some are damaged, and no
    /// metadata transaction is open.
    pub(super) fn is_snapshot_due(&self, max_bytes: u64) -> bool {
        let state = self.state.lock();
        state.replica.wants_snapshot(max_bytes) && !state.replica.in_transaction()
    }

    /// Whether the metadata log ends inside a metadata transaction (KIP-868) that is neither ended nor aborted.
    pub(super) fn in_transaction(&self) -> bool {
        self.state.lock().replica.in_transaction()
    }

    /// Forces the metadata log to disk and notes how far it is, so that the next start has nothing to apply again.
    /// Replaces a damaged snapshot, with which that start would fail.
    pub(super) fn close(&self) -> Result<(), MetadataError> {
        let mut state = self.state.lock();
        if state.replica.log().has_damaged_snapshot() && !state.replica.in_transaction() {
            let snapshot = state.build_snapshot()?;
            self.store.on_snapshot_durable(snapshot.meta.last_log_id)?;
        }
        state.replica.log().flush()?;
        self.store.set_applied(state.applied.clone())
    }

    /// Runs `work` on the state, and retries it every second for as long as the disk is full: a committed entry cannot
    /// be refused.
    async fn when_there_is_space<T>(
        &self,
        mut work: impl FnMut(&mut State) -> Result<T, MetadataError>,
    ) -> Result<T, MetadataError> {
        let mut has_logged = false;
        loop {
            match work(&mut self.state.lock()) {
                Err(error) if error.is_storage_full() && !has_logged => {
                    tracing::error!(%error, "no space on the disk for the metadata log; waiting for free space");
                    has_logged = true;
                }
                Err(error) if error.is_storage_full() => {}
                result => return result,
            }
            tokio::time::sleep(FULL_DISK_BACKOFF).await;
        }
    }
}

impl State {
    /// Applies one committed entry: appends its batches or records its membership, and advances `last_applied`.
    fn apply(&mut self, entry: &Entry) -> Result<Applied, MetadataError> {
        let outcome = match &entry.payload {
            EntryPayload::Normal(metadata) => {
                self.append(epoch_of(entry.log_id.leader_id.term), metadata)?
            }
            _ => Applied::Stale,
        };
        if let EntryPayload::Membership(membership) = &entry.payload {
            self.applied.membership = StoredMembership::new(Some(entry.log_id), membership.clone());
        }
        self.applied.last_applied = Some(entry.log_id);
        Ok(outcome)
    }

    /// Appends the batches of `entry`, which was logged in `epoch`, as far as the metadata log lacks them, and
    /// publishes the new image. An entry that was decided for another epoch or offset is [`Applied::Stale`].
    fn append(&mut self, epoch: i32, entry: &MetadataEntry) -> Result<Applied, MetadataError> {
        let next_offset = self.replica.image().offset() + 1;
        if epoch != entry.epoch || entry.base_offset > next_offset {
            return Ok(Applied::Stale);
        }
        let missing = if entry.base_offset == next_offset {
            entry.batches.clone()
        } else if self.has_batches_of(entry, epoch) {
            if entry.end_offset <= next_offset {
                return Ok(Applied::Appended);
            }
            // A crash left the log in the middle of the entry.
            batches_from(&entry.batches, next_offset)?.ok_or_else(|| {
                self.corrupt("the metadata log ends inside a batch of a Raft entry")
            })?
        } else {
            return Ok(Applied::Stale);
        };
        let append = || self.replica.append(&missing, epoch, now_ms());
        let delta = self.reserve.lock().write_when_full(append)?;
        self.publish(delta, Source::Entry);
        Ok(Applied::Appended)
    }

    /// Whether the records that the metadata log has at the base offset of `entry` came from that entry. Comparing
    /// epochs is enough, as a controller gives each offset of its epoch to one entry only.
    fn has_batches_of(&self, entry: &MetadataEntry, epoch: i32) -> bool {
        let log = self.replica.log();
        entry.base_offset < log.log_start_offset()
            || log.epoch_for_offset(entry.base_offset) == Some(LeaderEpoch(epoch))
    }

    /// Writes a snapshot of the metadata and its description to disk, and returns it for openraft.
    fn build_snapshot(&mut self) -> Result<Snapshot<QuorumTypes>, MetadataError> {
        let (end_offset, epoch) = match self.replica.write_snapshot(now_ms())? {
            Some(id) => (id.end_offset, id.epoch),
            None if self.replica.image().offset() < 0 => (0, 0),
            None => {
                return Err(
                    self.corrupt("a snapshot was requested while a metadata transaction is open")
                );
            }
        };
        let meta = SnapshotMetaFile {
            end_offset,
            epoch,
            last_log_id: self.applied.last_applied,
            membership: self.applied.membership.clone(),
        };
        meta.write(self.replica.dir())?;
        self.snapshot = Some(meta);
        let snapshot = self.current_snapshot()?;
        snapshot.ok_or_else(|| self.corrupt("the snapshot that was just written is missing"))
    }

    /// Reads the newest snapshot into memory for openraft; `None` if there is none.
    fn current_snapshot(&self) -> Result<Option<Snapshot<QuorumTypes>>, MetadataError> {
        let Some(meta) = &self.snapshot else {
            return Ok(None);
        };
        let log = self.replica.metadata_log();
        let content = match meta.end_offset {
            // Nothing is in the metadata log yet.
            0 => Some(Bytes::new()),
            _ => (log.read_snapshot(&meta.snapshot_id(), 0, usize::MAX)?).map(|it| it.bytes),
        };
        Ok(content.map(|content| Snapshot {
            meta: meta.for_consensus(),
            snapshot: Box::new(Cursor::new(content.into())),
        }))
    }

    /// Stores a snapshot that the leader sent and, if it is ahead of the metadata log, replaces the metadata by it.
    fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta<u64, Member>,
        content: &Bytes,
    ) -> Result<(), MetadataError> {
        let file = SnapshotMetaFile::received(meta)
            .ok_or_else(|| self.corrupt("the snapshot that was received has no valid id"))?;
        let id = file.snapshot_id();
        if file.end_offset > self.replica.image().offset() + 1 {
            let install = || self.replica.install_snapshot(&id, content);
            let delta = self.reserve.lock().write_when_full(install)?;
            self.publish(delta, Source::Snapshot);
        } else if file.end_offset > 0 {
            // The metadata log has these records already; a crash lost only the record of that. Store the snapshot all
            // the same, as this node may have to send it to others.
            write_durably(&id.path(self.replica.dir()), "part", content)?;
        }
        file.write(self.replica.dir())?;
        (self.applied, self.snapshot) = (file.applied(), Some(file));
        Ok(())
    }

    /// Sends the current image and `delta` to the controller's thread.
    fn publish(&self, delta: ClusterDelta, source: Source) {
        let image = Arc::clone(self.replica.image());
        // Nobody listens once the controller has stopped.
        let _ = self.events.send(QuorumEvent::Image {
            image,
            delta,
            source,
        });
    }

    /// The error that reports the metadata log's directory as corrupt, for `reason`.
    fn corrupt(&self, reason: &str) -> MetadataError {
        MetadataError::corrupt(self.replica.dir(), reason)
    }
}

impl RaftStateMachine<QuorumTypes> for StateMachine {
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), StorageError> {
        let applied = self.state.lock().applied.clone();
        Ok((applied.last_applied, applied.membership))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Applied>, StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut results = Vec::new();
        for entry in entries {
            let applied = self.when_there_is_space(|state| state.apply(&entry)).await;
            let failed = |error| StorageIOError::apply(entry.log_id, &error);
            results.push(applied.map_err(failed)?);
        }
        Ok(results)
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Cursor<Vec<u8>>>, StorageError> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta<u64, Member>,
        snapshot: Box<Cursor<Vec<u8>>>,
    ) -> Result<(), StorageError> {
        let content = Bytes::from(snapshot.into_inner());
        let installed = self.when_there_is_space(|state| {
            state.install_snapshot(meta, &content)?;
            self.store.on_snapshot_durable(meta.last_log_id)
        });
        let failed = |error| StorageIOError::write_snapshot(Some(meta.signature()), &error);
        installed.await.map_err(|error| failed(error).into())
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> Result<Option<Snapshot<QuorumTypes>>, StorageError> {
        let snapshot = self.state.lock().current_snapshot();
        snapshot.map_err(|error| StorageIOError::read_snapshot(None, &error).into())
    }
}

impl RaftSnapshotBuilder<QuorumTypes> for StateMachine {
    async fn build_snapshot(&mut self) -> Result<Snapshot<QuorumTypes>, StorageError> {
        let built = self.when_there_is_space(|state| {
            let snapshot = state.build_snapshot()?;
            self.store.on_snapshot_durable(snapshot.meta.last_log_id)?;
            Ok(snapshot)
        });
        let failed = |error| StorageIOError::write_snapshot(None, &error).into();
        built.await.map_err(failed)
    }
}

#[cfg(test)]
mod tests {
    use highwater_replication::cluster::ClusterImage;

    use super::*;

    impl StateMachine {
        /// The metadata as of the last entry.
        pub(in crate::quorum) fn image(&self) -> Arc<ClusterImage> {
            Arc::clone(self.state.lock().replica.image())
        }
    }
}
