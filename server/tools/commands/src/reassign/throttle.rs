//! Throttles of replication while replicas move.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;

use anyhow::Result;
use highwater_cluster_client::admin::{Cluster, ConfigChanges, ResourceType, TopicPartition};

use super::plan::Assignment;
use crate::java_order::{DEFAULT_CAPACITY, hash_map_order};
use crate::lists::joined;
use crate::topics::Reassignment;

pub(crate) const LEADER_RATE: &str = "leader.replication.throttled.rate";
pub(crate) const FOLLOWER_RATE: &str = "follower.replication.throttled.rate";
const DIRECTORY_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";
pub(crate) const LEADER_REPLICAS: &str = "leader.replication.throttled.replicas";
pub(crate) const FOLLOWER_REPLICAS: &str = "follower.replication.throttled.replicas";

/// The source and destination brokers of a partition's move.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Move {
    sources: BTreeSet<i32>,
    destinations: BTreeSet<i32>,
}

/// The moves that are under way, and those that the proposal begins.
fn moves(
    under_way: &BTreeMap<TopicPartition, Reassignment>,
    proposed: &Assignment,
    current: &Assignment,
) -> BTreeMap<TopicPartition, Move> {
    let set = |ids: &[i32]| BTreeSet::from_iter(ids.iter().copied());
    let mut moves: BTreeMap<TopicPartition, Move> = BTreeMap::new();
    for (partition, reassignment) in under_way {
        let begun = moves.entry(partition.clone()).or_default();
        begun.destinations.extend(&reassignment.adding);
        begun.sources = &set(&reassignment.replicas) - &begun.destinations;
    }
    for (partition, replicas) in proposed {
        let begun = moves.entry(partition.clone()).or_insert_with(|| Move {
            sources: set(current.get(partition).map_or(&[], Vec::as_slice)),
            ..Move::default()
        });
        begun.destinations = &set(replicas) - &begun.sources;
    }
    moves
}

/// The `partition:broker` pairs of each topic, sorted as strings.
fn throttled(
    moves: &BTreeMap<TopicPartition, Move>,
    brokers: impl Fn(&Move) -> &BTreeSet<i32>,
) -> BTreeMap<&str, BTreeSet<String>> {
    let mut topics: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for (partition, begun) in moves {
        let pairs = topics.entry(&partition.topic).or_default();
        let ids = brokers(begun).iter();
        pairs.extend(ids.map(|id| format!("{}:{id}", partition.partition)));
    }
    topics
}

/// Throttles the replication of what moves between brokers.
pub(super) async fn between_brokers(
    cluster: &Cluster,
    under_way: &BTreeMap<TopicPartition, Reassignment>,
    proposed: &Assignment,
    current: &Assignment,
    rate: i64,
    out: &mut dyn Write,
) -> Result<()> {
    let moves = moves(under_way, proposed, current);
    let followers = throttled(&moves, |begun| &begun.destinations);
    let leaders = throttled(&moves, |begun| &begun.sources);
    let resources = leaders.into_iter().map(|(topic, leaders)| {
        let followers = followers.get(topic).map(joined).unwrap_or_default();
        let configs = vec![
            (LEADER_REPLICAS.to_owned(), Some(joined(&leaders))),
            (FOLLOWER_REPLICAS.to_owned(), Some(followers)),
        ];
        (topic.to_owned(), configs)
    });
    let resources: Vec<_> = resources.collect();
    cluster
        .alter_configs(ResourceType::Topic, &resources)
        .await?;
    let brokers: BTreeSet<_> = moves
        .values()
        .flat_map(|begun| begun.sources.iter().chain(&begun.destinations))
        .collect();
    let keys = [LEADER_RATE, FOLLOWER_RATE];
    set_all(cluster, ResourceType::Broker, brokers, &keys, Some(rate)).await?;
    Ok(writeln!(
        out,
        "The inter-broker throttle limit was set to {rate} B/s"
    )?)
}

