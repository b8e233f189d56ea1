//! [`GroupCoordinator`]: the groups of the `__consumer_offsets` partitions that this broker leads.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use highwater_config::settings::GroupConfig;
pub use highwater_coordinator::Answer;
use highwater_coordinator::share::Persister;
use highwater_coordinator::{Coordinator, Now, ReplyToken, Shard, StateBudget};
use highwater_host::random;
use kafka_protocol::ResponseError;
use uuid::Uuid;

use self::actions::Actions;
use self::machine::GroupLog;
use crate::ids::{GroupId, GroupType};
use crate::offsets_log::OffsetsLog;
pub use crate::state::ListedGroup;
use crate::state::{
    CommitOutcome, CommitRequest, Effects, Group, GroupDescription, GroupReply, GroupShard,
    JoinReply, JoinRequest, LeavingMember, ShareCommon, SharedCluster, StreamsCommon, SyncReply,
    SyncRequest, TopicOffsets, TransactionMarker, TransactionalProducer,
};

mod actions;
mod consumer;
mod control;
mod machine;
mod report;
mod share;
mod share_calls;
mod streams;

#[cfg(test)]
mod tests;

/// The longest id of a group or a member that a record of `__consumer_offsets` can hold.
const MAX_ID_BYTES: usize = i16::MAX as usize;

/// Serves the groups of all `__consumer_offsets` partitions that this broker leads.
pub struct GroupCoordinator {
    config: Arc<GroupConfig>,
    pub(crate) cluster: SharedCluster,
    actions: Arc<Actions>,
    share: Arc<ShareCommon>,
    streams: Arc<StreamsCommon>,
    persister: OnceLock<Arc<dyn Persister>>,
    pub(crate) shards: Arc<Coordinator<GroupShard>>,
}

impl GroupCoordinator {
    /// A coordinator that leads no partition yet. `partitions` is the number of partitions that `__consumer_offsets`
    /// has or will be made with. Must be called within a tokio runtime.
    pub fn new(config: GroupConfig, log: Arc<dyn OffsetsLog>, partitions: i32) -> Arc<Self> {
        let config = Arc::new(config);
        let (cluster, actions) = (SharedCluster::default(), Arc::new(Actions::new()));
        let share = Arc::<ShareCommon>::default();
        let streams = Arc::<StreamsCommon>::default();
        Arc::new(GroupCoordinator {
            config: config.clone(),
            cluster: cluster.clone(),
            actions: actions.clone(),
            share: share.clone(),
            streams: streams.clone(),
            persister: OnceLock::new(),
            shards: Coordinator::<GroupShard>::new(
                Arc::new(GroupLog { log }),
                partitions,
                move |_, _| {
                    let groups = GroupShard::new(config.clone(), cluster.clone());
                    let groups = groups.with_share_common(share.clone());
                    groups.with_streams_common(streams.clone())
                },
                move |shard, action| actions.perform(shard, action),
            ),
        })
    }

    /// Charges the coordinator's state to `budget`. Call this before `on_start`.
    pub fn set_budget(&self, budget: &StateBudget) {
        self.shards.set_budget(budget);
    }

    pub fn config(&self) -> &GroupConfig {
        &self.config
    }

    /// Replaces the retention of offsets that the coordinator was made with.
    pub fn set_offsets_retention(&self, retention_ms: i64) {
        self.cluster.rcu(|cluster| crate::state::Cluster {
            offsets_retention_ms: Some(retention_ms),
            ..crate::state::Cluster::clone(cluster)
        });
    }

    /// Sets the partition count of `__consumer_offsets`.
    pub fn set_partitions(&self, partitions: i32) {
        self.shards.set_partitions(partitions);
    }

    /// The partition of `__consumer_offsets` that a group belongs to.
    pub fn partition_for(&self, group_id: &str) -> i32 {
        self.shards.partition_for(group_id)
    }

    /// Generates a unique member id from `prefix` (the client id or instance id) and a random UUID.
    pub fn new_member_id(prefix: &str) -> Arc<str> {
        let suffix = format!("-{}", random::uuid());
        // Truncate the prefix: an id that is too long for a record would prevent the whole group from being stored.
        let mut end = prefix.len().min(MAX_ID_BYTES - suffix.len());
        while !prefix.is_char_boundary(end) {
            end -= 1;
        }
        Arc::from([&prefix[..end], &suffix].concat())
    }

    /// This broker has become leader of a partition: its groups are loaded, in the background if there are any.
    pub fn on_elected(self: &Arc<Self>, partition: i32, leader_epoch: i32) {
        self.shards.on_elected(partition, leader_epoch);
    }

    /// Deletes the committed offsets of deleted topics. `topics` has the name and id of each.
    pub(crate) fn on_topics_deleted(&self, topics: &[(Arc<str>, Uuid)]) {
        for shard in self.shards.shards() {
            // A shard that is still loading misses this. Its stale offsets are recognised by topic id when they are
            // fetched.
            let _ = shard.run(|groups, _| ((), groups.on_topics_deleted(topics)));
            let _ = shard.run(|groups, now| ((), groups.forget_deleted_share_topics(now)));
        }
    }

