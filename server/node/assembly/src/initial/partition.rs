//! The requests of a load to one partition's leader.

use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail};
use highwater_broker::broker::{Broker, OwnClient};
use highwater_fetched::FetchedBatches;
use highwater_fetched::replay::BY_TOPIC_ID;
use highwater_host::clock;
use highwater_json_lines::Entry;
use highwater_records::api::produce::conditional::{self, CONFLICT, Condition};
use highwater_replication::cluster::{ClusterImage, TopicImage};
use highwater_storage::record_batch::{Keep, RecordBatchBuilder, RecordReader};
use highwater_storage::{BrokerId, LeaderEpoch};
use highwater_wire::kafka_names::error_text;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{FetchRequest, ListOffsetsRequest, TopicName};
use kafka_protocol::protocol::Request;
use tokio::time::{Instant, sleep};

use super::file::append;
use super::progress::Progress;

pub(super) const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const LIST_OFFSETS_VERSION: i16 = 7;
const BATCH_BYTES: usize = 512 << 10;
const COMMIT_TIMEOUT_MS: i32 = 20_000;
const MIN_BACKOFF: Duration = Duration::from_millis(1);
const MAX_BACKOFF: Duration = Duration::from_millis(200);

/// A failure that may pass by itself.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Unavailable(pub(super) String);

/// For how long a step of a load is tried again.
pub(super) struct Patience {
    deadline: Instant,
    backoff: Duration,
}

impl Patience {
    pub(super) fn begin(broker: &Broker) -> Self {
        let timeout_ms = broker
            .config
            .current()
            .initial_broker_registration_timeout_ms;
        Self {
            deadline: clock::now() + Duration::from_millis(timeout_ms.unsigned_abs().into()),
            backoff: MIN_BACKOFF,
        }
    }

    /// Waits for the next attempt, or returns the error if there is none.
    pub(super) async fn bear(&mut self, error: anyhow::Error) -> Result<()> {
        if !error.is::<Unavailable>() {
            return Err(error);
        }
        if clock::now() > self.deadline {
            return Err(error.context("no progress within initial.broker.registration.timeout.ms"));
        }
        sleep(self.backoff).await;
        self.backoff = MAX_BACKOFF.min(2 * self.backoff);
        Ok(())
    }
}

#[derive(Clone, Copy)]
pub(super) struct Partition<'a> {
    pub(super) broker: &'a Broker,
    pub(super) client: &'a OwnClient,
    pub(super) topic: &'a TopicImage,
    pub(super) index: i32,
}

