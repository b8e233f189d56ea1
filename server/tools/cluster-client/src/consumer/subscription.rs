//! A consumer's subscription, and the records that it returns.

use std::sync::Arc;

use regex::Regex;

use super::records::Fetched;
use crate::admin::TopicPartition;

/// The topics or the partition that a consumer reads.
#[derive(Debug, Clone)]
pub enum Subscription {
    Topics(Vec<String>),
    /// All topics whose whole name matches.
    Pattern(Regex),
    /// One partition, from a position on.
    Partition(TopicPartition, Start),
}

impl Subscription {
    /// The topics whose whole name matches `pattern`.
    ///
    /// # Errors
    /// When `pattern` is not a valid regular expression.
    pub fn matching(pattern: &str) -> Result<Self, regex::Error> {
        highwater_pattern::whole(pattern).map(Subscription::Pattern)
    }
}

/// A position in a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Start {
    /// The first record.
    Earliest,
    /// After the last record.
    Latest,
    At(i64),
}

/// A record that was read.
#[derive(Debug, Clone)]
pub struct Received {
    pub partition: Arc<TopicPartition>,
    pub fetched: Fetched,
}
