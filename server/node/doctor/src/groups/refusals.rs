//! Joins and commits that the coordinator refuses.

use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;

use highwater_diagnosis::groups::{GroupEvent, GroupReport, Rebalance, RebalanceCause};
use highwater_diagnosis::{Event, RECENT_MS, What};

use super::GroupCause;
use crate::cluster::{Cluster, may_be_same};
use crate::times::SETTLE_MS;
use crate::{Finding, Severity};

const COMMITS: [i16; 2] = [ApiKey::OffsetCommit as i16, ApiKey::TxnOffsetCommit as i16];

/// A cause, and what to change.
type Advice = (GroupCause, &'static str);

pub(super) fn findings(cluster: &Cluster<'_>) -> impl Iterator<Item = Finding> {
    // An outsider's commit is also recorded as a refusal, which says less.
    let mut recent = Vec::from_iter((cluster.events()).filter(|it| it.about.group.is_some()));
    recent.sort_by_key(|event| (matches!(event.what, What::Refused { .. }), event.age_ms));
    recent.into_iter().filter_map(move |event| {
        let (cause, change) = advice(cluster, event)?;
        let refused = match cause {
            GroupCause::RefusedCommits => {
                "Its commit was refused, so the records are delivered again"
            }
            GroupCause::DoubledInstanceId => "It was shut out of the group",
            _ => "It cannot join the group",
        };
        let observed = format!("{refused}: {}.", event.detail.trim_end_matches('.'));
        let (about, client) = (event.about.clone(), event.client.as_ref());
        let finding = cause.finding(about, client, event.age_ms, observed, change);
        Some(finding.with(Severity::Problem.until(event.age_ms)))
    })
}

/// Whether the rules here tell of this refused request, or know that it has been corrected.
pub(crate) fn explains_refusal(cluster: &Cluster<'_>, event: &Event) -> bool {
    let What::Refused { code, .. } = event.what else {
        return false;
    };
    let says_more = |other: &Event| match other.what {
        What::Group(GroupEvent::RefusedJoin { code: of_join }) => {
            of_join == code
                && ResponseError::try_from_code(code)
                    .and_then(self::of_join)
                    .is_some()
        }
        What::Group(GroupEvent::CommitFromOutside) => code == ResponseError::UnknownMemberId.code(),
        _ => false,
    };
    let mut events = cluster.events();
    event.about.group.is_some()
        && (advice(cluster, event).is_some()
            || events.any(|it| says_more(it) && it.about == event.about))
}

fn advice(cluster: &Cluster<'_>, event: &Event) -> Option<Advice> {
    let group = || cluster.group_of(event);
    match event.what {
        What::Group(GroupEvent::CommitFromOutside) => of_outsider(event, group()?),
        What::Group(GroupEvent::RefusedJoin { code }) if !has_joined_since(event, group()) => {
            of_join(ResponseError::try_from_code(code)?)
        }
        // An administrator who removes a member may name a stale id.
        What::Refused { api_key, code } if api_key != ApiKey::LeaveGroup as i16 => {
            match ResponseError::try_from_code(code)? {
                ResponseError::FencedInstanceId | ResponseError::UnreleasedInstanceId => Some((
                    GroupCause::DoubledInstanceId,
                    "Give each running consumer its own group.instance.id. Start a successor only when its predecessor \
                 has closed or timed out.",
                )),
                error if COMMITS.contains(&api_key) => of_commit(event, error, group()),
                _ => None,
            }
        }
        _ => None,
    }
}

/// The rebalances that the client of `event` has caused.
fn caused_by<'a>(
    event: &'a Event,
    group: Option<&'a GroupReport>,
) -> impl Iterator<Item = &'a Rebalance> {
    let all = group.into_iter().flat_map(|group| &group.rebalances);
    all.filter(|it| may_be_same(it.client.as_ref(), event.client.as_ref()))
}

fn has_joined_since(event: &Event, group: Option<&GroupReport>) -> bool {
    caused_by(event, group).any(|it| it.cause.is_arrival() && it.age_ms < event.age_ms)
}

