//! Turns changes of openraft's metrics into events for the controller's thread, and does the upkeep that they call for.

use std::sync::Arc;
use std::time::Duration;

use openraft::LogIdOptionExt as _;
use openraft::ServerState;
use tokio::time::sleep;

use super::copy_detector::CopyDetector;
use super::event::{QuorumEvent, Role};
use super::member::{Ids, Membership, StoredMembership, is_alone};
use super::node::Node;
use super::origin::mark_joined;
use super::state_machine::StateMachine;
use super::types::{Metrics, Raft, epoch_of, is_handing_over, is_membership_applied};
use crate::quorum_state;
use crate::raft_id::{node_id, node_ids};

/// The scrub can make a snapshot due while the metadata does not change.
const DAMAGE_POLL_INTERVAL: Duration = Duration::from_secs(30);

/// Follows openraft's metrics: reports each change of this node's [`Role`], keeps the roster and the copy marker
/// current, and triggers a snapshot when one is due. Ends with a [`QuorumEvent::Failed`] when Raft fails or shuts down.
pub(super) async fn watch_consensus(
    raft: Raft,
    node: Arc<Node>,
    state_machine: StateMachine,
    mut copy_detector: CopyDetector,
) {
    let mut metrics = raft.metrics();
    // Each entry keeps some 60 bytes of memory until a snapshot covers it. Together they get under 1 % of the node's.
    let max_entries = highwater_host::memory_limit().map_or(u64::MAX, |bytes| bytes / 8192);
    let (mut known, mut snapshot_asked_at) = (Role::default(), None);
    let (mut membership, mut committed) = (Arc::default(), Arc::default());
    let failure = loop {
        let now = metrics.borrow_and_update().clone();
        if now.membership_config != membership {
            membership = Arc::clone(&now.membership_config);
            on_membership(&node, &membership);
        }
        let has_caught_up = is_membership_applied(&now) && now.last_applied >= node.min_log_id();
        if membership != committed && has_caught_up {
            committed = Arc::clone(&membership);
            // Logged only after an admission in this run: a restarted node replays old memberships, which could pass
            // for the present one.
            if node.roster.set_committed(committed.membership()) && node.needed_admission {
                tracing::info!("this controller is a voter");
            }
        }
        // A sole controller does not sync every entry, so a marker could get ahead of its log. Nobody relies on its
        // votes.
        if !is_alone(membership.membership(), now.id) {
            copy_detector.advance(now.last_applied.map_or(0, |it| it.index));
        }
        node.lease.on_term(now.current_term);
        if let Err(failure) = &now.running_state {
            break failure.to_string();
        }
        let role = role(&node, &now);
        if (known.epoch, known.leader) != (role.epoch, role.leader) {
            write_quorum_state(&node, role);
        }
        if std::mem::replace(&mut known, role) != role {
            node.report(QuorumEvent::Role(role));
        }
        let progress = (now.last_applied, now.snapshot);
        let entries = (now.last_applied.next_index()).saturating_sub(now.snapshot.next_index());
        let max_bytes = if entries < max_entries {
            node.roster.settings.max_bytes_between_snapshots
        } else {
            1
        };
        if state_machine.is_snapshot_due(max_bytes)
            // A trigger wakes this loop again, so repeating it would spin while a snapshot waits for disk space.
            && snapshot_asked_at.replace(progress) != Some(progress)
            && let Err(error) = raft.trigger().snapshot().await
        {
            tracing::debug!(%error, "cannot take a snapshot because Raft has shut down");
        }
        // Wake up when the lease ends, so that the leader stops deciding at once. A sole voter's lease never ends.
        let lease = node.lease_left();
        tokio::select! {
            biased;
            changed = metrics.changed() => if changed.is_err() { break "Raft has shut down".to_owned() },
            () = sleep(DAMAGE_POLL_INTERVAL) => snapshot_asked_at = None,
            () = sleep(lease), if role.is_ready && lease <= node.lease.limit() => {}
        }
    };
    node.report(QuorumEvent::Failed(failure));
}

/// Handles a new membership in the log: logs a change of the nodes and updates the roster. Without a voter list, it
/// also records on disk that this node has joined other voters.
fn on_membership(node: &Node, stored: &StoredMembership) {
    let (roster, membership) = (&node.roster, stored.membership());
    let nodes = |of: &Membership| {
        let mut sets = Vec::from_iter(of.get_joint_config().iter().map(node_ids));
        sets.dedup();
        (sets, node_ids(&Ids::from_iter(of.learner_ids())))
    };
    if nodes(membership) != nodes(&roster.membership()) {
        let (voters, observers) = nodes(membership);
        tracing::info!(
            ?voters,
            ?observers,
            "the membership of the controller quorum has changed"
        );
    }
    roster.set_membership(membership.clone());
    if roster.settings.voters.is_empty()
        && stored.log_id().is_some_and(|log_id| log_id.index > 0)
        && membership.voter_ids().any(|id| id != roster.id())
        && let Err(error) = mark_joined(node.view.metadata_log().dir())
    {
        tracing::warn!(%error, "cannot record on disk that this node has joined a quorum");
    }
}

/// Writes the epoch and leader to Kafka's `quorum-state` file. Nothing depends on it, so a failure is only logged.
fn write_quorum_state(node: &Node, Role { epoch, leader, .. }: Role) {
    let dir = node.view.metadata_log().dir();
    if let Err(error) = quorum_state::write(dir, epoch, leader, &node.view.voter_ids()) {
        tracing::debug!(%error, "cannot write the quorum-state file");
    }
}

/// This node's role according to openraft's `metrics` and the lease.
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
