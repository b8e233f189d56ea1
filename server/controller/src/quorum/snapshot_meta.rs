//! What the consensus knows of the newest snapshot of the metadata: a small file beside it, since the snapshot itself
//! is Kafka's and has no place for it.

use std::io::ErrorKind;
use std::path::Path;

use highwater_host::fs;
use highwater_metadata::snapshot::write_durably;
use highwater_metadata::{MetadataError, SnapshotId};
use highwater_storage::StorageError;
use serde::{Deserialize, Serialize};

use super::member::{DetailsById, StoredMembership, details_of, restore_stored};
use super::types::LogId;

const FILE_NAME: &str = "quorum-snapshot";

/// Which entries the newest snapshot contains.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SnapshotMetaFile {
    /// Offset after the last record of the snapshot.
    pub(super) end_offset: i64,
    /// Epoch of that record.
    pub(super) epoch: i32,
    /// The last entry that the snapshot contains.
    pub(super) last_log_id: Option<LogId>,
    /// Who votes, as of that entry.
    pub(super) membership: StoredMembership,
}

/// The field of the file that earlier releases neither write nor read.
#[derive(Deserialize)]
struct Members {
    #[serde(default)]
    members: DetailsById,
}

impl SnapshotMetaFile {
    /// The snapshot that it is about.
    pub(super) fn snapshot_id(&self) -> SnapshotId {
        SnapshotId {
            end_offset: self.end_offset,
            epoch: self.epoch,
        }
    }

    /// Reads the file; `None` when there is none.
    pub(super) fn read(dir: &Path) -> Result<Option<Self>, MetadataError> {
        let path = dir.join(FILE_NAME);
        let text = match fs::read(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(StorageError::io("read", &path, error).into()),
        };
        let meta = serde_json::from_slice(&text).and_then(|mut meta: Self| {
            let Members { members } = serde_json::from_slice(&text)?;
            restore_stored(&mut meta.membership, members);
            Ok(meta)
        });
        meta.map(Some)
            .map_err(|error| MetadataError::corrupt(&path, error.to_string()))
    }

    /// Writes the file, whole or not at all.
    pub(super) fn write(&self, dir: &Path) -> Result<(), MetadataError> {
        let path = dir.join(FILE_NAME);
        let text = serde_json::to_value(self).and_then(|mut file| {
            file["members"] = serde_json::to_value(details_of(self.membership.membership()))?;
            serde_json::to_vec(&file)
        });
        let text = text.map_err(|error| MetadataError::corrupt(&path, error.to_string()))?;
        write_durably(&path, "tmp", &text)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::member::{Details, Member, Membership};
    use super::*;

    #[test]
    fn the_details_of_members_are_read_back() {
        let details = Details {
            address: ("one".to_owned(), 9093),
            directory_id: [1; 16],
            is_dynamic: true,
        };
        let nodes = BTreeMap::from([(1, Member(Some(details)))]);
        let meta = SnapshotMetaFile {
            end_offset: 5,
            epoch: 1,
            last_log_id: None,
            membership: StoredMembership::new(None, Membership::new(vec![[1, 2].into()], nodes)),
        };
        let dir = tempfile::tempdir().expect("a directory");
        meta.write(dir.path()).expect("written");
        assert_eq!(
            SnapshotMetaFile::read(dir.path()).expect("read"),
            Some(meta)
        );
    }
}
