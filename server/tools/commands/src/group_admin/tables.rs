//! The cells and tables that several of these tools print.

use std::collections::BTreeMap;

use highwater_cluster_client::admin::{NodeInfo, TopicPartition, by_topic};
use kafka_protocol::messages::list_groups_response::ListedGroup;

use super::Offsets;
use crate::lists::joined;
use crate::table::{Table, widest};

/// The placeholder for a missing value.
pub(crate) const MISSING: &str = "-";

pub(crate) fn or_missing<T: ToString>(value: Option<T>) -> String {
    value.map_or_else(|| MISSING.to_owned(), |value| value.to_string())
}

pub(crate) fn coordinator(NodeInfo { id, host, port, .. }: &NodeInfo) -> String {
    format!("{host}:{port}  ({id})")
}

/// Formats partitions as `topic:0,1;other:0`.
pub(crate) fn assignment(partitions: &[TopicPartition]) -> String {
    if partitions.is_empty() {
        return MISSING.to_owned();
    }
    let mut texts: Vec<_> = by_topic(partitions)
        .into_iter()
        .map(|(topic, mut indexes)| {
            indexes.sort();
            format!("{topic}:{}", joined(&indexes))
        })
        .collect();
    texts.sort();
    texts.join(";")
}

/// Share groups or Streams groups with their states.
pub(crate) fn listing(groups: &[ListedGroup]) -> String {
    let mut table = Table::new(groups);
    table.fitted("GROUP", 15, |group| group.group_id.as_str());
    table.fixed("STATE", 0, |group| group.group_state.as_str());
    table.text("", "\n")
}

/// How one of Kafka's tools pads the new offsets.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Padding {
    Fitted,
    /// To fixed widths, as the tool for Streams groups does.
    Fixed,
}

/// New offsets, as `--reset-offsets` prints them.
pub(crate) fn new_offsets(plans: &BTreeMap<String, Offsets>, padding: Padding) -> String {
    if plans.is_empty() {
        return "\n".to_owned();
    }
    let mut rows = Vec::new();
    for (group, offsets) in plans {
        rows.extend(offsets.iter().map(|(partition, to)| (group, partition, to)));
    }
    let topics = rows.iter().map(|(_, partition, _)| &partition.topic);
    let [group, topic, offset] = match padding {
        Padding::Fitted => [widest(15, plans.keys()), widest(15, topics), 0],
        Padding::Fixed => [30, 30, 15],
    };
    let mut table = Table::new(&rows);
    table.fixed("GROUP", group, |(group, ..)| group);
    table.fixed("TOPIC", topic, |(_, partition, _)| &partition.topic);
    table.fixed("PARTITION", 10, |(_, partition, _)| partition.partition);
    table.fixed("NEW-OFFSET", offset, |(.., offset)| offset);
    table.text("\n", "") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn assignments_are_sorted() {
        let partitions = [("b", 1), ("a", 2), ("b", 0)].map(|(t, p)| TopicPartition::new(t, p));
        assert_eq!(assignment(&partitions), "a:2;b:0,1");
        assert_eq!(assignment(&[]), "-");
    }
}
