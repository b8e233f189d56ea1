//! A record as its page is told of it. The page decides whether bytes are text, JSON or neither.

use highwater_cluster::topic_name::{
    GROUP_METADATA_TOPIC, SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC,
};
use highwater_contents::internal_json::{CoordinatorKind, Json};
use highwater_contents::search::Matches;
use highwater_storage::record_batch::{BatchFate, Field, Keep, KeptRecord};
use serde_json::{Value, json};

use super::batches::{Entry, Kind};
use super::decoding::{Decoding, Outcome};
use crate::base64;

/// How much of a record is sent.
#[derive(Clone, Copy)]
pub(super) enum Detail {
    /// Enough for a row of a list.
    Row,
    /// For a record that is opened.
    Whole,
}

impl Detail {
    /// The bytes of the key and of the value, the number of headers, and the bytes of a header's name and value.
    fn limits(self) -> (usize, usize, usize) {
        match self {
            Detail::Row => (512, 4, 64),
            Detail::Whole => (1 << 20, 200, 16 << 10),
        }
    }

    /// What is needed of a record. A coordinator's is decoded whole; its batch cannot be much larger than it is stored.
    pub(super) fn keep(self, topic: &str) -> Keep {
        let (field_bytes, headers, header_bytes) = self.limits();
        Keep {
            field_bytes: coordinator_of(topic).map_or(field_bytes, |_| usize::MAX),
            headers,
            header_bytes,
            is_whole_or_nothing: false,
        }
    }
}

pub(super) fn row(
    topic: &str,
    partition: i32,
    entry: &Entry,
    detail: Detail,
    decoding: Option<&Decoding>,
) -> Value {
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
    let (max_bytes, ..) = detail.limits();
    let kept = |kept: &Option<Field>| {
        let shown = kept
            .as_ref()
            .map(|kept| field(&kept.start, kept.size, max_bytes));
        shown.unwrap_or_default()
    };
    (row["key"], row["value"]) = (kept(&record.key), kept(&record.value));
    for (index, name) in ["key", "value"].into_iter().enumerate() {
        match &entry.outcomes[index] {
            Some(Outcome::Json(schema, json)) => {
                row[name]["schema_id"] = json!(schema.id);
                if let Some(version) = decoding.and_then(|it| it.version_with_id(schema.id, index))
                {
                    row[name]["schema"] = version;
                    row[name]["schema"]["message"] = json!(schema.message);
                }
                row[name]["decoded"] = field(&json.start, json.size, max_bytes);
            }
            Some(Outcome::Failed(reason)) => row[name]["undecoded"] = json!(reason),
            Some(Outcome::MaybePlain(reason)) => row[name]["maybe_plain"] = json!(reason),
            Some(Outcome::Missing(subject)) => row[name]["expected_subject"] = json!(subject),
            None => {}
        }
    }
    row["header_count"] = record.header_count.into();
    let headers = record.headers.iter();
    row["headers"] = headers
        .map(|header| json!(header.each_ref().map(kept)))
        .collect();
    let Matches {
        key,
        value,
        header,
        is_too_large,
        ..
    } = &entry.matches;
    row["found"] = json!({"key": key, "value": value, "header": header});
    if *is_too_large && value.is_empty() {
        row["error"] = "This record is too large for the filter, and may or may not match.".into();
    }
    let text = |json: Json| {
        let text = json.to_string();
        field(text.as_bytes(), text.len(), max_bytes)
    };
    match decoded(topic, record) {
        Some(Ok((key, value))) => {
            row["key"]["decoded"] = text(key);
            if let Some(value) = value {
                row["value"]["decoded"] = text(value);
            }
        }
        Some(Err(reason)) => row["error"] = reason.into(),
        None => {}
    }
    row
}

/// The size of a field and its first bytes.
fn field(start: &[u8], size: usize, max_bytes: usize) -> Value {
    json!({"size": size, "base64": base64::encode(&start[..start.len().min(max_bytes)])})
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

pub(super) fn coordinator_of(topic: &str) -> Option<CoordinatorKind> {
    match topic {
        GROUP_METADATA_TOPIC => Some(CoordinatorKind::Group),
        TRANSACTION_STATE_TOPIC => Some(CoordinatorKind::Transaction),
        SHARE_GROUP_STATE_TOPIC => Some(CoordinatorKind::Share),
        _ => None,
    }
}

/// The key and the value of a record of an internal topic; `None` for other topics.
fn decoded(topic: &str, record: &KeptRecord) -> Option<Result<(Json, Option<Json>), String>> {
    let kind = coordinator_of(topic)?;
    let value = record.value.as_ref().map(|value| &*value.start);
    let read = kind.read(&record.key.as_ref()?.start, value);
    Some(read.map_err(|error| error.to_string()).map(|read| {
        let read = read.with_consumer_protocol();
        let name = kind.name_of(read.api_key).unwrap_or("key");
        (
            Json::Object(vec![(name, read.key)]),
            read.value.map(|(_, value)| value),
        )
    }))
}
