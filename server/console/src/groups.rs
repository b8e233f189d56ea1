//! Groups as their coordinators describe them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::future::join_all;
use highwater_authorizer::Resource;
use highwater_cluster::topic_name::GROUP_METADATA_TOPIC;
use highwater_storage::BrokerId;
use highwater_web::PARTITIONS_PER_PAGE;
use highwater_web::rows::Rows;
use highwater_wire::primitives::{Prefix, ReadError, Reader};
use kafka_protocol::messages::consumer_group_describe_response::{
    Assignment, DescribedGroup as DescribedConsumerGroup,
};
use kafka_protocol::messages::describe_groups_response::DescribedGroup;
use kafka_protocol::messages::list_groups_response::ListedGroup;
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::offset_fetch_response::OffsetFetchResponseGroup;
use kafka_protocol::messages::{
    ApiKey, ConsumerGroupDescribeRequest, DescribeGroupsRequest, GroupId, ListGroupsRequest,
    OffsetFetchRequest,
};
use serde_json::{Value, json};

use crate::caller::Caller;
use crate::calls::Named;
use crate::failure::{Failure, Result, check, only};
use crate::metadata::{page_of, paged};
use crate::offsets::{self, LATEST, Offsets, TopicPartitions, error_name};

/// Partitions of a group that a list shows, those with the most lag.
const MAX_PARTITIONS: usize = 20;
/// Partitions of all groups whose end is asked for.
const MAX_ENDS: usize = 20_000;

/// The types of groups that are shown, as ListGroups names them.
const CLASSIC: &str = "classic";
const CONSUMER: &str = "consumer";

type Partition = (Arc<str>, i32);

/// One group.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Group {
    group_id: String,
    coordinator: i32,
    type_: &'static str,
    state: String,
    protocol: String,
    members: Vec<Member>,
    pub(crate) committed: BTreeMap<Partition, i64>,
    /// The high watermarks that are known of what is committed or assigned.
    ends: BTreeMap<Partition, i64>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Member {
    id: String,
    instance_id: Option<String>,
    client_id: String,
    host: String,
    assigned: TopicPartitions,
    /// What the coordinator is moving it towards, in the consumer protocol.
    target: Option<TopicPartitions>,
}

/// The rows of the overview: the first groups by name.
pub(crate) async fn first_rows(caller: &Caller<'_>) -> Rows {
    let (groups, ..) = find(caller, &Named::default()).await;
    groups
        .iter()
        .map(|group| (format!("group/{}", group.group_id), group.to_row()))
        .collect()
}

/// The groups whose name contains a text.
pub(crate) async fn list(caller: &Caller<'_>, asked: Named) -> Value {
    let (groups, matching, problems) = find(caller, &asked).await;
    let mut page = page_of(
        groups.iter().map(Group::to_row).collect(),
        asked.skip,
        matching,
    );
    page["problems"] = problems.into();
    page
}

/// A group with a page of its partitions.
pub(crate) async fn group(caller: &Caller<'_>, asked: Named) -> Result {
    let mut groups = [named(caller, &asked.name).await?];
    add_ends(caller, &mut groups).await;
    let [group] = groups;
    let mut row = group.to_row();
    let partitions = group.partitions();
    row["topics"] = json!(BTreeSet::from_iter(
        partitions.iter().map(|(topic, _)| &**topic)
    ));
    row["page"] = paged(partitions, asked.skip, |partition| {
        group.partition_row(partition)
    });
    Ok(row)
}

/// A page of a group's members.
pub(crate) async fn members(caller: &Caller<'_>, asked: Named) -> Result {
    caller.permit(ApiKey::DescribeGroups, Resource::Group(&asked.name))?;
    let group = named(caller, &asked.name).await?;
    if group.type_ == CONSUMER {
        let partitions = group
            .members
            .iter()
            .flat_map(|member| member.assigned.iter().chain(member.target.iter().flatten()));
        for topic in BTreeSet::from_iter(partitions.map(|(topic, _)| &**topic)) {
            caller.permit(ApiKey::ConsumerGroupDescribe, Resource::Topic(topic))?;
        }
    }
    let by_topic = |partitions: &TopicPartitions| {
        let mut topics: BTreeMap<&str, BTreeSet<i32>> = BTreeMap::new();
        for (topic, number) in partitions {
            topics.entry(topic).or_default().insert(*number);
        }
        json!(topics)
    };
    Ok(paged(&group.members, asked.skip, |member| {
        json!({
            "id": member.id,
            "instance_id": member.instance_id,
            "client_id": member.client_id,
            "host": member.host.trim_start_matches('/'),
            "assigned": by_topic(&member.assigned),
            "target": member.target.as_ref().map(by_topic),
        })
    }))
}

