use super::*;
use crate::layers::Entries;
use crate::settings::GroupTiming;
use crate::{DynamicConfig, DynamicScope, StaticConfig};

/// Each key that acts, with a value that no other has.
const CHANGED: &str = "group.share.assignors=org.apache.kafka.coordinator.group.assignor.SimpleAssignor \
    group.share.persister.class.name=org.apache.kafka.server.share.persister.DefaultStatePersister \
    group.share.dlq.manager.class.name=org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager \
    group.share.max.size=7 group.share.max.share.sessions=8 group.share.initialize.retry.interval.ms=9 \
    group.share.session.timeout.ms=21 group.share.min.session.timeout.ms=20 group.share.max.session.timeout.ms=22 \
    group.share.heartbeat.interval.ms=11 group.share.min.heartbeat.interval.ms=10 group.share.max.heartbeat.interval.ms=12 \
    group.share.assignment.interval.ms=31 group.share.min.assignment.interval.ms=30 group.share.max.assignment.interval.ms=32 \
    group.share.record.lock.duration.ms=1001 group.share.min.record.lock.duration.ms=1000 \
    group.share.max.record.lock.duration.ms=30002 group.share.delivery.count.limit=4 group.share.min.delivery.count.limit=3 \
    group.share.max.delivery.count.limit=25 group.share.partition.max.record.locks=102 \
    group.share.min.partition.max.record.locks=101 group.share.max.partition.max.record.locks=2003 \
    errors.deadletterqueue.topic.name.prefix=dead- errors.deadletterqueue.auto.create.topics.enable=true \
    share.coordinator.state.topic.num.partitions=41 share.coordinator.state.topic.replication.factor=42 \
    share.coordinator.state.topic.min.isr=43 share.coordinator.state.topic.segment.bytes=44 \
    share.coordinator.state.topic.compression.codec=2 share.coordinator.state.topic.prune.interval.ms=45 \
    share.coordinator.snapshot.update.records.per.snapshot=46 share.coordinator.cold.partition.snapshot.interval.ms=47 \
    share.coordinator.write.timeout.ms=48";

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
    let expected = ShareConfig {
        groups: ShareGroupConfig {
            max_size: 7,
            session_timeout: bounded(21, 20, 22),
            heartbeat_interval: bounded(11, 10, 12),
            is_heartbeat_interval_set: true,
            assignment_interval: bounded(31, 30, 32),
            initialize_retry_interval_ms: 9,
        },
        coordinator: ShareCoordinatorConfig {
            num_partitions: 41,
            replication_factor: 42,
            min_isr: 43,
            segment_bytes: 44,
            compression_codec: 2,
            prune_interval_ms: 45,
            updates_per_snapshot: 46,
            cold_snapshot_interval_ms: 47,
            write_timeout_ms: 48,
        },
        partitions: SharePartitionConfig {
            max_sessions: 8,
            lock_duration_ms: bounded(1001, 1000, 30002),
            delivery_count_limit: bounded(4, 3, 25),
            max_record_locks: bounded(102, 101, 2003),
        },
        dead_letters: DeadLetterConfig {
            topic_prefix: "dead-".to_owned(),
            creates_topics: true,
        },
    };
    let config = config(CHANGED).expect("a configuration");
    assert_eq!(config.current().share, expected);
    assert_eq!(config.static_config().notices(), []);
}

#[test]
fn keys_that_contradict_each_other_and_other_classes_are_named() {
    for (entries, reason) in [
        (
            "group.share.assignors=com.example.Mine",
            "only the assignor simple",
        ),
        ("group.share.assignors=", "only the assignor simple"),
        ("group.share.persister.class.name=a.B", "DefaultState"),
        ("group.share.dlq.manager.class.name=a.B", "DefaultShare"),
        ("share.coordinator.state.topic.compression.codec=5", "to 4"),
        (
            "group.share.max.share.sessions=199",
            "must be greater than or equal to group.share.max.size",
        ),
        (
            "group.share.record.lock.duration.ms=1000",
            "must be greater than or equal to group.share.min.record.lock.duration.ms",
        ),
        (
            "group.share.partition.max.record.locks=4001",
            "must be less than or equal to group.share.max.partition.max.record.locks",
        ),
        (
            "group.share.min.session.timeout.ms=1 group.share.session.timeout.ms=5000",
            "must be less than group.share.session.timeout.ms",
        ),
    ] {
        let error = config(entries).expect_err(entries);
        assert!(error.contains(reason), "{entries}: {error}");
    }
}

