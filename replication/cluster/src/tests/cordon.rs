//! Cordoned log directories.

use super::super::cordon::{cordon_record, is_cordoned};
use super::super::create_partitions::{MorePartitions, create_partitions};
use super::super::create_topics::create_topics;
use super::super::reassign::{Reassignment, alter_partition_reassignments};
use super::super::records::BrokerRegistrationChangeRecord;
use super::super::topic_rules::OBSERVER_REPLICAS;
use super::*;

const REFUSED: &str =
    "The manual partition assignment includes broker 2, but all its log directories are cordoned.";

fn report(image: &ClusterImage, id: i32, dirs: &[Uuid]) -> ClusterImage {
    let record = cordon_record(image, BrokerId(id), dirs);
    apply(image, record.as_slice())
}

/// Three brokers, of which 2 is cordoned, and a partition on 1 and 2.
fn cluster() -> ClusterImage {
    let image = with_replicas(&cluster_of(&[1, 2, 3]), "t", &[&[1, 2]], &[]);
    report(&image, 2, &[directory(2)])
}

fn create(image: &ClusterImage, request: NewTopic) -> Result<ClusterImage, String> {
    let created = create_topics(
        image,
        &[request],
        DEFAULTS,
        &TestRules,
        &mut ids_from(image.offset() as u128 + 900),
        &mut |_| true,
    );
    let (records, mut results) = created.expect("a request of one topic");
    let result = results.remove(0).1.map_err(|error| error.to_string());
    result.map(|_| apply(image, &records))
}

fn has_replica_on_2(partitions: &[std::sync::Arc<PartitionImage>]) -> bool {
    (partitions.iter()).any(|partition| partition.replicas.contains(&BrokerId(2)))
}

#[test]
fn only_a_change_is_recorded() {
    let (image, id, own) = (cluster_of(&[1]), BrokerId(1), directory(1));
    assert_eq!(cordon_record(&image, id, &[]), None);
    assert_eq!(cordon_record(&image, id, &[directory(9)]), None);
    let record = cordon_record(&image, id, &[own, own, directory(9)]).expect("a change");
    assert_eq!(record.write_version(), 3);
    let image = apply(&image, &[record]);
    let cordoned = |image: &ClusterImage| image.brokers()[&id].cordoned_log_dirs.clone();
    assert_eq!(cordoned(&image), Some(vec![own]));
    assert_eq!(cordon_record(&image, id, &[own]), None);
    assert_eq!(cordoned(&report(&image, 1, &[])), Some(Vec::new()));
}

#[test]
fn a_cordon_holds_from_a_restart_to_the_first_heartbeat() {
    let image = registration::restart(&cluster(), 2, None);
    assert!(is_cordoned(&image.brokers()[&BrokerId(2)]));
    assert!(!is_cordoned(
        &report(&image, 2, &[]).brokers()[&BrokerId(2)]
    ));
}

#[test]
fn a_broker_is_cordoned_when_all_its_directories_are() {
    let (image, id) = (cluster_of(&[1]), BrokerId(1));
    let dirs = [directory(1), directory(11)];
    let two_dirs = BrokerRegistrationChangeRecord {
        broker_id: 1,
        broker_epoch: image.brokers()[&id].epoch.0,
        log_dirs: dirs.to_vec(),
        ..BrokerRegistrationChangeRecord::default()
    };
    let image = apply(&image, &[two_dirs.into()]);
    let with = |count: usize| is_cordoned(&report(&image, 1, &dirs[..count]).brokers()[&id]);
    assert_eq!([0, 1, 2].map(with), [false, false, true]);
}

#[test]
fn new_topics_avoid_a_cordoned_broker() {
    let image = create(&cluster(), topic("new", 12, 2)).expect("created");
    assert!(!has_replica_on_2(
        &image.topic("new").expect("new").partitions
    ));
    let refusal = |image: &ClusterImage, request| create(image, request).expect_err("refused");
    assert!(refusal(&image, topic("wide", 1, 3)).contains("only 2 broker(s) are registered"));
    let manual = NewTopic {
        assignments: vec![(0, vec![1, 2])],
        ..topic("manual", -1, -1)
    };
    assert_eq!(refusal(&image, manual), REFUSED);
    let observed = NewTopic {
        configs: vec![(OBSERVER_REPLICAS.to_owned(), Some("2".to_owned()))],
        ..topic("observed", 1, 2)
    };
    assert!(refusal(&image, observed).contains("Broker 2 is an observer, but all its log"));
    let all = report(&report(&image, 1, &[directory(1)]), 3, &[directory(3)]);
    assert!(refusal(&all, topic("any", 1, 1)).ends_with("all their log directories cordoned."));
    assert!(create(&report(&image, 2, &[]), topic("wide", 1, 3)).is_ok());
}

#[test]
fn added_partitions_avoid_a_cordoned_broker() {
    let image = cluster();
    let add = |count, assignments| {
        let name = "t".to_owned();
        let more = MorePartitions {
            name,
            count,
            assignments,
        };
        create_partitions(&image, &[more], &mut |_| true).expect("judged one by one")
    };
    let grown = apply(&image, &add(9, None).0);
    let partitions = &grown.topic("t").expect("t").partitions;
    assert_eq!(partitions.len(), 9);
    assert!(!has_replica_on_2(&partitions[1..]));
    let refused = ClusterError::InvalidReplicaAssignment(REFUSED.to_owned());
    assert_eq!(add(2, Some(vec![vec![3, 2]])).1[0].1, Err(refused));
}

#[test]
fn replicas_are_reassigned_away_from_a_cordoned_broker_only() {
    let reassign = |replicas: [i32; 2]| {
        let request = Reassignment {
            topic: "t".to_owned(),
            partition: 0,
            replicas: Some(replicas.to_vec()),
        };
        let judged = alter_partition_reassignments(context(&cluster()), &[request], true);
        judged.expect("judged one by one").1.remove(0)
    };
    assert_eq!(reassign([1, 3]), Ok(()));
    let refused = ClusterError::InvalidReplicaAssignment(REFUSED.to_owned());
    assert_eq!(reassign([3, 2]), Err(refused));
}
