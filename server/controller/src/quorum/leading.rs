//! What the leader does by itself: it sends signs of life, and steps down when it should not lead.

use highwater_replication::log_at;
use openraft::ServerState;
use openraft::raft::VoteRequest;
use tokio::time::sleep;
use tracing::Level;

use super::election::Electorate;
use super::member::{Ids, is_alone, is_majority};
use super::types::{Metrics, Raft, Vote, is_handing_over};

/// Signs of life of a leader while one of them counts: some may be late or lost. A leader steps down when as many in a
/// row have not brought its lease back.
const HEARTBEATS_IN_LEASE: u32 = 4;

/// Runs until the consensus ends on this node.
pub(super) async fn lead(raft: Raft, electorate: Electorate) {
    let mut metrics = raft.metrics();
    let (mut term, mut unanswered, mut had_room) = (0, 0, true);
    loop {
        let leads = metrics.wait_for(|now| {
            now.state == ServerState::Leader
                && !is_alone(now.membership_config.membership(), now.id)
        });
        let has_ended = leads.await.is_err() || raft.trigger().heartbeat().await.is_err();
        if has_ended {
            return;
        }
        sleep(electorate.leader_lease / HEARTBEATS_IN_LEASE).await;
        let now = metrics.borrow().clone();
        let is_new_term = std::mem::replace(&mut term, now.current_term) != term;
        unanswered = match is_new_term || electorate.lease.is_valid() {
            true => 0,
            false => unanswered + 1,
        };
        // A round later, since a disk that all nodes share has filled for the others too.
        let has_room = electorate.disk_space.has_room();
        let may_have_room = std::mem::replace(&mut had_room, has_room) || has_room;
        let (level, reason) = if now.state != ServerState::Leader {
            continue;
        } else if unanswered >= HEARTBEATS_IN_LEASE {
            // Also when the whole cluster stops.
            (Level::INFO, "no majority follows it")
        } else if is_handing_over(&now) && has_successor(&now, |_| true) {
            (Level::INFO, "it is being removed")
        } else if may_have_room {
            continue;
        } else if others_have_room(&now, &electorate) {
            (Level::WARN, "it cannot write to its disk")
        } else {
            electorate.disk_space.measure_room();
            continue;
        };
        if step_down(&raft, &now).await {
            log_at!(
                level,
                epoch = term,
                reason,
                "the active controller steps down"
            );
            if unanswered == 0 {
                // The others go first.
                electorate.contact.touch();
            }
        }
    }
}

/// Whether the others can go on without this node's disk. If not, it stays: it spends its reserve on deletions only, and
/// as a follower it would spend it on whatever the leader writes.
fn others_have_room(metrics: &Metrics, electorate: &Electorate) -> bool {
    let membership = metrics.membership_config.membership();
    let with_room = Ids::from_iter(
        membership
            .voter_ids()
            .filter(|id| electorate.roster.has_room(*id)),
    );
    is_majority(membership.get_joint_config(), &with_room)
        && has_successor(metrics, |id| with_room.contains(&id))
}

/// Whether another voter that stays has every entry, so that it can be elected.
fn has_successor(metrics: &Metrics, fits: impl Fn(u64) -> bool) -> bool {
    let sets = metrics.membership_config.membership().get_joint_config();
    metrics.replication.iter().flatten().any(|(id, matched)| {
        *id != metrics.id
            && sets.last().is_some_and(|goal| goal.contains(id))
            && matched.map(|it| it.index) >= metrics.last_log_index
            && fits(*id)
    })
}

/// openraft has no call for this. A leader becomes a follower by granting a vote in the next term; one for nobody leaves
/// it free to vote in that term. It is refused within a lease of the election.
async fn step_down(raft: &Raft, metrics: &Metrics) -> bool {
    let mut vote = Vote::default();
    vote.leader_id.term = metrics.current_term + 1;
    let longest = openraft::LogId::new(openraft::CommittedLeaderId::new(u64::MAX, 0), u64::MAX);
    let answer = raft.vote(VoteRequest::new(vote, Some(longest))).await;
    answer.is_ok_and(|answer| answer.vote_granted)
}
