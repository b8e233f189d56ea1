//! One group of any type, made from its coordinator's answers.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use highwater_cluster::ClusterImage;
use highwater_diagnosis::lag;
use highwater_peer::offsets::TopicPartitions;
use highwater_storage::BrokerId;
use highwater_wire::kafka_names::error_label;
use highwater_wire::messages::describe_share_group_offsets_response::DescribeShareGroupOffsetsResponseGroup;
use highwater_wire::messages::streams_group_describe_response::{
    DescribedGroup as DescribedStreamsGroup, Subtopology,
};
use highwater_wire::primitives::{Prefix, ReadError, Reader};
use kafka_protocol::messages::consumer_group_describe_response::{
    Assignment, DescribedGroup as DescribedConsumerGroup,
};
use kafka_protocol::messages::describe_groups_response::DescribedGroup;
use kafka_protocol::messages::offset_fetch_response::OffsetFetchResponseGroup;
use kafka_protocol::messages::share_group_describe_response::DescribedGroup as DescribedShareGroup;
use serde_json::{Value, json};

use super::streams;
use crate::offsets::{self, Offsets};

/// Partitions of a group that a list shows, those with the most lag.
const MAX_PARTITIONS: usize = 20;

/// The types of groups that are shown, as ListGroups names them.
pub(super) const CLASSIC: &str = "classic";
pub(super) const CONSUMER: &str = "consumer";
pub(super) const SHARE: &str = "share";
pub(super) const STREAMS: &str = "streams";

pub(super) type Partition = (Arc<str>, i32);

