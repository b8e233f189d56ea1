//! The records that a test produces and reads through the cluster.

use bytes::Bytes;
use serde::Serialize;

use crate::payload::{Content, Payload};

/// A record to [produce](crate::EmbeddedCluster::produce). By default its key and its value are null.
#[derive(Debug, Clone, Default)]
#[must_use]
pub struct NewRecord {
    pub(crate) partition: Option<i32>,
    pub(crate) timestamp: Option<i64>,
    pub(crate) key: Option<Content>,
    pub(crate) value: Option<Content>,
    pub(crate) headers: Vec<(String, Option<Payload>)>,
}

fn payload(bytes: &[u8]) -> Payload {
    Payload(Bytes::copy_from_slice(bytes))
}

impl NewRecord {
    /// Sets the key, which chooses the partition as in the Java client.
    pub fn key(mut self, key: impl AsRef<[u8]>) -> Self {
        self.key = Some(Content::Bytes(payload(key.as_ref())));
        self
    }

    /// Sets the value.
    pub fn value(mut self, value: impl AsRef<[u8]>) -> Self {
        self.value = Some(Content::Bytes(payload(value.as_ref())));
        self
    }

    /// Sets the key to `json`, encoded by the latest schema of the subject `TOPIC-key`.
    pub fn encoded_key(mut self, json: impl Into<String>) -> Self {
        self.key = Some(Content::Json { json: json.into() });
        self
    }

    /// Sets the value to `json`, encoded by the latest schema of the subject `TOPIC-value`.
    pub fn encoded_value(mut self, json: impl Into<String>) -> Self {
        self.value = Some(Content::Json { json: json.into() });
        self
    }

    /// Adds a header, whose value may be null.
    pub fn header(mut self, name: &str, value: Option<&[u8]>) -> Self {
        self.headers.push((name.to_owned(), value.map(payload)));
        self
    }

    /// Sets the partition. By default the key chooses it, and without a key it is 0.
    pub fn partition(mut self, partition: i32) -> Self {
        self.partition = Some(partition);
        self
    }

    /// Sets the timestamp, in milliseconds since 1970. By default it is the current time.
    pub fn timestamp(mut self, timestamp: i64) -> Self {
        self.timestamp = Some(timestamp);
        self
    }
}

/// Which [records](crate::EmbeddedCluster::records) to read, and how.
#[derive(Debug, Clone)]
#[must_use]
pub struct Records {
    pub(crate) topic: String,
    pub(crate) partition: Option<i32>,
    pub(crate) is_uncommitted: bool,
    pub(crate) is_decoded: bool,
}

impl Records {
    /// All records of `topic` that a `read_committed` consumer would get.
    pub fn of(topic: &str) -> Self {
        Self {
            topic: topic.to_owned(),
            partition: None,
            is_uncommitted: false,
            is_decoded: false,
        }
    }

    /// Only those of one partition.
    pub fn partition(mut self, partition: i32) -> Self {
        self.partition = Some(partition);
        self
    }

    /// Also those of open and aborted transactions.
    pub fn uncommitted(mut self) -> Self {
        self.is_uncommitted = true;
        self
    }

    /// Replaces each key and value that has a schema with the text of its JSON.
    pub fn decode(mut self) -> Self {
        self.is_decoded = true;
        self
    }
}

/// A record that was [read](crate::EmbeddedCluster::records).
#[derive(Debug, Clone, Serialize)]
pub struct Record {
    /// The partition that holds it.
    pub partition: i32,
    /// Its offset in that partition.
    pub offset: i64,
    /// In milliseconds since 1970.
    pub timestamp: i64,
    pub(crate) key: Option<Content>,
    pub(crate) value: Option<Content>,
    pub(crate) headers: Vec<(String, Option<Payload>)>,
}

fn bytes_or_text(content: &Content) -> &[u8] {
    match content {
        Content::Bytes(payload) => &payload.0,
        Content::Json { json } => json.as_bytes(),
    }
}

impl Record {
    /// The key, unless it is null.
    pub fn key(&self) -> Option<&[u8]> {
        self.key.as_ref().map(bytes_or_text)
    }

    /// The value, unless it is null.
    pub fn value(&self) -> Option<&[u8]> {
        self.value.as_ref().map(bytes_or_text)
    }

    /// The name and the value of each header, in order.
    pub fn headers(&self) -> impl Iterator<Item = (&str, Option<&[u8]>)> {
        let headers = self.headers.iter();
        headers.map(|(name, value)| (name.as_str(), value.as_ref().map(|value| &*value.0)))
    }
}
