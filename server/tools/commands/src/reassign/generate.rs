//! `--generate`: proposes a replica assignment.

use std::collections::BTreeMap;
use std::io::Write;

use anyhow::{Result, bail, ensure};
use highwater_cluster::spread_topics;
use highwater_cluster_client::admin::{
    Cluster, KafkaError, NodeInfo, TopicDescription, TopicPartition,
};
use highwater_storage::types::BrokerId;

use super::arguments::ReassignPartitionsArguments;

use super::log_dirs;
use super::plan::{Assignment, format};
use crate::json;
use crate::lists::{duplicates, java_int};

const PARTITIONS_PER_RESPONSE: i32 = 2000;

/// Prints the present assignment and a proposal.
pub(super) async fn generate(
    arguments: &ReassignPartitionsArguments,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let brokers = parse_brokers(arguments.broker_list.as_deref().unwrap_or_default())?;
    let topics = match &arguments.topics_to_move_json_file {
        Some(file) => parse_topics(&json::read_file(file)?)?,
        None => Vec::new(),
    };
    let topics = describe(cluster, &topics).await?;
    let mut nodes = cluster.nodes().await?;
    nodes.retain(|node| brokers.contains(&node.id));
    let is_rack_aware = !arguments.disable_rack_aware;
    let (_, seed) = uuid::Uuid::new_v4().as_u64_pair();
    let proposal = propose(&topics, &nodes, is_rack_aware, seed)?;
    let current = assignment(&topics);
    let directories = log_dirs::current(cluster, &current).await?;
    writeln!(
        out,
        "Current partition replica assignment\n{}\n",
        format(&current, &directories)?
    )?;
    writeln!(
        out,
        "Proposed partition reassignment configuration\n{}",
        format(&proposal, &BTreeMap::new())?
    )?;
    Ok(())
}

/// Describes the topics.
///
/// # Errors
/// When no node answers, or a topic does not exist. The message names that topic.
pub(super) async fn describe(
    cluster: &Cluster,
    topics: &[impl AsRef<str>],
) -> Result<Vec<TopicDescription>, KafkaError> {
    let mut described = Vec::new();
    for topic in topics.iter().map(AsRef::as_ref) {
        let mut found = cluster
            .describe_topics(&[topic], PARTITIONS_PER_RESPONSE)
            .await;
        if let Err(error) = &mut found
            && error.class == "UnknownTopicOrPartitionException"
        {
            error.message = format!("Topic {topic} not found.");
        }
        described.extend(found?);
    }
    Ok(described)
}

/// The replicas of the topics' partitions.
pub(super) fn assignment(topics: &[TopicDescription]) -> Assignment {
    let partitions = topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|partition| {
            let key = TopicPartition::new(&topic.name, partition.partition);
            (key, partition.replicas.clone())
        })
    });
    partitions.collect()
}

fn parse_brokers(list: &str) -> Result<Vec<i32>> {
    let ids: Vec<_> = list.split(',').map(java_int).collect::<Result<_, _>>()?;
    let repeated = Vec::from_iter(duplicates(&ids));
    ensure!(
        repeated.is_empty(),
        "Broker list contains duplicate entries: {repeated:?}"
    );
    Ok(ids)
}

fn parse_topics(text: &str) -> Result<Vec<String>> {
    let document = json::parse(text)?;
    if document.get("topics").is_none() {
        return Ok(Vec::new());
    }
    let topics = json::array(&document, "topics")?.iter();
    let topics = topics.map(|entry| json::text(entry, "topic").map(str::to_owned));
    let topics: Vec<_> = topics.collect::<Result<_, _>>()?;
    let repeated = Vec::from_iter(duplicates(topics.iter().cloned()));
    ensure!(
        repeated.is_empty(),
        "List of topics to reassign contains duplicate entries: [{}]",
        repeated.join(", ")
    );
    Ok(topics)
}

