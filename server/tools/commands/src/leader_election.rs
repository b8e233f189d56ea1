//! `leader-election`: runs preferred or unclean leader elections.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::PathBuf;

use anyhow::{Result, bail};
use clap::{ArgGroup, Args};
use highwater_cluster_client::admin::requests::{self, ElectionType};
use highwater_cluster_client::admin::{Cluster, KafkaError, TopicPartition};
use highwater_tool_basics::cluster_options::connect;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{ElectLeadersRequest, ElectLeadersResponse};

use crate::java_order::{DEFAULT_CAPACITY, hash_map_order_by, partition_hash};
use crate::json;
use crate::lists::duplicates;

/// How long the controller may take.
const TIMEOUT_MS: i32 = 30_000;
/// More than a topic has.
const MAX_INDEXES: usize = 1_000_000;

/// Options of the tool.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("which").required(true).args(["topic", "all_topic_partitions", "path_to_json_file"]))]
pub struct LeaderElectionArguments {
    /// Bootstrap brokers to connect to; the other brokers are discovered automatically
    #[arg(long, value_name = "HOST:PORT,...")]
    bootstrap_server: String,

    /// Client properties file, for example with TLS and SASL settings
    #[arg(long, value_name = "FILE", alias = "admin.config")]
    command_config: Option<PathBuf>,

    /// Election type: preferred elects the first replica if it is in sync; unclean elects any replica of a partition
    /// that has no leader
    #[arg(long, value_name = "TYPE", value_parser = parse_type)]
    election_type: ElectionType,

    /// Topic of the partition to elect a leader for
    #[arg(long, value_name = "TOPIC", requires = "partition")]
    topic: Option<String>,

    /// Partition of --topic to elect a leader for, or several, such as 0-3,7
    #[arg(long, value_name = "INDEX", requires = "topic", value_parser = parse_indexes)]
    partition: Option<BTreeSet<i32>>,

    /// Run the election in all partitions that need one
    #[arg(long)]
    all_topic_partitions: bool,

    /// JSON file with the partitions:
    /// {"partitions": [{"topic": "foo", "partition": 1}, {"topic": "foobar", "partition": 2}]}
    #[arg(long, value_name = "FILE")]
    path_to_json_file: Option<PathBuf>,
}

fn type_name(election_type: ElectionType) -> &'static str {
    match election_type {
        ElectionType::Preferred => "PREFERRED",
        ElectionType::Unclean => "UNCLEAN",
    }
}

fn parse_type(text: &str) -> Result<ElectionType, String> {
    let types = [ElectionType::Preferred, ElectionType::Unclean];
    let mut types = types.into_iter();
    types
        .find(|election_type| type_name(*election_type).eq_ignore_ascii_case(text))
        .ok_or_else(|| format!("Value [{text}] is not one of [[PREFERRED,UNCLEAN]]"))
}

fn parse_indexes(text: &str) -> Result<BTreeSet<i32>, String> {
    let number = |text: &str| text.parse::<i32>().map_err(|error| error.to_string());
    let mut indexes = BTreeSet::new();
    for item in text.split(',') {
        let (first, last) =
            (item.split_once('-').filter(|(first, _)| !first.is_empty())).unwrap_or((item, item));
        let range = number(first)?..=number(last)?;
        if range.is_empty() || indexes.len() + range.clone().count() > MAX_INDEXES {
            return Err(format!("{item} is no range of a topic's partitions"));
        }
        indexes.extend(range);
    }
    Ok(indexes)
}

pub(super) async fn run(arguments: LeaderElectionArguments, out: &mut dyn Write) -> Result<()> {
    let partitions = wanted(&arguments)?;
    let cluster = connect(
        &arguments.bootstrap_server,
        arguments.command_config.as_deref(),
        // The timeouts of Kafka's tool: 30 seconds in total, and 15 seconds per request.
        &[
            ("default.api.timeout.ms", "30000"),
            ("request.timeout.ms", "15000"),
        ],
    )?;
    let request = request(arguments.election_type, partitions.as_ref());
    let response = cluster.call_controller("electLeaders", &request).await;
    let response = response
        .and_then(|response| KafkaError::check(response.error_code, None).map(|()| response));
    let response = match response {
        Ok(response) => response,
        Err(error) if error.class == "TimeoutException" => {
            writeln!(out, "Timeout waiting for election results")?;
            bail!("Timeout waiting for election results");
        }
        Err(error) => return Err(error.into()),
    };
    print(arguments.election_type, &response, out)
}

type Wanted = BTreeSet<TopicPartition>;

/// The partitions that the arguments name; `None` stands for all.
fn wanted(arguments: &LeaderElectionArguments) -> Result<Option<Wanted>> {
    if let Some(file) = &arguments.path_to_json_file {
        return parse_partitions(&json::read_file(file)?).map(Some);
    }
    let topic = arguments.topic.as_deref();
    let named = topic.zip(arguments.partition.as_ref());
    Ok(named.map(|(topic, indexes)| {
        indexes
            .iter()
            .map(|index| TopicPartition::new(topic, *index))
            .collect()
    }))
}

fn parse_partitions(text: &str) -> Result<Wanted> {
    let document = json::parse(text)?;
    if document.get("partitions").is_none() {
        bail!("Replica election data is missing \"partitions\" field");
    }
    let entries = json::array(&document, "partitions")?.iter();
    let partitions: Vec<_> = entries.map(json::partition).collect::<Result<_>>()?;
    let repeated =
        Vec::from_iter(duplicates(partitions.iter().map(ToString::to_string))).join(", ");
    if !repeated.is_empty() {
        bail!("Replica election data contains duplicate partitions: [{repeated}]");
    }
    Ok(partitions.into_iter().collect())
}

