//! What happens to the controllers' disks, and what operators do to the voters.

use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;

use fastrand::Rng;
use simulation_machine::network::LinkFault;
use simulation_machine::now_ms;

use super::aimed::{AMBUSH_TIMEOUT, METADATA_SNAPSHOT};
use super::disk::{WHOLE_DISK, replace, sorted_entries, swap};
use super::network::{both_ways, others, with_link_fault};
use super::process::stop_or_kill;
use super::stage::{Claim, Stage, announce, duration_ms, wait};
use crate::admin::change_metadata;
use crate::node::Node;
use crate::plan::{METADATA_LOG, VotersBy, one_of};
use crate::quorum::{Ids, LostDisk};
use crate::story;

/// By the files whose names begin so, a controller tells that its disk is a copy.
const PLACE_FILES: &str = "quorum-place";
/// A controller whose older copy passes for its own disk stays down until the others have had time to elect a leader.
const RESTORE_MS: u64 = 8000;
/// How long an aimed fault waits for the election that it needs.
const ELECTION_MS: u64 = 8000;
const POLL_MS: u64 = 250;

/// The whole disk where the round lets the node lose records.
pub(super) fn path_to_lose(stage: &Stage<'_>, node: &Claim<'_>, rng: &mut Rng) -> &'static str {
    if stage.may_damage(node.plan) && rng.u8(..4) != 0 {
        WHOLE_DISK
    } else {
        METADATA_LOG
    }
}

/// Polls until `is_done`, for at most `timeout_ms`.
pub(super) fn wait_until(timeout_ms: u64, mut is_done: impl FnMut() -> bool) {
    let deadline_ms = now_ms() + timeout_ms;
    while !is_done() && now_ms() < deadline_ms {
        wait(POLL_MS);
    }
}

/// Makes a copy pass for the controller's own disk.
pub(super) fn vouch_for(node: &Node) {
    let files = sorted_entries(&node.disk.root().join(METADATA_LOG));
    for name in files.iter().filter_map(|path| path.file_name()) {
        if name.to_string_lossy().starts_with(PLACE_FILES) {
            node.disk.erase(&Path::new(METADATA_LOG).join(name));
        }
    }
}

/// A voter comes back on an empty disk. Half of the time it is the active controller.
pub(super) fn lost_disk(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let active = stage
        .cluster
        .observer
        .active_controller()
        .filter(|_| rng.bool());
    let id = active.unwrap_or_else(|| one_of(rng, &stage.cluster.voters()));
    let node = stage.claim(rng, |node| node.id == id)?;
    let path = path_to_lose(stage, &node, rng);
    replace(stage, &node, rng, "emptied controller", path, None)
}

/// A voter's disk is taken back in a way that it cannot tell, as by a snapshot of the block device. It then looks like
/// a voter that was away and has kept its promises, which no quorum survives beside another fault.
pub(super) fn undetected_restore(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let cluster = stage.cluster;
    let voters = cluster.voters();
    let node = stage.claim(rng, |node| {
        voters.contains(&node.id) && stage.may_damage(node)
    })?;
    let backup = stage
        .backup(node.plan.id)
        .filter(|_| cluster.quorum.has_kept_voters())?;
    stage.make_exclusive()?;
    let lost = cluster.quorum.lose_disk(node.plan.id)?;
    announce("undetected restore", format_args!("node {}", node.plan.id));
    swap(stage, &node, rng, WHOLE_DISK, Some(&backup));
    vouch_for(&node);
    wait(RESTORE_MS);
    node.start();
    drop(lost);
    cluster.wait_until_whole();
    Some(())
}

/// The cluster moves to new disks: all nodes stop, and most or all get a complete copy of what they had.
pub(super) fn copied_disks(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let cluster = stage.cluster;
    stage.make_exclusive()?;
    let nodes = stage.claim_all();
    announce("copied disks", format_args!("{} nodes", nodes.len()));
    cluster.stop();
    let _copied = cluster.quorum.copy_disks();
    let spared = rng.usize(..2 * nodes.len());
    for (index, node) in nodes.iter().enumerate() {
        if index != spared {
            node.disk.restore(&node.disk.backup(), WHOLE_DISK);
        }
        node.start();
        wait(rng.u64(..1500));
    }
    Some(())
}

