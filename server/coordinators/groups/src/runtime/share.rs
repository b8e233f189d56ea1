//! The requests and settings of share groups (KIP-932).

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::{Either, select};
use highwater_config::share::ShareGroupConfig;
use highwater_coordinator::share::{Failure, Persister};
use highwater_coordinator::{Answer, Shard, Waiting};
use highwater_host::task;
use kafka_protocol::ResponseError;
use uuid::Uuid;

use super::GroupCoordinator;
use crate::ids::{GroupId, Partitions, TopicIdPartition};
use crate::state::GroupShard;
use crate::state::{
    ConsumerGroupDescription, ConsumerHeartbeat, GroupReply, HeartbeatReply, Intent, Refusal,
};

/// How many times, and at what interval, an admin request checks whether the group's running round has finished.
const TURN_LOOKS: u32 = 100;
const TURN_PAUSE: Duration = Duration::from_millis(50);
/// How long an admin request waits for its own round. It is shorter than the clients' request timeout.
const ROUND_TIMEOUT: Duration = Duration::from_secs(25);

/// The result of each partition that a call was made for.
type Results = BTreeMap<TopicIdPartition, Result<(), Failure>>;

impl GroupCoordinator {
    /// Enables share groups, whose state `persister` stores. Only the first call has an effect.
    pub fn set_share_persister(&self, persister: Arc<dyn Persister>) {
        self.persister.get_or_init(|| persister);
    }

    /// Sets `group.share.*`, at startup and on a dynamic configuration change.
    pub fn set_share_config(&self, config: ShareGroupConfig) {
        self.share.config.store(Arc::new(config));
    }

    /// Whether the feature `share.version` allows share groups. If not, their requests are refused with
    /// UNSUPPORTED_VERSION.
    pub fn serves_share_groups(&self) -> bool {
        self.persister.get().is_some() && self.cluster.load().image.share_version() >= 1
    }

    /// Handles ShareGroupHeartbeat. Fields that only ConsumerGroupHeartbeat has are unset in `request`.
    pub fn share_heartbeat(
        &self,
        request: &ConsumerHeartbeat,
    ) -> Answer<Result<HeartbeatReply, Refusal>> {
        if let Err(refusal) = request.validate_for_share_group() {
            return Answer::Ready(Err(refusal));
        }
        let group_id = &request.group_id;
        self.answer_heartbeat(self.shard(group_id).and_then(|shard| {
            let (is_round_due, waiting) = shard.run_with_token(|groups, token, now| {
                let effects = groups.share_heartbeat(request, token, now);
                (groups.is_round_due(group_id, now), effects)
            })?;
            if is_round_due {
                // The result is ignored: a later heartbeat starts another round for anything left undone.
                let round = self.runner(group_id, Intent::Follow)?;
                self.actions
                    .tasks
                    .spawn(task::boxed(async move { round.run().await }));
            }
            Ok(waiting)
        }))
    }

    pub fn describe_share_group(
        &self,
        group_id: &str,
    ) -> Result<ConsumerGroupDescription, Refusal> {
        self.shard_of_named(group_id)?
            .read_committed(|groups| groups.describe_share_group(group_id))?
    }

    /// The partitions whose state a share group has initialized; none if there is no such group.
    pub fn initialized_share_partitions(
        &self,
        group_id: &str,
    ) -> Result<Partitions, ResponseError> {
        self.shard(group_id)?
            .read_committed(|groups| groups.initialized_partitions(group_id))
    }

    /// AlterShareGroupOffsets, for partitions that exist.
    pub fn alter_share_offsets(
        &self,
        group_id: &GroupId,
        start_offsets: BTreeMap<TopicIdPartition, i64>,
    ) -> Answer<Result<Results, Refusal>> {
        self.administer(group_id, Intent::Alter(start_offsets))
    }

    /// DeleteShareGroupOffsets, for topics that exist. A topic that the group does not know has no results.
    pub fn delete_share_offsets(
        &self,
        group_id: &GroupId,
        topics: BTreeSet<Uuid>,
    ) -> Answer<Result<Results, Refusal>> {
        self.administer(group_id, Intent::DeleteOffsets(topics))
    }

