//! Requests of any API, made from Kafka's schemas. The names in them are fresh or repeated, short or long, few or many.
//!
//! A field gets its default unless [`Maker::value`] knows a value that takes a request further into its handler.

use highwater_storage::record_batch::RecordBatchBuilder;
use highwater_wire::primitives::{Prefix, write_length, write_null};
use highwater_wire::schema::{Api, Field, Kind, Role};
use uuid::Uuid;

use crate::{PARTITIONS, TOPIC};

/// Lists that a first request leaves empty.
const EMPTY: [&str; 16] = [
    "AcknowledgementBatches",
    "ActiveTasks",
    "Assignments",
    "ClientTags",
    "CopartitionGroups",
    "Deletions",
    "ForgottenTopicsData",
    "RepartitionSinkTopics",
    "RepartitionSourceTopics",
    "SourceTopicRegex",
    "StandbyTasks",
    "StateChangelogTopics",
    "TaskEndOffsets",
    "TaskOffsets",
    "TopicPartitions",
    "WarmupTasks",
];

/// How a series of requests differs from one to the next, and how large they are.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Series {
    /// Otherwise only members, settings and the like are.
    pub(crate) has_fresh_groups: bool,
    pub(crate) has_fresh_topics: bool,
    pub(crate) name_bytes: usize,
    /// The elements of the outermost lists, and of those within them.
    pub(crate) elements: [usize; 2],
}

pub(crate) struct Maker {
    api: Api,
    version: i16,
    topic_id: Uuid,
    pub(crate) series: Series,
    /// The ids of groups and transactions that it has made up.
    pub(crate) ids: Vec<String>,
    /// Names those ids in turn instead, and asks for everything where a null list does so.
    pub(crate) asks_for_known: bool,
    /// The length of metadata and other payloads; that of a name at first.
    pub(crate) payload_bytes: usize,
    serial: u64,
    out: Vec<u8>,
}

impl Maker {
    pub(crate) fn new(api: Api, version: i16, topic_id: Uuid, series: Series, seed: u64) -> Self {
        Maker {
            api,
            version,
            topic_id,
            series,
            ids: Vec::new(),
            asks_for_known: false,
            payload_bytes: series.name_bytes,
            serial: seed << 32,
            out: Vec::new(),
        }
    }

    /// The next request's body.
    pub(crate) fn next_body(&mut self) -> Vec<u8> {
        self.fields(self.api.request(), 0, 0);
        std::mem::take(&mut self.out)
    }

    fn fields(&mut self, fields: &[Field], depth: usize, index: usize) {
        for field in fields {
            if !field.is_mandatory_in(self.version) {
                continue;
            }
            if !field.is_array {
                self.value(field, depth, index);
                continue;
            }
            if self.asks_for_known && field.nullable_from <= self.version {
                self.length(None, Prefix::of_array);
                continue;
            }
            let count = match (self.api.name(), field.name) {
                ("CreateTopics", "Configs") => 0,
                ("ShareGroupHeartbeat" | "ConsumerGroupHeartbeat", "SubscribedTopicNames") => {
                    self.series.elements[0]
                }
                (_, name) if EMPTY.contains(&name) => 0,
                (_, "Entity" | "Ops" | "Configs" | "SourceTopics") => 1,
                _ => *self.series.elements.get(depth).unwrap_or(&1),
            };
            self.length(Some(count), Prefix::of_array);
            (0..count).for_each(|index| self.value(field, depth + 1, index));
        }
        if self.api.is_flexible(self.version) {
            self.out.push(0);
        }
    }

    fn value(&mut self, field: &Field, depth: usize, index: usize) {
        let is_nullable = field.nullable_from <= self.version && !field.is_array;
        match field.kind {
            Kind::Struct => {
                self.out.extend(is_nullable.then_some(1));
                self.fields(field.fields, depth, index);
            }
            Kind::String => {
                let mut text = self.text(field, is_nullable);
                if field.name == "GroupId"
                    || [Role::GroupId, Role::TransactionalId].contains(&field.role)
                {
                    if self.asks_for_known {
                        text = self
                            .ids
                            .get(index % self.ids.len().max(1))
                            .cloned()
                            .or(text);
                    } else {
                        self.ids.extend(text.clone());
                    }
                }
                self.length(text.as_ref().map(String::len), Prefix::of_string);
                self.out.extend(text.unwrap_or_default().as_bytes());
            }
            Kind::Bytes => {
                let bytes = match field.name {
                    "Records" => {
                        let mut batch =
                            RecordBatchBuilder::new().producer(self.fresh() as i64, 0, 0);
                        batch.append(highwater_host::clock::now_ms(), None, None);
                        batch.build().unwrap().to_vec()
                    }
                    _ => vec![0; self.payload_bytes],
                };
                self.length(Some(bytes.len()), Prefix::of_array);
                self.out.extend(bytes);
            }
            Kind::Uuid => {
                let id = if self.series.has_fresh_topics || field.role != Role::Topic {
                    Uuid::from_u64_pair(7, self.fresh())
                } else {
                    self.topic_id
                };
                self.out.extend(id.as_bytes());
            }
            kind => {
                let bytes = kind.width().unwrap();
                let number = self.number(field, index);
                self.out.extend(&number.to_be_bytes()[8 - bytes..]);
            }
        }
    }