#[test]
fn changes_at_run_time_take_effect_within_the_bounds() {
    let config = config("").expect("a configuration");
    let entries = "group.share.assignment.interval.ms=20000 errors.deadletterqueue.topic.name.prefix= \
        errors.deadletterqueue.auto.create.topics.enable=true";
    let entries = pairs(entries).map(|(key, value)| (key.to_owned(), value.to_owned()));
    let entries = Entries::from_iter(entries);
    for key in entries.keys() {
        let outcome = config.validate(DynamicScope::AllBrokers, &entries, &[key.clone()].into());
        assert_eq!(outcome.is_err(), key == ASSIGNMENT_INTERVAL, "{outcome:?}");
    }
    assert!(
        config
            .current()
            .share
            .dead_letters
            .check_topic("any")
            .is_err()
    );
    config.apply(&entries, &Entries::new());
    let now = &config.current().share;
    assert_eq!(now.groups.assignment_interval.default, 15_000);
    assert!(now.dead_letters.creates_topics);
    assert_eq!(now.dead_letters.check_topic("any"), Ok(()));
    assert!(now.dead_letters.check_topic("__consumer_offsets").is_err());
    config.apply(&Entries::new(), &Entries::new());
    assert_eq!(config.current().share, ShareConfig::default());
}

#[test]
fn a_groups_own_settings_count_within_the_bounds() {
    let config = ShareConfig::default();
    let defaults = ShareGroupSettings {
        lock_duration_ms: 30_000,
        delivery_count_limit: 5,
        max_record_locks: 2_000,
        offset_reset: OffsetReset::Latest,
        is_read_committed: true,
        is_renew_enabled: true,
        dead_letter_topic: None,
        copies_dead_letters: false,
    };
    assert_eq!(ShareGroupSettings::default(), defaults);
    let unreadable = ShareGroupSettings {
        delivery_count_limit: 10,
        offset_reset: OffsetReset::Earliest,
        is_read_committed: true,
        ..defaults
    };
    assert_eq!(config.partitions.of_group(|_| Some(" ")), unreadable);

    let own = "share.record.lock.duration.ms=1000 share.delivery.count.limit=25 share.partition.max.record.locks=300 \
        share.auto.offset.reset=by_duration:P1DT1.5S share.isolation.level=read_committed \
        share.renew.acknowledge.enable=FALSE errors.deadletterqueue.topic.name=dlq.a \
        errors.deadletterqueue.copy.record.enable=True share.session.timeout.ms=99000 \
        share.heartbeat.interval.ms=6000 share.assignment.interval.ms=0";
    let own = |key: &str| Some(pairs(own).find(|(name, _)| *name == key)?.1);
    let expected = ShareGroupSettings {
        lock_duration_ms: 15_000,
        delivery_count_limit: 10,
        max_record_locks: 300,
        offset_reset: OffsetReset::ByDuration { ms: 86_401_500 },
        is_read_committed: true,
        is_renew_enabled: false,
        dead_letter_topic: Some("dlq.a".to_owned()),
        copies_dead_letters: true,
    };
    assert_eq!(config.partitions.of_group(own), expected);
    let expected = GroupTiming {
        session_timeout_ms: 60_000,
        heartbeat_interval_ms: 6_000,
        is_heartbeat_interval_set: true,
        assignment_interval_ms: 0,
    };
    assert_eq!(config.groups.timing(own), expected);
}

#[test]
fn durations_are_read_as_java_reads_them() {
    let age = |text: &str| OffsetReset::parse(&format!("by_duration:{text}"));
    for (text, ms) in [
        ("PT0S", 0),
        ("pt1h", 3_600_000),
        ("PT1H-30M", 1_800_000),
        ("-PT-0,25S", 250),
        ("PT1.S", 1_000),
    ] {
        assert_eq!(age(text), Some(OffsetReset::ByDuration { ms }), "{text}");
    }
    for text in [
        "",
        "P",
        "P1DT",
        "P1M",
        "PT1S1M",
        "PT1.5H",
        "PT.5S",
        "PT1.éS",
        "-PT1S",
        "P999999999999999D",
    ] {
        assert_eq!(age(text), None, "{text}");
    }
}
