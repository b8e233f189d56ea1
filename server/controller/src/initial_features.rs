//! The feature levels that were chosen for a new cluster when its directory was formatted.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;

use highwater_host::fs;
use highwater_metadata::MetadataError;
use highwater_metadata::snapshot::write_durably;
use highwater_storage::StorageError;

/// Beside `meta.properties`; one `feature=level` a line.
const FILE_NAME: &str = "initial-features";

/// Levels by feature name. A feature that is not named starts at its highest level.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct InitialFeatures(pub BTreeMap<String, i16>);

impl InitialFeatures {
    /// Stores the levels, if there are any, in the data directory that holds the metadata log.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn write(&self, dir: &Path) -> Result<(), MetadataError> {
        if self.0.is_empty() {
            return Ok(());
        }
        let lines = self
            .0
            .iter()
            .map(|(name, level)| format!("{name}={level}\n"));
        write_durably(
            &dir.join(FILE_NAME),
            "tmp",
            String::from_iter(lines).as_bytes(),
        )
    }

    pub(crate) fn read(dir: &Path) -> Result<Self, MetadataError> {
        let path = dir.join(FILE_NAME);
        let bytes = match fs::read(&path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Self::default()),
            Err(error) => return Err(StorageError::io("read", &path, error).into()),
        };
        let parse = |line: &str| {
            line.split_once('=')
                .and_then(|(name, level)| Some((name.to_owned(), level.parse().ok()?)))
                .ok_or_else(|| MetadataError::Corrupt {
                    path: path.display().to_string(),
                    reason: format!("feature=level is expected in place of '{line}'"),
                })
        };
        let text = String::from_utf8_lossy(&bytes);
        text.lines().map(parse).collect::<Result<_, _>>().map(Self)
    }
}
