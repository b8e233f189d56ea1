use std::collections::BTreeSet;

use super::*;
use crate::{BrokerConfig, DynamicConfig, DynamicScope, StaticConfig};

const SASL_SSL: &[(&str, &str)] = &[
    ("listeners", "A://127.0.0.1:1,B://127.0.0.1:2"),
    ("listener.security.protocol.map", "A:SSL,B:SASL_SSL"),
    ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256"),
];

fn given(more: &[(&str, &str)]) -> StaticConfig {
    StaticConfig::from_entries(SASL_SSL.iter().chain(more).copied()).expect("well-formed")
}

fn security(more: &[(&str, &str)]) -> Result<SecurityConfig, String> {
    let config = BrokerConfig::from_static(&given(more)).map_err(|error| error.to_string())?;
    Ok(config.security)
}

#[test]
fn the_longest_prefix_wins_but_two_keys_count_only_with_theirs() {
    let config = security(&[
        ("ssl.keystore.location", "all"),
        ("listener.name.b.ssl.keystore.location", "b"),
        ("ssl.client.auth", "required"),
        ("connections.max.reauth.ms", "1"),
        ("listener.name.b.plain.connections.max.reauth.ms", "2"),
        ("sasl.jaas.config", "ignored"),
        ("listener.name.b.plain.sasl.jaas.config", "s3cret"),
    ])
    .expect("accepted");
    let tls = |name: &str, key: &str| {
        let tls = config.listeners[name].tls.as_ref().expect("TLS");
        tls.0.get(key).map(String::as_str)
    };
    assert_eq!(tls("A", "ssl.keystore.location"), Some("all"));
    assert_eq!(tls("B", "ssl.keystore.location"), Some("b"));
    assert_eq!(tls("A", CLIENT_AUTH), Some("required"));
    assert_eq!(tls("B", CLIENT_AUTH), None);
    let [plain, scram] = &config.listeners["B"].mechanisms[..] else {
        panic!("{config:?}");
    };
    assert_eq!(plain.max_lifetime_ms, Some(2));
    assert_eq!(scram.max_lifetime_ms, Some(1));
    assert_eq!(plain.settings.0[JAAS_CONFIG], "s3cret");
    assert!(!scram.settings.0.contains_key(JAAS_CONFIG));
    assert!(!format!("{config:?}").contains("s3cret"));
}

#[test]
fn mechanisms_that_cannot_work_are_refused_by_name() {
    let error = security(&[("sasl.enabled.mechanisms", "GSSAPI")]).expect_err("refused");
    assert!(
        error.contains("GSSAPI") && error.contains("SCRAM-SHA-256"),
        "{error}"
    );
    let between = [
        ("inter.broker.listener.name", "B"),
        ("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-512"),
    ];
    let error = security(&between).expect_err("refused");
    assert!(
        error.contains("listed in sasl.enabled.mechanisms"),
        "{error}"
    );
}

#[test]
fn a_controller_listener_is_not_taken_for_plaintext_beside_secure_ones() {
    let error = security(&[
        ("listeners", "A://127.0.0.1:1,C://127.0.0.1:3"),
        ("controller.listener.names", "C"),
    ])
    .expect_err("refused");
    assert!(error.contains("an entry for the listener C"), "{error}");
}

#[test]
fn the_jaas_file_is_taken_from_the_java_options() {
    let options = "-Xmx1g -Djava.security.auth.login.config=/etc/j.conf";
    let given = StaticConfig::load(None, [("KAFKA_OPTS".into(), options.into())], &[]);
    let config = BrokerConfig::from_static(&given.expect("read")).expect("accepted");
    assert_eq!(config.security.jaas_file, Some("/etc/j.conf".into()));
    let own_entries = security(&[
        (JAAS_FILE, "/no/such/file"),
        (MECHANISMS, "PLAIN"),
        ("listener.name.b.plain.sasl.jaas.config", "x"),
    ]);
    assert_eq!(own_entries.expect("accepted").jaas_file, None);
}

#[test]
fn at_run_time_a_listener_changes_its_stores_and_nothing_else() {
    let config = DynamicConfig::new(given(&[])).expect("accepted");
    let none = BTreeMap::new();
    let change = |key: &str, value: &str| {
        let entries = BTreeMap::from([(key.to_owned(), value.to_owned())]);
        let changed = BTreeSet::from([key.to_owned()]);
        config.validate(DynamicScope::Broker, &entries, &changed)?;
        config.after_change(DynamicScope::Broker, &entries, &none, &none)?;
        Ok::<_, String>(config.apply(&none, &entries))
    };
    let error = change("ssl.keystore.location", "new").expect_err("refused");
    assert!(error.contains("only per-listener"), "{error}");
    let error = change("listener.name.a.ssl.client.auth", "required").expect_err("refused");
    assert!(error.contains("existing listener A"), "{error}");
    let changed = change("listener.name.b.ssl.keystore.location", "new").expect("accepted");
    let tls = changed.security.listeners["B"].tls.as_ref().expect("TLS");
    assert_eq!(tls.0["ssl.keystore.location"], "new");
}
