//! Reads the broker's keys for groups with the consumer protocol, and checks them against each other.

use crate::error::ConfigError;
use crate::layers::{Entries, Layers};
use crate::settings::{BoundedMs, ConsumerGroupConfig, MigrationPolicy, ServerAssignor};

pub(crate) const PROTOCOLS: &str = "group.coordinator.rebalance.protocols";
const ASSIGNORS: &str = "group.consumer.assignors";
const SESSION_TIMEOUT: &str = "group.consumer.session.timeout.ms";
const HEARTBEAT_INTERVAL: &str = "group.consumer.heartbeat.interval.ms";
pub(crate) const ASSIGNMENT_INTERVAL: &str = "group.consumer.assignment.interval.ms";

pub(crate) fn consumer_group_config(
    layers: &Layers<'_>,
) -> Result<ConsumerGroupConfig, ConfigError> {
    let protocols: Vec<String> = layers.get(PROTOCOLS)?;
    let serves = |name: &str| protocols.iter().any(|protocol| protocol == name);
    if !serves("classic") {
        let reason = "disabling the 'classic' protocol is not supported";
        return Err(ConfigError::invalid(
            PROTOCOLS,
            &protocols.join(","),
            reason,
        ));
    }
    let config = ConsumerGroupConfig {
        is_enabled: serves("consumer"),
        max_size: layers.get("group.consumer.max.size")?,
        assignors: assignors(&layers.get::<Vec<String>>(ASSIGNORS)?)?,
        migration_policy: migration_policy(layers)?,
        regex_refresh_interval_ms: layers.get("group.consumer.regex.refresh.interval.ms")?,
        heartbeat_interval: bounded(layers, HEARTBEAT_INTERVAL)?,
        is_heartbeat_interval_set: layers.text(HEARTBEAT_INTERVAL).is_some(),
        session_timeout: bounded(layers, SESSION_TIMEOUT)?,
        assignment_interval: bounded(layers, ASSIGNMENT_INTERVAL)?,
    };
    if config.heartbeat_interval.default >= config.session_timeout.default {
        return Err(conflict(HEARTBEAT_INTERVAL, "less than", SESSION_TIMEOUT));
    }
    Ok(config)
}

pub(crate) fn conflict(key: &str, relation: &str, other: &str) -> ConfigError {
    ConfigError::Conflict(format!("{key} must be {relation} {other}"))
}

/// Reads the key `group.TYPE.NAME` with its bounds, `group.TYPE.min.NAME` and `group.TYPE.max.NAME`.
pub(crate) fn bounded(layers: &Layers<'_>, key: &str) -> Result<BoundedMs, ConfigError> {
    let of_type = key.trim_start_matches("group.");
    let bound = |word| format!("group.{}", of_type.replacen('.', word, 1));
    let (min_key, max_key) = (&bound(".min."), &bound(".max."));
    let (default, min, max) = (layers.get(key)?, layers.get(min_key)?, layers.get(max_key)?);
    if max < min {
        Err(conflict(max_key, "greater than or equal to", min_key))
    } else if default < min {
        Err(conflict(key, "greater than or equal to", min_key))
    } else if default > max {
        Err(conflict(key, "less than or equal to", max_key))
    } else {
        Ok(BoundedMs { default, min, max })
    }
}

fn built_in_assignor(name: &str) -> Option<ServerAssignor> {
    match name {
        "uniform" | "org.apache.kafka.coordinator.group.assignor.UniformAssignor" => {
            Some(ServerAssignor::Uniform)
        }
        "range" | "org.apache.kafka.coordinator.group.assignor.RangeAssignor" => {
            Some(ServerAssignor::Range)
        }
        _ => None,
    }
}

/// Whether the name is that of a Java class that is not built in. A file written for Apache Kafka may name one, so it
/// does not stop the start.
fn is_other_class(name: &str) -> bool {
    name.contains('.') && built_in_assignor(name).is_none()
}

/// What to say at start about assignors that are left out.
pub(crate) fn assignor_warnings(entries: &Entries) -> impl Iterator<Item = String> {
    classes_left_out(entries, ASSIGNORS, is_other_class)
}

