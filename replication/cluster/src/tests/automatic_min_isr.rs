//! The minimum of a topic in a cluster where nobody has chosen one, and in clusters where somebody has.

use super::super::automatic_min_isr::{next_step, of_new_cluster, of_new_topic};
use super::super::configs::{ConfigOperation, config_record, incremental_alter_configs};
use super::super::create_topics::CreatedTopic;
use super::super::records::RemoveTopicRecord;
use super::super::topic_rules::{MIN_INSYNC_REPLICAS, OBSERVER_REPLICAS, TopicRules};
use super::alter_partition::set_isr;
use super::lowered::{reassigned, topic_id};
use super::*;

fn automatic() -> ClusterImage {
    with_broker(&apply(&cluster_of(&[1, 2]), &of_new_cluster()), 3)
}

/// The cluster after all steps that are due.
fn fitted(mut image: ClusterImage) -> ClusterImage {
    while let Some(step) = next_step(&image, &RULES) {
        image = apply(&image, &step.records);
        assert_invariants(&image);
    }
    image
}

fn with_two_replicas(image: &ClusterImage) -> ClusterImage {
    fitted(with_replicas(image, "t", &[&[1, 2]], &[]))
}

fn min_isr(image: &ClusterImage) -> usize {
    TopicRules::of(image, image.topic("t").expect("the topic"), &RULES).min_insync_replicas
}

fn set_by_user(image: &ClusterImage, resource: ConfigResource, value: &str) -> ClusterImage {
    let set = ConfigOperation::Set(value.to_owned());
    let changes = [(MIN_INSYNC_REPLICAS.to_owned(), set)];
    let records = incremental_alter_configs(image, &resource, &changes, &TestRules);
    fitted(apply(image, &records.expect("accepted")))
}

fn with_third_replica(image: &ClusterImage) -> ClusterImage {
    let growing = fitted(reassigned(image, Some(vec![1, 2, 3])));
    assert_eq!(min_isr(&growing), min_isr(image));
    fitted(set_isr(&growing, &[1, 2, 3]))
}

#[test]
fn only_two_replicas_without_a_minimum_of_their_own_get_one() {
    let own = [(MIN_INSYNC_REPLICAS, "2")];
    let observed = [(OBSERVER_REPLICAS, "3")];
    for (assignment, configs, expected) in [
        (&[1][..], &[][..], 2),
        (&[1, 2], &[], 1),
        (&[1, 2], &own, 2),
        (&[1, 2, 3], &[], 2),
        (&[1, 2, 3], &observed, 1),
    ] {
        let image = fitted(with_replicas(&automatic(), "t", &[assignment], configs));
        assert_eq!(min_isr(&image), expected, "{assignment:?} {configs:?}");
    }
}

#[test]
fn a_new_topic_has_its_minimum_at_once() {
    let chosen = set_by_user(&automatic(), ConfigResource::default_broker(), "2");
    for (image, expected) in [(automatic(), 1), (chosen, 2)] {
        let image = with_replicas(&image, "t", &[&[1, 2]], &[]);
        let created = CreatedTopic {
            topic_id: topic_id(&image),
            num_partitions: 1,
            replication_factor: 2,
        };
        let image = apply(&image, &of_new_topic(&image, &topic("t", 1, 2), &created));
        assert_eq!(min_isr(&image), expected);
        assert!(next_step(&image, &RULES).is_none());
    }
}

#[test]
fn the_minimum_follows_the_replication_factor() {
    let grown = with_third_replica(&with_two_replicas(&automatic()));
    assert_eq!(min_isr(&grown), 2);
    assert_eq!(min_isr(&fitted(reassigned(&grown, Some(vec![1, 2])))), 1);
}

#[test]
fn a_partition_with_three_replicas_keeps_the_minimum_of_its_topic() {
    let image = with_replicas(&automatic(), "t", &[&[1, 2, 3], &[1, 2, 3]], &[]);
    assert_eq!(min_isr(&fitted(reassigned(&image, Some(vec![1, 2])))), 2);
}

#[test]
fn eligible_leader_replicas_are_not_given_up() {
    let short = fence(&with_replicas(&automatic(), "t", &[&[1, 2]], &[]), 2);
    assert_eq!(partition(&short).eligible_leader_replicas, broker_ids(&[2]));
    assert!(next_step(&short, &RULES).is_none());
    assert_eq!(min_isr(&fitted(set_isr(&unfence(&short, 2), &[1, 2]))), 1);
}

#[test]
fn the_same_values_stay_when_a_user_has_set_them() {
    let image = with_two_replicas(&automatic());
    let of_topic = set_by_user(&image, ConfigResource::topic("t"), "1");
    assert_eq!(min_isr(&with_third_replica(&of_topic)), 1);
    let of_cluster = set_by_user(&image, ConfigResource::default_broker(), "2");
    assert_eq!(min_isr(&of_cluster), 2);
}

#[test]
fn a_value_stays_that_was_set_under_a_controller_which_ignores_the_notes() {
    let image = with_two_replicas(&automatic());
    for resource in [ConfigResource::topic("t"), ConfigResource::default_broker()] {
        let record = config_record(&resource, MIN_INSYNC_REPLICAS, Some("3".to_owned()));
        let changed = fitted(apply(&image, &[record]));
        assert_eq!(min_isr(&changed), 3);
        assert_eq!(min_isr(&with_third_replica(&changed)), 3);
    }
}

#[test]
fn a_deleted_topic_leaves_no_note() {
    let image = with_two_replicas(&automatic());
    let topic_id = topic_id(&image).0;
    let deleted = fitted(apply(&image, &[RemoveTopicRecord { topic_id }.into()]));
    assert!(
        deleted
            .config_resources()
            .eq(automatic().config_resources())
    );
}

#[test]
fn the_third_broker_raises_the_minimum_but_not_that_of_two_replicas() {
    let small = with_two_replicas(&apply(&cluster_of(&[1, 2]), &of_new_cluster()));
    assert_eq!((min_isr(&small), small.topic_configs("t")), (1, None));
    let grown = with_broker(&fence(&small, 2), 3);
    assert_eq!(min_isr(&grown), 1);
    let grown = set_isr(&unfence(&grown, 2), &[1, 2]);
    assert_eq!(min_isr(&with_third_replica(&grown)), 2);
}
