//! Faults that wait for a delicate moment, or bring one about.

use std::thread;
use std::time::Duration;

use fastrand::Rng;
use highwater_storage::log_manager::QUORUM_LOG;
use kafka_protocol::messages::{BrokerId, ElectLeadersRequest};
use simulation_machine::network::LinkFault;
use simulation_machine::now_ms;

use super::disk::remove_files;
use super::network::{both_ways, others, with_link_fault};
use super::process::{crash, power_cycle, stop_or_kill};
use super::stage::{Claim, Stage, announce, duration_ms, wait};
use crate::admin::{change_metadata, reassign, with_controller};
use crate::exposure::Loss;
use crate::plan::{ip, one_of};
use crate::settings::Timing;

/// Parts of the names of files that are written in a compaction, a truncation, a roll, a new epoch, a deletion, a move and a round of the journal.
const LOG_FILES: &[&str] = &[
    ".log.cleaned",
    ".swap",
    ".log.swap",
    ".log.deleted",
    ".log.deleted",
    ".log.tmp",
    ".snapshot",
    ".txnindex",
    "leader-epoch",
    "-delete",
    "-future",
    "removals",
    "journal-",
];
pub(super) const METADATA_SNAPSHOT: &str = ".checkpoint";
const MAX_ABSENCE_MS: u64 = 15_000;
/// The logs of [`missed_removals`] have to get records first.
pub(super) const BEFORE_ABSENCE_MS: u64 = 4000;
pub(super) const AMBUSH_TIMEOUT: Duration = Duration::from_secs(6);
/// The clients do not reassign it, so they expect no order of its replicas.
pub(super) const OFFSETS_TOPIC: &str = "__consumer_offsets";

/// Crashes a node, often with a power cut, a few disk calls after it next changes such a file.
pub(super) fn ambush(stage: &Stage<'_>, node: &Claim<'_>, rng: &mut Rng, file: &'static str) {
    let most_skipped = one_of(rng, &[2, 6, 6, 20]);
    node.disk
        .crash_after_change_of(file, rng.u32(..most_skipped));
    node.ends_within(AMBUSH_TIMEOUT);
    node.kill();
    node.disk.clear_faults();
    if rng.u8(..3) != 0 && stage.may_damage(node.plan) {
        stage.damage(node.plan, Loss::Unsynced);
        power_cycle(stage, node, rng);
    }
    node.start();
}

pub(super) fn crash_at_file(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |node| node.is_broker)?;
    let file = one_of(rng, LOG_FILES);
    announce(
        "crash at a file",
        format_args!("node {}, *{file}*", node.plan.id),
    );
    ambush(stage, &node, rng, file);
    Some(())
}

/// The power fails right after a broker has flushed a log, before anything else can make up for a missing fsync.
pub(super) fn power_cut_after_flush(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |node| node.is_broker && stage.may_damage(node))?;
    let (id, image) = (node.plan.id, stage.cluster.observer.image()?);
    announce("power cut after a flush", format_args!("node {id}"));
    stage.damage(node.plan, Loss::Unsynced);
    let recovery_points = || {
        let replicas =
            (image.topics()).filter_map(|it| stage.cluster.exposure.replica(id, it.id, 0));
        Vec::from_iter(replicas.map(|replica| replica.log().recovery_point()))
    };
    let (before, deadline_ms) = (
        recovery_points(),
        now_ms() + AMBUSH_TIMEOUT.as_millis() as u64,
    );
    while recovery_points() == before && now_ms() < deadline_ms {
        wait(10);
    }
    node.end_silently();
    node.kill();
    power_cycle(stage, &node, rng);
    node.start();
    Some(())
}

/// The active controller is cut off, and another one crashes while they elect the next.
pub(super) fn crash_in_election(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let active = stage.cluster.observer.active_controller()?;
    let node = stage.claim(rng, |node| node.is_controller && node.id != active)?;
    announce(
        "crash in an election",
        format_args!("node {}, while node {active} is cut off", node.plan.id),
    );
    let links = both_ways(active, &others(stage, active));
    with_link_fault(stage, &links, LinkFault::Cut, || {
        thread::scope(|scope| {
            // An entry that it cannot commit, and has to drop later.
            scope.spawn(|| change_metadata(&stage.cluster.network, active, 1));
            ambush(stage, &node, rng, QUORUM_LOG);
        });
    });
    Some(())
}

/// A node misses more changes of the metadata than the quorum's log keeps, and crashes while it catches up.
pub(super) fn long_absence(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let active = stage.cluster.observer.active_controller()?;
    let node = stage.claim(rng, |node| node.id != active)?;
    let changes = if node.roles().is_controller {
        rng.i32(160..180)
    } else {
        rng.i32(10..60)
    };
    announce(
        "long absence",
        format_args!("node {} misses {changes} changes", node.plan.id),
    );
    stop_or_kill(&node, rng);
    let (mut left, deadline_ms) = (changes, now_ms() + MAX_ABSENCE_MS);
    while left > 0 && now_ms() < deadline_ms {
        wait(500);
        if let Some(active) = stage.cluster.observer.active_controller() {
            left -= change_metadata(&stage.cluster.network, active, left);
        }
    }
    node.start();
    ambush(stage, &node, rng, METADATA_SNAPSHOT);
    Some(())
}

