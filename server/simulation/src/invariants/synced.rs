//! What a log takes to be on disk is there. The simulated disk knows what a power cut would leave, so a missing fsync
//! shows at once, and not only if the power fails before the next one.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use simulation_machine::disk::Disk;

use super::sample::ReplicaSample;
use super::{files, journal};
use crate::verdict::{Verdict, ensure};

const FLUSHED: &str = "what is flushed is on disk";
const ABORT_BYTES: usize = 34;
/// Where an entry of a transaction index has the offset of its marker.
const MARKER_AT: usize = 18;

/// Judges what the log in `dir` has flushed since `before`, a sample with the same batches, or else all of it.
pub(super) fn check(
    disk: &Disk,
    dir: &Path,
    before: Option<&ReplicaSample>,
    now: &ReplicaSample,
) -> Verdict {
    let (start, end) = (now.status.log_start_offset, now.synced_offset);
    let is_unchanged = before.is_some_and(|before| {
        (before.synced_offset, before.status.recovery_point) == (end, now.status.recovery_point)
    });
    // A start that completes a swap or a restore need not sync the new names, since the next one would do it again.
    if now.is_first || is_unchanged || end <= start {
        return Ok(());
    }
    let from = start.max(before.map_or(0, |before| before.status.recovery_point));
    let relative = |path: &Path| {
        let relative = path.strip_prefix(disk.root());
        relative.expect("a path of this disk").to_owned()
    };
    let journaled = LazyCell::new(|| {
        let copies = journal::batches_of(dir, |path| disk.synced_bytes(&relative(path)));
        BTreeMap::from_iter(
            copies
                .into_iter()
                .map(|it| ((it.segment_base_offset, it.position), it.batch)),
        )
    });
    let require = |path: &Path, position, bytes: &[u8]| {
        ensure!(
            disk.has_synced(&relative(path), position, bytes),
            FLUSHED,
            "the log is synced up to {end}, but a power cut may take {} bytes at {position} of {}",
            bytes.len(),
            path.display()
        );
        Ok(())
    };
    let segments = &now.status.segments;
    let first = segments.partition_point(|(base, _)| *base <= from).max(1) - 1;
    for (index, &(base_offset, _)) in segments.iter().enumerate().skip(first) {
        let next = segments.get(index + 1).map_or(i64::MAX, |next| next.0);
        let batches = now.contents.reaching(base_offset).iter();
        let (path, mut position) = (files::segment_path(dir, base_offset), 0);
        for batch in batches.take_while(|batch| batch.last_offset() < end.min(next)) {
            // A replay creates no segment, and begins at the recovery point.
            let is_journaled = || {
                let copy = journaled.get(&(base_offset, position));
                copy.is_some_and(|copy| copy.bytes == batch.bytes)
                    && disk.has_synced(&relative(&path), 0, &[])
            };
            let may_be_journaled = batch.last_offset() >= now.status.recovery_point;
            if batch.last_offset() >= from && !(may_be_journaled && is_journaled()) {
                require(&path, position, &batch.bytes)?;
            }
            position += batch.bytes.len();
        }
        if let Some((path, aborts)) = aborts_below(&path, now.status.recovery_point) {
            require(&path, 0, &aborts)?;
        }
    }
    let path = dir.join("partition.metadata");
    match std::fs::read(&path) {
        Ok(topic_id) if !now.contents.visible().is_empty() => require(&path, 0, &topic_id),
        _ => Ok(()),
    }
}

/// The transaction index of `segment`, and its entries for the markers below `offset`, if it has any.
fn aborts_below(segment: &Path, offset: i64) -> Option<(PathBuf, Vec<u8>)> {
    let path = segment.with_extension("txnindex");
    let mut bytes = std::fs::read(&path).ok()?;
    let is_below = |entry: &&[u8]| {
        let marker = entry[MARKER_AT..].first_chunk();
        marker.is_some_and(|marker| i64::from_be_bytes(*marker) < offset)
    };
    let count = bytes
        .as_chunks::<ABORT_BYTES>()
        .0
        .iter()
        .map(|entry| &entry[..])
        .take_while(is_below)
        .count();
    bytes.truncate(count * ABORT_BYTES);
    (count > 0).then_some((path, bytes))
}
