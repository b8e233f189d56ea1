//! The members and offsets of a group, and what it waits for, for a diagnosis.

use std::collections::BTreeSet;
use std::sync::Arc;

use highwater_diagnosis::Query;
use highwater_diagnosis::groups::{
    Awaited, GroupDetails, Member as MemberDetails, TopicPartitions, member_key,
};
use highwater_diagnosis::text::clip;
use highwater_replication::cluster::ClusterImage;

use super::consumer::{ConsumerGroup, ConsumerGroupState, named, subscribed_topics};
use super::group::{Group, GroupState};
use super::history::{client, millis};
use super::member::Member;
use super::report::STREAMS_ASSIGNOR;
use super::{Cluster, GroupShard, Now};
use crate::ids::{GroupType, Partitions, TopicIdPartition};
use crate::records::consumer::{MemberState, TopicNames};

/// The [items](GroupDetails::items) of one report for the groups that the caller has asked for, and for the others.
const MAX_ITEMS: usize = 4000;
const MAX_MEMBERS: usize = 32;
const MAX_COMMITS: usize = 512;
/// Of one member, and of those that no member has.
const MAX_PARTITIONS: usize = 128;
const MAX_TOPICS: usize = 16;

/// The room that a report has left for the details of groups.
pub(crate) struct Details<'a> {
    group: Option<&'a str>,
    pub(super) topic: Option<&'a str>,
    for_wanted: usize,
    for_others: usize,
}

impl<'a> Details<'a> {
    pub(crate) fn of(query: &'a Query) -> Self {
        Self {
            group: query.group.as_deref(),
            topic: query.topic.as_deref(),
            for_wanted: MAX_ITEMS,
            for_others: MAX_ITEMS,
        }
    }
}

fn left_ms(deadline_ms: i64, now: Now) -> u64 {
    u64::try_from(deadline_ms.saturating_sub(now.monotonic_ms)).unwrap_or(0)
}

fn by_name<'a>(
    partitions: impl Iterator<Item = &'a TopicIdPartition>,
    image: &ClusterImage,
) -> Vec<TopicPartitions> {
    let topics = named(partitions, image).into_iter();
    let topics = topics.map(|it| TopicPartitions {
        topic: it.topic.to_string(),
        partitions: it.partitions,
    });
    topics.collect()
}

/// Keeps as many partitions as a report has room for.
fn shorten(topics: &mut Vec<TopicPartitions>) {
    let mut left = MAX_PARTITIONS;
    topics.truncate(MAX_TOPICS);
    topics.retain_mut(|topic| {
        topic.partitions.truncate(left);
        left -= topic.partitions.len();
        !topic.partitions.is_empty()
    });
}

fn unowned<'a>(
    subscribed: impl Iterator<Item = &'a Arc<str>>,
    is_owned: impl Fn(&TopicIdPartition) -> bool,
    image: &ClusterImage,
) -> Vec<TopicPartitions> {
    let topics = subscribed.filter_map(|name| image.topic(name));
    let all = topics
        .flat_map(|topic| ((0..).take(topic.partitions.len())).map(|index| (topic.id.0, index)));
    let unowned = Partitions::from_iter(all.filter(|it| !is_owned(it)).take(MAX_PARTITIONS));
    by_name(unowned.iter(), image)
}

fn some_names<'a>(topics: impl Iterator<Item = &'a Arc<str>>) -> Vec<String> {
    topics.take(MAX_TOPICS).map(|name| clip(name)).collect()
}

/// The first of `members`, beginning with those for which `is_late` holds.
fn late_first<T>(
    members: impl Iterator<Item = T> + Clone,
    is_late: impl Fn(&T) -> bool + Copy,
) -> impl Iterator<Item = T> {
    let others = members.clone().filter(move |it| !is_late(it));
    members.filter(is_late).chain(others).take(MAX_MEMBERS)
}

