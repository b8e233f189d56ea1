//! The settings of a single group (resources of type GROUP), which override the broker's.

use std::collections::BTreeMap;

use crate::settings::{
    ASSIGNMENT_INTERVAL, BoundedMs, ConsumerGroupConfig, HEARTBEAT_INTERVAL, SESSION_TIMEOUT,
};
use crate::share::{DEAD_LETTER_TOPIC, OffsetReset, ShareConfig, group as share};
use crate::value::{ConfigType, ConfigValue};

/// A key that a group may set.
#[derive(Debug, Clone, Copy)]
pub struct GroupKey {
    /// Kafka's dotted name. The broker's default of a number has the same behind `group.`.
    pub name: &'static str,
    /// What it does.
    pub doc: &'static str,
    kind: Kind,
}

#[derive(Debug, Clone, Copy)]
enum Kind {
    /// The least number under any bounds, and the broker's default and bounds.
    Number(i32, fn(&ConsumerGroupConfig, &ShareConfig) -> BoundedMs),
    /// With its default.
    Boolean(&'static str),
    /// The default, and what is wrong with a text.
    Text(&'static str, fn(&str) -> Option<String>),
}

/// The keys that a group with the consumer protocol may set. Their values are times in milliseconds.
pub const GROUP_KEYS: [GroupKey; 3] = [
    GroupKey {
        name: HEARTBEAT_INTERVAL,
        doc: "Heartbeat interval of the members with `group.protocol=consumer`.",
        kind: Kind::Number(1, |config, _| config.heartbeat_interval),
    },
    GroupKey {
        name: SESSION_TIMEOUT,
        doc: "Session time-out of the members with `group.protocol=consumer`.",
        kind: Kind::Number(1, |config, _| config.session_timeout),
    },
    GroupKey {
        name: ASSIGNMENT_INTERVAL,
        doc: "Shortest time between two assignments that the broker makes for the group.",
        kind: Kind::Number(0, |config, _| config.assignment_interval),
    },
];

const SHARE_GROUP_KEYS: [GroupKey; 11] = [
    GroupKey {
        name: share::HEARTBEAT_INTERVAL,
        doc: "Heartbeat interval of the members of a share group.",
        kind: Kind::Number(1, |_, config| config.groups.heartbeat_interval),
    },
    GroupKey {
        name: share::SESSION_TIMEOUT,
        doc: "Session time-out of the members of a share group.",
        kind: Kind::Number(1, |_, config| config.groups.session_timeout),
    },
    GroupKey {
        name: share::LOCK_DURATION,
        doc: "How long a delivered record is locked for its consumer.",
        kind: Kind::Number(1_000, |_, config| config.partitions.lock_duration_ms),
    },
    GroupKey {
        name: share::DELIVERY_COUNT_LIMIT,
        doc: "Times a record is delivered before it is given up.",
        kind: Kind::Number(2, |_, config| config.partitions.delivery_count_limit),
    },
    GroupKey {
        name: share::MAX_RECORD_LOCKS,
        doc: "Records of a partition from the first unfinished one on that may be delivered.",
        kind: Kind::Number(100, |_, config| config.partitions.max_record_locks),
    },
    GroupKey {
        name: share::ASSIGNMENT_INTERVAL,
        doc: "Shortest time between two assignments of a share group.",
        kind: Kind::Number(0, |_, config| config.groups.assignment_interval),
    },
    GroupKey {
        name: share::OFFSET_RESET,
        doc: "Where a share group starts in a topic that is new to it: `latest`, `earliest` or as in `by_duration:PT1H`.",
        kind: Kind::Text("latest", fault_of_offset_reset),
    },
    GroupKey {
        name: share::ISOLATION_LEVEL,
        doc: "With `read_committed`, a share group gets no records of open or aborted transactions.",
        kind: Kind::Text("read_uncommitted", fault_of_isolation_level),
    },
    GroupKey {
        name: share::RENEW,
        doc: "Whether the consumers of a share group may renew their locks.",
        kind: Kind::Boolean("true"),
    },
    GroupKey {
        name: DEAD_LETTER_TOPIC,
        doc: "Topic for the records that a share group rejects or gives up. Empty: none.",
        kind: Kind::Text("", |_| None),
    },
    GroupKey {
        name: share::DEAD_LETTER_COPY,
        doc: "Whether a dead letter has the key and the value of its record.",
        kind: Kind::Boolean("false"),
    },
];

/// How Apache Kafka's other keys of groups begin.
const UNSUPPORTED: [&str; 3] = [
    "streams.",
    "share.assignor.offload.enable",
    "consumer.assignor.offload.enable",
];

/// The keys of all kinds of group. Any group may set any of them, since it may not exist yet.
pub fn group_keys() -> impl Iterator<Item = GroupKey> {
    GROUP_KEYS.into_iter().chain(SHARE_GROUP_KEYS)
}

/// Judges `settings`, all that a group would have after a change; those of share groups by the default bounds. Keys that
/// a group cannot set may stay as they are in `previous`, since Apache Kafka may have stored them.
///
/// # Errors
/// A sentence for the client; the code is INVALID_CONFIG.
pub fn validate_group_settings(
    config: &ConsumerGroupConfig,
    settings: &BTreeMap<String, String>,
    previous: &BTreeMap<String, String>,
) -> Result<(), String> {
    validate_group(config, &ShareConfig::default(), settings, previous)
}

/// As [`validate_group_settings`], with the broker's settings for share groups.
///
/// # Errors
/// A sentence for the client; the code is INVALID_CONFIG.
pub fn validate_group(
    consumers: &ConsumerGroupConfig,
    shares: &ShareConfig,
    settings: &BTreeMap<String, String>,
    previous: &BTreeMap<String, String>,
) -> Result<(), String> {
    let changed = settings.iter();
    for (name, value) in changed.filter(|(name, value)| previous.get(*name) != Some(value)) {
        if UNSUPPORTED.iter().any(|start| name.starts_with(start)) {
            return Err(format!(
                "{name} cannot be set: it is not supported by this broker"
            ));
        }
        if !group_keys().any(|key| key.name == name) {
            return Err(format!("Unknown group config name: {name}"));
        }
        if name == DEAD_LETTER_TOPIC && !value.trim().is_empty() {
            let checked = shares.dead_letters.check_topic(value.trim());
            checked.map_err(|reason| format!("{name}: {reason}"))?;
        }
    }
    for key in group_keys() {
        if let Some(text) = settings.get(key.name) {
            key.check(text, consumers, shares)?;
        }
    }
    let own = |name: &str| settings.get(name).map(String::as_str);
    for (timing, session, heartbeat) in [
        (consumers.timing(own), SESSION_TIMEOUT, HEARTBEAT_INTERVAL),
        (
            shares.groups.timing(own),
            share::SESSION_TIMEOUT,
            share::HEARTBEAT_INTERVAL,
        ),
    ] {
        if timing.session_timeout_ms <= timing.heartbeat_interval_ms {
            return Err(format!("{session} must be greater than {heartbeat}"));
        }
    }
    Ok(())
}

impl GroupKey {
    /// The type of the value.
    #[doc(hidden)]
    pub fn config_type(&self) -> ConfigType {
        match self.kind {
            Kind::Number(..) => ConfigType::Int,
            Kind::Boolean(_) => ConfigType::Boolean,
            Kind::Text(..) => ConfigType::Text,
        }
    }

    /// The default, unless a key of the broker sets it.
    #[doc(hidden)]
    pub fn default(&self) -> Option<&'static str> {
        match self.kind {
            Kind::Number(..) => None,
            Kind::Boolean(default) | Kind::Text(default, _) => Some(default),
        }
    }

    fn check(
        &self,
        text: &str,
        consumers: &ConsumerGroupConfig,
        shares: &ShareConfig,
    ) -> Result<(), String> {
        let name = self.name;
        let invalid = |value: &str, fault: &str| {
            Err(format!(
                "Invalid value {value} for configuration {name}: {fault}"
            ))
        };
        match self.kind {
            Kind::Number(least, bounds) => {
                let BoundedMs { min, max, .. } = bounds(consumers, shares);
                match text.trim().parse::<i32>() {
                    Err(_) => invalid(text, "Not a number of type INT"),
                    Ok(number) if number < least => invalid(
                        &number.to_string(),
                        &format!("Value must be at least {least}"),
                    ),
                    Ok(number) if number < min || number > max => Err(format!(
                        "{name} must be in the range {min} to {max} inclusive."
                    )),
                    Ok(_) => Ok(()),
                }
            }
            Kind::Boolean(_) => match ConfigValue::parse(ConfigType::Boolean, text) {
                Some(_) => Ok(()),
                None => invalid(text, "Expected value to be either true or false"),
            },
            Kind::Text(_, fault_of) => {
                fault_of(text.trim()).map_or(Ok(()), |fault| invalid(text.trim(), &fault))
            }
        }
    }
}

fn fault_of_offset_reset(text: &str) -> Option<String> {
    OffsetReset::parse(text).is_none().then(|| {
        format!(
            "Invalid value `{text}` for configuration {}. The value must be either 'earliest', 'latest' or of the \
             format 'by_duration:<PnDTnHnMn.nS>'.",
            share::OFFSET_RESET
        )
    })
}

fn fault_of_isolation_level(text: &str) -> Option<String> {
    let levels = ["read_committed", "read_uncommitted"];
    (!levels.contains(&text)).then(|| format!("String must be one of: {}", levels.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn validate(settings: &str, previous: &str) -> Result<(), String> {
        let entries = |text: &str| {
            let entries = text.split(' ').filter_map(|entry| entry.split_once('='));
            entries
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .collect()
        };
        let mut config = ConsumerGroupConfig::default();
        config.session_timeout.min = 1;
        validate_group_settings(&config, &entries(settings), &entries(previous))
    }

    #[test]
    fn what_apache_kafka_stored_stays_and_blocks_nothing() {
        let stored = "streams.num.standby.replicas=1 errors.deadletterqueue.topic.name=elsewhere";
        assert_eq!(
            validate(&format!("{stored} {SESSION_TIMEOUT}=50000"), stored),
            Ok(())
        );
        assert_eq!(validate("", stored), Ok(()));
        for previous in ["", stored] {
            let refusal = validate("streams.num.standby.replicas=2", previous);
            let reason =
                "streams.num.standby.replicas cannot be set: it is not supported by this broker";
            assert_eq!(refusal, Err(reason.to_owned()));
        }
    }

    #[test]
    fn the_values_of_share_groups_are_judged() {
        for key in group_keys() {
            let default = key.default().map(|text| format!("{}={text}", key.name));
            assert_eq!(validate(&default.unwrap_or_default(), ""), Ok(()));
        }
        let good = "share.auto.offset.reset=by_duration:PT1H share.delivery.count.limit=10 \
            share.isolation.level=read_committed errors.deadletterqueue.topic.name=dlq.a";
        assert_eq!(validate(good, ""), Ok(()));
        for (settings, reason) in [
            ("share.delivery.count.limit=1", "must be at least 2"),
            ("share.delivery.count.limit=11", "range 2 to 10 inclusive."),
            ("share.record.lock.duration.ms=1000", "15000 to 60000"),
            ("share.partition.max.record.locks=x", "Not a number"),
            ("share.auto.offset.reset=none", "either 'earliest'"),
            ("share.isolation.level=READ_COMMITTED", "must be one of"),
            ("share.renew.acknowledge.enable=1", "true or false"),
            ("share.nothing=1", "Unknown group config name"),
            ("errors.deadletterqueue.topic.name=__a", "with '__'"),
            ("errors.deadletterqueue.topic.name=a", "start with 'dlq.'"),
        ] {
            let refusal = validate(settings, "").expect_err(settings);
            assert!(refusal.contains(reason), "{settings}: {refusal}");
        }
    }

    #[test]
    fn a_session_is_longer_than_the_heartbeat_interval_in_effect() {
        let refusal = Err(format!(
            "{SESSION_TIMEOUT} must be greater than {HEARTBEAT_INTERVAL}"
        ));
        assert_eq!(validate(&format!("{SESSION_TIMEOUT}=5001"), ""), Ok(()));
        assert_eq!(validate(&format!("{SESSION_TIMEOUT}=5000"), ""), refusal);
        assert_eq!(
            validate(
                &format!("{SESSION_TIMEOUT}=6000 {HEARTBEAT_INTERVAL}=6000"),
                ""
            ),
            refusal
        );
    }
}
