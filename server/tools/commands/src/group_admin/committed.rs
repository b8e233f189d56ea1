//! The offsets that consumer groups and Streams groups have committed: how they are set and deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;

use anyhow::Result;
use highwater_cluster_client::admin::{Cluster, Committer, KafkaError, TopicPartition, by_topic};
use highwater_tool_basics::printable::cell;
use highwater_wire::strings::{group_id, topic_name};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::offset_delete_request::{
    OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use kafka_protocol::messages::{OffsetDeleteRequest, OffsetDeleteResponse};

use super::reset::parse_partitions;
use super::tables::or_missing;
use super::{GROUP_ERRORS, Offsets, note_refused_deletion, print_error, print_remark};
use crate::table::Table;

/// The errors of an offset deletion that concern a single partition.
const PARTITION_ERRORS: [ResponseError; 3] = [
    ResponseError::GroupSubscribedToTopic,
    ResponseError::TopicAuthorizationFailed,
    ResponseError::UnknownTopicOrPartition,
];

/// Whether the offsets of a group in this state can be reset. If not, prints an error.
pub(crate) fn is_inactive(group: &str, state: &str, out: &mut dyn Write) -> Result<bool> {
    if matches!(state, "Empty" | "Dead") {
        return Ok(true);
    }
    let text = format!(
        "Assignments can only be reset if the group '{}' is inactive, but the current state is {state}.",
        cell(group)
    );
    print_error(out, &text).map(|()| false)
}

/// Commits offsets for a group without members.
pub(crate) async fn set(
    cluster: &Cluster,
    group: &str,
    offsets: &Offsets,
) -> Result<(), KafkaError> {
    // Without offsets there is nothing to send.
    if offsets.is_empty() {
        return Ok(());
    }
    let committer = Committer {
        group: group.to_owned(),
        member_id: String::new(),
        generation: -1,
    };
    cluster.commit(&committer, offsets).await
}

/// Deletes the offsets of `partitions`, and of `topics` as the command line names them.
pub(crate) async fn delete(
    cluster: &Cluster,
    group: &str,
    topics: &[String],
    mut partitions: BTreeSet<TopicPartition>,
    out: &mut dyn Write,
) -> Result<()> {
    let mut results: BTreeMap<(String, i32), Option<KafkaError>> = BTreeMap::new();
    for topic in topics {
        if topic.contains(':') {
            partitions.extend(parse_partitions(topic)?);
            continue;
        }
        match cluster.partitions_of(&[topic]).await {
            Ok(found) => partitions.extend(found),
            Err(error) => {
                results.insert((topic.clone(), -1), Some(error));
            }
        }
    }
    let (top, of_partitions) = request(cluster, group, &partitions).await?;
    for partition in partitions {
        let error = of_partitions
            .get(&partition)
            .cloned()
            .or_else(|| top.clone());
        results.insert((partition.topic, partition.partition), error);
    }
    results
        .values()
        .flatten()
        .chain(&top)
        .for_each(note_refused_deletion);
    let first = of_partitions.into_values().next();
    match top.or(first) {
        None => writeln!(
            out,
            "Request succeeded for deleting offsets from group {group}."
        )?,
        Some(error) if error.is_any(&GROUP_ERRORS) => print_remark(out, &error.message)?,
        Some(error) if error.is_any(&PARTITION_ERRORS) => print_error(
            out,
            "Encountered some partition-level error, see the follow-up details.",
        )?,
        Some(error) => print_error(out, &format!("Encountered some unknown error: {error}"))?,
    }
    write!(out, "{}", deletions(&results))?;
    Ok(())
}

type Refusals = BTreeMap<TopicPartition, KafkaError>;

/// Sends OffsetDelete, and returns the top-level error and the errors of single partitions.
async fn request(
    cluster: &Cluster,
    group: &str,
    partitions: &BTreeSet<TopicPartition>,
) -> Result<(Option<KafkaError>, Refusals), KafkaError> {
    let topics = by_topic(partitions).into_iter().map(|(topic, indexes)| {
        let partition = |index| OffsetDeleteRequestPartition::default().with_partition_index(index);
        OffsetDeleteRequestTopic::default()
            .with_name(topic_name(topic))
            .with_partitions(indexes.into_iter().map(partition).collect())
    });
    let request = OffsetDeleteRequest::default()
        .with_group_id(group_id(group))
        .with_topics(topics.collect());
    let code = |response: &OffsetDeleteResponse| response.error_code;
    let response = cluster
        .call_coordinator("deleteConsumerGroupOffsets", group, &request, code)
        .await?;
    let mut refusals = Refusals::new();
    for topic in &response.topics {
        for refused in topic.partitions.iter().filter(|it| it.error_code != 0) {
            let partition = TopicPartition::new(topic.name.as_str(), refused.partition_index);
            refusals.insert(partition, KafkaError::new(refused.error_code, None));
        }
    }
    Ok((KafkaError::check(response.error_code, None).err(), refusals))
}

fn deletions(results: &BTreeMap<(String, i32), Option<KafkaError>>) -> String {
    let rows = Vec::from_iter(results);
    let mut table = Table::new(&rows);
    table.fitted("TOPIC", 15, |((topic, _), _)| topic);
    table.fixed("PARTITION", 10, |((_, index), _)| {
        or_missing((*index >= 0).then_some(index))
    });
    table.fixed("STATUS", 15, |(_, error)| match error {
        Some(error) => format!("Error: {}", error.in_full()),
        None => "Successful".to_owned(),
    });
    table.text("\n", "") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deletions_are_a_table() {
        let results = BTreeMap::from([
            (("t".to_owned(), 0), None),
            (("u".to_owned(), -1), Some(KafkaError::new(3, None))),
        ]);
        let text = deletions(&results);
        assert!(
            text.contains("\nt               0          Successful     \n"),
            "{text}"
        );
        assert!(
            text.contains("\nu               -          Error: org.apache.kafka"),
            "{text}"
        );
    }
}
