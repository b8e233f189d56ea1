//! The facts about one topic: its writers, its readers and its partitions.

use std::collections::{BTreeMap, BTreeSet};

use highwater_diagnosis::groups::{GroupReport, Reading};
use highwater_diagnosis::text::{duration, quoted, times};
use highwater_diagnosis::traffic::{Cursor, LogRange, Origin, Writer};
use highwater_diagnosis::{Client, What};

use super::{Row, Section, more};
use crate::MAX_ALIKE;
use crate::cluster::{Cluster, SKEW_MS, commit, may_belong};
use crate::lag::{Lag, Reader};
use crate::times::MOMENT_MS;
use crate::words::{ago, client_or, counted, listed};

/// One topic, with the groups that are shown beside it.
pub(super) struct View<'a> {
    pub(super) cluster: &'a Cluster<'a>,
    pub(super) topic: &'a str,
    pub(super) groups: &'a [&'a GroupReport],
    pub(super) lags: Vec<&'a Lag<'a>>,
    /// Whether to show readers that cannot be members of these groups.
    pub(super) shows_other_readers: bool,
}

impl View<'_> {
    pub(super) fn section(mut self) -> Option<Section> {
        let topic = self.cluster.topic(self.topic);
        if topic.logs.is_empty() {
            return None;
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
        lines.extend(self.readers());
        lines.extend(self.contents());
        self.lags
            .sort_by_key(|lag| (lag.status.rank(), -lag.waiting()));
        let read = BTreeSet::from_iter(self.lags.iter().map(|lag| lag.log.partition));
        let unread = topic
            .logs
            .values()
            .filter(|log| !read.contains(&log.partition));
        let rows = self.lags.iter().map(|lag| Row::of_lag(lag));
        let title = format!(
            "Topic {}: {} with a leader",
            quoted(self.topic),
            counted(topic.logs.len(), "partition")
        );
        Some(Section {
            rows: rows
                .chain(unread.map(|log| Row::of_log(self.topic, log)))
                .collect(),
            ..Section::new(&title, lines)
        })
    }

    /// What the table does not show at a glance.
    fn contents(&self) -> impl Iterator<Item = String> {
        let logs = || self.cluster.topic(self.topic).logs.values();
        let written = logs().filter(|log| log.end > 0).count();
        let is_created = self.cluster.events().any(|event| {
            event.what == What::AutoCreated && event.about.topic.as_deref() == Some(self.topic)
        });
        let facts = [
            (is_created, "It was created automatically."),
            (written == 0, "No record has been written to it."),
            (
                written == 1 && logs().len() > 1,
                "All its records went to one partition.",
            ),
            (
                written > 0 && logs().all(|log| log.start == log.end),
                "All its records have been deleted, by retention or by a request.",
            ),
            (
                logs().any(|log| log.stable_end < log.end),
                "A transaction is open in it.",
            ),
            (
                logs().any(|log| log.has_aborts),
                "It has aborted records, which only consumers with isolation.level=read_committed skip.",
            ),
        ];
        facts
            .into_iter()
            .filter(|(is_true, _)| *is_true)
            .map(|(_, fact)| fact.to_owned())
    }

    /// One line for all partitions in which a client does the same.
    fn readers(&self) -> Vec<String> {
        let topic = self.cluster.topic(self.topic);
        let mut alike = BTreeMap::<_, BTreeSet<i32>>::new();
        for cursor in &topic.cursors {
            let (Some(log), Some(membership)) =
                (topic.logs.get(&cursor.partition), self.membership(cursor))
            else {
                continue;
            };
            let who = format!(
                "{}, {membership}",
                client_or(cursor.client.as_ref(), "a client")
            );
            let again = cursor.repetition.map_or_else(String::new, |again| {
                format!(
                    ", went back to offset {} {}",
                    again.offset,
                    times(again.count)
                )
            });
            let what = format!(
                "started at {}{again}, and {}",
                self.origin(cursor),
                self.activity(cursor, log)
            );
            let closed_seconds = cursor.closed_age_ms.map(|age_ms| age_ms / 1000);
            alike
                .entry((closed_seconds, who, what))
                .or_default()
                .insert(cursor.partition);
        }
        let mut lines = Vec::from_iter(alike.iter().take(MAX_ALIKE).map(
            |((_, who, what), partitions)| match partitions.len() {
                count if count == topic.logs.len() => format!("Reader, {who}: {what}."),
                1 => format!("Reader, {who}, partition {}: {what}.", listed(partitions)),
                _ => format!("Reader, {who}, partitions {}: {what}.", listed(partitions)),
            },
        ));
        lines.extend(more(alike.len(), MAX_ALIKE, "reader"));
        let has_all = self.cluster.untracked_in(self.topic).next().is_none();
        if lines.is_empty() && has_all && !self.has_share_group() {
            let nobody = if self.shows_other_readers {
                "Nobody"
            } else {
                "No member"
            };
            lines.push(format!("{nobody} has fetched it lately."));
        }
        lines
    }

    /// `None` for a reader that is not shown.
    fn membership(&self, cursor: &Cursor) -> Option<String> {
        let mut groups = Vec::from_iter(
            self.groups
                .iter()
                .filter(|group| self.may_read_for(cursor, group)),
        );
        for lag in self
            .lags
            .iter()
            .filter(|lag| lag.log.partition == cursor.partition && cursor.closed_age_ms.is_none())
        {
            match lag.reader {
                Reader::Known(own) if std::ptr::eq(own, cursor) => {
                    return Some(format!("in group {}", quoted(&lag.group.id)));
                }
                Reader::Known(_) | Reader::Absent => {
                    groups.retain(|group| group.id != lag.group.id)
                }
                Reader::AtBest(_) | Reader::Unknown => {}
            }
        }
        if groups.is_empty() {
            return self
                .shows_other_readers
                .then(|| "in no group that is shown".to_owned());
        }
        let names = Vec::from_iter(groups.iter().map(|group| quoted(&group.id)));
        Some(format!("perhaps in group {}", names.join(" or ")))
    }

    fn origin(&self, cursor: &Cursor) -> &'static str {
        let start = cursor.start;
        let groups = self
            .groups
            .iter()
            .filter(|group| self.may_read_for(cursor, group));
        let mut commits = groups.filter_map(|group| commit(group, self.topic, cursor.partition));
        let is_from_commit = commits.any(|commit| {
            commit.offset == start.offset && commit.unchanged_ms + SKEW_MS >= start.age_ms
        });
        match start.origin {
            Origin::End => "the end, for which it had asked (auto.offset.reset=latest, or a seek)",
            Origin::Own if is_from_commit => {
                "the group's commit, which overrides auto.offset.reset"
            }
            _ if start.offset == start.log_start => "the start",
            Origin::Query => "an offset that it had looked up by time",
            Origin::Own if start.offset == start.log_end => "the end at that time",
            Origin::Own => "a commit or a seek",
        }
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
            None if cursor.fetch_age_ms >= MOMENT_MS => {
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
    let mut lines = Vec::from_iter(clients.iter().take(MAX_ALIKE).map(|connections| {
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
    lines.extend(more(clients.len(), MAX_ALIKE, "writer"));
    lines
}
