//! The settings of a single group (resources of type GROUP), which override the broker's.

use std::collections::BTreeMap;

use crate::keys;
use crate::settings::{
    ASSIGNMENT_INTERVAL, BoundedMs, ConsumerGroupConfig, HEARTBEAT_INTERVAL, SESSION_TIMEOUT,
};
use crate::share::{DEAD_LETTER_TOPIC, OffsetReset, ShareConfig, group as share};
use crate::streams::{STICKY_ASSIGNOR, StreamsConfig, group as streams};
use crate::value::{ConfigType, ConfigValue};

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
    Number(i32, fn(BrokerSettings<'_>) -> BoundedMs),
    /// A number from 0 to the broker's upper bound.
    Count(fn(BrokerSettings<'_>) -> i32),
    /// A long number that is not negative, with the broker's default.
    Long,
    /// The keys of client tags, with the broker's default.
    Tags,
    /// The name of an assignor of Streams groups, with the broker's default.
    Assignor,
    /// With its default, unless that is the broker's.
    Boolean(Option<&'static str>),
    /// The default, and what is wrong with a text.
    Text(&'static str, fn(&str) -> Option<String>),
}

/// What the broker has set for each kind of group.
#[derive(Clone, Copy)]
pub(crate) struct BrokerSettings<'a> {
    pub(crate) consumers: &'a ConsumerGroupConfig,
    pub(crate) shares: &'a ShareConfig,
    pub(crate) streams: &'a StreamsConfig,
}

/// The keys that a group with the consumer protocol may set. Their values are times in milliseconds.
pub const GROUP_KEYS: [GroupKey; 3] = [
    GroupKey {
        name: HEARTBEAT_INTERVAL,
        doc: "Heartbeat interval of the members with `group.protocol=consumer`.",
        kind: Kind::Number(1, |of| of.consumers.heartbeat_interval),
    },
    GroupKey {
        name: SESSION_TIMEOUT,
        doc: "Session timeout of the members with `group.protocol=consumer`.",
        kind: Kind::Number(1, |of| of.consumers.session_timeout),
    },
    GroupKey {
        name: ASSIGNMENT_INTERVAL,
        doc: "Minimum time between two partition assignments that the broker computes for a consumer group.",
        kind: Kind::Number(0, |of| of.consumers.assignment_interval),
    },
];

const SHARE_GROUP_KEYS: [GroupKey; 11] = [
    GroupKey {
        name: share::HEARTBEAT_INTERVAL,
        doc: "Heartbeat interval of the members of a share group.",
        kind: Kind::Number(1, |of| of.shares.groups.heartbeat_interval),
    },
    GroupKey {
        name: share::SESSION_TIMEOUT,
        doc: "Session timeout of the members of a share group.",
        kind: Kind::Number(1, |of| of.shares.groups.session_timeout),
    },
    GroupKey {
        name: share::LOCK_DURATION,
        doc: "How long a delivered record is locked for its consumer.",
        kind: Kind::Number(1_000, |of| of.shares.partitions.lock_duration_ms),
    },
    GroupKey {
        name: share::DELIVERY_COUNT_LIMIT,
        doc: "Maximum number of delivery attempts for a record in a share group.",
        kind: Kind::Number(2, |of| of.shares.partitions.delivery_count_limit),
    },
    GroupKey {
        name: share::MAX_RECORD_LOCKS,
        doc: "Maximum number of in-flight records per partition of a share group, counted from the first record \
             whose delivery is not complete.",
        kind: Kind::Number(100, |of| of.shares.partitions.max_record_locks),
    },
    GroupKey {
        name: share::ASSIGNMENT_INTERVAL,
        doc: "Minimum time between two assignments of a share group.",
        kind: Kind::Number(0, |of| of.shares.groups.assignment_interval),
    },
    GroupKey {
        name: share::OFFSET_RESET,
        doc: "Where a share group starts reading a topic that it has not read before: `latest`, `earliest`, or an \
             age such as `by_duration:PT1H`.",
        kind: Kind::Text("latest", fault_of_offset_reset),
    },
    GroupKey {
        name: share::ISOLATION_LEVEL,
        doc: "With `read_committed`, a share group gets no records of open or aborted transactions.",
        kind: Kind::Text("read_committed", fault_of_isolation_level),
    },
    GroupKey {
        name: share::RENEW,
        doc: "Whether the consumers of a share group may renew their locks.",
        kind: Kind::Boolean(Some("true")),
    },
    GroupKey {
        name: DEAD_LETTER_TOPIC,
        doc: "Dead-letter topic for records that a share group rejects or that reach the delivery limit. Empty \
             disables the dead-letter queue.",
        kind: Kind::Text("", |_| None),
    },
    GroupKey {
        name: share::DEAD_LETTER_COPY,
        doc: "Whether a record in the dead-letter topic includes the key and value of the original record.",
        kind: Kind::Boolean(Some("false")),
    },
];

const STREAMS_GROUP_KEYS: [GroupKey; 9] = [
    GroupKey {
        name: streams::HEARTBEAT_INTERVAL,
        doc: "Heartbeat interval of the members of a Streams group.",
        kind: Kind::Number(1, |of| of.streams.heartbeat_interval),
    },
    GroupKey {
        name: streams::SESSION_TIMEOUT,
        doc: "Session timeout of the members of a Streams group.",
        kind: Kind::Number(1, |of| of.streams.session_timeout),
    },
    GroupKey {
        name: streams::ASSIGNMENT_INTERVAL,
        doc: "Minimum time between two assignments of a Streams group.",
        kind: Kind::Number(0, |of| of.streams.assignment_interval),
    },
    GroupKey {
        name: streams::INITIAL_DELAY,
        doc: "How long the first assignment of an empty Streams group waits for more members.",
        kind: Kind::Number(0, |of| of.streams.initial_rebalance_delay),
    },
    GroupKey {
        name: streams::STANDBY_REPLICAS,
        doc: "Number of standby replicas of each stateful task.",
        kind: Kind::Count(|of| of.streams.standby_replicas.max),
    },
    GroupKey {
        name: streams::ASSIGNOR,
        doc: "Assignor of a Streams group. `sticky` is the only one.",
        kind: Kind::Assignor,
    },
    GroupKey {
        name: streams::TAGS,
        doc: "Client tag keys that members of a Streams group should set for rack-aware assignment. The assignor \
             ignores them.",
        kind: Kind::Tags,
    },
    GroupKey {
        name: streams::TASK_OFFSET_INTERVAL,
        doc: "How often the members of a Streams group report the offsets of their tasks.",
        kind: Kind::Number(1, |of| of.streams.task_offset_interval),
    },
    GroupKey {
        name: streams::RECOVERY_LAG,
        doc: "Maximum lag at which a Streams task counts as caught up. The broker passes this value on to the \
             group's members.",
        kind: Kind::Long,
    },
];

const OFFLOAD_DOC: &str = "Has no effect, because the broker computes an assignment while it handles the heartbeat that needs it.";

/// Keys that Apache Kafka 4.4 takes, and that change nothing for a member there or here.
const KEYS_WITHOUT_EFFECT: [GroupKey; 4] = [
    GroupKey {
        name: "streams.num.warmup.replicas",
        doc: "Has no effect: as in Apache Kafka 4.4, the assignor assigns no warm-up tasks.",
        kind: Kind::Count(|of| of.streams.max_warmup_replicas),
    },
    GroupKey {
        name: "consumer.assignor.offload.enable",
        doc: OFFLOAD_DOC,
        kind: Kind::Boolean(None),
    },
    GroupKey {
        name: "share.assignor.offload.enable",
        doc: OFFLOAD_DOC,
        kind: Kind::Boolean(None),
    },
    GroupKey {
        name: "streams.assignor.offload.enable",
        doc: OFFLOAD_DOC,
        kind: Kind::Boolean(None),
    },
];

/// The keys of all kinds of group. Any group may set any of them, since it may not exist yet.
pub fn group_keys() -> impl Iterator<Item = GroupKey> {
    GROUP_KEYS
        .into_iter()
        .chain(SHARE_GROUP_KEYS)
        .chain(STREAMS_GROUP_KEYS)
        .chain(KEYS_WITHOUT_EFFECT)
}

/// Checks `settings`, all that a group would have after a change, against the broker's bounds. What stays as it is in
/// `previous` is not judged: Apache Kafka may have stored it, or the bounds may have moved since.
///
/// # Errors
/// A sentence for the client; the code is INVALID_CONFIG.
pub fn validate_group(
    consumers: &ConsumerGroupConfig,
    shares: &ShareConfig,
    streams: &StreamsConfig,
    settings: &BTreeMap<String, String>,
    previous: &BTreeMap<String, String>,
) -> Result<(), String> {
    let is_changed = |name: &str| previous.get(name) != settings.get(name);
    for (name, value) in settings.iter().filter(|(name, _)| is_changed(name)) {
        if !group_keys().any(|key| key.name == name) {
            return Err(format!("Unknown group config name: {name}"));
        }
        if name == DEAD_LETTER_TOPIC && !value.trim().is_empty() {
            let checked = shares.dead_letters.check_topic(value.trim());
            checked.map_err(|reason| format!("{name}: {reason}"))?;
        }
        if name == streams::ASSIGNOR && value.trim() != STICKY_ASSIGNOR {
            return Err(format!(
                "{name} '{}' is not a registered task assignor. Registered assignors are: [{STICKY_ASSIGNOR}].",
                value.trim()
            ));
        }
    }
    let broker = BrokerSettings {
        consumers,
        shares,
        streams,
    };
    for key in group_keys() {
        if let Some(text) = settings.get(key.name).filter(|_| is_changed(key.name)) {
            key.check(text, broker)?;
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
        (
            streams.of_group(own).timing,
            streams::SESSION_TIMEOUT,
            streams::HEARTBEAT_INTERVAL,
        ),
    ] {
        if timing.session_timeout_ms <= timing.heartbeat_interval_ms
            && (is_changed(session) || is_changed(heartbeat))
        {
            return Err(format!("{session} must be greater than {heartbeat}"));
        }
    }
    Ok(())
}

impl GroupKey {
    pub fn config_type(&self) -> ConfigType {
        match self.kind {
            Kind::Number(..) | Kind::Count(_) => ConfigType::Int,
            Kind::Long => ConfigType::Long,
            Kind::Tags => ConfigType::List,
            Kind::Boolean(_) => ConfigType::Boolean,
            Kind::Text(..) | Kind::Assignor => ConfigType::Text,
        }
    }

    /// The default, unless a key of the broker sets it.
    pub fn default(&self) -> Option<&'static str> {
        match self.kind {
            Kind::Number(..) | Kind::Count(_) | Kind::Long | Kind::Tags | Kind::Assignor => None,
            Kind::Boolean(default) => default,
            Kind::Text(default, _) => Some(default),
        }
    }

    /// Whether DescribeConfigs leaves it out unless it is set, as in Kafka.
    pub fn is_internal(&self) -> bool {
        keys::find(&format!("group.{}", self.name)).is_some_and(|key| key.internal)
    }

    /// The value with which a stored `text` acts; `None` if it counts as not set.
    pub(crate) fn in_effect(&self, text: &str, broker: BrokerSettings<'_>) -> Option<String> {
        let text = share::readable(self.name, text);
        let number = text.parse::<i32>().ok();
        match self.kind {
            Kind::Number(_, bounds) => Some(bounds(broker).in_effect(Some(number?)).to_string()),
            Kind::Count(max) => Some(number?.min(max(broker)).max(0).to_string()),
            Kind::Assignor => Some(STICKY_ASSIGNOR.to_owned()),
            _ => self.check(text, broker).is_ok().then(|| text.to_owned()),
        }
    }

    fn check(&self, text: &str, broker: BrokerSettings<'_>) -> Result<(), String> {
        let name = self.name;
        let invalid = |value: &str, fault: &str| {
            format!("Invalid value {value} for configuration {name}: {fault}")
        };
        let number = |least: i32| match ConfigValue::parse(self.config_type(), text) {
            Some(ConfigValue::Integer(number)) if number >= least.into() => Ok(number),
            Some(number) => Err(invalid(
                &number.to_string(),
                &format!("Value must be at least {least}"),
            )),
            None => {
                let of_type = self.config_type().name().to_uppercase();
                Err(invalid(text, &format!("Not a number of type {of_type}")))
            }
        };
        let fault = match self.kind {
            Kind::Number(least, bounds) => {
                let BoundedMs { min, max, .. } = bounds(broker);
                let is_within = (min.into()..=max.into()).contains(&number(least)?);
                (!is_within).then(|| match max {
                    i32::MAX => format!("{name} must be greater than or equal to {min}"),
                    _ => format!("{name} must be in the range {min} to {max} inclusive."),
                })
            }
            Kind::Count(max) => (number(0)? > max(broker).into())
                .then(|| format!("{name} must be less than or equal to {}", max(broker))),
            Kind::Long => number(0).err(),
            Kind::Tags => ConfigValue::parse(ConfigType::List, text)
                .is_none()
                .then(|| format!("{name} must not contain empty or duplicate tag keys.")),
            // Judged when it changes: Apache Kafka may have stored the name of a class of its own.
            Kind::Assignor => None,
            Kind::Boolean(_) => ConfigValue::parse(ConfigType::Boolean, text)
                .is_none()
                .then(|| invalid(text, "Expected value to be either true or false")),
            Kind::Text(_, fault_of) => {
                fault_of(text.trim()).map(|fault| invalid(text.trim(), &fault))
            }
        };
        fault.map_or(Ok(()), Err)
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
mod tests;
