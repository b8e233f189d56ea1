//! Streams groups on a shard whose log holds bytes.

use highwater_config::streams::StreamsConfig;
use highwater_replication::cluster::MetadataRecord;
use highwater_replication::cluster::records::{PartitionRecord, RemoveTopicRecord, TopicRecord};

use super::*;
use crate::ids::GroupType;
use crate::records::streams::StreamsFields;

mod durability;
mod kafka_records;
mod membership;
mod model;
mod offsets;
mod statuses;

const STREAMS_SESSION_MS: i64 = 45_000;

type RawRecord = (Vec<u8>, Option<Vec<u8>>);

fn encoded(record: &GroupRecord) -> RawRecord {
    let mut buffer = Vec::new();
    let (key, value) = record.encode(&mut buffer).unwrap();
    (key.to_vec(), value.map(<[u8]>::to_vec))
}

/// "0" reads "in" and writes "rep". "1" reads that, and has the changelog "log".
fn counting() -> Topology {
    let repartitioning = Subtopology {
        id: "0".into(),
        source_topics: vec!["in".into()],
        repartition_sink_topics: vec!["rep".into()],
        ..Subtopology::default()
    };
    let counting = Subtopology {
        id: "1".into(),
        state_changelog_topics: vec![TopicInfo {
            name: "log".into(),
            partitions: 0,
            replication_factor: 1,
            topic_configs: vec![("cleanup.policy".into(), "compact".into())],
        }],
        repartition_source_topics: vec![TopicInfo {
            name: "rep".into(),
            ..TopicInfo::default()
        }],
        copartition_groups: vec![CopartitionGroup {
            repartition_source_topics: vec![0],
            ..CopartitionGroup::default()
        }],
        ..Subtopology::default()
    };
    Topology {
        epoch: 0,
        subtopologies: vec![repartitioning, counting],
    }
}

/// Active tasks, and standbys after a slash: "0_0 1_0 / 1_1".
fn tasks(text: &str) -> TasksByRole {
    let (active, standby) = text.split_once('/').unwrap_or((text, ""));
    let task = |task: &str| {
        let (id, partition) = task.split_once('_').unwrap();
        (Arc::from(id), partition.parse().unwrap())
    };
    TasksByRole {
        active: active.split_whitespace().map(task).collect(),
        standby: standby.split_whitespace().map(task).collect(),
        ..TasksByRole::default()
    }
}

/// The inverse of [`tasks`].
fn text_of(tasks: &TasksByRole) -> String {
    let name = |(id, partition): &TaskId| format!("{id}_{partition}");
    let mut words = Vec::from_iter(tasks.active.iter().map(name));
    words.extend((!tasks.standby.is_empty()).then(|| "/".to_owned()));
    words.extend(tasks.standby.iter().map(name));
    words.join(" ")
}

/// A heartbeat to group "g" that says nothing new.
fn beat(member_id: &str, epoch: i32) -> StreamsHeartbeat {
    StreamsHeartbeat {
        member: ConsumerHeartbeat {
            group_id: "g".into(),
            member_id: member_id.into(),
            epoch,
            client_id: "raw".into(),
            client_host: "/127.0.0.1".into(),
            ..ConsumerHeartbeat::default()
        },
        knows_missing_tags: true,
        ..StreamsHeartbeat::default()
    }
}

fn owning(member_id: &str, epoch: i32, owned: &str) -> StreamsHeartbeat {
    let owned = tasks(owned);
    StreamsHeartbeat {
        are_lists_empty: [owned.active.is_empty(), owned.standby.is_empty(), true].map(Some),
        owned: Some(owned),
        ..beat(member_id, epoch)
    }
}

fn joining(member_id: &str, process_id: &str) -> StreamsHeartbeat {
    let mut request = owning(member_id, 0, "");
    request.member.rebalance_timeout_ms = Some(REBALANCE_MS);
    request.topology = Some(Arc::new(counting()));
    request.process_id = Some(process_id.into());
    request
}

fn of_instance(mut request: StreamsHeartbeat, instance_id: &str) -> StreamsHeartbeat {
    request.member.instance_id = Some(instance_id.into());
    request
}

