//! Asking the leader for the [epochs that begin in gaps](crate::state::epoch_gaps) of what it has sent.

use futures_util::future::try_join_all;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use highwater_storage::LeaderEpoch;

use super::slow_steps::LookUpError;
use super::task::Fetcher;
use crate::runtime::partition::Partition;
use crate::state::epoch_gaps::EpochGap;

/// How many gaps of one partition are asked about concurrently.
const GAPS_AT_ONCE: usize = 4;

impl Fetcher {
    /// Asks the leader which epochs begin in the offset `gaps` that compaction has left in fetched
    /// records. Returns them with their start offsets, in ascending order.
    pub(super) async fn starts_in_gaps(
        &self,
        partition: &Partition,
        leader_epoch: LeaderEpoch,
        gaps: Vec<EpochGap>,
    ) -> Result<Vec<(LeaderEpoch, i64)>, LookUpError> {
        let asked = gaps.into_iter().map(|gap| async move {
            let (mut rest, mut starts) = (Some(gap), Vec::new());
            while let Some(gap) = rest {
                let ask = |epoch| self.epoch_end(partition, leader_epoch, epoch);
                let answers = try_join_all(gap.questions().map(ask)).await?;
                rest = gap.on_answers(&answers, &mut starts);
            }
            starts.reverse();
            Ok(starts)
        });
        let asked = stream::iter(Vec::from_iter(asked));
        asked.buffered(GAPS_AT_ONCE).try_concat().await
    }
}
