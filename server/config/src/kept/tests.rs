use super::*;
use crate::{DynamicConfig, StaticConfig};

fn config(given: &str) -> DynamicConfig {
    let entries = given
        .split_whitespace()
        .map(|it| it.split_once('=').unwrap());
    DynamicConfig::new(StaticConfig::from_entries(entries).unwrap()).unwrap()
}

fn retention(given: &str, remembered: &str, dynamic: Option<&str>) -> String {
    let config = config(given);
    config.remember(&BTreeMap::from([(RETENTION_MS, remembered)]));
    let all_brokers = Entries::from_iter(dynamic.map(|it| (RETENTION_MS.into(), it.into())));
    SETTINGS[0].value(&config.apply(&all_brokers, &Entries::new()))
}

#[test]
fn only_a_value_that_keeps_more_than_the_default_is_to_be_remembered() {
    for (given, key, value) in [
        ("log.retention.hours=-1", RETENTION_MS, Some("-1")),
        (
            "log.retention.minutes=20160",
            RETENTION_MS,
            Some("1209600000"),
        ),
        ("log.retention.hours=168", RETENTION_MS, None),
        (
            "log.retention.hours=-1 log.retention.ms=5",
            RETENTION_MS,
            None,
        ),
        (
            "log.cleanup.policy=compact",
            "log.cleanup.policy",
            Some("compact"),
        ),
        ("log.cleanup.policy=", "log.cleanup.policy", Some("")),
        (
            "log.cleanup.policy=compact,delete",
            "log.cleanup.policy",
            None,
        ),
        (
            "offsets.retention.minutes=20160",
            OFFSETS_RETENTION,
            Some("20160"),
        ),
        (
            "schema.registry.compatibility.level=FORWARD",
            LEVEL,
            Some("FORWARD"),
        ),
        ("schema.registry.compatibility.level=none", LEVEL, None),
    ] {
        let stated = config(given).written_data_settings();
        assert_eq!(stated, [(key, value.map(str::to_owned))], "{given}");
    }
    assert_eq!(config("").written_data_settings(), []);
}

#[test]
fn a_remembered_value_gives_way_to_written_and_dynamic_ones() {
    assert_eq!(retention("", "-1", None), "-1");
    assert_eq!(retention("log.retention.hours=1", "-1", None), "3600000");
    assert_eq!(retention("", "-1", Some("5")), "5");
    assert_eq!(retention("", "unreadable", None), "604800000");
}

#[test]
fn a_dead_key_is_refused_with_the_right_spelling_if_it_asks_for_more() {
    for (given, right) in [
        ("log.retention.days=365", "log.retention.ms=31536000000"),
        ("log.retention.hour=8760", "log.retention.ms=31536000000"),
        ("log.retension.hours=-1", "log.retention.ms=-1"),
        ("retention.ms=31536000000", "log.retention.ms=31536000000"),
        ("LOG_RETENTION_MINUTES=20160", "log.retention.ms=1209600000"),
        (
            "log.retention.days=365#year",
            "log.retention.ms=31536000000",
        ),
        ("log.retention=30d", "log.retention.ms=2592000000"),
        (
            "log.retention.days=2 log.retention.hours=24",
            "log.retention.ms=172800000",
        ),
        (
            "offset.retention.days=14",
            "offsets.retention.minutes=20160",
        ),
        ("cleanup.policy=compact", "log.cleanup.policy=compact"),
        (
            "retention.bytes=-1 log.retention.bytes=5",
            "log.retention.bytes=-1",
        ),
    ] {
        let error = config(given)
            .check_dead_keys()
            .expect_err(given)
            .to_string();
        assert!(error.contains(&format!("write {right} ")), "{error}");
    }
}

#[test]
fn other_dead_keys_start() {
    for given in [
        "log.retention.days=7",
        "log.retention.days=",
        "log.retention.days=365 log.retention.ms=-1",
        "log.retention.byte=1073741824",
        "log.retention.size=1073741824",
        "log.retention.check.interval=99999999999",
        "cleanup.policy=delete",
        "cleanup.policy=",
        "confluent.metrics.reporter.topic.retention.ms=-1",
        "zookeeper.connect=a:1",
    ] {
        assert_eq!(config(given).check_dead_keys(), Ok(()), "{given}");
    }
}
