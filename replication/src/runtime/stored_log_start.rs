//! The log start offset that a follower reports in its fetches. DeleteRecords is acknowledged by these reports, so an
//! offset is reported only once it survives a power cut.
//!
//! Fetches and appends go on while a flush thread stores the offset. That takes two turns in the log directory's queue:
//! the first notes the offset, and the second writes the checkpoint. So the partitions of one DeleteRecords share a write.

use std::sync::Arc;
use std::time::Duration;

use highwater_host::task;
use highwater_storage::{Log, StorageError};
use parking_lot::Mutex;
use tokio::runtime::Handle;

use super::flush_queues::{FlushQueues, Flushable};
use super::offset_watch::OffsetWatch;

/// The pause after a failed write.
const RETRY_BACKOFF: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(super) struct StoredLogStart {
    log: Arc<Log>,
    /// Wakes the partition's fetcher.
    fetcher: Arc<OffsetWatch>,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    stored: i64,
    /// What counts as stored once the write that is under way has succeeded.
    storing: i64,
    next_turn: Option<Turn>,
    has_failed: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Turn {
    Note,
    Write,
}

impl StoredLogStart {
    /// For a `log` that has just been opened, whose start therefore comes from the disk.
    pub(super) fn new(log: Arc<Log>, fetcher: Arc<OffsetWatch>) -> Arc<Self> {
        let stored = log.log_start_offset();
        let state = Mutex::new(State {
            stored,
            storing: stored,
            next_turn: None,
            has_failed: false,
        });
        Arc::new(Self {
            log,
            fetcher,
            state,
        })
    }

    /// The log start offset that is on disk.
    pub(super) fn get(&self) -> i64 {
        self.state.lock().stored.min(self.log.log_start_offset())
    }

    /// Raises the log start offset in memory.
    pub(super) fn raise(&self, offset: i64) -> Result<(), StorageError> {
        {
            // A truncation may have lowered the log start, also on disk.
            let (mut state, start) = (self.state.lock(), self.log.log_start_offset());
            state.stored = state.stored.min(start);
            state.storing = state.storing.min(start);
        }
        self.log.follow_log_start_offset(offset)
    }

    /// Begins to store the log start offset if it has moved. The fetcher is woken afterwards.
    pub(super) fn store_soon(self: &Arc<Self>, queues: &Arc<FlushQueues>) {
        let (mut state, start) = (self.state.lock(), self.log.log_start_offset());
        if state.stored < start && state.next_turn.is_none() {
            (state.storing, state.next_turn) = (start, Some(Turn::Note));
            drop(state);
            queues.push(self.log.log_dir(), Arc::<Self>::downgrade(self));
        }
    }

    /// Ends an attempt. The fetcher begins another if one is needed.
    fn end(&self) {
        self.state.lock().next_turn = None;
        self.fetcher.wake_all();
    }

    fn on_error(self: Arc<Self>, error: &StorageError) {
        let is_first = !std::mem::replace(&mut self.state.lock().has_failed, true);
        if is_first && !matches!(error, StorageError::Closed(_)) {
            tracing::error!(
                topic_partition = %self.log.topic_partition(), %error,
                "cannot store the log start offset: DeleteRecords waits for this replica until a retry succeeds"
            );
        }
        if Handle::try_current().is_ok() {
            let this = Arc::downgrade(&self);
            task::spawn(async move {
                tokio::time::sleep(RETRY_BACKOFF).await;
                if let Some(this) = this.upgrade() {
                    this.end();
                }
            });
        }
    }
}

impl Flushable for StoredLogStart {
    fn take_flush_turn(self: Arc<Self>) -> bool {
        let is_noted = self.state.lock().next_turn.replace(Turn::Write) == Some(Turn::Write);
        // With an offset of 0, both calls leave the log start where it is.
        let done = {
            let _call = self.log.begin_call();
            if is_noted {
                self.log.increment_log_start_offset(0)
            } else {
                self.log.begin_incrementing_log_start_offset(0)
            }
        };
        match done {
            Ok(_) if !is_noted => return true,
            Ok(_) => {
                let mut state = self.state.lock();
                (state.stored, state.has_failed) = (state.storing, false);
                drop(state);
                self.end();
            }
            Err(error) => self.on_error(&error),
        }
        false
    }
}
