//! Reads `log-start-offset-checkpoint`, which the logs of Apache Kafka and of earlier releases cannot do without.
//!
//! They get their `.start` files when they are first opened. If the checkpoint is lost before that, the backup that
//! some releases keep takes its place. Without one, a log directory that would serve deleted records does not open.

use std::collections::BTreeMap;
use std::path::Path;

use highwater_host::fs;

use super::file::read_text;
use super::leader_epochs::read_leader_epochs;
use super::offset_checkpoint::{LOG_START_OFFSET_CHECKPOINT, OffsetCheckpoint, parse};
use crate::errors::StorageError;
use crate::log_manager::names::{DirName, parse_dir_name};
use crate::record_batch::{BATCH_HEADER_BYTES, BatchHeader};
use crate::segment::{LOG_SUFFIX, base_offset_of, file_name};
use crate::types::{CLUSTER_METADATA_TOPIC, TopicPartition};

/// The suffix of the file in a partition's directory whose name has the log start offset.
pub(crate) const START_SUFFIX: &str = ".start";
/// Nothing updates this copy of the checkpoint, so it is removed once the logs are open.
pub(crate) const OLD_LOG_START_BACKUP: &str = "log-start-offsets.backup";

/// Reads the log start offsets of the log directory `dir`. Changes no file.
///
/// # Errors
/// When a file cannot be read, or deleted records would be served because the offsets are lost.
pub(crate) fn open_log_starts(dir: &Path) -> Result<OffsetCheckpoint, StorageError> {
    let name = LOG_START_OFFSET_CHECKPOINT;
    if let Some(offsets) = read_if_valid(&dir.join(name))? {
        return Ok(OffsetCheckpoint::with_offsets(dir, name, offsets, true));
    }
    let backup = read_if_valid(&dir.join(OLD_LOG_START_BACKUP))?;
    if backup.is_some() {
        tracing::warn!(
            log_dir = %dir.display(),
            "the log start offset checkpoint is missing or damaged; restoring it from its backup. Check the disk"
        );
    } else {
        check_no_log_start_is_lost(dir)?;
    }
    Ok(OffsetCheckpoint::with_offsets(
        dir,
        name,
        backup.unwrap_or_default(),
        false,
    ))
}

/// `None` if the file is missing, empty or damaged. Damage is reported.
fn read_if_valid(path: &Path) -> Result<Option<BTreeMap<TopicPartition, i64>>, StorageError> {
    let offsets = read_text(path).and_then(|text| match text.as_deref() {
        None | Some("") => Ok(None),
        Some(text) if text.ends_with('\n') => parse(path, text).map(Some),
        // It might parse, with a lower offset.
        Some(_) => Err(StorageError::corrupt(path, "the last line is incomplete")),
    });
    if let Err(error @ StorageError::Corrupt { .. }) = &offsets {
        tracing::warn!(%error, "going on without an offset checkpoint, because the checkpoint file is corrupt");
        return Ok(None);
    }
    offsets
}

fn check_no_log_start_is_lost(dir: &Path) -> Result<(), StorageError> {
    let failed = |error| StorageError::io("list", dir, error);
    for entry in fs::read_dir(dir).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        if let Some(DirName::Partition(partition)) = entry.file_name().to_str().map(parse_dir_name)
            && *partition.topic != *CLUSTER_METADATA_TOPIC
            && let Some(offset) = unrecorded_deletion(&entry.path())
        {
            let path = dir.join(LOG_START_OFFSET_CHECKPOINT);
            let reason = format!(
                "the file is missing or damaged, although {partition} starts at offset {offset} or {}, so records that \
                 DeleteRecords has deleted would be served again. Restore the file, or copy it from a broker that has \
                 the same partitions. Or run `printf '0\\n0\\n' > {}`: followers then take the log start from their \
                 leaders, and in the other partitions you have to delete those records again",
                offset.saturating_add(1),
                path.display()
            );
            return Err(StorageError::corrupt(path, reason));
        }
    }
    Ok(())
}

/// The offset at which the leader epochs of the log in `dir` begin, if its first batch lies before that and it has no
/// `.start` file. The epochs begin at the log start or at the last deleted record, so that batch has deleted records.
///
/// Files that cannot be read show nothing. Opening the log reports them.
pub(crate) fn unrecorded_deletion(dir: &Path) -> Option<i64> {
    let (_, offset) = *read_leader_epochs(dir).ok()?.entries.first()?;
    if offset == 0 {
        return None;
    }
    let files = fs::read_dir(dir).ok()?.flatten();
    let names = Vec::from_iter(files.filter_map(|file| file.file_name().into_string().ok()));
    if names.iter().any(|name| name.ends_with(START_SUFFIX)) {
        return None;
    }
    let bases = names
        .iter()
        .filter_map(|name| base_offset_of(name, LOG_SUFFIX));
    let segment = fs::open(dir.join(file_name(bases.min()?, LOG_SUFFIX))).ok()?;
    let mut header = [0; BATCH_HEADER_BYTES];
    fs::read_exact_at(&segment, &mut header, 0).ok()?;
    let first = BatchHeader::parse(&header).ok()?;
    (first.partition_leader_epoch >= 0 && first.base_offset < offset).then_some(offset)
}
