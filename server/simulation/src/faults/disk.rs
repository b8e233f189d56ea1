//! Faults of disks, and what operators do to them.

use std::path::{Path, PathBuf};

use fastrand::Rng;
use simulation_machine::disk::{Backup, Disk, Operation, Speed};

use super::process::{power_cycle, stop_or_kill};
use super::stage::{Claim, Stage, announce, duration_ms, wait};
use crate::exposure::Loss;
use crate::plan::{METADATA_LOG, one_of};

pub(super) const WHOLE_DISK: &str = "";
const SECOND_LOG_DIR: &str = "data1";

pub(super) fn slow_sync(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let (node, max_ms) = (stage.any_node(rng), one_of(rng, &[20, 200, 2000]));
    announce(
        "slow fsync",
        format_args!("node {}, up to {max_ms} ms", node.plan.id),
    );
    node.disk.set_sync_delay(max_ms);
    wait(rng.u64(2000..8000));
    node.disk.set_sync_delay(0);
    Some(())
}

pub(super) fn slow(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.any_node(rng);
    let speed = Speed {
        call_ms: one_of(rng, &[2, 20]),
        bytes_per_ms: one_of(rng, &[500, 20_000]),
    };
    announce(
        "slow disk",
        format_args!("node {}, {speed:?}", node.plan.id),
    );
    node.disk.set_speed(Some(speed));
    wait(rng.u64(2000..8000));
    node.disk.set_speed(None);
    Some(())
}

/// Small writes succeed for a while, and large ones and reservations fail.
pub(super) fn nearly_full(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |_| true)?;
    let (id, free_bytes) = (node.plan.id, one_of(rng, &[2000, 10_000, 100_000]));
    announce(
        "nearly full disk",
        format_args!("node {id}, {free_bytes} bytes are free"),
    );
    stage.cluster.exposure.on_short_of_space(node.plan.id);
    node.disk.set_nearly_full(free_bytes);
    wait(duration_ms(rng));
    tracing::info!("node {id} has space again");
    node.disk.set_full(false);
    Some(())
}

/// A node that survives it must recover without a restart.
pub(super) fn full(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |_| true)?;
    announce("full disk", format_args!("node {}", node.plan.id));
    stage.cluster.exposure.on_short_of_space(node.plan.id);
    node.disk.set_full(true);
    wait(duration_ms(rng));
    tracing::info!("node {} has space again", node.plan.id);
    node.disk.set_full(false);
    Some(())
}

/// One call fails, in a running node or in its start. The node is restarted later.
pub(super) fn io_error(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let operation = one_of(rng, &[Operation::Read, Operation::Write, Operation::Sync]);
    with_io_error(stage, rng, operation, |disk, rng| {
        if !(operation == Operation::Read && rng.bool() && disk.fail_mapped_reads()) {
            disk.fail_next(operation, rng.u32(..25));
        }
    })
}

/// The sync of a round of the journal fails.
pub(super) fn failed_round(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    with_io_error(stage, rng, Operation::Sync, |disk, rng| {
        // With slow syncs, the logs are sampled before their segments make up for the round.
        disk.set_sync_delay(one_of(rng, &[0, 20, 300]));
        disk.fail_next_sync_of("journal-");
    })
}

/// Lets a node run for a while on a disk on which `arm` has set an error of `operation`, and restarts it.
fn with_io_error(
    stage: &Stage<'_>,
    rng: &mut Rng,
    operation: Operation,
    arm: impl FnOnce(&Disk, &mut Rng),
) -> Option<()> {
    let loses_data = operation == Operation::Sync;
    let node = stage.claim(rng, |node| !loses_data || stage.may_damage(node))?;
    announce(
        "I/O error",
        format_args!("node {}, {operation:?}", node.plan.id),
    );
    if loses_data {
        stage.damage(node.plan, Loss::Unsynced);
        // It may be starting, and have yet to sync the logs of its last run.
        stage.cluster.observer.on_failed_writeback(node.plan.id);
    }
    if rng.u8(..3) == 0 {
        stop_or_kill(&node, rng);
        if loses_data {
            // A start waits for what the last run has left unsynced, so that is what may be lost.
            stage.cluster.observer.on_data_loss(node.plan.id);
        }
        node.start();
    }
    node.allow_failure();
    arm(&node.disk, rng);
    wait(rng.u64(1000..6000));
    stop_or_kill(&node, rng);
    node.disk.clear_faults();
    if loses_data {
        // What a failed fsync did not write is gone once it has left the page cache.
        power_cycle(stage, &node, rng);
    }
    node.start();
    Some(())
}

