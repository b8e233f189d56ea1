//! The settings of Streams groups (KIP-1071): those of the broker, and those of one group.

use crate::consumer_groups::{PROTOCOLS, bounded, conflict};
use crate::error::ConfigError;
use crate::layers::{Entries, Layers};
use crate::settings::{BoundedMs, GroupTiming};

/// The name of the only assignor.
pub const STICKY_ASSIGNOR: &str = "sticky";
const STICKY_CLASS: &str = "org.apache.kafka.coordinator.group.streams.assignor.StickyTaskAssignor";

pub(crate) const ASSIGNORS: &str = "group.streams.assignors";
pub(crate) const ASSIGNMENT_INTERVAL: &str = "group.streams.assignment.interval.ms";
const SESSION_TIMEOUT: &str = "group.streams.session.timeout.ms";
const HEARTBEAT_INTERVAL: &str = "group.streams.heartbeat.interval.ms";
const STANDBY_REPLICAS: &str = "group.streams.num.standby.replicas";
const MAX_STANDBY_REPLICAS: &str = "group.streams.max.standby.replicas";
const TASK_OFFSET_INTERVAL: &str = "group.streams.task.offset.interval.ms";
const MIN_TASK_OFFSET_INTERVAL: &str = "group.streams.min.task.offset.interval.ms";
const TAGS: &str = "group.streams.rack.aware.assignment.tags";

/// The keys of one group.
pub(crate) mod group {
    pub(crate) const SESSION_TIMEOUT: &str = "streams.session.timeout.ms";
    pub(crate) const HEARTBEAT_INTERVAL: &str = "streams.heartbeat.interval.ms";
    pub(crate) const ASSIGNMENT_INTERVAL: &str = "streams.assignment.interval.ms";
    pub(crate) const INITIAL_DELAY: &str = "streams.initial.rebalance.delay.ms";
    pub(crate) const STANDBY_REPLICAS: &str = "streams.num.standby.replicas";
    pub(crate) const TASK_OFFSET_INTERVAL: &str = "streams.task.offset.interval.ms";
    pub(crate) const RECOVERY_LAG: &str = "streams.acceptable.recovery.lag";
    pub(crate) const TAGS: &str = "streams.rack.aware.assignment.tags";
    pub(crate) const ASSIGNOR: &str = "streams.assignor.name";
}

/// The broker's settings for Streams groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsConfig {
    /// Whether `group.coordinator.rebalance.protocols` names `streams`.
    pub is_enabled: bool,
    /// `group.streams.max.size`: members that a group may have.
    pub max_size: usize,
    /// `group.streams.session.timeout.ms` and its bounds.
    pub session_timeout: BoundedMs,
    /// `group.streams.heartbeat.interval.ms` and its bounds.
    pub heartbeat_interval: BoundedMs,
    /// Whether `group.streams.heartbeat.interval.ms` is set, be it to its default.
    pub is_heartbeat_interval_set: bool,
    /// `group.streams.assignment.interval.ms` and its bounds.
    pub assignment_interval: BoundedMs,
    /// `group.streams.initial.rebalance.delay.ms`, which has no upper bound.
    pub initial_rebalance_delay: BoundedMs,
    /// `group.streams.num.standby.replicas` and its upper bound, in replicas.
    pub standby_replicas: BoundedMs,
    /// `group.streams.max.warmup.replicas`
    pub max_warmup_replicas: i32,
    /// `group.streams.task.offset.interval.ms` and its lower bound.
    pub task_offset_interval: BoundedMs,
    /// `group.streams.acceptable.recovery.lag`
    pub acceptable_recovery_lag: i64,
    /// `group.streams.rack.aware.assignment.tags`
    pub rack_aware_tags: Vec<String>,
}

