use super::*;

fn parse(key: &str, value: &str) -> Result<LogConfig, ConfigError> {
    LogConfig::from_overrides(&BTreeMap::new(), [(key, value)])
}

#[test]
fn defaults_of_the_table_and_of_the_struct_are_the_same() {
    let defaults: BTreeMap<&'static str, String> = TOPIC_CONFIG_KEYS
        .iter()
        .filter_map(|key| Some((key.name, key.default?.to_owned())))
        .collect();
    assert_eq!(
        LogConfig::from_overrides(&defaults, []).expect("defaults are valid"),
        of_plain_topic()
    );
}

/// The config of a topic for which nobody has chosen anything.
fn of_plain_topic() -> LogConfig {
    LogConfig {
        ages_from_arrival: true,
        ..LogConfig::default()
    }
}

#[test]
fn a_value_is_spelled_the_same_after_it_was_read() {
    for key in TOPIC_CONFIG_KEYS {
        if let Some(default) = key.default {
            let value = key.parse(default).expect("a default is valid");
            assert_eq!(value.to_string(), default, "{}", key.name);
        }
    }
}

#[test]
fn bad_values_are_refused_with_kafkas_words() {
    let table = [
        (
            "retention.ms",
            "-2",
            "Invalid value -2 for configuration retention.ms: Value must be at least -1",
        ),
        (
            "retention.ms",
            "abc",
            "Invalid value abc for configuration retention.ms: Not a number of type LONG",
        ),
        (
            "segment.bytes",
            "99999999999",
            "Invalid value 99999999999 for configuration segment.bytes: Not a number of type INT",
        ),
        (
            "segment.bytes",
            "10",
            "Invalid value 10 for configuration segment.bytes: Value must be at least 1048576",
        ),
        (
            "cleanup.policy",
            "foo",
            "Invalid value foo for configuration cleanup.policy: String must be one of: compact, delete",
        ),
        (
            "unclean.leader.election.enable",
            "yes",
            "Invalid value yes for configuration unclean.leader.election.enable: Expected value to be either true or false",
        ),
        (
            "compression.type",
            "none",
            "Invalid value none for configuration compression.type: String must be one of: uncompressed, zstd, lz4, snappy, gzip, producer",
        ),
        (
            "compression.gzip.level",
            "0",
            "Invalid value 0 for configuration compression.gzip.level: Value must be between 1 and 9 or equal to -1",
        ),
        (
            "compression.zstd.level",
            "23",
            "Invalid value 23 for configuration compression.zstd.level: Value must be no more than 22",
        ),
        (
            "min.cleanable.dirty.ratio",
            "1.1",
            "Invalid value 1.1 for configuration min.cleanable.dirty.ratio: Value must be no more than 1",
        ),
        (
            "message.timestamp.type",
            "createtime",
            "Invalid value createtime for configuration message.timestamp.type: String must be one of: CreateTime, LogAppendTime",
        ),
        (
            "index.interval.bytes",
            "",
            "Invalid value  for configuration index.interval.bytes: Not a number of type INT",
        ),
        ("foo.bar", "1", "Unknown topic config name: foo.bar"),
    ];
    for (key, value, text) in table {
        assert_eq!(parse(key, value).expect_err(key).to_string(), text);
    }
    assert!(parse("cleanup.policy", "delete,").is_err());
    assert!(parse("min.cleanable.dirty.ratio", "NaN").is_err());
    assert!(parse("leader.replication.throttled.replicas", "1-2").is_err());
    assert!(parse("leader.replication.throttled.replicas", "*").is_ok());
    assert!(parse("follower.replication.throttled.replicas", "0:1,1:2").is_ok());
    assert!(parse("highwater.observer.replicas", "1,-2").is_err());
    assert!(parse("highwater.observer.replicas", "one").is_err());
}

#[test]
fn tiered_storage_is_refused_and_its_other_settings_change_nothing() {
    assert!(matches!(
        parse("remote.storage.enable", "true"),
        Err(ConfigError::NotSupported { .. })
    ));
    for (key, value) in [
        ("remote.storage.enable", "false"),
        ("local.retention.ms", "5"),
        ("local.retention.bytes", "5"),
        ("remote.log.copy.disable", "true"),
        ("remote.copy.lag.ms", "5"),
        ("remote.copy.lag.bytes", "5"),
        ("remote.log.delete.on.disable", "true"),
    ] {
        assert_eq!(parse(key, value), Ok(of_plain_topic()), "{key}");
    }
    assert!(parse("local.retention.ms", "-3").is_err());
}

