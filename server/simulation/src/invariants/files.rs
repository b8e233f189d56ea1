//! Reads a node's files with the standard library: that meets no simulated fault, and no other thread runs meanwhile.

use std::fs::{self, File};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use highwater_storage::{LeaderEpoch, TopicId, TopicPartition};

use super::journal::{self, Copied};
use super::sample::{Batch, Checkpoints, Contents};
use crate::verdict::{Verdict, ensure, violated};

fn names(dir: &Path) -> impl Iterator<Item = String> {
    let entries = fs::read_dir(dir).into_iter().flatten();
    entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok())
}

pub(super) fn segment_path(dir: &Path, base_offset: i64) -> PathBuf {
    dir.join(format!("{base_offset:020}.log"))
}

pub(super) fn base_offsets(dir: &Path) -> Vec<i64> {
    let offsets = names(dir).filter_map(|name| name.strip_suffix(".log")?.parse().ok());
    let mut offsets: Vec<i64> = offsets.collect();
    offsets.sort_unstable();
    offsets
}

/// Whether a truncation to `offset` has been cut short in a log that still ends at `end_offset`: it has saved the
/// batches at `offset`, and removed a later segment.
pub(super) fn has_unfinished_truncation(dir: &Path, offset: i64, end_offset: i64) -> bool {
    let saved = names(dir).filter_map(|name| {
        let (first, time) = name.strip_suffix(".truncated")?.split_once(".log.")?;
        Some((first.parse::<i64>().ok()?, time.to_owned()))
    });
    let saved = Vec::from_iter(saved);
    let has_removed =
        |time| (saved.iter()).any(|(first, other)| other == time && *first >= end_offset);
    offset < end_offset && (saved.iter()).any(|(first, time)| *first == offset && has_removed(time))
}

/// Whether the first segment is the placeholder that a start puts where it has found the first segments removed.
pub(super) fn has_lost_head(dir: &Path) -> bool {
    let first = base_offsets(dir).first().map(|it| segment_path(dir, *it));
    first.is_some_and(|path| path.with_extension("lost").exists())
}

/// A range of a segment's bytes.
pub(super) fn read_range(dir: &Path, base_offset: i64, range: Range<u32>) -> Option<Bytes> {
    let mut bytes = vec![0; range.len()];
    let file = File::open(segment_path(dir, base_offset)).ok()?;
    file.read_exact_at(&mut bytes, range.start.into()).ok()?;
    Some(bytes.into())
}

/// The valid batches of one segment, and whether that is all of it.
pub(super) fn read_segment(dir: &Path, base_offset: i64) -> Option<(Contents, bool)> {
    read_replayed(dir, base_offset, &[])
}

/// As [`read_segment`], with those of the `journaled` batches that the segment has lost.
fn read_replayed(dir: &Path, base_offset: i64, journaled: &[Copied]) -> Option<(Contents, bool)> {
    let mut bytes = fs::read(segment_path(dir, base_offset)).ok()?;
    for copy in journaled {
        let end = copy.position + copy.batch.bytes.len();
        if copy.segment_base_offset == base_offset && copy.position <= bytes.len() {
            bytes.resize(bytes.len().max(end), 0);
            bytes[copy.position..end].copy_from_slice(&copy.batch.bytes);
        }
    }
    let (batches, is_whole) = Batch::parse_all(&bytes.into());
    let contents = Contents {
        start_offset: base_offset,
        end_offset: batches
            .last()
            .map_or(base_offset, |last| last.next_offset()),
        batches: Arc::new(batches),
    };
    Some((contents, is_whole))
}

/// The last segment. Unlike the others it is never missing in the middle of a compaction.
pub(super) fn read_tail(dir: &Path) -> Option<Contents> {
    Some(read_segment(dir, base_offsets(dir).pop()?)?.0)
}

