//! The settings of a single group (resources of type GROUP), which override the broker's.

use std::collections::BTreeMap;

use crate::settings::{
    ASSIGNMENT_INTERVAL, BoundedMs, ConsumerGroupConfig, HEARTBEAT_INTERVAL, SESSION_TIMEOUT,
};

/// A key that a group may set. Its value is a time in milliseconds.
#[derive(Debug, Clone, Copy)]
pub struct GroupKey {
    /// Kafka's dotted name. The broker's default has the same behind `group.`.
    pub name: &'static str,
    /// What it does.
    pub doc: &'static str,
    least: i32,
    bounds: fn(&ConsumerGroupConfig) -> BoundedMs,
}

/// The keys that a group may set.
pub const GROUP_KEYS: [GroupKey; 3] = [
    GroupKey {
        name: HEARTBEAT_INTERVAL,
        doc: "Heartbeat interval of the members with `group.protocol=consumer`.",
        least: 1,
        bounds: |config| config.heartbeat_interval,
    },
    GroupKey {
        name: SESSION_TIMEOUT,
        doc: "Session time-out of the members with `group.protocol=consumer`.",
        least: 1,
        bounds: |config| config.session_timeout,
    },
    GroupKey {
        name: ASSIGNMENT_INTERVAL,
        doc: "Shortest time between two assignments that the broker makes for the group.",
        least: 0,
        bounds: |config| config.assignment_interval,
    },
];

/// How Apache Kafka's other keys of groups begin.
const UNSUPPORTED: [&str; 4] = [
    "share.",
    "streams.",
    "errors.deadletterqueue.",
    "consumer.assignor.offload.enable",
];

/// Judges `settings`, all that a group would have after a change. Other keys than [`GROUP_KEYS`] may stay as they are in
/// `previous`, since Apache Kafka may have stored them.
///
/// # Errors
/// A sentence for the client; the code is INVALID_CONFIG.
pub fn validate_group_settings(
    config: &ConsumerGroupConfig,
    settings: &BTreeMap<String, String>,
    previous: &BTreeMap<String, String>,
) -> Result<(), String> {
    for (name, value) in settings {
        if previous.get(name) == Some(value) || GROUP_KEYS.iter().any(|key| key.name == name) {
            continue;
        }
        return Err(
            match UNSUPPORTED.iter().any(|start| name.starts_with(start)) {
                true => format!("{name} cannot be set: it is not supported by this broker"),
                false => format!("Unknown group config name: {name}"),
            },
        );
    }
    for key in GROUP_KEYS {
        if let Some(text) = settings.get(key.name) {
            key.check(text, config)?;
        }
    }
    let timing = config.timing(|name| settings.get(name).map(String::as_str));
    if timing.session_timeout_ms <= timing.heartbeat_interval_ms {
        return Err(format!(
            "{SESSION_TIMEOUT} must be greater than {HEARTBEAT_INTERVAL}"
        ));
    }
    Ok(())
}

impl GroupKey {
    fn check(&self, text: &str, config: &ConsumerGroupConfig) -> Result<(), String> {
        let GroupKey { name, least, .. } = *self;
        let BoundedMs { min, max, .. } = (self.bounds)(config);
        match text.trim().parse::<i32>() {
            Err(_) => Err(format!(
                "Invalid value {text} for configuration {name}: Not a number of type INT"
            )),
            Ok(ms) if ms < least => Err(format!(
                "Invalid value {ms} for configuration {name}: Value must be at least {least}"
            )),
            Ok(ms) if ms < min || ms > max => Err(format!(
                "{name} must be in the range {min} to {max} inclusive."
            )),
            Ok(_) => Ok(()),
        }
    }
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
        let stored = "share.isolation.level=read_committed";
        assert_eq!(
            validate(&format!("{stored} {SESSION_TIMEOUT}=50000"), stored),
            Ok(())
        );
        assert_eq!(validate("", stored), Ok(()));
        for (settings, previous) in [
            (stored, ""),
            ("share.isolation.level=read_uncommitted", stored),
        ] {
            let refusal = "share.isolation.level cannot be set: it is not supported by this broker";
            assert_eq!(validate(settings, previous), Err(refusal.to_owned()));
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