/// What is in effect for one Streams group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsGroupSettings {
    /// The session time-out and the intervals of heartbeats and assignments.
    pub timing: GroupTiming,
    /// `streams.initial.rebalance.delay.ms`
    pub initial_rebalance_delay_ms: i32,
    /// `streams.num.standby.replicas`
    pub standby_replicas: i32,
    /// `streams.task.offset.interval.ms`, which members are told.
    pub task_offset_interval_ms: i32,
    /// `streams.acceptable.recovery.lag`, which members are told.
    pub acceptable_recovery_lag: i64,
    /// `streams.rack.aware.assignment.tags`: a member that lacks one is told so.
    pub rack_aware_tags: Vec<String>,
}

impl StreamsConfig {
    pub(crate) fn from_layers(layers: &Layers<'_>) -> Result<Self, ConfigError> {
        check_assignors(&layers.get::<Vec<String>>(ASSIGNORS)?)?;
        let protocols: Vec<String> = layers.get(PROTOCOLS)?;
        let config = StreamsConfig {
            is_enabled: protocols.iter().any(|protocol| protocol == "streams"),
            max_size: layers.get("group.streams.max.size")?,
            heartbeat_interval: bounded(layers, HEARTBEAT_INTERVAL)?,
            is_heartbeat_interval_set: layers.text(HEARTBEAT_INTERVAL).is_some(),
            session_timeout: bounded(layers, SESSION_TIMEOUT)?,
            assignment_interval: bounded(layers, ASSIGNMENT_INTERVAL)?,
            initial_rebalance_delay: BoundedMs {
                default: layers.get("group.streams.initial.rebalance.delay.ms")?,
                min: 0,
                max: i32::MAX,
            },
            standby_replicas: BoundedMs {
                default: layers.get(STANDBY_REPLICAS)?,
                min: 0,
                max: layers.get(MAX_STANDBY_REPLICAS)?,
            },
            max_warmup_replicas: layers.get("group.streams.max.warmup.replicas")?,
            task_offset_interval: BoundedMs {
                default: layers.get(TASK_OFFSET_INTERVAL)?,
                min: layers.get(MIN_TASK_OFFSET_INTERVAL)?,
                max: i32::MAX,
            },
            acceptable_recovery_lag: layers.get("group.streams.acceptable.recovery.lag")?,
            rack_aware_tags: layers.get(TAGS)?,
        };
        if config.heartbeat_interval.default >= config.session_timeout.default {
            Err(conflict(HEARTBEAT_INTERVAL, "less than", SESSION_TIMEOUT))
        } else if config.standby_replicas.default > config.standby_replicas.max {
            let relation = "less than or equal to";
            Err(conflict(STANDBY_REPLICAS, relation, MAX_STANDBY_REPLICAS))
        } else if config.task_offset_interval.default < config.task_offset_interval.min {
            let (key, least) = (TASK_OFFSET_INTERVAL, MIN_TASK_OFFSET_INTERVAL);
            Err(conflict(key, "greater than or equal to", least))
        } else {
            Ok(config)
        }
    }

    /// The settings of the group whose own ones `group_setting` looks up. A stored number is held to the broker's
    /// bounds, which may have moved since it was set; one that cannot be read counts as not set.
    pub fn of_group<'a>(
        &self,
        group_setting: impl Fn(&str) -> Option<&'a str>,
    ) -> StreamsGroupSettings {
        let own = |key| group_setting(key)?.trim().parse::<i32>().ok();
        let in_effect = |bounds: BoundedMs, key| bounds.in_effect(own(key));
        let lag = group_setting(group::RECOVERY_LAG).and_then(|text| text.trim().parse().ok());
        StreamsGroupSettings {
            timing: GroupTiming::of_group(
                (group::SESSION_TIMEOUT, self.session_timeout),
                (group::HEARTBEAT_INTERVAL, self.heartbeat_interval),
                (group::ASSIGNMENT_INTERVAL, self.assignment_interval),
                self.is_heartbeat_interval_set,
                &group_setting,
            ),
            initial_rebalance_delay_ms: in_effect(
                self.initial_rebalance_delay,
                group::INITIAL_DELAY,
            ),
            standby_replicas: in_effect(self.standby_replicas, group::STANDBY_REPLICAS),
            task_offset_interval_ms: in_effect(
                self.task_offset_interval,
                group::TASK_OFFSET_INTERVAL,
            ),
            acceptable_recovery_lag: lag.unwrap_or(self.acceptable_recovery_lag),
            rack_aware_tags: match group_setting(group::TAGS) {
                Some(text) => {
                    let tags = text.split(',').map(str::trim).filter(|tag| !tag.is_empty());
                    tags.map(str::to_owned).collect()
                }
                None => self.rack_aware_tags.clone(),
            },
        }
    }
}

