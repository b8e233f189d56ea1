//! Pings the peers on behalf of a controller that no leader calls: first until its log is [admitted](super::identity),
//! and later whenever the leader is silent, since the leader may have removed it or may not know its address.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use highwater_host::clock;
use openraft::ServerState;
use tokio::task::JoinSet;
use tokio::time::{sleep, sleep_until, timeout};

use super::copy_detector::CopyDetector;
use super::identity::{Admission, Awaited, Identity, Round, decide};
use super::message::ANY_NODE;
use super::network::QuorumClient;
use super::node::Node;
use super::origin::has_nobody_to_ask;
use super::roster::{Roster, listed, own_address};
use super::types::Raft;
use crate::metadata::{MetadataError, RECOVERY_HINT};
use crate::raft_id::{node_id, node_ids, raft_id};

/// After this many rounds of pings without a leader, a voter list that differs from the voters is warned of.
const ROUNDS_BEFORE_WARNING: u64 = 10;
/// After this many leases, a controller that is not admitted logs what it waits for.
const LEASES_BEFORE_WARNING: u32 = 3;
/// The longest pause between two rounds of pings before admission.
const MAX_PAUSE: Duration = Duration::from_millis(250);

/// Waits until this controller, whose quorum log is new or a copy and so may have forgotten votes or entries, can
/// safely take part in Raft. It pings the peers in rounds until [`decide`] admits it as a learner or a voter. Then it
/// stores its Raft id durably, lets a copied directory count as the original, and tells the roster.
pub(super) async fn until_admitted(
    node: &Arc<Node>,
    copy_detector: &mut CopyDetector,
) -> Result<(), MetadataError> {
    let Node { roster, store, .. } = &**node;
    let is_copy = store.identity().is_some();
    // A copy waits one lease before it may vote, so that a leader that it does not know of can call.
    let listens_until = clock::now() + node.lease.limit() * u32::from(is_copy);
    let warning_due = clock::now() + node.lease.limit() * LEASES_BEFORE_WARNING;
    let (mut pauses, mut explained) = (node.pauses(MAX_PAUSE), None);
    let (id, min_log_id, term) = loop {
        let own = node.status(None);
        let has_listened = clock::now() >= listens_until;
        let mut round = ping_all(node).await;
        round.has_silent_server &= !has_nobody_to_ask(&roster.settings);
        match decide(&own, &round) {
            Admission::Join => {
                tracing::info!(
                    "the other controllers have taken this one in as an observer of the metadata quorum"
                );
                break (own.id, None, 0);
            }
            Admission::Vote { .. } if !has_listened => {}
            Admission::Vote {
                id,
                min_log_id,
                term,
            } => {
                if let Some(last) = min_log_id {
                    tracing::info!(
                        entries = last.index,
                        "this controller is rejoining the quorum as a voter, and votes only for a candidate with the \
                         most complete log"
                    );
                }
                break (id, min_log_id, term);
            }
            Admission::Wait(awaited) => {
                if clock::now() >= warning_due && explained.as_ref() != Some(&awaited) {
                    explain(&awaited, roster, is_copy.then_some(copy_detector));
                    explained = Some(awaited);
                }
            }
        }
        // Start the next round after the pause, or as soon as a peer has news.
        let _ = timeout(pauses.next().unwrap_or(MAX_PAUSE), roster.news.notified()).await;
    };
    let stored = (id != raft_id(node_id(id))).then_some(id);
    store.admit(
        Identity {
            id: stored,
            min_log_id,
        },
        term,
    )?;
    copy_detector.adopt()?;
    roster.set_admitted(id);
    Ok(())
}

