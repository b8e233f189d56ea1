//! The reports of all brokers as one, with the links between a group and the connections that may be its members'.

use std::collections::BTreeMap;

use highwater_diagnosis::groups::{
    Commit, GroupEvent, GroupReport, Member, OpenTransaction, Reader,
};
use highwater_diagnosis::stored::Content;
use highwater_diagnosis::traffic::{Cursor, LogRange, Origin, Traffic, Untracked, Writer};
use highwater_diagnosis::{Client, Event, Report, What};

use crate::replicas::{PartitionReplicas, replicas};

/// How long a consumer may take from its coordinator to the leaders.
pub(crate) const START_MS: u64 = 15_000;
/// How far apart the reports of two brokers may have been made.
pub(crate) const SKEW_MS: u64 = 2000;

pub(crate) struct Cluster<'a> {
    pub(crate) reports: &'a [Report],
    groups: BTreeMap<&'a str, &'a GroupReport>,
    topics: BTreeMap<&'a str, Topic<'a>>,
    /// Those that some broker takes for unhealthy, by topic and number.
    pub(crate) partitions: Vec<PartitionReplicas>,
}

#[derive(Default)]
pub(crate) struct Topic<'a> {
    /// By partition.
    pub(crate) logs: BTreeMap<i32, &'a LogRange>,
    pub(crate) cursors: Vec<&'a Cursor>,
    pub(crate) writers: Vec<&'a Writer>,
}

static NO_TRAFFIC: Topic<'static> = Topic {
    logs: BTreeMap::new(),
    cursors: Vec::new(),
    writers: Vec::new(),
};

/// Whether two may be one client. One that is not known may be anybody.
pub(crate) fn may_be_same(one: Option<&Client>, other: Option<&Client>) -> bool {
    one.zip(other).is_none_or(|(one, other)| one.may_be(other))
}

/// Whether what happened `later_age_ms` ago may be the next step of a consumer's start.
pub(crate) fn follows(earlier_age_ms: u64, later_age_ms: u64) -> bool {
    later_age_ms <= earlier_age_ms.saturating_add(SKEW_MS)
        && earlier_age_ms <= later_age_ms.saturating_add(START_MS)
}

pub(crate) fn members(group: &GroupReport) -> &[Member] {
    group.details.as_ref().map_or(&[], |it| &it.members)
}

pub(crate) fn commits(group: &GroupReport) -> &[Commit] {
    group.details.as_ref().map_or(&[], |it| &it.commits)
}

pub(crate) fn commit<'a>(
    group: &'a GroupReport,
    topic: &str,
    partition: i32,
) -> Option<&'a Commit> {
    (commits(group).iter()).find(|it| it.partition == partition && it.topic == topic)
}

pub(crate) fn owner<'a>(group: &'a GroupReport, topic: &str, partition: i32) -> Option<&'a Member> {
    members(group).iter().find(|it| it.owns(topic, partition))
}

/// The topics that a group reads, has read, or subscribes to. Names may repeat.
pub(crate) fn topics_of(group: &GroupReport) -> impl Iterator<Item = &str> {
    let subscribed = members(group).iter().flat_map(|member| &member.topics);
    let held = group.rebalances.iter().flat_map(|it| &it.held);
    (group.topics.iter().chain(subscribed))
        .chain(commits(group).iter().map(|commit| &commit.topic))
        .chain(held.map(|held| &held.topic))
        .map(String::as_str)
}

/// Whether `cursor` may be that of a member, or of an earlier one: its client is the partition's owner, or had just
/// joined. Another consumer with the same client id may fit as well.
pub(crate) fn may_belong(cursor: &Cursor, group: &GroupReport) -> bool {
    let owner = owner(group, &cursor.topic, cursor.partition);
    let is_its = |owner: &Member| may_be_same(owner.client.as_ref(), cursor.client.as_ref());
    (cursor.closed_age_ms.is_none() && owner.is_some_and(is_its)) || follows_join(cursor, group)
}

/// Whether a member with the client id of `cursor` had joined just before its start.
fn follows_join(cursor: &Cursor, group: &GroupReport) -> bool {
    group.rebalances.iter().any(|join| {
        join.cause.is_arrival()
            && may_be_same(join.client.as_ref(), cursor.client.as_ref())
            && follows(join.age_ms, cursor.start.age_ms)
    })
}

/// For at least how long the consumer of `cursor` has had the record at `offset`.
pub(crate) fn delivered_ms(cursor: &Cursor, offset: i64) -> Option<u64> {
    let marks = cursor.delivered.iter().filter(|(below, _)| *below > offset);
    marks.map(|(_, age_ms)| *age_ms).max()
}

/// The consumers that may lack a cursor in `report`.
pub(crate) fn untracked(report: &Report) -> &[Untracked] {
    static ANYBODY: [Untracked; 1] = [Untracked {
        client: None,
        topic: None,
    }];
    match &report.traffic {
        Some(traffic) if traffic.has_all_cursors => &[],
        Some(traffic) => traffic.untracked.as_deref().unwrap_or(&ANYBODY),
        None => &ANYBODY,
    }
}