#[derive(Debug, Clone, Default)]
pub(crate) struct Group {
    pub(super) group_id: String,
    pub(super) coordinator: i32,
    pub(super) type_: &'static str,
    state: String,
    protocol: String,
    pub(super) members: Vec<Member>,
    /// Only a Streams group has these.
    pub(super) subtopologies: Vec<Subtopology>,
    /// The partitions that the subtopologies read.
    sources: TopicPartitions,
    /// The committed offsets, or the start offsets of a share group.
    pub(crate) committed: BTreeMap<Partition, i64>,
    /// The high watermarks that the call has asked for. All groups on a page share this map.
    ends: Arc<Offsets>,
    /// For each partition in which the group has an offset, or may have one.
    lags: BTreeMap<Partition, Option<i64>>,
    /// The partition count of each topic that the group reads. The partitions are not listed, because one committed
    /// offset in a large topic would then cost memory for the whole topic, once for each group.
    partition_counts: BTreeMap<Arc<str>, usize>,
    /// The number of records in the partitions of those topics where the group has no offset, or `None` if it is unknown
    /// for any of them. The group has yet to read all of these records or none, depending on where its consumers start.
    records_without_offset: Option<i64>,
    /// Why its offsets are not known.
    pub(super) problem: Option<String>,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Member {
    pub(super) id: String,
    pub(super) instance_id: Option<String>,
    pub(super) client_id: String,
    pub(super) host: String,
    pub(super) assigned: TopicPartitions,
    /// What the coordinator is moving it towards, in the consumer protocol.
    pub(super) target: Option<TopicPartitions>,
    /// In a Streams group: its process, endpoint and tasks.
    pub(super) thread: Option<Value>,
}

/// The state of a group, or why it is not known.
fn state(error_code: i16, state: &str) -> String {
    match error_code {
        0 => state.to_owned(),
        code => error_label(code),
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

fn flatten<'a>(topics: impl Iterator<Item = (&'a str, &'a Vec<i32>)>) -> TopicPartitions {
    let of_topic = |(name, numbers): (&str, &'a Vec<i32>)| {
        let name: Arc<str> = name.into();
        numbers
            .iter()
            .map(move |number| (Arc::clone(&name), *number))
    };
    topics.flat_map(of_topic).collect()
}

/// Yields every partition of the given topics, from their names and partition counts.
fn all_partitions<'a>(
    counts: impl IntoIterator<Item = (&'a Arc<str>, &'a usize)>,
) -> impl Iterator<Item = Partition> {
    counts.into_iter().flat_map(|(topic, count)| {
        (0..)
            .take(*count)
            .map(move |number| (Arc::clone(topic), number))
    })
}

/// Chooses at most `limit` partitions whose log start and end are requested. The groups' own partitions come first, and
/// then the other partitions of their topics.
pub(super) fn partitions_to_query(groups: &[Group], limit: usize) -> TopicPartitions {
    let own: BTreeSet<&Partition> = groups.iter().flat_map(Group::partitions).collect();
    let counts = BTreeMap::from_iter(groups.iter().flat_map(|group| &group.partition_counts));
    let others = all_partitions(counts).filter(|it| !own.contains(it));
    own.iter()
        .map(|it| (*it).clone())
        .chain(others)
        .take(limit)
        .collect()
}

impl Group {
    pub(super) fn of_classic(group: &DescribedGroup) -> Self {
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
            ..Member::default()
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

    pub(super) fn of_consumer(group: &DescribedConsumerGroup) -> Self {
        let partitions = |assignment: &Assignment| {
            let topics = assignment.topic_partitions.iter();
            flatten(topics.map(|topic| (topic.topic_name.as_str(), &topic.partitions)))
        };
        let members = group.members.iter().map(|member| Member {
            id: member.member_id.to_string(),
            instance_id: member.instance_id.as_ref().map(ToString::to_string),
            client_id: member.client_id.to_string(),
            host: member.client_host.to_string(),
            assigned: partitions(&member.assignment),
            target: Some(partitions(&member.target_assignment)),
            thread: None,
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

    pub(super) fn of_share(group: &DescribedShareGroup) -> Self {
        let members = group.members.iter().map(|member| {
            let topics = member.assignment.topic_partitions.iter();
            Member {
                id: member.member_id.to_string(),
                client_id: member.client_id.to_string(),
                host: member.client_host.to_string(),
                assigned: flatten(topics.map(|it| (it.topic_name.as_str(), &it.partitions))),
                ..Member::default()
            }
        });
        Group {
            group_id: group.group_id.to_string(),
            type_: SHARE,
            state: state(group.error_code, &group.group_state),
            protocol: group.assignor_name.to_string(),
            members: members.collect(),
            ..Group::default()
        }
    }

    pub(super) fn of_streams(group: DescribedStreamsGroup, image: &ClusterImage) -> Self {
        let members = group.members.iter().map(|member| Member {
            id: member.member_id.to_string(),
            instance_id: member.instance_id.as_ref().map(ToString::to_string),
            client_id: member.client_id.to_string(),
            host: member.client_host.to_string(),
            thread: Some(streams::thread(member)),
            ..Member::default()
        });
        let subtopologies = group.topology.and_then(|it| it.subtopologies);
        let subtopologies = subtopologies.unwrap_or_default();
        let sources = BTreeSet::from_iter(subtopologies.iter().flat_map(streams::sources));
        let sources = sources.into_iter().filter_map(|name| image.topic(name));
        let sources = sources.flat_map(|topic| {
            let numbers = (0..).take(topic.partitions.len());
            numbers.map(|number| (Arc::clone(&topic.name), number))
        });
        Group {
            group_id: group.group_id.to_string(),
            type_: STREAMS,
            state: state(group.error_code, &group.group_state),
            protocol: group.assignor_name.unwrap_or_default().to_string(),
            members: members.collect(),
            sources: sources.collect(),
            subtopologies,
            ..Group::default()
        }
    }

    /// The lag is the coordinator's: it leaves out the records above the start offset that are done.
    pub(super) fn set_share_offsets(&mut self, offsets: &DescribeShareGroupOffsetsResponseGroup) {
        for topic in &offsets.topics {
            let name: Arc<str> = topic.topic_name.as_str().into();
            for partition in &topic.partitions {
                let key = (Arc::clone(&name), partition.partition_index);
                if partition.error_code != 0 {
                    self.lags.insert(key, None);
                } else if partition.start_offset >= 0 {
                    self.committed.insert(key.clone(), partition.start_offset);
                    self.lags
                        .insert(key, Some(partition.lag).filter(|lag| *lag >= 0));
                }
            }
        }
    }

    pub(super) fn set_committed(&mut self, offsets: &OffsetFetchResponseGroup) {
        for topic in &offsets.topics {
            let name: Arc<str> = topic.name.0.as_str().into();
            for partition in &topic.partitions {
                if partition.error_code == 0 && partition.committed_offset >= 0 {
                    let key = (Arc::clone(&name), partition.partition_index);
                    self.lags.insert(key.clone(), None);
                    self.committed.insert(key, partition.committed_offset);
                }
            }
        }
    }

    pub(crate) fn coordinator(&self) -> BrokerId {
        BrokerId(self.coordinator)
    }

    pub(crate) fn is_share_group(&self) -> bool {
        self.type_ == SHARE
    }

    pub(crate) fn has_members(&self) -> bool {
        !self.members.is_empty()
    }

    pub(crate) fn is_rebalancing(&self) -> bool {
        self.has_members() && self.state != "Stable"
    }

    /// What is committed, assigned, or a source of its topology.
    pub(crate) fn partitions(&self) -> BTreeSet<&Partition> {
        let assigned = self.members.iter().flat_map(|member| &member.assigned);
        self.lags
            .keys()
            .chain(assigned)
            .chain(&self.sources)
            .collect()
    }

    /// Records the partition count of each topic that the group reads.
    pub(super) fn add_whole_topics(&mut self, partitions_of: impl Fn(&str) -> usize) {
        let topics = BTreeSet::from_iter(
            self.partitions()
                .into_iter()
                .map(|(topic, _)| topic.clone()),
        );
        for topic in topics {
            let count = partitions_of(&topic);
            self.partition_counts.insert(topic, count);
        }
    }

    /// Its [partitions](Self::partitions), and [the others](Self::add_whole_topics) of their topics, by
    /// [rank](Self::rank).
    pub(super) fn shown_partitions(&self) -> Vec<Partition> {
        let own = self.partitions().into_iter().cloned();
        let all = BTreeSet::from_iter(own.chain(all_partitions(&self.partition_counts)));
        let mut all = Vec::from_iter(all);
        all.sort_by_cached_key(|partition| self.rank(partition));
        all
    }

    /// The most lag comes first, and an unknown lag before none.
    fn rank(&self, partition: &Partition) -> (Reverse<i64>, bool) {
        let lag = self.lag(partition);
        (Reverse(lag.unwrap_or(0)), lag.is_some())
    }

    pub(super) fn set_ends(&mut self, ends: &Arc<Offsets>) {
        self.ends = Arc::clone(ends);
        if !self.is_share_group() {
            let lags = self.committed.iter().map(|(partition, offset)| {
                let end = offsets::known(ends, partition);
                (partition.clone(), end.map(|end| lag::between(*offset, end)))
            });
            self.lags = lags.collect();
        }
    }

    /// Lets each lag count from the log start at the earliest, and counts the records of the partitions without an offset.
    pub(super) fn leave_out_expired(&mut self, starts: &Offsets) {
        let ends: &Offsets = &self.ends;
        let log_of = |partition: &Partition| {
            offsets::known(starts, partition).zip(offsets::known(ends, partition))
        };
        for (partition, lag) in &mut self.lags {
            if let Some((start, end)) = log_of(partition) {
                *lag = lag.map(|lag| lag::readable(lag, &(start..end)));
            }
        }
        // The sum stops at the first unknown partition, so the limit on the requests also bounds this work.
        let records = all_partitions(&self.partition_counts)
            .filter(|it| !self.lags.contains_key(it))
            .map(|it| log_of(&it).map(|(start, end)| lag::between(start, end)));
        self.records_without_offset = lag::sum(records);
    }

    fn lag(&self, partition: &Partition) -> Option<i64> {
        *self.lags.get(partition)?
    }

    pub(super) fn partition_row(&self, partition: &Partition) -> Value {
        json!({
            "topic": &*partition.0,
            "partition": partition.1,
            "committed": self.committed.get(partition),
            "end": offsets::known(&self.ends, partition),
            "lag": self.lag(partition),
        })
    }

    pub(super) fn to_row(&self) -> Value {
        let mut partitions = Vec::from_iter(self.lags.keys());
        let lag = lag::sum(self.lags.values().copied()).filter(|_| !partitions.is_empty());
        partitions.sort_by_key(|partition| self.rank(partition));
        let worst = partitions.iter().take(MAX_PARTITIONS);
        json!({
            "group": self.group_id,
            "coordinator": self.coordinator,
            "type": self.type_,
            "state": self.state,
            "protocol": self.protocol,
            "members": self.members.len(),
            "lag": lag,
            "records_without_offset": self.records_without_offset,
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

    fn ends(ends: impl IntoIterator<Item = (i32, i64)>) -> Arc<Offsets> {
        let ends = ends
            .into_iter()
            .map(|(partition, end)| (key(partition), Ok(end)));
        Arc::new(ends.collect())
    }

    #[test]
    fn lag_is_the_sum_of_what_is_known_and_the_worst_comes_first() {
        let mut group = Group {
            committed: [(key(0), 5), (key(1), 2), (key(2), 9)].into(),
            lags: (0..3).map(|partition| (key(partition), None)).collect(),
            ..Group::default()
        };
        group.set_ends(&ends([(0, 6), (1, 12), (2, 8), (3, 1)]));
        let row = group.to_row();
        assert_eq!(row["lag"], 11, "an end that is behind counts as none");
        assert_eq!(row["partitions"][0]["partition"], 1);
        assert_eq!(row["partitions"][0]["lag"], 10);
        group.leave_out_expired(&ends([(0, 5), (1, 9), (2, 0)]));
        assert_eq!(group.to_row()["lag"], 4, "seven records have expired");
        group.set_ends(&ends([(0, 6)]));
        assert_eq!(group.to_row()["lag"], Value::Null, "not all ends are known");
    }

    #[test]
    fn partitions_without_a_commit_are_not_taken_for_read() {
        let mut group = Group {
            committed: [(key(0), 493)].into(),
            lags: [(key(0), None)].into(),
            ..Group::default()
        };
        group.add_whole_topics(|_| 3);
        let row_with = |group: &mut Group, partitions: i32| {
            group.set_ends(&ends((0..partitions).map(|it| (it, 600))));
            group.leave_out_expired(&ends([(0, 0), (1, 0), (2, 100)]));
            let row = group.to_row();
            json!([row["lag"], row["records_without_offset"]])
        };
        assert_eq!(row_with(&mut group, 3), json!([107, 1100]));
        assert_eq!(row_with(&mut group, 2), json!([107, null]));
        assert_eq!(
            (group.partitions().len(), group.shown_partitions().len()),
            (1, 3)
        );
    }

    #[test]
    fn a_page_of_groups_in_a_huge_topic_is_bounded_and_the_rest_of_their_lag_is_unknown() {
        let mut groups = [1, 900].map(|partition| Group {
            committed: [(key(partition), 7)].into(),
            lags: [(key(partition), None)].into(),
            ..Group::default()
        });
        for group in &mut groups {
            group.add_whole_topics(|_| 1_000_000);
            assert_eq!(group.partition_counts.len(), 1);
        }
        let queried = partitions_to_query(&groups, 4);
        assert_eq!(queried, [1, 900, 0, 2].map(key));
        // Every log that was queried is empty, so taking the others for empty would show a lag of zero.
        let answers = ends(queried.iter().map(|(_, partition)| (*partition, 7)));
        for group in &mut groups {
            group.set_ends(&answers);
            group.leave_out_expired(&answers);
            assert!(Arc::ptr_eq(&group.ends, &answers), "no copy for each group");
            let row = group.to_row();
            assert_eq!(row["lag"], 0);
            assert_eq!(row["records_without_offset"], Value::Null);
        }
    }

    #[test]
    fn a_share_group_has_the_lag_that_its_coordinator_tells() {
        use highwater_wire::messages::describe_share_group_offsets_response::*;
        let row = |partitions: &[(i64, i64, i16)]| {
            let partitions = partitions.iter().zip(0..).map(|(each, partition_index)| {
                DescribeShareGroupOffsetsResponsePartition {
                    partition_index,
                    start_offset: each.0,
                    lag: each.1,
                    error_code: each.2,
                    ..Default::default()
                }
            });
            let mut group = Group::of_share(&DescribedShareGroup::default());
            group.set_share_offsets(&DescribeShareGroupOffsetsResponseGroup {
                topics: vec![DescribeShareGroupOffsetsResponseTopic {
                    topic_name: "orders".into(),
                    partitions: partitions.collect(),
                    ..Default::default()
                }],
                ..Default::default()
            });
            group.set_ends(&ends([(0, 10), (1, 10)]));
            group.to_row()
        };
        let one_unread = row(&[(2, 5, 0), (-1, -1, 0)]);
        assert_eq!(one_unread["lag"], 5);
        let only = json!({"topic": "orders", "partition": 0, "committed": 2, "end": 10, "lag": 5});
        assert_eq!(one_unread["partitions"], json!([only]));
        for unknown in [(-1, -1, 15), (3, -1, 0)] {
            assert_eq!(row(&[(2, 5, 0), unknown])["lag"], Value::Null);
        }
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
