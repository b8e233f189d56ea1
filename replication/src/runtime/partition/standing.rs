//! Applies [the rule for a leader without a session](crate::state::confirmation). It never takes the role lock, since a
//! broker whose disk hangs has no session either.

use std::collections::BTreeMap;

use highwater_storage::{BrokerId, LeaderEpoch};

use super::role::{Partition, Role};
use super::view::PartitionView;
use crate::runtime::error::PartitionError;
use crate::state::confirmation::{Confirmations, Members, Standing};

/// What a leader has heard from its followers and told them. It is kept outside the role lock, so that neither the
/// leader's standing nor a response to a follower waits for an append.
#[derive(Debug, Default)]
pub(super) struct Evidence {
    /// As of the published view.
    members: Members,
    /// The epoch in which this replica leads, as of the published view.
    leader_epoch: Option<LeaderEpoch>,
    confirmations: Confirmations,
    /// The high watermark that each follower was last sent in this leadership; empty unless followers serve consumers.
    pub(super) sent_high_watermarks: BTreeMap<BrokerId, i64>,
}

impl Partition {
    /// Copies the ISR of `role`, which is about to be published.
    pub(super) fn note_members(&self, role: &Role) {
        let leader = role.replica.as_leader();
        let (members, leader_epoch) = (leader.map(Members::of), leader.map(|it| it.leader_epoch()));
        let mut evidence = self.evidence.lock();
        if std::mem::replace(&mut evidence.leader_epoch, leader_epoch) != leader_epoch {
            evidence.sent_high_watermarks.clear();
        }
        evidence.members = members.unwrap_or_default();
    }

    /// See [`Confirmations::on_fetch`].
    pub(super) fn note_follower(
        &self,
        follower: BrokerId,
        leader_epoch: LeaderEpoch,
        answered_ms: Option<i64>,
    ) {
        (self.evidence.lock().confirmations).on_fetch(follower, leader_epoch, answered_ms);
    }

    /// Nobody else can lead while the broker has its session, or if there is no other replica.
    fn standing(&self, view: &PartitionView) -> Standing {
        if !view.leads_followers() || !self.context.is_session_expired() {
            return Standing::Confirmed;
        }
        let mut evidence = self.evidence.lock();
        let Evidence {
            members,
            confirmations,
            ..
        } = &mut *evidence;
        for idle in &*self.idle_followers.lock() {
            confirmations.on_idle_fetch(idle.replica, idle.last_fetch().answered_ms);
        }
        let (patience_ms, now_ms) = (self.context.session_timeout_ms(), self.context.now_ms());
        confirmations.standing(view.leader_epoch, members, patience_ms, now_ms)
    }

    /// Fails with [`PartitionError::NotLeader`] if another replica may have been elected without this leader's knowing.
    pub(in crate::runtime) fn check_confirmed(
        &self,
        view: &PartitionView,
    ) -> Result<(), PartitionError> {
        match self.standing(view) {
            Standing::Confirmed => Ok(()),
            Standing::Unconfirmed | Standing::CutOff => Err(view.not_leader()),
        }
    }

    /// Checks that it is of use for a client to wait for this leader's next commit.
    ///
    /// # Errors
    /// [`PartitionError::NotLeader`] if this leader hears neither a controller nor the followers that it needs.
    pub fn check_not_cut_off(&self) -> Result<(), PartitionError> {
        let view = self.view.load();
        match self.standing(&view) {
            Standing::Confirmed | Standing::Unconfirmed => Ok(()),
            Standing::CutOff => Err(view.not_leader()),
        }
    }
}
