//! Groups whose committed offset stays behind, although nothing is refused and nobody drops out.
//!
//! The commit alone says little: a group may commit rarely, keep its offsets elsewhere, or have only a transaction's
//! marker left. What its reader does tells more:
//!
//! | the reader | ordinary causes |
//! |---|---|
//! | fetches one offset again and again | it fails on that record and seeks back |
//! | has stopped fetching | it works off its last fetch, the partition is paused, the handler is blocked, or `poll()` throws for one record |
//! | reads on | it commits rarely or never, or its library fetches ahead of a blocked handler |
//! | has read all, and committed all but one | it commits a record's own offset, or fails on the last record |
//!
//! A `poll()` that throws for one record sends nothing but heartbeats, and neither does a handler that is busy with that
//! record. Only `max.poll.interval.ms` tells them apart, because the busy member leaves its group then.

use std::collections::BTreeSet;

use highwater_diagnosis::About;
use highwater_diagnosis::groups::{Commit, GroupDetails, GroupReport, Member};
use highwater_diagnosis::text::{duration, times};
use highwater_diagnosis::traffic::{Cursor, LogRange, Origin, Repetition};

use super::GroupCause;
use super::waits::is_silent;
use crate::cluster::{
    Cluster, SKEW_MS, Topic, commit, commits, delivered_ms, follows_join, may_be_same, may_belong,
    owner, topics_of,
};
use crate::words::{ago, counted, partition_name};
use crate::{Finding, Severity};

/// Twice the default interval of automatic commits. A standstill of this length is worth a remark.
const STILL_MS: u64 = 10_000;
/// A standstill of this length counts. Spring's ten attempts at a record, or a sink's pause, are shorter.
const STUCK_MS: u64 = 30_000;

const LOOK_AT_THE_RECORD: &str = "Look at the record with `highwater consume`, and at the application's log. To skip \
     it, stop the members and move the offset with `highwater groups reset`.";

pub(super) fn findings(cluster: &Cluster<'_>, group: &GroupReport) -> Vec<Finding> {
    let Some(details) = group.details.as_ref().filter(|it| it.has_plain_consumers) else {
        return Vec::new();
    };
    let mut findings = Vec::new();
    for commit in &details.commits {
        findings.extend(one_short(cluster, group, commit));
    }
    let running = (details.members.iter()).filter(|it| details.is_stable && !is_silent(it));
    for member in running {
        for owned in &member.owned {
            let topic = cluster.topic(&owned.topic);
            let logs = owned.partitions.iter().filter_map(|it| topic.logs.get(it));
            let topic = &owned.topic;
            findings.extend(logs.filter_map(|log| {
                Owned {
                    cluster,
                    group,
                    details,
                    member,
                    topic,
                    log,
                }
                .finding()
            }));
        }
    }
    if details.has_all_commits {
        let topics = BTreeSet::from_iter(topics_of(group)).into_iter();
        findings.extend(topics.filter_map(|topic| never_commits(cluster, group, topic)));
    }
    findings
}

/// The repetition of a reader that is expected to go back again. An error handler may wait ever longer between its
/// attempts. Without a commit, which would show when it succeeds, only a recent attempt counts.
fn ongoing_repetition(cursor: &Cursor, has_commit: bool) -> Option<Repetition> {
    let again = cursor.repetition.filter(|it| it.count >= 2)?;
    let span_ms = again.first_age_ms.saturating_sub(again.age_ms);
    let backoff_ms = if has_commit { span_ms } else { 0 };
    (again.age_ms < STUCK_MS.saturating_add(backoff_ms)).then_some(again)
}

/// A partition of a member that sends its heartbeats in a stable group.
struct Owned<'a> {
    cluster: &'a Cluster<'a>,
    group: &'a GroupReport,
    details: &'a GroupDetails,
    member: &'a Member,
    topic: &'a str,
    log: &'a LogRange,
}

