//! The compacted partition that is copied anew, and what an operator does to it.

use fastrand::Rng;
use highwater_storage::{BrokerId, Log, TopicId};
use kafka_protocol::messages::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic,
};
use kafka_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::{AlterReplicaLogDirsRequest, DeleteRecordsRequest, TopicName};
use kafka_protocol::protocol::Request;

use crate::acts::{create_topic, eventually};
use crate::admin::{set_for_all_brokers, with_controller, with_node};
use crate::cluster::Cluster;
use crate::plan::{CLIENT_PORT, one_of};

pub(crate) const TABLE_TOPIC: &str = "table";
const TIMEOUT_MS: u64 = 2000;
const NEVER: &str = "9223372036854775807";

/// With the values that a seed chooses from. None is left to the brokers' defaults, which the tuner changes.
const SETTINGS: &[(&str, &[&str])] = &[
    ("cleanup.policy", &["compact", "compact", "compact,delete"]),
    ("retention.ms", &["-1"]),
    ("retention.bytes", &["-1"]),
    ("delete.retention.ms", &["1", "1000"]),
    ("min.compaction.lag.ms", &["0"]),
    ("max.compaction.lag.ms", &[NEVER]),
    ("min.cleanable.dirty.ratio", &["0.01"]),
    ("internal.segment.bytes", &["300", "500"]),
    ("file.delete.delay.ms", &["0", "1000"]),
    ("flush.messages", &["1", NEVER, NEVER]),
    ("flush.ms", &["500", NEVER]),
    ("unclean.leader.election.enable", &["true", "true", "false"]),
    ("leader.replication.throttled.replicas", &["*"]),
    ("follower.replication.throttled.replicas", &["*"]),
];

const THROTTLES: [&str; 2] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
];

pub(super) struct Table<'a> {
    cluster: &'a Cluster,
    pub(super) id: TopicId,
    pub(super) replicas: Vec<i32>,
}

impl<'a> Table<'a> {
    /// The first replica leads. Records are committed without any one of them.
    pub(super) fn create(cluster: &'a Cluster, replicas: Vec<i32>, rng: &mut Rng) -> Self {
        let chosen = SETTINGS.iter();
        let chosen = chosen.map(|(key, values)| (*key, one_of(rng, values).to_owned()));
        let min_isr = ("min.insync.replicas", (replicas.len() - 1).to_string());
        let configs = chosen.chain([min_isr]).map(|(key, value)| {
            CreatableTopicConfig::default()
                .with_name(key.into())
                .with_value(Some(value.into()))
        });
        let assignment = CreatableReplicaAssignment::default()
            .with_broker_ids(replicas.iter().map(|id| (*id).into()).collect());
        let topic = CreatableTopic::default()
            .with_num_partitions(-1)
            .with_replication_factor(-1)
            .with_assignments(vec![assignment])
            .with_configs(configs.collect());
        tracing::info!("table: {replicas:?}, {:?}", topic.configs);
        Self {
            cluster,
            id: TopicId(create_topic(cluster, TABLE_TOPIC, topic)),
            replicas,
        }
    }

    pub(super) fn leader(&self) -> Option<i32> {
        let image = self.cluster.observer.image()?;
        Some(image.partition(TABLE_TOPIC, 0)?.leader?.0)
    }

    /// A replica outside the ISR, if there is one.
    pub(super) fn outsider(&self) -> Option<i32> {
        let image = self.cluster.observer.image()?;
        let isr = &image.partition(TABLE_TOPIC, 0)?.isr;
        (self.replicas.iter().copied()).rfind(|id| !isr.contains(&BrokerId(*id)))
    }

    /// Lets `look`, which takes no lock, see the log of a running node.
    pub(super) fn log<T>(&self, node: i32, look: impl FnOnce(&Log) -> T) -> Option<T> {
        let replica = self.cluster.exposure.replica(node, self.id, 0)?;
        Some(look(replica.log()))
    }

    /// Limits how fast leaders serve, or followers fetch for, the replicas outside the ISR.
    pub(super) fn throttle(&self, rng: &mut Rng) {
        let bytes_per_second = one_of(rng, &[30, 80, 250]);
        self.set(one_of(rng, &THROTTLES), bytes_per_second);
    }

    pub(super) fn unthrottle(&self) {
        for key in THROTTLES {
            eventually("a throttle is lifted", || self.set(key, i64::MAX));
        }
    }

    fn set(&self, key: &'static str, value: i64) -> Option<()> {
        tracing::info!("table: {key}={value}");
        let (network, request) = (&self.cluster.network, set_for_all_brokers(key, value));
        let active = self.cluster.observer.active_controller()?;
        let response = with_controller(network, active, TIMEOUT_MS, async |controller| {
            controller.call(&request).await
        })?;
        (response.responses.first()?.error_code == 0).then_some(())
    }

    /// The leader refuses unless the policy includes `delete`.
    pub(super) fn delete_records(&self, leader: i32, offset: i64) {
        self.cluster.exposure.on_deletion_sent(self.id, 0, offset);
        let topic = DeleteRecordsTopic::default()
            .with_name(TopicName(TABLE_TOPIC.into()))
            .with_partitions(vec![DeleteRecordsPartition::default().with_offset(offset)]);
        let request = DeleteRecordsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(TIMEOUT_MS as i32 / 2);
        self.send(leader, &request);
    }

    /// Asks for the replica of `node` to be moved to the log directory where it is not.
    pub(super) fn move_replica(&self, node: i32) -> Option<()> {
        let folder = format!("{TABLE_TOPIC}-0");
        let mut dirs = self.cluster.node(node).log_dirs();
        let target = dirs.find(|dir| !dir.join(&folder).exists())?;
        let topic = AlterReplicaLogDirTopic::default()
            .with_name(TopicName(TABLE_TOPIC.into()))
            .with_partitions(vec![0]);
        let dir = AlterReplicaLogDir::default()
            .with_path(target.display().to_string().into())
            .with_topics(vec![topic]);
        let request = AlterReplicaLogDirsRequest::default().with_dirs(vec![dir]);
        self.send(node, &request);
        Some(())
    }

    fn send<R: Request>(&self, node: i32, request: &R) {
        let network = &self.cluster.network;
        with_node(network, node, CLIENT_PORT, TIMEOUT_MS, async |broker| {
            broker.call(request).await
        });
    }
}
