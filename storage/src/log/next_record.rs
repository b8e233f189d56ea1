//! Finds the next record that a consumer would get, by the headers of the batches.

use super::Log;
use crate::errors::ReadError;
use crate::index::AbortedTxn;
use crate::record_batch::BatchHeader;
use crate::segment::list::SegmentList;

/// One search passes so many batches at most.
const MAX_BATCHES: usize = 10_000;

/// What a reader of committed records gets next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NextRecord {
    /// A record at this offset or, after compaction, later in the same batch.
    At {
        offset: i64,
        /// The largest timestamp of its batch.
        timestamp: i64,
    },
    /// Only markers, aborted records and gaps are left below the last stable offset.
    None,
    /// So many of those come first that the search has ended.
    TooFar,
}

impl Log {
    /// What a reader of committed records gets from `offset` on, or from the log start if that is later. May wait for the
    /// disk, but reads no records.
    ///
    /// # Errors
    /// When a header or a transaction index cannot be read.
    pub fn next_record(&self, offset: i64) -> Result<NextRecord, ReadError> {
        let _call = self.begin_call();
        self.with_segments(|segments| self.find_next_record(segments, offset))
            .inspect(|_| self.note_use())
            .inspect_err(|_| self.fail_if_unreadable())
    }

    fn find_next_record(
        &self,
        segments: &SegmentList,
        offset: i64,
    ) -> Result<NextRecord, ReadError> {
        self.check_open()?;
        let (mut offset, end) = (
            offset.max(self.log_start_offset()),
            self.last_stable_offset(),
        );
        let mut aborted = Vec::new();
        for _ in 0..MAX_BATCHES {
            let Some(header) = self.header_from(segments, offset, end)? else {
                return Ok(NextRecord::None);
            };
            let has_records = !header.is_control() && header.records_count > 0;
            if has_records && header.is_transactional() && !is_among(&header, &aborted) {
                aborted = self.aborted_transactions(header.base_offset, header.next_offset())?;
            }
            if has_records && !is_among(&header, &aborted) {
                return Ok(NextRecord::At {
                    offset: offset.max(header.base_offset),
                    timestamp: header.max_timestamp,
                });
            }
            offset = header.next_offset();
        }
        Ok(NextRecord::TooFar)
    }

    /// The header of the batch that holds `offset`, or else of the next, if that lies below the offset `end`.
    fn header_from(
        &self,
        segments: &SegmentList,
        offset: i64,
        end: i64,
    ) -> Result<Option<BatchHeader>, ReadError> {
        if offset >= end {
            return Ok(None);
        }
        let later = segments.as_slice().iter().skip(segments.index_for(offset));
        for segment in later.filter(|segment| segment.size() > 0) {
            if let Some(found) = segment.find(offset, segment.size())? {
                return Ok(Some(found.header).filter(|header| header.base_offset < end));
            }
        }
        Ok(None)
    }
}

fn is_among(header: &BatchHeader, aborted: &[AbortedTxn]) -> bool {
    header.is_transactional()
        && aborted.iter().any(|transaction| {
            transaction.producer_id == header.producer_id
                && (transaction.first_offset..transaction.last_offset)
                    .contains(&header.last_offset())
        })
}
