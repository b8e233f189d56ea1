//! Slow copies: a replica of a compacted partition misses removals and copies the log anew under a throttle, while the
//! cleaners go on and transactions are open. Mishaps meet that copy one after the other, each at any point of its way.

mod table;
mod writer;

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use fastrand::Rng;
use highwater_storage::Log;
use simulation_machine::now_ms;

pub(crate) use self::table::TABLE_TOPIC;
use self::table::Table;
use self::writer::Writer;
use super::FAULTS;
use super::aimed::{ambush, patience_ms, stay_away};
use super::disk::remove_files;
use super::files::remove_segments;
use super::process::{power_cycle, stop_or_kill};
use super::stage::{Stage, announce, wait};
use crate::admin::on_own_machine;
use crate::exposure::Loss;
use crate::plan::{Weights, one_of};

/// For a copy to get to the point at which the next mishap strikes, and for a removal once the leader waits no more.
const STEP_TIMEOUT_MS: u64 = 8000;

/// Parts of the names of files that are written while a log is copied anew.
const COPY_FILES: &[&str] = &[
    "outdated",
    "outdated-log.begun",
    "whole-from",
    "removals",
    "table-0/",
    ".log.deleted",
    ".swap",
    ".log.swap",
    ".txnindex",
];

/// Gets the replica that is behind, or else any follower. Returns `None` if it is not possible at present.
type Mishap = fn(&Stage<'_>, &Table<'_>, i32, &mut Rng) -> Option<()>;

/// With their weights.
const MISHAPS: &[(Mishap, u32)] = &[
    (misses_removals, 4),
    (leader_changes, 5),
    (is_left_alone, 6),
    (crashes, 6),
    (runs_out_of_space, 2),
    (loses_segments, 2),
    (is_moved, 1),
    (records_are_deleted, 1),
    (any_fault, 4),
];

pub(super) fn play(stage: &Stage<'_>, rng: &mut Rng) {
    let cluster = stage.cluster;
    let mut replicas = Vec::from_iter(cluster.plan.brokers());
    rng.shuffle(&mut replicas);
    replicas.sort_by_key(|id| !stage.cluster.can_spare(&[*id]));
    replicas.truncate(one_of(rng, &[2, 3]));
    replicas.reverse();
    let (table, is_done) = (
        Table::create(cluster, replicas, rng),
        AtomicBool::new(false),
    );
    thread::scope(|scope| {
        let writer = Writer::new(&table, rng.fork());
        scope.spawn(|| on_own_machine(&cluster.network, writer.run(&is_done)));
        wait(rng.u64(4000..10_000));
        let mut mishap: Mishap = misses_removals;
        for _ in 0..rng.u8(3..8) {
            let follower = (table.replicas.iter().copied()).rfind(|id| Some(*id) != table.leader());
            let node = table.outsider().or(follower).expect("two replicas");
            table.throttle(rng);
            stage.run(|| mishap(stage, &table, node, rng));
            wait_for_progress(&table, rng);
            stage.between_faults(rng);
            mishap = Weights::of(MISHAPS).pick(rng);
        }
        table.unthrottle();
        cluster.network.spare_connections();
        wait(rng.u64(..3000));
        is_done.store(true, Ordering::Relaxed);
    });
}

fn wait_until(timeout_ms: u64, holds: impl Fn() -> Option<bool>) {
    let deadline_ms = now_ms() + timeout_ms;
    while holds() != Some(true) && now_ms() < deadline_ms {
        wait(50);
    }
}

/// Waits until the replica that is behind has copied something more, and has some share of its leader's offsets.
fn wait_for_progress(table: &Table<'_>, rng: &mut Rng) {
    let end_of = |node: Option<i32>| table.log(node?, Log::log_end_offset);
    wait_until(STEP_TIMEOUT_MS, || {
        Some(table.outsider().is_none() || end_of(table.outsider()).is_some())
    });
    let (before, percent) = (end_of(table.outsider()), one_of(rng, &[1, 20, 50, 80, 95]));
    wait_until(STEP_TIMEOUT_MS, || {
        let Some(outsider) = table.outsider() else {
            return Some(true);
        };
        let end = end_of(Some(outsider))?;
        Some(Some(end) != before && end * 100 >= end_of(table.leader())? * percent)
    });
}

