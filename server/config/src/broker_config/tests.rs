//! Tests of the typed configuration.

use super::super::{Support, UpdateMode};
use super::*;
use crate::StaticConfig;

fn config(entries: &[(&str, &str)]) -> Result<BrokerConfig, String> {
    StaticConfig::from_entries(entries.iter().copied())
        .and_then(|config| BrokerConfig::from_static(&config))
        .map_err(|error| error.to_string())
}

#[test]
fn the_defaults_are_those_of_a_single_node_on_loopback() {
    let config = config(&[]).expect("the defaults");
    assert_eq!(config.node_id, 1);
    assert_eq!(
        (config.listeners[0].host.as_str(), config.listeners[0].port),
        ("127.0.0.1", 9092)
    );
    assert_eq!(config.log_dirs, [PathBuf::from("./highwater-data")]);
    assert_eq!(config.offsets_topic_replication_factor, 1);
    assert_eq!(config.group_initial_rebalance_delay_ms, 150);
    assert_eq!(config.http_listeners, []);
}

#[test]
fn a_field_has_the_name_of_its_key() {
    for (key, field) in FIELDS {
        assert_eq!(key.replace('.', "_"), *field);
    }
}

#[test]
fn a_number_that_misses_the_requirement_of_its_row_is_refused() {
    for (key, _, expected) in keys::REQUIREMENTS {
        let refusal = format!("invalid value '-2' for {key}: {expected}");
        assert_eq!(config(&[(key, "-2")]), Err(refusal));
    }
}

#[test]
fn every_key_that_acts_is_read_and_every_key_that_is_read_acts() {
    const READ_BY_HAND: [&str; 43] = [
        "advertised.listeners",
        "broker.id",
        "config.providers",
        "connections.max.reauth.ms",
        "controller.listener.names",
        "controller.quorum.bootstrap.servers",
        "controller.quorum.voters",
        "cordoned.log.dirs",
        "create.topics",
        "create.topics.separator",
        "http.anonymous.access",
        "http.bearer.token.file",
        "http.console.access",
        "http.console.principal",
        "http.listeners",
        "http.password",
        "http.sasl.users",
        "http.ssl.key.password",
        "http.ssl.keystore.location",
        "http.ssl.keystore.password",
        "http.username",
        "initial.records",
        "initial.schemas",
        "inter.broker.listener.name",
        "java.security.auth.login.config",
        "listener.security.protocol.map",
        "listeners",
        "log.dir",
        "log.dirs",
        "max.connections.per.ip.overrides",
        "process.memory.max.bytes",
        "process.roles",
        "sasl.enabled.mechanisms",
        "sasl.mechanism.controller.protocol",
        "sasl.mechanism.inter.broker.protocol",
        "sasl.server.max.receive.size",
        "schema.registry.compatibility.level",
        "schema.registry.listeners",
        "schema.registry.max.bytes",
        "schema.registry.password",
        "schema.registry.principal",
        "schema.registry.username",
        "security.inter.broker.protocol",
    ];
    const BUDGETS: [crate::Budget; 9] = {
        use crate::Budget as B;
        [
            B::WAITING,
            B::RESPONSES,
            B::FETCH_SESSIONS,
            B::SHARE_SESSIONS,
            B::COORDINATORS,
            B::PRODUCERS,
            B::METADATA,
            B::DECOMPRESSION,
            B::HTTP,
        ]
    };
    let synonyms: Vec<&str> = highwater_types::log_config::TOPIC_CONFIG_KEYS
        .iter()
        .filter(|key| !key.name.starts_with("local.") && !key.name.starts_with("remote."))
        .flat_map(|key| key.synonyms.iter().map(|synonym| synonym.name))
        .collect();
    let read: std::collections::BTreeSet<&str> = FIELDS
        .iter()
        .map(|(key, _)| *key)
        .chain(READ_BY_HAND)
        .chain(synonyms)
        .chain(BUDGETS.map(|budget| budget.key))
        .chain(crate::authorizer::KEYS)
        .chain(crate::consumer_groups::tests::KEYS)
        .chain(crate::share::tests::keys())
        .chain(crate::streams::tests::keys())
        .collect();
    // Those of TLS and of the mechanisms are handed on.
    let handed_on =
        |name: &str| name.starts_with("ssl.") || highwater_security::sasl::KEYS.contains(&name);
    for key in keys::all().filter(|key| key.support == Support::Active) {
        assert!(
            read.contains(key.name) || handed_on(key.name),
            "{} is said to act, but nothing reads it",
            key.name
        );
    }
    for name in read {
        let key = keys::find(name).expect(name);
        assert_eq!(
            key.support,
            Support::Active,
            "{name} is read, but said not to act"
        );
    }
}

