//! Follows what the consensus says of itself, and tells the controller what changes for it.

use std::sync::Arc;

use openraft::ServerState;
use tokio::time::sleep;

use super::member::{Ids, Membership, StoredMembership, is_alone};
use super::node::Node;
use super::origin::mark_joined;
use super::place::Place;
use super::state_machine::StateMachine;
use super::types::{
    Metrics, Raft, epoch_of, is_handing_over, is_membership_applied, node_id, node_ids,
};
use super::{QuorumEvent, Role};

/// Runs until the consensus ends on this node.
pub(super) async fn watch_consensus(
    raft: Raft,
    node: Arc<Node>,
    state_machine: StateMachine,
    mut place: Place,
) {
    let mut metrics = raft.metrics();
    let (mut known, mut snapshot_asked_at) = (Role::default(), None);
    let (mut membership, mut committed) = (Arc::default(), Arc::default());
    let failure = loop {
        let now = metrics.borrow_and_update().clone();
        if now.membership_config != membership {
            membership = Arc::clone(&now.membership_config);
            on_membership(&node, &membership);
        }
        let has_caught_up = is_membership_applied(&now) && now.last_applied >= node.floor();
        if membership != committed && has_caught_up {
            committed = Arc::clone(&membership);
            // With an old seat, an old membership could pass for the present one.
            if node.roster.set_committed(committed.membership()) && node.is_new_seat {
                tracing::info!("this controller is a voter");
            }
        }
        // A node that is alone does not sync every entry, and nobody relies on its votes.
        if !is_alone(membership.membership(), now.id) {
            place.advance(now.last_applied.map_or(0, |it| it.index));
        }
        node.lease.on_term(now.current_term);
        if let Err(failure) = &now.running_state {
            break failure.to_string();
        }
        let role = role(&node, &now);
        if std::mem::replace(&mut known, role) != role {
            node.report(QuorumEvent::Role(role));
        }
        let progress = (now.last_applied, now.snapshot);
        if state_machine.is_snapshot_due(node.roster.settings.max_bytes_between_snapshots)
            // Asking wakes this loop again, so it would spin while a snapshot waits for space.
            && snapshot_asked_at.replace(progress) != Some(progress)
            && let Err(error) = raft.trigger().snapshot().await
        {
            tracing::debug!(%error, "no snapshot, the consensus has ended");
        }
        // A leader is to know at once when its lease ends. That of the only voter never does.
        let lease = node.lease_left();
        tokio::select! {
            biased;
            changed = metrics.changed() => if changed.is_err() { break "the consensus has ended".to_owned() },
            () = sleep(lease), if role.is_ready && lease <= node.lease.limit() => {}
        }
    };
    node.report(QuorumEvent::Failed(failure));
}

fn on_membership(node: &Node, stored: &StoredMembership) {
    let (roster, membership) = (&node.roster, stored.membership());
    let nodes = |of: &Membership| {
        let mut sets = Vec::from_iter(of.get_joint_config().iter().map(node_ids));
        sets.dedup();
        (sets, node_ids(&Ids::from_iter(of.learner_ids())))
    };
    if nodes(membership) != nodes(&roster.membership()) {
        let (voters, observers) = nodes(membership);
        tracing::info!(?voters, ?observers, "the controllers have changed");
    }
    roster.set_membership(membership.clone());
    if roster.settings.voters.is_empty()
        && stored.log_id().is_some_and(|log_id| log_id.index > 0)
        && membership.voter_ids().any(|id| id != roster.id())
        && let Err(error) = mark_joined(node.view.metadata_log().dir())
    {
        tracing::warn!(%error, "cannot note that this node has joined a quorum");
    }
}

fn role(node: &Node, metrics: &Metrics) -> Role {
    let leads = metrics.state == ServerState::Leader && !is_handing_over(metrics);
    let applied_term = metrics.last_applied.map(|applied| applied.leader_id.term);
    Role {
        epoch: epoch_of(metrics.current_term),
        leader: metrics.current_leader.map(node_id),
        is_ready: leads
            && applied_term == Some(metrics.current_term)
            && !node.lease_left().is_zero(),
    }
}