impl Owned<'_> {
    fn finding(&self) -> Option<Finding> {
        let (log, stable_ms) = (self.log, self.details.state_age_ms);
        let commit = commit(self.group, self.topic, log.partition);
        if commit.is_none() && !self.details.has_all_commits {
            return None;
        }
        let still_ms = commit.map_or(stable_ms, |it| it.unchanged_ms.min(stable_ms));
        // The partition's previous owner may have the same client id, and still be connected.
        let cursors = self.cluster.topic(self.topic).open_cursors().filter(|it| {
            it.partition == log.partition
                && may_be_same(it.client.as_ref(), self.member.client.as_ref())
                && (it.fetch_age_ms + SKEW_MS <= stable_ms
                    || it.start.age_ms <= stable_ms + SKEW_MS)
        });
        let cursors = Vec::from_iter(cursors);
        // A reader that keeps going back has fetched ahead each time.
        let place = |it: &&Cursor| {
            ongoing_repetition(it, commit.is_some()).map_or(it.position, |it| it.offset)
        };
        let own = cursors.iter().map(place).min();
        let offset = commit
            .map(|it| it.offset)
            .or(own)
            .unwrap_or(0)
            .max(log.start);
        // Many clients never commit past the marker that ends the last transaction.
        if offset >= log.stable_end - i64::from(log.has_markers) || still_ms < STILL_MS {
            return None;
        }
        let of_cursor = |cursor: &&Cursor| {
            (self.repeats(cursor, offset, still_ms))
                .or_else(|| self.has_stopped(Some(cursor), offset, still_ms))
                .or_else(|| self.reads_on(cursor, commit?, still_ms))
        };
        if cursors.is_empty() {
            return self.has_stopped(None, offset, still_ms);
        }
        // Whoever keeps going back to the group's own offset is the member.
        let at_commit =
            |it: &&&Cursor| commit.is_some() && it.repetition.is_some_and(|it| it.offset == offset);
        let mut returning = cursors.iter().filter(at_commit);
        if let Some(finding) = returning.find_map(|it| self.repeats(it, offset, still_ms)) {
            return Some(finding);
        }
        // Otherwise nothing says which of several readers is the member, so the one that does best stands for it.
        let findings: Option<Vec<_>> = cursors.iter().map(of_cursor).collect();
        findings?.into_iter().max_by_key(|it| it.severity)
    }

    fn stuck(&self, severity: Severity, observed: String, change: &str) -> Finding {
        let about = About::group(&self.group.id).and_topic(self.topic);
        let observed = observed + &self.cluster.topic(self.topic).codec_doubt();
        let client = self.member.client.as_ref();
        (GroupCause::StuckAtOffset.finding(about, client, 0, observed, change)).with(severity)
    }

    fn repeats(&self, cursor: &Cursor, offset: i64, still_ms: u64) -> Option<Finding> {
        let has_commit = commit(self.group, self.topic, self.log.partition).is_some();
        let again = ongoing_repetition(cursor, has_commit)?;
        // librdkafka's automatic commit includes the record that the application has failed on.
        if has_commit && (again.offset < offset - 1 || again.age_ms >= still_ms) {
            return None;
        }
        let span_ms = again
            .first_age_ms
            .min(still_ms)
            .saturating_sub(again.age_ms);
        // Without a commit, a reader at the end may have recovered, or mean to read the partition again and again.
        let is_behind = has_commit || cursor.position < self.log.stable_end;
        let severity = if span_ms >= STUCK_MS && is_behind {
            Severity::Problem
        } else {
            Severity::Doubtful
        };
        let observed = format!(
            "It has gone back to offset {} of {} {} in {}, and has not moved its commit. The application probably \
             fails on a record there and tries it again, or keeps seeking to that offset.",
            again.offset,
            partition_name(self.topic, self.log.partition),
            times(again.count),
            duration(again.first_age_ms)
        );
        Some(self.stuck(severity, observed, LOOK_AT_THE_RECORD))
    }

    /// How long ago a committed offset of any partition of this member last moved.
    fn progress_age_ms(&self) -> Option<u64> {
        let (member, details) = (self.member, self.details);
        // A broker of 0.1.22 does not say, and may have left out the partition that moves.
        member.standstill_ms.or_else(|| {
            let listed: usize = member.owned.iter().map(|it| it.partitions.len()).sum();
            if self.group.hides_topics || !details.has_all_commits || listed < member.partitions {
                return details.progress_age_ms;
            }
            let own = details
                .commits
                .iter()
                .filter(|it| member.owns(&it.topic, it.partition));
            own.map(|it| it.unchanged_ms).min()
        })
    }

    fn has_stopped(&self, cursor: Option<&Cursor>, offset: i64, still_ms: u64) -> Option<Finding> {
        let stopped_ms = cursor.map_or(still_ms, |it| it.fetch_age_ms.min(still_ms));
        let untracked = || self.cluster.untracked_in(self.topic);
        let may_be_untracked = untracked().any(|it| may_be_same(it, self.member.client.as_ref()));
        if stopped_ms < STILL_MS || (cursor.is_none() && may_be_untracked) {
            return None;
        }
        // A consumer may work off one partition after the other, and some fetch with another client id than they join.
        let poll_interval_ms = self.member.rebalance_timeout_ms;
        let works_elsewhere =
            (self.progress_age_ms()).is_some_and(|ms| ms < stopped_ms && ms <= poll_interval_ms);
        let readers = self.cluster.topic(self.topic).open_cursors();
        let mut readers = readers.filter(|it| it.partition == self.log.partition);
        let may_be_other = cursor.is_none()
            && (untracked().next().is_some() || readers.any(|it| it.fetch_age_ms < stopped_ms));
        // Its last fetch brought records that it has not committed yet, and it has until its next poll is due.
        let may_be_working = cursor
            .is_some_and(|it| it.position <= offset && delivered_ms(it, it.position).is_some())
            && stopped_ms <= poll_interval_ms;
        // It is never a problem, because pause() is there to stop for as long as the application likes.
        let severity = if stopped_ms < STUCK_MS || works_elsewhere || may_be_other || may_be_working
        {
            Severity::Doubtful
        } else {
            Severity::Note
        };
        let place = match commit(self.group, self.topic, self.log.partition) {
            Some(commit) => format!("its commit has stayed at offset {}", commit.offset),
            None => "it has committed nothing there".to_owned(),
        };
        let mut observed = format!(
            "It sends heartbeats, but has not fetched from {} for {}, and {place}, with {} waiting. It is still \
             working off its last fetch, has paused the partition, does not poll, or gets an error for one record at \
             every poll, such as from a deserializer.",
            partition_name(self.topic, self.log.partition),
            duration(stopped_ms),
            counted(self.log.stable_end - offset, "record")
        );
        if may_be_working {
            observed += &format!(
                " max.poll.interval.ms allows slow work for another {}.",
                duration(poll_interval_ms - stopped_ms)
            );
        }
        let change = "Check in the application's log whether it gets on. If one record keeps failing, handle its \
                      error, or stop the members and move the offset with `highwater groups reset`.";
        Some(self.stuck(severity, observed, change))
    }

    fn reads_on(&self, cursor: &Cursor, commit: &Commit, still_ms: u64) -> Option<Finding> {
        // One record short has a rule of its own, and aborted records need no commit.
        delivered_ms(cursor, commit.offset.saturating_add(1))
            .filter(|for_ms| *for_ms >= STILL_MS && !self.log.has_aborts)?;
        let observed = format!(
            "It has fetched up to offset {} of {}, but its commit has stayed at offset {} for {}. It commits rarely or \
             no longer, or its library fetches ahead while the application is stuck at that record.",
            cursor.position,
            partition_name(self.topic, self.log.partition),
            commit.offset,
            duration(still_ms)
        );
        let change = "Check in the application's log that it gets on, and that it commits what it has processed.";
        Some(self.stuck(Severity::Doubtful, observed, change))
    }
}

