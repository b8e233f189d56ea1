//! The files in a partition's directory, and finishing what a crash interrupted there.

use std::collections::BTreeSet;
use std::path::Path;

use highwater_host::{fs, salvage};

use super::old_format::refuse_old_format;
use super::recovery_mark::RECOVERY_MARK;
use super::truncated_file::TruncatedFile;
use crate::checkpoint::{PARTITION_METADATA, START_SUFFIX};
use crate::errors::{StorageError, if_found};
use crate::producer_state::evicted_file::{EVICTED_SUFFIX, EXPECTED_SUFFIX};
use crate::producer_state::snapshot_file;
use crate::record_batch::{BATCH_HEADER_BYTES, BatchError, BatchHeader, verify_crc};
use crate::segment::{
    CLEANED_SUFFIX, DELETED_SUFFIX, INDEX_SUFFIX, LOG_LAST, LOG_SUFFIX, SWAP_SUFFIX,
    TIME_INDEX_SUFFIX, TXN_INDEX_SUFFIX, base_offset_of, file_name,
};

/// The name of the file that lists the [gaps of compaction](super::compaction_history::gaps).
pub(super) const GAPS: &str = "gaps";
/// The name of the file that lists the known holes: one line for each, with its first offset and its end offset. It is
/// needed because opening a log removes the other evidence.
pub(super) const HOLES: &str = "holes";
/// The name of the file that tells of [removed tombstones and markers](super::compaction_history::removals).
pub(super) const REMOVALS: &str = "removals";
/// The name of the file that tells [where a copy is a whole table](super::compaction_history::whole_from).
pub(super) const WHOLE_FROM: &str = "whole-from";
/// The names of the files of an [outdated log](super::outdated).
pub(super) const OUTDATED_LOG: &str = "outdated-log";
pub(super) const OUTDATED_LOG_BEGUN: &str = "outdated-log.begun";
/// The name of the file that tells of [lost records at the log's end](super::incomplete).
pub(super) const INCOMPLETE: &str = "incomplete";
/// The name of the file that tells that [`acks=all` has been synced](super::sync_state::evidence).
pub(super) const SYNCED: &str = "synced";
/// The name of the file with the [checksums of the transaction indexes](super::txn_checksums).
pub(super) const TXN_CHECKSUMS: &str = "txnindex-checksums";
/// The name of the file that tells of a [restored segment](super::restored).
pub(super) const RESTORED: &str = "restored";
/// The name of the file that says that [damage may hide the end of transactions](super::defects::undecided).
pub(super) const UNDECIDED: &str = "undecided";
/// The files above, which describe a log's records and must not outlive them.
pub(crate) const LOG_STATE_FILES: [&str; 10] = [
    SYNCED,
    RESTORED,
    TXN_CHECKSUMS,
    INCOMPLETE,
    GAPS,
    HOLES,
    REMOVALS,
    WHOLE_FROM,
    OUTDATED_LOG,
    OUTDATED_LOG_BEGUN,
];
pub(super) const OUTDATED_SUFFIX: &str = ".outdated";
pub(super) const OUTDATED_LOG_SUFFIX: &str = ".log.outdated";
const LOG_SWAP_SUFFIX: &str = ".log.swap";
/// The suffix of an empty file that marks a segment as the placeholder for lost ones: an empty one, which a crash can
/// leave too, or one with [abort markers](super::lost_markers).
pub(super) const LOST_SUFFIX: &str = ".lost";

