//! The file `quorum-snapshot`, with Raft's description of the newest metadata snapshot. The snapshot itself is in
//! Kafka's format, which has no place for a log id or a membership.

use std::path::Path;

use highwater_storage::{check_seal, seal};
use openraft::SnapshotMeta;
use serde::{Deserialize, Serialize};

use super::log_file::DAMAGED_VOTER_HINT;
use super::log_record::AppliedState;
use super::member::{DetailsById, Member, StoredMembership, details_of, restore_stored};
use super::types::LogId;
use crate::metadata::snapshot::write_durably;
use crate::metadata::{MetadataError, SnapshotId};
use crate::text_file::read_text;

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

impl SnapshotMetaFile {
    /// Kafka's id of the snapshot that this file describes.
    pub(super) fn snapshot_id(&self) -> SnapshotId {
        SnapshotId {
            end_offset: self.end_offset,
            epoch: self.epoch,
        }
    }

    /// The state machine as of this snapshot.
    pub(super) fn applied(&self) -> AppliedState {
        AppliedState {
            last_applied: self.last_log_id,
            membership: self.membership.clone(),
        }
    }

    /// openraft's form of this description, which is sent to followers. Its id is `<end offset>-<epoch>-<last index>`.
    pub(super) fn for_consensus(&self) -> SnapshotMeta<u64, Member> {
        let index = self.last_log_id.map_or(0, |log_id| log_id.index);
        SnapshotMeta {
            last_log_id: self.last_log_id,
            last_membership: self.membership.clone(),
            snapshot_id: format!("{}-{}-{index}", self.end_offset, self.epoch),
        }
    }

    /// The inverse of [`Self::for_consensus`]; `None` if the snapshot id does not parse.
    pub(super) fn received(meta: &SnapshotMeta<u64, Member>) -> Option<Self> {
        let mut parts = meta.snapshot_id.split('-');
        Some(Self {
            end_offset: parts.next()?.parse().ok()?,
            epoch: parts.next()?.parse().ok()?,
            last_log_id: meta.last_log_id,
            membership: meta.last_membership.clone(),
        })
    }

    /// Reads the file; `None` when there is none. Fails if it is damaged: with a wrong log id, this node could win an
    /// election without the committed entries.
    pub(super) fn read(dir: &Path) -> Result<Option<Self>, MetadataError> {
        let path = dir.join(FILE_NAME);
        read_text(&path, |text| {
            let checked = check_seal(&path, text).map_err(|_| "the checksum does not match".into());
            let meta = checked.and_then(|_| Self::parse(text).map_err(|error| error.to_string()));
            meta.map_err(|reason| format!("the file is damaged: {reason}. {DAMAGED_VOTER_HINT}"))
        })
    }

    /// Writes the file again if it has no checksum, since the next snapshot may be far off. A failure is only logged, so
    /// that a node starts on a full disk.
    pub(super) fn add_checksum(&self, dir: &Path) {
        let path = dir.join(FILE_NAME);
        let is_sealed = |text: &str| check_seal(&path, text).map_err(|error| error.to_string());
        let added = read_text(&path, is_sealed).and_then(|is_sealed| match is_sealed {
            Some(false) => self.write(dir),
            _ => Ok(()),
        });
        if let Err(error) = added {
            tracing::warn!(%error, "cannot add a checksum; trying again at the next start");
        }
    }

    fn parse(text: &str) -> serde_json::Result<Self> {
        let file: serde_json::Value = serde_json::from_str(text)?;
        let mut meta = Self::deserialize(&file)?;
        // Earlier releases neither write nor read this field.
        let members = Option::<DetailsById>::deserialize(&file["members"])?;
        restore_stored(&mut meta.membership, members.unwrap_or_default());
        Ok(meta)
    }

    /// Writes the file with a checksum, whole or not at all.
    pub(super) fn write(&self, dir: &Path) -> Result<(), MetadataError> {
        let path = dir.join(FILE_NAME);
        let text = serde_json::to_value(self).and_then(|mut file| {
            file["members"] = serde_json::to_value(details_of(self.membership.membership()))?;
            Ok(file.to_string())
        });
        let text = text.map_err(|error| MetadataError::corrupt(&path, error.to_string()))?;
        write_durably(&path, "tmp", &seal(&text))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::member::{Details, Member, Membership};
    use super::*;

    #[test]
    fn the_details_of_members_are_read_back_and_no_flipped_bit_is_believed() {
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
            Some(meta.clone())
        );
        let path = dir.path().join(FILE_NAME);
        let sound = std::fs::read(&path).expect("read");
        std::fs::write(&path, sound.trim_ascii_end()).expect("written without its checksum");
        let unchecked = SnapshotMetaFile::read(dir.path()).expect("read");
        unchecked.expect("there").add_checksum(dir.path());
        assert_eq!(std::fs::read(&path).expect("read"), sound);
        for bit in 0..8 * sound.len() {
            let mut damaged = sound.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            std::fs::write(&path, damaged).expect("written");
            match SnapshotMetaFile::read(dir.path()) {
                Ok(found) => assert_eq!(found.as_ref(), Some(&meta), "bit {bit}"),
                Err(error) => assert!(error.to_string().ends_with(DAMAGED_VOTER_HINT)),
            }
        }
    }
}