fn propose(
    topics: &[TopicDescription],
    nodes: &[NodeInfo],
    is_rack_aware: bool,
    seed: u64,
) -> Result<Assignment> {
    let without_rack = nodes.iter().filter(|node| node.rack.is_none()).count();
    if is_rack_aware && without_rack != 0 && without_rack != nodes.len() {
        bail!(
            "Not all brokers have rack information. Add --disable-rack-aware in command line to make replica \
             assignment without rack information."
        );
    }
    let brokers: Vec<_> = nodes
        .iter()
        .map(|node| {
            let rack = node.rack.as_deref().filter(|_| is_rack_aware);
            (rack, BrokerId(node.id))
        })
        .collect();
    let mut shapes = Vec::new();
    for topic in topics {
        let replicas = topic.partitions.first().map_or(0, |p| p.replicas.len());
        ensure!(
            replicas <= brokers.len(),
            "The target replication factor of {replicas} cannot be reached because only {} broker(s) are \
                 registered or some brokers have all their log directories cordoned.",
            brokers.len()
        );
        shapes.push((topic.partitions.len(), replicas));
    }
    let partitions = topics.iter().flat_map(|topic| {
        let partitions = topic.partitions.iter();
        partitions.map(|it| TopicPartition::new(&topic.name, it.partition))
    });
    let placed = spread_topics(&brokers, &shapes, seed).into_iter();
    let placed = placed.map(|replicas| replicas.into_iter().map(|id| id.0).collect());
    Ok(partitions.zip(placed).collect())
}

#[cfg(test)]
mod tests {
    use highwater_cluster_client::admin::PartitionInfo;
    use uuid::Uuid;

    use super::*;

    fn node(id: i32, rack: Option<&str>) -> NodeInfo {
        NodeInfo {
            id,
            host: "h".to_owned(),
            port: 1,
            rack: rack.map(str::to_owned),
        }
    }

    fn topic(partitions: i32, replicas: i32) -> TopicDescription {
        let partitions = (0..partitions).map(|partition| PartitionInfo {
            partition,
            leader: Some(1),
            replicas: (1..=replicas).collect(),
            isr: Vec::new(),
            elr: None,
            last_known_elr: None,
        });
        TopicDescription {
            name: "t".to_owned(),
            id: Uuid::nil(),
            partitions: partitions.collect(),
        }
    }

    #[test]
    fn replicas_are_spread_over_brokers_and_racks() {
        let nodes = [
            node(1, Some("a")),
            node(2, Some("b")),
            node(3, Some("a")),
            node(4, Some("b")),
        ];
        let proposal = propose(&[topic(8, 2)], &nodes, true, 7).expect("enough brokers");
        assert_eq!(proposal.len(), 8);
        for replicas in proposal.values() {
            let in_a = replicas.iter().filter(|id| *id % 2 == 1).count();
            assert_eq!((replicas.len(), in_a), (2, 1), "{replicas:?}");
        }
        for id in 1..=4 {
            let count = proposal
                .values()
                .filter(|replicas| replicas.contains(&id))
                .count();
            assert_eq!(count, 4, "replicas on {id}");
        }
    }

    #[test]
    fn topics_of_one_partition_go_to_different_brokers() {
        let topics = Vec::from_iter((0..6).map(|index| TopicDescription {
            name: format!("t{index}"),
            ..topic(1, 1)
        }));
        let nodes = [1, 2, 3].map(|id| node(id, None));
        let proposal = propose(&topics, &nodes, true, 7).expect("enough brokers");
        let mut brokers = Vec::from_iter(proposal.into_values().flatten());
        brokers.sort_unstable();
        assert_eq!(brokers, [1, 1, 2, 2, 3, 3]);
    }

    #[test]
    fn too_few_brokers_and_missing_racks_are_refused() {
        let error = propose(&[topic(1, 2)], &[node(1, None)], true, 0).expect_err("one broker");
        assert!(
            error
                .to_string()
                .starts_with("The target replication factor of 2 cannot")
        );
        let nodes = [node(1, None), node(2, Some("a"))];
        assert!(propose(&[topic(1, 2)], &nodes, true, 0).is_err());
        assert!(propose(&[topic(1, 2)], &nodes, false, 0).is_ok());
    }

    #[test]
    fn lists_have_everything_once() {
        assert_eq!(parse_brokers("1,2").expect("ids"), [1, 2]);
        let error = parse_brokers("1,1").expect_err("twice").to_string();
        assert_eq!(error, "Broker list contains duplicate entries: [1]");
        assert!(parse_brokers("").is_err());
        let topics = parse_topics(r#"{"topics":[{"topic":"a"}],"version":1}"#);
        assert_eq!(topics.expect("topics"), ["a"]);
        assert!(parse_topics(r#"{"topics":[{"topic":"a"},{"topic":"a"}]}"#).is_err());
    }
}
