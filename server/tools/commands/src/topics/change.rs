//! Adds partitions to topics, and deletes topics.

use std::collections::BTreeMap;
use std::io::Write;

use anyhow::Result;
use highwater_cluster_client::admin::{
    Cluster, KafkaError, REQUEST_TIMEOUT_MS, TopicListing, requests,
};
use highwater_tool_basics::connection::Style;

use super::arguments::TopicsArguments;
use super::create::parse_assignment;
use super::selection::to_change;
use crate::short_forms::Changes;

/// Adds partitions to the topics.
pub(super) async fn alter(
    arguments: &TopicsArguments,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let assignment = arguments.replica_assignment.as_deref().unwrap_or_default();
    let assignment = parse_assignment(assignment)?;
    let topics = to_change(arguments, cluster).await?;
    if topics.is_empty() {
        return Ok(());
    }
    let count = arguments.partitions.unwrap_or_default();
    let grown = topics
        .iter()
        .map(|topic| (topic.name.as_str(), new_replicas(topic, &assignment)));
    let request = requests::create_partitions(&Vec::from_iter(grown), count, REQUEST_TIMEOUT_MS);
    let response = cluster
        .call_controller("createPartitions", &request)
        .await?;
    let refusals = response.results.iter().filter_map(|result| {
        let error = KafkaError::check(result.error_code, result.error_message.as_deref()).err()?;
        Some((result.name.to_string(), error))
    });
    let change = |topic: &TopicListing| {
        let (name, before) = (&topic.name, topic.partitions.len());
        format!("Topic {name} now has {count} partitions instead of {before}.")
    };
    report(arguments.style, &topics, refusals.collect(), change, out)
}

/// The replicas of the partitions to add to `topic`, taken from an assignment of all its partitions. `None` without an
/// assignment.
fn new_replicas<'a>(topic: &TopicListing, assignment: &'a [Vec<i32>]) -> Option<&'a [Vec<i32>]> {
    let new = assignment.get(topic.partitions.len()..).unwrap_or_default();
    (!assignment.is_empty()).then_some(new)
}

pub(super) async fn delete(
    arguments: &TopicsArguments,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let topics = to_change(arguments, cluster).await?;
    if topics.is_empty() {
        return Ok(());
    }
    let refusals = delete_named(cluster, topics.iter().map(|topic| topic.name.as_str())).await?;
    let change = |topic: &TopicListing| format!("Deleted topic {}.", topic.name);
    report(arguments.style, &topics, refusals, change, out)
}

/// Says what happened to each topic. Kafka's tool reports only the first refusal.
fn report(
    style: Style,
    topics: &[TopicListing],
    refusals: Vec<(String, KafkaError)>,
    change: impl Fn(&TopicListing) -> String,
    out: &mut dyn Write,
) -> Result<()> {
    if style == Style::Kafka {
        return refusals
            .into_iter()
            .try_for_each(|(_, error)| Err(error.into()));
    }
    let refusals = BTreeMap::from_iter(refusals);
    let mut changes = Changes::default();
    for topic in topics {
        match refusals.get(&topic.name) {
            Some(error) => changes.refused(format!("{} (topic {})", error.message, topic.name)),
            None => changes.made(change(topic)),
        }
    }
    changes.report(out)
}

/// Deletes the topics with these names, and returns the errors of single topics.
pub(crate) async fn delete_named(
    cluster: &Cluster,
    names: impl Iterator<Item = &str>,
) -> Result<Vec<(String, KafkaError)>, KafkaError> {
    let request = requests::delete_topics(&Vec::from_iter(names), REQUEST_TIMEOUT_MS);
    let response = cluster.call_controller("deleteTopics", &request).await?;
    let refusals = response.responses.into_iter().filter_map(|result| {
        let error = KafkaError::check(result.error_code, result.error_message.as_deref()).err()?;
        Some((result.name.unwrap_or_default().to_string(), error))
    });
    Ok(refusals.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_assignment_of_partitions_that_are_there_is_left_out() {
        let topic = TopicListing {
            name: "t".to_owned(),
            id: uuid::Uuid::nil(),
            partitions: vec![0],
        };
        let assignment = [vec![1], vec![2]];
        assert_eq!(new_replicas(&topic, &assignment), Some(&assignment[1..]));
        assert_eq!(new_replicas(&topic, &[]), None, "the broker's choice");
    }
}