impl Default for StreamsConfig {
    fn default() -> Self {
        Self::from_layers(&Layers(Vec::new())).expect("the defaults in the table of keys agree")
    }
}

/// Whether the name is that of a Java class that is not built in. Such a class is left out with a warning.
fn is_other_class(name: &str) -> bool {
    name.contains('.') && name != STICKY_CLASS
}

fn check_assignors(names: &[String]) -> Result<(), ConfigError> {
    let is_known = |name: &String| name == STICKY_ASSIGNOR || name.contains('.');
    if names.is_empty() || !names.iter().all(is_known) {
        let list = names.join(",");
        return Err(ConfigError::invalid(ASSIGNORS, &list, "sticky is expected"));
    }
    Ok(())
}

/// What to say at start about assignors that are left out.
pub(crate) fn assignor_warnings(entries: &Entries) -> impl Iterator<Item = String> {
    crate::consumer_groups::classes_left_out(entries, ASSIGNORS, is_other_class)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::{DynamicConfig, DynamicScope, StaticConfig};

    /// Each key that acts, with a value that no other has.
    const CHANGED: &str = "group.coordinator.rebalance.protocols=classic group.streams.max.size=7 \
        group.streams.assignors=org.apache.kafka.coordinator.group.streams.assignor.StickyTaskAssignor \
        group.streams.session.timeout.ms=21 group.streams.min.session.timeout.ms=20 group.streams.max.session.timeout.ms=22 \
        group.streams.heartbeat.interval.ms=11 group.streams.min.heartbeat.interval.ms=10 \
        group.streams.max.heartbeat.interval.ms=12 group.streams.assignment.interval.ms=31 \
        group.streams.min.assignment.interval.ms=30 group.streams.max.assignment.interval.ms=32 \
        group.streams.initial.rebalance.delay.ms=40 group.streams.num.standby.replicas=3 group.streams.max.standby.replicas=4 \
        group.streams.max.warmup.replicas=9 group.streams.task.offset.interval.ms=51 group.streams.min.task.offset.interval.ms=50 \
        group.streams.acceptable.recovery.lag=60 group.streams.rack.aware.assignment.tags=zone,rack";

    fn pairs(text: &str) -> impl Iterator<Item = (&str, &str)> {
        text.split(' ').filter_map(|entry| entry.split_once('='))
    }

    /// The keys that are read here.
    pub(crate) fn keys() -> impl Iterator<Item = &'static str> {
        pairs(CHANGED).map(|(key, _)| key)
    }

    fn config(entries: &str) -> Result<DynamicConfig, String> {
        StaticConfig::from_entries(pairs(entries))
            .and_then(DynamicConfig::new)
            .map_err(|error| error.to_string())
    }

    #[test]
    fn the_keys_are_read() {
        let bounded = |default, min, max| BoundedMs { default, min, max };
        let expected = StreamsConfig {
            is_enabled: false,
            max_size: 7,
            session_timeout: bounded(21, 20, 22),
            heartbeat_interval: bounded(11, 10, 12),
            is_heartbeat_interval_set: true,
            assignment_interval: bounded(31, 30, 32),
            initial_rebalance_delay: bounded(40, 0, i32::MAX),
            standby_replicas: bounded(3, 0, 4),
            task_offset_interval: bounded(51, 50, i32::MAX),
            acceptable_recovery_lag: 60,
            max_warmup_replicas: 9,
            rack_aware_tags: vec!["zone".to_owned(), "rack".to_owned()],
        };
        assert_eq!(config(CHANGED).expect("valid").current().streams, expected);
        assert!(StreamsConfig::default().is_enabled);
    }

    #[test]
    fn keys_that_contradict_each_other_are_named() {
        for (entry, reason) in [
            (
                "session.timeout.ms=6000",
                "or equal to group.streams.min.session",
            ),
            (
                "num.standby.replicas=3",
                "or equal to group.streams.max.standby",
            ),
            (
                "task.offset.interval.ms=1",
                "or equal to group.streams.min.task",
            ),
            ("assignors=stiky", "sticky is expected"),
            ("assignors=", "sticky is expected"),
            ("rack.aware.assignment.tags=a,b,a", "without duplicates"),
        ] {
            let error = config(&format!("group.streams.{entry}")).expect_err(entry);
            assert!(error.contains(reason), "{entry}: {error}");
        }
    }

    #[test]
    fn what_has_no_effect_is_warned_of() {
        for (key, value) in [
            (ASSIGNORS, "com.example.Mine,sticky"),
            ("group.streams.num.warmup.replicas", "5"),
        ] {
            let given = StaticConfig::from_entries([(key, value)]).expect("entries");
            let notices = given.notices();
            assert!(
                matches!(&notices[..], [only] if only.to_string().contains(key)),
                "{notices:?}"
            );
            DynamicConfig::new(given).expect("no reason to stop");
        }
    }

    #[test]
    fn the_assignment_interval_changes_at_run_time_within_its_bounds() {
        let config = config("node.id=1").expect("valid");
        let entries = Entries::from([(ASSIGNMENT_INTERVAL.to_owned(), "20000".to_owned())]);
        let changed = [ASSIGNMENT_INTERVAL.to_owned()].into();
        let refusal = config.validate(DynamicScope::AllBrokers, &entries, &changed);
        assert!(
            refusal
                .expect_err("too long")
                .contains("less than or equal")
        );
        config.apply(&entries, &Entries::new());
        assert_eq!(config.current().streams.assignment_interval.default, 15_000);
    }

    #[test]
    fn a_groups_own_settings_are_held_to_the_bounds() {
        let of_group = |own: &str| {
            let lookup = |key: &str| Some(pairs(own).find(|pair| pair.0 == key)?.1);
            StreamsConfig::default().of_group(lookup)
        };
        let defaults = StreamsGroupSettings {
            timing: GroupTiming {
                session_timeout_ms: 45_000,
                heartbeat_interval_ms: 5_000,
                is_heartbeat_interval_set: false,
                assignment_interval_ms: 1_000,
            },
            initial_rebalance_delay_ms: 3_000,
            standby_replicas: 0,
            task_offset_interval_ms: 60_000,
            acceptable_recovery_lag: 10_000,
            rack_aware_tags: Vec::new(),
        };
        assert_eq!(of_group("streams.num.standby.replicas=x"), defaults);
        let own = of_group(
            "streams.session.timeout.ms=70000 streams.heartbeat.interval.ms=6000 streams.assignment.interval.ms=0 \
             streams.initial.rebalance.delay.ms=1 streams.num.standby.replicas=9 streams.task.offset.interval.ms=2 \
             streams.acceptable.recovery.lag=5000000000 streams.rack.aware.assignment.tags=zone",
        );
        let expected = StreamsGroupSettings {
            timing: GroupTiming {
                session_timeout_ms: 60_000,
                heartbeat_interval_ms: 6_000,
                is_heartbeat_interval_set: true,
                assignment_interval_ms: 0,
            },
            initial_rebalance_delay_ms: 1,
            standby_replicas: 2,
            task_offset_interval_ms: 15_000,
            acceptable_recovery_lag: 5_000_000_000,
            rack_aware_tags: vec!["zone".to_owned()],
        };
        assert_eq!(own, expected);
    }
}