impl GroupShard {
    /// The details of a group that reads `topics`, if there is `room` for them.
    pub(super) fn details_within(
        &self,
        room: &mut Details<'_>,
        id: &str,
        topics: &[String],
        now: Now,
    ) -> Option<GroupDetails> {
        let classic = self.group(id);
        let reads = |topic: &str| {
            topics.iter().any(|it| it == topic)
                || classic.is_some_and(|it| it.offsets.contains_key(topic))
        };
        let left = if room.group == Some(id) || room.topic.is_some_and(reads) {
            &mut room.for_wanted
        } else {
            &mut room.for_others
        };
        if *left == 0 {
            return None;
        }
        let cluster = self.cluster.load();
        let mut details = match (self.appended(id), classic) {
            (Some((group_type, group)), _) => {
                self.details_of_consumers(id, group_type, group, &cluster, now)
            }
            (None, Some(group)) => group.details(&cluster.image, now),
            (None, None) => return None,
        };
        // After a failover, members need a moment to find this coordinator.
        let known_for_ms = now.monotonic_ms.abs_diff(self.loaded_at_ms);
        details.state_age_ms = details.state_age_ms.min(known_for_ms);
        let unchanged_ms = |topic: &str, partition: i32| {
            let committed = classic?.offsets.get(topic)?.get(&partition)?;
            Some(
                self.commit_samples
                    .report(id, topic, partition, committed, now.wall_ms)
                    .unchanged_ms,
            )
        };
        for member in &mut details.members {
            let ages = member.owned.iter().flat_map(|owned| {
                (owned.partitions.iter()).filter_map(|index| unchanged_ms(&owned.topic, *index))
            });
            member.standstill_ms = ages.fold(details.state_age_ms, u64::min);
            shorten(&mut member.owned);
        }
        shorten(&mut details.unowned);
        let offsets = classic.into_iter().flat_map(|group| &group.offsets);
        let mut commits = offsets.flat_map(|(topic, partitions)| {
            partitions.iter().map(move |(&partition, committed)| {
                self.commit_samples
                    .report(id, topic, partition, committed, now.wall_ms)
            })
        });
        details.commits = commits.by_ref().take(MAX_COMMITS).collect();
        details.progress_age_ms = details.commits.iter().map(|it| it.unchanged_ms).min();
        details.has_all_commits = commits.next().is_none();
        *left = left.saturating_sub(details.items());
        Some(details)
    }

    fn details_of_consumers(
        &self,
        id: &str,
        group_type: GroupType,
        group: &ConsumerGroup,
        cluster: &Cluster,
        now: Now,
    ) -> GroupDetails {
        let (stored, id) = (&group.stored, Arc::<str>::from(id));
        let has_plain_consumers = group_type == GroupType::Consumer;
        let own = cluster.image.group_settings(&id);
        let timing = match group_type {
            GroupType::Share => (self.shares.config()).timing(own),
            GroupType::Streams => self.streams.config.load().of_group(own).timing,
            _ => cluster.timing(&id),
        };
        let is_revoking =
            |member_id: &str| stored.current(member_id).state == MemberState::UnrevokedPartitions;
        let members = late_first(stored.members.iter(), |(id, _)| is_revoking(id));
        let members = members.map(|(member_id, member)| {
            let key = (Arc::clone(&id), member_id.clone());
            let (session_ms, rebalance_ms) = self.sessions.deadlines_ms(&key).unzip();
            let own_timeout_ms = member.classic.as_ref().map(|it| it.session_timeout_ms);
            let session_timeout_ms = millis(own_timeout_ms.unwrap_or(timing.session_timeout_ms));
            let silent_ms =
                session_ms.map_or(0, |at| session_timeout_ms.saturating_sub(left_ms(at, now)));
            // The coordinator sets the interval of all but classic members.
            let patience_ms = match own_timeout_ms {
                Some(_) => session_timeout_ms / 2,
                None => (2 * millis(timing.heartbeat_interval_ms)).max(session_timeout_ms / 5),
            };
            let current = stored.current(member_id);
            let owned = (current.assigned.keys()).chain(current.pending_revocation.keys());
            let awaited = rebalance_ms.flatten().filter(|_| is_revoking(member_id));
            MemberDetails {
                client: Some(client(&member.client_id, &member.client_host)),
                key: member_key(member_id),
                is_static: member.instance_id.is_some(),
                is_classic: member.classic.is_some(),
                subscriptions: stored.topics_of(member).count(),
                topics: some_names(stored.topics_of(member)),
                partitions: owned.clone().count(),
                owned: by_name(owned, &cluster.image),
                standstill_ms: 0,
                silent_ms,
                is_overdue: silent_ms > patience_ms,
                session_timeout_ms,
                rebalance_timeout_ms: millis(member.rebalance_timeout_ms),
                awaited: awaited.map(|at_ms| (Awaited::Revocation, left_ms(at_ms, now))),
            }
        });
        let state = stored.state();
        let changed_at_ms = group.changed_at_ms.unwrap_or(self.loaded_at_ms);
        let mut subscriptions = stored.members.values().map(|it| (&it.topics, &it.regex));
        let first = subscriptions.next();
        GroupDetails {
            group_type: group_type.as_str().to_owned(),
            state: state.as_str().to_owned(),
            state_age_ms: now.monotonic_ms.abs_diff(changed_at_ms),
            is_stable: state == ConsumerGroupState::Stable,
            has_plain_consumers,
            members: members.collect(),
            has_mixed_subscriptions: subscriptions.any(|it| Some(it) != first),
            ..GroupDetails::default()
        }
    }
}

