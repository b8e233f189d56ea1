//! Which settings change at run time, and within which limits.

use std::collections::BTreeSet;

use super::*;
use crate::DynamicScope::{AllBrokers, Broker};
use crate::{DynamicConfig, StaticConfig, Support, UpdateMode, keys, parse_properties};

fn entries(text: &str) -> Entries {
    parse_properties(text.as_bytes())
        .unwrap()
        .into_iter()
        .collect()
}

fn node(text: &str) -> DynamicConfig {
    DynamicConfig::new(StaticConfig::from_entries(entries(text)).unwrap()).unwrap()
}

/// Both validations of a first change for this broker.
fn judge(config: &DynamicConfig, text: &str) -> Result<(), String> {
    let (change, none) = (entries(text), Entries::new());
    config.validate(Broker, &change, &change.keys().cloned().collect())?;
    config.after_change(Broker, &change, &none, &none).map(drop)
}

#[test]
fn update_modes_are_kafkas() {
    let mut kafkas = entries(include_str!("../update_modes.properties"));
    kafkas.remove("config.providers");
    // Highwater's own.
    kafkas.extend(entries(
        "log.dir.min.free.bytes=cluster-wide\nlog.flush.acks.all=cluster-wide\nlog.scrub.interval.ms=cluster-wide",
    ));
    for key in keys::all() {
        let mode = kafkas.remove(key.name);
        assert_eq!(
            key.update_mode.name(),
            mode.as_deref().unwrap_or("read-only"),
            "{}",
            key.name
        );
    }
    assert_eq!(kafkas, Entries::new());
}

#[test]
fn every_supported_dynamic_key_is_accepted_and_changes_the_configuration() {
    let values = entries(
        "compression.type=lz4\nlog.cleanup.policy=compact\nlog.message.timestamp.type=LogAppendTime\n\
         log.preallocate=true\nunclean.leader.election.enable=true\nlog.cleaner.min.cleanable.ratio=0.1\n\
         max.connections.per.ip.overrides=127.0.0.1:5\nnum.replica.fetchers=2\nlog.segment.bytes=2000000\n\
         log.cleaner.dedupe.buffer.size=2000000\ntransaction.partition.verification.enable=false\n\
         errors.deadletterqueue.auto.create.topics.enable=true\nlog.flush.acks.all=false",
    );
    let (config, none) = (node(""), Entries::new());
    let apply = |all: &Entries, this: &Entries| config.apply(all, this);
    let before = config.current();
    for key in keys::all()
        .filter(|key| key.support == Support::Active && key.update_mode == UpdateMode::ClusterWide)
    {
        let text = format!(
            "{}={}",
            key.name,
            values.get(key.name).map_or("4", String::as_str)
        );
        assert_eq!(judge(&config, &text), Ok(()), "{text}");
        assert_ne!(apply(&entries(&text), &none), before, "{text}");
        assert_ne!(apply(&none, &entries(&text)), before, "{text}");
        assert_eq!(apply(&none, &none), before);
    }
}

#[test]
fn a_thread_count_changes_by_any_step() {
    assert_eq!(judge(&node(""), "num.replica.fetchers=3"), Ok(()));
    assert_eq!(
        judge(&node(""), "listener.name.plaintext.num.network.threads=4"),
        Ok(())
    );
}

#[test]
fn listeners_that_are_not_advertised_come_and_go() {
    let config = node(
        "listeners=A://a:1,B://a:2,C://a:3\nadvertised.listeners=A://x:1\ncontroller.listener.names=C\n\
         listener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT,D:PLAINTEXT",
    );
    for (listeners, is_accepted) in [
        ("A://a:1,C://a:3", true),
        ("A://a:1,B://a:5,C://a:3,D://0.0.0.0:4", true),
        (
            "A://a:1,C://a:3,E://a:4\nlistener.security.protocol.map=A:PLAINTEXT,E:PLAINTEXT",
            true,
        ),
        (
            "A://a:1,C://a:3,E://a:4\nlistener.security.protocol.map=A:PLAINTEXT,E:SSL",
            false,
        ),
        ("A://a:1,C://a:3,E://a:4", false),
        ("B://a:2,C://a:3", false),
        ("A://a:9,C://a:3", false),
        ("A://a:1,C://a:9", false),
        ("B://a:2,A://a:1,C://a:3", false),
    ] {
        let text = format!("max.connections=7\nlisteners={listeners}");
        assert_eq!(judge(&config, &text).is_ok(), is_accepted, "{text}");
        // A stored value may stop fitting when the file is edited; the other entries still count.
        let before = config.apply(&Entries::new(), &Entries::new());
        let after = config.apply(&Entries::new(), &entries(&text));
        assert_eq!(
            after.network_listeners() != before.network_listeners(),
            is_accepted,
            "{text}"
        );
        assert_eq!(after.max_connections, 7);
    }
    let changed = BTreeSet::from(["listeners".to_owned()]);
    let for_all = config.validate(AllBrokers, &entries("listeners=A://a:1,C://a:3"), &changed);
    assert!(for_all.unwrap_err().contains("broker id must be specified"));
}

