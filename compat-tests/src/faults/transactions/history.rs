//! What the clients said, in one order: each says what it is about to do before, and what it was told after.

use std::time::Duration;

use serde::Deserialize;

use crate::faults::history::Value;

/// Unique in a run. The upper half is the number of its producer.
pub type TransactionId = u64;

/// The topics of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Topic {
    /// Written by the producers.
    Lists,
    /// Written by the copier.
    Copies,
}

impl Topic {
    /// Both.
    pub const ALL: [Self; 2] = [Self::Lists, Self::Copies];

    /// Its name on the brokers.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Lists => "lists",
            Self::Copies => "copies",
        }
    }
}

/// A topic and an index.
pub type Partition = (Topic, i32);

/// A line of a client, or a note of the run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub enum Event {
    /// A transaction begins with this producer id and epoch.
    Begin(TransactionId, i64, i16),
    /// A value is sent to this partition of the lists.
    Send(TransactionId, Value, i32),
    /// A value got this offset.
    Acknowledged(Value, i64),
    /// A commit is asked for; all its values are acknowledged. Without this a transaction is aborted.
    Commit(TransactionId),
    /// The commit succeeded. Without this its outcome is unknown.
    Committed(TransactionId),
    /// A reader got a value at this offset, or a marker.
    Read(u32, Partition, i64, Option<Value>),
    /// From here on all brokers work and there is load, so readers have to get on.
    Healthy,
    /// A fault begins, or the load ends.
    Disturbed,
}

/// Events with the time since the start.
pub type History = [(Duration, Event)];
