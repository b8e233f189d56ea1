//! Snapshots: the whole image as records in one file, so that a start replays a bounded part of the log.
//!
//! The file is KRaft's: `<end offset>-<epoch>.checkpoint`, a header batch, the records, a footer batch. It is written
//! beside its place and renamed, so that a file with the name is complete.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use highwater_host::{fs, salvage};
use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::replay::Replay;
use highwater_storage::StorageError;
use highwater_storage::record_batch::verify_crc;

use super::batch::{
    data_batch, decode_batch, is_snapshot_footer, snapshot_footer_batch, snapshot_header_batch,
    snapshot_history, split_batches,
};
use super::{History, MetadataError};
pub use crate::metadata::snapshot_id::SnapshotId;

const RECORDS_PER_BATCH: usize = 1024;

/// All snapshots in the directory of the metadata log, the oldest first.
pub fn list(dir: &Path) -> Result<Vec<SnapshotId>, MetadataError> {
    let io = |error| StorageError::io("list", dir, error);
    let mut snapshots = Vec::new();
    for entry in fs::read_dir(dir).map_err(io)? {
        let name = entry.map_err(io)?.file_name();
        snapshots.extend(name.to_str().and_then(SnapshotId::parse));
    }
    snapshots.sort();
    Ok(snapshots)
}

pub struct Content {
    pub image: ClusterImage,
    pub(crate) history: History,
    /// When its last record was written.
    pub timestamp_ms: i64,
}

/// Reads a snapshot of the cluster `cluster_id`.
pub fn read(dir: &Path, id: &SnapshotId, cluster_id: &str) -> Result<Content, MetadataError> {
    let path = id.path(dir);
    let bytes = salvage::read(&path).map_err(|error| StorageError::io("read", &path, error))?;
    parse(&bytes.into(), &path, id, cluster_id).map_err(|error| match error {
        MetadataError::Corrupt { reason, .. } => MetadataError::DamagedSnapshot { path, reason },
        MetadataError::Batch { source, .. } => {
            let reason = source.to_string();
            MetadataError::DamagedSnapshot { path, reason }
        }
        error => error,
    })
}

/// Reads the content of a snapshot. `path` is for errors.
pub(crate) fn parse(
    bytes: &Bytes,
    path: &Path,
    id: &SnapshotId,
    cluster_id: &str,
) -> Result<Content, MetadataError> {
    let corrupt = |reason: &str| MetadataError::corrupt(path, reason);
    let batches = split_batches(bytes, id.end_offset)?;
    let total: usize = batches.iter().map(|(_, batch)| batch.len()).sum();
    let last = batches
        .last()
        .ok_or_else(|| corrupt("the snapshot is empty"))?;
    let at = |source| MetadataError::Batch {
        offset: id.end_offset,
        source,
    };
    if total != bytes.len() || !is_snapshot_footer(&last.1).map_err(at)? {
        return Err(corrupt("the snapshot has no footer"));
    }
    let mut records = Vec::new();
    let mut timestamp_ms = -1;
    for (header, batch) in &batches {
        verify_crc(batch).map_err(at)?;
        let decoded = decode_batch(header, batch)?;
        timestamp_ms = timestamp_ms.max(decoded.timestamp_ms);
        records.extend(decoded.records);
    }
    let offset = id.end_offset;
    let mut replay = Replay::default();
    let effective = replay.push(records);
    let effective = effective.map_err(|source| MetadataError::Replay { offset, source })?;
    if replay.in_transaction() {
        return Err(corrupt("the snapshot ends inside a metadata transaction"));
    }
    let (image, _) = ClusterImage::empty(cluster_id)
        .apply(&effective, offset - 1, id.epoch)
        .map_err(|source| MetadataError::Apply { offset, source })?;
    let history = snapshot_history(&batches[0].1)?.unwrap_or_else(|| History::of_snapshot_id(id));
    Ok(Content {
        image,
        history,
        timestamp_ms,
    })
}

/// Writes `image` as a snapshot. `log_timestamp_ms` is when its last record was written.
pub fn write(
    dir: &Path,
    image: &ClusterImage,
    history: &History,
    log_timestamp_ms: i64,
    now_ms: i64,
) -> Result<SnapshotId, MetadataError> {
    let id = SnapshotId {
        end_offset: image.offset() + 1,
        epoch: image.epoch(),
    };
    let mut content = snapshot_header_batch(log_timestamp_ms, history, id.epoch, now_ms)?.to_vec();
    let mut next_offset = 1;
    for records in image.to_records().chunks(RECORDS_PER_BATCH) {
        content.extend_from_slice(&data_batch(records, next_offset, id.epoch, now_ms)?);
        next_offset += records.len() as i64;
    }
    content.extend_from_slice(&snapshot_footer_batch(next_offset, id.epoch, now_ms)?);
    write_durably(&id.path(dir), "part", &content)?;
    Ok(id)
}

/// Removes the snapshots before `newest`, which must be durable.
pub(crate) fn remove_older(dir: &Path, newest: &SnapshotId) -> Result<(), MetadataError> {
    for id in list(dir)?.into_iter().filter(|id| id < newest) {
        let path = id.path(dir);
        fs::remove_file(&path).map_err(|error| StorageError::io("remove", &path, error))?;
    }
    Ok(())
}

/// Writes a file so that its name stands for the old content or the whole new one, also after a crash. Only
/// its owner may read it.
pub(crate) fn write_durably(
    path: &Path,
    temporary_suffix: &str,
    content: &[u8],
) -> Result<(), MetadataError> {
    let temporary = PathBuf::from(format!("{}.{temporary_suffix}", path.display()));
    let io = |action, path: &Path| {
        let path = path.to_owned();
        move |error| StorageError::io(action, path, error)
    };
    let file = fs::create_private(&temporary).map_err(io("create", &temporary))?;
    fs::write_all(&file, content).map_err(io("write", &temporary))?;
    fs::sync_all(&file).map_err(io("flush", &temporary))?;
    fs::rename(&temporary, path).map_err(io("rename", &temporary))?;
    if let Some(dir) = path.parent() {
        fs::sync_dir(dir).map_err(io("flush", dir))?;
    }
    Ok(())
}
