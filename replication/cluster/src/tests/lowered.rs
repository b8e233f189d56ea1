//! A topic that was created on one broker, while the cluster grows.

use super::super::configs::{ConfigOperation, incremental_alter_configs};
use super::super::cordon::cordon_record;
use super::super::create_topics::CreatedTopic;
use super::super::lowered::{Wanted, is_lowered, next_step};
use super::super::reassign::{Reassignment, alter_partition_reassignments};
use super::super::records::RemoveTopicRecord;
use super::super::topic_rules::MIN_INSYNC_REPLICAS;
use super::alter_partition::set_isr;
use super::*;

/// Topic `t` on broker 1, which wanted three replicas and two in sync, in a cluster of `brokers`.
fn lowered(partitions: usize, brokers: &[i32]) -> ClusterImage {
    let assignments = vec![&[1][..]; partitions];
    let image = with_replicas(
        &cluster_of(brokers),
        "t",
        &assignments,
        &[(MIN_INSYNC_REPLICAS, "1")],
    );
    let created = CreatedTopic {
        topic_id: topic_id(&image),
        num_partitions: partitions as i32,
        replication_factor: 1,
    };
    let wanted = Wanted {
        replicas: 3,
        min_isr: 2,
        is_set: true,
    };
    apply(&image, &[wanted.note(&created)])
}

pub(super) fn topic_id(image: &ClusterImage) -> TopicId {
    image.topic("t").expect("the topic").id
}

fn min_isr(image: &ClusterImage) -> &str {
    &image.topic_configs("t").expect("settings")[MIN_INSYNC_REPLICAS]
}

/// The cluster after all steps that are due.
fn raised(mut image: ClusterImage) -> ClusterImage {
    while let Some(step) = next_step(&image, &RULES, &|_, wanted| wanted) {
        image = apply(&image, &step.records);
        assert_invariants(&image);
    }
    image
}

pub(super) fn reassigned(image: &ClusterImage, replicas: Option<Vec<i32>>) -> ClusterImage {
    let request = [Reassignment {
        topic: "t".to_owned(),
        partition: 0,
        replicas,
    }];
    let (records, results) =
        alter_partition_reassignments(context(image), &request, true).expect("one entry");
    assert_eq!(results, [Ok(())]);
    apply(image, &records)
}

#[test]
fn each_new_broker_adds_a_replica_and_the_minimum_follows_when_they_are_in_sync() {
    let mut image = lowered(1, &[1]);
    assert_eq!(raised(image.clone()), image);
    for (broker, adding) in [(2, &[2][..]), (3, &[2, 3]), (4, &[2, 3])] {
        image = raised(with_broker(&image, broker));
        assert_eq!(partition(&image).adding_replicas, broker_ids(adding));
        assert_eq!(min_isr(&image), "1");
    }
    let image = raised(set_isr(&image, &[1, 2, 3]));
    assert_eq!(partition(&image).replicas, broker_ids(&[1, 2, 3]));
    assert_eq!(min_isr(&image), "2");
    assert!(!is_lowered(&image, topic_id(&image)));
}

#[test]
fn the_minimum_stays_low_while_the_spare_replica_is_down() {
    let image = set_isr(&raised(lowered(1, &[1, 2])), &[1, 2]);
    let image = raised(with_broker(&fence(&image, 2), 3));
    let image = raised(set_isr(&image, &[1, 3]));
    assert!(!partition(&image).is_reassigning());
    assert_eq!(min_isr(&image), "1");
    let image = raised(set_isr(&unfence(&image, 2), &[1, 2, 3]));
    assert_eq!(min_isr(&image), "2");
}

#[test]
fn nothing_is_added_on_a_fenced_or_cordoned_broker_or_without_a_leader() {
    let image = lowered(1, &[1, 2]);
    let cordon = cordon_record(&image, BrokerId(2), &[directory(2)]).expect("a change");
    for waiting in [fence(&image, 1), fence(&image, 2), apply(&image, &[cordon])] {
        assert_eq!(raised(waiting.clone()), waiting);
    }
}

#[test]
fn new_replicas_go_to_other_racks_evenly() {
    let mut image = lowered(4, &[1, 2, 3, 4, 5]);
    let brokers = std::sync::Arc::make_mut(&mut image.brokers).values_mut();
    for (broker, rack) in brokers.zip(["a", "a", "b", "b", "c"]) {
        std::sync::Arc::make_mut(broker).rack = Some(rack.to_owned());
    }
    let image = raised(image);
    let held = [1, 2, 3, 4, 5].map(|id| image.loads.of(BrokerId(id)).replicas);
    assert_eq!(held, [4, 0, 2, 2, 4]);
}

#[test]
fn a_partition_whose_replicas_a_user_has_cancelled_or_removed_stays() {
    let adding = raised(lowered(2, &[1, 2]));
    let cancelled = reassigned(&adding, None);
    let removed = reassigned(&set_isr(&adding, &[1, 2]), Some(vec![1]));
    for image in [cancelled, removed] {
        let image = raised(with_broker(&image, 3));
        assert_eq!(partition(&image).replicas, broker_ids(&[1]));
        assert_eq!(
            image.partition("t", 1).expect("the other").replicas.len(),
            3
        );
        assert_eq!(min_isr(&image), "1");
        assert!(!is_lowered(&image, topic_id(&image)));
    }
}

#[test]
fn the_order_and_the_minimum_that_a_user_has_chosen_stay() {
    let image = set_isr(&raised(lowered(1, &[1, 2])), &[1, 2]);
    let image = reassigned(&image, Some(vec![2, 1]));
    let same_value = [(
        MIN_INSYNC_REPLICAS.to_owned(),
        ConfigOperation::Set("1".to_owned()),
    )];
    let records =
        incremental_alter_configs(&image, &ConfigResource::topic("t"), &same_value, &TestRules);
    let image = raised(with_broker(&apply(&image, &records.expect("valid")), 3));
    let image = raised(set_isr(&image, &[1, 2, 3]));
    assert_eq!(partition(&image).replicas, broker_ids(&[2, 1, 3]));
    assert_eq!(min_isr(&image), "1");
}

#[test]
fn a_topic_that_is_created_again_inherits_nothing() {
    let image = lowered(1, &[1, 2]);
    let deleted = topic_id(&image);
    let image = apply(
        &image,
        &[RemoveTopicRecord {
            topic_id: deleted.0,
        }
        .into()],
    );
    let image = raised(with_replicas(&image, "t", &[&[1]], &[]));
    assert_eq!(partition(&image).replicas, broker_ids(&[1]));
    assert!(!is_lowered(&image, deleted));
}
