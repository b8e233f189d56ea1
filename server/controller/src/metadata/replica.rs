//! The replica of the metadata log that this node writes: committed records go in, the next image comes out.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use highwater_host::fs;
use highwater_replication::cluster::replay::Replay;
use highwater_replication::cluster::{ClusterDelta, ClusterImage};
use highwater_storage::record_batch::BatchHeader;
use highwater_storage::{LeaderEpoch, Log, ReadError, StorageError};

use super::batch::{decode_batch, split_batches};
use super::permissions::make_private;
use super::snapshot::{self, Content, SnapshotId};
use super::{History, MetadataError, MetadataLog, RECOVERY_HINT};

/// Bytes of the log that are decoded at a time. Their records take ten times as much memory.
pub(super) const READ_BYTES: usize = 64 << 10;

/// The metadata log with the image that it makes. Everything in the log is committed: a node writes to it only what
/// cannot be taken back any more.
pub struct MetadataReplica {
    log: Arc<MetadataLog>,
    image: Arc<ClusterImage>,
    /// Holds back the records of a metadata transaction that is open at the end of the log.
    replay: Replay,
    bytes_since_snapshot: u64,
    timestamp_ms: i64,
    was_lost: bool,
}

impl std::fmt::Debug for MetadataReplica {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("MetadataReplica")
            .field("offset", &self.image.offset())
            .finish_non_exhaustive()
    }
}

/// An image under way, with what has changed since the one before.
struct Step {
    image: ClusterImage,
    replay: Replay,
    history: History,
    delta: ClusterDelta,
    timestamp_ms: i64,
    size_bytes: u64,
}

impl MetadataReplica {
    /// Replays what `log` and the snapshots beside it hold. Blocks on the disk.
    ///
    /// # Errors
    /// When a file cannot be read, or holds what cannot be metadata.
    pub fn open(log: Arc<Log>, cluster_id: &str) -> Result<Self, MetadataError> {
        if let Err(error) = make_private(&log.dir()) {
            tracing::warn!(
                dir = %log.dir().display(), %error,
                "other users of this machine may be able to read the metadata log, which contains credentials"
            );
        }
        let mut replica = Self {
            image: Arc::new(ClusterImage::empty(cluster_id)),
            replay: Replay::default(),
            bytes_since_snapshot: 0,
            timestamp_ms: -1,
            was_lost: false,
            log: Arc::new(MetadataLog::new(log)),
        };
        if let Some(newest) = replica.log.latest_snapshot()? {
            let Content {
                image,
                history,
                timestamp_ms,
            } = snapshot::read(replica.dir(), &newest, cluster_id)?;
            replica.image = Arc::new(image);
            replica.log.set_history(history);
            replica.timestamp_ms = timestamp_ms;
            if replica.log().log_end_offset() < newest.end_offset {
                replica.begin_log_after(&newest)?;
            }
        }
        replica.replay_log()?;
        tracing::info!(
            offset = replica.image.offset(),
            epoch = replica.image.epoch(),
            topics = replica.image.topic_count(),
            partitions = replica.image.partition_count(),
            "replayed the metadata log"
        );
        Ok(replica)
    }

    /// As [`open`](Self::open), for a node that can fetch the metadata again. If the folder of the log was emptied or
    /// restored, the checkpoint of its start, which lies outside, is ahead of the snapshots and leaves the log empty.
    /// Such a log continues from what is there. With a damaged snapshot, it begins anew.
    ///
    /// # Errors
    /// Those of [`open`](Self::open).
    pub fn open_or_rewind(log: Arc<Log>, cluster_id: &str) -> Result<Self, MetadataError> {
        let start_offset = log.log_start_offset();
        if start_offset > 0 && start_offset == log.log_end_offset() {
            let newest = snapshot::list(&log.dir())?.pop();
            let end_offset = newest.map_or(0, |newest| newest.end_offset);
            if end_offset < start_offset {
                tracing::warn!(
                    start_offset,
                    end_offset,
                    "the local copy of the metadata is older than its checkpointed log start offset; fetching the \
                     missing metadata again"
                );
                log.truncate_fully_and_start_at(end_offset)?;
            }
        }
        match Self::open_up_to_damage(Arc::clone(&log), cluster_id) {
            Err(MetadataError::DamagedSnapshot { path, reason }) => {
                let kept = path.with_added_extension("damaged");
                tracing::error!(
                    snapshot = %path.display(), reason, kept_in = %kept.display(),
                    "a snapshot is damaged; fetching the metadata again"
                );
                // In this order, a crash in between leads here again.
                log.truncate_fully_and_start_at(0)?;
                (fs::rename(&path, &kept).and_then(|()| fs::sync_dir(log.dir())))
                    .map_err(|error| StorageError::io("set aside", &path, error))?;
                Self::open_or_rewind(log, cluster_id)
            }
            opened => opened,
        }
    }

