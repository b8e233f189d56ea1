//! Stops the start of a sole controller whose metadata has lost records for good.
//!
//! Opening the metadata log truncates it at a damaged batch, and the quorum log then supplies the rest again. It cannot
//! supply what is older than itself, such as the records of Apache Kafka, or what a lost snapshot had. A controller
//! with peers gets those from them. A sole one would run with an earlier state: without the latest ACLs, and with the
//! default retention for topics that had their own.

use highwater_host::fs;
use highwater_storage::StorageError;

use super::log_store::LogStore;
use super::snapshot_meta::SnapshotMetaFile;
use super::types::records_of;
use crate::metadata::{MetadataError, MetadataReplica};

/// Fails if the metadata ends before its newest `snapshot`, or before the records that `store` would append next.
pub(super) fn refuse_missing_records(
    store: &LogStore,
    replica: &MetadataReplica,
    snapshot: Option<&SnapshotMetaFile>,
) -> Result<(), MetadataError> {
    let end_offset = replica.image().offset() + 1;
    let next = store.first_entry_beyond(end_offset)?;
    let in_log = next.as_ref().and_then(records_of).map(|it| it.base_offset);
    match in_log.max(snapshot.map(|meta| meta.end_offset)) {
        Some(needed) if needed > end_offset => Err(MetadataError::corrupt(
            replica.dir(),
            format!(
                "the metadata records from offset {end_offset} to {} are lost or damaged, and with them maybe topics, \
                 settings and ACLs. Restore this folder from a backup. To continue without them and all later \
                 changes, run `highwater recover-metadata` and start with log.retention.ms=-1 until the topics' \
                 settings are checked",
                needed - 1
            ),
        )),
        _ => Ok(()),
    }
}

/// For metadata without a quorum log: fails if a part of the metadata log was set aside as damaged.
pub(super) fn refuse_damaged_log(replica: &MetadataReplica) -> Result<(), MetadataError> {
    let failed = |error| StorageError::io("list", replica.dir(), error);
    for entry in fs::read_dir(replica.dir()).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        let name = entry.file_name();
        let name = name.to_string_lossy();
        if name.contains(".log.") && name.ends_with(".damaged") {
            let reason = format!(
                "this part of the metadata log cannot be read, so topics, settings and ACLs from offset {} on may be \
                 missing. Restore the folder from a backup. To continue without them, move this file away and start \
                 with log.retention.ms=-1 until the topics' settings are checked",
                replica.image().offset() + 1
            );
            return Err(MetadataError::corrupt(entry.path(), reason));
        }
    }
    Ok(())
}