/// The valid batches of a log in any state, with those that a start would take from the journal.
pub(super) fn read_all(dir: &Path) -> Contents {
    let mut journaled = journal::batches_of(dir, |path| fs::read(path).ok());
    let id = topic_id(dir);
    // Compaction may have rewritten what lies below the recovery point.
    let recovery_point = recovery_point(dir).unwrap_or(0);
    journaled.retain(|copy| {
        id.is_none_or(|id| id.0.as_u128() == copy.topic_id)
            && copy.batch.last_offset() >= recovery_point
    });
    let base_offsets = base_offsets(dir);
    let start_offset = base_offsets.first().copied().unwrap_or(0);
    let (mut batches, mut end_offset) = (Vec::new(), start_offset);
    let segments = base_offsets
        .into_iter()
        .filter_map(|base| read_replayed(dir, base, &journaled));
    for (segment, _) in segments {
        // In the middle of a compaction, segments may overlap.
        batches.extend_from_slice(segment.reaching(end_offset));
        end_offset = end_offset.max(segment.end_offset);
    }
    Contents {
        start_offset,
        end_offset,
        batches: Arc::new(batches),
    }
}

/// The batches with which a replica would lead: those of its outdated log, while its new copy has not replaced that.
pub(super) fn read_electable(dir: &Path) -> Contents {
    let log = read_all(dir);
    // The segments are being renamed, in either direction, and a start would rename them back.
    let begun = fs::read_to_string(dir.join("outdated-log.begun")).ok();
    let outdated = || {
        let text = (begun.clone()).or_else(|| fs::read_to_string(dir.join("outdated-log")).ok())?;
        let numbers = |line: usize| -> Option<Vec<i64>> {
            text.lines()
                .nth(line)?
                .split(' ')
                .map(|it| it.parse().ok())
                .collect()
        };
        let [replacement_offset, start_offset, end_offset, _] = numbers(0)?.try_into().ok()?;
        let mut batches = Vec::new();
        for base_offset in numbers(2)? {
            let path = segment_path(dir, base_offset);
            let renamed = fs::read(path.with_extension("log.outdated")).ok();
            let bytes = renamed.or_else(|| begun.as_ref().and(fs::read(path).ok()))?;
            batches.extend(Batch::parse_all(&bytes.into()).0);
        }
        let is_needed = log.end_offset < replacement_offset && log.start_offset < end_offset;
        (is_needed || begun.is_some()).then(|| Contents {
            start_offset,
            end_offset,
            batches: Arc::new(batches),
        })
    };
    outdated().unwrap_or(log)
}

/// A log that was closed cleanly.
pub(super) fn read_closed(dir: &Path, checkpoints: Checkpoints) -> Verdict<Contents> {
    let base_offsets = base_offsets(dir);
    let Some(&first) = base_offsets.first() else {
        violated!("valid-batches", "the log has no segment");
    };
    let (mut batches, mut end_offset) = (Vec::new(), first);
    for base_offset in base_offsets {
        let Some((segment, true)) = read_segment(dir, base_offset) else {
            violated!("valid-batches", "segment {base_offset} is damaged");
        };
        ensure!(
            base_offset >= end_offset,
            "valid-batches",
            "segment {base_offset} overlaps the one before it"
        );
        batches.extend_from_slice(&segment.batches);
        end_offset = segment.end_offset;
    }
    Ok(Contents {
        start_offset: first.max(checkpoints.log_start_offset.unwrap_or(0)),
        end_offset,
        batches: Arc::new(batches),
    })
}

/// The topic that a partition's directory belongs to.
pub(super) fn topic_id(dir: &Path) -> Option<TopicId> {
    let text = fs::read_to_string(dir.join("partition.metadata")).ok()?;
    text.split_once("topic_id:")?
        .1
        .split_whitespace()
        .next()?
        .parse()
        .ok()
}

