//! The log of recent client requests. An entry is made when a request arrives, and completed from its response.

use std::collections::VecDeque;
use std::sync::Arc;

use highwater_host::clock::now_ms;
use highwater_network::RequestContext;
use highwater_replication::cluster::ClusterImage;
use highwater_storage::record_batch::{BatchHeader, Batches};
use highwater_wire::schema::Role;
use parking_lot::Mutex;
use serde::Serialize;

use super::message::{Struct, Value};
use super::request::{Request, shortened, topic_name};
use super::{FaultKind, name_of_error};

const MAX_LOGGED: usize = 10_000;
const MAX_LOGGED_PARTITIONS: usize = 64;
/// What the APIs call the offset in the entry of a partition.
const OFFSET_FIELDS: [&str; 4] = ["BaseOffset", "FetchOffset", "CommittedOffset", "Offset"];

/// A client request in the request log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct LoggedRequest {
    /// The broker that received the request.
    pub broker: i32,
    /// The Kafka API name, such as `Produce`.
    pub api: &'static str,
    pub version: i16,
    /// The client id, truncated to 255 bytes.
    pub client_id: Option<String>,
    /// The first 16 topics in the request.
    pub topics: Vec<String>,
    /// The Kafka name of the first error in the response. `None` if there was no error, or there is no response yet.
    pub error: Option<String>,
    /// The fault that was applied to the request, if any.
    pub fault: Option<FaultKind>,
    /// The request's number in the log. Numbers start at 1, and are not reused when the log is cleared.
    pub id: u64,
    /// When the broker began to handle the request, in milliseconds since the Unix epoch.
    pub time: i64,
    /// The first group in the request, truncated to 255 bytes.
    pub group: Option<String>,
    /// The first transactional id in the request, truncated to 255 bytes.
    pub transactional_id: Option<String>,
    /// In EndTxn, true for a commit and false for an abort.
    pub commit: Option<bool>,
    /// Whether the response has been passed to the connection. Stays false if the connection was closed instead, and for
    /// Produce with `acks=0`.
    #[serde(rename = "answered")]
    pub is_answered: bool,
    /// The first 64 partitions in the request.
    pub partitions: Vec<LoggedPartition>,
    /// In Produce, 0, 1, or -1 for `all`.
    acks: Option<i64>,
}

/// A partition in a [`LoggedRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct LoggedPartition {
    pub topic: String,
    pub partition: i32,
    /// The offset that the request fetches or commits, at which Produce has written its first record, or that OffsetFetch
    /// or ListOffsets has found.
    pub offset: Option<i64>,
    /// In Produce, the number of records. In Fetch, how many offsets the response covers, transaction markers included.
    pub records: Option<i64>,
    /// The Kafka name of the partition's error in the response.
    pub error: Option<String>,
}

#[derive(Default)]
pub(super) struct RequestLog {
    entries: VecDeque<Entry>,
    last_id: u64,
}

#[derive(Clone)]
pub(super) struct Entry(Arc<Mutex<LoggedRequest>>);

impl RequestLog {
    pub(super) fn push(&mut self, entry: Entry) {
        if self.entries.len() == MAX_LOGGED {
            self.entries.pop_front();
        }
        self.last_id += 1;
        entry.0.lock().id = self.last_id;
        self.entries.push_back(entry);
    }

    /// The entries whose id is at least `first_id`.
    pub(super) fn since(&self, first_id: u64) -> Vec<Entry> {
        let wanted = (self.last_id + 1).saturating_sub(first_id);
        let older = (self.entries.len() as u64).saturating_sub(wanted);
        self.entries.range(older as usize..).cloned().collect()
    }

    pub(super) fn clear(&mut self) {
        self.entries.clear();
    }
}

