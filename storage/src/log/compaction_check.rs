//! What compaction checks before it removes anything, because no checksum covers it: the batches' base offsets, and the
//! transaction indexes.
//!
//! If an index lacked an abort, the aborted records would replace committed values of their keys. If it had a false
//! one, committed records would be dropped. So each transaction is compared with its marker, which may lie beyond the
//! part of the log that is compacted.

use std::collections::HashMap;

use super::aborts::AbortWindow;
use crate::producer_state::read_marker;
use crate::record_batch::{BatchHeader, verify_crc};

/// Follows the batches of a log in order.
pub(super) struct CompactionCheck {
    log_start_offset: i64,
    /// For each producer whose marker is still to come, the offset of the first batch that it will end, and
    /// that of the abort marker which the indexes give for this batch.
    open: HashMap<i64, (i64, Option<i64>)>,
    next_offset: i64,
    /// No offset is missing from here on.
    contiguous_from: i64,
}

impl CompactionCheck {
    /// A check that ignores transactions below `log_start_offset`.
    pub(super) fn new(log_start_offset: i64) -> Self {
        Self {
            log_start_offset,
            open: HashMap::new(),
            next_offset: 0,
            contiguous_from: 0,
        }
    }

    /// Whether a batch that will be compacted belongs to a transaction whose marker was not seen yet.
    pub(super) fn awaits_marker(&self) -> bool {
        !self.open.is_empty()
    }

    /// Checks the next batch. Unless it `is_compacted`, only its offsets and its marker matter. The error is the reason.
    pub(super) fn on_batch(
        &mut self,
        header: &BatchHeader,
        batch: &[u8],
        is_compacted: bool,
        aborts: &AbortWindow<'_>,
    ) -> Result<(), String> {
        let (offset, producer_id) = (header.base_offset, header.producer_id);
        if offset < self.next_offset {
            return Err(format!(
                "offset {offset} is out of order after offset {}",
                self.next_offset - 1
            ));
        }
        if offset > self.next_offset {
            self.contiguous_from = offset;
        }
        self.next_offset = header.next_offset();
        if !header.is_control() {
            let has_records = header.records_count > 0 && self.next_offset > self.log_start_offset;
            if is_compacted && header.is_transactional() && has_records {
                self.open
                    .entry(producer_id)
                    .or_insert_with(|| (offset, aborts.marker_of(producer_id, offset)));
            }
            return Ok(());
        }
        let Some((first_offset, listed_marker)) = self.open.remove(&producer_id) else {
            return Ok(());
        };
        verify_crc(batch).map_err(|error| error.to_string())?;
        let Some(marker) = read_marker(batch).map_err(|error| error.to_string())? else {
            return Ok(());
        };
        let agrees = if marker.is_commit {
            aborts.marker_of(producer_id, offset).is_none()
        } else {
            // In a gap there may have been an earlier marker.
            first_offset < self.contiguous_from || listed_marker >= Some(offset)
        };
        if agrees {
            return Ok(());
        }
        Err(format!(
            "the transaction index contradicts the marker at offset {offset}; to rebuild the index, stop the broker \
             and remove this partition's .index and .txnindex files"
        ))
    }
}