    /// As [`open`](Self::open), but ends the log before a damaged batch. The quorum log or the other controllers supply
    /// the rest again, and the quorum does not start if they cannot.
    ///
    /// # Errors
    /// Those of [`open`](Self::open).
    pub fn open_up_to_damage(log: Arc<Log>, cluster_id: &str) -> Result<Self, MetadataError> {
        match Self::open(Arc::clone(&log), cluster_id) {
            Err(MetadataError::Read(ReadError::CorruptMessage(_)))
                if log.truncate_at_damage()? =>
            {
                Self::open(log, cluster_id)
            }
            opened => opened,
        }
    }

    /// Notes that this copy is empty although the node has partitions with records: the cluster is not a new one.
    pub fn mark_lost(&mut self) {
        self.was_lost = true;
    }

    /// Whether [`Self::mark_lost`] was called.
    pub(crate) fn was_lost(&self) -> bool {
        self.was_lost
    }

    /// The metadata after the last record of the log.
    pub fn image(&self) -> &Arc<ClusterImage> {
        &self.image
    }

    pub fn metadata_log(&self) -> &Arc<MetadataLog> {
        &self.log
    }

    pub fn log(&self) -> &Arc<Log> {
        self.log.log()
    }

    pub fn dir(&self) -> &Path {
        self.log.dir()
    }

    /// Whether the log ends inside a metadata transaction.
    pub fn in_transaction(&self) -> bool {
        self.replay.in_transaction()
    }

    /// Whether `max_bytes` were logged since the newest snapshot, or that or a batch among them is damaged. The image
    /// has what they had, and a start needs no batch that a snapshot stands for.
    pub fn wants_snapshot(&self, max_bytes: u64) -> bool {
        self.bytes_since_snapshot >= max_bytes
            || self.log().has_damaged_snapshot()
            || (self.bytes_since_snapshot > 0 && self.log().first_damage().is_some())
    }

    /// Bytes of the log behind the newest snapshot.
    pub fn bytes_since_snapshot(&self) -> u64 {
        self.bytes_since_snapshot
    }

    /// When the last record was written, in ms since 1970; -1 for none.
    pub fn timestamp_ms(&self) -> i64 {
        self.timestamp_ms
    }

    /// Appends committed batches, which have their offsets and epochs, and replays them. They are in the log's file
    /// then, but not yet forced to disk.
    ///
    /// # Errors
    /// The image is as before, and the call can be repeated.
    pub fn append(
        &mut self,
        batches: &Bytes,
        epoch: i32,
        now_ms: i64,
    ) -> Result<ClusterDelta, MetadataError> {
        let next_offset = self.image.offset() + 1;
        let split = split_batches(batches, next_offset)?;
        let step = self.replay(self.replay.clone(), split, next_offset)?;
        if self.log().log_end_offset() > next_offset {
            // Left by an earlier attempt, on a disk that was too full even for the truncation.
            self.log().truncate_to(next_offset)?;
        }
        let log = self.log();
        let appended = log
            .append_as_follower(batches, &[], LeaderEpoch(epoch), now_ms)
            .and_then(|_| {
                if log.is_flush_owed() {
                    log.flush()?;
                }
                Ok(())
            });
        if let Err(error) = appended {
            // A part may be there when a new segment was due in the middle.
            self.log().truncate_to(next_offset)?;
            return Err(error.into());
        }
        let delta = self.take(step);
        self.log.set_high_watermark(self.image.offset() + 1);
        Ok(delta)
    }

    /// Takes over a snapshot that was received whole: writes it to disk, begins the log anew behind it and drops older
    /// snapshots.
    ///
    /// # Errors
    /// When the snapshot is incomplete or of another history: then nothing changed. When a file cannot be written.
    pub fn install_snapshot(
        &mut self,
        id: &SnapshotId,
        content: &Bytes,
    ) -> Result<ClusterDelta, MetadataError> {
        let path = id.path(self.dir());
        let cluster_id = Arc::clone(self.image.cluster_id());
        let Content {
            image,
            history,
            timestamp_ms,
        } = snapshot::parse(content, &path, id, &cluster_id)?;
        if let Some(offset) = self.log.history().divergence(&history) {
            return Err(MetadataError::corrupt(
                self.dir(),
                format!(
                    "the controllers' snapshot has another history from offset {offset} on; {RECOVERY_HINT}"
                ),
            ));
        }
        snapshot::write_durably(&path, "part", content)?;
        self.begin_log_after(id)?;
        snapshot::remove_older(self.dir(), id)?;
        let delta = ClusterDelta::between(&self.image, &image);
        self.image = Arc::new(image);
        self.log.set_history(history);
        self.replay = Replay::default();
        self.timestamp_ms = timestamp_ms;
        self.bytes_since_snapshot = 0;
        self.log.set_high_watermark(id.end_offset);
        Ok(delta)
    }

