//! Broker 3 has started again, and is asked whether it has caught up.

use super::super::catch_up::CatchUp;
use super::super::records::PartitionChangeRecord;
use super::super::topic_rules::OBSERVER_REPLICAS;
use super::*;

const OWN: BrokerId = BrokerId(3);

fn restarted(assignments: &[&[i32]], configs: &[(&str, &str)]) -> ClusterImage {
    let image = with_replicas(&cluster_of(&[1, 2, 3]), "t", assignments, configs);
    unfence(&fence(&image, 3), 3)
}

fn changed(image: &ClusterImage, change: PartitionChangeRecord) -> ClusterImage {
    let topic_id = image.topic("t").expect("the topic").id.0;
    apply(
        image,
        &[PartitionChangeRecord { topic_id, ..change }.into()],
    )
}

fn with_isr(image: &ClusterImage, partition_id: i32, isr: &[i32]) -> ClusterImage {
    let isr = Some(isr.to_vec());
    changed(
        image,
        PartitionChangeRecord {
            partition_id,
            isr,
            ..PartitionChangeRecord::default()
        },
    )
}

fn behind(count: usize, example: &str) -> Result<(), String> {
    Err(format!(
        "replicas that are not in sync yet: {count}, such as {example}"
    ))
}

#[test]
fn each_replica_has_to_be_in_sync_once() {
    let image = restarted(&[&[1, 2], &[1, 3], &[2, 3]], &[]);
    let mut catch_up = CatchUp::default();
    assert_eq!(catch_up.look(&image, OWN), behind(2, "t-1"));
    assert_eq!(
        catch_up.look(&with_isr(&image, 1, &[1, 3]), OWN),
        behind(1, "t-2")
    );
    assert_eq!(catch_up.look(&with_isr(&image, 2, &[2, 3]), OWN), Ok(()));
    assert_eq!(catch_up.look(&fence(&image, 3), OWN), Ok(()));
}

#[test]
fn a_broker_that_was_never_seen_unfenced_has_not_caught_up() {
    let image = fence(&cluster_of(&[1, 2, 3]), 3);
    let mut catch_up = CatchUp::default();
    assert_eq!(
        catch_up.look(&image, OWN),
        Err("this broker is fenced".to_owned())
    );
    assert_eq!(catch_up.look(&unfence(&image, 3), OWN), Ok(()));
}

#[test]
fn a_partition_counts_only_while_it_has_a_leader() {
    let image = fence(&restarted(&[&[1, 3]], &[]), 1);
    let mut catch_up = CatchUp::default();
    assert_eq!(catch_up.look(&image, OWN), Ok(()));
    assert_eq!(catch_up.look(&unfence(&image, 1), OWN), behind(1, "t-0"));
}

#[test]
fn observers_added_replicas_and_deleted_topics_are_not_waited_for() {
    let observing = restarted(&[&[1, 3]], &[(OBSERVER_REPLICAS, "3")]);
    assert_eq!(CatchUp::default().look(&observing, OWN), Ok(()));

    let image = restarted(&[&[1, 3]], &[]);
    let adding_replicas = Some(vec![3]);
    let adding = changed(
        &image,
        PartitionChangeRecord {
            partition_id: 0,
            adding_replicas,
            ..PartitionChangeRecord::default()
        },
    );
    assert_eq!(CatchUp::default().look(&adding, OWN), Ok(()));

    let mut catch_up = CatchUp::default();
    assert_eq!(catch_up.look(&image, OWN), behind(1, "t-0"));
    assert_eq!(catch_up.look(&cluster_of(&[1, 2, 3]), OWN), Ok(()));
}