#[test]
fn lists_are_trimmed_and_rid_of_repeats() {
    let both = CleanupPolicy {
        delete: true,
        compact: true,
    };
    let policy = |text| parse("cleanup.policy", text).map(|config| config.cleanup_policy);
    assert_eq!(policy(" delete , compact "), Ok(both));
    assert_eq!(policy(""), Ok(CleanupPolicy::default()));
    let key = topic_config_key("cleanup.policy").expect("known");
    assert_eq!(
        key.parse("delete,delete").map(|value| value.to_string()),
        Ok("delete".to_owned())
    );
}

#[test]
fn lags_that_exclude_each_other_are_refused() {
    let result = LogConfig::from_overrides(
        &BTreeMap::new(),
        [
            ("min.compaction.lag.ms", "100"),
            ("max.compaction.lag.ms", "50"),
        ],
    );
    assert!(matches!(result, Err(ConfigError::Conflict(_))));
}

#[test]
fn the_strongest_broker_synonym_gives_the_default() {
    let broker = |key: &str| match key {
        "log.retention.hours" => Some("2"),
        "log.retention.minutes" => Some("3"),
        "log.roll.hours" => Some("1"),
        "message.max.bytes" => Some("2000"),
        _ => None,
    };
    let defaults = LogConfig::defaults_from_broker(broker).expect("valid");
    let config =
        LogConfig::from_overrides(&defaults, [("max.message.bytes", " 5 ")]).expect("valid");
    assert_eq!(config.retention_ms, 180_000);
    assert_eq!(config.segment_ms, 3_600_000);
    assert_eq!(config.max_message_bytes, 5);
    assert_eq!(defaults["max.message.bytes"], "2000");
}

#[test]
fn a_bad_broker_value_is_reported_by_the_brokers_key() {
    let broker = |key: &str| (key == "log.retention.hours").then_some("two");
    let error = LogConfig::defaults_from_broker(broker).expect_err("not a number");
    assert!(error.to_string().contains("log.retention.hours"), "{error}");
}

fn own(entries: &[(&str, &str)]) -> BTreeMap<String, String> {
    let entries = entries.iter();
    entries
        .map(|(key, text)| ((*key).to_owned(), (*text).to_owned()))
        .collect()
}

#[test]
fn no_stored_value_takes_another_one_with_it() {
    let kept = [("retention.ms", "-1"), ("min.insync.replicas", "2")];
    let names = TOPIC_CONFIG_KEYS.iter().map(|key| key.name);
    for name in names.chain(["message.format.version"]) {
        for text in ["", "?", "-7", "0", "true", "1e99", ","] {
            let entries = own(&[(name, text), kept[0], kept[1]]);
            let config = LogConfig::from_stored(&BTreeMap::new(), &entries);
            let in_effect = (config.retention_ms, config.min_insync_replicas);
            assert_eq!(in_effect, (-1, 2), "{name}={text}");
        }
    }
}

#[test]
fn unreadable_values_delete_nothing_and_lower_no_protection() {
    let entries = TOPIC_CONFIG_KEYS.iter().map(|key| (key.name, "later"));
    let defaults = BTreeMap::from([
        ("retention.bytes", "5".to_owned()),
        ("unclean.leader.election.enable", "true".to_owned()),
        ("max.message.bytes", "77".to_owned()),
    ]);
    let expected = LogConfig {
        cleanup_policy: CleanupPolicy::default(),
        retention_ms: -1,
        delete_retention_ms: i64::MAX,
        min_compaction_lag_ms: i64::MAX,
        min_insync_replicas: i32::MAX,
        flush_messages: 1,
        flush_ms: 0,
        max_message_bytes: 77,
        ..LogConfig::default()
    };
    let stored = own(&Vec::from_iter(entries));
    assert_eq!(LogConfig::from_stored(&defaults, &stored), expected);
}