#[test]
fn a_change_at_run_time_reads_no_file() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "n=7654321").unwrap();
    let providers = "config.providers=file\n\
        config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider";
    let reference = format!("max.connections=${{file:{}:n}}", file.path().display());
    let both = format!("{providers}\n{reference}");
    assert_eq!(node(&both).current().max_connections, 7_654_321);
    let config = node(providers);
    for text in [providers, &reference, &both] {
        let error = judge(&config, text).unwrap_err();
        let stored = entries(text);
        let seen = (
            error,
            config.apply(&stored, &stored),
            config.describe(&stored, &stored),
        );
        assert!(!format!("{seen:?}").contains("7654321"));
    }
}

#[test]
fn a_stored_listener_stays_closed_without_its_restrictions() {
    let base = "listeners=A://a:1,C://a:3\nadvertised.listeners=A://x:1\ncontroller.listener.names=C\n\
                listener.security.protocol.map=A:PLAINTEXT,C:PLAINTEXT,E:SASL_PLAINTEXT";
    let listener =
        "listeners=A://a:1,C://a:3,E://a:4\nlistener.name.e.sasl.enabled.mechanisms=OAUTHBEARER";
    // Apache Kafka takes this key at run time.
    let jwks = "listener.name.e.sasl.oauthbearer.jwks.endpoint.url=file:/keys.json";
    for (in_file, stored, listeners) in [("", "", 2), ("", jwks, 1), (jwks, jwks, 2)] {
        let stored = entries(&format!("{listener}\n{stored}\nmax.connections=7"));
        let after = node(&format!("{base}\n{in_file}")).apply(&Entries::new(), &stored);
        assert_eq!(
            (after.listeners.len(), after.max_connections),
            (listeners, 7)
        );
    }
}

#[test]
fn a_listener_of_the_file_is_never_more_open_than_what_is_stored_for_it() {
    let base = "listeners=OPEN://a:1,LOGIN://a:4\nlistener.security.protocol.map=OPEN:PLAINTEXT,LOGIN:SASL_PLAINTEXT\n\
                sasl.enabled.mechanisms=OAUTHBEARER";
    let jwks = "listener.name.login.sasl.oauthbearer.jwks.endpoint.url=file:/keys.json";
    let mechanisms = "listener.name.login.sasl.enabled.mechanisms";
    let scram = format!("{mechanisms}=SCRAM-SHA-512,GSSAPI");
    for (in_file, stored, served) in [
        ("", jwks, None),
        (jwks, jwks, Some("OAUTHBEARER")),
        (
            &jwks["listener.name.login.".len()..],
            jwks,
            Some("OAUTHBEARER"),
        ),
        ("", &jwks.replace(".login.", ".open."), Some("OAUTHBEARER")),
        ("", &format!("{mechanisms}=GSSAPI"), None),
        ("", &scram, Some("SCRAM-SHA-512")),
        ("", &jwks.replace(".login.", ".gone."), Some("OAUTHBEARER")),
    ] {
        let (config, entries) = (node(&format!("{base}\n{in_file}")), entries(stored));
        let after = config.apply(&Entries::new(), &entries);
        let starts = config.check_stored_restrictions(&entries).is_ok();
        let mechanisms = after.security.listeners["LOGIN"].mechanisms.iter();
        let names = Vec::from_iter(mechanisms.map(|it| it.mechanism.name())).join(",");
        assert_eq!(starts.then_some(&*names), served, "{stored}");
    }
}
