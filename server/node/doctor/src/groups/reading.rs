//! Consumers that fetch an offset that the log does not have.

use highwater_diagnosis::About;
use highwater_diagnosis::groups::{Fetched, GroupReport, Reader, Reading, Rebalance};
use highwater_diagnosis::text::quoted;

use super::GroupCause;
use crate::cluster::{Cluster, commit, follows, may_be_same};
use crate::times::KEPT_MS;
use crate::{Finding, Severity};

/// The groups of which a member, or an earlier one, has the client id and the topic of `reader`.
pub(super) fn groups_of<'a>(cluster: &Cluster<'a>, reader: &Reader) -> Vec<&'a GroupReport> {
    let is_reader = |client| may_be_same(client, reader.client.as_ref());
    let groups = cluster.groups().filter(|group| {
        let is_member = group.topics.contains(&reader.topic)
            && (group.clients.len() < group.members
                || group.clients.iter().map(Some).any(is_reader));
        let was_member = |past: &'a Rebalance| {
            past.age_ms <= reader.first_age_ms
                && is_reader(past.client.as_ref())
                && past.held.iter().any(|held| held.topic == reader.topic)
        };
        is_member || group.rebalances.iter().any(was_member)
    });
    groups.collect()
}

/// Whether another connection with the client id of `reader` reads `partition`, and has not met the same. A group's
/// member may then be either of them.
pub(super) fn has_rival(cluster: &Cluster<'_>, reader: &Reader, partition: i32) -> bool {
    let has_met_the_same = |connection| {
        cluster.readers().any(|it| {
            (it.connection, &it.topic) == (connection, &reader.topic)
                && std::mem::discriminant(&it.reading) == std::mem::discriminant(&reader.reading)
        })
    };
    cluster.topic(&reader.topic).open_cursors().any(|it| {
        it.partition == partition
            && it.start.age_ms >= reader.closed_age_ms.unwrap_or(0)
            && may_be_same(it.client.as_ref(), reader.client.as_ref())
            && !has_met_the_same(it.connection)
    })
}

/// The group that has committed `offset`, or else the one whose member `reader` must be, or has just joined.
fn group_at<'a>(
    cluster: &Cluster<'a>,
    reader: &Reader,
    partition: i32,
    offset: i64,
) -> Option<&'a GroupReport> {
    let groups = groups_of(cluster, reader);
    let has_committed = |group: &&&GroupReport| {
        commit(group, &reader.topic, partition).is_some_and(|it| it.offset == offset)
    };
    let has_joined = |group: &&&GroupReport| {
        let mut joins = group.rebalances.iter().filter(|it| it.cause.is_arrival());
        joins.any(|join| follows(join.age_ms, reader.first_age_ms))
    };
    let by_elimination = || match groups[..] {
        _ if has_rival(cluster, reader, partition) => None,
        [only] => Some(only),
        _ => groups.iter().find(has_joined).copied(),
    };
    groups
        .iter()
        .find(has_committed)
        .copied()
        .or_else(by_elimination)
}

pub(super) fn out_of_range(cluster: &Cluster<'_>) -> impl Iterator<Item = Finding> {
    cluster.readers().filter_map(move |reader| {
        let Reading::OutOfRange { partition, offset, log_start, log_end } = reader.reading else {
            return None;
        };
        let still_waits = reader.closed_age_ms.is_none() && reader.fetched != Fetched::Records;
        let severity = Severity::Problem.until(if still_waits { 0 } else { reader.age_ms });
        if reader.age_ms >= KEPT_MS {
            return None;
        }
        let (why, change) = if offset < log_start {
            (
                "The records were deleted before it read them, or it sought an offset that had been deleted",
                "Raise the topic's retention.ms or retention.bytes, or consume sooner",
            )
        } else {
            (
                "The offset is probably from another topic of this name, or from a wrong seek or commit",
                "Correct the offset, for a group with `highwater groups reset`",
            )
        };
        let group = group_at(cluster, reader, partition, offset).map(|group| About::group(&group.id));
        Some(GroupCause::OffsetOutOfRange.finding(
            group.unwrap_or_default().and_topic(&reader.topic),
            reader.client.as_ref(),
            reader.age_ms,
            format!(
                "It fetched offset {offset} of topic {}, partition {partition}, which is out of range: the log \
                 starts at {log_start} and ends at {log_end}. {why}.",
                quoted(&reader.topic)
            ),
            format!(
                "{change}. With auto.offset.reset=earliest the consumer goes on at the start, and with latest it \
                 skips all records."
            ),
        ).with(severity))
    })
}