/// One group, without the ends of its partitions.
pub(crate) async fn named(caller: &Caller<'_>, name: &str) -> Result<Group> {
    let missing = || Failure::missing(format!("group {name}"));
    let coordinator = caller
        .coordinator(GROUP_METADATA_TOPIC, name)?
        .ok_or_else(missing)?;
    let mut listed = listed(caller, coordinator).await?;
    listed.retain(|group| group.group_id.as_str() == name);
    if listed.is_empty() {
        return Err(missing());
    }
    only(describe(caller, coordinator, listed).await?)
}

/// A page of groups, how many match, and why some may be missing.
async fn find(caller: &Caller<'_>, asked: &Named) -> (Vec<Group>, usize, Vec<String>) {
    let (mut all, mut problems) = (Vec::new(), Vec::new());
    let lists = caller
        .active_brokers()
        .map(async |broker| (broker, listed(caller, broker).await));
    for (broker, list) in join_all(lists).await {
        let list = list
            .map_err(|failure| problems.push(failure.text))
            .unwrap_or_default();
        let wanted = list
            .into_iter()
            .filter(|group| group.group_id.contains(&asked.name));
        all.extend(wanted.map(|group| (broker, group)));
    }
    all.sort_by(|(_, one), (_, other)| one.group_id.cmp(&other.group_id));
    let matching = all.len();
    let mut by_coordinator: BTreeMap<BrokerId, Vec<ListedGroup>> = BTreeMap::new();
    for (broker, group) in all.into_iter().skip(asked.skip).take(PARTITIONS_PER_PAGE) {
        by_coordinator.entry(broker).or_default().push(group);
    }
    let described = by_coordinator
        .into_iter()
        .map(|(broker, listed)| describe(caller, broker, listed));
    let described = join_all(described).await.into_iter();
    let described =
        described.filter_map(|groups| groups.map_err(|failure| problems.push(failure.text)).ok());
    let mut groups: Vec<Group> = described.flatten().collect();
    groups.sort_by(|one, other| one.group_id.cmp(&other.group_id));
    add_ends(caller, &mut groups).await;
    (groups, matching, problems)
}

async fn listed(caller: &Caller<'_>, broker: BrokerId) -> Result<Vec<ListedGroup>> {
    let mut response = caller.call(broker, ListGroupsRequest::default()).await?;
    check(response.error_code, None)?;
    response
        .groups
        .retain(|group| matches!(group.group_type.as_str(), "" | CLASSIC | CONSUMER));
    Ok(response.groups)
}

async fn describe(
    caller: &Caller<'_>,
    broker: BrokerId,
    listed: Vec<ListedGroup>,
) -> Result<Vec<Group>> {
    let ids = |is_consumer: bool| -> Vec<GroupId> {
        let groups = listed
            .iter()
            .filter(|group| (group.group_type.as_str() == CONSUMER) == is_consumer);
        groups.map(|group| group.group_id.clone()).collect()
    };
    let (classic, consumer) = (ids(false), ids(true));
    let mut groups = Vec::new();
    if !classic.is_empty() {
        let request = DescribeGroupsRequest::default().with_groups(classic);
        groups.extend(
            caller
                .call(broker, request)
                .await?
                .groups
                .iter()
                .map(Group::of_classic),
        );
    }
    if !consumer.is_empty() {
        let request = ConsumerGroupDescribeRequest::default().with_group_ids(consumer);
        groups.extend(
            caller
                .call(broker, request)
                .await?
                .groups
                .iter()
                .map(Group::of_consumer),
        );
    }
    let asked = listed.into_iter().map(|group| {
        OffsetFetchRequestGroup::default()
            .with_group_id(group.group_id)
            .with_topics(None)
    });
    let fetched = caller
        .call(
            broker,
            OffsetFetchRequest::default().with_groups(asked.collect()),
        )
        .await?;
    for group in &mut groups {
        group.coordinator = broker.0;
        group.members.sort_by(|one, other| one.id.cmp(&other.id));
        let offsets = only(
            fetched
                .groups
                .iter()
                .filter(|offsets| offsets.group_id.as_str() == group.group_id),
        )?;
        check(offsets.error_code, None)?;
        group.set_committed(offsets);
    }
    Ok(groups)
}

