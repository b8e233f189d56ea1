//! Placement over racks, and by what the brokers have already.

use std::collections::BTreeSet;

use super::super::create_partitions::{MorePartitions, create_partitions};
use super::super::create_topics::create_topics;
use super::super::delete_topics::{TopicToDelete, delete_topics};
use super::*;

fn cluster(brokers: &[(i32, &str)]) -> ClusterImage {
    brokers.iter().fold(cluster_of(&[]), |image, (id, rack)| {
        let request = super::super::registration::BrokerRegistrationRequest {
            rack: (!rack.is_empty()).then(|| (*rack).to_owned()),
            ..super::registration::request(*id)
        };
        let nobody = super::liveness::idle(&image);
        let (records, _) =
            super::super::registration::register_broker(&image, &RULES, &nobody, request, 0)
                .expect("registers");
        unfence(&apply(&image, &records), *id)
    })
}

fn placed(image: &ClusterImage, partitions: i32, replicas: i16) -> Vec<Vec<i32>> {
    let new = topic("t", partitions, replicas);
    let (records, results) =
        create_topics(image, &[new], DEFAULTS, &TestRules, &mut ids(), &mut |_| {
            true
        })
        .expect("judged");
    assert_eq!(results[0].1.as_ref().err(), None);
    let image = apply(image, &records);
    let partitions = &image.topic("t").expect("the topic").partitions;
    let raw = |ids: &[BrokerId]| ids.iter().map(|id| id.0).collect();
    partitions
        .iter()
        .map(|partition| raw(&partition.replicas))
        .collect()
}

fn times_first(placed: &[Vec<i32>], id: i32) -> usize {
    placed.iter().filter(|replicas| replicas[0] == id).count()
}

#[test]
fn every_partition_spans_as_many_racks_as_it_can() {
    let brokers = [(1, "a"), (2, "a"), (3, "b"), (4, "b"), (5, "c"), (6, "c")];
    let placed = placed(&cluster(&brokers), 60, 3);
    let rack = |id: &i32| (id - 1) / 2;
    for replicas in &placed {
        let racks: BTreeSet<i32> = replicas.iter().map(rack).collect();
        assert_eq!(racks.len(), 3, "{replicas:?}");
    }
    for id in 1..=6 {
        assert_eq!(times_first(&placed, id), 10, "broker {id}: {placed:?}");
    }
    // Not the same few groups again and again.
    let distinct: BTreeSet<&Vec<i32>> = placed.iter().collect();
    assert!(distinct.len() > 12, "{distinct:?}");
}

#[test]
fn more_replicas_than_racks_fill_the_racks_evenly() {
    let brokers = [(1, "a"), (2, "a"), (3, "b"), (4, "b")];
    for replicas in placed(&cluster(&brokers), 8, 4) {
        let all: BTreeSet<i32> = replicas.iter().copied().collect();
        assert_eq!(all, BTreeSet::from([1, 2, 3, 4]), "{replicas:?}");
    }
    for replicas in placed(&cluster(&[(1, "a"), (2, "a"), (3, "a"), (4, "b")]), 8, 2) {
        assert!(replicas.contains(&4), "one of each rack: {replicas:?}");
    }
}

#[test]
fn brokers_without_a_rack_take_turns() {
    let placed = placed(&cluster(&[(1, ""), (2, ""), (3, "")]), 30, 2);
    for id in 1..=3 {
        assert_eq!(times_first(&placed, id), 10, "broker {id}");
    }
    for replicas in &placed {
        assert_ne!(replicas[0], replicas[1]);
    }
}

#[test]
fn fenced_brokers_get_replicas_only_when_the_others_are_too_few_and_never_the_first() {
    let image = fence(&cluster(&[(1, "a"), (2, "a"), (3, "a")]), 2);
    for replicas in placed(&image, 12, 2) {
        assert!(!replicas.contains(&2), "{replicas:?}");
    }
    for replicas in placed(&image, 12, 3) {
        assert_ne!(replicas[0], 2);
        assert!(replicas.contains(&2), "{replicas:?}");
    }
}

#[test]
fn another_rack_counts_for_more_than_that_its_only_broker_is_fenced() {
    let image = fence(&cluster(&[(1, "a"), (2, "a"), (3, "b")]), 3);
    for replicas in placed(&image, 12, 2) {
        assert_eq!(replicas[1], 3, "{replicas:?}");
    }
}

#[test]
fn a_broker_that_is_stopping_or_has_stopped_gets_only_replicas_that_no_other_can_take() {
    let image = cluster(&[(1, "a"), (2, "a"), (3, "b")]);
    let stopping =
        super::super::broker_changes::begin_controlled_shutdown(context(&image), BrokerId(3));
    let image = apply(&image, &stopping.expect("registered"));
    for image in [fence(&image, 3), image] {
        for replicas in placed(&image, 6, 2) {
            assert!(!replicas.contains(&3), "{replicas:?}");
        }
        for replicas in placed(&image, 6, 3) {
            assert_eq!(replicas[2], 3, "{replicas:?}");
        }
    }
}

#[test]
fn no_rack_is_reached_by_a_stopped_broker_in_place_of_a_running_one() {
    let mut image = cluster(&[(1, "a"), (2, "a"), (3, "b"), (4, "c")]);
    for id in [3, 4] {
        let stopping =
            super::super::broker_changes::begin_controlled_shutdown(context(&image), BrokerId(id));
        image = fence(&apply(&image, &stopping.expect("registered")), id);
    }
    for replicas in placed(&image, 6, 3) {
        assert!(
            replicas.contains(&1) && replicas.contains(&2),
            "{replicas:?}"
        );
    }
}

