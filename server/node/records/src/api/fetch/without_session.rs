//! What changes for fetches when this broker has no session with the controller.
//! [`highwater_replication::state::confirmation`] has the rule.

use std::time::Duration;

use highwater_replication::state::confirmation::MAX_FETCH_WAIT_MS;
use tokio::time::Instant;

use super::Fetch;
use super::evaluate::Evaluation;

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

    /// Tells the connection whether this fetch [was of use](highwater_network::Session::set_served). It was not if some
    /// of its leaders are cut off, and none of them has had records for it.
    pub(super) fn note_served(&self, evaluation: &Evaluation) {
        let has_records = evaluation.entries.iter().filter_map(|entry| {
            let is_cut_off = entry.partition.as_ref()?.check_not_cut_off().is_err();
            is_cut_off.then(|| {
                entry
                    .outcome
                    .as_ref()
                    .is_ok_and(|it| it.records_bytes() > 0)
            })
        });
        let has_session = !self.part.replicas.context().is_session_expired();
        (self.ctx.session).set_served(has_session || has_records.max() != Some(false));
    }
}