async fn add_ends(caller: &Caller<'_>, groups: &mut [Group]) {
    let partitions = BTreeSet::from_iter(groups.iter().flat_map(Group::partitions));
    let partitions = Vec::from_iter(partitions.into_iter().take(MAX_ENDS).cloned());
    let ends = offsets::at(caller, &partitions, LATEST).await;
    for group in groups {
        group.set_ends(&ends);
    }
}

/// The state of a group, or why it is not known.
fn state(error_code: i16, state: &str) -> String {
    match error_code {
        0 => state.to_owned(),
        code => error_name(code),
    }
}

/// Reads the assignment that the leader of a classic group of consumers has made.
fn classic_assignment(bytes: &[u8]) -> std::result::Result<TopicPartitions, ReadError> {
    let (mut reader, mut partitions) = (Reader::new(bytes), TopicPartitions::new());
    let _version = reader.int16()?;
    for _ in 0..reader.int32()? {
        let topic = reader
            .nullable_bytes(Prefix::of_string(false))?
            .unwrap_or_default();
        let topic: Arc<str> = String::from_utf8_lossy(topic).into();
        for _ in 0..reader.int32()? {
            partitions.push((Arc::clone(&topic), reader.int32()?));
        }
    }
    Ok(partitions)
}

impl Group {
    fn of_classic(group: &DescribedGroup) -> Self {
        let members = group.members.iter().map(|member| Member {
            id: member.member_id.to_string(),
            instance_id: member.group_instance_id.as_ref().map(ToString::to_string),
            client_id: member.client_id.to_string(),
            host: member.client_host.to_string(),
            // The bytes are empty during a rebalance, and no assignment of partitions in other protocols.
            assigned: match group.protocol_type.as_str() {
                CONSUMER => classic_assignment(&member.member_assignment).unwrap_or_default(),
                _ => Vec::new(),
            },
            target: None,
        });
        Group {
            group_id: group.group_id.to_string(),
            type_: CLASSIC,
            state: state(group.error_code, &group.group_state),
            protocol: group.protocol_data.to_string(),
            members: members.collect(),
            ..Group::default()
        }
    }

    fn of_consumer(group: &DescribedConsumerGroup) -> Self {
        let partitions = |assignment: &Assignment| {
            let mut partitions = TopicPartitions::new();
            for topic in &assignment.topic_partitions {
                let name: Arc<str> = topic.topic_name.as_str().into();
                partitions.extend(
                    topic
                        .partitions
                        .iter()
                        .map(|number| (Arc::clone(&name), *number)),
                );
            }
            partitions
        };
        let members = group.members.iter().map(|member| Member {
            id: member.member_id.to_string(),
            instance_id: member.instance_id.as_ref().map(ToString::to_string),
            client_id: member.client_id.to_string(),
            host: member.client_host.to_string(),
            assigned: partitions(&member.assignment),
            target: Some(partitions(&member.target_assignment)),
        });
        Group {
            group_id: group.group_id.to_string(),
            type_: CONSUMER,
            state: state(group.error_code, &group.group_state),
            protocol: group.assignor_name.to_string(),
            members: members.collect(),
            ..Group::default()
        }
    }

    fn set_committed(&mut self, offsets: &OffsetFetchResponseGroup) {
        for topic in &offsets.topics {
            let name: Arc<str> = topic.name.0.as_str().into();
            for partition in &topic.partitions {
                if partition.error_code == 0 && partition.committed_offset >= 0 {
                    let key = (Arc::clone(&name), partition.partition_index);
                    self.committed.insert(key, partition.committed_offset);
                }
            }
        }
    }

