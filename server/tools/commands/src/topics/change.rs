//! Adds partitions to topics, and deletes topics.

use anyhow::Result;
use highwater_cluster_client::admin::{
    Cluster, KafkaError, REQUEST_TIMEOUT_MS, TopicListing, requests,
};

use super::arguments::TopicsArguments;
use super::create::parse_assignment;
use super::selection::existing;

/// Adds partitions to the topics.
pub(super) async fn alter(arguments: &TopicsArguments, cluster: &Cluster) -> Result<()> {
    let assignment = arguments.replica_assignment.as_deref().unwrap_or_default();
    let assignment = parse_assignment(assignment)?;
    let topics = existing(arguments, cluster).await?;
    if topics.is_empty() {
        return Ok(());
    }
    let count = arguments.partitions.unwrap_or_default();
    let topics = topics
        .iter()
        .map(|topic| (topic.name.as_str(), new_replicas(topic, &assignment)));
    let request = requests::create_partitions(&Vec::from_iter(topics), count, REQUEST_TIMEOUT_MS);
    let response = cluster
        .call_controller("createPartitions", &request)
        .await?;
    for result in &response.results {
        KafkaError::check(result.error_code, result.error_message.as_deref())?;
    }
    Ok(())
}

/// The replicas of the partitions to add to `topic`, taken from an assignment of all its partitions. `None` without an
/// assignment.
fn new_replicas<'a>(topic: &TopicListing, assignment: &'a [Vec<i32>]) -> Option<&'a [Vec<i32>]> {
    let new = assignment.get(topic.partitions.len()..).unwrap_or_default();
    (!assignment.is_empty()).then_some(new)
}

pub(super) async fn delete(arguments: &TopicsArguments, cluster: &Cluster) -> Result<()> {
    let topics = existing(arguments, cluster).await?;
    if topics.is_empty() {
        return Ok(());
    }
    let refusals = delete_named(cluster, topics.iter().map(|topic| topic.name.as_str())).await?;
    refusals
        .into_iter()
        .try_for_each(|(_, error)| Err(error.into()))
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
