//! A follower's way across a gap of compaction that is wider than a segment's indexes can express.
//!
//! The batch behind such a gap cannot go into a segment that begins at the log's end, so its segment begins with it. A
//! start must take the gap between the two segments neither for a [hole](super::holes) nor for records that a crash has
//! lost, and the log must never end in it. So the segment gets its name only when the batch is on disk and the gap is
//! [listed](super::compaction_history::gaps).
//!
//! For example, the follower's log ends at offset 500 and the leader's next batch begins at 3,000,000,000. An index
//! entry has 31 bits for the distance from the base offset, so the batch goes into a new segment 3,000,000,000, and
//! `500..3000000000` is listed as a gap.

use std::io::IoSlice;
use std::sync::Arc;

use parking_lot::MutexGuard;

use super::compaction_history::gaps::Gaps;
use super::listing::Listing;
use super::open::OpenLog;
use super::{AppendOrigin, Log, Writer};
use crate::errors::{AppendError, StorageError};
use crate::index::can_index;
use crate::log_config::LogConfig;
use crate::record_batch::{BATCH_HEADER_BYTES, BatchHeader};
use crate::segment::{CLEANED_SUFFIX, LOG_LAST, Segment};

impl Log {
    /// Appends a follower's `batch` that lies so far beyond the log end, after compaction on the leader, that the
    /// 31-bit offsets of an index cannot reach it. It becomes the first batch of a new segment, which is returned.
    /// After an error the log is as it was, or offline.
    pub(super) fn append_behind_wide_gap(
        &self,
        writer: &mut MutexGuard<'_, Writer>,
        header: BatchHeader,
        batch: &[u8],
        config: &LogConfig,
        now_ms: i64,
    ) -> Result<Arc<Segment>, AppendError> {
        let gap = self.log_end_offset()..header.base_offset;
        // The rewriting lock must be taken before the writer lock.
        let _rewriting = MutexGuard::unlocked(writer, || self.rewriting.lock());
        self.check_open()?;
        if self.log_end_offset() != gap.start {
            let reason = format!("the log no longer ends at {}", gap.start);
            return Err(AppendError::UnexpectedOffset(reason));
        }
        let (old, dir) = (self.active_segment()?, &self.location().dir);
        self.remove_failed_append(writer, &old)?;

        // After an error, the next try overwrites these files, or the next start removes them.
        let staged = Segment::create_unreserved(dir, gap.end, CLEANED_SUFFIX, config)?;
        staged.write_at_end(&mut [IoSlice::new(batch)])?;
        let synced = staged.sync_batches();
        synced.map_err(|error| StorageError::io("flush", staged.path(), error.into_source()))?;
        self.list_gap(gap)?;
        Segment::rename_files(dir, header.base_offset, LOG_LAST, CLEANED_SUFFIX, "")?;
        let new = Arc::new(staged.reopen_in(dir, config));
        new.txn_index.assume_empty();
        self.switch_to(writer, &old, &new, now_ms);
        self.publish(
            writer,
            &new,
            &[(0, header, batch)],
            AppendOrigin::Replication,
            config,
            now_ms,
        )
        .inspect_err(|error| self.set_failed(error.clone()))?;
        Ok(new)
    }
}

impl OpenLog {
    /// Whether the offsets from `end_offset` to the segment `next` were skipped on purpose, and so are no sign of
    /// records lost in a crash: the gap is too wide for an index's 31-bit offsets, and the `gaps` file lists it.
    pub(super) fn is_wide_gap(
        &self,
        listing: &Listing,
        end_offset: i64,
        next: &Segment,
    ) -> Result<bool, StorageError> {
        let first = next.slice(0, next.size().min(BATCH_HEADER_BYTES as u32))?;
        let is_wide = |first: BatchHeader| !can_index(end_offset, first.last_offset());
        if !BatchHeader::parse(&first).is_ok_and(is_wide) {
            return Ok(false);
        }
        let listed = Gaps::read(&self.dir, listing, None)?;
        Ok(listed.is_some_and(|gaps| gaps.covers(&(end_offset..next.base_offset()))))
    }
}
