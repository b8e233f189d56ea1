//! Sends single produce requests without retries, so that the user sees every error.

use std::sync::Arc;
use std::time::Duration;

use highwater_host::clock;
use highwater_storage::record_batch::RecordBatchBuilder;
use highwater_wire::client::{Client, ClientConfig, ClientError, Connection, requests};
use highwater_wire::kafka_names::error_label;
use kafka_protocol::messages::ProduceRequest;
use tokio::net::TcpStream;
use tokio::time::timeout;

/// How long an append may wait for its in-sync replicas.
pub(crate) const PRODUCE_TIMEOUT: Duration = Duration::from_secs(6);
/// Longer than [`PRODUCE_TIMEOUT`], so that the broker's own timeout error arrives first.
const TIMEOUT: Duration = Duration::from_secs(8);
/// The newest version of Produce that names topics, not their ids.
const PRODUCE_BY_NAME: i16 = 11;
const CLIENT_ID: &str = "playground";
const HOST: &str = "127.0.0.1";
pub(crate) const CONNECTION_LOST: &str = "connection lost: the write may have succeeded";

/// The outcome of a produce request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// There is no answer yet.
    Waiting,
    /// Acknowledged; the records begin at this offset.
    Acknowledged(i64),
    /// Sent with acks=0, which has no response.
    Sent,
    /// Rejected by the broker. Holds the Kafka error name.
    Refused(String),
    /// There was no answer, so the records may or may not be written; or there was no broker to send them to.
    Failed(String),
}

/// The value of `acks` as it is written in a producer's settings.
pub(crate) fn acks_name(acks: i16) -> String {
    match acks {
        -1 => "all".to_owned(),
        acks => acks.to_string(),
    }
}

/// Creates a client for the broker whose client listener is on `port`.
pub(crate) fn client(port: u16) -> Client {
    Client::new(HOST, port, config())
}

fn config() -> Arc<ClientConfig> {
    Arc::new(ClientConfig {
        request_timeout: TIMEOUT,
        connection_setup_timeout: PRODUCE_TIMEOUT,
        ..ClientConfig::named(CLIENT_ID)
    })
}

/// Produces these values as one batch to partition 0.
pub(crate) async fn produce(
    client: &Client,
    port: u16,
    topic: &str,
    acks: i16,
    values: &[String],
) -> Outcome {
    let request = match request(topic, acks, values) {
        Ok(request) => request,
        Err(reason) => return Outcome::Failed(reason),
    };
    if acks == 0 {
        let sent = timeout(TIMEOUT, send_only(port, &request)).await;
        return match sent {
            Ok(Ok(())) => Outcome::Sent,
            Ok(Err(reason)) => Outcome::Failed(reason),
            Err(_) => Outcome::Failed("not sent in time".to_owned()),
        };
    }
    let answer = client.call_within(PRODUCE_BY_NAME..=PRODUCE_BY_NAME, |_| request);
    let answer = match timeout(TIMEOUT, answer).await {
        Ok(answer) => answer,
        Err(_) => return Outcome::Failed("request timed out".to_owned()),
    };
    match answer {
        Ok((_, response)) => {
            let topic = response.responses.first();
            match topic.and_then(|topic| topic.partition_responses.first()) {
                Some(partition) if partition.error_code == 0 => {
                    Outcome::Acknowledged(partition.base_offset)
                }
                Some(partition) => Outcome::Refused(error_label(partition.error_code)),
                None => Outcome::Failed("empty response".to_owned()),
            }
        }
        Err(error) => Outcome::Failed(reason(&error)),
    }
}

/// A short description of `error`, without the broker's address, since the page shows the broker elsewhere.
fn reason(error: &ClientError) -> String {
    match error {
        ClientError::Connect { .. } => "no connection".to_owned(),
        ClientError::Closed { .. } => CONNECTION_LOST.to_owned(),
        ClientError::TimedOut { .. } => "timed out: the write may have succeeded".to_owned(),
        other => other.to_string(),
    }
}

fn request(topic: &str, acks: i16, values: &[String]) -> Result<ProduceRequest, String> {
    let now_ms = clock::now_ms();
    let mut batch = RecordBatchBuilder::new();
    for value in values {
        batch.append(now_ms, None, Some(value.as_bytes()));
    }
    let batch = batch.build().map_err(|error| error.to_string())?;
    let timeout_ms = i32::try_from(PRODUCE_TIMEOUT.as_millis()).unwrap_or(i32::MAX);
    Ok(requests::produce(topic, [(0, batch)], acks, timeout_ms))
}

/// Sends a request with `acks=0` over a connection of its own, because a broker that refuses it closes the connection.
/// Unlike a [`Client`], this sends no ApiVersions first, which a frozen broker would not answer.
async fn send_only(port: u16, request: &ProduceRequest) -> Result<(), String> {
    let stream = TcpStream::connect((HOST, port)).await;
    let stream = stream.map_err(|error| error.to_string())?;
    let address = format!("{HOST}:{port}").into();
    let connection = Connection::new(stream, address, config());
    let sent = connection.send_unanswered(request, PRODUCE_BY_NAME).await;
    sent.map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt as _;
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_request_without_an_answer_is_a_whole_frame() {
        let request = request("t", 0, &["m0".to_owned()]).expect("a batch");
        let broker = TcpListener::bind((HOST, 0)).await.expect("a port");
        let port = broker.local_addr().expect("an address").port();
        let (sent, received) = tokio::join!(send_only(port, &request), async {
            let (mut stream, _) = broker.accept().await.expect("a connection");
            let mut received = Vec::new();
            stream.read_to_end(&mut received).await.expect("read");
            received
        });
        assert_eq!(sent, Ok(()));
        let frame = received;
        let length = i32::from_be_bytes([frame[0], frame[1], frame[2], frame[3]]);
        assert_eq!(length as usize, frame.len() - 4);
        assert_eq!(frame[4..8], [0, 0, 0, 11], "Produce, version 11");
    }
}