    pub(crate) fn coordinator(&self) -> BrokerId {
        BrokerId(self.coordinator)
    }

    pub(crate) fn has_members(&self) -> bool {
        !self.members.is_empty()
    }

    /// What is committed or assigned.
    fn partitions(&self) -> BTreeSet<&Partition> {
        let assigned = self.members.iter().flat_map(|member| &member.assigned);
        self.committed.keys().chain(assigned).collect()
    }

    fn set_ends(&mut self, ends: &Offsets) {
        let partitions = self.partitions().into_iter();
        self.ends = partitions
            .filter_map(|partition| Some((partition.clone(), offsets::known(ends, partition)?)))
            .collect();
    }

    fn lag(&self, partition: &Partition) -> Option<i64> {
        let end = self.ends.get(partition)?;
        Some((end - self.committed.get(partition)?).max(0))
    }

    fn partition_row(&self, partition: &Partition) -> Value {
        json!({
            "topic": &*partition.0,
            "partition": partition.1,
            "committed": self.committed.get(partition),
            "end": self.ends.get(partition),
            "lag": self.lag(partition),
        })
    }

    fn to_row(&self) -> Value {
        let mut partitions = Vec::from_iter(self.committed.keys());
        let lag: Option<i64> = match partitions.is_empty() {
            true => None,
            false => partitions.iter().map(|partition| self.lag(partition)).sum(),
        };
        partitions.sort_by_key(|partition| std::cmp::Reverse(self.lag(partition)));
        let worst = partitions.iter().take(MAX_PARTITIONS);
        json!({
            "group": self.group_id,
            "coordinator": self.coordinator,
            "type": self.type_,
            "state": self.state,
            "protocol": self.protocol,
            "members": self.members.len(),
            "lag": lag,
            "partition_count": partitions.len(),
            "partitions": Vec::from_iter(worst.map(|partition| self.partition_row(partition))),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(partition: i32) -> Partition {
        ("orders".into(), partition)
    }

    fn ends(ends: impl IntoIterator<Item = (i32, i64)>) -> Offsets {
        ends.into_iter()
            .map(|(partition, end)| (key(partition), Ok(end)))
            .collect()
    }

    #[test]
    fn lag_is_the_sum_of_what_is_known_and_the_worst_comes_first() {
        let mut group = Group {
            committed: [(key(0), 5), (key(1), 2), (key(2), 9)].into(),
            ..Group::default()
        };
        group.set_ends(&ends([(0, 6), (1, 12), (2, 8), (3, 1)]));
        let row = group.to_row();
        assert_eq!(row["lag"], 11, "an end that is behind counts as none");
        assert_eq!(row["partitions"][0]["partition"], 1);
        assert_eq!(row["partitions"][0]["lag"], 10);
        group.set_ends(&ends([(0, 6)]));
        assert_eq!(group.to_row()["lag"], Value::Null, "not all ends are known");
    }

    #[test]
    fn only_so_many_partitions_are_sent() {
        let mut group = Group {
            committed: (0..100).map(|partition| (key(partition), 0)).collect(),
            ..Group::default()
        };
        group.set_ends(&ends((0..100).map(|partition| (partition, 1))));
        let row = group.to_row();
        assert_eq!(row["partition_count"], 100);
        assert_eq!(
            row["partitions"].as_array().map(Vec::len),
            Some(MAX_PARTITIONS)
        );
        assert_eq!(row["lag"], 100);
    }

    #[test]
    fn an_assignment_is_read_and_a_false_count_reserves_nothing() {
        let bytes = [
            &[0, 3, 0, 0, 0, 1, 0, 6][..],
            b"orders",
            &[0, 0, 0, 2, 0, 0, 0, 4, 0, 0, 0, 7],
        ]
        .concat();
        assert_eq!(classic_assignment(&bytes), Ok(vec![key(4), key(7)]));
        assert!(classic_assignment(&[0, 0, 0x7f, 0xff, 0xff, 0xff]).is_err());
    }
}