    /// Writes the image as a snapshot and drops what it stands for. Returns `None` when there is nothing to do: the log
    /// is inside a transaction, or empty.
    ///
    /// # Errors
    /// When a file cannot be written. What was there before still is.
    pub fn write_snapshot(&mut self, now_ms: i64) -> Result<Option<SnapshotId>, MetadataError> {
        // Also after a failure: it is tried again when as much has come once more.
        self.bytes_since_snapshot = 0;
        if self.in_transaction() || self.image.offset() < 0 {
            return Ok(None);
        }
        let replaces_damaged = self.log().take_damaged_snapshot();
        let id = snapshot::write(
            self.dir(),
            &self.image,
            &self.log.history(),
            self.timestamp_ms,
            now_ms,
        )?;
        tracing::info!(
            end_offset = id.end_offset,
            epoch = id.epoch,
            "wrote a metadata snapshot"
        );
        let damaged = self.log().first_damage();
        self.log().increment_log_start_offset(id.end_offset)?;
        if let Some(offsets) = damaged {
            tracing::warn!(
                first_offset = offsets.start,
                next_offset = offsets.end,
                "repaired damaged batches of the metadata log with a snapshot; check the disk"
            );
            self.log().note_repair(offsets);
        }
        snapshot::remove_older(self.dir(), &id)?;
        if replaces_damaged {
            self.log().note_repair(0..id.end_offset);
        }
        Ok(Some(id))
    }

    fn begin_log_after(&self, snapshot: &SnapshotId) -> Result<(), MetadataError> {
        self.log()
            .truncate_fully_and_start_at(snapshot.end_offset)?;
        self.log()
            .assign_epoch_start(LeaderEpoch(snapshot.epoch), snapshot.end_offset)?;
        Ok(())
    }

    fn replay_log(&mut self) -> Result<(), MetadataError> {
        let log = Arc::clone(self.log());
        let end_offset = log.log_end_offset();
        self.log.set_high_watermark(end_offset);
        let mut next_offset = self.image.offset() + 1;
        let corrupt = |reason: String| MetadataError::corrupt(log.dir(), reason);
        if next_offset < log.log_start_offset() {
            return Err(corrupt(format!(
                "the metadata log starts at offset {}, but the newest snapshot ends at {next_offset}",
                log.log_start_offset()
            )));
        }
        while next_offset < end_offset {
            let read = log.read_copy(next_offset, READ_BYTES, end_offset)?;
            let batches = split_batches(&read.records, next_offset)?;
            if batches.is_empty() {
                return Err(corrupt(format!(
                    "no batch can be read at offset {next_offset}, although the log ends at offset {end_offset}"
                )));
            }
            // Not copied: an open transaction may span many reads, and an error ends the start.
            let replay = std::mem::take(&mut self.replay);
            let step = self.replay(replay, batches, next_offset)?;
            self.take(step);
            next_offset = self.image.offset() + 1;
        }
        Ok(())
    }

    /// What the image becomes with these batches, of which the first begins at `from_offset` or holds it.
    fn replay(
        &self,
        mut replay: Replay,
        batches: Vec<(BatchHeader, Bytes)>,
        from_offset: i64,
    ) -> Result<Step, MetadataError> {
        let mut history = History::clone(&self.log.history());
        let mut effective = Vec::new();
        let (mut offset, mut epoch) = (from_offset, self.image.epoch());
        let (mut timestamp_ms, mut size_bytes) = (self.timestamp_ms, 0);
        for (header, batch) in batches {
            if header.base_offset > offset {
                return Err(MetadataError::corrupt(
                    self.dir(),
                    format!("offsets {offset} to {} are missing", header.base_offset - 1),
                ));
            }
            // A snapshot of Apache Kafka 3 may end inside a batch, and has the records up to there.
            let applied = usize::try_from(offset - header.base_offset).unwrap_or(usize::MAX);
            let decoded = decode_batch(&header, &batch)?;
            offset = decoded.next_offset;
            epoch = decoded.epoch;
            history.push(epoch, header.crc, offset);
            timestamp_ms = timestamp_ms.max(decoded.timestamp_ms);
            size_bytes += decoded.size_bytes as u64;
            let records = replay.push(decoded.records.into_iter().skip(applied));
            effective.extend(records.map_err(|source| MetadataError::Replay { offset, source })?);
        }
        let applied = self.image.apply(&effective, offset - 1, epoch);
        let (image, delta) = applied.map_err(|source| MetadataError::Apply { offset, source })?;
        Ok(Step {
            image,
            replay,
            history,
            delta,
            timestamp_ms,
            size_bytes,
        })
    }

    fn take(&mut self, step: Step) -> ClusterDelta {
        self.image = Arc::new(step.image);
        self.replay = step.replay;
        self.log.set_history(step.history);
        self.timestamp_ms = step.timestamp_ms;
        self.bytes_since_snapshot += step.size_bytes;
        step.delta
    }
}

#[cfg(test)]
mod tests;