#[test]
fn topic_defaults_follow_the_strongest_key_that_is_set() {
    let default = |entries: &[(&str, &str)], key: &str| {
        config(entries).expect("a configuration").topic_defaults[key].clone()
    };
    assert_eq!(
        config(&[]).expect("the defaults").topic_defaults,
        BTreeMap::new()
    );
    assert_eq!(
        default(&[("log.retention.hours", "1")], "retention.ms"),
        "3600000"
    );
    assert_eq!(
        default(
            &[("log.retention.hours", "1"), ("log.retention.minutes", "2")],
            "retention.ms"
        ),
        "120000"
    );
    assert_eq!(
        default(
            &[("log.retention.minutes", "2"), ("log.retention.ms", "7")],
            "retention.ms"
        ),
        "7"
    );
    assert_eq!(
        default(&[("log.retention.hours", "-1")], "retention.ms"),
        "-1"
    );
    assert_eq!(
        default(&[("log.flush.scheduler.interval.ms", "9")], "flush.ms"),
        "9"
    );
    assert_eq!(
        default(&[("log.cleanup.policy", "compact")], "cleanup.policy"),
        "compact"
    );
}

#[test]
fn the_old_name_of_the_node_id_is_taken_and_must_agree() {
    assert_eq!(
        config(&[("broker.id", "7")]).expect("the old name").node_id,
        7
    );
    assert_eq!(
        config(&[("broker.id", "7"), ("node.id", "7")])
            .expect("the same")
            .node_id,
        7
    );
    assert!(
        config(&[("broker.id", "7"), ("node.id", "8")])
            .expect_err("not the same")
            .contains("contradict")
    );
}

#[test]
fn each_role_has_the_listeners_that_it_needs() {
    let voters = ("controller.quorum.voters", "1@a:9093,2@b:9093,3@c:9093");
    let names = ("controller.listener.names", "CONTROLLER");
    let combined = config(&[
        voters,
        names,
        ("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093"),
    ]);
    let combined = combined.expect("one of three nodes");
    assert_eq!(combined.listeners[0].port, 9092);
    assert_eq!(combined.controller_listeners[0].port, 9093);
    assert_eq!(combined.inter_broker_listener_name, "PLAINTEXT");
    assert_eq!(combined.network_listeners().len(), 2);

    let error = config(&[voters]).expect_err("the other controllers cannot reach it");
    assert!(
        error.contains("other nodes must reach this controller"),
        "{error}"
    );

    let controller = [("process.roles", "controller"), names];
    let alone = |listeners| {
        config(&[
            controller[0],
            controller[1],
            voters,
            ("listeners", listeners),
        ])
    };
    let only = alone("CONTROLLER://:9093").expect("a controller");
    assert_eq!(
        (only.listeners.len(), only.controller_listeners.len()),
        (0, 1)
    );
    let error = alone("PLAINTEXT://:9092,CONTROLLER://:9093").expect_err("not for brokers");
    assert!(
        error.contains("only listeners of controller.listener.names"),
        "{error}"
    );

    let broker = [("process.roles", "broker"), voters, ("node.id", "4")];
    let with = |key, value| config(&[broker[0], broker[1], broker[2], (key, value)]);
    let error = with("listeners", "PLAINTEXT://:9092").expect_err("no name");
    assert!(
        error.contains("name of the controllers' listener"),
        "{error}"
    );
    assert!(with("controller.listener.names", "CONTROLLER").is_ok());
    let error = with("controller.listener.names", "PLAINTEXT").expect_err("its own listener");
    assert!(error.contains("must not appear in `listeners`"), "{error}");
}

#[test]
fn values_that_contradict_are_refused() {
    for (key, value) in [
        ("socket.send.buffer.bytes", "0"),
        ("max.connections.per.ip", "0"),
        ("max.connections.per.ip.overrides", "host"),
        ("max.connections.per.ip.overrides", "host:-1"),
        ("offsets.topic.compression.codec", "5"),
        ("log.retention.ms", "0"),
        ("log.retention.hours", "-2"),
        ("log.roll.ms", "0"),
        ("log.dirs", ""),
        ("http.listeners", "nowhere"),
        ("http.listeners", "[::1:80"),
    ] {
        let error = config(&[(key, value)]).expect_err(key);
        assert!(
            error.starts_with(&format!("invalid value '{value}' for {key}: ")),
            "{error}"
        );
    }
    let overrides = config(&[
        ("max.connections.per.ip", "0"),
        ("max.connections.per.ip.overrides", "127.0.0.1:3, ::1:2"),
    ]);
    let overrides = overrides
        .expect("someone gets in")
        .max_connections_per_ip_overrides;
    assert_eq!(
        overrides,
        BTreeMap::from([
            ([127, 0, 0, 1].into(), 3),
            (IpAddr::from([0, 0, 0, 0, 0, 0, 0, 1]), 2)
        ])
    );
    let http = config(&[("http.listeners", "127.0.0.1:9644, http://[::1]:0, :8080")])
        .expect("three")
        .http_listeners;
    let http: Vec<_> = http
        .iter()
        .map(|address| (address.host.as_str(), address.port))
        .collect();
    assert_eq!(http, [("127.0.0.1", 9644), ("::1", 0), ("", 8080)]);
}

