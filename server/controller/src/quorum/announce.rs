//! A controller that hears from no leader looks for one: it may be new or have been removed, so that none calls it.

use std::collections::BTreeSet;

use highwater_host::clock;
use highwater_metadata::RECOVERY_HINT;
use openraft::ServerState;
use tokio::task::JoinSet;
use tokio::time::{sleep, sleep_until};

use super::election::Electorate;
use super::message::ANY_NODE;
use super::network::QuorumNetwork;
use super::roster::own_address;
use super::seat::Round;
use super::types::{Raft, node_id, node_ids};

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

/// Pings every controller that this one knows of, and those that they know of.
pub(super) async fn ping_all(network: &QuorumNetwork) -> Round {
    let roster = &network.roster;
    let ping = |id, address| {
        let client = network.client(id, address);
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
        listed: node_ids(&roster.listed()),
        ..Round::default()
    };
    let mut named = roster.addresses();
    loop {
        for (id, address) in named.drain(..) {
            // A list says how its nodes are reached from here, but not where another one with this node's id is.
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
        round.has_earlier_release |= answer.standing.is_none();
        named.extend(answer.leader.clone());
        let standing = answer.into_standing(id, &roster.membership());
        if let Some(standing) = standing.filter(|it| it.id != roster.id()) {
            if standing.leads {
                round.committed = roster.committed_by(standing.id);
            }
            named.extend(standing.addresses.iter().cloned());
            round.answers.push(standing);
        }
    }
}

fn explain(electorate: &Electorate) {
    let roster = &electorate.roster;
    let voters = node_ids(roster.membership().get_joint_config().iter().flatten());
    let listed = node_ids(&roster.listed());
    if !listed.is_empty() && listed != voters {
        tracing::warn!(
            ?voters,
            ?listed,
            "no active controller: a majority of the present voters has to run, whatever controller.quorum.voters \
             says. If they are gone for good, {RECOVERY_HINT}"
        );
    }
}
