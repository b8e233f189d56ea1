//! A controller that hears from no leader looks for one: it may be new or have been removed, so that none calls it.

use std::collections::BTreeSet;

use highwater_host::clock;
use highwater_metadata::RECOVERY_HINT;
use openraft::ServerState;
use tokio::task::JoinSet;
use tokio::time::{sleep, sleep_until};

use super::election::Electorate;
use super::member::Ids;
use super::message::ANY_NODE;
use super::network::QuorumNetwork;
use super::types::Raft;

/// Rounds without a leader after which the log says what is waited for.
const ROUNDS_BEFORE_WARNING: u64 = 10;

/// Runs until the consensus ends on this node.
pub(super) async fn announce(raft: Raft, electorate: Electorate, network: QuorumNetwork) {
    let lease = electorate.leader_lease;
    let mut metrics = raft.server_metrics();
    let mut rounds = 0;
    loop {
        let follows = metrics.wait_for(|now| now.state != ServerState::Leader);
        if follows.await.is_err() {
            return;
        }
        let silent_from = electorate.contact.until(lease);
        if silent_from > clock::now() {
            rounds = 0;
            sleep_until(silent_from).await;
            continue;
        }
        ping_all(&network).await;
        rounds += 1;
        if rounds == ROUNDS_BEFORE_WARNING {
            explain(&electorate);
        }
        sleep(lease / 2).await;
    }
}

/// Pings every controller that this one knows of, and the leader that they name.
async fn ping_all(network: &QuorumNetwork) {
    let settings = &network.roster.settings;
    let mut pings = JoinSet::new();
    let mut asked = BTreeSet::new();
    for id in network.roster.others() {
        asked.insert((id, network.roster.address(id)));
        pings.spawn(network.client(id, None).ping());
    }
    if settings.voters.is_empty() {
        for address in &settings.bootstrap_servers {
            pings.spawn(network.client(ANY_NODE, Some(address.clone())).ping());
        }
    }
    let listed = network.roster.listed();
    while let Some(answer) = pings.join_next().await {
        // The client logs who does not answer.
        if let Ok(Ok(Some((leader, address)))) = answer
            && !listed.contains(&leader)
            && asked.insert((leader, Some(address.clone())))
        {
            pings.spawn(network.client(leader, Some(address)).ping());
        }
    }
}

fn explain(electorate: &Electorate) {
    let roster = &electorate.roster;
    let voters: Ids = roster.membership().voter_ids().collect();
    let listed = roster.listed();
    if voters.is_empty() {
        tracing::warn!(
            "no active controller found through controller.quorum.bootstrap.servers. A new cluster needs \
             controller.quorum.voters, or directories formatted with --standalone or --initial-controllers"
        );
    } else if electorate.needs_all_voters(electorate.store.last_log_id()) {
        tracing::warn!(
            ?voters,
            "waiting for all voters: if the missing ones stay away, a majority of empty nodes starts a new cluster \
             without them. To join an existing cluster, start its controllers now"
        );
    } else if !listed.is_empty() && listed != voters {
        tracing::warn!(
            ?voters,
            ?listed,
            "no active controller: a majority of the present voters has to run, whatever controller.quorum.voters \
             says. If they are gone for good, {RECOVERY_HINT}"
        );
    }
}
