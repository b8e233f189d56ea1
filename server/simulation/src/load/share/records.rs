//! The records in a share fetch's answer, judged by what the producers have sent.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use highwater_storage::record_batch::{
    self, Batches, DecompressLimits, decode_records, verify_crc,
};
use highwater_wire::messages::share_fetch_response::PartitionData;

use super::group::ShareGroup;
use crate::history::{Acquired, Answer, Record};
use crate::load::batch;
use crate::load::topics::Partition;
use crate::story;

/// The records of all batches but markers.
pub(super) fn decode(bytes: &Bytes) -> Result<Vec<record_batch::Record>> {
    let mut records = Vec::new();
    for batch in Batches::new(bytes) {
        let (header, batch) = batch?;
        verify_crc(batch)?;
        if !header.is_control() {
            for record in decode_records(&bytes.slice_ref(batch), DecompressLimits::default())? {
                records.push(record?);
            }
        }
    }
    Ok(records)
}

fn by_offset(data: &PartitionData) -> Result<BTreeMap<i64, Record>> {
    let ranges = &data.acquired_records;
    ensure!(
        ranges.is_sorted_by(|one, next| one.last_offset < next.first_offset),
        "the acquired ranges do not ascend: {ranges:?}"
    );
    let parse = |record: record_batch::Record| {
        let sent = batch::parse(&record).with_context(|| format!("no client sent {record:?}"))?;
        Ok((record.offset, sent))
    };
    decode(&data.records)?.into_iter().map(parse).collect()
}

/// Each offset that the answer has acquired. Other records in its batches are not the consumer's.
pub(super) fn acquired(
    group: &ShareGroup,
    partition: &Partition,
    data: &PartitionData,
    answer: Answer,
) -> Vec<Acquired> {
    let records = by_offset(data).unwrap_or_else(|error| {
        story::fail(
            "only what was sent is read",
            format_args!("{partition}, {answer}: {error:#}"),
        )
    });
    let mut acquired = Vec::new();
    for range in &data.acquired_records {
        for offset in range.first_offset..=range.last_offset {
            let record = records.get(&offset);
            if let Some(record) = record {
                judge(group, partition, offset, record, answer);
            }
            acquired.push(Acquired {
                offset,
                record: record.map(|record| record.id),
                delivery_count: range.delivery_count,
            });
        }
    }
    acquired
}

fn judge(group: &ShareGroup, partition: &Partition, offset: i64, record: &Record, answer: Answer) {
    let context = &group.context;
    if !partition.topic.is_transactional {
        context.judge(partition, |history, lost| {
            history.on_delivered(offset, record, answer, lost)
        });
    } else {
        let (name, is_read_committed) = (partition.to_string(), group.rules.is_read_committed);
        let has_lost = context.may_have_lost(partition, 0);
        context.judge_transactions(partition, |history| {
            if has_lost && is_read_committed {
                history.on_shown_after_loss(&name, record.id, answer)
            } else {
                history.on_delivered(&name, record.id, is_read_committed, answer)
            }
        });
    }
}
