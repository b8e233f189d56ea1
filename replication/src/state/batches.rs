//! The records of a leader's answer, as far as the rules look at them.

use std::ops::Range;

use highwater_storage::LeaderEpoch;
use highwater_storage::record_batch::Batches;

/// Where one batch lies in the leader's log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BatchSpan {
    pub offsets: Range<i64>,
    pub epoch: LeaderEpoch,
}

pub trait FetchedBatches {
    /// The whole batches, up to one that cannot be read. The append reports that.
    fn spans(&self) -> impl Iterator<Item = BatchSpan>;
    fn size_in_bytes(&self) -> u64;
}

impl FetchedBatches for &[u8] {
    fn spans(&self) -> impl Iterator<Item = BatchSpan> {
        let batches = Batches::new(self).map_while(Result::ok);
        batches.map(|(header, _)| BatchSpan {
            offsets: header.base_offset..header.next_offset(),
            epoch: LeaderEpoch(header.partition_leader_epoch),
        })
    }

    fn size_in_bytes(&self) -> u64 {
        self.len() as u64
    }
}

/// Batches that have no bytes, for models and tests.
impl FetchedBatches for Vec<BatchSpan> {
    fn spans(&self) -> impl Iterator<Item = BatchSpan> {
        self.iter().cloned()
    }

    fn size_in_bytes(&self) -> u64 {
        0
    }
}
