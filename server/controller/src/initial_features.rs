//! The feature levels that were chosen for a new cluster when its directory was formatted.

use std::collections::BTreeMap;
use std::path::Path;

use crate::metadata::MetadataError;
use crate::text_file::{read_text, write_text};

/// Beside `meta.properties`; one `feature=level` a line.
const FILE_NAME: &str = "initial-features";

/// Levels by feature name. A feature that is not named starts at its highest level.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct InitialFeatures(pub BTreeMap<String, i16>);

impl InitialFeatures {
    /// Stores the feature levels that a new cluster is to start with, if any were chosen, in the data directory that
    /// holds the metadata log.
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
        write_text(&dir.join(FILE_NAME), &String::from_iter(lines))
    }

    /// Reads the feature levels for a new cluster that are stored in the data directory `dir`; empty if the file is
    /// missing.
    pub(crate) fn read(dir: &Path) -> Result<Self, MetadataError> {
        let parse = |line: &str| {
            line.split_once('=')
                .and_then(|(name, level)| Some((name.to_owned(), level.parse().ok()?)))
                .ok_or_else(|| format!("expected feature=level, but found '{line}'"))
        };
        let levels = read_text(&dir.join(FILE_NAME), |text| {
            text.lines().map(parse).collect()
        })?;
        Ok(Self(levels.unwrap_or_default()))
    }
}
