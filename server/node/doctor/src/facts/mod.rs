//! What is going on in a group or a topic, whether or not something is wrong.

mod table;
mod topic;

use std::collections::BTreeSet;

use highwater_diagnosis::Report;
use highwater_diagnosis::groups::{GroupDetails, GroupReport, Member};
use highwater_diagnosis::text::{clip, duration, printable, quoted};
use serde::Serialize;

pub use self::table::Row;
use self::topic::View;
use crate::cluster::{Cluster, topics_of, untracked};
use crate::groups::waits::{awaited_step, is_silent};
use crate::times::SETTLE_MS;
use crate::words::{MAX_LISTED, ago, client_or, counted, listed, partitions_of};
use crate::{Scope, lag};

/// Facts about one group or topic. They are for people, and have no control characters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Section {
    pub title: String,
    pub lines: Vec<String>,
    /// The partitions of a topic, the worst first.
    pub rows: Vec<Row>,
}

impl Section {
    /// The title, and indented below it the lines and the table.
    pub fn text(&self) -> impl Iterator<Item = String> {
        let lines = self.lines.iter().cloned().chain(table::lines(&self.rows));
        std::iter::once(self.title.clone()).chain(lines.map(|line| format!("  {line}")))
    }

    pub fn new(title: &str, lines: impl IntoIterator<Item = String>) -> Self {
        let lines = lines.into_iter().map(|line| printable(&line).into_owned());
        Self {
            title: printable(title).into_owned(),
            lines: lines.collect(),
            rows: Vec::new(),
        }
    }
}

/// The facts about a group and its topics, or about a topic and its groups. There are none about everything.
pub fn facts(reports: &[Report], scope: &Scope) -> Vec<Section> {
    if scope.is_everything() {
        return Vec::new();
    }
    let cluster = Cluster::of(reports);
    let (id, topic) = (scope.group.as_deref().map(clip), scope.topic.as_deref());
    let mut groups = Vec::from_iter(cluster.groups().filter(|group| match &id {
        Some(id) => group.id == *id,
        None => topics_of(group).any(|it| Some(it) == topic),
    }));
    groups.sort_by_key(|group| group.members == 0);
    let topics = match topic {
        Some(topic) => BTreeSet::from([topic]),
        None => groups.iter().flat_map(|group| topics_of(group)).collect(),
    };
    let mut left_out = Vec::new();
    left_out.extend(more(groups.len(), MAX_LISTED, "group"));
    left_out.extend(more(topics.len(), MAX_LISTED, "topic"));
    groups.truncate(MAX_LISTED);
    let mut sections = Vec::from_iter(groups.iter().map(|group| of_group(group)));
    let lags = Vec::from_iter(
        groups
            .iter()
            .flat_map(|group| lag::of_group(&cluster, group)),
    );
    for name in topics.iter().take(MAX_LISTED) {
        let view = View {
            cluster: &cluster,
            topic: name,
            groups: &groups,
            lags: lags.iter().filter(|lag| lag.topic == *name).collect(),
            shows_other_readers: id.is_none(),
        };
        sections.extend(view.section());
    }
    for report in reports {
        let mut untracked = untracked(report).iter();
        if untracked.any(|it| it.topic.as_deref().is_none_or(|it| topics.contains(it))) {
            let broker = report.broker;
            left_out.push(format!(
                "Some readers at broker {broker}, which has more than it tracks."
            ));
        }
    }
    sections.extend((!left_out.is_empty()).then(|| Section::new("Left out", left_out)));
    sections
}

fn more(count: usize, shown: usize, noun: &str) -> Option<String> {
    (count > shown).then(|| format!("{}.", counted(count - shown, &format!("more {noun}"))))
}

fn of_group(group: &GroupReport) -> Section {
    let (id, members) = (quoted(&group.id), counted(group.members, "member"));
    let Some(details) = &group.details else {
        return Section::new(&format!("Group {id}: {members}"), None);
    };
    let mut lines = Vec::from_iter(details.members.iter().map(|it| of_member(it, details)));
    lines.extend(more(group.members, details.members.len(), "member"));
    if let Some(left_ms) = details.initial_delay_ms {
        lines.push(format!(
            "The first rebalance waits {} longer for further members (group.initial.rebalance.delay.ms).",
            duration(left_ms)
        ));
    }
    for unowned in &details.unowned {
        let partitions = partitions_of(&unowned.topic, &unowned.partitions);
        lines.push(format!("No member has {partitions}."));
    }
    if let Some(last) = group.rebalances.last() {
        lines.push(format!(
            "Last rebalance: {}, {}.",
            last.cause,
            ago(last.age_ms)
        ));
    }
    if details.has_plain_consumers && group.commit_age_ms.is_none() {
        lines.push(
            "It has no committed offset, so each start follows auto.offset.reset.".to_owned(),
        );
    }
    let title = format!(
        "Group {id} ({}): {}, {members}",
        details.group_type, details.state
    );
    Section::new(&title, lines)
}

fn of_member(member: &Member, group: &GroupDetails) -> String {
    let mut parts = Vec::new();
    if !member.topics.is_empty() {
        let topics = listed(member.topics.iter().map(|topic| quoted(topic)));
        parts.push(format!("subscribes to {topics}"));
    } else if member.subscriptions == 0 && group.has_plain_consumers {
        parts.push("subscribes to no topic".to_owned());
    }
    if !member.owned.is_empty() {
        let owned = (member.owned.iter()).map(|it| partitions_of(&it.topic, &it.partitions));
        parts.push(format!("has {}", listed(owned)));
    } else if member.partitions == 0 && group.has_plain_consumers {
        parts.push("has no partition".to_owned());
    }
    if parts.is_empty() || is_silent(member) || member.silent_ms >= SETTLE_MS {
        parts.push(format!("was last heard {}", ago(member.silent_ms)));
    }
    let mut line = format!(
        "{} {}: {}.",
        if member.is_static {
            "Static member,"
        } else {
            "Member,"
        },
        client_or(member.client.as_ref(), "a client"),
        parts.join("; ")
    );
    let session_left_ms = member.session_timeout_ms.saturating_sub(member.silent_ms);
    if let Some((step, left_ms)) = member.awaited {
        line += &format!(
            " The rebalance waits for it to {}, for up to {} more, or until its session ends in {} without a heartbeat.",
            awaited_step(step),
            duration(left_ms),
            duration(session_left_ms)
        );
    } else if member.is_overdue {
        line += &format!(
            " Without a heartbeat, its session ends in {}.",
            duration(session_left_ms)
        );
    }
    line
}
