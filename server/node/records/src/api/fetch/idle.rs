//! How a fetch skips the idle partitions of its session. `fetch_session/idle.rs` has the design.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use tokio::sync::Notify;

use super::Fetch;
use super::evaluate::{Evaluation, Reader};
use crate::fetch_session::cache::SharedSession;
use crate::fetch_session::session::FetchSession;
use crate::fetch_session::{Conditions, FetchContext};

/// Tells a session when its parked fetch stops waiting, also if that is because its connection has ended.
pub(super) struct SessionWait<'a> {
    session: SharedSession,
    notify: &'a Arc<Notify>,
}

impl<'a> SessionWait<'a> {
    /// `None` for a fetch that is not incremental.
    pub(super) fn of(context: &FetchContext, notify: &'a Arc<Notify>) -> Option<Self> {
        let FetchContext::Incremental { session, .. } = context else {
            return None;
        };
        let session = Arc::clone(session);
        Some(Self { session, notify })
    }
}

impl Drop for SessionWait<'_> {
    fn drop(&mut self) {
        self.session.lock().on_wait_ended(self.notify);
    }
}

impl Fetch {
    /// Tells the session of an incremental fetch that this fetch has begun. If its [`Conditions`] have changed
    /// since the last one, idle partitions may give other answers, so all become targets again.
    pub(super) fn enter_session(&mut self, context: &mut FetchContext) {
        let FetchContext::Incremental {
            session, targets, ..
        } = context
        else {
            return;
        };
        let Reader {
            follower,
            answered_ms,
            reports_blocked: _,
            isolation,
            leader_only,
            is_debugging,
            is_observed: _,
            rack,
        } = &self.reader;
        let client = (self.ctx.session.principal(), self.ctx.peer.ip());
        let reader = (
            follower,
            *isolation as u8,
            leader_only,
            is_debugging,
            rack,
            client,
        );
        let conditions = Conditions {
            reader: BuildHasherDefault::<DefaultHasher>::new().hash_one(reader),
            acls: self.part.authorizer.acls(),
            may_be_cut_off: follower.is_none() && self.part.replicas.context().is_session_expired(),
        };
        let mut session = session.lock();
        if session.on_fetch(
            conditions,
            self.part.replicas.context().now_ms(),
            *answered_ms,
        ) {
            *targets = session.targets();
        }
        self.has_idle = session.has_idle();
    }

    /// Adds the idle partitions that have changed to the targets, and has further changes wake `notify`. Returns false
    /// if a later request has taken the session over.
    pub(super) fn add_changed(&mut self, context: &mut FetchContext, notify: &Arc<Notify>) -> bool {
        let FetchContext::Incremental {
            session, targets, ..
        } = context
        else {
            return true;
        };
        let mut session = session.lock();
        if session.next_epoch != self.next_epoch {
            return false;
        }
        if session.wake_changed(Some(notify)) {
            (*targets, self.has_idle) = (session.targets(), session.has_idle());
            drop(session);
            self.authorize(context);
        }
        true
    }

    /// Tells the fetch session which partitions the response leaves out for having nothing new. The session watches
    /// them for changes, and later fetches may then skip reading them. `is_sent` has a flag for each entry of
    /// `evaluation`. Does nothing if a later request has taken the session over.
    pub(super) fn leave_session(
        &self,
        session: &mut FetchSession,
        evaluation: &Evaluation,
        is_sent: &[bool],
    ) {
        // A later request may have changed the targets since they were evaluated.
        if session.next_epoch != self.next_epoch {
            return;
        }
        let follower = self.reader.follower.map(|(replica, _)| replica);
        for (entry, is_sent) in evaluation.entries.iter().zip(is_sent) {
            if !is_sent && let (Some(partition), Ok(read)) = (&entry.partition, &entry.outcome) {
                session.on_left_out(&entry.key, partition, follower, |fetch_offset| {
                    partition.is_idle_for(fetch_offset, self.reader.isolation, follower, read)
                });
            }
        }
    }
}
