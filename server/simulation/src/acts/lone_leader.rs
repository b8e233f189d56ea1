//! A late act of some seeds: the active controller hears nothing of the other voters, and has to step down.

use std::thread::sleep;
use std::time::Duration;

use simulation_machine::network::LinkFault;

use crate::cluster::Cluster;
use crate::plan::ip;
use crate::story::{self, announce};

/// For stepping down and an election: twice what the manual says.
const STEP_DOWN_TIMEOUT: Duration = Duration::from_secs(8);

/// Begins and ends with a cluster that is whole.
pub(crate) fn play(cluster: &Cluster) {
    let voters = cluster.voters();
    let Some(active) = cluster
        .observer
        .active_controller()
        .filter(|_| voters.len() > 1)
    else {
        return;
    };
    announce("lone leader", format_args!("node {active}"));
    let others = voters.iter().filter(|id| **id != active);
    let links = Vec::from_iter(others.map(|id| (ip(*id), ip(active))));
    cluster.network.with_link_fault(&links, LinkFault::Cut, || {
        sleep(STEP_DOWN_TIMEOUT);
        let has_successor = voters.len() == 2 || cluster.observer.active_controller().is_some();
        if cluster.observer.leads_quorum(active) || !has_successor {
            story::fail(
                "a leader without a majority steps down",
                format_args!("node {active} has not made way after {STEP_DOWN_TIMEOUT:?}"),
            );
        }
    });
    cluster.wait_until_whole();
}