fn of_join(error: ResponseError) -> Option<Advice> {
    let other = |change| (GroupCause::RefusedJoin, change);
    Some(match error {
        ResponseError::InvalidSessionTimeout => (
            GroupCause::RefusedSessionTimeout,
            "Set session.timeout.ms within these bounds, or change the brokers' group.min.session.timeout.ms or \
             group.max.session.timeout.ms.",
        ),
        ResponseError::InconsistentGroupProtocol => (
            GroupCause::RefusedAssignor,
            "Give all members an assignor in common in partition.assignment.strategy. Another application needs its \
             own group.id.",
        ),
        ResponseError::UnsupportedAssignor => (
            GroupCause::RefusedAssignor,
            "Set group.remote.assignor to one of the brokers' group.consumer.assignors, or leave it out.",
        ),
        ResponseError::GroupMaxSizeReached => other(
            "Run fewer members, or raise the brokers' limit for this type of group, such as group.max.size or \
             group.consumer.max.size.",
        ),
        ResponseError::GroupIdNotFound | ResponseError::InvalidGroupId => {
            other("Use another group.id, or the group.protocol of the group's members.")
        }
        ResponseError::InvalidRegularExpression => {
            other("Subscribe with a pattern in the syntax of RE2.")
        }
        ResponseError::UnsupportedVersion => other(
            "Set group.protocol=classic, or enable this type of group with `highwater features` and \
             group.coordinator.rebalance.protocols.",
        ),
        ResponseError::InvalidRequest | ResponseError::StreamsInvalidTopology => {
            other("Correct this in the client's settings or topology.")
        }
        _ => return None,
    })
}

/// The changes of membership around `event` that may have ended that of its client.
fn departures<'a>(
    event: &'a Event,
    group: Option<&'a GroupReport>,
) -> impl Iterator<Item = &'a Rebalance> {
    caused_by(event, group).filter(|it| {
        it.age_ms.abs_diff(event.age_ms) < RECENT_MS
            && (it.cause.is_departure() || it.cause == RebalanceCause::Returned)
    })
}

/// Whether the member has lost its membership against its will.
fn is_drop_out(departure: &Rebalance) -> bool {
    !matches!(
        departure.cause,
        RebalanceCause::Left | RebalanceCause::Replaced
    )
}

/// Members often share a client id, so only the departure that is closest to `event` counts.
fn has_dropped_out(event: &Event, group: Option<&GroupReport>) -> bool {
    let closest = departures(event, group).min_by_key(|it| it.age_ms.abs_diff(event.age_ms));
    closest.is_some_and(is_drop_out)
}

fn of_outsider(event: &Event, group: &GroupReport) -> Option<Advice> {
    // librdkafka forgets its member id when it drops out, and then commits as an outsider does.
    (group.members > 0 && !departures(event, Some(group)).any(is_drop_out)).then_some((
        GroupCause::RefusedCommits,
        "Use subscribe() instead of assign(), or another group.id. To change the group's offsets, stop its members \
         first.",
    ))
}

fn of_commit(event: &Event, error: ResponseError, group: Option<&GroupReport>) -> Option<Advice> {
    const IN_TIME: &str = "Commit before the partitions are revoked, and poll within max.poll.interval.ms. A \
                           transaction needs the consumer's current group metadata.";
    let commit_age_ms = group.and_then(|group| group.commit_age_ms);
    let failing_age_ms = event.first_age_ms.min(commit_age_ms.unwrap_or(u64::MAX));
    // Any rebalance may refuse a commit. It is a problem if that goes on, and none succeeds.
    let persists = failing_age_ms.saturating_sub(event.age_ms) >= SETTLE_MS;
    let change = match error {
        ResponseError::OffsetMetadataTooLarge => {
            "Commit less metadata, or raise the brokers' offset.metadata.max.bytes."
        }
        ResponseError::InvalidCommitOffsetSize | ResponseError::UnknownServerError => {
            "Commit fewer partitions at once, or raise max.message.bytes of __consumer_offsets."
        }
        ResponseError::UnknownMemberId if has_dropped_out(event, group) => IN_TIME,
        ResponseError::UnknownMemberId
        | ResponseError::IllegalGeneration
        | ResponseError::StaleMemberEpoch
            if persists =>
        {
            IN_TIME
        }
        ResponseError::GroupIdNotFound if persists => "Use a group.id that no share group has.",
        _ => return None,
    };
    Some((GroupCause::RefusedCommits, change))
}
