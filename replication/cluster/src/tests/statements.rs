//! What becomes of the settings that brokers state when they register.

use super::super::automatic_factor;
use super::super::automatic_min_isr::of_new_cluster;
use super::super::configs::{ConfigOperation, config_record, incremental_alter_configs};
use super::super::log_ends::log_ends_feature;
use super::super::records::UnregisterBrokerRecord;
use super::super::registration::{BrokerRegistrationRequest, register_broker, registration_record};
use super::super::statements::{Statement, in_force, kept, on_activation, to_repeat};
use super::super::topic_rules::MIN_INSYNC_REPLICAS;
use super::*;

const RETENTION: &str = "log.retention.ms";

fn keeps(value: Option<&str>) -> Statement {
    Statement::Keeps {
        key: RETENTION.to_owned(),
        value: value.map(str::to_owned),
    }
}

fn minimum(value: i32) -> Statement {
    let topic = String::new();
    Statement::MinIsr { topic, value }
}

fn stating(id: i32, stated: &[Statement]) -> BrokerRegistrationRequest {
    let mut request = registration::request(id);
    let features = stated.iter().map(Statement::to_feature);
    request
        .features
        .extend(features.chain([log_ends_feature()]));
    request
}

/// The cluster after a new run of broker `id` has registered.
fn started(image: &ClusterImage, id: i32, stated: &[Statement]) -> ClusterImage {
    let mut request = stating(id, stated);
    request.incarnation_id = Uuid::from_u128(image.offset() as u128);
    request.previous_broker_epoch = image.broker(BrokerId(id)).map(|it| it.epoch);
    let later_ms = 1_000_000;
    let registered = register_broker(image, &RULES, &liveness::idle(image), request, later_ms);
    apply(image, &registered.expect("registered").0)
}

/// As [`started`], under a controller that writes no notes.
fn started_unnoted(image: &ClusterImage, id: i32, stated: &[Statement]) -> ClusterImage {
    let request = stating(id, stated);
    let epoch = highwater_types::BrokerEpoch(image.offset() + 1);
    apply(image, &[registration_record(request, epoch, None).into()])
}

fn unregistered(image: &ClusterImage, id: i32) -> ClusterImage {
    let gone = UnregisterBrokerRecord {
        broker_id: id,
        broker_epoch: image.broker(BrokerId(id)).expect("registered").epoch.0,
    };
    apply(image, &[gone.into()])
}

fn remembered(image: &ClusterImage) -> Vec<(i32, &str)> {
    let of = |id| Some((id, *kept(image, BrokerId(id)).get(RETENTION)?));
    (1..=4).filter_map(of).collect()
}

fn with_minimum(value: &str) -> ClusterImage {
    let all_brokers = ConfigResource::default_broker();
    let record = config_record(&all_brokers, MIN_INSYNC_REPLICAS, Some(value.to_owned()));
    apply(&cluster_of(&[]), &[record])
}

fn min_isr(image: &ClusterImage) -> &str {
    &image
        .configs(&ConfigResource::default_broker())
        .expect("set")[MIN_INSYNC_REPLICAS]
}

#[test]
fn a_value_is_remembered_until_its_broker_states_another() {
    let image = started(&cluster_of(&[]), 1, &[keeps(Some("-1"))]);
    let image = started(&started(&image, 1, &[]), 2, &[keeps(None)]);
    assert_eq!(remembered(&image), [(1, "-1")]);
    assert_eq!(
        remembered(&started(&image, 1, &[keeps(Some(""))])),
        [(1, "")]
    );
    assert_eq!(remembered(&started(&image, 1, &[keeps(None)])), []);
}

#[test]
fn a_new_broker_takes_the_value_of_most_others_and_changes_none_of_theirs() {
    let first = started(&cluster_of(&[]), 1, &[keeps(Some("-1"))]);
    assert_eq!(remembered(&started(&first, 2, &[])), [(1, "-1"), (2, "-1")]);

    let two = started(&started(&cluster_of(&[]), 1, &[]), 2, &[]);
    let with_stray = started(&two, 3, &[keeps(Some("-1"))]);
    assert_eq!(
        remembered(&started(&started(&with_stray, 1, &[]), 4, &[])),
        [(3, "-1")]
    );
}

#[test]
fn where_two_brokers_differ_a_new_one_takes_what_keeps_most() {
    let compacts = Statement::Keeps {
        key: "log.cleanup.policy".to_owned(),
        value: Some("compact".to_owned()),
    };
    let image = started(&cluster_of(&[]), 1, &[keeps(Some("-1"))]);
    let image = started(&image, 2, &[keeps(Some("2592000000")), compacts]);
    let image = started(&image, 3, &[]);
    assert_eq!(
        Vec::from_iter(kept(&image, BrokerId(3))),
        [(RETENTION, "-1")]
    );
}

#[test]
fn the_successor_of_the_only_broker_takes_its_value() {
    let image = started(&cluster_of(&[]), 1, &[keeps(Some("-1"))]);
    let image = started(&unregistered(&image, 1), 2, &[]);
    assert!(remembered(&image).contains(&(2, "-1")));
}

#[test]
fn an_unregistered_broker_comes_back_with_the_wider_of_its_value_and_the_others() {
    let (month, always) = (Some("2592000000"), Some("-1"));
    for (own, of_others) in [(always, month), (month, always), (always, None)] {
        let image = started(&cluster_of(&[]), 1, &[keeps(own)]);
        let image = started(&image, 2, &[keeps(of_others)]);
        let image = unregistered(&image, 1);
        assert!(remembered(&started(&image, 1, &[])).contains(&(1, "-1")));
        assert!(kept(&started(&image, 1, &[keeps(None)]), BrokerId(1)).is_empty());
    }
}

