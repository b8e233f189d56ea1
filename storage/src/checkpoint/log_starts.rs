//! `log-start-offset-checkpoint` and its backup.
//!
//! This is the one checkpoint that a broker cannot do without: DeleteRecords can leave records in a log's first
//! segment, and only the checkpoint says that they are deleted. So each write also goes to a second file.
//!
//! | checkpoint | backup | the log starts are |
//! |---|---|---|
//! | valid | anything | those of the checkpoint, which Apache Kafka or an earlier release may have written last; but those of the backup where a log bears them out |
//! | missing, empty or damaged | valid | those of the backup |
//! | missing or empty, as both of those leave it until the first deletion | missing | the first segments' base offsets, unless a log shows a deletion |
//! | otherwise | | unknown, and the log directory does not open |

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use highwater_host::fs;

use super::file::read_text;
use super::leader_epochs::read_leader_epochs;
use super::offset_checkpoint::{LOG_START_OFFSET_CHECKPOINT, OffsetCheckpoint, parse};
use crate::errors::StorageError;
use crate::log_manager::names::{DirName, parse_dir_name};
use crate::record_batch::{BATCH_HEADER_BYTES, BatchHeader};
use crate::segment::{LOG_SUFFIX, base_offset_of, file_name};
use crate::types::{CLUSTER_METADATA_TOPIC, TopicPartition};

const BACKUP: &str = "log-start-offsets.backup";

/// What one of the two files holds.
#[derive(Debug, PartialEq, Eq)]
enum Contents {
    Valid(BTreeMap<TopicPartition, i64>),
    Missing,
    Empty,
    Damaged,
}

impl Contents {
    fn read(path: &Path) -> Result<Self, StorageError> {
        Ok(match read_text(path) {
            Ok(None) => Self::Missing,
            Ok(Some(text)) if text.is_empty() => Self::Empty,
            // A file that is cut within its last number would parse, with a lower offset.
            Ok(Some(text)) if !text.ends_with('\n') => Self::Damaged,
            Ok(Some(text)) => parse(path, &text).map_or(Self::Damaged, Self::Valid),
            Err(StorageError::Corrupt { .. }) => Self::Damaged,
            Err(error) => return Err(error),
        })
    }
}

/// Reads the log start offsets of the log directory `dir`. Changes no file.
///
/// # Errors
/// When a file cannot be read, or deleted records would be served because the offsets are lost.
pub(crate) fn open_log_starts(dir: &Path) -> Result<OffsetCheckpoint, StorageError> {
    let path = dir.join(LOG_START_OFFSET_CHECKPOINT);
    let (checkpoint, backup) = (Contents::read(&path)?, Contents::read(&dir.join(BACKUP))?);
    let are_both_valid = matches!(checkpoint, Contents::Valid(_)) && checkpoint == backup;
    let offsets = match (checkpoint, backup) {
        (Contents::Valid(offsets), Contents::Valid(backup)) => reconcile(dir, offsets, backup),
        (Contents::Valid(offsets), _) => offsets,
        (_, Contents::Valid(offsets)) => {
            tracing::warn!(
                file = %path.display(),
                "the log start offset checkpoint is missing or damaged; restoring it from its backup. Check the disk"
            );
            offsets
        }
        (Contents::Missing | Contents::Empty, Contents::Missing) => {
            for log in partition_dirs(dir)? {
                if let Some(offset) = deleted_below(&log) {
                    let cause = format!(
                        "the file is missing or empty, although {} starts at offset {offset} or {}",
                        log.display(),
                        offset.saturating_add(1)
                    );
                    return Err(refusal(&path, &cause));
                }
            }
            BTreeMap::new()
        }
        _ if partition_dirs(dir)?.is_empty() => {
            tracing::warn!(
                file = %path.display(),
                "going on without an offset checkpoint, because the checkpoint file is corrupt"
            );
            BTreeMap::new()
        }
        _ => {
            return Err(refusal(
                &path,
                "the file has no valid contents and no valid backup",
            ));
        }
    };
    Ok(OffsetCheckpoint::with_backup(
        dir,
        [LOG_START_OFFSET_CHECKPOINT, BACKUP],
        offsets,
        are_both_valid,
    ))
}

/// Corrects the `offsets` of a valid checkpoint by those of a valid `backup`. The backup may be from before a topic was
/// created anew, so its offset counts only if the log shows that those records are deleted.
fn reconcile(
    dir: &Path,
    mut offsets: BTreeMap<TopicPartition, i64>,
    backup: BTreeMap<TopicPartition, i64>,
) -> BTreeMap<TopicPartition, i64> {
    for (topic_partition, in_backup) in backup {
        let in_checkpoint = offsets.get(&topic_partition).copied();
        if in_checkpoint == Some(in_backup) {
            continue;
        }
        let is_borne_out = in_checkpoint < Some(in_backup)
            && deleted_below(&dir.join(topic_partition.to_string())).is_some_and(|offset| {
                in_checkpoint < Some(offset) && in_backup <= offset.saturating_add(1)
            });
        tracing::warn!(
            %topic_partition, ?in_checkpoint, in_backup,
            going_by = if is_borne_out { BACKUP } else { LOG_START_OFFSET_CHECKPOINT },
            "the log start offset checkpoint differs from its backup. Check the disk, unless the broker has crashed \
             or another release has run on this directory"
        );
        if is_borne_out {
            offsets.insert(topic_partition, in_backup);
        }
    }
    offsets
}

/// The error for log start offsets that are lost, with the ways to go on.
fn refusal(path: &Path, cause: &str) -> StorageError {
    let reason = format!(
        "{cause}, so records that DeleteRecords has deleted would be served again. Restore the file, or copy it from a \
         broker that has the same partitions. Or run `printf '0\\n0\\n' > {}`: followers then take the log start from \
         their leaders, and in the other partitions you have to delete those records again",
        path.display()
    );
    StorageError::corrupt(path, reason)
}

/// The directories of the partitions in `dir`, without that of the metadata log.
fn partition_dirs(dir: &Path) -> Result<Vec<PathBuf>, StorageError> {
    let failed = |error| StorageError::io("list", dir, error);
    let mut found = Vec::new();
    for entry in fs::read_dir(dir).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        if let Some(DirName::Partition(partition)) = entry.file_name().to_str().map(parse_dir_name)
            && *partition.topic != *CLUSTER_METADATA_TOPIC
        {
            found.push(entry.path());
        }
    }
    Ok(found)
}

/// The offset at which the leader epochs of the log in `dir` begin, if its first batch lies before that. The epochs
/// begin at the log start or at the last deleted record, so that batch has deleted records.
///
/// Files that cannot be read show nothing. Opening the log reports them.
fn deleted_below(dir: &Path) -> Option<i64> {
    let (_, offset) = *read_leader_epochs(dir).ok()?.first()?;
    if offset == 0 {
        return None;
    }
    let files = fs::read_dir(dir).ok()?.flatten();
    let bases = files.filter_map(|file| base_offset_of(file.file_name().to_str()?, LOG_SUFFIX));
    let segment = fs::open(dir.join(file_name(bases.min()?, LOG_SUFFIX))).ok()?;
    let mut header = [0; BATCH_HEADER_BYTES];
    fs::read_exact_at(&segment, &mut header, 0).ok()?;
    let first = BatchHeader::parse(&header).ok()?;
    (first.partition_leader_epoch >= 0 && first.base_offset < offset).then_some(offset)
}