/// The replica is away until its leader has stopped waiting for it, and has removed tombstones or markers.
fn misses_removals(stage: &Stage<'_>, table: &Table<'_>, id: i32, rng: &mut Rng) -> Option<()> {
    let node = stage
        .claim_node(id)
        .filter(|_| stage.cluster.can_spare(&[id]))?;
    announce("removals past a copy", format_args!("node {id} is away"));
    let removals = || table.log(table.leader()?, Log::removals);
    stay_away(stage, &node, rng, || {
        wait(patience_ms());
        let before = removals();
        wait_until(2 * STEP_TIMEOUT_MS, || Some(Some(removals()?) != before));
        wait(1500);
    })?;
    if rng.u8(..4) == 0 {
        ambush(stage, &node, rng, "outdated");
    }
    Some(())
}

fn leader_changes(stage: &Stage<'_>, table: &Table<'_>, _: i32, rng: &mut Rng) -> Option<()> {
    let node = stage.claim_node(table.leader()?)?;
    announce("new leader for a copy", format_args!("{}", node.plan.id));
    stop_or_kill(&node, rng);
    if rng.u8(..3) == 0 && stage.may_damage(node.plan) {
        stage.damage(node.plan, Loss::Unsynced);
        power_cycle(stage, &node, rng);
    }
    wait(rng.u64(..4000));
    node.start();
    Some(())
}

/// The other replicas go down, until this one leads if the topic allows that.
fn is_left_alone(stage: &Stage<'_>, table: &Table<'_>, id: i32, rng: &mut Rng) -> Option<()> {
    let others = Vec::from_iter(table.replicas.iter().copied().filter(|other| *other != id));
    stage.cluster.can_spare(&others).then_some(())?;
    announce("copy left alone", format_args!("node {id}"));
    let nodes = Vec::from_iter(others.iter().filter_map(|id| stage.claim_node(*id)));
    nodes.iter().for_each(|node| stop_or_kill(node, rng));
    if rng.u8(..3) == 0 {
        let (node, file) = (stage.claim_node(id), one_of(rng, COPY_FILES));
        node.inspect(|node| ambush(stage, node, rng, file));
    }
    wait_until(STEP_TIMEOUT_MS, || Some(table.leader()? == id));
    wait(rng.u64(..4000));
    nodes.iter().for_each(|node| node.start());
    Some(())
}

/// Or its leader does, whose cleaner has more to do.
fn crashes(stage: &Stage<'_>, table: &Table<'_>, id: i32, rng: &mut Rng) -> Option<()> {
    let id = table.leader().filter(|_| rng.u8(..3) == 0).unwrap_or(id);
    let (node, file) = (stage.claim_node(id)?, one_of(rng, COPY_FILES));
    announce("crash in a copy", format_args!("node {id}, *{file}*"));
    ambush(stage, &node, rng, file);
    Some(())
}

fn runs_out_of_space(stage: &Stage<'_>, _: &Table<'_>, id: i32, rng: &mut Rng) -> Option<()> {
    let (node, free_bytes) = (stage.claim_node(id)?, one_of(rng, &[500, 3000, 20_000]));
    announce(
        "no room for a copy",
        format_args!("node {id}, {free_bytes} bytes are free"),
    );
    stage.cluster.exposure.on_short_of_space(node.plan.id);
    node.disk.set_nearly_full(free_bytes);
    wait(rng.u64(2000..8000));
    node.disk.set_full(false);
    Some(())
}

fn loses_segments(stage: &Stage<'_>, _: &Table<'_>, id: i32, rng: &mut Rng) -> Option<()> {
    let node = (stage.claim_node(id)).filter(|node| stage.may_damage(node.plan))?;
    announce("holes in a copy", format_args!("node {id}"));
    stage.damage(node.plan, Loss::Synced);
    stop_or_kill(&node, rng);
    one_of(rng, &[remove_segments, remove_segments, remove_files])(stage, &node, rng);
    node.start();
    Some(())
}

fn is_moved(_: &Stage<'_>, table: &Table<'_>, id: i32, _: &mut Rng) -> Option<()> {
    table.move_replica(id)?;
    announce("move of a copy", format_args!("node {id}"));
    Some(())
}

fn records_are_deleted(_: &Stage<'_>, table: &Table<'_>, _: i32, rng: &mut Rng) -> Option<()> {
    let leader = table.leader()?;
    let offset = rng.i64(0..=table.log(leader, Log::high_watermark)?);
    announce("deletion past a copy", format_args!("up to {offset}"));
    table.delete_records(leader, offset);
    Some(())
}

fn any_fault(stage: &Stage<'_>, _: &Table<'_>, _: i32, rng: &mut Rng) -> Option<()> {
    Weights::of(FAULTS).pick(rng)(stage, rng)
}
