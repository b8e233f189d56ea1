//! Times the syncs of a log directory for which somebody waits, and probes a disk that has none.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use highwater_host::clock::{self, Instant};
use highwater_host::fs;
use highwater_types::disk::{NOTICEABLE_SYNC, SyncTime, SyncWatch};

use super::{LogDir, SyncHistogram};
use crate::errors::StorageError;

const PROBE_FILE: &str = ".probe";
/// One page, like the smallest round of the journal.
const PROBE_BYTES: usize = 4096;

#[derive(Debug, Default)]
pub(super) struct Syncs {
    watch: SyncWatch,
    histogram: SyncHistogram,
    /// When each running sync began, the oldest first.
    running: Vec<Instant>,
    has_remarked: bool,
}

impl LogDir {
    /// Runs `sync` and notes its time.
    pub(crate) fn time_sync<R>(&self, sync: impl FnOnce() -> R) -> R {
        let began = clock::now();
        self.syncs.lock().running.push(began);
        let result = sync();
        self.on_sync_ended(began);
        result
    }

    fn on_sync_ended(&self, began: Instant) {
        let time = began.elapsed();
        let mut syncs = self.syncs.lock();
        if let Some(index) = syncs.running.iter().position(|it| *it == began) {
            syncs.running.remove(index);
        }
        syncs.watch.on_sync(time);
        syncs.histogram.add(time);
    }

    pub(crate) fn sync_histogram(&self) -> SyncHistogram {
        self.syncs.lock().histogram
    }

    /// See [`SyncWatch::on_backlog`].
    pub(crate) fn note_backlog(&self, bytes: u64) {
        self.syncs.lock().watch.on_backlog(bytes);
    }

    pub(crate) fn sync_time(&self) -> SyncTime {
        self.syncs.lock().watch.time()
    }

    /// See [`SyncWatch::latest`].
    pub(crate) fn latest_sync_time(&self) -> Duration {
        self.syncs.lock().watch.latest()
    }

    /// The periodic look at the syncs. Returns whether a [probe](Self::probe) is due, which it is also if that
    /// `is_asked` for. Does not touch the disk.
    pub(crate) fn look_at_syncs(&self, is_asked: bool) -> bool {
        let mut syncs = self.syncs.lock();
        let (before, running) = (syncs.watch.time(), syncs.running.first().copied());
        syncs.watch.on_look(running.map(|began| began.elapsed()));
        let now = syncs.watch.time();
        let is_due = running.is_none() && (is_asked || syncs.watch.wants_probe());
        let remarks = now.typical > NOTICEABLE_SYNC
            && !syncs.watch.wants_probe()
            && !std::mem::replace(&mut syncs.has_remarked, true);
        self.is_slow.store(now.is_slow(), Relaxed);
        drop(syncs);
        let (log_dir, sync_ms) = (self.path.display(), now.typical.as_millis());
        match (before.is_slow(), now.is_slow()) {
            (false, true) => tracing::warn!(
                %log_dir, sync_ms,
                "this disk is slow: its syncs take at least this long. Its replicas leave the in-sync replicas where \
                 far faster ones can do without them; elsewhere each write with acks=all waits for it"
            ),
            (true, false) => tracing::info!(%log_dir, sync_ms, "this disk is fast again"),
            _ if remarks => tracing::info!(
                %log_dir, sync_ms,
                "each write with acks=all waits this long for a sync of this disk"
            ),
            _ => {}
        }
        is_due
    }

    /// Writes and syncs one page, for its time.
    pub(crate) fn probe(&self) {
        let probe = || {
            self.check_not_gone()?;
            let path = self.path.join(PROBE_FILE);
            // ZFS and btrfs skip the sync of a file that has no name.
            let written = fs::create(&path).and_then(|file| fs::occupy(&file, PROBE_BYTES));
            (written.and(fs::remove_file(&path)))
                .map_err(|error| StorageError::io("write", &path, error))
        };
        // Appends report a disk that is full or broken.
        if let Err(error) = self.time_sync(probe) {
            tracing::debug!(%error, "cannot probe the disk");
        }
    }
}
