//! Holes: offsets that are in no segment though segments lie before and behind them, as when a file was lost.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use super::listing::Listing;
use crate::errors::{ReadError, StorageError};
use crate::log_config::LogConfig;
use crate::log_dir::LogDir;
use crate::segment::Segment;
use crate::types::TopicPartition;

/// Fails unless the segments of a log that is not open reach `recovery_point` without a hole. Changes no file.
pub(crate) fn check_complete(
    log_dir: &LogDir,
    topic_partition: &TopicPartition,
    recovery_point: i64,
) -> Result<(), ReadError> {
    let dir: Arc<Path> = Arc::from(log_dir.path().join(topic_partition.to_string()));
    // For reading, the settings only size the maps.
    let config = LogConfig::default();
    let mut segments = Vec::new();
    for base_offset in Listing::of(&dir)?.logs {
        segments.push(Segment::open(&dir, base_offset, &config)?);
    }
    let end_offset = segments.last().map_or(Ok(0), Segment::next_offset)?;
    let start_offset = log_dir.log_start_offsets.get(topic_partition).unwrap_or(0);
    // A shutdown may have interrupted compaction beyond its checkpoint.
    let compacted_below = log_dir
        .cleaner_offsets
        .get(topic_partition)
        .map_or(0, |_| i64::MAX);
    let hole = find_holes(&segments, compacted_below).pop();
    let missing = hole.unwrap_or(end_offset..recovery_point.max(start_offset));
    if missing.is_empty() {
        return Ok(());
    }
    let reason = format!(
        "offsets {} to {} are missing",
        missing.start,
        missing.end - 1
    );
    Err(StorageError::corrupt(&dir, reason).into())
}

/// Tells of the offsets between `segments` that are gone. Up to `compacted_below` compaction may have taken them.
/// Returns whether there are any.
pub(super) fn report_holes(
    topic_partition: &TopicPartition,
    segments: &[Segment],
    compacted_below: i64,
) -> bool {
    let holes = find_holes(segments, compacted_below);
    for hole in &holes {
        tracing::warn!(
            %topic_partition, first_missing_offset = hole.start, next_offset = hole.end,
            "a hole between two segments: the records in it are gone, readers go on behind it"
        );
    }
    !holes.is_empty()
}

fn find_holes(segments: &[Segment], compacted_below: i64) -> Vec<Range<i64>> {
    let mut holes = Vec::new();
    for (segment, next) in segments.iter().zip(segments.iter().skip(1)) {
        if segment.base_offset() < compacted_below {
            continue;
        }
        match segment.next_offset() {
            Ok(end_offset) if end_offset < next.base_offset() => {
                holes.push(end_offset..next.base_offset());
            }
            Ok(_) => {}
            // Bad bytes are reported to whoever reads them.
            Err(error) => tracing::debug!(%error, "cannot tell where a segment ends"),
        }
        segment.close();
    }
    holes
}