fn request(election_type: ElectionType, partitions: Option<&Wanted>) -> ElectLeadersRequest {
    let partitions = partitions.map(|all| Vec::from_iter(all.iter().map(TopicPartition::parts)));
    requests::elect_leaders(election_type, partitions.as_deref(), TIMEOUT_MS)
}

/// Runs preferred leader elections, and returns the partitions in which the election failed.
///
/// # Errors
/// When the controller rejects the request or no node answers.
pub(crate) async fn elect_preferred(
    cluster: &Cluster,
    partitions: &Wanted,
) -> Result<Vec<(TopicPartition, KafkaError)>, KafkaError> {
    let request = request(ElectionType::Preferred, Some(partitions));
    let response = cluster.call_controller("electLeaders", &request).await?;
    KafkaError::check(response.error_code, None)?;
    Ok(Outcome::of(&response).failed)
}

/// The election results of the partitions in a request.
#[derive(Debug, Default)]
struct Outcome {
    elected: Vec<TopicPartition>,
    unneeded: Vec<TopicPartition>,
    failed: Vec<(TopicPartition, KafkaError)>,
}

impl Outcome {
    fn of(response: &ElectLeadersResponse) -> Self {
        let mut outcome = Self::default();
        for topic in &response.replica_election_results {
            for result in &topic.partition_result {
                let partition = TopicPartition::new(topic.topic.0.as_str(), result.partition_id);
                match KafkaError::check(result.error_code, result.error_message.as_deref()) {
                    Ok(()) => outcome.elected.push(partition),
                    Err(error) if error.is(ResponseError::ElectionNotNeeded) => {
                        outcome.unneeded.push(partition)
                    }
                    Err(error) => outcome.failed.push((partition, error)),
                }
            }
        }
        outcome
    }
}

fn print(
    election_type: ElectionType,
    response: &ElectLeadersResponse,
    out: &mut dyn Write,
) -> Result<()> {
    let Outcome {
        elected,
        unneeded,
        mut failed,
    } = Outcome::of(response);
    let election_type = type_name(election_type);
    if !elected.is_empty() {
        let partitions = in_javas_order(elected);
        writeln!(
            out,
            "Successfully completed leader election ({election_type}) for partitions {partitions}"
        )?;
    }
    if !unneeded.is_empty() {
        let partitions = in_javas_order(unneeded);
        writeln!(
            out,
            "Valid replica already elected for partitions {partitions}"
        )?;
    }
    if failed.is_empty() {
        return Ok(());
    }
    hash_map_order_by(&mut failed, DEFAULT_CAPACITY, |(partition, _)| {
        partition_hash(partition)
    });
    for (partition, error) in &failed {
        writeln!(
            out,
            "Error completing leader election ({election_type}) for partition: {partition}: {}",
            error.in_full()
        )?;
    }
    let count = failed.len();
    bail!("{count} replica(s) could not be elected")
}

fn in_javas_order(mut partitions: Vec<TopicPartition>) -> String {
    hash_map_order_by(&mut partitions, DEFAULT_CAPACITY, partition_hash);
    let partitions: Vec<_> = partitions.iter().map(ToString::to_string).collect();
    partitions.join(", ")
}

#[cfg(test)]
mod tests {
    use highwater_wire::strings::topic_name;

    use kafka_protocol::messages::elect_leaders_response::{
        PartitionResult, ReplicaElectionResult,
    };

    use super::*;

    #[test]
    fn the_file_names_partitions_once() {
        let parsed = parse_partitions(r#"{"partitions":[{"topic":"a","partition":1}]}"#);
        assert_eq!(
            parsed.expect("parses"),
            BTreeSet::from([TopicPartition::new("a", 1)])
        );
        let entry = r#"{"topic":"a","partition":1}"#;
        let error = parse_partitions(&format!(r#"{{"partitions":[{entry},{entry}]}}"#));
        assert_eq!(
            error.expect_err("twice").to_string(),
            "Replica election data contains duplicate partitions: [a-1]"
        );
        let error = parse_partitions("{}").expect_err("nothing");
        assert_eq!(
            error.to_string(),
            "Replica election data is missing \"partitions\" field"
        );
    }

    #[test]
    fn partitions_are_listed_by_number_and_range() {
        assert_eq!(parse_indexes("7,0-2"), Ok([0, 1, 2, 7].into()));
        assert_eq!(parse_indexes("-1"), Ok([-1].into()));
        for wrong in ["", "1,", "3-1", "1-", "a", "0-2147483647"] {
            assert!(parse_indexes(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn results_are_reported_by_kind() {
        let result = |id, code| {
            PartitionResult::default()
                .with_partition_id(id)
                .with_error_code(code)
                .with_error_message(None)
        };
        let topic = ReplicaElectionResult::default()
            .with_topic(topic_name("t1"))
            .with_partition_result(vec![
                result(0, 84),
                result(1, 84),
                result(2, 0),
                result(3, 80),
            ]);
        let response = ElectLeadersResponse::default().with_replica_election_results(vec![topic]);
        let mut out = Vec::new();
        let error = print(ElectionType::Preferred, &response, &mut out).expect_err("one failed");
        assert_eq!(error.to_string(), "1 replica(s) could not be elected");
        assert_eq!(
            String::from_utf8(out).expect("text"),
            "Successfully completed leader election (PREFERRED) for partitions t1-2\n\
             Valid replica already elected for partitions t1-1, t1-0\n\
             Error completing leader election (PREFERRED) for partition: t1-3: \
             org.apache.kafka.common.errors.PreferredLeaderNotAvailableException: \
             The preferred leader was not available.\n"
        );
    }
}
