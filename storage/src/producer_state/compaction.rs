//! What compaction must know about the producers of a log.

use super::manager::ProducerStateManager;
use crate::record_batch::DecompressLimits;
use crate::record_batch::compaction::{CompactionRules, LastProducerRecord};

impl CompactionRules {
    /// The rules for one pass of compaction at `now_ms`. They record the epoch and last offset of each of `producers`,
    /// since a known producer's last batch must stay in the log.
    pub fn new(
        now_ms: i64,
        delete_retention_ms: i64,
        limits: DecompressLimits,
        producers: &ProducerStateManager,
    ) -> Self {
        let producers = producers
            .entries()
            .map(|(producer_id, entry)| {
                let last = LastProducerRecord {
                    producer_epoch: entry.producer_epoch,
                    last_data_offset: entry.last_data_offset(),
                };
                (producer_id, last)
            })
            .collect();
        Self {
            now_ms,
            delete_retention_ms,
            limits,
            producers,
        }
    }
}
