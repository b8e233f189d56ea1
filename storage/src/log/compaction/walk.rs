//! Visits the batches of a segment, and tells damage apart from the other reasons to stop.

use std::fmt::Display;

use crate::errors::ReadError;
use crate::log::{CompactionError, Log};
use crate::record_batch::BatchHeader;
use crate::segment::Segment;
use crate::segment::check::{CheckedBatches, Expected, UNKNOWN_END};
use crate::segment::list::SegmentList;

/// Why a visitor ends a walk.
pub(super) enum Stop {
    /// It needs no more batches.
    Done,
    /// The batch is invalid for this reason.
    Damage(String),
    /// Something other than the batch is at fault.
    Failure(CompactionError),
}

impl Stop {
    pub(super) fn damage(reason: impl Display) -> Self {
        Self::Damage(reason.to_string())
    }
}

impl<E: Into<CompactionError>> From<E> for Stop {
    fn from(error: E) -> Self {
        Self::Failure(error.into())
    }
}

impl Log {
    /// Calls `visit` with the header and the bytes of each batch of `segment`, which is one of `segments`. Offsets and
    /// epochs are checked, and checksums are left to `visit`. Returns whether it has reached the end of the segment.
    pub(super) fn walk_to_compact(
        &self,
        segments: &SegmentList,
        segment: &Segment,
        mut visit: impl FnMut(&BatchHeader, &[u8]) -> Result<(), Stop>,
    ) -> Result<bool, CompactionError> {
        let expected = Expected {
            end_offset: segments
                .end_offset_of(segments.index_for(segment.base_offset()), UNKNOWN_END),
            epoch_at: &|offset| self.epoch_to_check(offset),
            ..Expected::HEADERS
        };
        let mut position = 0;
        let walk = |batches: &mut CheckedBatches<'_>| loop {
            position = batches.position();
            match batches.next() {
                None => return Ok(()),
                Some(Ok(batch)) => visit(&batch.header, batches.bytes_of(&batch))?,
                // Bytes between batches that continue each other stand for no record.
                Some(Err(fault)) if batches.pass(&fault).offsets.is_empty() => {}
                Some(Err(fault)) => return Err(Stop::damage(fault)),
            }
        };
        match segment.scan_checked(0, expected, walk) {
            Ok(()) => Ok(true),
            Err(Stop::Done) => Ok(false),
            Err(Stop::Failure(error)) => Err(error),
            Err(Stop::Damage(reason)) => Err(match segment.corrupt_at(position, &reason) {
                ReadError::Storage(error) => error.into(),
                damage => CompactionError::Damaged(damage.to_string()),
            }),
        }
    }
}