#[test]
fn a_new_cluster_has_a_replica_on_each_broker_up_to_three_or_to_what_all_state() {
    let factor = |image: &ClusterImage, count: i32, stated: &[Statement]| {
        let image = (1..=count).fold(image.clone(), |image, id| started(&image, id, stated));
        automatic_factor::replication_factor(&image)
    };
    let (old, mark) = (cluster_of(&[]), automatic_factor::of_new_cluster());
    let new = apply(&old, &[mark]);
    assert_eq!(
        [1, 2, 3, 4].map(|count| factor(&new, count, &[])),
        [1, 2, 3, 3]
    );
    assert_eq!(factor(&new, 3, &[Statement::Factor(1)]), 1);
    assert_eq!(factor(&old, 3, &[]), 1);
}

#[test]
fn a_stated_minimum_only_raises_one_that_is_no_operators() {
    let raised = started(&with_minimum("1"), 1, &[minimum(3)]);
    assert_eq!(min_isr(&raised), "3");
    assert_eq!(min_isr(&started(&raised, 1, &[minimum(2)])), "3");
    let lowering = [(
        MIN_INSYNC_REPLICAS.to_owned(),
        ConfigOperation::Set("1".to_owned()),
    )];
    let all_brokers = ConfigResource::default_broker();
    let lowered = incremental_alter_configs(&raised, &all_brokers, &lowering, &TestRules);
    let lowered = apply(&raised, &lowered.expect("accepted"));
    assert_eq!(min_isr(&started(&lowered, 1, &[minimum(3)])), "1");
    assert_eq!(on_activation(&lowered, Some(3)), []);
}

#[test]
fn the_automatic_minimum_stays_at_one_only_if_all_brokers_ask_for_that() {
    let new = apply(&cluster_of(&[]), &of_new_cluster());
    let two = started(&started(&new, 1, &[minimum(1)]), 2, &[minimum(1)]);
    assert_eq!(min_isr(&started(&two, 3, &[minimum(1)])), "1");
    assert_eq!(min_isr(&started(&two, 3, &[])), "2");
}

#[test]
fn raising_the_minimum_keeps_the_eligible_leader_replicas() {
    let image = with_broker(&with_broker(&with_minimum("1"), 1), 2);
    let leaderless = fence(&fence(&with_replicas(&image, "t", &[&[1, 2]], &[]), 2), 1);
    let raised = started(&leaderless, 2, &[minimum(2)]);
    assert_eq!(min_isr(&raised), "2");
    assert_eq!(
        partition(&raised).eligible_leader_replicas,
        broker_ids(&[1])
    );
    assert_invariants(&raised);
}

#[test]
fn a_controller_takes_up_what_its_predecessor_has_ignored() {
    let noted_before = started(&with_minimum("1"), 1, &[keeps(Some("2592000000"))]);
    let image = started_unnoted(&noted_before, 1, &[keeps(Some("-1")), minimum(2)]);
    let repeated = to_repeat(&image, None, BrokerId(1));
    assert_eq!(repeated, [(RETENTION, Some("-1"))]);
    let image = apply(&image, &on_activation(&image, None));
    assert_eq!(to_repeat(&image, None, BrokerId(1)), []);
    assert_eq!(
        (remembered(&image), min_isr(&image)),
        (vec![(1, "-1")], "2")
    );
    assert_eq!(on_activation(&image, None), []);
    assert_eq!(
        min_isr(&apply(&image, &on_activation(&image, Some(3)))),
        "3"
    );
}

#[test]
fn without_notes_a_broker_repeats_its_last_registration_or_else_what_is_usual() {
    let (month, always) = ("2592000000", "-1");
    let empty = cluster_of(&[]);
    let outdated = started_unnoted(&empty, 1, &[keeps(Some(month))]);
    let current = started_unnoted(&outdated, 1, &[keeps(Some(always))]);
    let of_another = started_unnoted(&empty, 2, &[keeps(Some(always))]);
    let beside_kafka = started_unnoted(&cluster_of(&[3, 4]), 2, &[keeps(Some(month))]);
    let noted = started(&empty, 1, &[keeps(Some(always))]);
    let with_default = started_unnoted(&empty, 1, &[]);
    for (on_disk, current, expected) in [
        (&empty, Some(&current), Some(always)),
        (&outdated, Some(&current), Some(always)),
        (&outdated, Some(&empty), Some(month)),
        (&noted, Some(&beside_kafka), Some(always)),
        (&outdated, Some(&of_another), Some(always)),
        (&with_default, Some(&of_another), Some(always)),
        (&current, Some(&beside_kafka), Some(always)),
        (&empty, Some(&beside_kafka), Some(month)),
        (&empty, Some(&of_another), Some(always)),
        // Metadata that is not current may only lack the broker's own value.
        (&of_another, None, None),
    ] {
        let expected = Vec::from_iter(expected.map(|value| (RETENTION, Some(value))));
        assert_eq!(to_repeat(on_disk, current, BrokerId(1)), expected);
    }
}

#[test]
fn a_note_that_a_registration_has_withdrawn_does_not_come_back() {
    let noted = started(&cluster_of(&[]), 1, &[keeps(Some("-1"))]);
    let image = started_unnoted(&noted, 1, &[keeps(None)]);
    assert!(in_force(&image, BrokerId(1)).is_empty());
    assert_eq!(to_repeat(&image, None, BrokerId(1)), [(RETENTION, None)]);
}
