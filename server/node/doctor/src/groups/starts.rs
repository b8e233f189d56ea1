//! Consumers that get nothing because of where they started.
//!
//! A start at the end has three ordinary causes: a group without an offset and `auto.offset.reset=latest`, a consumer
//! without a group that does the same or seeks there, and a group that has committed the end. A fetch names no group, so
//! a start is a group's only if it follows the answer "no offset", and no other start at that time contradicts it.

use std::collections::BTreeMap;

use highwater_diagnosis::groups::{GroupEvent, GroupReport, Reading};
use highwater_diagnosis::text::quoted;
use highwater_diagnosis::traffic::{Cursor, Origin};
use highwater_diagnosis::{About, Client, Event, RECENT_MS};

use super::GroupCause;
use crate::cluster::{Cluster, SKEW_MS, Topic, commit, follows, may_be_same, may_belong};
use crate::times::{KEPT_MS, MOMENT_MS};
use crate::{Finding, Severity};

/// The start of a connection in a partition that had records.
struct Start<'a> {
    client: Option<&'a Client>,
    cursor: &'a Cursor,
    /// See [`Topic::predecessors`].
    predecessors: Vec<&'a Cursor>,
    age_ms: u64,
    is_at_end: bool,
    /// Whether it had asked for the end, and for no other offset.
    has_asked_for_end: bool,
    /// Whether the connection has got a record of the topic.
    has_records: bool,
    /// Whether any consumer has got one since.
    is_topic_read: bool,
    closed_age_ms: Option<u64>,
}

impl<'a> Start<'a> {
    fn of_cursor(cursor: &'a Cursor, topic: &Topic<'a>) -> Option<Self> {
        let start = cursor.start;
        if start.log_start >= start.log_end || start.age_ms >= KEPT_MS {
            return None;
        }
        let mut served = topic.cursors.iter().filter(|it| !it.delivered.is_empty());
        // The connections of one consumer to several brokers have nothing in common but the client and the time.
        let is_own = |other: &&&Cursor| {
            other.client == cursor.client
                && other.start.age_ms.abs_diff(start.age_ms) < SKEW_MS
                && other.start.offset >= other.start.log_end
        };
        Some(Self {
            client: cursor.client.as_ref(),
            cursor,
            predecessors: topic.predecessors(cursor).collect(),
            age_ms: start.age_ms,
            is_at_end: start.origin == Origin::End || start.offset >= start.log_end,
            has_asked_for_end: start.origin == Origin::End,
            has_records: !cursor.delivered.is_empty() || served.clone().any(|it| is_own(&it)),
            is_topic_read: served.any(|it| it.delivered[0].1 < start.age_ms),
            closed_age_ms: cursor.closed_age_ms,
        })
    }

    /// Whether it cannot be the start of a consumer for which `group` had no offset.
    fn may_be_from_commit(&self, group: &GroupReport) -> bool {
        commit(group, &self.cursor.topic, self.cursor.partition).is_some_and(|it| {
            let is_older = it.unchanged_ms > self.age_ms;
            let has_got_there = self.is_at_end && !self.has_asked_for_end && self.has_records;
            is_older || has_got_there
        })
    }

    /// Whether it goes on where a member of `group` had stopped, as with offsets that are stored elsewhere.
    fn continues(&self, group: &GroupReport) -> bool {
        self.predecessors.iter().any(|it| may_belong(it, group))
    }

    /// `None` while it is too early to say anything, or if the start explains nothing any more.
    fn severity(&self, has_successor_at_end: bool) -> Option<Severity> {
        Some(match self.closed_age_ms {
            _ if self.has_records => return None,
            None if self.age_ms < MOMENT_MS => return None,
            None => Severity::Note,
            Some(_) if self.is_topic_read => return None,
            Some(age_ms) if age_ms < RECENT_MS || has_successor_at_end => Severity::Note,
            Some(_) => Severity::Past,
        })
    }

    /// What has come of it, as the end of a sentence.
    fn outcome(&self) -> &'static str {
        match self.closed_age_ms {
            None => "It skipped the existing records, and no new one has arrived",
            Some(_) => "It skipped the existing records, and disconnected without a new one",
        }
    }
}

pub(super) fn findings(cluster: &Cluster<'_>) -> Vec<Finding> {
    let mut starts = BTreeMap::<&str, Vec<_>>::new();
    for (name, topic) in cluster.topics() {
        let own = (topic.cursors.iter()).filter_map(|it| Start::of_cursor(it, topic));
        starts.entry(name).or_default().extend(own);
    }
    let (mut findings, mut explained) = (Vec::new(), Vec::new());
    for event in cluster.events_of(GroupEvent::NoOffset) {
        let of_topic = (event.about.topic.as_deref()).and_then(|topic| starts.get(topic));
        let group = cluster.group_of(event);
        let own = starts_after(event, group, of_topic.map_or(&[], Vec::as_slice));
        if own.iter().all(|start| start.is_at_end) && !has_later_reader(cluster, event) {
            findings.extend(of_new_group(event, group, &own));
            explained.extend(own);
        }
    }
    for (topic, starts) in &starts {
        let others = starts
            .iter()
            .filter(|start| !explained.iter().any(|it| std::ptr::eq(*it, *start)));
        findings.extend(others.filter_map(|start| of_anybody(cluster, topic, start)));
    }

    findings
}

