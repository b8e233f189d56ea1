//! A producer that commits one transaction after another, by version 2 of the protocol: Produce, then EndTxn.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use compat_tests::raw::{Batch, Connection, Record, list_offsets_request, produce_request, s};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{
    ApiVersionsRequest, EndTxnRequest, InitProducerIdRequest, TransactionalId,
};
use kafka_protocol::protocol::Request;

use super::coordinator;
use super::samples::Samples;
use super::topic::Topic;
use super::window::Window;

const RECORD_BYTES: usize = 100;
const TRANSACTIONAL_ATTRIBUTE: i16 = 1 << 4;
/// The markers of one transaction may still be under way when the next begins. Brokers are set to this pause too.
const RETRY_BACKOFF: Duration = Duration::from_millis(1);

/// Fails unless the brokers of `topic` have version 2 of transactions switched on.
pub(crate) fn check_version(topic: &Topic) -> Result<()> {
    let request = ApiVersionsRequest::default()
        .with_client_software_name(s("bench"))
        .with_client_software_version(s("1"));
    let features = topic.connect(0)?.call(3, &request)?.finalized_features;
    let feature = features
        .iter()
        .find(|feature| feature.name == s("transaction.version"));
    let level = feature.map_or(0, |feature| feature.max_version_level);
    ensure!(level >= 2, "transaction.version is {level}, not 2");
    Ok(())
}

/// The only writer of one partition.
pub(crate) struct TransactionalProducer<'a> {
    topic: &'a Topic,
    partition: i32,
    id: TransactionalId,
    leader: Connection,
    coordinator: Connection,
    /// With the current producer id and epoch.
    batch: Batch,
    /// After the marker of the last transaction.
    end_offset: i64,
}

impl<'a> TransactionalProducer<'a> {
    pub(crate) fn open(topic: &'a Topic, partition: usize, records: usize) -> Result<Self> {
        let id = TransactionalId(s(&format!("producer-{partition}")));
        let mut coordinator =
            coordinator::connect(topic.leaders[0], coordinator::TRANSACTION, &id)?;
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(id.clone()))
            .with_transaction_timeout_ms(60_000);
        let given =
            coordinator::call_when_loaded(&mut coordinator, 5, &request, |reply| reply.error_code)?;
        ensure!(given.error_code == 0, "{given:?}");
        let record = Record {
            value: Some(vec![7; RECORD_BYTES]),
            ..Record::default()
        };
        // Every transaction has an epoch of its own, so its sequence begins at 0.
        let mut batch = Batch::of(vec![record; records]).from_producer(
            given.producer_id.0,
            given.producer_epoch,
            0,
        );
        batch.attributes = TRANSACTIONAL_ATTRIBUTE;
        batch.body = Some(batch.encoded_records());
        let mut producer = Self {
            topic,
            partition: partition as i32,
            id,
            leader: topic.connect(partition)?,
            coordinator,
            batch,
            end_offset: 0,
        };
        producer.end_offset = producer.last_stable_offset()?;
        Ok(producer)
    }

    /// Begins a transaction after `phase` and then once in each `interval`, but not before the last one is committed.
    pub(crate) fn run(
        &mut self,
        window: &Window,
        phase: Duration,
        interval: Duration,
    ) -> Result<Samples> {
        let mut samples = Samples::default();
        let mut due = window.started + phase;
        while !window.is_over_at(Instant::now()) {
            std::thread::sleep(due.saturating_duration_since(Instant::now()));
            due += interval;
            let began = Instant::now();
            self.produce()?;
            let produced = Instant::now();
            self.commit()?;
            let committed = Instant::now();
            if window.contains(committed) {
                samples.latencies.push(committed - began);
                samples.commits.push(committed - produced);
            }
        }
        Ok(samples)
    }

    fn produce(&mut self) -> Result<()> {
        let request = produce_request(
            &self.topic.name,
            vec![(self.partition, self.batch.encode())],
        )
        .with_transactional_id(Some(self.id.clone()));
        call(&mut self.leader, 12, &request, |reply| {
            Some(
                reply
                    .responses
                    .first()?
                    .partition_responses
                    .first()?
                    .error_code,
            )
        })
        .context("Produce")?;
        Ok(())
    }

    fn commit(&mut self) -> Result<()> {
        let request = EndTxnRequest::default()
            .with_transactional_id(self.id.clone())
            .with_producer_id(self.batch.producer_id.into())
            .with_producer_epoch(self.batch.producer_epoch)
            .with_committed(true);
        let next = call(&mut self.coordinator, 5, &request, |reply| {
            Some(reply.error_code)
        })
        .context("EndTxn")?;
        self.batch.producer_id = next.producer_id.0;
        self.batch.producer_epoch = next.producer_epoch;
        self.end_offset += self.batch.records.len() as i64 + 1;
        Ok(())
    }

    /// Whether `read_committed` consumers get as far as the marker of the last transaction.
    pub(crate) fn is_all_readable(&mut self) -> Result<bool> {
        Ok(self.last_stable_offset()? >= self.end_offset)
    }

    fn last_stable_offset(&mut self) -> Result<i64> {
        let request =
            list_offsets_request(&self.topic.name, self.partition, -1).with_isolation_level(1);
        let reply = call(&mut self.leader, 7, &request, |reply| {
            Some(reply.topics.first()?.partitions.first()?.error_code)
        });
        Ok(reply.context("ListOffsets")?.topics[0].partitions[0].offset)
    }
}

/// Repeats a request while the transaction before it is not complete; any other error is a failure.
fn call<R: Request>(
    connection: &mut Connection,
    version: i16,
    request: &R,
    error_code: impl Fn(&R::Response) -> Option<i16>,
) -> Result<R::Response> {
    let began = Instant::now();
    loop {
        let reply = connection.call(version, request)?;
        match ResponseError::try_from_code(error_code(&reply).context("an empty reply")?) {
            None => return Ok(reply),
            Some(ResponseError::ConcurrentTransactions) if began.elapsed().as_secs() < 30 => {
                std::thread::sleep(RETRY_BACKOFF)
            }
            Some(error) => return Err(error.into()),
        }
    }
}
