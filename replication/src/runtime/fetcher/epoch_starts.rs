//! Asking the leader for the [epochs that begin in gaps](crate::state::epoch_gaps) of what it has sent.

use std::collections::HashMap;

use futures_util::future::try_join_all;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use highwater_storage::LeaderEpoch;

use super::answers::LookUpError;
use super::session::Key;
use super::task::Fetcher;
use crate::runtime::leader_endpoint::FetchedPartition;
use crate::runtime::partition::Partition;
use crate::state::epoch_gaps::{EpochGap, epoch_gaps};

/// The time that a question waits for its turn on the connection counts towards its timeout, so only so many wait.
const PARTITIONS_AT_ONCE: usize = 64;
/// Of one partition.
const GAPS_AT_ONCE: usize = 4;

/// Epochs with their first offsets, in ascending order.
pub(super) type EpochStarts = Result<Vec<(LeaderEpoch, i64)>, LookUpError>;

impl Fetcher {
    /// Asks for all partitions of a response together, because no partition is fetched meanwhile. Leaves out those without
    /// such a gap.
    pub(super) async fn starts_in_gaps(
        &self,
        answers: &[FetchedPartition],
    ) -> HashMap<Key, EpochStarts> {
        let asked = answers.iter().filter_map(|answer| {
            let key = (answer.topic_id, answer.partition);
            let sent = self.session.sent(&key)?;
            let gaps = epoch_gaps(sent, &answer.answer.as_ref().ok()?.records);
            if gaps.is_empty() {
                return None;
            }
            let (partition, _) = self.followed.get(&key)?;
            Some(async move {
                (
                    key,
                    self.ask_about(&partition, sent.leader_epoch, gaps).await,
                )
            })
        });
        let asked = stream::iter(Vec::from_iter(asked));
        asked.buffered(PARTITIONS_AT_ONCE).collect().await
    }

    async fn ask_about(
        &self,
        partition: &Partition,
        leader_epoch: LeaderEpoch,
        gaps: Vec<EpochGap>,
    ) -> EpochStarts {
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
