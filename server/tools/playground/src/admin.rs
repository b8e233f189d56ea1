//! The playground's admin requests: creating, deleting and configuring topics, and electing leaders. They can be sent
//! to any broker, which forwards them to the controller.

use std::time::Duration;

use highwater_replication::cluster::ResourceType;
use highwater_wire::client::Client;
use highwater_wire::client::requests::{self, ElectionType, NewTopic};
use highwater_wire::kafka_names::error_label;
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::StrBytes;
use tokio::time::timeout;

/// How long the controller may take.
const TIMEOUT_MS: i32 = 8000;
const TIMEOUT: Duration = Duration::from_secs(10);

/// Fails with Kafka's name of the error, followed by the broker's message if there is one.
fn check(code: i16, message: Option<&StrBytes>) -> Result<(), String> {
    match (code, message) {
        (0, _) => Ok(()),
        (code, Some(message)) if !message.is_empty() => {
            Err(format!("{}: {}", error_label(code), message.as_str()))
        }
        (code, _) => Err(error_label(code)),
    }
}

async fn within<T>(
    answer: impl Future<Output = Result<T, highwater_wire::client::ClientError>>,
) -> Result<T, String> {
    match timeout(TIMEOUT, answer).await {
        Ok(answer) => answer.map_err(|error| error.to_string()),
        Err(_) => Err("the request to the broker timed out".to_owned()),
    }
}

/// Creates a topic with one partition on the brokers `replicas`. The first of them becomes the leader.
pub(crate) async fn create_topic(
    client: &Client,
    topic: &str,
    replicas: &[i32],
    configs: &[(String, String)],
) -> Result<(), String> {
    let topic = NewTopic {
        name: topic,
        assignment: &[replicas.to_vec()],
        configs,
        ..NewTopic::default()
    };
    let request = requests::create_topic(&topic, TIMEOUT_MS);
    let response = within(client.call(&request)).await?;
    let created = response
        .topics
        .first()
        .ok_or("the broker's response is empty")?;
    check(created.error_code, created.error_message.as_ref())
}

pub(crate) async fn delete_topic(client: &Client, topic: &str) -> Result<(), String> {
    let answer = client.call_within(6..=6, |_| requests::delete_topics(&[topic], TIMEOUT_MS));
    let (_, response) = within(answer).await?;
    let deleted = response
        .responses
        .first()
        .ok_or("the broker's response is empty")?;
    check(deleted.error_code, deleted.error_message.as_ref())
}

/// Sets one key of a topic's configuration.
pub(crate) async fn set_config(
    client: &Client,
    topic: &str,
    key: &str,
    value: &str,
) -> Result<(), String> {
    let resource =
        requests::altered_resource(ResourceType::Topic.id(), topic, [(key, Some(value))]);
    let request = requests::alter_configs(vec![resource]);
    let response = within(client.call(&request)).await?;
    let altered = response
        .responses
        .first()
        .ok_or("the broker's response is empty")?;
    check(altered.error_code, altered.error_message.as_ref())
}

/// Runs a preferred leader election for the topic's partition.
pub(crate) async fn elect_preferred(client: &Client, topic: &str) -> Result<(), String> {
    let request = requests::elect_leaders(ElectionType::Preferred, Some(&[(topic, 0)]), TIMEOUT_MS);
    let response = within(client.call(&request)).await?;
    check(response.error_code, None)?;
    let mut results = response.replica_election_results.iter();
    let results = results.find_map(|topic| topic.partition_result.first());
    match results {
        Some(result) if result.error_code == ResponseError::ElectionNotNeeded.code() => {
            Err("the preferred replica is already the leader".to_owned())
        }
        Some(result) => check(result.error_code, result.error_message.as_ref()),
        None => Ok(()),
    }
}