/// For about so long a leader keeps tombstones and markers for a follower that makes no progress.
pub(super) fn patience_ms() -> u64 {
    10 * Timing::of_seed().replica_lag_ms
}

/// How long the broker of [`missed_removals`] is away.
pub(super) fn absence_ms() -> u64 {
    patience_ms() + 9000
}

/// The node is down or frozen while `during` runs.
pub(super) fn stay_away(
    stage: &Stage<'_>,
    node: &Claim<'_>,
    rng: &mut Rng,
    during: impl FnOnce(),
) -> Option<()> {
    let process = node.process()?;
    if rng.u8(..3) == 0 {
        process.pause();
        (stage.cluster.exposure).while_hindered(&[node.plan.id], during);
        process.resume();
    } else {
        stop_or_kill(node, rng);
        during();
        node.start();
    }
    Some(())
}

/// A broker is down or frozen until the others have removed tombstones and markers that it has not seen. While it copies
/// their logs anew, it may crash, or another broker may.
pub(super) fn missed_removals(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |node| {
        node.is_broker && stage.cluster.can_spare(&[node.id])
    })?;
    wait(BEFORE_ABSENCE_MS);
    let id = node.plan.id;
    announce("missed removals", format_args!("node {id} is away"));
    stay_away(stage, &node, rng, || wait(absence_ms()))?;
    match rng.u8(..3) {
        0 => {
            let file = one_of(rng, &["outdated-log", ".log.outdated", "removals"]);
            ambush(stage, &node, rng, file);
        }
        1 => {
            drop(node);
            wait(rng.u64(..1000));
            crash(stage, rng);
        }
        _ => {}
    }
    Some(())
}

/// A partition changes its leader several times within a broker's session, while the first one hears nothing of it.
pub(super) fn leader_flaps(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let cluster = stage.cluster;
    let (active, image) = (
        cluster.observer.active_controller()?,
        cluster.observer.image()?,
    );
    let (index, state) = rng.choice(image.topic(OFFSETS_TOPIC)?.partitions.iter().enumerate())?;
    let leader = state.leader?.0;
    announce(
        "leader flaps",
        format_args!("{OFFSETS_TOPIC}-{index}, led by node {leader}"),
    );
    let mut replicas: Vec<_> = state.replicas.iter().map(|id| BrokerId(id.0)).collect();
    let links: Vec<_> = others(stage, leader)
        .into_iter()
        .filter(|&id| id == active || rng.bool())
        .map(|id| (ip(id), ip(leader)))
        .collect();
    with_link_fault(stage, &links, LinkFault::Cut, || {
        with_controller(&cluster.network, active, 3000, async |controller| {
            for left in (0..rng.u8(2..5)).rev() {
                rng.shuffle(&mut replicas);
                replicas.sort_by_key(|id| left == 0 && id.0 != leader);
                controller
                    .call(&reassign(OFFSETS_TOPIC, index as i32, &replicas))
                    .await?;
                controller
                    .call(&ElectLeadersRequest::default().with_topic_partitions(None))
                    .await?;
                tokio::time::sleep(Duration::from_millis(rng.u64(..400))).await;
            }
            Ok(())
        });
    });
    Some(())
}

/// The brokers go down one by one and come back in any order, so that the eligible leader replicas
/// decide who leads. One of them may lose data meanwhile.
pub(super) fn rolling_outage(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let mut nodes = stage.claim_all();
    nodes.retain(|node| node.plan.is_broker);
    rng.shuffle(&mut nodes);
    // The quorum has to see as much of it as possible.
    nodes.sort_by_key(|node| node.roles().is_controller);
    let harmed = nodes.get(rng.usize(1..3))?.plan.id;
    announce("rolling outage", format_args!("{} brokers", nodes.len()));
    for node in &nodes {
        match rng.u8(..3) {
            0 => node.kill(),
            _ => node.stop(),
        }
        wait(rng.u64(..1500));
    }
    thread::scope(|scope| {
        for node in nodes {
            let mut rng = rng.fork();
            scope.spawn(move || {
                if node.plan.id == harmed && stage.may_damage(node.plan) {
                    stage.damage(node.plan, Loss::Unsynced);
                    power_cycle(stage, &node, &mut rng);
                    if rng.u8(..3) != 0 {
                        remove_files(stage, &node, &mut rng);
                    }
                } else {
                    wait(duration_ms(&mut rng));
                }
                node.start();
            });
        }
    });
    Some(())
}