impl Partition<'_> {
    /// Returns when the log has all pending records, whichever broker has appended them.
    pub(super) async fn write(
        self,
        progress: &mut Progress<Entry>,
        max_batch_bytes: usize,
    ) -> Result<()> {
        let mut patience = Patience::begin(self.broker);
        while let Some(&Entry { line, .. }) = progress.pending.front() {
            let before = progress.pending.len();
            let outcome = self.step(progress, max_batch_bytes.min(BATCH_BYTES)).await;
            if outcome.is_ok() && progress.pending.len() < before {
                patience = Patience::begin(self.broker);
                continue;
            }
            let busy = || {
                Unavailable("other writes keep coming first, or are not committed".into()).into()
            };
            let borne = patience.bear(outcome.err().unwrap_or_else(busy)).await;
            borne.with_context(|| {
                format!(
                    "partition {} lacks its records from line {line} on",
                    self.index
                )
            })?;
        }
        Ok(())
    }

    async fn step(self, progress: &mut Progress<Entry>, batch_bytes: usize) -> Result<()> {
        if self.append(progress, batch_bytes).await? {
            return Ok(());
        }
        let before = progress.pending.len();
        while !progress.pending.is_empty() && self.compare(progress).await? {}
        // At once and with a small batch, to get in between the writes of a busy client.
        if progress.pending.len() == before {
            self.append(progress, batch_bytes / 16).await?;
        }
        Ok(())
    }

    /// Appends one batch. Returns `false` if the log does not end where it was last read.
    async fn append(self, progress: &mut Progress<Entry>, batch_bytes: usize) -> Result<bool> {
        let (mut batch, now_ms) = (RecordBatchBuilder::new(), clock::now_ms());
        for entry in &progress.pending {
            if batch.records_count() > 0
                && batch.uncompressed_size_in_bytes() + entry.max_bytes() > batch_bytes
            {
                break;
            }
            append(&mut batch, entry, now_ms);
        }
        let count = batch.records_count();
        let condition = Condition {
            offset: progress.offset,
            leader_epoch: self.leader(&self.broker.image())?.1,
            writer: self.broker.controller.broker_id(),
            turn_ms: 0,
        };
        let partition = PartitionProduceData::default()
            .with_index(self.index)
            .with_records(Some(batch.build()?));
        let topic = TopicProduceData::default()
            .with_topic_id(self.topic.id.0)
            .with_partition_data(vec![partition]);
        let request = conditional::request(&condition)
            .with_timeout_ms(COMMIT_TIMEOUT_MS)
            .with_topic_data(vec![topic]);
        let answer =
            first(first(self.call(BY_TOPIC_ID, request).await?.responses)?.partition_responses)?;
        if answer.error_code == CONFLICT.code() {
            return Ok(false);
        }
        if let Some(refused) = answer.record_errors.first()
            && let Some(entry) = progress.pending.get(refused.batch_index as usize)
            && let Some(reason) = &refused.batch_index_error_message
        {
            bail!("Line {}: {reason}", entry.line);
        }
        check(answer.error_code)?;
        progress.advance(count);
        Ok(true)
    }

    /// Reads on in the log, and drops the pending records that it has. Returns whether there is more to read.
    async fn compare(self, progress: &mut Progress<Entry>) -> Result<bool> {
        let from = progress.offset;
        let partition = FetchPartition::default()
            .with_partition(self.index)
            .with_fetch_offset(from)
            .with_partition_max_bytes(BATCH_BYTES as i32);
        let topic = FetchTopic::default()
            .with_topic_id(self.topic.id.0)
            .with_partitions(vec![partition]);
        let response = self
            .call(
                BY_TOPIC_ID,
                FetchRequest::default().with_topics(vec![topic]),
            )
            .await?;
        let data = first(first(response.responses)?.partitions)?;
        if data.error_code == ResponseError::OffsetOutOfRange.code() {
            progress.on_gap_until(self.offset(EARLIEST).await?)?;
            return Ok(progress.offset > from);
        }
        check(data.error_code)?;
        for batch in FetchedBatches::of(&data) {
            let batch = batch?;
            let mut reader = batch.reader()?;
            while !progress.pending.is_empty()
                && let Some((offset, _)) = reader.advance()?
            {
                progress.on_gap_until(offset)?;
                if let Some(entry) = progress.expected_at(offset) {
                    let is_same = !batch.header.has_producer_id() && is_at(&mut reader, entry)?;
                    progress.on_compared(is_same)?;
                }
            }
            progress.on_gap_until(batch.header.next_offset())?;
        }
        Ok(from < progress.offset && progress.offset < data.high_watermark)
    }

    pub(super) async fn offset(self, timestamp: i64) -> Result<i64> {
        let partition = ListOffsetsPartition::default()
            .with_partition_index(self.index)
            .with_timestamp(timestamp);
        let topic = ListOffsetsTopic::default()
            .with_name(TopicName(self.topic.name.to_string().into()))
            .with_partitions(vec![partition]);
        let request = ListOffsetsRequest::default()
            .with_replica_id((-1).into())
            .with_topics(vec![topic]);
        let answer =
            first(first(self.call(LIST_OFFSETS_VERSION, request).await?.topics)?.partitions)?;
        check(answer.error_code).map(|()| answer.offset)
    }

    fn leader(self, image: &ClusterImage) -> Result<(BrokerId, LeaderEpoch)> {
        let topic = image
            .topic(&self.topic.name)
            .filter(|it| it.id == self.topic.id);
        let partition = topic
            .and_then(|it| it.partition(self.index))
            .context("the topic has been deleted")?;
        let leader = partition
            .leader
            .ok_or_else(|| Unavailable("the partition has no leader".into()))?;
        Ok((leader, partition.leader_epoch))
    }

    /// Stops waiting for a leader that has been replaced, which may never answer.
    async fn call<R: Request>(self, version: i16, request: R) -> Result<R::Response> {
        let leader @ (id, _) = self.leader(&self.broker.image())?;
        let metadata = self.broker.controller.publisher();
        let answer = tokio::select! {
            biased;
            answer = Box::pin(self.client.call(id, version, request)) => answer,
            _ = metadata.wait_for(|image| self.leader(image).ok() != Some(leader)) => Err("it is no longer the leader".to_owned()),
        };
        Ok(answer.map_err(|error| Unavailable(format!("broker {id}: {error}")))?)
    }
}

/// Whether the reader's current record has the key, value and headers of `entry`. Timestamps differ between loads.
fn is_at(reader: &mut RecordReader<'_>, entry: &Entry) -> Result<bool> {
    // More than the entry has, so that a longer record differs.
    let keep = Keep {
        field_bytes: entry.max_bytes(),
        headers: entry.headers.len() + 1,
        header_bytes: entry.max_bytes(),
        is_whole_or_nothing: false,
    };
    let record = reader.read(keep, &mut |_, _, _| {})?;
    let stored = [&record.key, &record.value]
        .into_iter()
        .chain(record.headers.iter().flatten());
    Ok(stored
        .map(|field| Some(&field.as_ref()?.start[..]))
        .eq(entry.fields()))
}

fn check(code: i16) -> Result<()> {
    match ResponseError::try_from_code(code) {
        None => Ok(()),
        Some(error) if error.is_retriable() => Err(Unavailable(error_text(code)).into()),
        Some(ResponseError::TopicAuthorizationFailed) => {
            bail!("this broker's own principal needs Read and Write on the topic")
        }
        Some(_) => Err(anyhow!(error_text(code))),
    }
}

fn first<T>(entries: Vec<T>) -> Result<T, Unavailable> {
    entries
        .into_iter()
        .next()
        .ok_or_else(|| Unavailable("a response was empty".into()))
}