impl Entry {
    pub(super) fn new(
        broker: i32,
        ctx: &RequestContext,
        request: &Request,
        image: &ClusterImage,
    ) -> Self {
        let mut partitions = Vec::new();
        for_each_partition(
            &request.body,
            image,
            None,
            &mut |topic, partition, entry| {
                if partitions.len() < MAX_LOGGED_PARTITIONS {
                    let batches = entry.and_then(batches_of);
                    partitions.push(LoggedPartition {
                        topic: topic.to_owned(),
                        partition,
                        offset: entry.and_then(offset_of),
                        records: batches.map(|all| all.map(|it| i64::from(it.records_count)).sum()),
                        error: None,
                    });
                }
            },
        );
        let committed = request.body.get("Committed").and_then(Value::as_number);
        Entry(Arc::new(Mutex::new(LoggedRequest {
            broker,
            api: request.exchange.name,
            version: ctx.api_version,
            client_id: ctx.client_id.as_ref().map(|id| shortened(id.as_bytes())),
            topics: request.topics(image),
            error: None,
            fault: None,
            id: 0,
            time: now_ms(),
            group: request.first_id(Role::GroupId),
            transactional_id: request.first_id(Role::TransactionalId),
            commit: committed.map(|flag| flag != 0),
            is_answered: false,
            partitions,
            acks: request.body.get("Acks").and_then(Value::as_number),
        })))
    }

    pub(super) fn read(&self) -> LoggedRequest {
        self.0.lock().clone()
    }

    pub(super) fn note_fault(&self, kind: FaultKind) {
        self.0.lock().fault = Some(kind);
    }

    /// Notes the offsets in the broker's own response, which a fault may keep from the client.
    pub(super) fn note_effect(&self, response: &Struct, image: &ClusterImage) {
        self.update(response, image, |logged, entry| {
            logged.offset = logged.offset.or_else(|| offset_of(entry));
            if let (Some(batches), Some(offset)) = (batches_of(entry), logged.offset) {
                let end = batches.last().map_or(offset, |last| last.next_offset());
                logged.records = logged.records.or(Some(end - offset));
            }
        });
    }

    /// Notes the response that the client gets.
    pub(super) fn note_answer(&self, response: &Struct, image: &ClusterImage) {
        self.note_effect(response, image);
        self.update(response, image, |logged, entry| {
            logged.error = entry.first_error().map(name_of_error);
        });
        let mut logged = self.0.lock();
        logged.error = response.first_error().map(name_of_error);
        logged.is_answered = true;
    }

    fn update(
        &self,
        response: &Struct,
        image: &ClusterImage,
        update: impl Fn(&mut LoggedPartition, &Struct),
    ) {
        let partitions = &mut self.0.lock().partitions;
        if partitions.is_empty() {
            return;
        }
        for_each_partition(response, image, None, &mut |topic, index, entry| {
            let is_it = |it: &&mut LoggedPartition| it.partition == index && it.topic == topic;
            if let (Some(logged), Some(entry)) = (partitions.iter_mut().find(is_it), entry) {
                update(logged, entry);
            }
        });
    }
}

fn offset_of(entry: &Struct) -> Option<i64> {
    let value = OFFSET_FIELDS.iter().find_map(|name| entry.get(name))?;
    value.as_number().filter(|offset| *offset >= 0)
}

/// The complete batches in the entry of a partition; `None` if it has no records.
fn batches_of(entry: &Struct) -> Option<impl Iterator<Item = BatchHeader>> {
    let Value::Plain(bytes) = entry.get("Records")? else {
        return None;
    };
    Some(Batches::new(bytes).map_while(|batch| Some(batch.ok()?.0)))
}

/// Calls `visit` with the topic and index of each partition in `message`, and with the partition's entry unless the
/// message lists only indexes. `outer_topic` is the topic of the entry that contains `message`.
fn for_each_partition(
    message: &Struct,
    image: &ClusterImage,
    outer_topic: Option<&str>,
    visit: &mut dyn FnMut(&str, i32, Option<&Struct>),
) {
    let own_topic = message
        .fields
        .iter()
        .find_map(|(field, value)| match value {
            Value::Plain(bytes) if field.role == Role::Topic => topic_name(field, bytes, image),
            _ => None,
        });
    let topic = own_topic.as_deref().or(outer_topic);
    for (field, value) in &message.fields {
        for value in value.elements() {
            if let Value::Struct(inner) = value {
                for_each_partition(inner, image, topic, visit);
            } else if field.role == Role::Partition
                && let (Some(topic), Some(index)) = (topic, value.as_number())
            {
                visit(topic, index as i32, (!field.is_array).then_some(message));
            }
        }
    }
}
