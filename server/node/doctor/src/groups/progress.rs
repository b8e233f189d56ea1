//! The findings about a group's [lag](crate::lag).

use highwater_diagnosis::About;
use highwater_diagnosis::text::{duration, shell_word, times};

use super::GroupCause;
use super::members::session_setting;
use crate::cluster::{Cluster, SKEW_MS, delivered_ms, may_belong};
use crate::lag::{Lag, Rates, Stall, Status};
use crate::stored::explanation;
use crate::times::{LASTING_MS, SETTLE_MS};
use crate::words::{counted, partition_name};
use crate::{Finding, Severity, slow_disks};

pub(super) fn finding(cluster: &Cluster<'_>, lag: &Lag<'_>) -> Option<Finding> {
    match lag.status {
        // The member may only be waiting for its commit.
        Status::Stalled(Stall::DoesNotCommit | Stall::DoesNotFetch) | Status::FallingBehind(_)
            if slow_disks::delays_commits(cluster) =>
        {
            None
        }
        Status::Stalled(stall) => Some(stalled(cluster, lag, stall)),
        Status::FallingBehind(rates) => Some(falling_behind(lag, rates)),
        Status::CaughtUp | Status::Behind | Status::NoMembers => one_short(cluster, lag),
    }
}

fn of_member(cause: GroupCause, lag: &Lag<'_>, observed: String, change: &str) -> Finding {
    let client = lag.member.and_then(|member| member.client.as_ref());
    cause.finding(
        About::group(&lag.group.id).and_topic(lag.topic),
        client,
        0,
        observed,
        change,
    )
}

/// A peak of load does this to a healthy consumer too, so it is a note.
fn falling_behind(lag: &Lag<'_>, Rates { written, committed }: Rates) -> Finding {
    let observed = format!(
        "Its lag keeps growing: its partitions get about {written:.0} records a minute, and it commits about \
         {committed:.0}. In {}, it is {} and at least {} behind.",
        partition_name(lag.topic, lag.log.partition),
        counted(lag.waiting(), "record"),
        duration(lag.waited_ms())
    );
    let change = "Process records faster, or run more members, up to one for each partition.";
    of_member(GroupCause::FallingBehind, lag, observed, change).with(Severity::Note)
}

fn stalled(cluster: &Cluster<'_>, lag: &Lag<'_>, stall: Stall) -> Finding {
    let place = partition_name(lag.topic, lag.log.partition);
    let commit = match lag.commit {
        Some(commit) => format!("its commit has stayed at offset {}", commit.offset),
        None => "it has committed nothing".to_owned(),
    };
    let stands = format!(
        "For {}, {commit}, with {} waiting in {place}.",
        duration(lag.still_ms()),
        counted(lag.waiting(), "record")
    );
    if let Some(member) = lag.member.filter(|member| member.silent_ms >= LASTING_MS) {
        let observed = format!(
            "{stands} This member has sent no heartbeat for {}, so it has probably ended. Nobody else reads its \
             partitions until its session ends, in {}.",
            duration(member.silent_ms),
            duration(member.session_timeout_ms.saturating_sub(member.silent_ms))
        );
        let change = format!(
            "Start the member again. For a shorter wait, lower {}.",
            session_setting(member.is_classic)
        );
        return of_member(GroupCause::AwaitedMember, lag, observed, &change).with(Severity::Note);
    }
    // pause() is there to stop for as long as the application likes, so only failed attempts are a problem.
    let (severity, offset, observed) = match stall {
        Stall::GoesBack(again) => (
            Severity::Problem,
            again.offset,
            format!(
                "It has gone back to offset {} of {place} {} in {}, and has not moved its commit. The application \
             probably fails on a record there and tries it again, or keeps seeking to that offset.",
                again.offset,
                times(again.count),
                duration(again.first_age_ms)
            ),
        ),
        Stall::DoesNotFetch => (
            Severity::Note,
            lag.offset,
            format!(
                "{stands} It does not fetch there: it has paused the partition, does not poll, or gets an error for one \
             record at every poll."
            ),
        ),
        Stall::DoesNotCommit => (
            Severity::Note,
            lag.offset,
            format!("{stands} The application is stuck at that record, or no longer commits."),
        ),
    };
    let change = format!(
        "Check the application's log. To skip a record, stop the members and run `highwater groups reset`. This \
         shows the record: highwater consume {} --partition {} --offset {offset} -n 1",
        shell_word(lag.topic),
        lag.log.partition
    );
    let observed = observed
        + &explanation(
            cluster,
            lag.topic,
            lag.next.filter(|_| offset == lag.offset),
        );
    of_member(GroupCause::StuckAtOffset, lag, observed, &change).with(severity)
}

/// The group has been sent the last record of a partition, and has then committed that record's own offset.
fn one_short(cluster: &Cluster<'_>, lag: &Lag<'_>) -> Option<Finding> {
    let commit = lag
        .commit
        .filter(|commit| lag.waiting() == 1 && commit.offset == lag.log.end - 1)
        // Whoever has moved the offset back wants the record again.
        .filter(|commit| commit.step >= 0)?;
    let cursors = cluster
        .topic(lag.topic)
        .cursors_in(commit.partition)
        .filter(|cursor| {
            may_belong(cursor, lag.group)
                && delivered_ms(cursor, commit.offset)
                    .is_some_and(|for_ms| for_ms + SKEW_MS >= commit.age_ms)
        });
    let last = cursors.clone().min_by_key(|cursor| cursor.start.age_ms)?;
    // Java commits its position also while it processes a record, but only the record's next attempt starts there.
    let is_repeated = cursors.count() > 1
        && last.start.offset == commit.offset
        && commit.age_ms < last.start.age_ms
        && (last.closed_age_ms.is_some() || last.start.age_ms >= SKEW_MS);
    let stood_ms = commit.unchanged_ms.min(lag.waited_ms());
    let severity = match last.closed_age_ms {
        closed_age_ms if is_repeated => Severity::Note.until(closed_age_ms.unwrap_or(0)),
        None if stood_ms < SETTLE_MS => return None,
        // A member that commits batches may hold one record for the next.
        None if stood_ms >= lag.patience_ms() && commit.step <= 1 => Severity::Note,
        _ => Severity::Fact,
    };
    let finding = GroupCause::CommitsOneShort.finding(
        About::group(&lag.group.id).and_topic(lag.topic), last.client.as_ref(), last.closed_age_ms.unwrap_or(0),
        format!(
            "It has got the last record of {}, at offset {}, and has committed that same offset. So the lag stays \
             at 1, and the record is delivered again at each start.",
            partition_name(lag.topic, commit.partition), commit.offset),
        "Commit the offset of the next record to read, which is the processed record's offset + 1.",
    );
    Some(
        finding.with(severity).because(
            "It probably commits a record's own offset, or else never finishes this record.",
        ),
    )
}
