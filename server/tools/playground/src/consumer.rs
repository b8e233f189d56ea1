//! Consumes like a client with `client.rack`: fetches from the leader, and then from the preferred read replica that
//! the leader names.

use highwater_client::requests::{self, FETCH_BY_NAME};
use highwater_console::offsets::error_name;
use highwater_storage::record_batch::Batches;
use kafka_protocol::messages::FetchRequest;
use kafka_protocol::messages::fetch_response::PartitionData;

use crate::plan::{self, Plan};
use crate::producer;

/// How long a fetch waits for its first record.
const MAX_WAIT_MS: i32 = 6000;
const MAX_BYTES: i32 = 1 << 20;

/// What a consumer has read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Consumed {
    /// The broker that served the records.
    pub(crate) broker: i32,
    /// The offset after the last record.
    pub(crate) end_offset: i64,
}

/// Reads partition 0 starting at `offset`, as a consumer in the same rack as broker `beside`.
pub(crate) async fn consume(
    plan: &Plan,
    leader: i32,
    topic: &str,
    beside: i32,
    offset: i64,
) -> Result<Consumed, String> {
    let request = requests::fetch([(topic, 0, offset)], MAX_BYTES)
        .with_rack_id(plan::rack(beside).into())
        .with_max_wait_ms(MAX_WAIT_MS)
        .with_min_bytes(1)
        .with_max_bytes(MAX_BYTES);
    let mut broker = leader;
    let mut answer = fetch(plan.client_port(broker), request.clone()).await?;
    if answer.preferred_read_replica.0 >= 0 {
        broker = answer.preferred_read_replica.0;
        answer = fetch(plan.client_port(broker), request).await?;
    }
    let records = answer.records.unwrap_or_default();
    let last = Batches::new(&records).last().transpose();
    let last = last.map_err(|error| error.to_string())?;
    let end_offset = last.map_or(offset, |(header, _)| header.next_offset());
    Ok(Consumed { broker, end_offset })
}

/// Sends a fetch on a new connection, because a waiting fetch would block later requests on a shared one.
async fn fetch(port: u16, request: FetchRequest) -> Result<PartitionData, String> {
    let client = producer::client(port);
    let answer = client.call_within(FETCH_BY_NAME..=FETCH_BY_NAME, |_| request);
    let (_, response) = answer.await.map_err(|error| error.to_string())?;
    let topics = response.responses.into_iter();
    let partition = topics.flat_map(|topic| topic.partitions).next();
    let partition = partition.ok_or("the broker's response is empty")?;
    match partition.error_code {
        0 => Ok(partition),
        code => Err(error_name(code)),
    }
}
