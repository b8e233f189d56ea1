//! The offsets of a group.

use std::collections::{BTreeMap, BTreeSet};

use highwater_cluster_client::admin::{
    Cluster, Committed, EARLIEST, KafkaError, LATEST, TopicPartition,
};
use highwater_tool_basics::connection::Style;
use highwater_tool_basics::error::warn;
use highwater_tool_basics::printable::cell;

use super::groups::Description;
use super::tables::Row;
use super::{Standing, shows_offsets};
use crate::group_admin::position::whole_topics;
use crate::group_admin::tables::{MISSING, assignment};
use crate::group_admin::{GroupOptions, Offsets};

/// The first and the end offsets of the partitions that some groups read.
#[derive(Default)]
pub(crate) struct Logs {
    /// All partitions of the topics in which the groups have offsets. Kafka's tool asks for neither these nor `starts`.
    whole_topics: BTreeSet<TopicPartition>,
    starts: Offsets,
    ends: Offsets,
}

impl Logs {
    /// Asks once for all `groups`, and not at all unless `options` show offsets.
    pub(crate) async fn of(
        options: &GroupOptions,
        cluster: &Cluster,
        groups: &[&Standing],
    ) -> Result<Self, KafkaError> {
        let mut logs = Logs::default();
        if groups.is_empty() || !shows_offsets(options) {
            return Ok(logs);
        }
        let mut all = BTreeSet::new();
        all.extend(groups.iter().flat_map(|it| it.partitions()).cloned());
        if options.style == Style::Short {
            let topics = groups.iter().flat_map(|it| it.topics());
            logs.whole_topics = whole_topics(cluster, topics).await?;
            all.extend(logs.whole_topics.iter().cloned());
        }
        // A partition without a leader has no known end, so its row has none.
        let led = &all - &cluster.without_leader(&all).await?;
        if options.style == Style::Short {
            logs.starts = known_offsets(cluster, led.clone(), EARLIEST).await?;
        }
        logs.ends = known_offsets(cluster, led, LATEST).await?;
        Ok(logs)
    }

    /// One row for each partition of a group: first the assigned partitions, then the unassigned ones. Kafka's tool
    /// shows no lag for a partition without a committed offset, and no row unless the partition is assigned.
    pub(super) fn rows(&self, standing: &Standing) -> Vec<Row> {
        let mut all = BTreeSet::from_iter(standing.partitions().cloned());
        for topic in standing.topics() {
            let range = TopicPartition::new(topic, 0)..=TopicPartition::new(topic, i32::MAX);
            all.extend(self.whole_topics.range(range).cloned());
        }
        arrange(
            &standing.group,
            &all,
            &standing.committed,
            &self.starts,
            &self.ends,
        )
    }
}

async fn known_offsets(
    cluster: &Cluster,
    partitions: BTreeSet<TopicPartition>,
    timestamp: i64,
) -> Result<Offsets, KafkaError> {
    if partitions.is_empty() {
        return Ok(Offsets::new());
    }
    let found = cluster
        .list_offsets(partitions, timestamp, 0)
        .await?
        .into_iter();
    Ok(found
        .filter_map(|(partition, offset)| Some((partition, offset.ok()?)))
        .collect())
}

/// Warns where the lag of `rows` is not simply the distance from a committed offset to the end.
pub(super) fn explain(group: &str, rows: &[Row]) {
    let group = cell(group);
    let named = |is_meant: fn(&Row) -> bool| {
        let meant = rows.iter().filter(|row| is_meant(row));
        let partitions = Vec::from_iter(meant.map(|row| row.partition.clone()));
        (!partitions.is_empty()).then(|| assignment(&partitions))
    };
    if rows.is_empty() {
        warn(&format!(
            "The group {group} has no committed offsets, so its lag is not known."
        ));
    }
    if let Some(names) = named(|row| row.offset.is_none() && row.lag() > Some(0)) {
        warn(&format!(
            "The group {group} has no committed offset in {names}, so all records there count as lag. A consumer \
             that starts with auto.offset.reset=latest skips them."
        ));
    }
    if let Some(names) = named(Row::is_out_of_range) {
        warn(&format!(
            "The offset of group {group} in {names} is outside the log, so the lag there is not the number of records \
             left to read. A consumer continues where auto.offset.reset says."
        ));
    }
    if let Some(names) = named(|row| row.lag().is_none()) {
        warn(&format!(
            "The lag in {names} is not known, because no leader gave the end offset."
        ));
    }
}

