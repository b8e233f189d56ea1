//! The share group "g", in a cluster that has the topic "foo".

use highwater_config::share::ShareGroupConfig;
use highwater_replication::cluster::MetadataRecord;
use highwater_replication::cluster::records::{PartitionRecord, RemoveTopicRecord, TopicRecord};
use parking_lot::MutexGuard;

use self::world::{ByteLog, Fate, ShareCoordinator, StateChange, States};
use super::*;
use crate::ids::TopicIdPartition;
use crate::state::{Cluster, ConsumerHeartbeat, HeartbeatReply, Refusal};

mod kafka_records;
mod membership;
mod model;
mod partition_states;
mod world;

/// As in the records that Apache Kafka wrote.
const FOO: Uuid = Uuid::from_u128(0x505ccf8a_3c99_4b62_a11f_c32c99c39a58);
const BAR: Uuid = Uuid::from_u128(8);
const UNAVAILABLE: ResponseError = ResponseError::CoordinatorNotAvailable;

async fn pass(ms: u64) {
    tokio::time::sleep(Duration::from_millis(ms)).await;
}

fn beat(member_id: &str, epoch: i32) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        group_id: "g".into(),
        member_id: member_id.into(),
        epoch,
        client_id: "raw".into(),
        client_host: "/127.0.0.1".into(),
        ..ConsumerHeartbeat::default()
    }
}

fn subscribing(member_id: &str, epoch: i32, topics: &[&str]) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        topics: Some(Arc::new(topics.iter().copied().map(Arc::from).collect())),
        ..beat(member_id, epoch)
    }
}

fn joining(member_id: &str) -> ConsumerHeartbeat {
    subscribing(member_id, 0, &["foo"])
}

struct World {
    groups: Arc<GroupCoordinator>,
    log: Arc<ByteLog>,
    share: Arc<ShareCoordinator>,
    leader_epoch: i32,
}

impl World {
    /// "foo" has two partitions, and a target is made as soon as it is needed.
    fn new() -> Self {
        let (log, share) = (
            Arc::<ByteLog>::default(),
            Arc::<ShareCoordinator>::default(),
        );
        let groups = GroupCoordinator::new(config(), log.clone(), 1);
        groups.set_share_persister(share.clone());
        groups.on_elected(0, 0);
        let world = World {
            groups,
            log,
            share,
            leader_epoch: 0,
        };
        world.configure(|_| {});
        world.create_topic("foo", FOO, 2);
        world
    }

    /// "a" has both partitions, in epoch 3.
    async fn with_member() -> Self {
        let world = World::new();
        assert_eq!(world.told(joining("a")).await, Ok((2, Some(vec![]))));
        assert_eq!(world.told(beat("a", 2)).await, Ok((3, Some(vec![0, 1]))));
        world
    }

    /// Both partitions have state, and the group is empty in epoch 4.
    async fn after_member() -> Self {
        let world = World::with_member().await;
        assert_eq!(world.told(beat("a", -1)).await, Ok((-1, None)));
        world
    }

    fn configure(&self, change: impl FnOnce(&mut ShareGroupConfig)) {
        let mut config = ShareGroupConfig::default();
        config.assignment_interval.default = 0;
        change(&mut config);
        self.groups.set_share_config(config);
    }

    fn change_metadata(&self, records: Vec<MetadataRecord>) {
        let mut cluster = Cluster::clone(&self.groups.cluster.load());
        let offset = cluster.image.offset() + records.len() as i64;
        (cluster.image, _) = cluster.image.apply(&records, offset, 1).unwrap();
        self.groups.cluster.store(Arc::new(cluster));
    }

    fn create_topic(&self, name: &str, topic_id: Uuid, partitions: i32) {
        let name = name.to_owned();
        self.change_metadata(vec![TopicRecord { name, topic_id }.into()]);
        (0..partitions).for_each(|index| self.add_partition(topic_id, index));
    }

    fn add_partition(&self, topic_id: Uuid, partition_id: i32) {
        let record = PartitionRecord {
            partition_id,
            topic_id,
            replicas: vec![1],
            isr: vec![1],
            leader: 1,
            ..PartitionRecord::default()
        };
        self.change_metadata(vec![record.into()]);
    }

    fn delete_topic(&self, name: &str, topic_id: Uuid) {
        self.change_metadata(vec![RemoveTopicRecord { topic_id }.into()]);
        self.groups.on_topics_deleted(&[(name.into(), topic_id)]);
    }

    /// The coordinator moves, and the next one has only what was committed.
    async fn fail_over(&mut self) {
        self.groups.shards.on_resigned(0);
        self.log.lose_uncommitted();
        self.leader_epoch += 1;
        self.groups.on_elected(0, self.leader_epoch);
        loaded(&self.groups, "g").await;
    }

    fn states(&self) -> MutexGuard<'_, States> {
        self.share.0.lock()
    }

    /// The state epochs and start offsets, in the order of the partitions.
    fn stored(&self) -> Vec<(i32, i64)> {
        self.states().stored.values().copied().collect()
    }

    fn set_fates(&self, fates: impl FnMut(&StateChange) -> Fate + Send + 'static) {
        self.states().fates = Some(Box::new(fates));
    }

    fn heal(&self) {
        let mut states = self.states();
        (states.fates, states.failing_summaries) = (None, 0);
    }

    /// Lets a round end that the heartbeat begins, unless that has to wait.
    async fn send(&self, request: ConsumerHeartbeat) -> Result<HeartbeatReply, Refusal> {
        let reply = self.groups.share_heartbeat(&request).wait().await;
        pass(2).await;
        reply
    }

    /// The epoch, and the indexes of the assignment if there is one.
    async fn told(
        &self,
        request: ConsumerHeartbeat,
    ) -> Result<(i32, Option<Vec<i32>>), ResponseError> {
        let reply = self.send(request).await.map_err(|refusal| refusal.error)?;
        let indexes = |topics: Vec<(_, Vec<_>)>| topics.into_iter().flat_map(|t| t.1).collect();
        Ok((reply.epoch, reply.assignment.map(indexes)))
    }

    /// Joins, and gives the assignment after the round that this begins.
    async fn assigned(&self, member_id: &str) -> Vec<i32> {
        self.told(joining(member_id)).await.unwrap();
        self.told(joining(member_id)).await.unwrap().1.unwrap()
    }

    /// The first error, of the request or of the partition of "foo".
    async fn alter(&self, index: i32, start_offset: i64) -> Result<(), ResponseError> {
        let answer =
            (self.groups).alter_share_offsets(&"g".into(), [((FOO, index), start_offset)].into());
        let mut results = answer.wait().await.map_err(|refusal| refusal.error)?;
        results
            .remove(&(FOO, index))
            .unwrap()
            .map_err(|failure| failure.error)
    }

    /// The number of partitions that were deleted, or the first error.
    async fn delete_offsets(&self, topic_id: Uuid) -> Result<usize, ResponseError> {
        let answer = self
            .groups
            .delete_share_offsets(&"g".into(), [topic_id].into());
        let results = answer.wait().await.map_err(|refusal| refusal.error)?;
        let results: Result<Vec<()>, _> = results.into_values().collect();
        results
            .map(|all| all.len())
            .map_err(|failure| failure.error)
    }

    async fn delete_group(&self) -> Result<(), ResponseError> {
        self.groups.delete_group(&"g".into()).wait().await
    }

    fn initialized(&self) -> Vec<TopicIdPartition> {
        Vec::from_iter(self.groups.initialized_share_partitions("g").unwrap())
    }
}