/// The files in a partition's directory, by kind. The sets hold the offsets in the files' names.
#[derive(Debug, Default)]
pub(super) struct Listing {
    pub(super) logs: BTreeSet<i64>,
    pub(super) indexes: BTreeSet<i64>,
    pub(super) time_indexes: BTreeSet<i64>,
    pub(super) txn_indexes: BTreeSet<i64>,
    /// The segments whose aborted transactions may be lost: the transaction index is empty or fails its checksum, or
    /// it is absent and so is another index, as after `rm *index`. A segment without aborts has both sparse indexes and no such file.
    pub(super) lost_txn_indexes: BTreeSet<i64>,
    pub(super) snapshots: BTreeSet<i64>,
    /// The names of all `.start` files.
    pub(super) start_files: BTreeSet<String>,
    pub(super) has_metadata: bool,
    pub(super) has_mark: bool,
    pub(super) has_evicted: bool,
    pub(super) has_holes: bool,
    pub(super) is_incomplete: bool,
    pub(super) has_evidence: bool,
    pub(super) has_gaps: bool,
    pub(super) has_txn_checksums: bool,
    pub(super) has_removals: bool,
    pub(super) has_restored: bool,
    pub(super) has_whole_from: bool,
    pub(super) has_undecided: bool,
    pub(super) has_begun_outdating: bool,
    /// The names of all `.outdated` files.
    pub(super) outdated_files: BTreeSet<String>,
    pub(super) outdated_logs: BTreeSet<i64>,
    pub(super) truncated: Vec<TruncatedFile>,
    /// The base offsets of segments whose batches were removed from outside, as their time indexes or a
    /// [`LOST_SUFFIX`] tell.
    pub(super) removed_logs: Vec<i64>,
    pub(super) placeholders: BTreeSet<i64>,
    swapped_logs: BTreeSet<i64>,
    swapped_txn_indexes: BTreeSet<i64>,
    leftovers: Vec<String>,
}

impl Listing {
    /// Lists the partition directory `dir`. Changes no file.
    pub(super) fn of(dir: &Path) -> Result<Self, StorageError> {
        let failed = |error| StorageError::io("list", dir, error);
        let mut listing = Self::default();
        for file in fs::read_dir(dir).map_err(failed)? {
            let file = file.map_err(failed)?;
            let name = file.file_name();
            let Some(name) = name.to_str() else { continue };
            if let Some(base_offset) = base_offset_of(name, LOG_SUFFIX) {
                listing.logs.insert(base_offset);
            } else if let Some(base_offset) = base_offset_of(name, INDEX_SUFFIX) {
                listing.indexes.insert(base_offset);
            } else if let Some(base_offset) = base_offset_of(name, TIME_INDEX_SUFFIX) {
                listing.time_indexes.insert(base_offset);
            } else if let Some(base_offset) = base_offset_of(name, TXN_INDEX_SUFFIX) {
                listing.txn_indexes.insert(base_offset);
                if file.metadata().map_err(failed)?.len() == 0 {
                    listing.lost_txn_indexes.insert(base_offset);
                }
            } else if let Some(base_offset) = base_offset_of(name, LOST_SUFFIX) {
                listing.placeholders.insert(base_offset);
            } else if let Some(offset) = snapshot_file::snapshot_offset(name) {
                listing.snapshots.insert(offset);
            } else if name.ends_with(EVICTED_SUFFIX) || name.ends_with(EXPECTED_SUFFIX) {
                listing.has_evicted = true;
            } else if name.ends_with(START_SUFFIX) {
                listing.start_files.insert(name.to_owned());
            } else if name == PARTITION_METADATA {
                listing.has_metadata = true;
            } else if name == RECOVERY_MARK {
                listing.has_mark = true;
            } else if name == HOLES {
                listing.has_holes = true;
            } else if name == INCOMPLETE {
                listing.is_incomplete = true;
            } else if name == SYNCED {
                listing.has_evidence = true;
            } else if name == GAPS {
                listing.has_gaps = true;
            } else if name == TXN_CHECKSUMS {
                listing.has_txn_checksums = true;
            } else if name == RESTORED {
                listing.has_restored = true;
            } else if name == REMOVALS {
                listing.has_removals = true;
            } else if name == OUTDATED_LOG_BEGUN {
                listing.has_begun_outdating = true;
            } else if name == WHOLE_FROM {
                listing.has_whole_from = true;
            } else if name == UNDECIDED {
                listing.has_undecided = true;
            } else if name.ends_with(OUTDATED_SUFFIX) {
                listing.outdated_files.insert(name.to_owned());
                listing
                    .outdated_logs
                    .extend(base_offset_of(name, OUTDATED_LOG_SUFFIX));
            } else if let Some(mut truncated) = TruncatedFile::parse(name) {
                truncated.bytes = file.metadata().map_err(failed)?.len();
                listing.truncated.push(truncated);
            } else if let Some(base_offset) = base_offset_of(name, LOG_SWAP_SUFFIX) {
                listing.swapped_logs.insert(base_offset);
            } else if let Some(base_offset) = base_offset_of(name, ".txnindex.swap") {
                listing.swapped_txn_indexes.insert(base_offset);
            } else if is_temporary(name) {
                listing.leftovers.push(name.to_owned());
            }
        }
        let is_bare = |at: &&i64| {
            let has_both = listing.indexes.contains(at) && listing.time_indexes.contains(at);
            !has_both
                && !listing.txn_indexes.contains(at)
                && !listing.swapped_txn_indexes.contains(at)
        };
        listing
            .lost_txn_indexes
            .extend(listing.logs.iter().filter(is_bare));
        // An interrupted swap leaves indexes without their batches too, and a failed roll empty ones.
        if listing.swapped_logs.is_empty() {
            let has_entries = |base_offset: &i64| {
                let index = dir.join(file_name(*base_offset, TIME_INDEX_SUFFIX));
                index.metadata().is_ok_and(|index| index.len() > 0)
            };
            let orphans = listing.time_indexes.difference(&listing.logs).copied();
            listing.removed_logs = orphans.filter(has_entries).collect();
        }
        let placeholders = listing.placeholders.intersection(&listing.logs);
        listing.removed_logs.extend(placeholders);
        Ok(listing)
    }

