//! The file `txnindex-checksums`, by which a start notices a damaged transaction index, and the rebuild of an index that
//! is damaged while the broker runs.
//!
//! The file has a line for each index: the segment's base offset, a number of entries, and the CRC-32C of so many. It is
//! not synced and may be stale. A mismatch only makes the start rebuild that index from the batches.

use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;

use super::listing::{Listing, TXN_CHECKSUMS, remove};
use super::producers::{Replay, aborted};
use super::{Log, Rewrites};
use crate::checkpoint::{Durability, read_text, write_atomically};
use crate::errors::{StorageError, is_transient};
use crate::producer_state::ProducerStateManager;
use crate::segment::Segment;
use crate::segment::list::SegmentList;

/// Adds those `segments` to the lost transaction indexes of `listing` whose index does not have its checksum.
/// Returns the text of the file.
pub(super) fn find_damaged_txn_indexes(
    dir: &Path,
    listing: &mut Listing,
    segments: &[Arc<Segment>],
) -> Result<String, StorageError> {
    let text = match (listing.has_txn_checksums).then(|| read_text(&dir.join(TXN_CHECKSUMS))) {
        None | Some(Err(StorageError::Corrupt { .. })) => return Ok(String::new()),
        Some(text) => text?.unwrap_or_default(),
    };
    for (base_offset, count, crc) in text.lines().filter_map(parse_line) {
        let Ok(at) = segments.binary_search_by_key(&base_offset, |it| it.base_offset()) else {
            continue;
        };
        let index = &segments[at].txn_index;
        match index.checksum_of_first(count) {
            Ok(found) if found == crc => {}
            Err(error) if is_transient(&error) => {
                return Err(StorageError::io("read", index.path(), error));
            }
            _ => drop(listing.lost_txn_indexes.insert(base_offset)),
        }
    }
    Ok(text)
}

fn parse_line(line: &str) -> Option<(i64, usize, u32)> {
    let mut fields = line.split(' ');
    Some((
        fields.next()?.parse().ok()?,
        fields.next()?.parse().ok()?,
        fields.next()?.parse().ok()?,
    ))
}

impl Log {
    /// Brings the file up to date, unless the log's files are being replaced. An error is only logged.
    pub(super) fn sweep_txn_checksums(&self) {
        if let Some(mut rewrites) = self.rewriting.try_lock()
            && self.check_open().is_ok()
        {
            self.write_txn_checksums(&mut rewrites.txn_checksums);
        }
    }

    /// Removes the file, if there is one, before those change other than by an append. The next
    /// sweep writes it again. An error is only logged.
    pub(super) fn forget_txn_checksums(&self, rewrites: &mut Rewrites) {
        if !std::mem::take(&mut rewrites.txn_checksums).is_empty()
            && let Err(error) = remove(&self.dir().join(TXN_CHECKSUMS))
        {
            tracing::warn!(%error, "a start may rebuild transaction indexes that are sound");
        }
    }

    /// Writes the file, unless it would have the text that was last `written`. The caller holds the rewriting lock.
    pub(super) fn write_txn_checksums(&self, written: &mut String) {
        let mut text = String::new();
        for segment in self.segments.load().as_slice() {
            if let Some((count @ 1.., crc)) = segment.txn_index.checksum() {
                // Writing to a string cannot fail.
                let _ = writeln!(text, "{} {count} {crc}", segment.base_offset());
            }
        }
        if text != *written {
            match write_atomically(
                &self.dir(),
                TXN_CHECKSUMS,
                text.as_bytes(),
                Durability::Cached,
            ) {
                Ok(()) => *written = text,
                Err(error) => tracing::warn!(%error, "the transaction indexes stay unchecked"),
            }
        }
    }

    /// Builds the transaction index of `segment` again from the batches. The caller holds the rewriting lock, and the
    /// writer lock if it is the active one.
    pub(super) fn rebuild_txn_index(&self, segment: &Arc<Segment>) -> Result<(), StorageError> {
        let (segments, dir) = (self.segments.load(), self.dir());
        let up_to_it = &segments.as_slice()[..=segments.index_for(segment.base_offset())];
        let replay = Replay {
            epoch_at: &|offset| self.epoch_to_check(offset),
            ..Replay::to_the_end(&dir, segment.base_offset())
        };
        let failed = |error| StorageError::io("rebuild", segment.txn_index.path(), error);
        let draft = segment.txn_index.draft().map_err(failed)?;
        let mut written = Ok(());
        let skipped = Self::rebuild_producers(
            &mut ProducerStateManager::keeping(self.topic_partition.clone(), []),
            &SegmentList::new(up_to_it.to_vec()),
            &replay,
            |holder, txn| {
                if txn.is_aborted && written.is_ok() && Arc::ptr_eq(holder, segment) {
                    written = draft.append_buffered(aborted(txn));
                }
            },
        )?;
        if !skipped.is_empty() {
            if !self.defects.damage.is_any() {
                self.list_recovered_damage()?;
            }
            let reason = "the index is damaged, and so are batches that it is built from";
            return Err(StorageError::corrupt(segment.txn_index.path(), reason));
        }
        (written.and_then(|()| segment.txn_index.replace_by(&draft))).map_err(failed)?;
        self.sync_dir()
    }
}
