//! What a shard contributes to a diagnosis of clients.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use highwater_diagnosis::groups::{GroupReport, IdleMembers, Rebalance};
use highwater_diagnosis::text::clip;
use highwater_replication::cluster::ClusterImage;
use highwater_storage::TopicId;

use super::consumer::{ConsumerGroup, ConsumerGroupState, preferred_assignor, subscribed_topics};
use super::details::Details;
use super::group::{Group, GroupState};
use super::history::{client, committed_offset};
use super::{Cluster, GroupShard, Now};
use crate::ids::GroupType;

/// How many clients, topics, producers and assignors of a group are named.
const MAX_NAMED: usize = 16;
/// The classic protocol of Kafka Streams, whose threads without partitions may hold standby tasks.
pub(super) const STREAMS_ASSIGNOR: &str = "stream";

/// The first of `topics` that exists.
fn existing<'a>(
    mut topics: impl Iterator<Item = &'a Arc<str>>,
    image: &ClusterImage,
) -> Option<String> {
    Some(topics.find(|name| image.topic(name).is_some())?.to_string())
}

/// The first of `topics` that does not exist.
fn missing<'a>(
    mut topics: impl Iterator<Item = &'a Arc<str>>,
    image: &ClusterImage,
) -> Option<String> {
    Some(clip(topics.find(|name| image.topic(name).is_none())?))
}

impl GroupShard {
    /// Reports at most `limit` groups that are in use, or `only` one, which need not be. `details` says for which of
    /// them to add the members and offsets.
    pub(crate) fn report(
        &self,
        only: Option<&str>,
        limit: usize,
        details: &mut Details<'_>,
        now: Now,
    ) -> Vec<GroupReport> {
        let mut histories = BTreeMap::<_, Vec<_>>::new();
        for (id, rebalance) in self.history.recent(now.monotonic_ms) {
            histories.entry(id).or_default().push(rebalance);
        }
        // A group that was deleted takes its history with it.
        histories.retain(|id, _| self.group_type(id).is_some());
        let classic = self.groups.values().filter(|it| !it.members.is_empty());
        let others = self.consumers.iter().chain(&self.shares.appended);
        let in_use = (classic.map(|group| &group.id))
            .chain(others.filter(|(_, it)| !it.is_empty()).map(|(id, _)| id))
            .chain(self.pending.in_transactions().map(|(id, _)| id));
        let calm = in_use
            .map(|id| &**id)
            .chain(self.without_members(only, details.topic))
            .filter(|id| !histories.contains_key(id));
        let calm = BTreeSet::from_iter(calm).into_iter();
        (histories.into_iter().chain(calm.map(|id| (id, Vec::new()))))
            .filter(|(id, _)| only.is_none_or(|only| only == *id))
            .take(limit)
            .map(|(id, rebalances)| {
                let mut report = self.report_group(id, rebalances, now);
                report.details = self.details_within(details, id, &report.topics, now);
                report
            })
            .collect()
    }

    /// The groups that a caller has asked for, by their id or by a topic in which they have offsets.
    fn without_members<'a>(
        &'a self,
        id: Option<&'a str>,
        topic: Option<&str>,
    ) -> impl Iterator<Item = &'a str> + use<'a> {
        let of_topic = topic.and_then(|topic| self.groups_by_topic.get(topic));
        let of_topic = of_topic.into_iter().flatten().take(MAX_NAMED);
        (id.filter(|id| self.group_type(id).is_some()).into_iter()).chain(of_topic.map(|id| &**id))
    }

    fn report_group(&self, id: &str, mut rebalances: Vec<Rebalance>, now: Now) -> GroupReport {
        let (classic, cluster) = (self.group(id), self.cluster.load());
        for held in rebalances.iter_mut().flat_map(|it| &mut it.held) {
            (held.partitions)
                .retain(|&(index, offset)| committed_offset(classic, &held.topic, index) == offset);
        }
        let topics = classic.into_iter().flat_map(|group| group.offsets.values());
        let commits = topics.flat_map(BTreeMap::values);
        let committed_at_ms = commits.map(|it| it.commit_timestamp_ms).max();
        let members = match (self.appended(id), classic) {
            (Some((group_type, group)), _) => group.report_members(group_type, &cluster),
            (None, Some(group)) => group.report_members(&cluster.image),
            (None, None) => GroupReport::default(),
        };
        GroupReport {
            id: clip(id),
            rebalances,
            known_for_ms: now.monotonic_ms.abs_diff(self.loaded_at_ms),
            commit_age_ms: committed_at_ms.map(|at_ms| now.wall_ms.abs_diff(at_ms)),
            committing_producers: self.pending.producers(id).take(MAX_NAMED).collect(),
            ..members
        }
    }

    /// What a JoinGroup has to agree with, as the end of a sentence.
    pub(crate) fn accepted_protocols(&self, id: &str) -> String {
        match (self.appended(id), self.group(id)) {
            (Some((GroupType::Consumer, _)), _) => {
                "the group's classic members share none of these, or group.consumer.migration.policy admits none"
                    .to_owned()
            }
            (Some((group_type, _)), _) => format!("this is a {} group", group_type.as_str()),
            (None, Some(group)) if !group.members.is_empty() => {
                let shared = group.supported_protocols.iter();
                let shared = shared.filter(|(_, members)| **members == group.members.len());
                let names = BTreeSet::from_iter(shared.map(|(name, _)| &**name));
                format!(
                    "the members share [{}] of type {}",
                    Vec::from_iter(names.into_iter().take(MAX_NAMED).map(clip)).join(", "),
                    clip(group.protocol_type.as_deref().unwrap_or_default())
                )
            }
            (None, _) => "a group needs a type and an assignor".to_owned(),
        }
    }
}

