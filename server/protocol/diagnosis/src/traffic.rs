//! Who reads and writes the partitions of one broker, and how far they are.

use serde::{Deserialize, Serialize};

use crate::samples::Sample;
use crate::transport::known_items;
use crate::{Client, Resource, Viewer};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Traffic {
    #[serde(deserialize_with = "known_items")]
    pub cursors: Vec<Cursor>,
    /// Whether every open connection has a cursor for each partition that it has fetched.
    pub has_all_cursors: bool,
    /// Whose cursors are missing. `None` if they are too many to list.
    pub untracked: Option<Vec<Untracked>>,
    pub writers: Vec<Writer>,
    /// Whether `writers` has every open connection with each topic that it has written to.
    pub has_all_writers: bool,
    /// The partitions that the broker leads, as many as fit.
    pub logs: Vec<TopicLogs>,
}

/// A client with an open connection that may lack a cursor for a partition that it fetches.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Untracked {
    pub client: Option<Client>,
    /// `None` if it may be any topic.
    pub topic: Option<String>,
}

/// How one connection reads one partition. A fetch does not name its group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Cursor {
    pub client: Option<Client>,
    /// Unique on one broker.
    pub connection: u64,
    pub topic: String,
    pub partition: i32,
    pub start: Start,
    /// The offset of its last fetch. The client may not have processed all records before it.
    pub position: i64,
    /// The time since its last fetch; 0 while one is parked.
    pub fetch_age_ms: u64,
    /// Offsets below which it had been sent records, each with how long ago that was at least. The highest is first.
    /// Empty if it has got no record.
    pub delivered: Vec<(i64, u64)>,
    pub repetition: Option<Repetition>,
    pub reads_committed: bool,
    /// `fetch.min.bytes`.
    pub min_bytes: u64,
    /// `fetch.max.wait.ms`.
    pub max_wait_ms: u64,
    /// How long ago the connection ended, if it has.
    pub closed_age_ms: Option<u64>,
}

/// The first fetch of a partition, or the first after a jump to its end.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Start {
    pub offset: i64,
    pub origin: Origin,
    pub age_ms: u64,
    /// The log's start at that time.
    pub log_start: i64,
    /// The end of what the consumer could read at that time.
    pub log_end: i64,
}

/// Where a consumer had an offset from.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Origin {
    /// Not from this connection: from a commit, a seek, or a query on another connection.
    #[default]
    Own,
    /// It asked for the end, and for no other offset.
    End,
    /// It asked for the start, or for a timestamp.
    Query,
}

/// A consumer has gone back to records that it had been sent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Repetition {
    pub offset: i64,
    /// How often in a row it went back to this offset.
    pub count: u64,
    pub first_age_ms: u64,
    pub age_ms: u64,
}

/// What one connection has written to one topic.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Writer {
    pub client: Option<Client>,
    pub topic: String,
    pub records: u64,
    /// The time since its last write.
    pub age_ms: u64,
    /// The last codec that it used, if it has compressed a batch.
    pub compression: Option<String>,
    /// The timestamp of its last batch, if that is already older than the topic's `retention.ms`.
    pub expired_timestamp: Option<i64>,
    /// How long ago the connection ended, if it has.
    pub closed_age_ms: Option<u64>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TopicLogs {
    pub topic: String,
    pub partitions: Vec<LogRange>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LogRange {
    pub partition: i32,
    pub start: i64,
    /// The high watermark.
    pub end: i64,
    /// The last stable offset, which is below `end` while a transaction is open.
    pub stable_end: i64,
    /// Whether transactions have ended here, so that some offsets are no records. Known only if somebody reads it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_markers: bool,
    /// Whether a transaction was aborted near the end. Known only if somebody reads it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_aborts: bool,
    /// Earlier values of `stable_end`.
    pub ends: Vec<Sample>,
}

impl Traffic {
    pub(crate) fn restrict(&mut self, viewer: &Viewer<'_>) {
        self.cursors.retain_mut(|cursor| {
            viewer.hide_other(&mut cursor.client);
            viewer.sees(Resource::Topic(&cursor.topic))
        });
        if let Some(untracked) = &mut self.untracked {
            untracked.retain_mut(|it| {
                viewer.hide_other(&mut it.client);
                (it.topic.as_ref()).is_none_or(|topic| viewer.sees(Resource::Topic(topic)))
            });
        }
        self.writers.retain_mut(|writer| {
            viewer.hide_other(&mut writer.client);
            viewer.sees(Resource::Topic(&writer.topic))
        });
        (self.logs).retain(|logs| viewer.sees(Resource::Topic(&logs.topic)));
    }
}
