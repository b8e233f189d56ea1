//! Looks at a broker's memory every few seconds: warns before anybody is refused, and evicts idle producers early.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use highwater_host::memory::Growth;
use highwater_storage::Log;

use crate::node::Broker;

/// The default time for which librdkafka repeats a batch; Java's is shorter. So retries seldom need a look-up
/// on disk.
const IDLE_PRODUCER_MS: i64 = 300_000;

#[derive(Default)]
pub(super) struct MemoryWatch {
    /// The budgets that it has warned of, until they are half empty again.
    warned: BTreeSet<&'static str>,
    was_refusing_producers: bool,
    /// Walking the metadata takes the longer the more there is, and so is done the more rarely.
    count_metadata_at_ms: i64,
}

impl MemoryWatch {
    /// May wait for the disk.
    pub(super) fn look(&mut self, broker: &Broker, now_ms: i64) {
        let metadata = &broker.parts.cluster.metadata_budget;
        if now_ms >= self.count_metadata_at_ms {
            metadata.count(&broker.controller.image());
            self.count_metadata_at_ms = now_ms + (metadata.account.used() / 4096) as i64;
        }
        for usage in broker.state_usage() {
            let (budget, used_bytes, limit_bytes) =
                (usage.budget, usage.used, usage.limit.unwrap_or(0));
            if usage.is_high() && self.warned.insert(budget) {
                tracing::warn!(
                    budget,
                    used_bytes,
                    limit_bytes,
                    "a memory budget is almost full"
                );
            } else if used_bytes < limit_bytes / 2 {
                self.warned.remove(budget);
            }
        }
        self.forget_producers(broker, now_ms);
    }

    /// Tracks which producers are idle once there is no room for twice as many. When there is none for an eighth more,
    /// evicts those that have been idle for [`IDLE_PRODUCER_MS`].
    fn forget_producers(&mut self, broker: &Broker, now_ms: i64) {
        let memory = &broker.parts.records.producer_memory;
        let max_bytes = memory.account.bound.limit;
        if memory.is_short_after(8) {
            let idle_ms = if memory.is_short_after(1) {
                IDLE_PRODUCER_MS
            } else {
                i64::MAX
            };
            let forget = |log: &Arc<Log>| log.forget_idle_producers(now_ms, idle_ms);
            let producers: usize = broker.replicas.logs().logs().iter().map(forget).sum();
            if producers > 0 {
                tracing::info!(
                    producers,
                    max_bytes,
                    "evicted the state of idle producers early, because producer.state.max.bytes was reached or \
                     memory is low"
                );
            }
        }
        if memory.needs_room.swap(false, Relaxed) {
            let mut logs = broker.replicas.logs().logs();
            logs.sort_by_cached_key(|log| std::cmp::Reverse(log.producer_count()));
            let largest = logs
                .iter()
                .take_while(|_| memory.are_too_many(Growth::Minor));
            largest.for_each(|log| log.forget_older_producers());
        }
        let producers = memory.forgotten_at_work.swap(0, Relaxed);
        if producers > 0 {
            tracing::warn!(
                producers,
                "replication or recovery had no memory for all producers, so the state of the oldest producers was \
                 moved to disk, where it is looked up when they write again"
            );
        }
        let refusal = memory.admit().err();
        let was_refusing = std::mem::replace(&mut self.was_refusing_producers, refusal.is_some());
        if let Some(cause) = refusal.filter(|_| !was_refusing) {
            tracing::warn!(max_bytes, "Produce is refused for new producers: {cause}");
        }
    }
}