#[test]
fn what_earlier_kafka_allowed_keeps_its_meaning_but_cannot_be_set() {
    for (name, text, in_effect) in [
        ("segment.bytes", "1000", Some("1000")),
        ("segment.bytes", "13", None),
        ("flush.messages", "0", Some("1")),
        ("retention.ms", "-2", Some("-1")),
        ("min.cleanable.dirty.ratio", "0.25d", Some("0.25")),
        (
            "leader.replication.throttled.replicas",
            "0:1,,1:2,",
            Some("0:1,1:2"),
        ),
        ("remote.storage.enable", "true", None),
    ] {
        let key = topic_config_key(name).unwrap();
        let stored = key.stored(text).map(|value| value.to_string());
        assert_eq!(stored.as_deref(), in_effect, "{name}={text}");
        let request = LogConfig::check_change(&BTreeMap::new(), &own(&[]), &own(&[(name, text)]));
        assert!(request.is_err(), "{name}={text}");
    }
}

#[test]
fn a_request_is_refused_only_for_what_it_changes() {
    let defaults = BTreeMap::from([("max.compaction.lag.ms", "10".to_owned())]);
    let stored = [
        ("min.compaction.lag.ms", "20"),
        ("message.format.version", "3.0-IV1"),
        ("segment.bytes", "1000"),
    ];
    for (change, is_accepted) in [
        (("retention.ms", "5"), true),
        (("min.compaction.lag.ms", "10"), true),
        (("max.compaction.lag.ms", "20"), true),
        (("min.compaction.lag.ms", "21"), false),
        (("max.compaction.lag.ms", "19"), false),
        (("segment.bytes", "1001"), false),
        (("message.format.version", "2.8"), false),
    ] {
        let after = own(&[&stored[..], &[change]].concat());
        let judged = LogConfig::check_change(&defaults, &own(&stored), &after);
        assert_eq!(judged.is_ok(), is_accepted, "{change:?}");
    }
}

#[test]
fn throttled_replicas_are_none_all_or_pairs() {
    let stored = |text: &str| {
        let own = [(
            "leader.replication.throttled.replicas".to_owned(),
            text.to_owned(),
        )];
        LogConfig::from_stored(&BTreeMap::new(), &own.into()).leader_replication_throttled_replicas
    };
    assert_eq!(stored(""), ThrottledReplicas::None);
    assert_eq!(stored("*"), ThrottledReplicas::All);
    let of = stored("0:1, 2:3");
    assert_eq!(of, ThrottledReplicas::Of([(0, 1), (2, 3)].into()));
    assert_eq!(stored("0:1,,2:3"), of);
    assert!(of.contains(2, 3));
    assert!(!of.contains(0, 3));
    assert!(ThrottledReplicas::All.contains(9, 9));
    assert!(!ThrottledReplicas::None.contains(0, 1));
}

fn stored(default: Option<&str>, own: &str) -> LogConfig {
    let defaults = BTreeMap::from_iter(default.map(|it| ("retention.ms", it.to_owned())));
    let own = own.split_whitespace().map(|it| it.split_once('=').unwrap());
    let own = BTreeMap::from_iter(own.map(|(key, value)| (key.to_owned(), value.to_owned())));
    LogConfig::from_stored(&defaults, &own)
}

#[test]
fn age_counts_from_the_arrival_only_where_nobody_has_chosen_a_retention() {
    assert!(stored(None, "").ages_from_arrival);
    assert!(stored(Some("604800000"), "retention.bytes=5").ages_from_arrival);
    assert!(!stored(Some("1000"), "").ages_from_arrival);
    assert!(!stored(None, "retention.ms=604800000").ages_from_arrival);
}

#[test]
fn a_change_removes_more_if_any_limit_that_applies_is_lower() {
    for (before, after, removes_more) in [
        ("", "retention.ms=1000", true),
        ("", "retention.bytes=1000", true),
        ("", "cleanup.policy=compact", true),
        ("retention.ms=-1", "retention.ms=9000000000", true),
        (
            "cleanup.policy=compact",
            "cleanup.policy=compact,delete",
            true,
        ),
        (
            "cleanup.policy=compact",
            "cleanup.policy=compact delete.retention.ms=1",
            true,
        ),
        ("", "retention.ms=-1 segment.ms=1", false),
        ("", "cleanup.policy= retention.ms=1", false),
        ("", "delete.retention.ms=1", false),
    ] {
        assert_eq!(
            stored(None, after).removes_more_than(&stored(None, before)),
            removes_more,
            "{before} -> {after}"
        );
    }
}