    /// How many new epochs of share groups were committed since startup.
    pub fn share_group_rebalances(&self) -> u64 {
        self.share.rebalances.load(Ordering::Relaxed)
    }

    pub(super) fn delete_share_group(
        &self,
        group_id: &GroupId,
    ) -> Answer<Result<(), ResponseError>> {
        let deleted = self.administer(group_id, Intent::DeleteGroup);
        deleted.map(|result| result.map(drop).map_err(|refusal| refusal.error))
    }

    /// Runs an admin request as a round. The round has its own task, so it finishes even if the client stops waiting.
    fn administer(&self, group_id: &GroupId, intent: Intent) -> Answer<Result<Results, Refusal>> {
        let task = match self.runner(group_id, intent) {
            Ok(runner) => self.actions.tasks.spawn(task::boxed(runner.run_in_turn())),
            Err(error) => return Answer::Ready(Err(error.into())),
        };
        let unavailable = || Err(ResponseError::CoordinatorNotAvailable.into());
        let answer = async move { task.await.unwrap_or_else(|_| unavailable()) };
        Answer::Parked(Box::pin(answer)).timeout(ROUND_TIMEOUT, unavailable())
    }

    fn runner(&self, group_id: &GroupId, intent: Intent) -> Result<RoundRunner, ResponseError> {
        if group_id.is_empty() {
            return Err(ResponseError::InvalidGroupId);
        }
        let persister = self.persister.get();
        Ok(RoundRunner {
            persister: persister.ok_or(ResponseError::UnsupportedVersion)?.clone(),
            shard: self.shard(group_id)?,
            group_id: group_id.clone(),
            intent,
        })
    }
}

struct RoundRunner {
    shard: Arc<Shard<GroupShard>>,
    persister: Arc<dyn Persister>,
    group_id: GroupId,
    intent: Intent,
}

impl RoundRunner {
    /// Runs this round once the group's current round has finished, and retries once if a higher state epoch fenced it.
    async fn run_in_turn(self) -> Result<Results, Refusal> {
        let is_fenced = |result: &Result<(), Failure>| matches!(result, Err(failure) if failure.error == ResponseError::FencedStateEpoch);
        for _ in 0..TURN_LOOKS {
            match self.run().await {
                Err(refusal) if refusal.error == ResponseError::CoordinatorLoadInProgress => {
                    tokio::time::sleep(TURN_PAUSE).await;
                }
                Ok(results) if results.values().any(is_fenced) => break,
                ended => return ended,
            }
        }
        self.run().await
    }

    async fn run(&self) -> Result<Results, Refusal> {
        let (shard, intent) = (&self.shard, &self.intent);
        let (round, waiting) = shard.run_with_token(|groups, token, now| {
            groups.begin_round(&self.group_id, intent, token, now)
        })?;
        let (round, begun) = (round?, committed(waiting));
        let Some(round) = round else {
            begun.await?;
            return Ok(Results::new());
        };
        let begun = begun.await;
        let mut outcome = match begun {
            Err(error) => round.not_begun(error),
            Ok(()) => {
                let calls = pin!(round.make_calls(&*self.persister));
                match select(pin!(shard.unloaded()), calls).await {
                    Either::Left(_) => return Err(ResponseError::NotCoordinator.into()),
                    Either::Right((outcome, _)) => outcome,
                }
            }
        };
        let (ended, waiting) = shard.run_with_token(|groups, token, now| {
            groups.end_round(&round, intent, &outcome, token, now)
        })?;
        begun?;
        committed(waiting).await?;
        ended?;
        let result = |each| (each, outcome.failures.remove(&each).map_or(Ok(()), Err));
        Ok(round.calls.into_keys().map(result).collect())
    }
}

async fn committed(waiting: Waiting<GroupReply>) -> Result<(), ResponseError> {
    let answer = waiting.answer(|reply| match reply {
        Some(GroupReply::Written(written)) => written,
        _ => Err(ResponseError::NotCoordinator),
    });
    answer.wait().await
}
