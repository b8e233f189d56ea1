//! The quorum's part in `recover-metadata`: reading the old quorum log, and starting a new quorum from a rebuilt
//! snapshot.

use std::path::Path;

use highwater_host::clock::now_ms;
use openraft::CommittedLeaderId;

use super::log_file::LOG_FILE;
use super::log_store::{Durability, LogStore};
use super::member::{Membership, StoredMembership};
use super::snapshot_meta::SnapshotMetaFile;
use super::types::{LogId, records_of};
use crate::metadata::{MetadataError, MetadataReplica, SnapshotId, batches_from};

/// Appends to `replica` the records that only the quorum log in its directory has: that log is synced with every entry,
/// and the metadata log is not. The last entries may never have been committed, so `replica` must be a scratch copy.
pub fn replay_quorum_log(replica: &mut MetadataReplica) -> Result<(), MetadataError> {
    let store = LogStore::open(&replica.dir().join(LOG_FILE), Durability::WithRequests)?;
    for entry in store.entries(&.., u64::MAX)? {
        let image = replica.image();
        if let Some(records) = records_of(&entry)
            && records.epoch >= image.epoch()
            && let Some(missing) = batches_from(&records.batches, image.offset() + 1)?
        {
            replica.append(&missing, records.epoch, now_ms())?;
        }
    }
    Ok(())
}

/// The log id that a rebuilt snapshot of `epoch` claims to end with. Its index is above any of the former quorum, so a
/// controller that still has an old log installs the snapshot.
fn rebuilt_log_id(epoch: i32) -> LogId {
    let term = u64::from(epoch.unsigned_abs());
    LogId::new(CommittedLeaderId::new(term, 0), term << 32)
}

/// Marks the snapshot `id` in `dir`, which `recover-metadata` has rebuilt, as the start of a new quorum. It writes the
/// snapshot's description with no voters, and with a log index above any of the former quorum.
pub fn mark_rebuilt(dir: &Path, id: &SnapshotId) -> Result<(), MetadataError> {
    let meta = SnapshotMetaFile {
        end_offset: id.end_offset,
        epoch: id.epoch,
        last_log_id: Some(rebuilt_log_id(id.epoch)),
        membership: StoredMembership::default(),
    };
    meta.write(dir)
}

/// Whether `replica` holds a snapshot that `recover-metadata` has rebuilt, and no record after it. If the snapshot's
/// description is damaged, it has to be rebuilt again.
pub fn is_rebuilt(replica: &MetadataReplica) -> Result<bool, MetadataError> {
    match rebuilt_meta(replica) {
        Err(MetadataError::Corrupt { .. }) => Ok(false),
        meta => Ok(meta?.is_some()),
    }
}

/// The description of the snapshot of `replica`, if it is a rebuilt one and no record follows it.
fn rebuilt_meta(replica: &MetadataReplica) -> Result<Option<SnapshotMetaFile>, MetadataError> {
    Ok(SnapshotMetaFile::read(replica.dir())?.filter(|meta| {
        meta.last_log_id == Some(rebuilt_log_id(meta.epoch))
            && meta.end_offset == replica.image().offset() + 1
    }))
}

/// If `replica` holds only a rebuilt snapshot, stores `voters` as that snapshot's membership and returns true.
pub(super) fn adopt_rebuilt(
    replica: &MetadataReplica,
    voters: &Membership,
) -> Result<bool, MetadataError> {
    let Some(mut meta) = rebuilt_meta(replica)? else {
        return Ok(false);
    };
    meta.membership = StoredMembership::new(meta.last_log_id, voters.clone());
    meta.write(replica.dir())?;
    Ok(true)
}
