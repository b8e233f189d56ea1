//! Follows what the consensus says of itself, and tells the controller what changes for it.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use openraft::ServerState;

use super::lease::Lease;
use super::member::{Ids, Membership, StoredMembership, is_alone};
use super::origin::mark_joined;
use super::place::Place;
use super::roster::Roster;
use super::state_machine::StateMachine;
use super::types::{
    LogId, Metrics, Raft, epoch_of, is_handing_over, is_membership_applied, node_id, node_ids,
};
use super::{Events, QuorumEvent, Role};

/// Looks again after so long when nothing happens: the lease of a leader may have ended.
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(3600);

/// What is followed, and who is notified.
pub(super) struct Watcher {
    pub(super) raft: Raft,
    pub(super) state_machine: StateMachine,
    pub(super) lease: Arc<Lease>,
    pub(super) roster: Arc<Roster>,
    pub(super) metadata_dir: PathBuf,
    pub(super) events: Events,
    pub(super) max_bytes_between_snapshots: u64,
    pub(super) place: Place,
    /// [`Seat::floor`](super::seat::Seat::floor).
    pub(super) floor: Option<LogId>,
    /// Whether this run got the seat: only then an old membership cannot pass for the present one.
    pub(super) is_new_seat: bool,
}

impl Watcher {
    /// Runs until the consensus ends on this node.
    pub(super) async fn run(mut self) {
        let mut metrics = self.raft.metrics();
        let mut known = Role::default();
        let mut snapshot_asked_at = None;
        let (mut membership, mut committed) = (Arc::default(), Arc::default());
        loop {
            let now = metrics.borrow_and_update().clone();
            if now.membership_config != membership {
                membership = Arc::clone(&now.membership_config);
                self.on_membership(&membership);
            }
            let has_caught_up = is_membership_applied(&now) && now.last_applied >= self.floor;
            if membership != committed && has_caught_up {
                committed = Arc::clone(&membership);
                if self.roster.set_committed(committed.membership()) && self.is_new_seat {
                    tracing::info!("this controller is a voter");
                }
            }
            // A node that is alone does not sync every entry, and nobody relies on its votes.
            if !is_alone(membership.membership(), now.id) {
                self.place
                    .advance(now.last_applied.map_or(0, |it| it.index));
            }
            self.lease.on_term(now.current_term);
            let (role, is_leader) = (self.role(&now), now.state == ServerState::Leader);
            let progress = (now.last_applied, now.snapshot);
            if let Err(failure) = now.running_state {
                // Dropped when the controller itself has ended it.
                let _ = self.events.send(QuorumEvent::Failed(failure.to_string()));
                return;
            }
            if role != known && self.events.send(QuorumEvent::Role(role)).is_err() {
                return;
            }
            known = role;
            if self
                .state_machine
                .is_snapshot_due(self.max_bytes_between_snapshots)
                // Asking wakes this loop again, so it would spin while a snapshot waits for space.
                && snapshot_asked_at.replace(progress) != Some(progress)
                && let Err(error) = self.raft.trigger().snapshot().await
            {
                tracing::debug!(%error, "no snapshot, the consensus has ended");
            }
            let pause = match is_leader {
                // When it ends, the leader is to know at once.
                true if !self.lease.remaining().is_zero() => self.lease.remaining(),
                _ => MAX_POLL_INTERVAL,
            };
            let changed =
                tokio::time::timeout(pause.min(MAX_POLL_INTERVAL), metrics.changed()).await;
            if let Ok(Err(_)) = changed {
                let failed = QuorumEvent::Failed("the consensus has ended".to_owned());
                let _ = self.events.send(failed);
                return;
            }
        }
    }

    fn on_membership(&self, stored: &StoredMembership) {
        let (membership, before) = (stored.membership(), self.roster.membership());
        let voters = membership.get_joint_config();
        let nodes = |of: &Membership| {
            let mut sets = Vec::from_iter(of.get_joint_config().iter().map(node_ids));
            sets.dedup();
            (sets, node_ids(&Ids::from_iter(of.learner_ids())))
        };
        if nodes(membership) != nodes(&before) {
            let (voters, observers) = nodes(membership);
            tracing::info!(?voters, ?observers, "the controllers have changed");
        }
        self.lease.set_voters(self.roster.id(), voters.clone());
        self.roster.set_membership(membership.clone());
        if self.roster.settings.voters.is_empty()
            && stored.log_id().is_some_and(|log_id| log_id.index > 0)
            && membership.voter_ids().any(|id| id != self.roster.id())
            && let Err(error) = mark_joined(&self.metadata_dir)
        {
            tracing::warn!(%error, "cannot note that this node has joined a quorum");
        }
    }

    fn role(&self, metrics: &Metrics) -> Role {
        let leads = metrics.state == ServerState::Leader && !is_handing_over(metrics);
        let has_applied_all = metrics
            .last_applied
            .is_some_and(|applied| applied.leader_id.term == metrics.current_term);
        Role {
            epoch: epoch_of(metrics.current_term),
            leader: metrics.current_leader.map(node_id),
            is_ready: leads && has_applied_all && self.lease.is_valid(),
        }
    }
}