    /// Answers all parked requests and refuses all later ones.
    pub fn shutdown(&self) {
        self.shards.shutdown();
    }

    fn shard(&self, group_id: &str) -> Result<Arc<Shard<GroupShard>>, ResponseError> {
        if group_id.len() > MAX_ID_BYTES {
            return Err(ResponseError::InvalidGroupId);
        }
        self.shards.shard_for(group_id)
    }

    /// Like [`shard`](Self::shard), for a request that must name a group.
    pub(crate) fn shard_of_named(
        &self,
        group_id: &str,
    ) -> Result<Arc<Shard<GroupShard>>, ResponseError> {
        if group_id.is_empty() {
            return Err(ResponseError::InvalidGroupId);
        }
        self.shard(group_id)
    }

    pub fn join(&self, request: JoinRequest) -> Answer<JoinReply> {
        let member_id = request.member_id.clone();
        let refused = |error| Answer::Ready(JoinReply::error(error, &member_id));
        let bounds = self.config.min_session_timeout_ms..=self.config.max_session_timeout_ms;
        if request.group_id.is_empty() {
            return refused(ResponseError::InvalidGroupId);
        }
        if !bounds.contains(&request.session_timeout_ms) {
            return refused(ResponseError::InvalidSessionTimeout);
        }
        let waiting = self.shard(&request.group_id).and_then(|shard| {
            shard.run_with_token(|groups, token, now| ((), groups.join(request, token, now)))
        });
        match waiting {
            Err(error) => refused(error),
            Ok(((), waiting)) => waiting.answer(move |reply| match reply {
                Some(GroupReply::Join(reply)) => reply,
                _ => JoinReply::error(ResponseError::NotCoordinator, &member_id),
            }),
        }
    }

    pub fn sync(&self, request: SyncRequest) -> Answer<SyncReply> {
        let waiting = self.shard_of_named(&request.group_id).and_then(|shard| {
            shard.run_with_token(|groups, token, now| ((), groups.sync(request, token, now)))
        });
        match waiting {
            Err(error) => Answer::Ready(SyncReply::error(error)),
            Ok(((), waiting)) => waiting.answer(|reply| match reply {
                Some(GroupReply::Sync(reply)) => reply,
                _ => SyncReply::error(ResponseError::NotCoordinator),
            }),
        }
    }

    /// Handles Heartbeat. While the partition is loading, the heartbeat succeeds, because all sessions restart after
    /// the load.
    pub fn heartbeat(
        &self,
        group_id: &str,
        member_id: &str,
        instance_id: Option<&str>,
        generation: i32,
    ) -> Result<(), ResponseError> {
        let beat = self.shard_of_named(group_id)?.run(|groups, now| {
            let result = groups.heartbeat(group_id, member_id, instance_id, generation, now);
            (result, Effects::default())
        });
        match beat {
            Err(ResponseError::CoordinatorLoadInProgress) => Ok(()),
            Err(error) => Err(error),
            Ok(result) => result,
        }
    }

    /// Handles LeaveGroup. Answers once the removals are committed, with a result per member or one error for the
    /// request.
    pub fn leave(&self, group_id: &str, members: &[LeavingMember]) -> Answer<CommitOutcome> {
        self.write(self.shard_of_named(group_id), |groups, token, now| {
            let (results, effects) = groups.leave(group_id, members, token, now);
            (Ok(results), effects)
        })
    }

    /// OffsetCommit, for partitions that exist.
    pub fn commit_offsets(&self, request: &CommitRequest) -> Answer<CommitOutcome> {
        self.write(self.shard(&request.group_id), |groups, token, now| {
            groups.commit_offsets(request, token, now)
        })
    }

    /// Returns the group's partition of `__consumer_offsets`, which a transaction must add before it commits offsets
    /// for the group. Fails unless this broker serves that partition.
    pub fn served_partition(&self, group_id: &str) -> Result<i32, ResponseError> {
        let shard = self.shard_of_named(group_id)?;
        shard.read(|_| shard.partition())
    }

    /// TxnOffsetCommit, for partitions that exist.
    pub fn commit_transactional_offsets(
        &self,
        request: &CommitRequest,
        producer: TransactionalProducer,
    ) -> Answer<CommitOutcome> {
        self.write(self.shard(&request.group_id), |groups, token, now| {
            groups.commit_transactional_offsets(request, producer, token, now)
        })
    }

    /// WriteTxnMarkers, for one partition of `__consumer_offsets`. Answered when the marker is committed and applied.
    pub fn write_marker(
        &self,
        partition: i32,
        marker: TransactionMarker,
    ) -> Answer<Result<(), ResponseError>> {
        self.write(self.shards.shard(partition), |groups, token, _| {
            (Ok(Vec::new()), groups.write_marker(marker, token))
        })
        .map(|outcome| outcome.map(drop))
    }

    /// OffsetDelete, for partitions that exist.
    pub fn delete_offsets(
        &self,
        group_id: &str,
        partitions: &[(Arc<str>, i32)],
    ) -> Answer<CommitOutcome> {
        self.write(self.shard_of_named(group_id), |groups, token, _| {
            groups.delete_offsets(group_id, partitions, token)
        })
    }

