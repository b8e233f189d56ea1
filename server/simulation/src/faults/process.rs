//! Faults of processes and of the machines under them.

use std::thread;
use std::time::Duration;

use fastrand::Rng;
use simulation_machine::disk::Operation;
use simulation_machine::network::LinkFault;

use super::network::{both_ways, others};
use super::stage::{Stage, announce, duration_ms, wait};
use crate::exposure::Loss;
use crate::node::Node;
use crate::plan::one_of;

/// How long a crash waits for the disk operation that it is to interrupt.
const AIM_TIMEOUT: Duration = Duration::from_secs(2);

/// Kills a node at once, in the middle of a disk operation, or during an orderly stop.
fn strike(node: &Node, rng: &mut Rng) {
    if rng.u8(..3) != 0 {
        let operations = [
            Operation::Write,
            Operation::Sync,
            Operation::Rename,
            Operation::Remove,
        ];
        let most_skipped = one_of(rng, &[2, 20]);
        node.disk
            .crash_after(one_of(rng, &operations), rng.u32(..most_skipped));
        if rng.u8(..5) == 0 {
            node.stop();
        }
        node.ends_within(AIM_TIMEOUT);
    }
    node.kill();
    node.disk.clear_faults();
}

/// Ends a node's run, in order or not.
pub(super) fn stop_or_kill(node: &Node, rng: &mut Rng) {
    if rng.bool() { node.stop() } else { node.kill() }
}

/// The machine of a node that has ended loses its page cache, and answers nothing for a while.
pub(super) fn power_cycle(stage: &Stage<'_>, node: &Node, rng: &mut Rng) {
    let id = node.plan.id;
    tracing::info!("node {id} loses power");
    node.disk.cut_power();
    stage.cluster.observer.on_data_loss(id);
    let links = both_ways(id, &others(stage, id));
    stage
        .cluster
        .network
        .with_link_fault(&links, LinkFault::Cut, || wait(duration_ms(rng)));
}

/// How often in a row a node goes down. A second time hits its recovery.
fn repetitions(rng: &mut Rng) -> u8 {
    one_of(rng, &[1, 1, 1, 2])
}

pub(super) fn crash(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |_| true)?;
    for _ in 0..repetitions(rng) {
        announce("crash", format_args!("node {}", node.plan.id));
        strike(&node, rng);
        wait(duration_ms(rng));
        node.start();
    }
    Some(())
}

pub(super) fn power_cut(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |node| stage.may_damage(node))?;
    stage.damage(node.plan, Loss::Unsynced);
    for _ in 0..repetitions(rng) {
        announce("power cut", format_args!("node {}", node.plan.id));
        node.end_silently();
        strike(&node, rng);
        power_cycle(stage, &node, rng);
        node.start();
    }
    Some(())
}

/// All nodes die at the same moment. All of them lose power, or as many as the round allows.
pub(super) fn outage(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let nodes = Some(stage.claim_all()).filter(|nodes| nodes.len() > 1)?;
    let cuts_all = rng.bool();
    let name = if cuts_all {
        "power cut of all"
    } else {
        "outage"
    };
    announce(name, format_args!("{} nodes", nodes.len()));
    thread::scope(|scope| {
        for node in nodes {
            let mut rng = rng.fork();
            scope.spawn(move || {
                node.kill();
                if cuts_all || stage.may_damage(node.plan) {
                    stage.damage(node.plan, Loss::Unsynced);
                    power_cycle(stage, &node, &mut rng);
                } else {
                    wait(duration_ms(&mut rng));
                }
                node.start();
            });
        }
    });
    Some(())
}

pub(super) fn restart(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |_| true)?;
    announce("restart", format_args!("node {}", node.plan.id));
    node.stop();
    wait(duration_ms(rng));
    node.start();
    Some(())
}

pub(super) fn pause(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |_| true)?;
    let process = node.process()?;
    announce("pause", format_args!("node {}", node.plan.id));
    process.pause();
    let exposure = &stage.cluster.exposure;
    exposure.while_hindered(&[node.plan.id], || wait(duration_ms(rng)));
    tracing::info!("node {} resumes", node.plan.id);
    process.resume();
    Some(())
}

/// Single threads of a node stall while the others go on.
pub(super) fn overload(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.any_node(rng);
    let (process, max_stall_ms) = (node.process()?, one_of(rng, &[20, 300, 2000]));
    announce(
        "overload",
        format_args!(
            "threads of node {} stall for up to {max_stall_ms} ms",
            node.plan.id
        ),
    );
    process.set_max_stall(max_stall_ms);
    wait(rng.u64(2000..8000));
    process.set_max_stall(0);
    Some(())
}

pub(super) fn clock_jump(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let (node, offset_ms) = (stage.any_node(rng), rng.i64(-60_000..60_000));
    announce(
        "clock jump",
        format_args!("node {} is now {offset_ms:+} ms off", node.plan.id),
    );
    node.set_wall_clock_offset(offset_ms);
    Some(())
}
