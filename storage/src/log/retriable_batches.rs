//! The batches whose headers compaction keeps because their producer may still retry them.
//!
//! A replica that restarts, or that copies the compacted log, recognises a retry only by the header in its log. Without
//! it the producer would get OUT_OF_ORDER_SEQUENCE_NUMBER for records that were stored, and might write them again.

use std::collections::HashMap;

use super::Log;
use super::compaction_types::CompactionError;
use super::throttle::Throttle;
use crate::producer_state::HistoryScan;
use crate::record_batch::{BATCH_HEADER_BYTES, BatchHeader};

/// For each known producer, the offset of the oldest of its last five batches.
pub(super) struct RetriableBatches(HashMap<i64, i64>);

impl RetriableBatches {
    /// Whether the batch may be retried. Compaction reaches only transactions that have ended, and those are not.
    pub(super) fn contains(&self, header: &BatchHeader) -> bool {
        let oldest = self.0.get(&header.producer_id);
        !header.is_transactional() && oldest.is_some_and(|oldest| header.base_offset >= *oldest)
    }
}

impl Log {
    /// The batches that may be retried now. Reads the log once if producers are known only from a snapshot, which has
    /// just their last batch.
    pub(super) fn retriable_batches(
        &self,
        throttle: &Throttle,
    ) -> Result<RetriableBatches, CompactionError> {
        let (mut oldest, mut scans) = (HashMap::new(), HashMap::new());
        for (id, entry) in self.writer.lock().producers.entries() {
            oldest.extend(entry.batches().first().map(|it| (id, it.first_offset())));
            if !entry.is_history_complete() {
                scans.extend(HistoryScan::new(id, entry).map(|scan| (id, scan)));
            }
        }
        let end_offset = scans.values().map(HistoryScan::before_offset).max();
        let segments = self.segments.load_full();
        let searched = segments.as_slice().iter();
        for segment in searched.take_while(|it| Some(it.base_offset()) < end_offset) {
            let mut paid = Ok(());
            segment.scan_readable_until(0, segment.size(), |header, _| {
                paid = throttle.pay(BATCH_HEADER_BYTES);
                if let Some(scan) = scans.get_mut(&header.producer_id) {
                    scan.observe(header);
                }
            })?;
            paid?;
        }
        for (id, mut scan) in scans {
            scan.end_segment();
            oldest.extend(scan.oldest_offset().map(|offset| (id, offset)));
            let producers = &mut self.writer.lock().producers;
            if producers
                .last_entry(id)
                .is_some_and(|it| scan.completes(it))
            {
                producers.complete_history(scan);
            }
        }
        Ok(RetriableBatches(oldest))
    }
}