/// Whether a file is in the partition's directory, or in that of its move to another log directory.
pub(super) fn belongs_to(file: &Path, name: &TopicPartition) -> bool {
    let dir = file.parent().and_then(Path::file_name).unwrap_or_default();
    let dir = dir.to_string_lossy();
    let suffix = dir.strip_prefix(&name.to_string());
    suffix.is_some_and(|suffix| suffix.is_empty() || suffix.starts_with('.'))
}

/// The directories that may hold a partition of this topic. A log directory that was away can bring a second one.
pub(super) fn find(log_dirs: &[PathBuf], name: &TopicPartition, id: TopicId) -> Vec<PathBuf> {
    let is_of_topic =
        |dir: &PathBuf| topic_id(dir).map_or_else(|| dir.is_dir(), |found| found == id);
    let dirs = log_dirs.iter().map(|dir| dir.join(name.to_string()));
    let mut found: Vec<_> = dirs.filter(is_of_topic).collect();
    if found.is_empty() {
        found.extend(complete_copy(log_dirs, name).filter(is_of_topic));
    }
    found
}

/// Between the two renames of a move, the log is the copy that has the id of a `-moved` directory.
fn complete_copy(log_dirs: &[PathBuf], name: &TopicPartition) -> Option<PathBuf> {
    let all = log_dirs.iter().flat_map(|dir| names(dir));
    all.filter(|found| found.starts_with(&format!("{name}.")))
        .find_map(|found| {
            let copy = format!("{}-future", found.strip_suffix("-moved")?);
            log_dirs
                .iter()
                .map(|dir| dir.join(&copy))
                .find(|dir| dir.is_dir())
        })
}

/// Whether none of the log directories is away.
pub(super) fn are_present(log_dirs: &[PathBuf]) -> bool {
    !log_dirs.is_empty()
        && log_dirs
            .iter()
            .all(|dir| dir.join("meta.properties").exists())
}

/// The checkpoints of the partition in `dir`.
pub(super) fn checkpoints(dir: &Path, name: &TopicPartition) -> Checkpoints {
    let prefix = format!("{} {} ", name.topic, name.partition);
    let entry = |file| {
        let text = fs::read_to_string(dir.with_file_name(file)).ok()?;
        text.lines()
            .find_map(|line| line.strip_prefix(&prefix)?.trim_end().parse().ok())
    };
    Checkpoints {
        log_start_offset: entry("log-start-offset-checkpoint"),
        recovery_point: entry("recovery-point-offset-checkpoint"),
        high_watermark: entry("replication-offset-checkpoint"),
        cleaner_offset: entry("cleaner-offset-checkpoint"),
    }
}

/// The checkpointed recovery point of the partition that `dir` is named after.
fn recovery_point(dir: &Path) -> Option<i64> {
    let (topic, index) = dir.file_name()?.to_str()?.rsplit_once('-')?;
    checkpoints(dir, &TopicPartition::new(topic, index.parse().ok()?)).recovery_point
}

/// The entries of `leader-epoch-checkpoint`.
pub(super) fn leader_epochs(dir: &Path) -> Vec<(LeaderEpoch, i64)> {
    let text = fs::read_to_string(dir.join("leader-epoch-checkpoint")).unwrap_or_default();
    let entry = |line: &str| {
        let (epoch, offset) = line.trim_end().split_once(' ')?;
        Some((LeaderEpoch(epoch.parse().ok()?), offset.parse().ok()?))
    };
    text.lines().filter_map(entry).collect()
}

/// Topic and partition of the logs that were set aside.
pub(super) fn strays(log_dir: &Path) -> Vec<(TopicId, i32)> {
    let stray = |name: String| {
        let (partition, _unique) = name.strip_suffix("-stray")?.rsplit_once('.')?;
        let index = partition.rsplit_once('-')?.1.parse().ok()?;
        Some((topic_id(&log_dir.join(&name))?, index))
    };
    let mut strays: Vec<_> = names(log_dir).filter_map(stray).collect();
    strays.sort_unstable();
    strays
}
