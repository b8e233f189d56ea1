//! Why the members of a group keep coming and going.
//!
//! A deployment also makes members leave, time out and join. Two things tell a fault from it: the same process drops
//! out and returns, or one short-lived member follows another.

use std::collections::BTreeMap;

use highwater_diagnosis::groups::{Fetched, GroupEvent, GroupReport, Rebalance, RebalanceCause};
use highwater_diagnosis::text::{duration, quoted, times};
use highwater_diagnosis::{About, RECENT_MS};

use super::GroupCause;
use super::stays::{Stay, stays, successive};
use crate::cluster::{Cluster, START_MS, may_be_same, topics_of};
use crate::lag::Lag;
use crate::stored::explanation;
use crate::times::{KEPT_MS, LASTING_MS, MOMENT_MS};
use crate::{Finding, Severity};

/// How often a running process must drop out.
const LAPSES: usize = 2;
/// How many members must die, or stop at one offset.
const DEATHS: usize = 3;
/// How many successive members must leave in good order.
const LEAVES: usize = 5;
/// How many rebalances members must ask for within [`RECENT_MS`], while none comes or goes.
const REQUESTS: usize = 6;
/// A member that has lasted longer was no victim of a loop.
const SHORT_STAY_MS: u64 = 2 * 60_000;
/// The longest pause of a crash loop. Kubernetes waits up to five minutes before a restart.
const LOOP_PAUSE_MS: u64 = 7 * 60_000;
/// A client's last poll may be this much before its join.
const JOIN_DELAY_MS: u64 = 1000;

/// The most specific explanation, if there is something to explain.
pub(super) fn finding(
    cluster: &Cluster<'_>,
    group: &GroupReport,
    lags: &[Lag<'_>],
) -> Option<Finding> {
    let stays = stays(&group.rebalances);
    let explanations = [
        polls_rarely(group, &stays),
        misses_heartbeats(group, &stays),
        dying_at_offset(cluster, group, &stays),
        left_before_reading(cluster, group, &stays),
        dying(group, &stays),
        short_lived(group, &stays, lags),
        requested(group),
    ];
    // The first that counts, or else the first.
    (explanations.into_iter().flatten()).min_by_key(|it| !it.severity.counts())
}

/// Departures that keep happening.
struct Series<'a> {
    severity: Severity,
    count: u64,
    first: &'a Rebalance,
    last: &'a Rebalance,
}