    fn number(&self, field: &Field, index: usize) -> i64 {
        match (self.api.name(), field.name) {
            // The join phase then waits for nobody.
            ("JoinGroup", "RebalanceTimeoutMs") => 0,
            ("JoinGroup", "SessionTimeoutMs") => 600_000,
            ("AlterClientQuotas", "Value") => 1e9_f64.to_bits().cast_signed(),
            ("CreateAcls", _) => 3,
            // A group's settings.
            (_, "ResourceType") => 32,
            (_, name) if name.to_lowercase().ends_with("timeoutms") => 60_000,
            (_, "Acks" | "NumPartitions" | "ReplicationFactor" | "Mechanism") => 1,
            (_, "MaxRecords" | "BatchSize" | "PartitionMaxBytes" | "Iterations") => 4096,
            (_, "SessionEpoch" | "CommittedOffset") => 0,
            _ if field.role == Role::Partition && self.series.has_fresh_topics => index as i64,
            _ if field.role == Role::Partition => index as i64 % i64::from(PARTITIONS),
            _ => field.default,
        }
    }

    fn text(&mut self, field: &Field, is_nullable: bool) -> Option<String> {
        let (series, api) = (self.series, self.api.name());
        let (serial, bytes) = (self.fresh(), series.name_bytes);
        let fresh = |most: usize| {
            let (head, bytes) = (format!("{serial:x}-"), bytes.min(most));
            let tail = "x".repeat(bytes.saturating_sub(head.len()));
            head + &tail
        };
        Some(match (api, field.name, field.role) {
            ("Produce", "TransactionalId", _) => return None,
            (_, _, Role::Topic) if series.has_fresh_topics => fresh(249),
            (_, _, Role::Topic) => TOPIC.to_owned(),
            (_, "GroupId", _) | (_, _, Role::GroupId | Role::TransactionalId)
                if !series.has_fresh_groups =>
            {
                "g".to_owned()
            }
            ("JoinGroup" | "OffsetCommit", "MemberId", _) => String::new(),
            (_, "MemberId", _) if api.starts_with("Share") => fresh(36),
            (_, "ProtocolType", _) => "p".repeat(self.payload_bytes),
            ("JoinGroup", "Name", _) => "p".to_owned(),
            ("AlterConfigs" | "IncrementalAlterConfigs", "Name", _) => {
                "consumer.session.timeout.ms".to_owned()
            }
            ("AlterConfigs" | "IncrementalAlterConfigs", "Value", _) => "50000".to_owned(),
            ("AlterClientQuotas", "Key", _) => "producer_byte_rate".to_owned(),
            (_, "EntityType", _) => "client-id".to_owned(),
            (_, "Principal", _) => format!("User:{}", fresh(100)),
            (_, "Host", _) => "*".to_owned(),
            (_, "SubtopologyId" | "ProcessId", _) => fresh(255),
            (_, "CommittedMetadata", _) => "x".repeat(self.payload_bytes.min(4096)),
            (_, "MemberId" | "EntityName", _) | (_, _, Role::GroupId | Role::TransactionalId) => {
                fresh(usize::MAX)
            }
            _ if is_nullable => return None,
            _ => fresh(usize::MAX),
        })
    }

    fn fresh(&mut self) -> u64 {
        self.serial += 1;
        self.serial
    }

    /// `None` is null.
    fn length(&mut self, length: Option<usize>, prefix: fn(bool) -> Prefix) {
        let prefix = prefix(self.api.is_flexible(self.version));
        match length {
            Some(length) => write_length(length, prefix, &mut self.out),
            None => write_null(prefix, &mut self.out),
        }
    }
}