fn with_topics(image: &ClusterImage, topics: &[NewTopic]) -> ClusterImage {
    let mut ids = ids_from(image.offset() as u128 + 100);
    let (records, results) =
        create_topics(image, topics, DEFAULTS, &TestRules, &mut ids, &mut |_| true)
            .expect("judged");
    assert!(results.iter().all(|(_, result)| result.is_ok()));
    apply(image, &records)
}

/// By how much the brokers differ in their leaders, and in their replicas, of one topic or of all.
fn gaps(image: &ClusterImage, only: Option<&str>) -> [usize; 2] {
    let topics = image
        .topics()
        .filter(|it| only.is_none_or(|name| *it.name == *name));
    let partitions = Vec::from_iter(topics.flat_map(|topic| &topic.partitions));
    [1, usize::MAX].map(|positions| {
        let counts = image.brokers().keys().map(|id| {
            let replicas = partitions
                .iter()
                .flat_map(|it| it.replicas.iter().take(positions));
            replicas.filter(|replica| *replica == id).count()
        });
        let counts = BTreeSet::from_iter(counts);
        counts.last().expect("a broker") - counts.first().expect("a broker")
    })
}

#[test]
fn the_topics_of_one_request_are_even_together() {
    for replicas in 1..=3 {
        let topics = Vec::from_iter((0..60).map(|it| topic(&format!("t{it}"), 1, replicas)));
        let image = with_topics(&cluster_of(&[1, 2, 3, 4]), &topics);
        assert_eq!(gaps(&image, None), [0, 0], "{replicas} replica(s)");
    }
}

#[test]
fn topics_that_replace_each_other_go_to_all_brokers() {
    for kept in [0, 1, 7] {
        let mut image = cluster_of(&[1, 2, 3]);
        let mut placed = Vec::new();
        for day in 0..90 {
            image = with_topic(&image, &format!("t{day}"), 1);
            placed.push(vec![
                image
                    .partition(&format!("t{day}"), 0)
                    .expect("made")
                    .replicas[0]
                    .0,
            ]);
            let old = TopicToDelete {
                name: Some(format!("t{}", day - kept)),
                id: TopicId(Uuid::nil()),
            };
            image = apply(
                &image,
                &delete_topics(&image, &[old], &mut |_| true)
                    .expect("judged")
                    .0,
            );
        }
        for id in 1..=3 {
            assert!(times_first(&placed, id) >= 20, "{kept} kept: {placed:?}");
        }
    }
}

#[test]
fn each_topic_and_all_together_differ_by_at_most_one() {
    for seed in 0..60 {
        let mut random = fastrand::Rng::with_seed(seed);
        let brokers = random.i32(2..8);
        let mut image = cluster_of(&Vec::from_iter(1..=brokers));
        for index in 0..12 {
            let most = random.choice([1, 3, 14]).expect("a number");
            let replicas = random.i32(1..=brokers.min(3)) as i16;
            let name = format!("t{index}");
            image = with_topics(&image, &[topic(&name, random.i32(1..=most), replicas)]);
            let gaps = [gaps(&image, Some(&name)), gaps(&image, None)];
            assert!(
                gaps.as_flattened().iter().all(|gap| *gap <= 1),
                "seed {seed}, {name}: {gaps:?}"
            );
        }
    }
}

#[test]
fn a_new_broker_gets_small_topics_first_but_only_its_share_of_a_large_one() {
    let image = with_broker(&with_topic(&cluster_of(&[1, 2, 3]), "old", 30), 4);
    assert_eq!(placed(&image, 1, 1), [[4]]);
    let placed = placed(&image, 9, 1);
    assert_eq!(
        [1, 2, 3, 4].map(|id| times_first(&placed, id)),
        [2, 2, 2, 3]
    );
}

#[test]
fn added_partitions_even_out_their_topic_and_the_cluster() {
    let names = ["a", "b", "c", "d", "e", "f"];
    let mut image = cluster_of(&[1, 2, 3]);
    for (name, broker) in names.into_iter().zip([1, 2, 3].into_iter().cycle()) {
        image = with_replicas(&image, name, &[&[broker]], &[]);
    }
    let more = names.map(|name| MorePartitions {
        name: name.to_owned(),
        count: 2,
        assignments: None,
    });
    let image = apply(
        &image,
        &create_partitions(&image, &more, &mut |_| true)
            .expect("judged")
            .0,
    );
    for name in names {
        assert_eq!(gaps(&image, Some(name)), [1, 1], "{name}");
    }
    assert!(gaps(&image, None).iter().all(|gap| *gap <= 2));
}

#[test]
fn the_partitions_of_a_failed_broker_go_to_all_others() {
    for replicas in [2, 3] {
        let placed = placed(&cluster_of(&[1, 2, 3, 4, 5]), 60, replicas);
        for id in 1..=5 {
            let led = placed.iter().filter(|it| it[0] == id);
            let next = Vec::from_iter(led.map(|it| vec![it[1]]));
            for other in (1..=5).filter(|other| *other != id) {
                assert!(
                    (2..=4).contains(&times_first(&next, other)),
                    "{id}: {next:?}"
                );
            }
        }
    }
}
