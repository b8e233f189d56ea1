//! A record as its page is told of it. The page decides whether bytes are text, JSON or neither.

use highwater_cluster::topic_name::{
    GROUP_METADATA_TOPIC, SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC,
};
use highwater_record_formats::{CoordinatorKind, Json};
use highwater_storage::record_batch::{BatchFate, Record};
use serde_json::{Value, json};

use super::batches::{Entry, Kind, MAX_HEADERS};
use crate::base64;

/// How much of a record is sent.
#[derive(Clone, Copy)]
pub(super) enum Detail {
    /// For a list.
    Row,
    /// For the record's own page.
    Whole,
}

impl Detail {
    /// The bytes of the key and of the value, the number of headers, and the bytes of a header's name and value.
    fn limits(self) -> (usize, usize, usize) {
        match self {
            Detail::Row => (512, 4, 64),
            Detail::Whole => (1 << 20, 200, 4 << 10),
        }
    }
}

pub(super) fn row(topic: &str, partition: i32, entry: &Entry, detail: Detail) -> Value {
    let header = &entry.header;
    let mut row = json!({
        "partition": partition,
        "offset": entry.offset,
        "timestamp": entry.timestamp,
        "timestamp_type": header.timestamp_type().name(),
        "kind": kind_name(entry.kind),
        "compression": header.compression().ok().map(|codec| codec.name()),
        "leader_epoch": header.partition_leader_epoch,
        // JavaScript's numbers end at 2^53.
        "producer_id": header.has_producer_id().then(|| header.producer_id.to_string()),
        "producer_epoch": header.producer_epoch,
    });
    let record = match &entry.record {
        Ok(_) if header.is_control() => return row,
        Ok(record) => record,
        Err(reason) => {
            row["error"] = json!(reason);
            return row;
        }
    };
    let (max_bytes, max_headers, max_header_bytes) = detail.limits();
    row["key"] = field(record.key.as_deref(), max_bytes);
    row["value"] = field(record.value.as_deref(), max_bytes);
    row["header_count"] = record.headers.len().into();
    row["header_count_is_cut"] = (record.headers.len() == MAX_HEADERS).into();
    let headers = record.headers.iter().take(max_headers);
    row["headers"] = headers
        .map(|header| {
            json!([
                field(Some(&header.key), max_header_bytes),
                field(header.value.as_deref(), max_header_bytes)
            ])
        })
        .collect();
    match decoded(topic, record) {
        Some(Ok((key, value))) => {
            row["key"]["decoded"] = field(Some(key.to_string().as_bytes()), max_bytes);
            if let Some(value) = value {
                row["value"]["decoded"] = field(Some(value.to_string().as_bytes()), max_bytes);
            }
        }
        Some(Err(reason)) => row["error"] = reason.into(),
        None => {}
    }
    row
}

/// The size of a field and its first bytes.
fn field(bytes: Option<&[u8]>, max_bytes: usize) -> Value {
    bytes.map_or(Value::Null, |bytes| {
        json!({"size": bytes.len(), "base64": base64::encode(&bytes[..bytes.len().min(max_bytes)])})
    })
}

fn kind_name(kind: Kind) -> &'static str {
    match kind {
        Some(BatchFate::Plain) => "plain",
        Some(BatchFate::Committed) => "committed",
        Some(BatchFate::Aborted) => "aborted",
        None => "unstable",
        Some(BatchFate::CommitMarker) => "commit marker",
        Some(BatchFate::AbortMarker) => "abort marker",
        Some(BatchFate::Control) => "control",
    }
}

/// The key and the value of a record of an internal topic; `None` for other topics.
fn decoded(topic: &str, record: &Record) -> Option<Result<(Json, Option<Json>), String>> {
    let kind = match topic {
        GROUP_METADATA_TOPIC => CoordinatorKind::Group,
        TRANSACTION_STATE_TOPIC => CoordinatorKind::Transaction,
        SHARE_GROUP_STATE_TOPIC => CoordinatorKind::Share,
        _ => return None,
    };
    let read = kind.read(record.key.as_deref()?, record.value.as_deref());
    Some(read.map_err(|error| error.to_string()).map(|read| {
        let read = read.with_consumer_protocol();
        let name = kind.name_of(read.api_key).unwrap_or("key");
        (
            Json::Object(vec![(name, read.key)]),
            read.value.map(|(_, value)| value),
        )
    }))
}
