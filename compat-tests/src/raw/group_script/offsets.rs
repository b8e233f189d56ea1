//! The steps about committed offsets. Each has partitions as its word.

use anyhow::{Context, Result, ensure};
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::offset_delete_request::{
    OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use kafka_protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    OffsetCommitRequest, OffsetDeleteRequest, OffsetFetchRequest, TopicName,
};
use kafka_protocol::protocol::Request;
use uuid::Uuid;

use super::step::{self, Partitions, Step};
use super::{GroupScript, Member, text, until};
use crate::raw::{TxnProducer, code, replaced, s, topic_name};

/// The codec lacks the versions that name topics by id. Each is the version before it with the id in place of the name,
/// so a request has one topic, whose name with its length takes as many bytes as an id.
struct Naming {
    by_id: Option<(String, Uuid)>,
}

impl Naming {
    const PLACEHOLDER: &str = "named-by-its-id";

    fn sent(&self, topic: &str) -> TopicName {
        topic_name(self.by_id.as_ref().map_or(topic, |_| Self::PLACEHOLDER))
    }

    fn shown<'a>(&'a self, told: &'a TopicName) -> &'a str {
        self.by_id.as_ref().map_or(told.as_str(), |(name, _)| name)
    }

    fn call<R: Request>(
        &self,
        member: &mut Member,
        version: i16,
        request: &R,
    ) -> Result<R::Response> {
        let Some((_, id)) = &self.by_id else {
            return member.call(version, request);
        };
        let name = [&[16], Self::PLACEHOLDER.as_bytes()].concat();
        let mut body = Vec::new();
        request.encode(&mut body, version - 1)?;
        let connection = member.connection()?;
        connection.send_body(R::KEY, version, &replaced(&body, &name, id.as_bytes()))?;
        let mut frame = connection.read_frame()?.context("no answer")?;
        frame.0 = replaced(&frame.0, id.as_bytes(), &name).into();
        frame.decode::<R>(version - 1)
    }
}

impl GroupScript {
    fn naming(&self, partitions: &Partitions, by_id: bool) -> Result<Naming> {
        ensure!(
            !by_id || partitions.len() == 1,
            "this version takes one topic"
        );
        let topic = partitions.keys().next().filter(|_| by_id);
        let by_id = topic.map(|topic| (topic.clone(), self.topic_id(topic)));
        Ok(Naming { by_id })
    }

    /// OffsetCommit. Fields: `offset`, `id`, `epoch`, `instance`.
    pub(super) fn commit(&mut self, member: &mut Member, step: &mut Step) -> Result<String> {
        let (version, offset) = (step.number("v", 9)?, step.number("offset", 1)?);
        let partitions = step::partitions(&step.word()?)?;
        let naming = self.naming(&partitions, version >= 10)?;
        let topics = partitions.iter().map(|(topic, numbers)| {
            let partitions = numbers.iter().map(|number| {
                OffsetCommitRequestPartition::default()
                    .with_partition_index(*number)
                    .with_committed_offset(offset)
            });
            OffsetCommitRequestTopic::default()
                .with_name(naming.sent(topic))
                .with_partitions(partitions.collect())
        });
        let (id, epoch, instance) = member.identity(step)?;
        let request = OffsetCommitRequest::default()
            .with_group_id(self.group_id(step))
            .with_member_id(s(&id))
            .with_generation_id_or_member_epoch(epoch)
            .with_group_instance_id(instance.as_deref().map(s))
            .with_topics(topics.collect());
        let reply = naming.call(member, version, &request)?;
        Ok(errors(reply.topics.iter().flat_map(|topic| {
            let (name, partitions) = (naming.shown(&topic.name), topic.partitions.iter());
            partitions.map(move |found| (name, found.partition_index, found.error_code))
        })))
    }