/// Logs a warning that tells the operator what this controller waits for before it may take part in Raft. `copy` is
/// given if its directory is a copy of another, and adds how to vouch for that copy.
fn explain(awaited: &Awaited, roster: &Roster, copy: Option<&CopyDetector>) {
    let vouch = copy.map_or_else(String::new, |copy_detector| {
        format!(
            ". This directory is a copy: if it is complete and the original never runs again, remove {} and restart",
            copy_detector.pattern().display()
        )
    });
    match awaited {
        Awaited::Leader => tracing::warn!(
            "this controller does not vote: waiting for an active controller to add it to the quorum"
        ),
        Awaited::Founders(missing) => tracing::warn!(
            ?missing,
            "waiting for all voters to run with the same controller.quorum.voters: this node has no metadata, and \
             cannot start a new cluster while another voter may have data"
        ),
        Awaited::Voters(missing) => tracing::warn!(
            ?missing,
            "this controller does not vote: waiting for controllers that may have metadata which it lacks. Start \
             them{vouch}. If a majority is gone for good, {RECOVERY_HINT}"
        ),
        Awaited::BootstrapServers => tracing::warn!(
            "this controller does not vote: waiting for all of controller.quorum.bootstrap.servers, which may have \
             newer metadata{vouch}"
        ),
        Awaited::RemoteServer => tracing::warn!(
            bootstrap_servers = ?roster.settings.bootstrap_servers,
            own_address = ?own_address(&roster.settings),
            "waiting for the cluster at controller.quorum.bootstrap.servers, which this controller is to join. If this \
             node is to start a new cluster, give its own address there, or format its directories with --standalone"
        ),
        Awaited::Recovery => tracing::warn!(
            "this controller has no metadata, but the cluster is not new: waiting for an active controller. If a \
             majority of the voters have lost their metadata, no controller can be elected; {RECOVERY_HINT}"
        ),
        Awaited::Cluster => tracing::warn!(
            "no active controller found through controller.quorum.bootstrap.servers. A new cluster needs \
             controller.quorum.voters, or directories formatted with --standalone or --initial-controllers"
        ),
    }
}

/// Pings the peers twice a lease for as long as no leader is heard, so that a leader learns of this node and its
/// address. Returns when Raft shuts down.
pub(super) async fn announce(raft: Raft, node: Arc<Node>) {
    let lease = node.lease.limit();
    let mut metrics = raft.server_metrics();
    let mut rounds = 0;
    loop {
        let follows = metrics.wait_for(|now| now.state != ServerState::Leader);
        if follows.await.is_err() {
            return;
        }
        let silent_from = node.silent_for(1);
        if silent_from > clock::now() {
            rounds = 0;
            sleep_until(silent_from).await;
            continue;
        }
        ping_all(&node).await;
        rounds += 1;
        if rounds == ROUNDS_BEFORE_WARNING {
            explain_silence(&node.roster);
        }
        sleep(lease / 2).await;
    }
}

/// Pings every peer and bootstrap server that this node knows, and every further address that their answers name.
/// Returns when each has answered or timed out.
async fn ping_all(node: &Arc<Node>) -> Round {
    let roster = &node.roster;
    let ping = |id, address| {
        let client = QuorumClient::new(node, id, address);
        async move { (id, client.ping().await) }
    };
    let mut pings = JoinSet::new();
    let mut asked = BTreeSet::from([own_address(&roster.settings)]);
    for id in roster.others() {
        asked.extend(roster.address(id));
        pings.spawn(ping(id, None));
    }
    if roster.settings.voters.is_empty() {
        for address in &roster.settings.bootstrap_servers {
            pings.spawn(ping(ANY_NODE, Some(address.clone())));
        }
    }
    let mut round = Round {
        listed: node_ids(&listed(&roster.settings)),
        has_remote_server: node.awaits_bootstrap_server,
        ..Round::default()
    };
    let mut named = roster.addresses();
    loop {
        for (id, address) in named.drain(..) {
            // A node of the voter list is reached only at its listed address. The exception is another controller with
            // this node's own `node.id`, which the list cannot locate.
            let node = node_id(id);
            let is_listed = node != roster.settings.node_id && round.listed.contains(&node);
            if !is_listed && asked.insert(address.clone()) {
                pings.spawn(ping(id, Some(address)));
            }
        }
        let Some(Ok((id, answer))) = pings.join_next().await else {
            return round;
        };
        // The client logs who does not answer.
        let Ok(answer) = answer else {
            round.has_silent_server |= id == ANY_NODE;
            continue;
        };
        named.extend(answer.leader);
        let status = answer.status;
        if status.id == roster.id() {
            round.has_remote_server &= id != ANY_NODE;
        } else {
            named.extend(status.addresses.iter().cloned());
            round.answers.push(status);
        }
    }
}

/// Warns, when no leader is found, if the voter list differs from the actual voters: editing it does not replace lost
/// voters.
fn explain_silence(roster: &Roster) {
    let voters = node_ids(roster.membership().get_joint_config().iter().flatten());
    let listed = node_ids(&listed(&roster.settings));
    if !listed.is_empty() && listed != voters {
        tracing::warn!(
            ?voters,
            ?listed,
            "no active controller: a majority of the current voters must be running, even if controller.quorum.voters \
             lists other nodes. If they are gone for good, {RECOVERY_HINT}"
        );
    }
}
