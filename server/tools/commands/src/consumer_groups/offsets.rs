//! The offsets of a group.

use std::collections::{BTreeMap, BTreeSet};

use highwater_cluster_client::admin::{Cluster, Committed, KafkaError, LATEST, TopicPartition};

use super::groups::Description;
use super::tables::Row;
use crate::group_admin::tables::MISSING;

/// One row for each partition of a group: first the assigned partitions, then the unassigned ones.
pub(super) async fn rows(cluster: &Cluster, group: &Description) -> Result<Vec<Row>, KafkaError> {
    let committed = cluster.committed(&group.id).await?;
    let assigned = group.members.iter().flat_map(|member| &member.assignment);
    let all: BTreeSet<_> = committed.keys().chain(assigned).cloned().collect();
    // A partition without a leader has no known end, so its row has none.
    let without_leader = cluster.without_leader(&all).await?;
    let led = all.difference(&without_leader).cloned();
    let ends = cluster.list_offsets(led, LATEST, 0).await?;
    let ends = ends
        .into_iter()
        .filter_map(|(partition, end)| Some((partition, end.ok()?)))
        .collect();
    Ok(arrange(group, &committed, &ends))
}

fn arrange(
    group: &Description,
    committed: &BTreeMap<TopicPartition, Committed>,
    ends: &BTreeMap<TopicPartition, i64>,
) -> Vec<Row> {
    let row = |partition: &TopicPartition, [consumer_id, host, client_id]: [&str; 3]| Row {
        group: group.id.clone(),
        offset: committed.get(partition).map(|found| found.offset),
        leader_epoch: committed
            .get(partition)
            .and_then(|found| found.leader_epoch),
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
    let free = committed
        .keys()
        .filter(|partition| !assigned.contains(partition));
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
        let rows = arrange(&group, &committed, &ends);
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
