//! One partition's answer on its way through a fetcher: what the fetch loop and the slow steps share.

use std::sync::Arc;

use bytes::Bytes;
use highwater_host::clock;
use highwater_storage::LeaderEpoch;

use super::followed::Followed;
use crate::runtime::leader_endpoint::FetchedRecords;
use crate::runtime::partition::removals::Preparation;
use crate::runtime::partition::{FollowError, FollowerAppend, Partition};
use crate::state::epoch_gaps::EpochGap;
use crate::state::follower::{FetchPosition, FollowerState};

/// The partition that an answer is for, with its state when the answer came and the position that
/// was fetched.
pub(super) struct Answered {
    pub(super) followed: Arc<Followed>,
    pub(super) state: FollowerState,
    pub(super) sent: FetchPosition,
}

/// Work that an answer needs before its partition is fetched again, and that waits for the leader
/// or the disk.
pub(super) enum SlowStep {
    /// Act on this answer to a fetch at the start of a hole in the log.
    ResolveHole(FetchedRecords),
    /// Ask where the epochs in the gaps of these records begin, and append the records. The log may
    /// have to start afresh for them, or need a preparation that keeps the answer.
    Append(FetchedRecords, Vec<EpochGap>, Option<Preparation>),
    /// Make the log fit for a leader that has removed tombstones or markers.
    Prepare(Preparation),
    /// Truncate the log to this offset.
    Truncate(i64),
    /// Recover from OFFSET_OUT_OF_RANGE: ask where the leader's log begins and ends.
    FindOffset,
}

impl SlowStep {
    /// Replaces the fetched records that this deferred step holds by a copy, because a slice would
    /// keep the whole Fetch response in memory. Returns their size in bytes; 0 for a step without
    /// records.
    pub(super) fn own_records(&mut self) -> usize {
        let (Self::ResolveHole(fetched) | Self::Append(fetched, ..)) = self else {
            return 0;
        };
        fetched.records = Bytes::copy_from_slice(&fetched.records);
        fetched.records.len()
    }
}

/// Appends the `fetched` records of the fetch at `sent` to `partition`, and notes the flush that they need.
/// `starts_in_gaps` are the leader epochs, with their start offsets, that begin at offsets which
/// compaction has removed.
pub(super) fn append(
    partition: &Partition,
    sent: FetchPosition,
    fetched: &FetchedRecords,
    starts_in_gaps: &[(LeaderEpoch, i64)],
) -> Result<FollowerAppend, FollowError> {
    let appended = partition.append_as_follower(sent, fetched, starts_in_gaps, clock::now_ms())?;
    if appended.log_end_offset < fetched.high_watermark {
        partition.on_backlog_copied(appended.size_bytes);
    }
    Ok(appended)
}
