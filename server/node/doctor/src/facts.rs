//! What is going on in a group or a topic, whether or not something is wrong.

use std::collections::BTreeSet;

use highwater_diagnosis::groups::{GroupDetails, GroupReport, Member, Reading};
use highwater_diagnosis::text::{clip, duration, printable, quoted, times};
use highwater_diagnosis::traffic::{Cursor, LogRange, Origin, Writer};
use highwater_diagnosis::{Client, Report};
use serde::Serialize;

use crate::Scope;
use crate::cluster::{Cluster, SKEW_MS, commit, may_belong, owner, topics_of, untracked};
use crate::groups::waits::awaited_step;
use crate::words::{ago, client_or, counted, listed, partitions_of};

const MAX_GROUPS: usize = 8;
const MAX_TOPICS: usize = 8;
const MAX_PARTITIONS: usize = 16;
/// Of the readers of one partition, and of the writers of one topic.
const MAX_CLIENTS: usize = 5;
/// A consumer that fetches in a loop leaves shorter gaps.
const PAUSE_MS: u64 = 3000;

/// Facts about one group, topic or partition. They are for people, and have no control characters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Section {
    pub title: String,
    pub lines: Vec<String>,
}

impl Section {
    fn new(title: &str, lines: impl IntoIterator<Item = String>) -> Self {
        let lines = lines.into_iter().map(|line| printable(&line).into_owned());
        Self {
            title: printable(title).into_owned(),
            lines: lines.collect(),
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
    left_out.extend(more(groups.len(), MAX_GROUPS, "group"));
    left_out.extend(more(topics.len(), MAX_TOPICS, "topic"));
    groups.truncate(MAX_GROUPS);
    let mut sections = Vec::from_iter(groups.iter().map(|group| of_group(group)));
    for name in topics.iter().take(MAX_TOPICS) {
        let view = View {
            cluster: &cluster,
            topic: name,
            groups: &groups,
            shows_other_readers: id.is_none(),
        };
        sections.extend(view.sections());
    }
    for report in reports {
        let broker = report.broker;
        left_out.extend(match &report.traffic {
            None => Some(format!(
                "The readers, writers and members at broker {broker}, whose release does not report them."
            )),
            Some(_) => (untracked(report).iter())
                .any(|it| it.topic.as_deref().is_none_or(|it| topics.contains(it)))
                .then(|| format!("Some readers at broker {broker}, which has more than it tracks.")),
        });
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
    parts.push(format!("was last heard {}", ago(member.silent_ms)));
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

/// One topic, with the groups that are shown beside it.
struct View<'a> {
    cluster: &'a Cluster<'a>,
    topic: &'a str,
    groups: &'a [&'a GroupReport],
    /// Whether to show readers that cannot be members of these groups.
    shows_other_readers: bool,
}

impl View<'_> {
    fn sections(&self) -> Vec<Section> {
        let topic = self.cluster.topic(self.topic);
        if topic.logs.is_empty() {
            return Vec::new();
        }
        let mut lines = writers(&topic.writers);
        if !self.cluster.has_all_writers() {
            lines.push(
                "Writers may be missing here, because the brokers do not track them all."
                    .to_owned(),
            );
        } else if lines.is_empty() {
            lines.push("No client has written to it lately.".to_owned());
        }
        lines.extend(more(topic.logs.len(), MAX_PARTITIONS, "partition"));
        let title = format!(
            "Topic {}: {} with a leader",
            quoted(self.topic),
            counted(topic.logs.len(), "partition")
        );
        // If not all are shown, those in which a group lags most are, and then those with a known reader.
        let mut logs = Vec::from_iter(topic.logs.values());
        logs.sort_by_key(|log| {
            let groups = self.groups.iter();
            let commits = groups.filter_map(|group| commit(group, self.topic, log.partition));
            let least = commits.map(|it| it.offset).min().unwrap_or(log.start);
            (
                least.saturating_sub(log.end),
                topic.cursors_in(log.partition).next().is_none(),
            )
        });
        logs.truncate(MAX_PARTITIONS);
        logs.sort_by_key(|log| log.partition);
        let mut sections = vec![Section::new(&title, lines)];
        sections.extend(logs.into_iter().map(|log| self.of_partition(log)));
        sections
    }

    fn of_partition(&self, log: &LogRange) -> Section {
        let mut title = format!(
            "{}: the log starts at {} and ends at {}",
            partitions_of(self.topic, &[log.partition]).replacen('p', "P", 1),
            log.start,
            log.end
        );
        if log.stable_end < log.end {
            title += &format!(", with a transaction open from {}", log.stable_end);
        }
        let mut lines = Vec::from_iter(self.groups.iter().filter_map(|it| self.of_commit(it, log)));
        let cursors = self.cluster.topic(self.topic).cursors_in(log.partition);
        let mut cursors = Vec::from_iter(cursors.filter(|cursor| {
            self.shows_other_readers
                || self
                    .groups
                    .iter()
                    .any(|group| self.may_read_for(cursor, group))
        }));
        cursors.sort_by_key(|it| (it.closed_age_ms, it.fetch_age_ms));
        let shown = cursors.iter().take(MAX_CLIENTS);
        lines.extend(shown.map(|cursor| self.of_reader(cursor, log)));
        lines.extend(more(cursors.len(), MAX_CLIENTS, "reader"));
        let has_all = self.cluster.untracked_in(self.topic).next().is_none();
        if cursors.is_empty() && has_all && !self.has_share_group() {
            let nobody = if self.shows_other_readers {
                "Nobody"
            } else {
                "No member"
            };
            lines.push(format!("{nobody} has fetched it lately."));
        }
        Section::new(&title, lines)
    }

    /// The members of a share group use another request, and have no position.
    fn has_share_group(&self) -> bool {
        let mut details = self.groups.iter().flat_map(|group| &group.details);
        details.any(|it| it.group_type == "share")
    }

    /// Also for a consumer that uses the group only for its offsets.
    fn may_read_for(&self, cursor: &Cursor, group: &GroupReport) -> bool {
        let is_its = |client: &Client| cursor.client.as_ref().is_none_or(|it| it.may_be(client));
        let has_asked = || {
            let mut events = self.cluster.events();
            events.any(|it| {
                it.about.group.as_ref() == Some(&group.id) && it.client.iter().all(is_its)
            })
        };
        may_belong(cursor, group)
            || (group.members == 0 && group.rebalances.is_empty() && has_asked())
    }

    fn of_commit(&self, group: &GroupReport, log: &LogRange) -> Option<String> {
        let id = quoted(&group.id);
        let Some(commit) = commit(group, self.topic, log.partition) else {
            let details = group.details.as_ref()?;
            return (details.has_all_commits && details.has_plain_consumers)
                .then(|| format!("Group {id} has no committed offset."));
        };
        let mut line = format!(
            "Group {id} committed offset {} {}",
            commit.offset,
            ago(commit.age_ms)
        );
        if commit.unchanged_ms >= commit.age_ms.saturating_add(1000) {
            line += &format!(", the same for {}", duration(commit.unchanged_ms));
        }
        Some(format!(
            "{line}; its lag is {}.",
            log.end.saturating_sub(commit.offset)
        ))
    }

    fn of_reader(&self, cursor: &Cursor, log: &LogRange) -> String {
        let groups = Vec::from_iter(
            self.groups
                .iter()
                .filter(|it| self.may_read_for(cursor, it)),
        );
        let names = Vec::from_iter(groups.iter().map(|group| quoted(&group.id))).join(" or ");
        let alike = self.cluster.topic(self.topic).open_cursors();
        let mut alike =
            alike.filter(|it| it.partition == log.partition && it.client == cursor.client);
        let is_sole = alike.all(|it| std::ptr::eq(it, cursor));
        let is_owner = |group: &&&GroupReport| owner(group, self.topic, log.partition).is_some();
        let membership = match groups.len() {
            0 => "in no group that is shown".to_owned(),
            1 if is_sole && cursor.closed_age_ms.is_none() && groups.iter().all(is_owner) => {
                format!("in group {names}")
            }
            _ => format!("perhaps in group {names}"),
        };
        let is_from_commit = groups.iter().any(|group| {
            commit(group, self.topic, log.partition).is_some_and(|it| {
                it.offset == cursor.start.offset && it.unchanged_ms + SKEW_MS >= cursor.start.age_ms
            })
        });
        let start = cursor.start;
        let why = match start.origin {
            Origin::End => "the end, for which it had asked (auto.offset.reset=latest, or a seek)",
            Origin::Query if start.offset == start.log_start => {
                "the start, for which it had asked (auto.offset.reset=earliest, or a seek)"
            }
            Origin::Query => "which it had looked up by time",
            Origin::Own if is_from_commit => "the group's commit",
            Origin::Own if start.offset == start.log_end => "the end at that time",
            Origin::Own if start.offset == start.log_start => "the start",
            Origin::Own => "from a commit or a seek",
        };
        let mut line = format!(
            "Reader, {}, {membership}: started {} at offset {}, {why}. It last fetched offset {}",
            client_or(cursor.client.as_ref(), "a client"),
            ago(start.age_ms),
            start.offset,
            cursor.position,
        );
        if let Some(again) = cursor.repetition {
            line += &format!(
                ", went back to offset {} {}",
                again.offset,
                times(again.count)
            );
        }
        format!("{line}, and {}.", self.activity(cursor, log))
    }

    fn activity(&self, cursor: &Cursor, log: &LogRange) -> String {
        let end = if cursor.reads_committed {
            log.stable_end
        } else {
            log.end
        };
        match cursor.closed_age_ms {
            Some(age_ms) if cursor.delivered.is_empty() => {
                format!("disconnected {} without a record", ago(age_ms))
            }
            Some(age_ms) => format!("disconnected {}", ago(age_ms)),
            None if cursor.fetch_age_ms >= PAUSE_MS => {
                format!("has not fetched for {}", duration(cursor.fetch_age_ms))
            }
            None if cursor.position >= end && end < log.end => {
                format!(
                    "waits for {} to end (read_committed)",
                    self.transaction(log)
                )
            }
            None if cursor.min_bytes > 1 && cursor.fetch_age_ms == 0 => format!(
                "waits up to {} for {} (fetch.min.bytes)",
                duration(cursor.max_wait_ms),
                counted(cursor.min_bytes, "byte")
            ),
            None if cursor.position >= end => "waits for new records".to_owned(),
            None => "is reading".to_owned(),
        }
    }

    fn transaction(&self, log: &LogRange) -> String {
        let readers = self.cluster.readers().filter(|it| it.topic == self.topic);
        let mut producers = readers.filter_map(|reader| match reader.reading {
            Reading::HeldBack {
                partition,
                producer_id,
                ..
            } if partition == log.partition => Some(producer_id),
            _ => None,
        });
        match producers
            .next()
            .and_then(|id| self.cluster.transaction_of(id))
        {
            Some(open) => format!(
                "transaction {}, open for {},",
                quoted(&open.id),
                duration(open.age_ms)
            ),
            None => "the open transaction".to_owned(),
        }
    }
}

/// One line for the connections of each client, the latest first.
fn writers(all: &[&Writer]) -> Vec<String> {
    let mut all = all.to_vec();
    all.sort_by_key(|it| (it.client.as_ref().map(Client::family), it.age_ms));
    let of_client = |a: &&Writer, b: &&Writer| {
        a.client.as_ref().map(Client::family) == b.client.as_ref().map(Client::family)
    };
    let mut clients = Vec::from_iter(all.chunk_by(of_client));
    clients.sort_by_key(|connections| connections[0].age_ms);
    let mut lines = Vec::from_iter(clients.iter().take(MAX_CLIENTS).map(|connections| {
        let records = connections
            .iter()
            .map(|it| it.records)
            .fold(0, u64::saturating_add);
        let mut line = format!(
            "Writer, {}: {} over {}, the last {}",
            client_or(connections[0].client.as_ref(), "a client"),
            counted(records, "record"),
            counted(connections.len(), "connection"),
            ago(connections[0].age_ms)
        );
        if let Some(codec) = connections.iter().find_map(|it| it.compression.as_ref()) {
            line += &format!(", compressed with {codec}");
        }
        if connections.iter().all(|it| it.closed_age_ms.is_some()) {
            line += "; disconnected";
        }
        line + "."
    }));
    lines.extend(more(clients.len(), MAX_CLIENTS, "writer"));
    lines
}