    /// TxnOffsetCommit in a transaction of its own, which is then committed. Fields as for `commit`.
    pub(super) fn txn_commit(&mut self, member: &mut Member, step: &mut Step) -> Result<String> {
        let (version, offset) = (step.number("v", 5)?, step.number("offset", 1)?);
        let partitions = step::partitions(&step.word()?)?;
        let naming = self.naming(&partitions, version >= 6)?;
        let group = self.group_id(step);
        let transactional_id = Uuid::new_v4().to_string();
        let mut coordinator = TxnProducer::coordinator(&mut self.connection, &transactional_id);
        let producer = TxnProducer::start(&mut coordinator, &transactional_id);
        let added = coordinator.call(3, &producer.add_offsets(&group))?;
        ensure!(added.error_code == code::NONE, "{added:?}");

        let mut request = producer.commit_offset(&group, "", 0, 0);
        request.topics = Vec::from_iter(partitions.iter().map(|(topic, numbers)| {
            let partitions = numbers.iter().map(|number| {
                TxnOffsetCommitRequestPartition::default()
                    .with_partition_index(*number)
                    .with_committed_offset(offset)
            });
            TxnOffsetCommitRequestTopic::default()
                .with_name(naming.sent(topic))
                .with_partitions(partitions.collect())
        }));
        let (id, epoch, instance) = member.identity(step)?;
        request.member_id = s(&id);
        request.generation_id_or_member_epoch = epoch;
        request.group_instance_id = instance.as_deref().map(s);
        let reply = naming.call(member, version, &request)?;

        let ended = coordinator.call(version.clamp(4, 5), &producer.end(true))?;
        ensure!(ended.error_code == code::NONE, "{ended:?}");
        until("the markers are written", || {
            let states = coordinator
                .call(0, &producer.describe())?
                .transaction_states;
            Ok(states
                .iter()
                .any(|state| state.transaction_state.as_str() == "CompleteCommit"))
        })?;
        Ok(errors(reply.topics.iter().flat_map(|topic| {
            let (name, partitions) = (naming.shown(&topic.name), topic.partitions.iter());
            partitions.map(move |found| (name, found.partition_index, found.error_code))
        })))
    }

    /// OffsetFetch from version 8 on; the word `all` asks for every partition. One who has not joined sends no id and
    /// epoch -1. Fields: `id`, `epoch`.
    pub(super) fn fetch(&mut self, member: &mut Member, step: &mut Step) -> Result<String> {
        let version = step.number("v", 9)?;
        let all = step.flag("all");
        let partitions = if all {
            Partitions::new()
        } else {
            step::partitions(&step.word()?)?
        };
        let naming = self.naming(&partitions, version >= 10)?;
        let topics = partitions.into_iter().map(|(topic, numbers)| {
            OffsetFetchRequestTopics::default()
                .with_name(naming.sent(&topic))
                .with_partition_indexes(numbers)
        });
        let epoch = member.id.as_ref().map_or(-1, |_| member.epoch);
        let group = OffsetFetchRequestGroup::default()
            .with_group_id(self.group_id(step))
            .with_member_id(step.nullable("id", member.id.clone()).as_deref().map(s))
            .with_member_epoch(step.number("epoch", epoch)?)
            .with_topics((!all).then(|| topics.collect()));
        let request = OffsetFetchRequest::default().with_groups(vec![group]);
        let group = naming.call(member, version, &request)?.groups.pop();
        let group = group.context("the answer has no group")?;
        let offsets = group.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|found| {
                format!(
                    "{}:{} {} offset={} leader-epoch={} metadata={}",
                    naming.shown(&topic.name),
                    found.partition_index,
                    text::error(found.error_code),
                    found.committed_offset,
                    found.committed_leader_epoch,
                    text::nullable(found.metadata.as_ref()),
                )
            })
        });
        Ok(text::error(group.error_code) + &self.indented(offsets))
    }

    /// OffsetDelete.
    pub(super) fn delete_offsets(&mut self, step: &mut Step) -> Result<String> {
        let topics = step::partitions(&step.word()?)?
            .into_iter()
            .map(|(topic, numbers)| {
                let partition =
                    |number| OffsetDeleteRequestPartition::default().with_partition_index(number);
                OffsetDeleteRequestTopic::default()
                    .with_name(topic_name(&topic))
                    .with_partitions(numbers.into_iter().map(partition).collect())
            });
        let request = OffsetDeleteRequest::default()
            .with_group_id(self.group_id(step))
            .with_topics(topics.collect());
        let reply = self.connection.call(0, &request)?;
        let partitions = errors(reply.topics.iter().flat_map(|topic| {
            let partitions = topic.partitions.iter();
            partitions.map(|found| (topic.name.as_str(), found.partition_index, found.error_code))
        }));
        Ok(format!("{} [{partitions}]", text::error(reply.error_code)))
    }
}

fn errors<'a>(partitions: impl Iterator<Item = (&'a str, i32, i16)>) -> String {
    let mut partitions = Vec::from_iter(partitions);
    partitions.sort_unstable();
    let shown = |(topic, number, code)| format!("{topic}:{number} {}", text::error(code));
    Vec::from_iter(partitions.into_iter().map(shown)).join(", ")
}