/// A warning for each Java class in the list of assignors under `key`.
pub(crate) fn classes_left_out<'a>(
    entries: &'a Entries,
    key: &'static str,
    is_other_class: fn(&str) -> bool,
) -> impl Iterator<Item = String> + use<'a> {
    let names = entries.get(key).into_iter();
    let names = names.flat_map(|list| list.split(',')).map(str::trim);
    names
        .filter(move |name| is_other_class(name))
        .map(move |name| format!("{key}: {name} is ignored, because Java classes cannot be loaded"))
}

fn assignors(names: &[String]) -> Result<Vec<ServerAssignor>, ConfigError> {
    let refuse = |reason: &str| Err(ConfigError::invalid(ASSIGNORS, &names.join(","), reason));
    if names.is_empty() {
        return refuse("at least one of uniform, range is expected");
    }
    let mut assignors = Vec::new();
    for name in names.iter().filter(|name| !is_other_class(name)) {
        let Some(assignor) = built_in_assignor(name) else {
            return refuse(&format!(
                "uniform or range is expected in place of '{name}'"
            ));
        };
        if assignors.contains(&assignor) {
            return refuse(&format!("{} is there twice", assignor.name()));
        }
        assignors.push(assignor);
    }
    if assignors.is_empty() {
        return Ok(ConsumerGroupConfig::default().assignors);
    }
    Ok(assignors)
}

