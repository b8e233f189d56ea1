//! Consumer groups on the harness, in a cluster that has the topic "t".

use highwater_config::settings::ConsumerGroupConfig;
use highwater_replication::cluster::MetadataRecord;
use highwater_replication::cluster::records::{PartitionRecord, RemoveTopicRecord, TopicRecord};

use super::*;
use crate::ids::{GroupType, Partitions};
use crate::records::ConsumerRecord;

mod batches;
mod durability;
mod kafka_records;
mod membership;
mod migration;
mod model;
mod model_clients;
mod subscriptions;

const T: Uuid = Uuid::from_u128(7);
const U: Uuid = Uuid::from_u128(8);
const CONSUMER_SESSION_MS: i64 = 45_000;

fn of_t(indexes: &[i32]) -> Partitions {
    indexes.iter().map(|index| (T, *index)).collect()
}

/// A heartbeat to group "g" that says nothing new.
fn beat(member_id: &str, epoch: i32) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        group_id: "g".into(),
        member_id: member_id.into(),
        epoch,
        client_id: "client".into(),
        client_host: "/127.0.0.1".into(),
        ..ConsumerHeartbeat::default()
    }
}

fn owning(member_id: &str, epoch: i32, indexes: &[i32]) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        owned: Some(of_t(indexes)),
        ..beat(member_id, epoch)
    }
}

fn joining_to(member_id: &str, topics: &[&str]) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        rebalance_timeout_ms: Some(REBALANCE_MS),
        topics: Some(Arc::new(topics.iter().copied().map(Arc::from).collect())),
        ..owning(member_id, 0, &[])
    }
}

fn joining(member_id: &str) -> ConsumerHeartbeat {
    joining_to(member_id, &["t"])
}

/// A classic subscription to "t" in version 1.
fn subscription_owning(indexes: &[i32]) -> Bytes {
    let mut out = subscription("t").to_vec();
    out[1] = 1;
    out.extend(partitions_of_t(indexes));
    out.into()
}

fn classic_assignment(indexes: &[i32]) -> Bytes {
    [&[0, 1][..], &partitions_of_t(indexes), &[0xff; 4]]
        .concat()
        .into()
}

fn partitions_of_t(indexes: &[i32]) -> Vec<u8> {
    if indexes.is_empty() {
        return vec![0; 4];
    }
    let mut out = vec![0, 0, 0, 1, 0, 1, b't'];
    out.extend((indexes.len() as i32).to_be_bytes());
    out.extend(indexes.iter().flat_map(|index| index.to_be_bytes()));
    out
}

/// The inverse of [`classic_assignment`].
fn assigned_indexes(assignment: &[u8]) -> Vec<i32> {
    let numbers = assignment.get(13..assignment.len().saturating_sub(4));
    let numbers = numbers.unwrap_or_default().chunks(4);
    numbers
        .map(|number| i32::from_be_bytes(number.try_into().unwrap()))
        .collect()
}

/// A JoinGroup of a cooperative consumer, which gets the id "c" if it has none.
fn classic_joining(member_id: &str, owned: &[i32]) -> JoinRequest {
    JoinRequest {
        new_member_id: "c".into(),
        protocols: vec![MemberProtocol {
            name: "cooperative-sticky".into(),
            metadata: subscription_owning(owned),
        }],
        ..request("g", member_id)
    }
}

impl Harness {
    /// "t" has this many partitions, and a target is made as soon as it is needed.
    fn with_topic(partitions: i32) -> Self {
        let mut h = Harness::without_delay();
        h.configure(|config| config.assignment_interval.default = 0);
        h.create_topic("t", T, partitions);
        h
    }

    fn configure(&mut self, change: impl FnOnce(&mut ConsumerGroupConfig)) {
        let mut cluster = Cluster::clone(&self.cluster.load());
        change(&mut cluster.config);
        self.cluster.store(Arc::new(cluster));
    }

    fn change_metadata(&mut self, records: Vec<MetadataRecord>) {
        let mut cluster = Cluster::clone(&self.cluster.load());
        let offset = cluster.image.offset() + records.len() as i64;
        let (image, delta) = cluster.image.apply(&records, offset, 1).unwrap();
        if !delta.created_topics.is_empty() {
            cluster.topics_created_at = offset;
        }
        cluster.image = image;
        self.cluster.store(Arc::new(cluster));
    }

    fn create_topic(&mut self, name: &str, topic_id: Uuid, partitions: i32) {
        let name = name.to_owned();
        self.change_metadata(vec![TopicRecord { name, topic_id }.into()]);
        self.add_partitions(topic_id, 0..partitions);
    }

    fn add_partitions(&mut self, topic_id: Uuid, indexes: std::ops::Range<i32>) {
        let record = |partition_id| PartitionRecord {
            partition_id,
            topic_id,
            replicas: vec![1],
            isr: vec![1],
            leader: 1,
            ..PartitionRecord::default()
        };
        self.change_metadata(indexes.map(|index| record(index).into()).collect());
    }

    fn delete_topic(&mut self, topic_id: Uuid) {
        self.change_metadata(vec![RemoveTopicRecord { topic_id }.into()]);
    }

    fn send(&mut self, request: &ConsumerHeartbeat) -> ReplyToken {
        assert_eq!(request.validate(&self.cluster.load().config), Ok(()));
        let token = self.token();
        let effects = self.shard.consumer_heartbeat(request, token, self.now);
        self.run_effects(effects);
        token
    }

    /// The epoch, and the indexes of the assignment if there is one.
    fn answer(&self, token: ReplyToken) -> Result<(i32, Option<Vec<i32>>), ResponseError> {
        match self.replies.get(&token) {
            Some(GroupReply::Heartbeat(Ok(reply))) => {
                let topics = reply.assignment.clone();
                let indexes = topics.map(|topics| topics.into_iter().flat_map(|t| t.1).collect());
                Ok((reply.epoch, indexes))
            }
            Some(GroupReply::Heartbeat(Err(refusal))) => Err(refusal.error),
            other => panic!("no answer to a heartbeat: {other:?}"),
        }
    }

    fn told(
        &mut self,
        request: ConsumerHeartbeat,
    ) -> Result<(i32, Option<Vec<i32>>), ResponseError> {
        let token = self.send(&request);
        self.answer(token)
    }

    /// "a" has partition 0 and "b" partition 1, in epoch 3.
    fn two_members() -> Self {
        let mut h = Harness::with_topic(2);
        for request in [
            joining("a"),
            joining("b"),
            beat("a", 2),
            owning("a", 2, &[0]),
        ] {
            h.told(request).unwrap();
        }
        assert_eq!(h.told(beat("b", 3)), Ok((3, Some(vec![1]))));
        h
    }

    fn described(&self) -> ConsumerGroupDescription {
        self.shard.describe_consumer_group("g").unwrap()
    }

    fn run_searches(&mut self) {
        for search in std::mem::take(&mut self.searches) {
            let effects = self.shard.on_regexes_matched(search.run(), self.now);
            self.run_effects(effects);
        }
    }

    fn classic_sync(
        &mut self,
        member_id: &str,
        generation: i32,
        of: &[(&str, &[i32])],
    ) -> ReplyToken {
        let assigned =
            |(id, indexes): &(&str, &[i32])| (Arc::from(*id), classic_assignment(indexes));
        self.sync_request(SyncRequest {
            group_id: "g".into(),
            generation,
            member_id: member_id.into(),
            instance_id: None,
            protocol_type: None,
            protocol_name: None,
            assignments: of.iter().map(assigned).collect(),
        })
    }
}
