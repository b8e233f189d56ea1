//! What all share partitions of a broker have in common: the components that they call, their memory and their counts.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use highwater_config::{Budget, DynamicConfig};
use highwater_coordinator::share::{Persister, Tally};
use highwater_host::{clock, process_memory};
use highwater_peer::share::DeadLetterWriter;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;

use super::settings::Settings;
use super::stuck_letters::StuckLetterNotes;
use crate::part::RecordsPart;

pub(crate) struct Context {
    pub(crate) records: Arc<RecordsPart>,
    pub(super) config: Arc<DynamicConfig>,
    pub(super) persister: Arc<dyn Persister>,
    pub(super) dead_letters: DeadLetterWriter,
    pub(super) stuck_letters: StuckLetterNotes,
    /// The zero of the clock that acquisition locks are timed by.
    pub(super) began: Instant,
    pub(super) counts: Mutex<ShareStats>,
    /// `share.sessions.max.bytes`. The sessions may have half of it.
    pub(crate) max_bytes: usize,
    /// The memory of the windows of all share partitions.
    pub(super) window_bytes: AtomicUsize,
    /// Bounds the memory of records that are copied into dead letters; one permit is 1 KiB.
    copies: Semaphore,
}

/// The metrics of share groups on this broker: counters of records, and gauges of the current state.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct ShareStats {
    /// What has happened to records.
    pub records: Tally,
    /// Dead letters that their topics have committed.
    pub dead_letters_written: u64,
    /// Records that were archived without their dead letters.
    pub dead_letters_lost: u64,
    /// Records that wait for their dead letters now.
    pub dead_letters_waiting: u64,
    pub sessions: u64,
    /// Share partitions in memory.
    pub share_partitions: u64,
    /// The sizes of their windows.
    pub records_in_window: u64,
}

impl Context {
    pub(super) fn new(
        records: Arc<RecordsPart>,
        config: Arc<DynamicConfig>,
        persister: Arc<dyn Persister>,
        dead_letters: DeadLetterWriter,
    ) -> Self {
        let max_bytes = (config.static_config()).budget(Budget::SHARE_SESSIONS, process_memory());
        Self {
            max_bytes,
            window_bytes: AtomicUsize::default(),
            copies: Semaphore::new(copies_kib(max_bytes) as usize),
            records,
            config,
            persister,
            dead_letters,
            stuck_letters: StuckLetterNotes::default(),
            began: clock::now(),
            counts: Mutex::default(),
        }
    }

    /// The current settings of the group `group_id`: its own configuration over the broker's defaults.
    pub(crate) fn settings(&self, group_id: &str) -> Settings {
        let image = self.records.controller.publisher().peek();
        Settings::of_group(&self.config, &image, group_id)
    }

    /// The clock of the acquisition locks: monotonic milliseconds since this value was created.
    pub(super) fn now_ms(&self) -> i64 {
        i64::try_from((clock::now() - self.began).as_millis()).unwrap_or(i64::MAX)
    }

    /// Waits until `bytes` of records may be copied into dead letters, or for all of that memory if it is less. Each
    /// permit of the result is 1 KiB.
    pub(super) async fn reserve_copies(&self, bytes: usize) -> Option<SemaphorePermit<'_>> {
        let permits = kib(bytes).min(copies_kib(self.max_bytes));
        // The semaphore is never closed.
        self.copies.acquire_many(permits).await.ok()
    }
}

/// How many KiB of records may be in memory at once to be copied to dead-letter topics: half of the share groups'
/// memory budget `max_bytes`, and at most 16 GiB.
fn copies_kib(max_bytes: usize) -> u32 {
    kib(max_bytes / 2).min(1 << 24)
}

/// `bytes` in KiB, rounded up, and at most `u32::MAX`.
pub(super) fn kib(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(1024)).unwrap_or(u32::MAX)
}