    /// DeleteGroups, for one group.
    pub fn delete_group(&self, group_id: &GroupId) -> Answer<Result<(), ResponseError>> {
        let shard = self.shard(group_id);
        if let Ok(shard) = &shard
            && shard.read(|groups| groups.is_share_group(group_id)) == Ok(true)
        {
            return self.delete_share_group(group_id);
        }
        self.write(shard, |groups, token, _| {
            let (results, effects) = groups.delete_groups(std::slice::from_ref(group_id), token);
            (Ok(results), effects)
        })
        .map(|outcome| outcome.and_then(|results| results.into_iter().collect()))
    }

    /// Runs a request on its shard, and answers with its results once its records are committed.
    fn write(
        &self,
        shard: Result<Arc<Shard<GroupShard>>, ResponseError>,
        operation: impl FnOnce(&mut GroupShard, ReplyToken, Now) -> (CommitOutcome, Effects),
    ) -> Answer<CommitOutcome> {
        let started = shard.and_then(|shard| {
            shard.run_with_token(|groups, token, now| operation(groups, token, now))
        });
        let (outcome, waiting) = match started {
            Err(error) | Ok((Err(error), _)) => return Answer::Ready(Err(error)),
            Ok((Ok(results), waiting)) => (results, waiting),
        };
        let finish = move |reply| match reply {
            Some(GroupReply::Written(Ok(()))) => Ok(outcome),
            Some(GroupReply::Written(Err(error))) => Err(error),
            _ => Err(ResponseError::NotCoordinator),
        };
        let timed_out = Err(ResponseError::CoordinatorNotAvailable);
        waiting
            .answer(finish)
            .timeout(self.commit_timeout(), timed_out)
    }

    /// How long a request waits for the commit of its records.
    fn commit_timeout(&self) -> Duration {
        Duration::from_millis(u64::try_from(self.config.offset_commit_timeout_ms).unwrap_or(0))
    }

    /// Calls `look` with a group's committed offsets, or with `None` if there is no such group.
    pub fn with_offsets<R>(
        &self,
        group_id: &str,
        look: impl FnOnce(Option<&TopicOffsets>) -> R,
    ) -> Result<R, ResponseError> {
        self.shard(group_id)?
            .read(|groups| look(groups.group(group_id).map(Group::offsets)))
    }

    /// Those of `topics` that a group with members is known not to subscribe to. None if another broker coordinates it.
    pub fn left_topics<'a>(
        &self,
        group_id: &str,
        topics: impl Iterator<Item = &'a Arc<str>>,
    ) -> BTreeSet<Arc<str>> {
        let left = |groups: &GroupShard| {
            let left = topics.filter(|topic| groups.has_left(group_id, topic));
            left.cloned().collect()
        };
        (self.shard(group_id).and_then(|shard| shard.read(left))).unwrap_or_default()
    }

    /// OffsetFetch: calls `look` with a group's committed offsets, and the partitions whose offset an open transaction
    /// may still change. The sender may name itself as a member of a consumer group, and must then have that member's
    /// epoch. Fails with COORDINATOR_LOAD_IN_PROGRESS until the records that were loaded are committed.
    pub fn fetch_offsets<R>(
        &self,
        group_id: &str,
        member_id: Option<&str>,
        member_epoch: i32,
        look: impl FnOnce(Option<&TopicOffsets>, &BTreeSet<(&str, i32)>) -> R,
    ) -> Result<R, ResponseError> {
        self.shard(group_id)?.read_committed(|groups| {
            groups.validate_offset_fetch(group_id, member_id, member_epoch)?;
            let offsets = groups.group(group_id).map(Group::offsets);
            Ok(look(offsets, &groups.unstable_partitions(group_id)))
        })?
    }

    /// The type of a group; `None` if there is no such group.
    pub fn group_type(&self, group_id: &str) -> Result<Option<GroupType>, ResponseError> {
        self.shard(group_id)?
            .read(|groups| groups.group_type(group_id))
    }

    /// DescribeGroups, for one group; `None` if there is no such classic group.
    pub fn describe(&self, group_id: &str) -> Result<Option<GroupDescription>, ResponseError> {
        self.shard(group_id)?
            .read(|groups| groups.describe(group_id))
    }

    /// Each group of the partitions that are loaded, with the number of its members.
    pub fn member_counts(&self) -> Vec<(GroupId, usize)> {
        let of_shard = |groups: &GroupShard| {
            let ids = groups.list().map(|group| group.group_id);
            Vec::from_iter(ids.map(|id| (id.clone(), groups.member_count(&id))))
        };
        let shards = self.shards.shards().into_iter();
        shards
            .flat_map(|shard| shard.read(of_shard).unwrap_or_default())
            .collect()
    }

    pub fn list(&self) -> Result<Vec<ListedGroup>, ResponseError> {
        let mut listed = Vec::new();
        self.shards
            .read_all(|groups| listed.extend(groups.list()))?;
        Ok(listed)
    }
}
