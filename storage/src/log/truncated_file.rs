//! The name of a file in which a truncation has [kept its batches](super::truncated).

use crate::segment::{LOG_SUFFIX, base_offset_of, file_name};

const SUFFIX: &str = ".truncated";

/// One `.truncated` file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TruncatedFile {
    pub(super) offset: i64,
    pub(super) time_ms: i64,
    pub(super) bytes: u64,
}

impl TruncatedFile {
    /// Parses the name of a `.truncated` file, and leaves `bytes` at 0. `None` for any other name.
    pub(super) fn parse(name: &str) -> Option<Self> {
        let (segment, time_ms) = name.strip_suffix(SUFFIX)?.rsplit_once('.')?;
        Some(Self {
            offset: base_offset_of(segment, LOG_SUFFIX)?,
            time_ms: time_ms.parse().ok()?,
            bytes: 0,
        })
    }

    /// The name of this file of truncated batches: `<offset>.log.<time in ms>.truncated`.
    pub(super) fn name(&self) -> String {
        let segment = file_name(self.offset, LOG_SUFFIX);
        format!("{segment}.{}{SUFFIX}", self.time_ms)
    }
}
