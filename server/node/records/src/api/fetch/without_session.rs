//! What changes for fetches when this broker has no session with the controller.
//! [`highwater_replication::state::confirmation`] has the rule.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use highwater_error_code::ErrorCode;
use highwater_host::clock;
use highwater_replication::state::confirmation::MAX_FETCH_WAIT_MS;
use tokio::time::Instant;

use super::Fetch;
use super::evaluate::{Evaluation, ReadFailure};
use crate::stranded;

impl Fetch {
    /// When the wait of a parked fetch ends. A follower that wants to wait for long is answered sooner once the session
    /// is about to expire, since only its next fetch confirms its leaders.
    pub(super) fn due_at(&self, parked_at: Instant) -> Instant {
        let session_end = self.part.replicas.context().session_end();
        let Some(session_end) = session_end.filter(|_| self.reader.follower.is_some()) else {
            return self.deadline;
        };
        let max_wait = Duration::from_millis(MAX_FETCH_WAIT_MS.unsigned_abs());
        let last_chance = session_end.checked_sub(max_wait).unwrap_or(session_end);
        self.deadline.min(last_chance.max(parked_at + max_wait))
    }

    /// Sends a consumer away from each leader that is cut off and has no more records for it. That happens only with the
    /// response, so that a consumer which finds no other leader does not spin.
    ///
    /// A response that follows such a refusal has none, because clients take the end of a partition only from an empty
    /// response without an error, and this may be the last broker that runs.
    ///
    /// Returns the throttle time with which the consumer [asks another broker](crate::stranded).
    pub(super) fn refuse_if_cut_off(&self, evaluation: &mut Evaluation) -> i32 {
        let was_sent_away = &self.ctx.session.fetches().was_sent_away;
        if self.reader.follower.is_some()
            || self.reader.is_debugging
            || !self.part.replicas.context().is_session_expired()
            || was_sent_away.swap(false, Relaxed)
        {
            return 0;
        }
        for entry in &mut evaluation.entries {
            if let (Some(partition), Ok(read)) = (&entry.partition, &entry.outcome)
                && read.diverging_epoch.is_none()
                && entry.fetch_offset >= partition.upper_bound(self.reader.isolation)
                && let Err(error) = partition.check_not_cut_off()
            {
                let name = partition.topic_partition();
                (self.part.refusals).on_partition_error(
                    &error,
                    name,
                    &self.reader,
                    clock::now_ms(),
                );
                entry.outcome = Err(ReadFailure {
                    error: error.error_code(),
                    ends_wait: true,
                });
                was_sent_away.store(true, Relaxed);
            }
        }
        if was_sent_away.load(Relaxed) && evaluation.bytes() == 0 {
            stranded::throttle_ms(&self.part.replicas)
        } else {
            0
        }
    }
}