#[test]
fn keys_that_may_change_at_run_time_are_followed_at_run_time() {
    const FOLLOWED_BY_A_PART: [&str; 25] = [
        "cordoned.log.dirs",
        "errors.deadletterqueue.auto.create.topics.enable",
        "errors.deadletterqueue.topic.name.prefix",
        "group.share.assignment.interval.ms",
        "group.streams.assignment.interval.ms",
        "follower.replication.throttled.rate",
        "leader.replication.throttled.rate",
        "listener.security.protocol.map",
        "listeners",
        "log.cleaner.backoff.ms",
        "log.cleaner.dedupe.buffer.size",
        "log.cleaner.io.max.bytes.per.second",
        "log.cleaner.threads",
        "log.dir.min.free.bytes",
        "log.scrub.interval.ms",
        "max.connection.creation.rate",
        "max.connections",
        "max.connections.per.ip",
        "max.connections.per.ip.overrides",
        "num.recovery.threads.per.data.dir",
        "group.consumer.assignment.interval.ms",
        "num.replica.fetchers",
        "producer.id.expiration.ms",
        "replica.alter.log.dirs.io.max.bytes.per.second",
        "transaction.partition.verification.enable",
    ];
    let synonyms: Vec<&str> = highwater_types::log_config::TOPIC_CONFIG_KEYS
        .iter()
        .flat_map(|key| key.synonyms.iter().map(|synonym| synonym.name))
        .collect();
    for key in keys::all().filter(|key| key.support == Support::Active) {
        // With a listener's prefix: the stores of one that runs, and all of one that is added.
        let followed = synonyms.contains(&key.name)
            || FOLLOWED_BY_A_PART.contains(&key.name)
            || keys::is_of_security(key.name);
        let dynamic = key.update_mode != UpdateMode::ReadOnly;
        assert!(
            !dynamic || followed,
            "{} is not followed at run time",
            key.name
        );
    }
}

#[test]
fn the_configuration_that_apache_kafka_ships_is_taken_as_it_is() {
    let text = include_bytes!("../../../tests/cli/kraft_single_node.properties");
    let entries = super::super::parse_properties(text).expect("well-formed");
    let config = StaticConfig::from_entries(entries).expect("acceptable entries");
    assert_eq!(config.notices(), []);
    let config = BrokerConfig::from_static(&config).expect("a configuration");
    let listeners: Vec<_> = config
        .listeners
        .iter()
        .map(|listener| {
            (
                listener.name.as_str(),
                listener.port,
                listener.advertised_host.as_str(),
            )
        })
        .collect();
    assert_eq!(listeners, [("PLAINTEXT", 9092, "localhost")]);
    assert_eq!(config.controller_listeners[0].name, "CONTROLLER");
    assert!(config.quorum.is_quorum_of_one());
    assert_eq!(config.log_dirs, [PathBuf::from("/tmp/kraft-combined-logs")]);
}

#[test]
fn the_metadata_log_may_be_in_any_directory() {
    for (value, dir, dir_count) in [("", "/a", 2), ("/b/", "/b", 2), ("/m", "/m", 3)] {
        let config = config(&[("log.dirs", "/a,/b"), ("metadata.log.dir", value)]);
        let settings = config.expect("valid").log_manager();
        assert!(settings.is_metadata_dir(dir.as_ref()), "{value}");
        assert_eq!(settings.all_dirs().len(), dir_count, "{value}");
    }
}

#[test]
fn the_rate_of_the_cleaner_reaches_the_logs() {
    const KEY: &str = "log.cleaner.io.max.bytes.per.second";
    let rate = |entries: &[(&str, &str)]| {
        config(entries).map(|config| config.log_manager().cleaner_io_max_bytes_per_second)
    };
    assert_eq!(rate(&[]), Ok(f64::MAX));
    assert_eq!(rate(&[(KEY, "1.5e6")]), Ok(1_500_000.0));
    for bad in ["0", "-1", "0.5", "fast"] {
        let error = rate(&[(KEY, bad)]).expect_err(bad);
        assert!(error.contains(KEY), "{error}");
    }
}
