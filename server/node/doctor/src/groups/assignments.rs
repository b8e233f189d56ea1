//! Members without a partition, and partitions without a member or with two.

use std::collections::BTreeMap;

use highwater_diagnosis::groups::{GroupDetails, GroupEvent, GroupReport, TopicPartitions};
use highwater_diagnosis::text::{duration, quoted};
use highwater_diagnosis::{About, What};

use super::GroupCause;
use super::waits::is_silent;
use crate::cluster::{Cluster, commit, may_be_same};
use crate::times::{RECENT_MS, SETTLE_MS};
use crate::words::{partition_name, partitions_of};
use crate::{Finding, Severity};

/// A cooperative rebalance leaves partitions without a member between its two rounds, for less than this.
const BETWEEN_ROUNDS_MS: u64 = 5000;

/// Whether the members have stayed the same for longer than a step of a deployment takes. Members that started together
/// are not replacing each other, so the wait grows with the time between the first join and the last change.
fn is_settled(group: &GroupReport) -> bool {
    let changes = group.rebalances.iter();
    let changes = changes.filter(|it| it.cause.is_arrival() || it.cause.is_departure());
    let calm_ms = (changes.clone().next_back()).map_or(group.known_for_ms, |last| last.age_ms);
    let mut joins = changes.filter(|it| it.cause.is_arrival());
    let first = joins.nth_back(group.members.saturating_sub(1));
    let spread_ms = first.map_or(u64::MAX, |first| first.age_ms.saturating_sub(calm_ms));
    calm_ms >= spread_ms.clamp(SETTLE_MS, RECENT_MS)
}

pub(super) fn findings(cluster: &Cluster<'_>, group: &GroupReport) -> Vec<Finding> {
    let Some(details) = &group.details else {
        return Vec::from_iter(idle(group));
    };
    if !details.is_stable
        || !details.has_plain_consumers
        || details.state_age_ms < BETWEEN_ROUNDS_MS
    {
        return Vec::new();
    }
    let mut findings = Vec::from_iter(
        details
            .unowned
            .iter()
            .filter_map(|partitions| unowned(cluster, group, details, partitions)),
    );

    // More partitions do not help a member whose topic is left out, or that waits for those of a dead one.
    if details.unowned.is_empty() && !details.members.iter().any(is_silent) {
        findings.extend(idle(group));
    }
    findings
}

/// In the classic protocol a member computes the assignment. It leaves out what it does not know of: a topic to which
/// only others subscribe, or partitions that are newer than its metadata.
fn unowned(
    cluster: &Cluster<'_>,
    group: &GroupReport,
    details: &GroupDetails,
    unowned: &TopicPartitions,
) -> Option<Finding> {
    let TopicPartitions { topic, partitions } = unowned;
    let subscriber = details.members.iter().find(|it| it.topics.contains(topic));
    let mut owned = details.members.iter().flat_map(|it| &it.owned);
    let is_left_out = !owned.any(|it| it.topic == *topic) && details.members.len() == group.members;
    let has_records = partitions.iter().any(|&partition| {
        let offset = commit(group, topic, partition).map_or(0, |it| it.offset);
        let log = cluster.topic(topic).logs.get(&partition);
        log.is_some_and(|log| offset.max(log.start) < log.end)
    });
    let has_reader = cluster.topic(topic).open_cursors().any(|cursor| {
        let mut members = details.members.iter();
        // A previous owner has begun before this assignment.
        partitions.contains(&cursor.partition)
            && cursor.start.age_ms >= details.state_age_ms
            && members.any(|it| may_be_same(it.client.as_ref(), cursor.client.as_ref()))
    });
    let nobody = format!(
        "It subscribes to topic {}, but the assignment, made at least {} ago, gives {} to no member.",
        quoted(topic),
        duration(details.state_age_ms),
        partitions_of(topic, partitions)
    );
    let is_shared = is_left_out && details.members.iter().any(|it| !it.topics.contains(topic));
    let (cause, severity, why, change) = if is_shared && details.has_mixed_subscriptions {
        (
            GroupCause::MixedSubscriptions,
            Severity::Problem,
            "Other members subscribe to other topics, and some libraries assign only those of the group's leader.",
            "Give each application its own group.id. If it is one application, subscribe all members to the same topics, \
             and restart them.",
        )
    } else if has_reader || !has_records {
        // A cooperative rebalance waits for the previous owner, or no record is missed yet.
        return None;
    } else {
        (
            GroupCause::UnownedPartitions,
            Severity::Note,
            "They were probably created after the group's leader had read the metadata, or else its assignor leaves \
             them out.",
            "Restart a member, so that the group rebalances. Create topics before their consumers start, or let these \
             notice new partitions sooner (metadata.max.age.ms; kafka-go: WatchPartitionChanges).",
        )
    };
    let (about, client) = (
        About::group(&group.id).and_topic(topic),
        subscriber.and_then(|it| it.client.as_ref()),
    );
    Some(
        cause
            .finding(about, client, 0, format!("{nobody} {why}"), change)
            .with(severity),
    )
}

