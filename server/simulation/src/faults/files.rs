//! Faults that change the files of logs without a word to the broker.

use std::path::{Path, PathBuf};

use fastrand::Rng;

use super::disk::sorted_entries;
use super::process::stop_or_kill;
use super::stage::{Claim, Stage, announce, duration_ms, wait};
use crate::exposure::Loss;
use crate::plan::{METADATA_LOG, one_of};

/// For a while the kernel fails to write some files, and memory is short. The node is restarted later, but its machine
/// is not.
pub(super) fn failed_writeback(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |node| node.is_broker && stage.may_damage(node))?;
    // An error in an open file soon takes its log offline, after which nothing else can happen to it.
    let (spares_open_files, percent) = (rng.bool(), one_of(rng, &[20, 100]));
    let files = if spares_open_files { "closed" } else { "all" };
    announce(
        "failed writeback",
        format_args!("node {}, {percent} % of {files} files", node.plan.id),
    );
    stage.damage(node.plan, Loss::Unsynced);
    // It may be starting, and have yet to open the logs of its last run.
    stage.cluster.observer.on_failed_writeback(node.plan.id);
    node.allow_failure();
    let mut failed = Vec::new();
    let mut fail = |rng: &mut Rng| {
        failed.extend(node.disk.fail_writeback(|path, is_open| {
            let is_spared = path.starts_with(METADATA_LOG) || (is_open && spares_open_files);
            !is_spared && rng.u8(..100) < percent
        }));
        stage.cluster.observer.on_lost_writes(node.plan.id, &failed);
    };
    for _ in 0..rng.u8(..if spares_open_files { 80 } else { 12 }) {
        fail(rng);
        wait(rng.u64(..400));
        node.disk.evict_closed_files();
    }
    wait(one_of(rng, &[0, 2000, 6000]));
    stop_or_kill(&node, rng);
    fail(rng);
    if rng.bool() {
        node.disk.evict_closed_files();
    }
    stage.cluster.observer.on_failed_writeback(node.plan.id);
    stage.cluster.observer.on_data_loss(node.plan.id);
    wait(duration_ms(rng));
    node.start();
    // An error that nobody has seen yet is reported to this run.
    node.allow_failure();
    wait(rng.u64(..3000));
    stop_or_kill(&node, rng);
    // Whatever that start has read from the cache alone is lost now.
    node.disk.evict_closed_files();
    stage.cluster.observer.on_data_loss(node.plan.id);
    node.start();
    Some(())
}

/// Some partitions lose any of their segments.
pub(super) fn lost_segments(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |node| node.is_broker && stage.may_damage(node))?;
    announce("holes", format_args!("node {}", node.plan.id));
    stage.damage(node.plan, Loss::Synced);
    stop_or_kill(&node, rng);
    remove_segments(stage, &node, rng);
    wait(duration_ms(rng));
    node.start();
    Some(())
}

/// Some segments lose their offset index or their time index, which costs no record.
pub(super) fn lost_indexes(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |node| node.is_broker)?;
    announce("lost indexes", format_args!("node {}", node.plan.id));
    stop_or_kill(&node, rng);
    let kinds: &[&str] = one_of(rng, &[&["index"], &["timeindex"], &["index", "timeindex"]]);
    let folders = log_dir_entries(&node).into_iter();
    let files = folders.flat_map(|folder| sorted_entries(&node.disk.root().join(folder)));
    for path in files {
        if kinds
            .iter()
            .any(|kind| path.extension() == Some(kind.as_ref()))
            && rng.bool()
        {
            node.disk.erase(&relative(&node, &path));
        }
    }
    node.start();
    Some(())
}

/// With their indexes or without. The node must be down.
pub(super) fn remove_segments(stage: &Stage<'_>, node: &Claim<'_>, rng: &mut Rng) {
    let percent = one_of(rng, &[10, 40]);
    let mut folders = log_dir_entries(node);
    folders.retain(|path| is_partition_folder(path));
    for folder in folders {
        let mut segments = sorted_entries(&node.disk.root().join(&folder));
        segments.retain(|path| path.extension().is_some_and(|extension| extension == "log"));
        let spared = usize::from(begins_with_one_offset(&segments) == Some(true));
        for segment in segments.into_iter().skip(spared) {
            if rng.u8(..100) >= percent {
                continue;
            }
            let kinds: &[&str] =
                one_of(rng, &[&["log"], &["log", "index", "timeindex", "txnindex"]]);
            for path in kinds.iter().map(|kind| segment.with_extension(kind)) {
                if path.exists() {
                    node.disk.erase(&relative(node, &path));
                }
            }
        }
    }
    stage.cluster.observer.on_disk_replaced(node.plan.id);
}

/// Whether the leader epochs put no more than one offset before the second of the `segments`. A log that has lost such a
/// first segment looks like one that retention has shortened.
fn begins_with_one_offset(segments: &[PathBuf]) -> Option<bool> {
    let second = segments.get(1)?;
    let base_offset: i64 = second.file_stem()?.to_str()?.parse().ok()?;
    let epochs = std::fs::read_to_string(second.with_file_name("leader-epoch-checkpoint"));
    let epochs = epochs.unwrap_or_default();
    let first = epochs.lines().nth(2).and_then(|line| line.split_once(' '));
    let start_offset = first.and_then(|(_, offset)| offset.trim_end().parse::<i64>().ok());
    Some(start_offset.is_none_or(|offset| offset + 1 >= base_offset))
}

/// A backup of the stopped node is later copied over its logs and checkpoints, which are not removed first.
pub(super) fn overlaid_copy(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |node| node.is_broker && stage.may_damage(node))?;
    announce("overlaid copy", format_args!("node {}", node.plan.id));
    node.stop();
    let backup = node.disk.backup();
    let mut copied = log_dir_entries(&node);
    let is_clean = |dir: PathBuf| dir.join(".kafka_cleanshutdown").exists();
    let was_clean = node.log_dirs().all(is_clean);
    node.start();
    wait(rng.u64(3000..12_000));
    (was_clean && stage.may_damage(node.plan)).then_some(())?;
    stage.damage(node.plan, Loss::Synced);
    stop_or_kill(&node, rng);
    // A folder that has since moved to another log directory would come back as a stray, which no other fault may cause.
    copied.retain(|path| !is_partition_folder(path) || node.disk.root().join(path).exists());
    for path in copied {
        node.disk.overlay(&backup, path);
    }
    stage.cluster.exposure.on_restored(node.plan.id);
    stage.cluster.observer.on_disk_replaced(node.plan.id);
    wait(duration_ms(rng));
    node.start();
    Some(())
}

/// All that is in the node's log directories but the metadata log.
fn log_dir_entries(node: &Claim<'_>) -> Vec<PathBuf> {
    let entries = node.log_dirs().flat_map(|dir| sorted_entries(&dir));
    let entries = entries.map(|path| relative(node, &path));
    entries
        .filter(|path| path != Path::new(METADATA_LOG))
        .collect()
}

/// Not one that is being moved or deleted.
fn is_partition_folder(path: &Path) -> bool {
    let name = path.to_string_lossy();
    name.ends_with(|last: char| last.is_ascii_digit())
}

fn relative(node: &Claim<'_>, path: &Path) -> PathBuf {
    let relative = path.strip_prefix(node.disk.root());
    relative.expect("a path of this disk").to_owned()
}