impl Group {
    fn details(&self, image: &ClusterImage, now: Now) -> GroupDetails {
        let members = late_first(self.members.values(), |it| self.awaited(it, now).is_some());
        let since_ms = self.state_timestamp_ms.unwrap_or(now.wall_ms);
        let initial = self.join_timer.as_ref().filter(|it| it.initial.is_some());
        let mut details = GroupDetails {
            group_type: GroupType::Classic.as_str().to_owned(),
            state: self.state.as_str().to_owned(),
            state_age_ms: u64::try_from(now.wall_ms.saturating_sub(since_ms)).unwrap_or(0),
            is_stable: self.state == GroupState::Stable,
            has_plain_consumers: (self.protocol_type.is_none() || self.uses_consumer_protocol())
                && !self.supported_protocols.contains_key(STREAMS_ASSIGNOR),
            initial_delay_ms: initial.map(|timer| left_ms(timer.deadline_ms, now)),
            members: members.map(|it| self.details_of(it, image, now)).collect(),
            ..GroupDetails::default()
        };
        if self.settled_assignor().is_some()
            && let Some((subscriptions, owned)) = self.subscribed_and_owned(image)
        {
            details.has_mixed_subscriptions = subscriptions.len() > 1;
            let topics = BTreeSet::from_iter(subscriptions.iter().flatten());
            details.unowned = unowned(topics.into_iter(), |it| owned.contains(it), image);
        }
        details
    }

    /// The different subscriptions of the members, and all their partitions. `None` if one cannot be read.
    fn subscribed_and_owned(
        &self,
        image: &ClusterImage,
    ) -> Option<(BTreeSet<TopicNames>, Partitions)> {
        let (mut subscriptions, mut owned) = (BTreeSet::new(), Partitions::new());
        for member in self.members.values() {
            subscriptions.insert(self.subscription_of(member)?);
            if !member.assignment.is_empty() {
                owned.extend(self.partitions_of(member, image)?);
            }
        }
        Some((subscriptions, owned))
    }

    fn subscription_of(&self, member: &Member) -> Option<TopicNames> {
        let protocol = member.protocols.first();
        let protocol = protocol.filter(|_| self.uses_consumer_protocol())?;
        subscribed_topics(&protocol.metadata).ok()
    }

    fn awaited(&self, member: &Member, now: Now) -> Option<(Awaited, u64)> {
        match self.state {
            GroupState::PreparingRebalance if member.awaiting_join.is_none() => Some((
                Awaited::Join,
                left_ms(self.join_timer.as_ref()?.deadline_ms, now),
            )),
            GroupState::CompletingRebalance
                if self.is_leader(&member.id) && !self.is_storing_assignment =>
            {
                Some((Awaited::Assignment, left_ms(self.sync_deadline_ms?, now)))
            }
            _ => None,
        }
    }

    fn details_of(&self, member: &Member, image: &ClusterImage, now: Now) -> MemberDetails {
        let topics = self.subscription_of(member).unwrap_or_default();
        let owned = self.partitions_of(member, image).unwrap_or_default();
        let session_timeout_ms = millis(member.session_timeout_ms);
        let silent_ms = if member.awaiting_join.is_some() || member.awaiting_sync.is_some() {
            0
        } else {
            session_timeout_ms.saturating_sub(left_ms(member.heartbeat_deadline_ms, now))
        };
        MemberDetails {
            client: Some(client(&member.client_id, &member.client_host)),
            key: member_key(&member.id),
            is_static: member.instance_id.is_some(),
            is_classic: true,
            subscriptions: topics.len(),
            topics: some_names(topics.iter()),
            partitions: owned.len(),
            owned: by_name(owned.iter(), image),
            standstill_ms: 0,
            silent_ms,
            // The client chooses its interval, which should be at most a third of its session timeout.
            is_overdue: silent_ms > session_timeout_ms / 2,
            session_timeout_ms,
            rebalance_timeout_ms: millis(member.rebalance_timeout_ms),
            awaited: self.awaited(member, now),
        }
    }
}