/// A tool that sets offsets commits without membership too, but does not read.
pub(super) fn assigned_twice(cluster: &Cluster<'_>) -> Vec<Finding> {
    let mut committers = BTreeMap::<_, Vec<_>>::new();
    for event in cluster.events().filter(|it| it.is_connected) {
        if let What::Group(GroupEvent::CommitsAlone { partition, .. }) = event.what {
            committers
                .entry((&event.about, partition))
                .or_default()
                .push(event);
        }
    }
    let findings = committers.into_iter().filter_map(|((about, partition), events)| {
        let topic = about.topic.as_deref()?;
        let readers = cluster.topic(topic).open_cursors();
        let mut readers = Vec::from_iter(readers.filter(|it| it.partition == partition));
        // Each consumer needs a reader of its own, with its client id.
        let events = Vec::from_iter(events.into_iter().filter(|event| {
            let own = readers.iter().position(|it| may_be_same(it.client.as_ref(), event.client.as_ref()));
            own.map(|index| readers.swap_remove(index)).is_some()
        }));
        let count = events.len();
        (count > 1).then(|| {
            let finding = GroupCause::AssignedTwice.finding(
                about.clone(),
                events[0].client.as_ref(),
                0,
                format!(
                    "{count} consumers read {} and commit for this group without being members, as after assign(). \
                     Each gets every record, and they overwrite each other's commits.",
                    partition_name(topic, partition)
                ),
                "To share the partitions, use subscribe() in place of assign(). Otherwise give each consumer its own \
                 partitions, or its own group.id.",
            );
            finding.with(Severity::Note)
        })
    });
    findings.collect()
}

/// A spare member may be meant.
fn idle(group: &GroupReport) -> Option<Finding> {
    let idle = group.idle.as_ref().filter(|_| is_settled(group))?;
    let (members, partitions) = (group.members, idle.partitions);
    let noun = if partitions == 1 {
        "partition"
    } else {
        "partitions"
    };
    let without = match idle.count {
        1 => "this member gets".to_owned(),
        count => format!("{count} members get"),
    };
    let (why, change) = if members > partitions {
        (
            "Each partition goes to one member",
            "Run fewer members, close those that are no longer used, or add partitions. A consumer that is to get all \
             records needs its own group.id.",
        )
    } else if idle.assignor == "range" {
        (
            "The range assignor divides each topic separately",
            "Add partitions, or choose another partition.assignment.strategy (group.remote.assignor with \
             group.protocol=consumer).",
        )
    } else {
        (
            "A topic probably has more subscribers than partitions",
            "Add partitions, or give consumers of different topics their own group.id.",
        )
    };
    Some(GroupCause::IdleMembers.finding(
        About::group(&group.id).and_topic(&idle.topic),
        idle.client.as_ref(),
        0,
        format!("The group has {members} members for {partitions} {noun}. {why}, so {without} no records."),
        change,
    ).with(Severity::Note))
}