fn with_endpoint(mut request: StreamsHeartbeat, host: &str) -> StreamsHeartbeat {
    let (host, port) = (host.into(), 8080);
    request.endpoint = Some(Endpoint { host, port });
    request
}

/// The coordinator of group "g". It commits at once.
struct App {
    cluster: SharedCluster,
    common: Arc<StreamsCommon>,
    shard: GroupShard,
    now: Now,
    log: Vec<RawRecord>,
    /// The next append fails with this.
    append_error: Option<ResponseError>,
    /// Appends are in the order for several batches. Where the last one may be cut is noted here.
    cuts: Option<Vec<usize>>,
    replies: Vec<GroupReply>,
}

impl App {
    /// Targets are made as soon as they are needed.
    fn without_topics() -> Self {
        let mut app = App {
            cluster: SharedCluster::default(),
            common: Arc::default(),
            shard: GroupShard::new(Arc::default(), SharedCluster::default()),
            now: Now {
                wall_ms: 1_000_000,
                monotonic_ms: 0,
            },
            log: Vec::new(),
            append_error: None,
            cuts: None,
            replies: Vec::new(),
        };
        app.configure(|config| {
            config.initial_rebalance_delay.default = 0;
            config.assignment_interval.default = 0;
        });
        app.reload();
        app
    }

    /// The topics of [`counting`] have two partitions each.
    fn new() -> Self {
        let mut app = App::without_topics();
        for name in ["in", "rep", "log"] {
            app.create_topic(name, 2);
        }
        app
    }

    /// In epoch 3, "a" of process "p" has partition 0 of both subtopologies, and "b" of "q" has partition 1.
    fn two_members(standbys: i32) -> Self {
        let mut app = App::new();
        app.configure(|config| config.standby_replicas.default = standbys);
        for request in [joining("a", "p"), joining("b", "q")] {
            app.send(request).unwrap();
        }
        let kept = app.send(beat("a", 2)).unwrap().tasks.unwrap();
        assert_eq!(app.told(owning("a", 2, &text_of(&kept))), "3");
        assert!(app.told(beat("b", 3)).starts_with("3: 0_1 1_1"));
        app
    }

    fn configure(&mut self, change: impl FnOnce(&mut StreamsConfig)) {
        let mut config = StreamsConfig::clone(&self.common.config.load());
        change(&mut config);
        self.common.config.store(Arc::new(config));
    }

    fn change_metadata(&mut self, records: &[MetadataRecord]) {
        let mut cluster = Cluster::clone(&self.cluster.load());
        let offset = cluster.image.offset() + records.len() as i64;
        cluster.image = cluster.image.apply(records, offset, 1).unwrap().0;
        self.cluster.store(Arc::new(cluster));
    }

    fn topic_id(&self, name: &str) -> Option<Uuid> {
        Some(self.cluster.load().image.topic(name)?.id.0)
    }

    fn create_topic(&mut self, name: &str, partitions: i32) {
        let unused = self.cluster.load().image.offset() + 100;
        self.create_topic_with_id(name, Uuid::from_u128(unused as u128), partitions);
    }

    fn create_topic_with_id(&mut self, name: &str, topic_id: Uuid, partitions: i32) {
        let name = name.to_owned();
        let mut records = vec![TopicRecord { name, topic_id }.into()];
        records.extend((0..partitions).map(|partition_id| {
            MetadataRecord::from(PartitionRecord {
                partition_id,
                topic_id,
                replicas: vec![1],
                isr: vec![1],
                leader: 1,
                ..PartitionRecord::default()
            })
        }));
        self.change_metadata(&records);
    }

    fn delete_topic(&mut self, name: &str) {
        if let Some(topic_id) = self.topic_id(name) {
            self.change_metadata(&[RemoveTopicRecord { topic_id }.into()]);
        }
    }

