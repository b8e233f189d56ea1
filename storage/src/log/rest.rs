//! Logs at rest, which the flush sweep and the periodic checkpoints pass over.
//!
//! A log comes to rest when a sweep finds that later ones would have nothing to do, and whatever gives them work ends the
//! rest. The retention check ends it for all logs, so a file that is opened in any other way is closed after that.

use std::sync::atomic::Ordering::{Acquire, Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicI64};

use super::Log;

/// No log has this offset.
const UNKNOWN: i64 = -1;

/// All that the periodic work reads of a log at rest, besides its offsets.
#[derive(Debug, Default)]
pub(super) struct Rest {
    is_at_rest: AtomicBool,
    /// The offsets that the checkpoints were last given during this rest. They can move without ending it.
    checkpointed: [AtomicI64; 3],
}

impl Log {
    /// Ends the log's rest. To be called after what gives a sweep work, or under the writer or the rewriting lock.
    #[inline]
    pub(crate) fn note_use(&self) {
        // Read first: all readers of the log share this.
        if self.is_at_rest() {
            self.rest.is_at_rest.store(false, SeqCst);
        }
    }

    #[inline]
    pub(crate) fn is_at_rest(&self) -> bool {
        self.rest.is_at_rest.load(SeqCst)
    }

    /// To be called after a sweep that has succeeded.
    pub(crate) fn rest_if_idle(&self) {
        for offset in &self.rest.checkpointed {
            offset.store(UNKNOWN, SeqCst);
        }
        // Before the look, so that a use is either seen by it or ends the rest.
        self.rest.is_at_rest.store(true, SeqCst);
        if !self.is_idle() {
            self.note_use();
        }
    }

    fn is_idle(&self) -> bool {
        let has_flush_ms = self.config.load().flush_ms != i64::MAX;
        let has_none_waiting = (self.writer.try_lock())
            .is_some_and(|writer| !has_flush_ms || writer.unflushed_since_ms.is_none());
        let appended = self.appended_bytes.load(Relaxed);
        let has_no_pace = (self.rewriting.try_lock())
            .is_some_and(|rewrites| rewrites.pace.recent_bytes(appended) == 0);
        let segments = self.segments.load();
        has_none_waiting
            && has_no_pace
            && !self.is_flush_owed()
            && !self.owes_epochs.load(Acquire)
            && self.recovery_point() >= self.offset_always_due()
            && segments.as_slice().iter().all(|it| it.needs_no_sweep())
    }

    /// Whether the checkpoints may lack an offset of this log. If so, the caller has to give them the current ones.
    pub(crate) fn take_checkpoint_due(&self) -> bool {
        let offsets = [
            self.recovery_point(),
            self.high_watermark(),
            self.log_start_offset(),
        ];
        let mut is_due = !self.is_at_rest();
        for (checkpointed, offset) in self.rest.checkpointed.iter().zip(offsets) {
            if checkpointed.load(SeqCst) != offset {
                checkpointed.store(offset, SeqCst);
                is_due = true;
            }
        }
        is_due
    }
}