/// A node starts without one of its log directories, and later with it again.
pub(super) fn directory_away(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |node| node.log_dirs > 1)?;
    announce(
        "directory away",
        format_args!("{SECOND_LOG_DIR} of node {}", node.plan.id),
    );
    stop_or_kill(&node, rng);
    let exposure = &stage.cluster.exposure;
    let folders = sorted_entries(&node.disk.root().join(SECOND_LOG_DIR));
    exposure.set_away(node.plan.id, folders);
    node.disk.detach(SECOND_LOG_DIR);
    node.start();
    if !node.roles().is_controller {
        // A broker that finds no metadata refuses to start, since they may be in that directory.
        node.allow_failure();
    }
    wait(duration_ms(rng));
    stop_or_kill(&node, rng);
    node.disk.attach(SECOND_LOG_DIR);
    exposure.set_away(node.plan.id, Vec::new());
    node.start();
    Some(())
}

pub(super) fn emptied(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |node| stage.may_damage(node))?;
    let path = one_of(rng, &[WHOLE_DISK, SECOND_LOG_DIR][..node.plan.log_dirs]);
    replace(stage, &node, rng, "emptied disk", path, None)
}

pub(super) fn older_copy(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |node| {
        stage.may_damage(node) && stage.backup(node.id).is_some()
    })?;
    let backup = stage.backup(node.plan.id)?;
    replace(stage, &node, rng, "older copy", WHOLE_DISK, Some(&backup))
}

/// A node's copy of the metadata is gone, or older than its records.
pub(super) fn older_metadata(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |node| node.is_broker)?;
    let backup = stage.backup(node.plan.id).filter(|_| rng.bool());
    replace(
        stage,
        &node,
        rng,
        "older metadata",
        METADATA_LOG,
        backup.as_deref(),
    )
}

pub(super) fn lost_files(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |node| node.is_broker && stage.may_damage(node))?;
    stage.damage(node.plan, Loss::Synced);
    stop_or_kill(&node, rng);
    remove_files(stage, &node, rng);
    wait(duration_ms(rng));
    node.start();
    Some(())
}

/// Removes the folders of some partitions from a node that is down, or their newest segments.
pub(super) fn remove_files(stage: &Stage<'_>, node: &Claim<'_>, rng: &mut Rng) {
    let (takes_folders, percent) = (rng.bool(), one_of(rng, &[25, 75]));
    announce(
        if takes_folders {
            "lost folders"
        } else {
            "lost segments"
        },
        format_args!("node {}", node.plan.id),
    );
    stage.damage(node.plan, Loss::Synced);
    for folder in node.log_dirs().flat_map(|dir| sorted_entries(&dir)) {
        let is_segment =
            |path: &PathBuf| path.extension().is_some_and(|extension| extension == "log");
        if let Some(newest) = sorted_entries(&folder).into_iter().rfind(is_segment)
            && !folder.ends_with(METADATA_LOG)
            && rng.u8(..100) < percent
        {
            let path = if takes_folders { folder } else { newest };
            node.disk.erase(
                path.strip_prefix(node.disk.root())
                    .expect("a path of this disk"),
            );
        }
    }
    stage.cluster.observer.on_disk_replaced(node.plan.id);
}

/// None if `path` is no directory.
pub(super) fn sorted_entries(path: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    let mut paths: Vec<_> = entries.map(|entry| entry.path()).collect();
    paths.sort();
    paths
}

/// Restarts a node after what is under `path` was replaced by `backup`, or else emptied. A controller loses its metadata only
/// within the quorum's budget of lost disks.
pub(super) fn replace(
    stage: &Stage<'_>,
    node: &Claim<'_>,
    rng: &mut Rng,
    name: &str,
    path: &str,
    backup: Option<&Backup>,
) -> Option<()> {
    let _lost = if path != SECOND_LOG_DIR && node.setup().is_controller {
        Some(stage.cluster.quorum.lose_disk(node.plan.id)?)
    } else {
        None
    };
    announce(name, format_args!("node{}/{path}", node.plan.id));
    swap(stage, node, rng, path, backup);
    wait(duration_ms(rng));
    node.start();
    Some(())
}

/// Ends a node's run, and replaces what is under `path` by `backup`, or else empties it.
pub(super) fn swap(
    stage: &Stage<'_>,
    node: &Claim<'_>,
    rng: &mut Rng,
    path: &str,
    backup: Option<&Backup>,
) {
    if path != METADATA_LOG {
        stage.damage(node.plan, Loss::Synced);
    }
    stop_or_kill(node, rng);
    if backup.is_some() && path != METADATA_LOG {
        stage.cluster.exposure.on_restored(node.plan.id);
    }
    match backup {
        Some(backup) => node.disk.restore(backup, path),
        None => node.disk.empty(path),
    }
    stage.cluster.observer.on_disk_replaced(node.plan.id);
}