/// Throttles moves between the directories of these brokers.
pub(super) async fn between_directories(
    cluster: &Cluster,
    brokers: &BTreeSet<i32>,
    rate: i64,
    out: &mut dyn Write,
) -> Result<()> {
    let keys = [DIRECTORY_RATE];
    set_all(cluster, ResourceType::Broker, brokers, &keys, Some(rate)).await?;
    writeln!(
        out,
        "The replica-alter-dir throttle limit was set to {rate} B/s"
    )?;
    Ok(())
}

/// Removes the throttles from the topics and from every broker, since it is not known which brokers took part.
pub(super) async fn clear(
    cluster: &Cluster,
    entries: &[(TopicPartition, Vec<i32>)],
    out: &mut dyn Write,
) -> Result<()> {
    let nodes = cluster.nodes().await?;
    let mut brokers: BTreeSet<_> = nodes.iter().map(|node| node.id).collect();
    brokers.extend(entries.iter().flat_map(|(_, replicas)| replicas));
    writeln!(
        out,
        "Clearing broker-level throttles on broker{} {}",
        if brokers.len() == 1 { "" } else { "s" },
        joined(&brokers)
    )?;
    let keys = [LEADER_RATE, FOLLOWER_RATE, DIRECTORY_RATE];
    set_all(cluster, ResourceType::Broker, brokers, &keys, None).await?;
    let topics = topics_of(entries);
    writeln!(
        out,
        "Clearing topic-level throttles on topic{} {}",
        if topics.len() == 1 { "" } else { "s" },
        joined(&topics)
    )?;
    let keys = [LEADER_REPLICAS, FOLLOWER_REPLICAS];
    set_all(cluster, ResourceType::Topic, topics, &keys, None).await
}

/// The topics of the partitions, in the order in which Kafka's tool prints them.
fn topics_of(entries: &[(TopicPartition, Vec<i32>)]) -> Vec<&str> {
    let mut topics = Vec::new();
    for (partition, _) in entries {
        if !topics.contains(&partition.topic.as_str()) {
            topics.push(partition.topic.as_str());
        }
    }
    hash_map_order(&mut topics, DEFAULT_CAPACITY, |topic| topic);
    topics
}

/// Sets `keys` to one value on all these resources, or deletes the keys if there is no value.
async fn set_all(
    cluster: &Cluster,
    kind: ResourceType,
    names: impl IntoIterator<Item: ToString>,
    keys: &[&str],
    value: Option<i64>,
) -> Result<()> {
    let change = |key: &&str| (key.to_string(), value.map(|value| value.to_string()));
    let changes: ConfigChanges = keys.iter().map(change).collect();
    let names = names.into_iter().map(|name| name.to_string());
    let resources = Vec::from_iter(names.map(|name| (name, changes.clone())));
    Ok(cluster.alter_configs(kind, &resources).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topics_come_once_and_in_kafkas_order() {
        let entry = |topic: &str, index| (TopicPartition::new(topic, index), vec![1]);
        let entries = [entry("missing", 0), entry("there", 0), entry("missing", 1)];
        assert_eq!(topics_of(&entries), ["there", "missing"]);
    }

    #[test]
    fn sources_are_throttled_as_leaders_and_destinations_as_followers() {
        let partition = |index| TopicPartition::new("t", index);
        let under_way = BTreeMap::from([(
            partition(0),
            Reassignment {
                replicas: vec![1, 2, 3],
                adding: vec![3],
                removing: vec![1],
            },
        )]);
        let proposed = Assignment::from([(partition(0), vec![2, 4]), (partition(10), vec![2, 1])]);
        let current = Assignment::from([(partition(0), vec![1, 2, 3]), (partition(10), vec![1])]);
        let moves = moves(&under_way, &proposed, &current);
        let leaders = throttled(&moves, |begun| &begun.sources);
        assert_eq!(joined(&leaders["t"]), "0:1,0:2,10:1");
        let followers = throttled(&moves, |begun| &begun.destinations);
        assert_eq!(joined(&followers["t"]), "0:4,10:2");
    }
}
