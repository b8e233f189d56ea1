//! `topics --create`.

use std::collections::BTreeSet;
use std::io::Write;

use anyhow::{Context as _, Result, bail, ensure};
use highwater_cluster_client::admin::requests::{self, NewTopic};
use highwater_cluster_client::admin::{Cluster, KafkaError, REQUEST_TIMEOUT_MS};
use highwater_tool_basics::connection::Style;
use highwater_tool_basics::error::warn;
use indexmap::IndexMap;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::CreateTopicsRequest;

use super::arguments::TopicsArguments;
use crate::lists::{java_int, joined};

/// Creates the topic and prints a confirmation.
pub(super) async fn create(
    arguments: &TopicsArguments,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let name = arguments.topic.as_deref().unwrap_or_default();
    let request = request(name, arguments)?;
    if name.contains(['.', '_']) {
        writeln!(
            out,
            "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could \
             collide. To avoid issues it is best to use either, but not both."
        )?;
    }
    let response = cluster.call_controller("createTopics", &request).await?;
    for topic in &response.topics {
        match KafkaError::check(topic.error_code, topic.error_message.as_deref()) {
            Ok(()) => writeln!(out, "Created topic {name}.")?,
            Err(error)
                if error.is(ResponseError::TopicAlreadyExists) && arguments.if_not_exists =>
            {
                if arguments.style == Style::Short {
                    warn(&format!(
                        "The topic {name} already exists, and was not changed."
                    ));
                }
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

fn request(name: &str, arguments: &TopicsArguments) -> Result<CreateTopicsRequest> {
    let assignment = arguments.replica_assignment.as_deref().unwrap_or_default();
    let assignment = parse_assignment(assignment)?;
    let configs = parse_configs(&arguments.config)?;
    let (factor, most) = (arguments.replication_factor, i32::from(i16::MAX));
    if factor.is_some_and(|factor| !(1..=most).contains(&factor)) {
        bail!("The replication factor must be between 1 and {most} inclusive");
    }
    if arguments.partitions.is_some_and(|count| count < 1) {
        bail!("The partitions must be greater than 0");
    }
    let topic = NewTopic {
        name,
        partitions: arguments.partitions,
        replication_factor: factor.map(i16::try_from).transpose()?,
        assignment: &assignment,
        configs: &Vec::from_iter(configs),
    };
    Ok(requests::create_topic(&topic, REQUEST_TIMEOUT_MS))
}

/// Reads `1:2,2:3`: the replicas of each partition.
///
/// # Errors
/// When the input is invalid. The message is the same as Kafka's.
pub(super) fn parse_assignment(text: &str) -> Result<Vec<Vec<i32>>> {
    let mut assignment: Vec<Vec<i32>> = Vec::new();
    if text.is_empty() {
        return Ok(assignment);
    }
    for (partition, replicas) in text.split(',').enumerate() {
        let replicas = replicas.split(':').map(str::trim).map(java_int);
        let replicas: Vec<i32> = replicas.collect::<Result<_, _>>()?;
        let mut seen = BTreeSet::new();
        let repeated = Vec::from_iter(replicas.iter().filter(|id| !seen.insert(*id)));
        ensure!(
            repeated.is_empty(),
            "Partition replica lists may not contain duplicate entries: {}",
            joined(repeated)
        );
        if assignment
            .first()
            .is_some_and(|first| first.len() != replicas.len())
        {
            bail!("Partition {partition} has different replication factor: {replicas:?}");
        }
        assignment.push(replicas);
    }
    Ok(assignment)
}

/// Parses `name=value` entries. If a name is repeated, the last value wins.
fn parse_configs(texts: &[String]) -> Result<IndexMap<String, String>> {
    let mut configs = IndexMap::new();
    for text in texts {
        let (name, value) = text
            .split_once('=')
            .map(|(name, value)| (name.trim(), value.trim()))
            .filter(|(_, value)| !value.is_empty() && !value.contains('='))
            .context("requirement failed: Invalid topic config: all configs to be added must be in the format \"key=val\".")?;
        configs.insert(name.to_owned(), value.to_owned());
    }
    Ok(configs)
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::BrokerId;

    use super::super::tests::parse;
    use super::*;

    #[test]
    fn the_options_become_a_topic() {
        let arguments =
            parse("--create --topic t --partitions 3 --config a=b --config=c=d --config a=e");
        let topic = &request("t", &arguments).expect("a topic").topics[0];
        assert_eq!((topic.num_partitions, topic.replication_factor), (3, -1));
        let configs = topic.configs.iter();
        let configs: Vec<_> = configs
            .map(|config| (config.name.as_str(), config.value.as_deref()))
            .collect();
        assert_eq!(configs, [("a", Some("e")), ("c", Some("d"))]);
        let arguments = parse("--create --topic t --replica-assignment 1:2,3:1");
        let topic = &request("t", &arguments).expect("a topic").topics[0];
        assert_eq!((topic.num_partitions, topic.replication_factor), (-1, -1));
        assert_eq!(topic.assignments[1].partition_index, 1);
        assert_eq!(topic.assignments[1].broker_ids, [BrokerId(3), BrokerId(1)]);
    }

    #[test]
    fn what_is_wrong_is_said_in_kafkas_words() {
        let error = |line: &str| {
            let error = request("t", &parse(line)).expect_err(line);
            error.to_string()
        };
        let lines = [
            (
                "--config x",
                "requirement failed: Invalid topic config: all configs",
            ),
            ("--partitions 0", "The partitions must be greater than 0"),
            (
                "--replication-factor 0",
                "The replication factor must be between 1 and 32767 inclusive",
            ),
            (
                "--replica-assignment 1:1",
                "Partition replica lists may not contain duplicate entries: 1",
            ),
            (
                "--replica-assignment 1:2,2",
                "Partition 1 has different replication factor: [2]",
            ),
            ("--replica-assignment 1:x", "For input string: \"x\""),
        ];
        for (line, text) in lines {
            assert!(error(line).starts_with(text), "{}", error(line));
        }
    }
}