    fn run(&mut self, effects: Effects) {
        let replies = effects.replies.into_iter();
        let replies = replies.chain(effects.replies_after_commit);
        self.replies.extend(replies.map(|(_, reply)| reply));
        for append in effects.appends {
            let base_offset = self.log.len();
            let result = self.append_error.take().map_or(Ok(base_offset as i64), Err);
            let records = match (&mut self.cuts, append.units().unwrap()) {
                (Some(cuts), Some(units)) => {
                    let places = (base_offset..).zip(&units.sizes);
                    *cuts = Vec::from_iter(places.filter(|at| at.1.begins_unit).map(|at| at.0));
                    units.records
                }
                _ => append.all_records(),
            };
            if result.is_ok() {
                self.log.extend(records.into_iter().map(encoded));
            }
            let effects = self.shard.on_appended(append, result, self.now);
            self.run(effects);
        }
    }

    /// Runs the effects of a request that waits for its records.
    fn written(&mut self, effects: Effects) -> Result<(), ResponseError> {
        self.replies.clear();
        self.run(effects);
        match self.replies[..] {
            [GroupReply::Written(written)] => written,
            _ => panic!("{:?}", self.replies),
        }
    }

    fn send(&mut self, request: StreamsHeartbeat) -> Result<StreamsReply, Refusal> {
        request.validate()?;
        let (reply, effects) = self.shard.streams_heartbeat(&request, 1, self.now);
        let written = self.written(effects);
        reply.and_then(|reply| Ok(written.map(|()| reply)?))
    }

    /// The epoch with the tasks if there are news, or the error.
    fn told(&mut self, request: StreamsHeartbeat) -> String {
        match self.send(request) {
            Ok(StreamsReply {
                epoch,
                tasks: Some(tasks),
                ..
            }) => format!("{epoch}: {}", text_of(&tasks)),
            Ok(reply) => reply.epoch.to_string(),
            Err(refusal) => format!("{:?}", refusal.error),
        }
    }

    fn described(&self) -> StreamsGroupDescription {
        self.shard.describe_streams_group("g").unwrap()
    }

    fn delete_group(&mut self) -> Result<(), ResponseError> {
        let (results, effects) = self.shard.delete_groups(&["g".into()], 1);
        self.written(effects).and(results[0])
    }

    /// Lets time pass, stopping at every deadline.
    fn advance(&mut self, by_ms: i64) {
        let end_ms = self.now.monotonic_ms + by_ms;
        loop {
            let deadline_ms = self.shard.next_deadline_ms().unwrap_or(end_ms);
            let step_ms = (deadline_ms.min(end_ms) - self.now.monotonic_ms).max(0);
            self.now.monotonic_ms += step_ms;
            self.now.wall_ms += step_ms;
            if deadline_ms > end_ms {
                return;
            }
            let effects = self.shard.on_time(self.now);
            self.run(effects);
        }
    }

    /// Keeps the last value of each key.
    fn compact(&mut self) {
        let last = BTreeMap::from_iter(self.log.iter().map(|(key, _)| key.clone()).zip(0..));
        let mut places = 0..;
        (self.log).retain(|(key, value)| places.next() == Some(last[key]) && value.is_some());
    }

    fn loaded(&self) -> GroupShard {
        let shard = GroupShard::new(Arc::default(), self.cluster.clone());
        let mut shard = shard.with_streams_common(self.common.clone());
        for (offset, (key, value)) in (0..).zip(&self.log) {
            let record = GroupRecord::decode(key, value.as_deref()).unwrap().unwrap();
            shard.replay(
                offset,
                ReplayedRecord::Plain(record, self.now.wall_ms),
                self.now,
            );
        }
        shard
    }

    fn reload(&mut self) {
        self.shard = self.loaded();
        let effects = self.shard.on_loaded(self.now);
        self.run(effects);
    }

    /// What is in memory is what a successor would make of the log.
    fn assert_matches_log(&self) {
        let loaded = self.loaded().committed;
        assert_eq!(self.shard.committed, loaded);
        let appended = self.shard.consumers.get("g");
        assert_eq!(appended.map(|group| &group.stored), loaded.get("g"));
        if let Some(group) = appended {
            let rebuilt = crate::state::consumer::ConsumerGroup::new(group.stored.clone());
            assert_eq!(group.index, rebuilt.index);
        }
    }
}