impl<'a> Series<'a> {
    /// The stays since the last pause of `pause_ms`, if there are at least `least`. Once the next is overdue, the series
    /// is a thing of the past.
    fn ongoing(stays: &[&Stay<'a>], least: usize, pause_ms: u64) -> Option<Self> {
        let gap_ms = |a: &Stay<'_>, b: &Stay<'_>| a.departure.age_ms.abs_diff(b.departure.age_ms);
        let stays = stays.chunk_by(|a, b| gap_ms(a, b) < pause_ms).next_back()?;
        let gaps = stays.windows(2).map(|pair| gap_ms(pair[0], pair[1]));
        let period_ms = gaps.rev().take(2).max().unwrap_or(0);
        let calm_ms = period_ms.saturating_mul(2).min(pause_ms).max(LASTING_MS);
        let last = stays.last()?.departure;
        let series = Self {
            severity: if last.age_ms < calm_ms {
                Severity::Problem
            } else {
                Severity::Past
            },
            count: stays.len() as u64,
            first: stays.first()?.departure,
            last,
        };
        (stays.len() >= least && last.age_ms < KEPT_MS.max(calm_ms)).then_some(series)
    }

    fn at_most(self, severity: Severity) -> Self {
        Self {
            severity: self.severity.max(severity),
            ..self
        }
    }

    /// Such as `3 times in the last 40 s`.
    fn how_often(&self) -> String {
        let span = duration(self.first.age_ms.max(1000));
        format!("{} in the last {span}", times(self.count))
    }

    fn finding(&self, cause: GroupCause, about: About, observed: String, change: &str) -> Finding {
        let (client, age_ms) = (self.last.client.as_ref(), self.last.age_ms);
        (cause.finding(about, client, age_ms, observed, change)).with(self.severity)
    }
}

/// Whether the process outlived this stay. One that has returned and soon dropped out again is expected back.
fn is_lapse(stay: &Stay<'_>, timeout_ms: u64) -> bool {
    let is_return = (stay.arrival).is_some_and(|it| it.cause == RebalanceCause::Returned);
    stay.has_returned || (is_return && stay.length_ms() / 2 < timeout_ms)
}

fn polls_rarely(group: &GroupReport, stays: &[Stay<'_>]) -> Option<Finding> {
    let late = Vec::from_iter(stays.iter().filter(|stay| {
        let interval_ms = stay.departure.rebalance_timeout_ms;
        match stay.departure.cause {
            RebalanceCause::PollTimeout => true,
            RebalanceCause::SessionTimeout => false,
            RebalanceCause::RebalanceTimeout => is_lapse(stay, interval_ms),
            _ => {
                is_lapse(stay, interval_ms)
                    && stay.length_ms() >= interval_ms.saturating_sub(JOIN_DELAY_MS)
                    && interval_ms > 0
            }
        }
    }));
    let last = late.last()?.departure;
    let interval_ms = last.rebalance_timeout_ms;
    let (least, because) = match last.cause {
        RebalanceCause::PollTimeout => (1, "because"),
        _ => (LAPSES, "probably because"),
    };
    let pause_ms = LOOP_PAUSE_MS.max(interval_ms.saturating_mul(4));
    let series = Series::ongoing(&late, least, pause_ms)?;
    Some(series.finding(
        GroupCause::PollInterval,
        About::group(&group.id),
        format!(
            "It dropped out of the group {}, {because} it did not poll within max.poll.interval.ms \
             ({interval_ms}). Records that it had not committed are delivered again.",
            series.how_often()
        ),
        "Raise max.poll.interval.ms, or do less between two polls (in Java, lower max.poll.records).",
    ))
}

pub(super) fn session_setting(is_classic: bool) -> &'static str {
    if is_classic {
        "session.timeout.ms"
    } else {
        "the group's session timeout (such as consumer.session.timeout.ms)"
    }
}

fn misses_heartbeats(group: &GroupReport, stays: &[Stay<'_>]) -> Option<Finding> {
    let silent = successive(stays.iter().filter(|stay| {
        stay.departure.cause == RebalanceCause::SessionTimeout
            && is_lapse(stay, stay.departure.session_timeout_ms)
    }));
    let series = Series::ongoing(&silent, LAPSES, LOOP_PAUSE_MS)?;
    Some(series.finding(
        GroupCause::SessionTimeout,
        About::group(&group.id),
        format!(
            "Its session timed out {}, after {} without a heartbeat, and it came back. The process probably \
             pauses, or its library sends no heartbeat while it processes a record, as KafkaJS does.",
            series.how_often(),
            duration(series.last.session_timeout_ms)
        ),
        &format!(
            "Raise {}, and keep heartbeat.interval.ms below a third of it. A static member also stops its \
             heartbeats when it exceeds max.poll.interval.ms.",
            session_setting(series.last.is_classic)
        ),
    ))
}

fn is_short(stay: &&Stay<'_>) -> bool {
    stay.length_ms() < SHORT_STAY_MS
}

fn is_death(stay: &&Stay<'_>) -> bool {
    stay.departure.cause.is_unannounced()
}

/// Whether a consumer that starts at the `committed` offset gets a record.
fn has_record(cluster: &Cluster<'_>, topic: &str, partition: i32, committed: Option<i64>) -> bool {
    let ends = cluster
        .reports
        .iter()
        .flat_map(|report| &report.groups.ends);
    let mut ends = (ends.filter(|ends| ends.topic == topic)).flat_map(|ends| &ends.partitions);
    let may_start_at_end =
        || (cluster.readers()).any(|it| it.topic == topic && it.fetched == Fetched::Nothing);
    ends.any(|&(index, end)| {
        index == partition && committed.map_or_else(|| !may_start_at_end(), |offset| offset < end)
    })
}

/// Whether consumers keep getting the record at `offset`. If not, it may have arrived after the members had left.
fn is_read_again(cluster: &Cluster<'_>, topic: &str, partition: i32, offset: i64) -> bool {
    let mut ends = cluster
        .reports
        .iter()
        .flat_map(|report| &report.groups.ends);
    ends.any(|it| it.topic == topic && it.repeated_starts.contains(&(partition, offset)))
}

/// Whether a committed offset of any partition has risen between the last of these stays.
fn has_progressed(stays: &[&Stay<'_>]) -> bool {
    let mut later = BTreeMap::new();
    let mut held = (stays.iter().rev().take(DEATHS)).flat_map(|stay| &stay.departure.held);
    held.any(|held| {
        held.partitions.iter().any(|&(partition, offset)| {
            (later.insert((&held.topic, partition), offset)).is_some_and(|next| offset < next)
        })
    })
}

/// The same for the topics that the caller may not see, by the age of the group's last progress.
fn has_progressed_unseen(group: &GroupReport, stays: &[&Stay<'_>]) -> bool {
    let progress_ms = group.details.as_ref().and_then(|it| it.progress_age_ms);
    let first = stays.iter().rev().take(DEATHS).next_back();
    group.hides_topics
        && progress_ms
            .zip(first)
            .is_some_and(|(ms, it)| ms < it.departure.age_ms)
}

fn dying_at_offset(
    cluster: &Cluster<'_>,
    group: &GroupReport,
    stays: &[Stay<'_>],
) -> Option<Finding> {
    let mut owners = BTreeMap::<_, Vec<_>>::new();
    for stay in stays.iter().filter(|stay| !stay.has_returned) {
        for held in &stay.departure.held {
            for &(partition, offset) in &held.partitions {
                // A partition in which members got somewhere is the better suspect, and sorts first.
                let place = (offset.is_none(), &held.topic, partition, offset);
                owners.entry(place).or_default().push(stay);
            }
        }
    }
    let stuck = (owners.into_iter()).filter_map(|((_, topic, partition, offset), owners)| {
        let died = Vec::from_iter(owners.iter().copied().filter(is_death));
        // An exception usually closes the consumer. Without any commit, that looks like a job that never commits.
        let stopped = successive(owners.into_iter().filter(is_short));
        let series = Series::ongoing(&died, DEATHS, LOOP_PAUSE_MS).or_else(|| {
            offset.filter(|offset| is_read_again(cluster, topic, partition, *offset))?;
            let series = Series::ongoing(&stopped, DEATHS, LOOP_PAUSE_MS)?;
            // A job that commits elsewhere may not have got round to this partition.
            let is_doubtful = has_progressed(&stopped) || has_progressed_unseen(group, &stopped);
            (!is_doubtful).then_some(series)
        })?;
        has_record(cluster, topic, partition, offset).then_some((topic, partition, offset, series))
    });
    let mut stuck = Vec::from_iter(stuck);
    stuck.sort_by_key(|(.., series)| series.severity);
    let mut stuck = stuck.into_iter();
    let (topic, partition, offset, series) = stuck.next()?;
    let place = |topic: &str, partition: i32, offset: Option<i64>| {
        let offset = offset.map_or_else(|| "the start".to_owned(), |it| format!("offset {it}"));
        format!("{offset} of topic {}, partition {partition}", quoted(topic))
    };
    let start = cluster
        .topic(topic)
        .logs
        .get(&partition)
        .map(|log| log.start);
    let record = offset
        .max(start)
        .and_then(|offset| cluster.stored(topic, partition, offset));
    let mut places = vec![place(topic, partition, offset)];
    let others = stuck.by_ref().take(2);
    places.extend(others.map(|(topic, partition, offset, _)| place(topic, partition, offset)));
    places.extend(stuck.next().map(|_| "those of more partitions".to_owned()));
    Some(series.finding(
        GroupCause::DyingAtOffset,
        About::group(&group.id).and_topic(topic),
        format!(
            "A member stopped {} without committing beyond {}. A record there or soon after probably crashes the \
             application, or else it ends before it commits.{}",
            series.how_often(),
            places.join(", and "),
            explanation(cluster, topic, record)
        ),
        "Look at the record with `highwater consume`, and handle its error in the application. To skip it, stop the \
         members and move the offset with `highwater groups reset`.",
    ))
}

fn dying(group: &GroupReport, stays: &[Stay<'_>]) -> Option<Finding> {
    let died = successive(stays.iter().filter(is_short).filter(is_death));
    let series = Series::ongoing(&died, DEATHS, LOOP_PAUSE_MS)?;
    Some(series.finding(
        GroupCause::SessionTimeout,
        About::group(&group.id),
        format!(
            "A member timed out soon after it had joined, {}. The process probably crashes, is killed, or pauses \
             for more than {}.",
            series.how_often(),
            duration(series.last.session_timeout_ms)
        ),
        &format!(
            "Find out why the process stops, and close the consumer before it exits. If it only pauses, raise {}.",
            session_setting(series.last.is_classic)
        ),
    ))
}

fn short_lived(group: &GroupReport, stays: &[Stay<'_>], lags: &[Lag<'_>]) -> Option<Finding> {
    let left = successive(stays.iter().filter(is_short));
    // A job that has the group to itself disturbs nobody.
    let is_running = !group.rebalances.last()?.cause.is_departure();
    let is_alone = group.members <= usize::from(is_running);
    let pauses = left.windows(2).map(|pair| {
        pair[0]
            .departure
            .age_ms
            .saturating_sub(pair[1].start_age_ms())
    });
    let is_job = pauses
        .rev()
        .take(LEAVES - 1)
        .filter(|pause_ms| *pause_ms >= MOMENT_MS)
        .count()
        > LEAVES / 2;
    // Nor do tests that share a group, each of which reads what it has written. A consumer for each record leaves a backlog.
    let previous_ms = left.iter().nth_back(1)?.start_age_ms();
    let held = &left.last()?.departure.held;
    let has_backlog = lags.iter().any(|lag| {
        lag.commit.is_some()
            && lag.waited_ms() > previous_ms
            && held.iter().any(|held| held.topic == lag.topic)
    });
    let severity = match (is_alone, has_backlog && !is_job) {
        (true, false) => Severity::Fact,
        (true, true) => Severity::Note,
        (false, _) => Severity::Problem,
    };
    let series = Series::ongoing(&left, LEAVES, RECENT_MS)?.at_most(severity);
    let finding = series.finding(
        GroupCause::ShortLivedMembers,
        About::group(&group.id),
        format!(
            "A member joined and went again {}, the last after {}.",
            series.how_often(),
            duration(left.last()?.length_ms())
        ),
        "Keep one consumer open and subscribed, and poll it within max.poll.interval.ms.",
    );
    Some(finding.because(
        "The application keeps restarting, or makes a new consumer for each piece of work.",
    ))
}

/// A process that is stopped just after its start looks the same, so it takes two in a row to count.
fn left_before_reading(
    cluster: &Cluster<'_>,
    group: &GroupReport,
    stays: &[Stay<'_>],
) -> Option<Finding> {
    let details = group.details.as_ref();
    details.filter(|it| it.has_plain_consumers && !group.hides_topics)?;
    // Cursors and commits go with a deleted topic, so their absence proves nothing. The request for offsets stays.
    let may_have_read = |stay: &Stay<'_>| {
        let is_its = |client| may_be_same(client, stay.departure.client.as_ref());
        let mut cursors = topics_of(group).flat_map(|topic| &cluster.topic(topic).cursors);
        let mut starts = cluster.events_of(GroupEvent::NoOffset);
        group.commit_age_ms.is_some()
            || starts.any(|event| event.about.group.as_ref() == Some(&group.id))
            || cursors.any(|cursor| {
                cursor.fetch_age_ms < stay.start_age_ms() && is_its(cursor.client.as_ref())
            })
            || cluster
                .untracked()
                .any(|untracked| is_its(untracked.client.as_ref()))
    };
    let in_vain = stays
        .iter()
        .rev()
        .take_while(|stay| stay.length_ms() < START_MS && !may_have_read(stay));
    let (count, last) = (in_vain.count(), stays.last()?);
    if count < LAPSES || group.members > 0 || last.departure.age_ms >= KEPT_MS {
        return None;
    }
    let finding = GroupCause::LeftBeforeReading.finding(
        About::group(&group.id),
        last.departure.client.as_ref(),
        last.departure.age_ms,
        format!(
            "It joined and went again without a single fetch, {}, the last time after {}. It probably gave up polling \
             before the join had ended, or it failed at its start.",
            times(count as u64),
            duration(last.length_ms())
        ),
        "Poll in a loop until records arrive or a generous deadline passes: the first polls return nothing while the \
         group forms, which takes at least the brokers' group.initial.rebalance.delay.ms.",
    );
    Some(finding.with(Severity::Note.until(last.departure.age_ms)))
}

fn requested(group: &GroupReport) -> Option<Finding> {
    // Kafka Connect's workers, which read no topic as a group, rebalance for each change of a connector.
    if group.topics.is_empty() && !group.hides_topics {
        return None;
    }
    let latest = group.rebalances.iter().rev();
    let count = latest
        .take_while(|it| it.cause == RebalanceCause::Requested && it.age_ms < RECENT_MS)
        .count();
    let last = group.rebalances.last().filter(|_| count >= REQUESTS)?;
    Some(GroupCause::RequestedRebalances.finding(
        About::group(&group.id),
        last.client.as_ref(),
        last.age_ms,
        format!(
            "The group rebalanced {count} times in the last {}, although no member came or went. The member \
             probably keeps changing its subscription.",
            duration(RECENT_MS)
        ),
        "Call subscribe() once, and use pause() and resume() to choose what is read. Narrow a pattern that matches \
         short-lived topics.",
    ))
}
