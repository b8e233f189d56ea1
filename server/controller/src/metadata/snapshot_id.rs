//! The identity of a snapshot, and the name of its file.

use std::path::{Path, PathBuf};

const EXTENSION: &str = "checkpoint";

/// A snapshot file by what its name says.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SnapshotId {
    /// Offset after the last record that the snapshot contains.
    pub end_offset: i64,
    /// Epoch of that record.
    pub epoch: i32,
}

impl SnapshotId {
    pub fn path(&self, dir: &Path) -> PathBuf {
        dir.join(format!(
            "{:020}-{:010}.{EXTENSION}",
            self.end_offset, self.epoch
        ))
    }

    /// What the name of a snapshot's file says; `None` for other names.
    pub fn parse(file_name: &str) -> Option<Self> {
        let (end_offset, epoch) = file_name.strip_suffix(".checkpoint")?.split_once('-')?;
        let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        if end_offset.len() != 20
            || epoch.len() != 10
            || !is_number(end_offset)
            || !is_number(epoch)
        {
            return None;
        }
        Some(Self {
            end_offset: end_offset.parse().ok()?,
            epoch: epoch.parse().ok()?,
        })
    }
}