/// Whether a consumer that may be a slow member has asked for the start since, and no other group accounts for it.
fn has_later_reader(cluster: &Cluster<'_>, event: &Event) -> bool {
    let topic = event.about.topic.as_deref().unwrap_or_default();
    let mut others = cluster
        .groups()
        .filter(|group| event.about.group.as_ref() != Some(&group.id));
    cluster.topic(topic).open_cursors().any(|cursor| {
        cursor.start.origin == Origin::Query
            && !cursor.delivered.is_empty()
            && follows(event.age_ms, cursor.start.age_ms)
            && may_be_same(event.client.as_ref(), cursor.client.as_ref())
    }) && !others.any(|group| group.topics.iter().any(|name| name == topic))
}

/// The starts that may be the effect of the answer "no offset": the nearest after it, and those at about that time.
fn starts_after<'a, 'b>(
    event: &Event,
    group: Option<&GroupReport>,
    starts: &'a [Start<'b>],
) -> Vec<&'a Start<'b>> {
    let possible = starts.iter().filter(|start| {
        may_be_same(event.client.as_ref(), start.client)
            && !group.is_some_and(|group| start.may_be_from_commit(group) || start.continues(group))
    });
    // A tool that only looks at the offsets of a group gets the same answer, but joins nothing.
    let has_joined = group.is_some_and(|it| it.members > 0 || !it.rebalances.is_empty());
    let nearest = [event.age_ms, event.first_age_ms]
        .into_iter()
        .find_map(|answer_ms| {
            let ages = possible.clone().map(|start| start.age_ms);
            ages.filter(|age_ms| follows(answer_ms, *age_ms))
                .filter(|age_ms| has_joined || answer_ms.abs_diff(*age_ms) < SKEW_MS)
                .min_by_key(|age_ms| (*age_ms > answer_ms, answer_ms.abs_diff(*age_ms)))
        });
    let is_near =
        |start: &&Start<'_>| nearest.is_some_and(|it| it.abs_diff(start.age_ms) < SKEW_MS);
    // A consumer that had gone before the nearest one began is no rival, but the same program's last run.
    let was_there = |start: &&Start<'_>| start.closed_age_ms.is_none_or(|it| Some(it) <= nearest);
    possible.filter(is_near).filter(was_there).collect()
}

fn of_new_group(
    event: &Event,
    group: Option<&GroupReport>,
    starts: &[&Start<'_>],
) -> Option<Finding> {
    let start = (starts.iter()).min_by_key(|it| (!it.has_records, it.closed_age_ms))?;
    let has_committed = group.is_some_and(|group| group.commit_age_ms.is_some());
    // Java commits the end, so its next run gets nothing either.
    let severity = start.severity(has_committed && group.is_some_and(|it| it.members > 0))?;
    let finding = GroupCause::StartedAtEnd.finding(
        event.about.clone(),
        start.client,
        start.closed_age_ms.unwrap_or(0),
        format!(
            "The group had no committed offset, and the consumer started at the end of topic {}, probably because \
             auto.offset.reset is latest. {}.",
            quoted(event.about.topic.as_deref()?),
            start.outcome()
        ),
        if has_committed {
            "To read them, set auto.offset.reset=earliest. The group has committed since, so also use a new \
             group.id, or stop the members and run `highwater groups reset`."
        } else {
            "To read them, set auto.offset.reset=earliest."
        },
    );
    Some(finding.with(severity))
}

/// Watching the end of a topic is common, so this never counts.
fn of_anybody(cluster: &Cluster<'_>, topic: &str, start: &Start<'_>) -> Option<Finding> {
    if !start.is_at_end || !start.predecessors.is_empty() {
        return None;
    }
    let cursor = start.cursor;
    let may_have_resumed = || {
        let mut groups = cluster.groups();
        groups.any(|group| may_belong(cursor, group) && start.may_be_from_commit(group))
    };
    let is_reset = cluster.readers().any(|it| {
        matches!(it.reading, Reading::OutOfRange { .. })
            && (it.connection, &*it.topic) == (cursor.connection, topic)
    });
    if is_reset || (!start.has_asked_for_end && (start.has_records || may_have_resumed())) {
        return None;
    }
    let cause = if start.has_asked_for_end {
        "auto.offset.reset=latest without a committed offset, or a seek to the end"
    } else {
        "auto.offset.reset=latest, a seek to the end, or an offset that it had stored"
    };
    let finding = GroupCause::StartedAtEnd.finding(
        About::topic(topic),
        start.client,
        start.closed_age_ms.unwrap_or(0),
        format!(
            "It started at the end of topic {}, as a consumer does with {cause}. {}.",
            quoted(topic),
            start.outcome()
        ),
        "",
    );
    Some(finding.with(start.severity(false)?.max(Severity::Fact)))
}
