//! A `read_committed` consumer that follows the partitions, and now and then reads them again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Context as _, Result};
use highwater_storage::record_batch::{
    Batches, ControlRecord, DecompressLimits, decode_records, verify_crc,
};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::FetchRequest;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::fetch_response::PartitionData;

use crate::history::{StableFetch, StableRecord};
use crate::load::batch;
use crate::load::client::{Client, Failure, Outcome, check, expect_retriable};
use crate::load::context::Context;
use crate::load::offsets::{self, Query};
use crate::load::topics::{Partition, PartitionId};
use crate::plan::one_of;
use crate::story;

pub(in crate::load) const READ_COMMITTED: i8 = 1;

pub(crate) struct Reader {
    pub(super) client: Client,
    positions: BTreeMap<PartitionId, i64>,
}

impl Reader {
    pub(in crate::load) fn new(context: &Arc<Context>, name: &str) -> Self {
        Reader {
            client: Client::new(context, name).with_topics(|topic| topic.is_transactional),
            positions: BTreeMap::new(),
        }
    }

    pub(crate) async fn run(mut self) {
        loop {
            self.client.idle(500).await;
            let Some(partition) = self
                .client
                .any_partition(|partition| partition.leader >= 0)
                .await
            else {
                continue;
            };
            if self.client.rng.u32(..4) == 0 {
                let position = self.positions.entry(partition.id()).or_default();
                *position = self.client.rng.i64(0..=*position);
            }
            // The next round is the retry.
            _ = self.fetch(&partition, 500).await;
        }
    }

    /// Fetches once from the partition's leader.
    pub(super) async fn fetch(
        &mut self,
        partition: &Partition,
        max_wait_ms: i32,
    ) -> Outcome<StableFetch> {
        let offset = *self.positions.entry(partition.id()).or_default();
        let outcome = self.fetch_at(partition, offset, max_wait_ms).await;
        let next = match &outcome {
            Ok(fetch) => Some(fetch.next_offset),
            Err(Failure::Error(ResponseError::OffsetOutOfRange)) => {
                offsets::list(&mut self.client, partition, Query::Earliest).await
            }
            Err(failure) => {
                expect_retriable(failure, format_args!("fetch of {partition}"));
                self.client.mark_stale();
                None
            }
        };
        self.positions
            .insert(partition.id(), next.unwrap_or(offset));
        outcome
    }

    async fn fetch_at(
        &mut self,
        partition: &Partition,
        offset: i64,
        max_wait_ms: i32,
    ) -> Outcome<StableFetch> {
        if partition.leader < 0 {
            return Err(Failure::Error(ResponseError::LeaderNotAvailable));
        }
        let wanted = FetchPartition::default()
            .with_partition(partition.index)
            .with_current_leader_epoch(partition.leader_epoch)
            .with_fetch_offset(offset)
            .with_partition_max_bytes(one_of(&mut self.client.rng, &[200, 1 << 20, 1 << 20]));
        let topic = FetchTopic::default()
            .with_topic_id(partition.topic_id)
            .with_partitions(vec![wanted]);
        let request = FetchRequest::default()
            .with_topics(vec![topic])
            .with_max_wait_ms(max_wait_ms)
            .with_min_bytes(1)
            .with_isolation_level(READ_COMMITTED);
        let details = format!("{partition} from {offset} at {}", partition.leader);
        let outcome =
            self.client
                .call(partition.leader, &request)
                .await
                .and_then(|(response, answer)| {
                    check(response.error_code)?;
                    let data = &response.responses[0].partitions[0];
                    check(data.error_code)?;
                    let fetch = decode(offset, data).unwrap_or_else(|error| {
                        story::fail(
                            "only what was sent is read",
                            format_args!("{details}: {error:#}"),
                        )
                    });
                    Ok((fetch, answer))
                });
        let result = outcome
            .as_ref()
            .map(|(fetch, _)| describe(fetch))
            .map_err(Failure::clone);
        self.client.report("fetch committed", &details, &result);
        let (fetch, answer) = outcome?;
        let (context, name) = (&self.client.context, partition.to_string());
        let has_lost = context.may_have_lost(partition, 0);
        context.judge_transactions(partition, |history| {
            if has_lost {
                let mut shown = fetch.records.iter().filter(|record| !record.is_aborted);
                shown.try_for_each(|record| history.on_shown_after_loss(&name, record.id, answer))
            } else {
                history.on_fetched(&name, partition.topic.cleanup, &fetch, answer)
            }
        });
        Ok(fetch)
    }
}

pub(super) fn describe(fetch: &StableFetch) -> String {
    let records = fetch.records.iter().map(|record| {
        let note = if record.is_aborted { " aborted" } else { "" };
        format!("{}@{}{note}", record.id, record.offset)
    });
    format!(
        "[{}] up to {}, stable up to {} of {}",
        Vec::from_iter(records).join(", "),
        fetch.next_offset,
        fetch.last_stable_offset,
        fetch.high_watermark
    )
}

/// As Kafka's clients do it: a producer's records are dropped from a listed first offset to its next abort marker.
pub(in crate::load) fn decode(fetch_offset: i64, data: &PartitionData) -> Result<StableFetch> {
    let mut fetch = StableFetch {
        fetch_offset,
        next_offset: fetch_offset,
        last_stable_offset: data.last_stable_offset,
        high_watermark: data.high_watermark,
        records: Vec::new(),
    };
    let bytes = data.records.clone().unwrap_or_default();
    let mut ahead = data.aborted_transactions.clone().unwrap_or_default();
    let mut aborting = BTreeSet::new();
    for batch in Batches::new(&bytes) {
        let (header, batch) = batch?;
        verify_crc(batch)?;
        fetch.next_offset = header.next_offset();
        let begun = ahead.extract_if(.., |aborted| aborted.first_offset <= header.last_offset());
        aborting.extend(begun.map(|aborted| aborted.producer_id.0));
        for record in decode_records(&bytes.slice_ref(batch), DecompressLimits::default())? {
            let record = record?;
            if !header.is_control() {
                let sent =
                    batch::parse(&record).with_context(|| format!("no client sent {record:?}"))?;
                fetch.records.push(StableRecord {
                    offset: record.offset,
                    id: sent.id,
                    key: sent.key,
                    is_aborted: aborting.contains(&header.producer_id),
                });
            } else if let ControlRecord::EndTransaction(marker) =
                ControlRecord::parse(record.key.as_deref(), record.value.as_deref())?
                && !marker.is_commit
            {
                aborting.remove(&header.producer_id);
            }
        }
    }
    Ok(fetch)
}
