//! The requests of a load to one partition's leader.

use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail};
use highwater_broker::broker::{Broker, NoResponse, OwnClient, PartitionLeader, leader_of};
use highwater_contents::fetched::FetchedBatches;
use highwater_contents::json_lines::Entry;
use highwater_host::clock;
use highwater_records::api::produce::conditional::CONFLICT;
use highwater_replication::cluster::TopicImage;
use highwater_storage::record_batch::{Keep, RecordBatchBuilder, RecordReader};
use highwater_wire::client::requests::EARLIEST;
use highwater_wire::kafka_names::error_text;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::FetchRequest;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use tokio::time::{Instant, sleep};

use super::file::append;
use super::progress::Progress;

const READ_UNCOMMITTED: i8 = 0;
const BATCH_BYTES: usize = 512 << 10;
const MIN_BACKOFF: Duration = Duration::from_millis(1);
const MAX_BACKOFF: Duration = Duration::from_millis(200);

/// A failure that may pass by itself.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Unavailable(pub(super) String);

impl From<NoResponse> for Unavailable {
    fn from(cause: NoResponse) -> Self {
        Self(match cause {
            NoResponse::NoLeader => "the partition has no leader".to_owned(),
            NoResponse::Replaced(id) => format!("broker {id}: it is no longer the leader"),
            NoResponse::Failed(id, error) => format!("broker {id}: {error}"),
            NoResponse::Empty => "a response was empty".to_owned(),
        })
    }
}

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

impl<'a> Partition<'a> {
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
        let appended = self
            .leader()?
            .append_at(progress.offset, batch.build()?, Duration::ZERO);
        let answer = appended.await.map_err(Unavailable::from)?;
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
        let fetched = self
            .leader()?
            .fetch(FetchRequest::default().with_topics(vec![topic]));
        let data = fetched.await.map_err(Unavailable::from)?;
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
        let listed = self.leader()?.list_offset(timestamp, READ_UNCOMMITTED);
        let answer = listed.await.map_err(Unavailable::from)?;
        check(answer.error_code).map(|()| answer.offset)
    }

    fn leader(self) -> Result<PartitionLeader<'a>> {
        let leader = leader_of(&self.broker.image(), &self.topic.name, self.index)
            .filter(|it| it.topic_id == self.topic.id)
            .context("the topic has been deleted")?;
        Ok(PartitionLeader {
            client: self.client,
            topic: &self.topic.name,
            index: self.index,
            leader,
        })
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
