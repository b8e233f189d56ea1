//! The history's records as record batches and produce requests, and back.

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use fastrand::Rng;
use highwater_storage::record_batch::{
    self, Batches, Compression, DecompressLimits, RecordBatchBuilder, decode_records, verify_crc,
};
use kafka_protocol::messages::ProduceRequest;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};

use super::client::{TIMEOUT_MS, usual_or_odd};
use super::topics::Partition;
use crate::history::{FetchedBatch, Record, RecordId, Sequence};

#[derive(Clone)]
pub(super) struct Batch {
    pub(super) records: Vec<Record>,
    pub(super) sequence: Option<Sequence>,
    pub(super) bytes: Bytes,
}

pub(super) fn request(batches: &[(&Partition, Batch)], acks: i16, rng: &mut Rng) -> ProduceRequest {
    if acks == -1 {
        (batches.iter())
            .for_each(|(_, batch)| crate::invariants::on_sent_with_acks_all(&batch.bytes));
    }
    let topics = batches
        .chunk_by(|(a, _), (b, _)| a.topic_id == b.topic_id)
        .map(|batches| {
            let partitions = batches.iter().map(|(partition, batch)| {
                PartitionProduceData::default()
                    .with_index(partition.index)
                    .with_records(Some(batch.bytes.clone()))
            });
            TopicProduceData::default()
                .with_topic_id(batches[0].0.topic_id)
                .with_partition_data(partitions.collect())
        });
    ProduceRequest::default()
        .with_acks(acks)
        .with_timeout_ms(usual_or_odd(rng, TIMEOUT_MS))
        .with_topic_data(topics.collect())
}

pub(super) fn describe(partition: &Partition, batch: &Batch, acks: i16) -> String {
    let ids: Vec<_> = batch
        .records
        .iter()
        .map(|record| record.id.to_string())
        .collect();
    let mode = match batch.sequence {
        Some(first) => format!(
            "sequence {}/{}/{}",
            first.producer_id, first.epoch, first.number
        ),
        None => format!("acks={acks}"),
    };
    format!(
        "{partition} {} {mode} at {}",
        ids.join(","),
        partition.leader
    )
}

pub(super) fn encode(
    records: &[Record],
    sequence: Option<Sequence>,
    compression: Compression,
) -> Bytes {
    build(
        RecordBatchBuilder::new().compression(compression),
        records,
        sequence,
    )
}

pub(super) fn encode_transactional(record: Record, sequence: Sequence) -> Bytes {
    build(
        RecordBatchBuilder::new().transactional(),
        &[record],
        Some(sequence),
    )
}

fn build(mut builder: RecordBatchBuilder, records: &[Record], sequence: Option<Sequence>) -> Bytes {
    if let Some(first) = sequence {
        builder = builder.producer(first.producer_id, first.epoch, first.number);
    }
    for record in records {
        let (key, id) = (format!("k{}", record.key), record.id.to_string());
        let (key, id) = (Some(key.as_bytes()), Some(id.as_bytes()));
        if record.is_tombstone {
            builder.append_with_headers(record.timestamp, key, None, &[(b"id", id)]);
        } else {
            builder.append(record.timestamp, key, id);
        }
    }
    builder
        .build()
        .expect("a few small records fit into a batch")
}

pub(super) fn decode(bytes: &Bytes) -> Result<Vec<FetchedBatch>> {
    let batches = Batches::new(bytes).map(|batch| {
        let (header, batch) = batch?;
        verify_crc(batch).with_context(|| format!("batch at offset {}", header.base_offset))?;
        let records =
            decode_records(&bytes.slice_ref(batch), DecompressLimits::default())?.map(|record| {
                let record = record?;
                Ok((
                    record.offset,
                    parse(&record).with_context(|| format!("no client sent {record:?}"))?,
                ))
            });
        Ok(FetchedBatch {
            next_offset: header.next_offset(),
            leader_epoch: header.partition_leader_epoch,
            records: records.collect::<Result<_>>()?,
        })
    });
    let batches: Vec<_> = batches.collect::<Result<_>>()?;
    ensure!(
        bytes.is_empty() || !batches.is_empty(),
        "{} bytes without a whole batch",
        bytes.len()
    );
    Ok(batches)
}

pub(super) fn parse(record: &record_batch::Record) -> Option<Record> {
    let number = |bytes: &Bytes, prefix| {
        str::from_utf8(bytes)
            .ok()?
            .strip_prefix::<char>(prefix)?
            .parse()
            .ok()
    };
    let id = record
        .value
        .as_ref()
        .or_else(|| record.headers.first()?.value.as_ref())?;
    Some(Record {
        id: RecordId(number(id, 'v')?),
        key: number(record.key.as_ref()?, 'k')?,
        is_tombstone: record.value.is_none(),
        timestamp: record.timestamp,
    })
}