/// All nodes die at once, and the metadata of all but the active controller is restored from backups. That is beyond the
/// budget, but the one that is left has everything.
pub(super) fn restored_majority(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let cluster = stage.cluster;
    let active = cluster
        .observer
        .active_controller()
        .filter(|_| cluster.quorum.has_kept_voters())?;
    stage.make_exclusive()?;
    let mut nodes = stage.claim_all();
    announce("restored majority", format_args!("all but node {active}"));
    // It dies last, so no other leads after it.
    nodes.sort_by_key(|node| node.plan.id == active);
    nodes.iter().for_each(|node| node.kill());
    let _copied = cluster.quorum.copy_disks();
    rng.shuffle(&mut nodes);
    for node in &nodes {
        let id = node.plan.id;
        if let Some(backup) = stage.backup(id).filter(|_| id != active) {
            node.disk.restore(&backup, METADATA_LOG);
            cluster.observer.on_disk_replaced(id);
        }
        node.start();
        wait(rng.u64(..1500));
    }
    Some(())
}

/// A controller that has lost its metadata needs a snapshot, and crashes while it installs that.
pub(super) fn new_controller(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let cluster = stage.cluster;
    let active = cluster.observer.active_controller()?;
    let node = stage.claim(rng, |node| node.is_controller && node.id != active)?;
    let _lost = cluster.quorum.lose_disk(node.plan.id)?;
    announce("new controller", format_args!("node {}", node.plan.id));
    change_metadata(&cluster.network, active, rng.i32(140..180));
    let path = path_to_lose(stage, &node, rng);
    swap(stage, &node, rng, path, None);
    node.disk
        .crash_after_change_of(METADATA_SNAPSHOT, rng.u32(..12));
    node.start();
    node.ends_within(AMBUSH_TIMEOUT);
    node.kill();
    node.disk.clear_faults();
    node.start();
    Some(())
}

/// The active controller freezes, and the others go on without it. Then they go down, as many as the budget allows come
/// back on empty disks or older copies, and the frozen one wakes up among them. Together they are a majority, but only the absent
/// ones have what was committed meanwhile.
pub(super) fn deposed_leader(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let cluster = stage.cluster;
    let active = cluster.observer.active_controller()?;
    let mut ids = cluster.voters();
    ids.retain(|id| *id != active);
    rng.shuffle(&mut ids);
    let leader = stage.claim_node(active)?;
    let process = leader.process()?;
    let claims = ids.iter().map(|id| stage.claim_node(*id));
    let followers = claims
        .collect::<Option<Vec<_>>>()
        .filter(|all| all.len() > 1)?;
    let lost: Vec<LostDisk<'_>> = ids
        .iter()
        .map_while(|id| cluster.quorum.lose_disk(*id))
        .collect();
    let (emptied, complete) = followers.split_at(lost.len());
    emptied.first()?;
    announce(
        "deposed leader",
        format_args!(
            "node {active}; nodes {:?} lose their disks",
            &ids[..lost.len()]
        ),
    );
    let links = both_ways(active, &others(stage, active));
    with_link_fault(stage, &links, LinkFault::Cut, || {
        process.pause();
        wait_until(ELECTION_MS, || {
            let next = cluster
                .observer
                .active_controller()
                .filter(|id| *id != active);
            next.is_some_and(|id| change_metadata(&cluster.network, id, 1) > 0)
        });
        wait(rng.u64(..2000));
        for node in &followers {
            // What it has sent to the frozen node would tell that one of the election.
            node.end_silently();
            node.kill();
        }
        for node in emptied {
            let path = path_to_lose(stage, node, rng);
            let backup = stage.backup(node.plan.id).filter(|_| rng.bool());
            swap(stage, node, rng, path, backup.as_deref());
            node.start();
        }
        wait(rng.u64(..2000));
    });
    tracing::info!("node {active} resumes");
    process.resume();
    wait(rng.u64(3000..8000));
    complete.iter().for_each(|node| node.start());
    Some(())
}