/// The group has been sent the last record of a partition, and has then committed that record's own offset.
fn one_short(cluster: &Cluster<'_>, group: &GroupReport, commit: &Commit) -> Option<Finding> {
    let topic = cluster.topic(&commit.topic);
    let log = topic.logs.get(&commit.partition)?;
    if log.has_markers || commit.offset != log.end - 1 {
        return None;
    }
    let cursors = topic
        .cursors_in(commit.partition)
        .filter(|it| may_belong(it, group));
    let cursors = cursors.filter(|it| {
        delivered_ms(it, commit.offset).is_some_and(|for_ms| for_ms + SKEW_MS >= commit.age_ms)
    });
    let last = cursors.clone().min_by_key(|it| it.start.age_ms)?;
    // Java commits its position also while it processes a record, but only the record's next attempt starts there.
    let is_repeated = cursors.clone().count() > 1
        && last.start.offset == commit.offset
        && commit.age_ms < last.start.age_ms
        && (last.closed_age_ms.is_some() || last.start.age_ms >= SKEW_MS);
    let severity = match last.closed_age_ms {
        closed_age_ms if is_repeated => Severity::Note.until(closed_age_ms.unwrap_or(0)),
        None if commit.unchanged_ms < STILL_MS => return None,
        _ => Severity::Doubtful,
    };
    let finding = GroupCause::CommitsOneShort.finding(
        About::group(&group.id).and_topic(&commit.topic),
        last.client.as_ref(),
        last.closed_age_ms.unwrap_or(0),
        format!(
            "It has got the last record of {}, at offset {}, and has committed that same offset, so the record is \
             delivered again at each start. It probably commits a record's own offset, or else never finishes this \
             record.",
            partition_name(&commit.topic, commit.partition),
            commit.offset
        ),
        "Commit the offset of the next record to read, which is the processed record's offset + 1.",
    );
    Some(finding.with(severity))
}

