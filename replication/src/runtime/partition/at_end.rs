//! The leader's answer to a consumer that has all committed records.
//!
//! A consumer without a fetch session asks this of all its partitions in every fetch. The checks
//! are those of a [read](Partition::read), but take neither the role's lock nor a reference
//! count, which for each partition would cost more than the rest of the fetch.

use std::sync::atomic::{AtomicI32, Ordering};

use highwater_storage::LeaderEpoch;

use super::role::Partition;
use crate::state::fencing::check_leader_epoch;
use crate::state::fetch_position::{PositionVerdict, judge_position};

/// The leader epoch of the published view, if this replica leads in it.
#[derive(Debug)]
pub(super) struct LeadingEpoch(AtomicI32);

impl LeadingEpoch {
    const NONE: i32 = i32::MIN;

    fn get(&self) -> Option<LeaderEpoch> {
        let epoch = self.0.load(Ordering::SeqCst);
        (epoch != Self::NONE).then_some(LeaderEpoch(epoch))
    }

    pub(super) fn set(&self, epoch: Option<LeaderEpoch>) {
        let epoch = epoch.map_or(Self::NONE, |epoch| epoch.0);
        self.0.store(epoch, Ordering::SeqCst);
    }
}

impl Default for LeadingEpoch {
    fn default() -> Self {
        Self(AtomicI32::new(Self::NONE))
    }
}

/// The offsets that a fetch response reports for a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReportedOffsets {
    pub log_start_offset: i64,
    pub last_stable_offset: i64,
    pub high_watermark: i64,
}

impl Partition {
    /// The current offsets, if this replica leads, `fetch_offset` is its high watermark, and the
    /// consumer's epochs are in order. A [read](Self::read) would then return nothing else, unless
    /// it chose another replica by the consumer's rack. After `None`, the caller has to read.
    pub fn offsets_if_at_end(
        &self,
        fetch_offset: i64,
        current_leader_epoch: Option<LeaderEpoch>,
        last_fetched_epoch: Option<LeaderEpoch>,
    ) -> Option<ReportedOffsets> {
        check_leader_epoch(self.leading_epoch.get()?, current_leader_epoch).ok()?;
        let offsets = self.reported_offsets();
        let is_at_end = fetch_offset == offsets.high_watermark
            && judge_position(fetch_offset, last_fetched_epoch, &*self.log)
                == PositionVerdict::Prefix;
        is_at_end.then_some(offsets)
    }

    pub(in crate::runtime) fn reported_offsets(&self) -> ReportedOffsets {
        let log = &self.log;
        let (log_start_offset, high_watermark) = (log.log_start_offset(), log.high_watermark());
        ReportedOffsets {
            log_start_offset,
            // The high watermark may have moved since it was read, and the last stable offset with
            // it.
            last_stable_offset: log.last_stable_offset().min(high_watermark),
            high_watermark,
        }
    }
}
