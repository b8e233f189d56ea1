//! `topics --describe`: fetches topics and their partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;

use anyhow::{Result, anyhow, ensure};
use highwater_cluster::topic_name::is_internal;
use highwater_cluster_client::admin::{
    Cluster, KafkaError, ResourceType, TopicDescription, TopicPartition,
};
use highwater_cluster_client::outage;
use highwater_storage::types::TopicId;
use highwater_tool_basics::connection::Style;
use highwater_tool_basics::error::warn;
use uuid::Uuid;

use super::arguments::TopicsArguments;
use super::print::{Filter, TopicView, settings};
use super::reassignments::{Reassignment, list_reassignments};
use super::selection::existing;
use crate::java_order::hash_map_order;

/// The default of `--partition-size-limit-per-response`.
const PARTITIONS_PER_RESPONSE: i32 = 2000;

pub(super) async fn describe(
    arguments: &TopicsArguments,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let topics = find(arguments, cluster, out).await?;
    if topics.is_empty() {
        return Ok(());
    }
    let names: Vec<_> = topics.iter().map(|topic| topic.name.as_str()).collect();
    let configs = cluster
        .describe_configs(ResourceType::Topic, &names, false)
        .await?;
    let nodes = cluster.nodes().await?;
    let live_brokers: BTreeSet<_> = nodes.iter().map(|node| node.id).collect();
    let partitions: Vec<_> = topics
        .iter()
        .flat_map(|topic| {
            let partitions = topic.partitions.iter();
            partitions.map(|partition| TopicPartition::new(&topic.name, partition.partition))
        })
        .collect();
    let reassignments = match reassignments(cluster, &partitions, arguments.style).await {
        Ok(reassignments) => reassignments,
        Err(error) if error.is_unsupported() => Default::default(),
        Err(error) => return Err(error.into()),
    };
    let filter = Filter::of(arguments);
    for (topic, configs) in topics.iter().zip(configs) {
        let view = TopicView {
            topic,
            configs: settings(configs),
            reassignments: &reassignments,
            live_brokers: &live_brokers,
        };
        view.print(filter, out)?;
    }
    Ok(())
}

/// This is the only part of a description that needs the controller. Kafka's tool fails without it.
async fn reassignments(
    cluster: &Cluster,
    partitions: &[TopicPartition],
    style: Style,
) -> Result<BTreeMap<TopicPartition, Reassignment>, KafkaError> {
    let mut listing = Box::pin(list_reassignments(cluster, Some(partitions)));
    tokio::select! {
        biased;
        listed = &mut listing => return listed,
        () = outage::until_no_controller() => {}
    }
    match style {
        Style::Short => {
            warn("Showing what the broker last knew, without reassignments.");
            Ok(BTreeMap::new())
        }
        Style::Kafka => {
            warn("`highwater topics describe` shows what the broker last knew, without waiting.");
            listing.await
        }
    }
}

/// The topics in the order in which Kafka's tool prints them.
async fn find(
    arguments: &TopicsArguments,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<Vec<TopicDescription>> {
    let id = arguments.topic_id.as_deref().map(parse_id).transpose()?;
    if let Some(id) = id.filter(|id| !id.is_nil()) {
        if arguments.if_exists && arguments.topic.is_some() {
            writeln!(
                out,
                "Only topic id will be used when both --topic and --topic-id are specified and topicId is not \
                 Uuid.ZERO_UUID"
            )?;
        }
        return with_id(arguments, cluster, id).await;
    }
    let topics = existing(arguments, cluster).await?;
    let names: Vec<_> = topics.iter().map(|topic| topic.name.as_str()).collect();
    if names.is_empty() {
        return Ok(Vec::new());
    }
    let limit = arguments
        .partition_size_limit_per_response
        .unwrap_or(PARTITIONS_PER_RESPONSE);
    let mut topics = cluster.describe_topics(&names, limit).await?;
    let count = topics.len();
    hash_map_order(&mut topics, count, |topic| &topic.name);
    Ok(topics)
}

/// Finds the topic by id, ignoring `--topic`. Skips internal topics with `--exclude-internal`.
async fn with_id(
    arguments: &TopicsArguments,
    cluster: &Cluster,
    id: Uuid,
) -> Result<Vec<TopicDescription>> {
    let topics = cluster.list_topics().await?;
    let is_there = topics
        .iter()
        .any(|topic| topic.id == id && !(arguments.exclude_internal && is_internal(&topic.name)));
    if is_there {
        let topic = cluster.describe_topic_id(id).await?;
        return Ok(vec![topic]);
    }
    ensure!(
        arguments.if_exists,
        "TopicId '{}' does not exist as expected",
        TopicId(id)
    );
    Ok(Vec::new())
}

fn parse_id(text: &str) -> Result<Uuid> {
    let id: TopicId = text.parse().map_err(|_| {
        anyhow!("{text} is not a valid topic id: expected 22 characters in URL-safe base64")
    })?;
    Ok(id.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_id_is_16_bytes_in_base64() {
        assert!(parse_id("AAAAAAAAAAAAAAAAAAAAAA").expect("an id").is_nil());
        assert_eq!(
            parse_id("AAAAAAAAAAAAAAAAAAAAAQ").expect("an id").as_u128(),
            1
        );
        assert!(parse_id("AAAA").is_err());
        assert!(parse_id("?").is_err());
    }
}
