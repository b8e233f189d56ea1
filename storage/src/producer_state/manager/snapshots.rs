//! Takes the producers of a partition from a snapshot, and makes one of them.

use super::ProducerStateManager;
use crate::producer_state::snapshot::{ProducerSnapshot, SnapshotEntry};

impl ProducerStateManager {
    /// Forgets all producers and transactions, and continues as if the batches below `offset` were applied.
    pub fn clear(&mut self, offset: i64) {
        self.producers.clear();
        self.evicted.clear();
        self.thinned_len = 0;
        self.ongoing_txns.clear();
        self.unreplicated_txns.clear();
        self.verifications.clear();
        self.map_end_offset = offset;
        self.last_snapshot_offset = offset;
        self.watched_since = None;
        self.count();
    }

    /// Replaces everything by a snapshot that was taken at `offset`. The batches from there on are to be
    /// [applied](Self::apply) next.
    pub fn load(&mut self, snapshot: &ProducerSnapshot, offset: i64, now_ms: i64) {
        self.clear(offset);
        self.restore(&snapshot.entries, now_ms);
    }

    /// Adds the producers of some `entries` of a snapshot.
    pub(crate) fn restore(&mut self, entries: &[SnapshotEntry], now_ms: i64) {
        for restored in entries {
            let entry = restored.to_entry();
            if let Some(first_offset) = entry.current_txn_first_offset {
                self.ongoing_txns.insert(first_offset, restored.producer_id);
            }
            self.producers.insert(restored.producer_id, entry);
            self.count();
            self.thin_out(now_ms);
        }
    }

    /// The state as a snapshot at `ProducerStateManager::map_end_offset`, by producer id.
    pub fn snapshot(&self) -> ProducerSnapshot {
        let all = self.producers.iter().chain(&self.evicted.waiting);
        let mut entries = Vec::from_iter(all.map(|(id, entry)| SnapshotEntry::of(*id, entry)));
        entries.sort_unstable_by_key(|entry| entry.producer_id);
        ProducerSnapshot { entries }
    }

    /// Whether batches have been applied since the latest snapshot.
    pub fn is_snapshot_due(&self) -> bool {
        self.map_end_offset > self.last_snapshot_offset
    }

    /// Takes note that a snapshot at the end is on disk.
    pub(crate) fn on_snapshot_taken(&mut self) {
        self.last_snapshot_offset = self.map_end_offset;
    }
}