/// A voter hangs, and a new machine with its `node.id` starts on an empty disk or on a clone. The old one wakes up while
/// the network is split so that each side would be a majority if both machines counted.
pub(super) fn second_machine(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let cluster = stage.cluster;
    let active = cluster.observer.active_controller()?;
    let mut voters = cluster.voters();
    let old = stage.claim(rng, |node| voters.contains(&node.id) && node.id != active)?;
    let (id, process) = (old.plan.id, old.process()?);
    let _lost = cluster.quorum.lose_disk(id)?;
    let new = Arc::new(old.second_machine(false));
    let is_clone = rng.u8(..3) == 0;
    announce(
        if is_clone {
            "cloned controller"
        } else {
            "second machine"
        },
        format_args!("node {} has the id of node {id}", new.plan.machine),
    );
    let isolation = both_ways(id, &others(stage, id));
    with_link_fault(stage, &isolation, LinkFault::Cut, || {
        process.pause();
        if is_clone {
            new.disk.restore(&old.disk.backup(), WHOLE_DISK);
        }
        new.start();
        new.allow_failure();
        let end_ms = now_ms() + one_of(rng, &[1000, 4000, 12_000, 30_000]);
        let needs_request = cluster.quorum.voters_by() == VotersBy::Requests && voters.len() > 2;
        // All the time: the operator would soon remove it.
        while now_ms() < end_ms {
            wait(POLL_MS);
            let is_another = new.directory_id() != old.directory_id();
            if needs_request && is_another && cluster.quorum.shows_as_voter(&new) {
                story::fail(
                    "a voter is its id and its directory id",
                    format_args!("the second machine of node {id} votes without add-controller"),
                );
            }
        }
    });
    voters.retain(|other| ![id, active].contains(other));
    rng.shuffle(&mut voters);
    let (with_new, with_old) = voters.split_at(voters.len() / 2);
    let with_new = [with_new, &[active, new.plan.machine]].concat();
    let with_old = [with_old, &[id]].concat();
    let split: Vec<(IpAddr, IpAddr)> = with_new
        .iter()
        .flat_map(|id| both_ways(*id, &with_old))
        .collect();
    tracing::info!("node {id} resumes, and {with_old:?} are cut off from {with_new:?}");
    with_link_fault(stage, &split, LinkFault::Cut, || {
        process.resume();
        change_metadata(&cluster.network, active, 1);
        wait(rng.u64(2000..6000));
    });
    wait(duration_ms(rng));
    stop_or_kill(&new, rng);
    new.disk.empty(WHOLE_DISK);
    Some(())
}

/// The operator wants other voters, of which at least one is a present voter, and restarts the nodes that need it.
pub(super) fn change_voters(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let cluster = stage.cluster;
    let voters = cluster.voters();
    let mut ids = Vec::from_iter(cluster.plan.nodes.iter().map(|node| node.id));
    rng.shuffle(&mut ids);
    let kept = one_of(rng, &voters);
    // Mostly the quorum only grows or shrinks.
    let replaces = rng.u8(..3) == 0;
    ids.sort_by_key(|id| (*id != kept, !replaces && !voters.contains(id)));
    let wanted: Ids = ids
        .iter()
        .copied()
        .take(one_of(rng, &[1, 2, 3, 3, 5, 5]))
        .collect();
    cluster.quorum.change(wanted.clone())?;
    announce(
        "change of voters",
        format_args!("from {voters:?} to {wanted:?}"),
    );
    rng.shuffle(&mut ids);
    restart_outdated(stage, &ids, rng);
    if rng.bool() {
        // The brokers that no longer vote give up the controller role now, and else at their next start.
        wait_until(ELECTION_MS, || cluster.quorum.unsettled().is_none());
        restart_outdated(stage, &ids, rng);
    }
    Some(())
}

fn restart_outdated(stage: &Stage<'_>, ids: &[i32], rng: &mut Rng) {
    for &id in ids {
        // The fault that has the node may restart it too.
        while stage.cluster.node(id).needs_restart() {
            if let Some(node) = stage.claim_node(id) {
                stop_or_kill(&node, rng);
                wait(rng.u64(..1000));
                node.start();
            }
            wait(POLL_MS + rng.u64(..1000));
        }
    }
}