/// Whether the reader of `cursor` has committed in this topic. Without an owner, any commit may be its own.
fn may_have_committed(group: &GroupReport, cursor: &Cursor) -> bool {
    let owner = owner(group, &cursor.topic, cursor.partition);
    commits(group).iter().any(|it| {
        it.topic == cursor.topic && owner.is_none_or(|owner| owner.owns(&it.topic, it.partition))
    })
}

/// Whether a new member without a commit has started where `auto.offset.reset` does not lead, or where an earlier one
/// had stopped. A running member does the same when it reconnects.
fn has_own_offset(topic: &Topic<'_>, group: &GroupReport, cursor: &Cursor) -> bool {
    let start = cursor.start;
    let is_inside = start.log_start < start.offset && start.offset < start.log_end;
    follows_join(cursor, group)
        && ((is_inside && start.origin != Origin::End)
            || topic.predecessors(cursor).any(|it| may_belong(it, group)))
}

/// A group may keep its offsets elsewhere, or want all records at each start, so this never counts.
fn never_commits(cluster: &Cluster<'_>, group: &GroupReport, name: &str) -> Option<Finding> {
    let topic = cluster.topic(name);
    let own =
        (topic.cursors.iter()).filter(|it| may_belong(it, group) && !may_have_committed(group, it));
    if own.clone().any(|it| has_own_offset(topic, group, it)) {
        return None;
    }
    let served = own.filter(|it| {
        delivered_ms(it, it.start.offset)
            .is_some_and(|ms| ms >= STILL_MS || it.closed_age_ms.is_some())
    });
    let last = served.min_by_key(|it| (it.closed_age_ms, it.start.age_ms))?;
    let causes = match last.closed_age_ms {
        Some(_) => {
            " It has disconnected: either it ended before a commit, or it failed on these records."
        }
        None if last.fetch_age_ms >= STILL_MS => {
            " It does not fetch now: it is still working off these records, has paused, or fails on them."
        }
        None => "",
    };
    let codec = if causes.is_empty() {
        String::new()
    } else {
        topic.codec_doubt()
    };
    let finding = GroupCause::NoCommits.finding(
        About::group(&group.id).and_topic(name),
        last.client.as_ref(),
        last.closed_age_ms.unwrap_or(0),
        format!(
            "It started {} and got records of {}, but the group has committed no offset there.{causes}{codec}",
            ago(last.start.age_ms),
            partition_name(name, last.partition)
        ),
        "If it stores its offsets elsewhere, change nothing. Otherwise its next start follows auto.offset.reset: commit \
         or mark each processed record, or set enable.auto.commit=true, and close the consumer before the process ends.",
    );
    Some(finding.with(Severity::Doubtful))
}