fn arrange(
    group: &Description,
    all: &BTreeSet<TopicPartition>,
    committed: &BTreeMap<TopicPartition, Committed>,
    starts: &Offsets,
    ends: &Offsets,
) -> Vec<Row> {
    let row = |partition: &TopicPartition, [consumer_id, host, client_id]: [&str; 3]| Row {
        group: group.id.clone(),
        offset: committed.get(partition).map(|found| found.offset),
        leader_epoch: committed
            .get(partition)
            .and_then(|found| found.leader_epoch),
        log_start_offset: starts.get(partition).copied(),
        log_end_offset: ends.get(partition).copied(),
        partition: partition.clone(),
        consumer_id: consumer_id.to_owned(),
        host: host.to_owned(),
        client_id: client_id.to_owned(),
    };
    let mut members: Vec<_> = group.members.iter().collect();
    members.sort_by_key(|member| std::cmp::Reverse(member.assignment.len()));
    let mut rows = Vec::new();
    let mut assigned = BTreeSet::new();
    for member in members {
        let partitions: BTreeSet<_> = member.assignment.iter().collect();
        let who = [&member.id[..], &member.host, &member.client_id];
        rows.extend(partitions.iter().map(|partition| row(partition, who)));
        assigned.extend(partitions);
    }
    let free = all.iter().filter(|partition| !assigned.contains(partition));
    rows.extend(free.map(|partition| row(partition, [MISSING; 3])));
    rows
}

#[cfg(test)]
mod tests {
    use highwater_cluster_client::admin::NodeInfo;

    use super::super::groups::Member;
    use super::*;

    #[test]
    fn members_come_first_and_the_busiest_of_them() {
        let member = |id: &str, assignment: &[(&str, i32)]| Member {
            id: id.to_owned(),
            instance_id: None,
            client_id: "c".to_owned(),
            host: "/h".to_owned(),
            assignment: assignment
                .iter()
                .map(|(topic, index)| TopicPartition::new(*topic, *index))
                .collect(),
            target_assignment: Vec::new(),
            epoch: None,
            is_upgraded: None,
        };
        let group = Description {
            id: "g".to_owned(),
            state: "Stable".to_owned(),
            assignor: "range".to_owned(),
            coordinator: NodeInfo {
                id: 1,
                host: "h".to_owned(),
                port: 1,
                rack: None,
            },
            group_epoch: None,
            assignment_epoch: None,
            members: vec![
                member("idle", &[]),
                member("one", &[("t", 2)]),
                member("two", &[("t", 1), ("t", 0)]),
            ],
        };
        let committed = |offset| Committed {
            offset,
            leader_epoch: None,
        };
        let committed = BTreeMap::from([
            (TopicPartition::new("t", 0), committed(4)),
            (TopicPartition::new("u", 0), committed(1)),
        ]);
        let ends = BTreeMap::from([(TopicPartition::new("t", 0), 10)]);
        let all = committed.keys().cloned().collect();
        let rows = arrange(&group, &all, &committed, &Offsets::new(), &ends);
        let found: Vec<_> = rows
            .iter()
            .map(|row| {
                (
                    row.consumer_id.as_str(),
                    row.partition.to_string(),
                    row.lag(),
                )
            })
            .collect();
        assert_eq!(
            found,
            [
                ("two", "t-0".to_owned(), Some(6)),
                ("two", "t-1".to_owned(), None),
                ("one", "t-2".to_owned(), None),
                ("-", "u-0".to_owned(), None),
            ]
        );
    }
}
