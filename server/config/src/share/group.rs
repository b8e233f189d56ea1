//! What is in effect for one share group: its own settings over the broker's.
//!
//! A stored number is held to the broker's bounds, which may have moved since it was set. A stored text that cannot be
//! read counts as not set, unless the default would skip records ([`readable`]).

use super::{ShareGroupConfig, SharePartitionConfig};
use crate::duration::iso_duration_ms;
use crate::settings::GroupTiming;

pub(crate) const SESSION_TIMEOUT: &str = "share.session.timeout.ms";
pub(crate) const HEARTBEAT_INTERVAL: &str = "share.heartbeat.interval.ms";
pub(crate) const ASSIGNMENT_INTERVAL: &str = "share.assignment.interval.ms";
pub(crate) const LOCK_DURATION: &str = "share.record.lock.duration.ms";
pub(crate) const DELIVERY_COUNT_LIMIT: &str = "share.delivery.count.limit";
pub(crate) const MAX_RECORD_LOCKS: &str = "share.partition.max.record.locks";
pub(crate) const OFFSET_RESET: &str = "share.auto.offset.reset";
pub(crate) const ISOLATION_LEVEL: &str = "share.isolation.level";
pub(crate) const RENEW: &str = "share.renew.acknowledge.enable";
pub(crate) const DEAD_LETTER_COPY: &str = "errors.deadletterqueue.copy.record.enable";
/// The key by which a group names the topic for its dead letters.
pub const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";

/// How the leader of a partition serves one share group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareGroupSettings {
    /// `share.record.lock.duration.ms`
    pub lock_duration_ms: i32,
    /// `share.delivery.count.limit`
    pub delivery_count_limit: i16,
    /// `share.partition.max.record.locks`
    pub max_record_locks: i32,
    /// `share.auto.offset.reset`
    pub offset_reset: OffsetReset,
    /// Whether `share.isolation.level` is `read_committed`.
    pub is_read_committed: bool,
    /// `share.renew.acknowledge.enable`
    pub is_renew_enabled: bool,
    /// `errors.deadletterqueue.topic.name`, unless it is empty. Apache Kafka may have stored any name.
    pub dead_letter_topic: Option<String>,
    /// `errors.deadletterqueue.copy.record.enable`: whether a dead letter has the record's key and value.
    pub copies_dead_letters: bool,
}

/// Where a share group starts in a partition that is new to it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OffsetReset {
    /// At the high watermark.
    #[default]
    Latest,
    /// At the log start offset.
    Earliest,
    /// At the first record that is not older than this (KIP-1106).
    ByDuration {
        /// The age in milliseconds, never negative.
        ms: i64,
    },
}

impl OffsetReset {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        match text {
            "latest" => Some(Self::Latest),
            "earliest" => Some(Self::Earliest),
            _ => {
                let ms = iso_duration_ms(text.strip_prefix("by_duration:")?)?;
                (ms >= 0).then_some(Self::ByDuration { ms })
            }
        }
    }
}

/// The text that is stored for `key`, or if it cannot be read, the value with which the group loses no record and gets
/// no aborted one.
pub(crate) fn readable<'a>(key: &str, text: &'a str) -> &'a str {
    match (key, text.trim()) {
        (ISOLATION_LEVEL, text) if text != "read_uncommitted" => "read_committed",
        (OFFSET_RESET, text) if OffsetReset::parse(text).is_none() => "earliest",
        (DELIVERY_COUNT_LIMIT, text) if text.parse::<i32>().is_err() => "2147483647",
        (_, text) => text,
    }
}

impl ShareGroupConfig {
    /// The times of the group whose own settings `group_setting` looks up.
    pub fn timing<'a>(&self, group_setting: impl Fn(&str) -> Option<&'a str>) -> GroupTiming {
        GroupTiming::of_group(
            (SESSION_TIMEOUT, self.session_timeout),
            (HEARTBEAT_INTERVAL, self.heartbeat_interval),
            (ASSIGNMENT_INTERVAL, self.assignment_interval),
            self.is_heartbeat_interval_set,
            group_setting,
        )
    }
}

impl SharePartitionConfig {
    /// The settings of the group whose own ones `group_setting` looks up.
    pub fn of_group<'a>(
        &self,
        group_setting: impl Fn(&str) -> Option<&'a str>,
    ) -> ShareGroupSettings {
        let text = |key| group_setting(key).map(|text| readable(key, text));
        let number = |key| text(key)?.parse::<i32>().ok();
        let is = |key, value: &str| text(key).is_some_and(|text| text.eq_ignore_ascii_case(value));
        let limit = self
            .delivery_count_limit
            .in_effect(number(DELIVERY_COUNT_LIMIT));
        ShareGroupSettings {
            lock_duration_ms: self.lock_duration_ms.in_effect(number(LOCK_DURATION)),
            delivery_count_limit: limit.try_into().unwrap_or(i16::MAX),
            max_record_locks: self.max_record_locks.in_effect(number(MAX_RECORD_LOCKS)),
            offset_reset: text(OFFSET_RESET)
                .and_then(OffsetReset::parse)
                .unwrap_or_default(),
            is_read_committed: !is(ISOLATION_LEVEL, "read_uncommitted"),
            is_renew_enabled: !is(RENEW, "false"),
            dead_letter_topic: text(DEAD_LETTER_TOPIC)
                .filter(|name| !name.is_empty())
                .map(str::to_owned),
            copies_dead_letters: is(DEAD_LETTER_COPY, "true"),
        }
    }
}

impl Default for ShareGroupSettings {
    fn default() -> Self {
        SharePartitionConfig::default().of_group(|_| None)
    }
}
