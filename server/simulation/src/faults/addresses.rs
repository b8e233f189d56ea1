//! Machines that come back on their own disks with another address.

use std::sync::Arc;

use fastrand::Rng;
use highwater_storage::BrokerId;
use simulation_machine::network::LinkFault;

use super::disk::{WHOLE_DISK, swap};
use super::network::{both_ways, with_link_fault};
use super::process::stop_or_kill;
use super::quorum::{path_to_lose, vouch_for, wait_until};
use super::stage::{Stage, announce, wait};
use crate::admin::change_metadata;
use crate::plan::{VotersBy, change_ip, ip};
use crate::story;

/// A majority of the voters that runs has committed a change after so long.
const COMMIT_MS: u64 = 20_000;
/// Time for several elections.
const SPLIT_MS: u64 = 6000;

/// Whether one of these controllers commits a change within `timeout_ms`.
fn commits(stage: &Stage<'_>, machines: &[i32], timeout_ms: u64) -> bool {
    let mut has_committed = false;
    wait_until(timeout_ms, || {
        let changes = |id: &i32| change_metadata(&stage.cluster.network, *id, 1) > 0;
        has_committed = machines.iter().any(changes);
        has_committed
    });
    has_committed
}

/// A node restarts with another address. If it is a voter, so many others die that the quorum needs its vote.
pub(super) fn new_address(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let cluster = stage.cluster;
    stage.make_exclusive()?;
    let mut nodes = stage.claim_all();
    rng.shuffle(&mut nodes);
    let moved = nodes.pop()?;
    let (id, mut voters) = (moved.plan.id, cluster.voters());
    let is_voter = voters.contains(&id);
    announce("new address", format_args!("node {id}"));
    stop_or_kill(&moved, rng);
    change_ip(id);
    moved.start();
    if is_voter {
        let spare = (voters.len() - 1) / 2;
        let others = nodes.iter().filter(|it| voters.contains(&it.plan.id));
        let dying = Vec::from_iter(others.take(spare));
        wait(rng.u64(..4000));
        dying.iter().for_each(|node| node.kill());
        voters.retain(|id| dying.iter().all(|node| node.plan.id != *id));
        if !commits(stage, &voters, COMMIT_MS) {
            story::fail(
                "an address is no identity",
                format_args!("the voters {voters:?} commit nothing after node {id} has moved"),
            );
        }
        dying.iter().for_each(|node| node.start());
    }
    // The others' files name the old address, and nobody else can tell brokers that of the only voter.
    let is_named = cluster.quorum.voters_by() == VotersBy::List || voters.len() == 1;
    for node in nodes
        .iter()
        .filter(|_| is_named && moved.roles().is_controller)
    {
        node.kill();
        node.start();
        wait(rng.u64(..1500));
    }
    cluster.wait_until_whole();
    let image = cluster.observer.image()?;
    let mut end_points = image.broker(BrokerId(id))?.end_points.iter();
    if !end_points.all(|it| it.host == ip(id).to_string()) {
        story::fail(
            "an address is no identity",
            format_args!("broker {id} is registered with its old address"),
        );
    }
    Some(())
}

/// A machine has a voter's `node.id` and is no voter: it was replaced, or nobody has added it. It restarts with another
/// address among a minority that is cut off, and that would be a majority with it.
pub(super) fn outsider_returns(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let cluster = stage.cluster;
    let mut voters = cluster.voters();
    (voters.len() > 2).then_some(())?;
    stage.make_exclusive()?;
    rng.shuffle(&mut voters);
    let voter = stage.claim_node(voters[0])?;
    let outsider = Arc::new(voter.second_machine(false));
    let machine = outsider.plan.machine;
    if cluster.quorum.voters_by() == VotersBy::List || rng.bool() {
        let lost = cluster.quorum.lose_disk(voter.plan.id)?;
        announce("former voter", format_args!("node {machine}"));
        stop_or_kill(&voter, rng);
        outsider.disk.restore(&voter.disk.backup(), WHOLE_DISK);
        vouch_for(&outsider);
        let path = path_to_lose(stage, &voter, rng);
        swap(stage, &voter, rng, path, None);
        voter.start();
        drop(lost);
        cluster.wait_until_whole();
    } else {
        announce("unknown observer", format_args!("node {machine}"));
        outsider.start();
        outsider.allow_failure();
        wait(rng.u64(1000..4000));
        stop_or_kill(&outsider, rng);
    }
    change_ip(machine);
    let (majority, minority) = voters.split_at(voters.len() / 2 + 1);
    let minority = [minority, &[machine]].concat();
    let links = minority.iter().flat_map(|id| both_ways(*id, majority));
    with_link_fault(stage, &Vec::from_iter(links), LinkFault::Cut, || {
        outsider.start();
        outsider.allow_failure();
        if commits(stage, &minority, SPLIT_MS) {
            story::fail(
                "an address is no identity",
                format_args!("{minority:?} commit a change, and node {machine} is no voter"),
            );
        }
    });
    wait(rng.u64(..3000));
    stop_or_kill(&outsider, rng);
    outsider.disk.empty(WHOLE_DISK);
    Some(())
}
