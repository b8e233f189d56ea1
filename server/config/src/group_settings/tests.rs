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
    let (shares, streams) = (ShareConfig::default(), StreamsConfig::default());
    validate_group(
        &config,
        &shares,
        &streams,
        &entries(settings),
        &entries(previous),
    )
}

#[test]
fn what_apache_kafka_stored_stays_and_blocks_nothing() {
    let stored = "streams.of.a.later.release=1 streams.assignor.name=mine errors.deadletterqueue.topic.name=elsewhere";
    assert_eq!(
        validate(&format!("{stored} {SESSION_TIMEOUT}=50000"), stored),
        Ok(())
    );
    assert_eq!(validate("", stored), Ok(()));
    for previous in ["", stored] {
        let refusal = validate("streams.of.a.later.release=2", previous);
        let reason = "Unknown group config name: streams.of.a.later.release";
        assert_eq!(refusal, Err(reason.to_owned()));
    }
}

#[test]
fn the_values_of_share_groups_are_judged() {
    for key in group_keys() {
        let default = key.default().map(|text| format!("{}={text}", key.name));
        assert_eq!(validate(&default.unwrap_or_default(), ""), Ok(()));
    }
    let good = "share.auto.offset.reset=by_duration:PT1H share.delivery.count.limit=10 \
        share.isolation.level=read_committed errors.deadletterqueue.topic.name=dlq.a";
    assert_eq!(validate(good, ""), Ok(()));
    for (settings, reason) in [
        ("share.delivery.count.limit=1", "must be at least 2"),
        ("share.delivery.count.limit=11", "range 2 to 10 inclusive."),
        ("share.record.lock.duration.ms=1000", "15000 to 60000"),
        ("share.partition.max.record.locks=x", "Not a number"),
        ("share.auto.offset.reset=none", "either 'earliest'"),
        ("share.isolation.level=READ_COMMITTED", "must be one of"),
        ("share.renew.acknowledge.enable=1", "true or false"),
        ("share.nothing=1", "Unknown group config name"),
        ("errors.deadletterqueue.topic.name=__a", "with '__'"),
        ("errors.deadletterqueue.topic.name=a", "start with 'dlq.'"),
    ] {
        let refusal = validate(settings, "").expect_err(settings);
        assert!(refusal.contains(reason), "{settings}: {refusal}");
    }
}

#[test]
fn the_values_of_streams_groups_are_judged() {
    let good = "streams.num.warmup.replicas=20 streams.assignor.offload.enable=false \
        streams.num.standby.replicas=2 streams.assignor.name=sticky streams.initial.rebalance.delay.ms=0 \
        streams.rack.aware.assignment.tags=zone,rack streams.acceptable.recovery.lag=5000000000";
    assert_eq!(validate(good, ""), Ok(()));
    for (setting, reason) in [
        ("num.standby.replicas=3", "less than or equal to 2"),
        ("num.warmup.replicas=21", "less than or equal to 20"),
        ("assignor.offload.enable=1", "true or false"),
        ("num.standby.replicas=-1", "must be at least 0"),
        ("session.timeout.ms=1000", "45000 to 60000"),
        ("task.offset.interval.ms=1", "or equal to 15000"),
        ("acceptable.recovery.lag=x", "Not a number of type LONG"),
        ("assignor.name=range", "Registered assignors are: [sticky]."),
        ("rack.aware.assignment.tags=a,a", "duplicate tag keys"),
        ("rack.aware.assignment.tags=a,,b", "not contain empty"),
        ("nothing=1", "Unknown group config name"),
    ] {
        let refusal = validate(&format!("streams.{setting}"), "").expect_err(setting);
        assert!(refusal.contains(reason), "{setting}: {refusal}");
    }
    assert!(KEYS_WITHOUT_EFFECT.iter().all(GroupKey::is_internal));
    let internal = group_keys().filter(GroupKey::is_internal);
    assert_eq!(
        Vec::from_iter(internal.map(|key| key.name)),
        [
            &[streams::TASK_OFFSET_INTERVAL, streams::RECOVERY_LAG][..],
            &KEYS_WITHOUT_EFFECT.map(|key| key.name)
        ]
        .concat()
    );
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

#[test]
fn a_stored_value_beyond_todays_bounds_blocks_no_other_key() {
    let stored = format!("{HEARTBEAT_INTERVAL}=99000 share.delivery.count.limit=25");
    let other = format!("{stored} {ASSIGNMENT_INTERVAL}=5");
    assert_eq!(validate(&other, &stored), Ok(()));
    assert!(validate(&stored, "").is_err());
}