    /// Fails if a segment begins with a message of format 0 or 1. To be called before any file is changed.
    pub(super) fn refuse_old_formats(&self, dir: &Path) -> Result<(), StorageError> {
        for (bases, suffix) in [
            (&self.logs, LOG_SUFFIX),
            (&self.swapped_logs, LOG_SWAP_SUFFIX),
        ] {
            for base_offset in bases {
                refuse_old_format(&dir.join(file_name(*base_offset, suffix)), 0)?;
            }
        }
        Ok(())
    }

    /// Completes the swaps of compaction that a crash interrupted: each `.log.swap` replaces the segments whose offsets
    /// it covers.
    ///
    /// A swap renames the `.log` file to `.swap` last, and to its final name first, so that file tells how far the swap
    /// had come. The sparse indexes are rebuilt later; the transaction index is kept.
    pub(super) fn finish_swaps(&mut self, dir: &Path) -> Result<(), StorageError> {
        for base_offset in std::mem::take(&mut self.swapped_logs) {
            let swap = dir.join(file_name(base_offset, LOG_SWAP_SUFFIX));
            let log = dir.join(file_name(base_offset, LOG_SUFFIX));
            let last_offset = verify_swap(&swap, base_offset)?;
            tracing::info!(segment = %log.display(), "finishing the swap of a compacted segment");
            let replaced = self.logs.range(base_offset..=last_offset).copied();
            for old in replaced.chain([base_offset]).collect::<BTreeSet<_>>() {
                for suffix in LOG_LAST {
                    remove(&dir.join(file_name(old, suffix)))?;
                }
                for bases in [
                    &mut self.logs,
                    &mut self.indexes,
                    &mut self.time_indexes,
                    &mut self.txn_indexes,
                ] {
                    bases.remove(&old);
                }
            }
            // Renamed last, so that the next start can do all this again.
            fs::sync_dir(dir)
                .and_then(|()| fs::rename(&swap, &log))
                .and_then(|()| fs::sync_dir(dir))
                .map_err(|error| StorageError::io("rename", &swap, error))?;
            self.logs.insert(base_offset);
        }
        for base_offset in std::mem::take(&mut self.swapped_txn_indexes) {
            let log = file_name(base_offset, LOG_SUFFIX);
            let is_of_old_log = dir.join(format!("{log}{CLEANED_SUFFIX}")).exists();
            let name = file_name(base_offset, TXN_INDEX_SUFFIX);
            let swap = dir.join(format!("{name}{SWAP_SUFFIX}"));
            if is_of_old_log || !self.logs.contains(&base_offset) {
                remove(&swap)?;
            } else {
                fs::rename(&swap, dir.join(name))
                    .map_err(|error| StorageError::io("rename", &swap, error))?;
                self.txn_indexes.insert(base_offset);
            }
        }
        Ok(())
    }

