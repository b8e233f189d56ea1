//! Plans that change the replication factor of topic `a`.

use super::*;

fn resized(brokers: &[Broker], before: &[Partition], factor: usize) -> Result<Vec<Partition>> {
    let topics = BTreeSet::from(["a".to_owned()]);
    let targets = FactorChange { topics, factor }.plan(brokers, before)?;
    let moved = |(before, replicas): (&Partition, _)| Partition {
        replicas,
        ..before.clone()
    };
    Ok(before.iter().zip(targets).map(moved).collect())
}

#[test]
fn only_missing_replicas_are_copied_racks_are_used_and_nothing_is_left_to_do() {
    for seed in 0..300 {
        let random = &mut Rng::with_seed(seed);
        let mut brokers = brokers(&vec![Open; random.usize(4..9)]);
        let rack_count = random.u8(1..4);
        for broker in &mut brokers {
            broker.rack = Some(random.u8(..rack_count).to_string());
        }
        let all_racks = racks(&brokers, &Vec::from_iter(1..9));
        let [old, new] = [(); 2].map(|()| random.usize(1..=4));
        let before = drawn(random, 30, 4, [old, 1, 2]);
        let after = resized(&brokers, &before, new).expect("a plan");
        let added = new.saturating_sub(old);
        assert_eq!(moves(&before, &after), 10 * added, "seed {seed}");
        for (before, after) in before.iter().zip(&after) {
            if before.name.topic == "a" {
                assert_eq!(
                    BTreeSet::from_iter(&after.replicas).len(),
                    new,
                    "seed {seed}"
                );
                let possible = (racks(&brokers, &before.replicas) + added)
                    .min(all_racks)
                    .min(new);
                assert_eq!(racks(&brokers, &after.replicas), possible, "seed {seed}");
            } else {
                assert_eq!(before, after, "seed {seed}");
            }
        }
        assert_eq!(
            resized(&brokers, &after, new).expect("a plan"),
            after,
            "seed {seed}"
        );
    }
}

#[test]
fn replicas_and_leaders_end_up_even() {
    let brokers = brokers(&[Open; 3]);
    for (replicas, factor) in [(&[1][..], 3), (&[1, 2, 3], 2), (&[1, 2, 3], 1)] {
        let before = Vec::from_iter((0..50).map(|index| partition("a", index, replicas, MIB)));
        let after = resized(&brokers, &before, factor).expect("a plan");
        assert_even(&brokers, &after, &format!("factor {factor}"));
    }
}

#[test]
fn drained_and_lagging_replicas_go_first_and_observers_stay() {
    let before = Vec::from_iter((0..4).map(|index| Partition {
        out_of_sync: vec![2, 4],
        observers: vec![4],
        ..partition("a", index, &[1, 2, 3, 4], MIB)
    }));
    let brokers = brokers(&[Drained, Open, Open, Open]);
    for after in resized(&brokers, &before, 2).expect("a plan") {
        assert_eq!(after.replicas, [3, 4]);
    }
}

#[test]
fn a_factor_that_cannot_be_reached_is_refused_with_the_reason() {
    let plain = partition("a", 0, &[1, 2], MIB);
    let offline = Partition {
        is_offline: true,
        ..plain.clone()
    };
    let observed = Partition {
        observers: vec![2],
        ..plain.clone()
    };
    for (states, partition, factor, reason) in [
        ([Open; 3], &plain, usize::MAX, "only 3 broker(s)"),
        ([Open, Open, Cordoned], &plain, 3, "only 2 broker(s)"),
        ([Open, Cordoned, Open], &plain, 3, "cordoned"),
        ([Open, Drained, Open], &plain, 3, "too few brokers"),
        ([Open; 3], &offline, 1, "no leader"),
        ([Open; 3], &observed, 1, "observer"),
    ] {
        let refused = resized(&brokers(&states), std::slice::from_ref(partition), factor);
        let text = refused.expect_err(reason).to_string();
        assert!(text.contains(reason), "{text}");
    }
}

#[test]
fn a_drain_lowers_an_internal_topic_only_if_no_broker_is_left_for_a_replica() {
    let internal = [Partition {
        follows_cluster_size: true,
        ..partition("a", 0, &[1, 2], MIB)
    }];
    for (states, factor) in [
        ([Drained, Open, Open], Some(2)),
        ([Drained, Open, Drained], Some(1)),
        ([Drained, Drained, Open], Some(1)),
        ([Drained, Open, Cordoned], None),
        ([Drained; 3], None),
    ] {
        let targets = plan(&brokers(&states), &internal).ok();
        assert_eq!(targets.map(|all| all[0].len()), factor, "{states:?}");
    }
    assert!(resized(&brokers(&[Drained, Open]), &internal, 2).is_err());
}