impl Group {
    fn report_members(&self, image: &ClusterImage) -> GroupReport {
        let named = self.members.values().take(MAX_NAMED);
        let assigned = (named.clone())
            .flat_map(|it| self.partitions_of(it, image))
            .flatten();
        let topic_ids = BTreeSet::from_iter(assigned.map(|(topic_id, _)| topic_id));
        let topics = (topic_ids.into_iter()).filter_map(|id| image.topic_by_id(TopicId(id)));
        GroupReport {
            members: self.members.len(),
            clients: named
                .map(|it| client(&it.client_id, &it.client_host))
                .collect(),
            topics: topics
                .take(MAX_NAMED)
                .map(|it| it.name.to_string())
                .collect(),
            missing_topic: self.missing_topic(image),
            idle: self.idle_members(image),
            ..GroupReport::default()
        }
    }

    /// The assignor, if this is a stable group of plain consumers.
    pub(super) fn settled_assignor(&self) -> Option<&str> {
        let is_settled = self.state == GroupState::Stable && self.uses_consumer_protocol();
        (self.protocol_name.as_deref()).filter(|name| is_settled && *name != STREAMS_ASSIGNOR)
    }

    fn missing_topic(&self, image: &ClusterImage) -> Option<String> {
        let assignor = Some(self.settled_assignor()?);
        let mut members = self.members.values().take(MAX_NAMED);
        members.find_map(|it| {
            missing(
                subscribed_topics(&it.metadata(assignor)).ok()?.iter(),
                image,
            )
        })
    }

    fn idle_members(&self, image: &ClusterImage) -> Option<IdleMembers> {
        let assignor = self.settled_assignor()?;
        let (mut idle, mut partitions) = (Vec::new(), 0);
        for member in self.members.values() {
            match self.partitions_of(member, image)?.len() {
                0 => idle.push(member),
                count => partitions += count,
            }
        }
        let first = idle.first().filter(|_| partitions > 0)?;
        let topics = subscribed_topics(&first.metadata(Some(assignor))).ok()?;
        Some(IdleMembers {
            count: idle.len(),
            client: Some(client(&first.client_id, &first.client_host)),
            topic: existing(topics.iter(), image)?,
            partitions,
            assignor: clip(assignor),
        })
    }
}

impl ConsumerGroup {
    fn report_members(&self, group_type: GroupType, cluster: &Cluster) -> GroupReport {
        let named = self.stored.members.values().take(MAX_NAMED);
        let is_stable_consumer_group =
            group_type == GroupType::Consumer && self.stored.state() == ConsumerGroupState::Stable;
        GroupReport {
            members: self.stored.members.len(),
            clients: named
                .map(|it| client(&it.client_id, &it.client_host))
                .collect(),
            topics: self.topics().take(MAX_NAMED).map(|it| clip(it)).collect(),
            missing_topic: missing(self.index.topics.keys(), &cluster.image),
            idle: is_stable_consumer_group
                .then(|| self.idle_members(cluster))
                .flatten(),
            ..GroupReport::default()
        }
    }

    fn idle_members(&self, cluster: &Cluster) -> Option<IdleMembers> {
        let (members, partitions) = (self.stored.members.iter(), self.index.owners.len());
        let mut idle = members.filter(|(id, _)| self.stored.target(id).is_empty());
        let (_, first) = idle.next().filter(|_| partitions > 0)?;
        Some(IdleMembers {
            count: 1 + idle.count(),
            client: Some(client(&first.client_id, &first.client_host)),
            topic: existing(self.stored.topics_of(first), &cluster.image)?,
            partitions,
            assignor: preferred_assignor(&self.index.assignors, &cluster.config)
                .name()
                .to_owned(),
        })
    }
}