impl<'a> Cluster<'a> {
    pub(crate) fn of(reports: &'a [Report]) -> Self {
        let mut topics = BTreeMap::<&str, Topic<'_>>::new();
        for traffic in reports.iter().flat_map(|report| &report.traffic) {
            for logs in &traffic.logs {
                let by_partition = logs.partitions.iter().map(|log| (log.partition, log));
                let topic = topics.entry(&logs.topic).or_default();
                topic.logs.extend(by_partition);
            }
            for cursor in &traffic.cursors {
                (topics.entry(&cursor.topic).or_default().cursors).push(cursor);
            }
            for writer in &traffic.writers {
                (topics.entry(&writer.topic).or_default().writers).push(writer);
            }
        }
        let groups = reports.iter().flat_map(|report| &report.groups.groups);
        Self {
            reports,
            groups: groups.map(|group| (group.id.as_str(), group)).collect(),
            topics,
            partitions: replicas(reports),
        }
    }

    pub(crate) fn partitions_of(&self, topic: &str) -> &[PartitionReplicas] {
        let from = &self.partitions[self.partitions.partition_point(|each| *each.topic < *topic)..];
        &from[..from.partition_point(|each| each.topic == topic)]
    }

    pub(crate) fn groups(&self) -> impl Iterator<Item = &'a GroupReport> {
        self.groups.values().copied()
    }

    pub(crate) fn group_of(&self, event: &Event) -> Option<&'a GroupReport> {
        self.groups.get(event.about.group.as_deref()?).copied()
    }

    pub(crate) fn topics(&self) -> impl Iterator<Item = (&'a str, &Topic<'a>)> {
        self.topics.iter().map(|(name, topic)| (*name, topic))
    }

    pub(crate) fn topic(&self, name: &str) -> &Topic<'a> {
        self.topics.get(name).unwrap_or(&NO_TRAFFIC)
    }

    /// What is at an offset, if a leader was asked and has told.
    pub(crate) fn stored(&self, topic: &str, partition: i32, offset: i64) -> Option<&'a Content> {
        let mut all = self.reports.iter().flat_map(|report| &report.stored);
        let found = all.find(|stored| {
            let place = &stored.place;
            (&*place.topic, place.partition, place.offset) == (topic, partition, offset)
        });
        found.map(|stored| &stored.content)
    }

    /// The consumers that may have fetched without getting a cursor.
    pub(crate) fn untracked(&self) -> impl Iterator<Item = &'a Untracked> + use<'a> {
        self.reports.iter().flat_map(untracked)
    }

    /// The clients of those that may read `topic`.
    pub(crate) fn untracked_in(&self, topic: &str) -> impl Iterator<Item = Option<&'a Client>> {
        let of_topic =
            (self.untracked()).filter(move |it| it.topic.as_ref().is_none_or(|it| it == topic));
        of_topic.map(|it| it.client.as_ref())
    }

    /// Whether a producer that is no writer has not written.
    pub(crate) fn has_all_writers(&self) -> bool {
        let has_all = |traffic: &Traffic| traffic.has_all_writers;
        (self.reports.iter()).all(|report| report.traffic.as_ref().is_some_and(has_all))
    }

    pub(crate) fn readers(&self) -> impl Iterator<Item = &'a Reader> + Clone + use<'a> {
        (self.reports.iter()).flat_map(|report| &report.groups.readers)
    }

    pub(crate) fn events(&self) -> impl Iterator<Item = &'a Event> + Clone + use<'a> {
        self.reports.iter().flat_map(|report| &report.events)
    }

    pub(crate) fn events_of(&self, kind: GroupEvent) -> impl Iterator<Item = &'a Event> + use<'a> {
        let what = What::Group(kind);
        self.events().filter(move |event| event.what == what)
    }

    pub(crate) fn transaction_of(&self, producer_id: i64) -> Option<&'a OpenTransaction> {
        let mut open = self.reports.iter().flat_map(|it| &it.groups.transactions);
        open.find(|open| open.producer_id == producer_id)
    }
}

impl<'a> Topic<'a> {
    pub(crate) fn cursors_in(&self, partition: i32) -> impl Iterator<Item = &'a Cursor> + Clone {
        (self.cursors.iter().copied()).filter(move |cursor| cursor.partition == partition)
    }

    pub(crate) fn open_cursors(&self) -> impl Iterator<Item = &'a Cursor> + Clone {
        (self.cursors.iter().copied()).filter(|cursor| cursor.closed_age_ms.is_none())
    }

    /// The closed connections of whose reading `cursor` may be the continuation: it has not asked where to start, and
    /// starts just behind a record that they had got.
    pub(crate) fn predecessors(&self, cursor: &Cursor) -> impl Iterator<Item = &'a Cursor> {
        let start = cursor.start;
        self.cursors_in(cursor.partition).filter(move |earlier| {
            start.origin == Origin::Own
                && earlier.start.offset < start.offset
                && delivered_ms(earlier, start.offset - 1).is_some()
                && (earlier.closed_age_ms).is_some_and(|age_ms| age_ms + SKEW_MS >= start.age_ms)
                && may_be_same(earlier.client.as_ref(), cursor.client.as_ref())
        })
    }

    /// A sentence, with a space before it, if a consumer's library may be unable to read the topic's batches.
    pub(crate) fn codec_doubt(&self) -> String {
        let mut codecs = self.writers.iter().flat_map(|it| &it.compression);
        codecs
            .find(|codec| *codec != "gzip")
            .map_or_else(String::new, |codec| {
                format!(
                    " A producer compresses its batches with {codec}, which some libraries, such as KafkaJS and \
                     kafka-python, read only with an extra package."
                )
            })
    }
}