fn migration_policy(layers: &Layers<'_>) -> Result<MigrationPolicy, ConfigError> {
    let name: String = layers.get("group.consumer.migration.policy")?;
    // The table of keys lets no other name through.
    Ok(match name.to_ascii_lowercase().as_str() {
        "upgrade" => MigrationPolicy::Upgrade,
        "downgrade" => MigrationPolicy::Downgrade,
        "disabled" => MigrationPolicy::Disabled,
        _ => MigrationPolicy::Bidirectional,
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::settings::GroupTiming;
    use crate::{BrokerConfig, DynamicConfig, DynamicScope, StaticConfig};

    /// The keys that are read here.
    pub(crate) const KEYS: [&str; 14] = [
        PROTOCOLS,
        ASSIGNORS,
        SESSION_TIMEOUT,
        HEARTBEAT_INTERVAL,
        ASSIGNMENT_INTERVAL,
        "group.consumer.max.assignment.interval.ms",
        "group.consumer.max.heartbeat.interval.ms",
        "group.consumer.max.session.timeout.ms",
        "group.consumer.max.size",
        "group.consumer.migration.policy",
        "group.consumer.min.assignment.interval.ms",
        "group.consumer.min.heartbeat.interval.ms",
        "group.consumer.min.session.timeout.ms",
        "group.consumer.regex.refresh.interval.ms",
    ];

    fn config(entries: &str) -> Result<ConsumerGroupConfig, String> {
        let entries = entries.split(' ').filter_map(|entry| entry.split_once('='));
        StaticConfig::from_entries(entries)
            .and_then(|config| BrokerConfig::from_static(&config))
            .map(|config| config.consumer_groups())
            .map_err(|error| error.to_string())
    }

    #[test]
    fn the_keys_are_read() {
        assert_eq!(config(""), Ok(ConsumerGroupConfig::default()));
        let all = format!("{PROTOCOLS}=classic,consumer,share,streams");
        assert_eq!(config(&all), Ok(ConsumerGroupConfig::default()));
        let changed = config(&format!(
            "{PROTOCOLS}=classic group.consumer.max.size=3 group.consumer.migration.policy=Upgrade \
             {ASSIGNORS}=org.apache.kafka.coordinator.group.assignor.RangeAssignor,uniform \
             {HEARTBEAT_INTERVAL}=5000 group.consumer.regex.refresh.interval.ms=10000"
        ));
        let expected = ConsumerGroupConfig {
            is_enabled: false,
            max_size: 3,
            migration_policy: MigrationPolicy::Upgrade,
            assignors: vec![ServerAssignor::Range, ServerAssignor::Uniform],
            is_heartbeat_interval_set: true,
            regex_refresh_interval_ms: 10_000,
            ..ConsumerGroupConfig::default()
        };
        assert_eq!(changed, Ok(expected));
    }

    #[test]
    fn an_assignor_class_is_left_out_with_a_warning() {
        let assignors =
            |list| config(&format!("{ASSIGNORS}={list}")).map(|config| config.assignors);
        assert_eq!(
            assignors("com.example.Mine,range"),
            Ok(vec![ServerAssignor::Range])
        );
        assert_eq!(assignors("com.example.Mine"), assignors("uniform,range"));
        let given = StaticConfig::from_entries([(ASSIGNORS, "range, com.example.Mine")]);
        let notices = given.expect("entries").notices();
        assert!(
            matches!(&notices[..], [only] if only.to_string().contains("com.example.Mine is ignored")),
            "{notices:?}"
        );
    }

    #[test]
    fn keys_that_contradict_each_other_are_named() {
        for (entries, reason) in [
            (
                "group.coordinator.rebalance.protocols=consumer",
                "'classic' protocol",
            ),
            (
                "group.consumer.assignors=uniform,rnage",
                "in place of 'rnage'",
            ),
            ("group.consumer.assignors=", "at least one"),
            (
                "group.consumer.assignors=range,org.apache.kafka.coordinator.group.assignor.RangeAssignor",
                "range is there twice",
            ),
            (
                "group.consumer.session.timeout.ms=6000",
                "group.consumer.session.timeout.ms must be greater than or equal to group.consumer.min.session.timeout.ms",
            ),
            (
                "group.consumer.assignment.interval.ms=15001",
                "must be less than or equal to group.consumer.max.assignment.interval.ms",
            ),
            (
                "group.consumer.max.heartbeat.interval.ms=4999",
                "group.consumer.max.heartbeat.interval.ms must be greater than or equal to",
            ),
            (
                "group.consumer.min.session.timeout.ms=1 group.consumer.session.timeout.ms=5000",
                "must be less than group.consumer.session.timeout.ms",
            ),
        ] {
            let error = config(entries).expect_err(entries);
            assert!(error.contains(reason), "{entries}: {error}");
        }
    }

    #[test]
    fn an_interval_out_of_bounds_is_refused_when_set_and_held_to_them_when_stored() {
        let base = StaticConfig::from_entries([("node.id", "1")]).expect("entries");
        let config = DynamicConfig::new(base).expect("a configuration");
        let entries = [(ASSIGNMENT_INTERVAL, "20000"), ("max.connections", "7")];
        let entries = Entries::from(entries.map(|(key, value)| (key.to_owned(), value.to_owned())));
        let (scope, none) = (DynamicScope::AllBrokers, Entries::new());
        let change = |key: &str| config.validate(scope, &entries, &[key.to_owned()].into());
        let refusal = change(ASSIGNMENT_INTERVAL).expect_err("too long");
        assert!(
            refusal.contains("must be less than or equal to"),
            "{refusal}"
        );
        assert_eq!(change("max.connections"), Ok(()));
        assert_eq!(
            config
                .after_change(scope, &entries, &entries, &none)
                .map(drop),
            Ok(())
        );
        let now = config.apply(&entries, &none);
        assert_eq!(now.consumer_groups().assignment_interval.default, 15_000);
        assert_eq!(now.max_connections, 7);
    }

    #[test]
    fn a_groups_own_times_are_held_to_the_bounds() {
        let config = ConsumerGroupConfig::default();
        let timing = |session_timeout_ms, heartbeat_interval_ms, is_set, assignment_interval_ms| {
            GroupTiming {
                session_timeout_ms,
                heartbeat_interval_ms,
                is_heartbeat_interval_set: is_set,
                assignment_interval_ms,
            }
        };
        assert_eq!(config.timing(|_| None), timing(45_000, 5_000, false, 1_000));
        assert_eq!(
            config.timing(|_| Some(" 6000")),
            timing(45_000, 6_000, true, 6_000)
        );
        assert_eq!(
            config.timing(|_| Some("50000")),
            timing(50_000, 15_000, true, 15_000)
        );
    }
}