    /// Removes temporary and deleted files, and indexes and snapshots of no segment.
    pub(super) fn remove_leftovers(
        &self,
        dir: &Path,
        recovery_point: i64,
    ) -> Result<(), StorageError> {
        for name in &self.leftovers {
            remove(&dir.join(name))?;
        }
        for (bases, suffix) in [
            (&self.indexes, INDEX_SUFFIX),
            (&self.time_indexes, TIME_INDEX_SUFFIX),
            (&self.txn_indexes, TXN_INDEX_SUFFIX),
            (&self.placeholders, LOST_SUFFIX),
        ] {
            for base_offset in bases.difference(&self.logs) {
                remove(&dir.join(file_name(*base_offset, suffix)))?;
            }
        }
        for offset in self.stray_snapshots(recovery_point) {
            remove(&dir.join(snapshot_file::snapshot_file_name(offset)))?;
        }
        Ok(())
    }

    /// The offsets of the producer snapshots at which no segment begins, as an interrupted compaction leaves them. Two
    /// such snapshots are not stray: the newest, if it lies beyond the base offset of the last segment, as after a
    /// clean shutdown, and the one from which recovery begins.
    fn stray_snapshots(&self, recovery_point: i64) -> impl Iterator<Item = i64> {
        let flushed = (self.snapshots.range(..=recovery_point).next_back())
            .filter(|newest| self.logs.range(..=recovery_point).next_back() < Some(newest));
        let at_end = self
            .snapshots
            .last()
            .filter(|newest| self.logs.last() < Some(newest));
        let strays = self.snapshots.difference(&self.logs);
        strays
            .filter(move |offset| ![at_end, flushed].contains(&Some(*offset)))
            .copied()
    }
}

/// Checks every batch of a compacted segment before the segments that it replaces are deleted. Returns its last
/// offset, or `base_offset` if it is empty.
fn verify_swap(path: &Path, base_offset: i64) -> Result<i64, StorageError> {
    let failed = |error| StorageError::io("read", path, error);
    let file = fs::open(path).map_err(failed)?;
    let size = file.metadata().map_err(failed)?.len();
    let (mut position, mut last_offset) = (0, base_offset);
    while position < size {
        let corrupt = |error: BatchError| {
            StorageError::corrupt(path, format!("at position {position}: {error}"))
        };
        let read = |needed: usize| {
            let available = (size - position) as usize;
            if needed > available {
                return Err(corrupt(BatchError::Truncated { needed, available }));
            }
            let mut bytes = vec![0; needed];
            salvage::read_exact_at(&file, &mut bytes, position).map_err(failed)?;
            Ok(bytes)
        };
        let header = BatchHeader::parse(&read(BATCH_HEADER_BYTES)?).map_err(corrupt)?;
        verify_crc(&read(header.size_in_bytes())?).map_err(corrupt)?;
        last_offset = header.last_offset().max(base_offset);
        position += header.size_in_bytes() as u64;
    }
    Ok(last_offset)
}

/// Whether `name` is that of a file on its way into or out of the log: `.deleted`, `.cleaned`, `.swap` or `.tmp`.
pub(super) fn is_temporary(name: &str) -> bool {
    [DELETED_SUFFIX, CLEANED_SUFFIX, SWAP_SUFFIX, ".tmp"]
        .iter()
        .any(|suffix| name.ends_with(suffix))
}

/// Makes the names in `dir` durable.
pub(super) fn sync_dir(dir: &Path) -> Result<(), StorageError> {
    fs::sync_dir(dir).map_err(|error| StorageError::io("flush", dir, error))
}

/// Removes a file, if it exists.
pub(super) fn remove(path: &Path) -> Result<(), StorageError> {
    if_found(fs::remove_file(path))
        .map(drop)
        .map_err(|error| StorageError::io("remove", path, error))
}
