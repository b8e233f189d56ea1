//! Properties of plans for drawn clusters, and the cases that a plan refuses.

mod factor;

use std::collections::BTreeSet;

use fastrand::Rng;

use super::BrokerState::{Cordoned, Drained, Open};
use super::*;

const MIB: u64 = 1 << 20;

fn brokers(states: &[BrokerState]) -> Vec<Broker> {
    let broker = |(id, state): (i32, &BrokerState)| Broker {
        id,
        rack: None,
        state: *state,
    };
    (1..).zip(states).map(broker).collect()
}

fn partition(topic: &str, index: usize, replicas: &[i32], bytes: u64) -> Partition {
    Partition {
        name: TopicPartition::new(topic, index as i32),
        replicas: replicas.to_vec(),
        observers: Vec::new(),
        out_of_sync: Vec::new(),
        bytes,
        is_offline: false,
        follows_cluster_size: false,
    }
}

/// The partitions once they have followed their plan.
fn followed(brokers: &[Broker], partitions: &[Partition]) -> Result<Vec<Partition>> {
    let moved = |(before, replicas): (&Partition, _)| Partition {
        replicas,
        ..before.clone()
    };
    Ok(partitions
        .iter()
        .zip(plan(brokers, partitions)?)
        .map(moved)
        .collect())
}

fn moves(before: &[Partition], after: &[Partition]) -> usize {
    let added = |(before, after): (&Partition, &Partition)| {
        let replicas = after.replicas.iter();
        replicas.filter(|id| !before.replicas.contains(id)).count()
    };
    before.iter().zip(after).map(added).sum()
}

/// For each open broker, the sum of `weight` over its replicas, which gets the partition and whether it leads.
fn sums(brokers: &[Broker], all: &[Partition], weight: fn(&Partition, bool) -> u64) -> Vec<u64> {
    let sum = |broker: &Broker| {
        let held = all.iter().filter(|it| it.replicas.contains(&broker.id));
        held.map(|it| weight(it, it.replicas[0] == broker.id)).sum()
    };
    brokers
        .iter()
        .filter(|it| it.state == Open)
        .map(sum)
        .collect()
}

fn gap(sums: &[u64]) -> u64 {
    sums.iter().max().expect("a broker") - sums.iter().min().expect("a broker")
}

/// For each topic, what `sums` gives.
fn sums_by_topic(
    brokers: &[Broker],
    all: &[Partition],
    weight: fn(&Partition, bool) -> u64,
) -> Vec<Vec<u64>> {
    let topics = BTreeSet::from_iter(all.iter().map(|it| &it.name.topic));
    let of_topic = |topic: &String| {
        let partitions = all.iter().filter(|it| it.name.topic == *topic);
        sums(brokers, &Vec::from_iter(partitions.cloned()), weight)
    };
    topics.into_iter().map(of_topic).collect()
}

/// Replicas and leaders differ by at most one, in total and in each topic.
#[track_caller]
fn assert_even(brokers: &[Broker], all: &[Partition], what: &str) {
    let weights: [fn(&Partition, bool) -> u64; 2] = [|_, _| 1, |_, leads| leads.into()];
    for (role, weight) in ["replicas", "leaders"].into_iter().zip(weights) {
        let (totals, topics) = (
            sums(brokers, all, weight),
            sums_by_topic(brokers, all, weight),
        );
        assert!(
            gap(&totals) <= 1 && topics.iter().all(|it| gap(it) <= 1),
            "{what}: {role} {totals:?}, by topic {topics:?}"
        );
    }
}

fn racks(brokers: &[Broker], replicas: &[i32]) -> usize {
    let used = brokers.iter().filter(|it| replicas.contains(&it.id));
    BTreeSet::from_iter(used.map(|it| &it.rack)).len()
}

/// Partitions of three topics, each on some of the first `used` brokers.
fn drawn(random: &mut Rng, count: usize, used: i32, factors: [usize; 3]) -> Vec<Partition> {
    let draw = |index: usize| {
        let mut replicas = Vec::from_iter(1..=used);
        random.shuffle(&mut replicas);
        replicas.truncate(factors[index % 3]);
        let bytes = random.u64(..100 * MIB) >> random.u32(..4);
        partition(["a", "b", "c"][index % 3], index / 3, &replicas, bytes)
    };
    (0..count).map(draw).collect()
}

#[test]
fn a_plan_keeps_racks_and_cordons_empties_drained_brokers_and_leaves_nothing_to_do() {
    for seed in 0..300 {
        let random = &mut Rng::with_seed(seed);
        let mut brokers = brokers(&vec![Open; random.usize(5..9)]);
        let rack_count = random.u8(1..4);
        for broker in &mut brokers {
            broker.rack = Some(random.u8(..rack_count).to_string());
        }
        let special = random.choice([Open, Cordoned, Drained]).expect("a state");
        brokers[0].state = special;
        let (count, used) = (random.usize(..40), random.i32(3..=brokers.len() as i32));
        let factors = [(); 3].map(|()| random.usize(1..=3));
        let before = drawn(random, count, used, factors);
        let after = followed(&brokers, &before).expect("a plan");
        let open_racks = racks(&brokers, &Vec::from_iter(2..9));
        for (before, after) in before.iter().zip(&after) {
            let (old, new) = (&before.replicas, &after.replicas);
            let what = format!("seed {seed}: {old:?} to {new:?}");
            assert_eq!(BTreeSet::from_iter(new).len(), old.len(), "{what}");
            assert!(
                racks(&brokers, new) >= racks(&brokers, old).min(open_racks),
                "{what}"
            );
            match special {
                Cordoned if old.contains(&1) => assert_eq!(old, new, "{what}"),
                Cordoned | Drained => assert!(!new.contains(&1), "{what}"),
                Open => {}
            }
        }
        assert_eq!(
            followed(&brokers, &after).expect("a plan"),
            after,
            "seed {seed}"
        );
    }
}

#[test]
fn without_racks_replicas_and_leaders_differ_by_at_most_one_and_bytes_by_a_tenth() {
    for seed in 0..100 {
        let random = &mut Rng::with_seed(seed);
        let mut brokers = brokers(&vec![Open; random.usize(4..7)]);
        brokers[0].state = if random.bool() { Open } else { Drained };
        let (count, used) = (random.usize(100..150), random.i32(3..=brokers.len() as i32));
        let factors = [(); 3].map(|()| random.usize(1..=3));
        let after = followed(&brokers, &drawn(random, count, used, factors)).expect("a plan");
        assert_even(&brokers, &after, &format!("seed {seed}"));
        let bytes = sums(&brokers, &after, |it, _| it.bytes);
        let mean = bytes.iter().sum::<u64>() / bytes.len() as u64;
        assert!(gap(&bytes) <= mean / 10, "seed {seed}: {bytes:?}");
    }
}

#[test]
fn without_racks_topics_of_any_size_and_replication_factor_are_even() {
    for seed in 0..300 {
        let random = &mut Rng::with_seed(seed);
        let mut brokers = brokers(&vec![Open; random.usize(4..9)]);
        brokers[0].state = if random.bool() { Open } else { Drained };
        let mut before = Vec::new();
        for topic in 0..random.usize(1..10) {
            let count = 1 + (random.usize(..20) >> random.u32(..4));
            let (used, factor) = (random.i32(3..=brokers.len() as i32), random.usize(1..=3));
            for (index, it) in drawn(random, count, used, [factor; 3]).iter().enumerate() {
                before.push(partition(&topic.to_string(), index, &it.replicas, it.bytes));
            }
        }
        let after = followed(&brokers, &before).expect("a plan");
        assert_even(&brokers, &after, &format!("seed {seed}"));
    }
}

#[test]
fn topics_are_evened_out_though_the_totals_are_even_already() {
    let brokers = brokers(&[Open; 2]);
    let copies = |a: &[i32], b: &[i32]| {
        let topic = |(name, replicas)| (0..4).map(move |index| partition(name, index, replicas, 0));
        let before = Vec::from_iter([("a", a), ("b", b)].into_iter().flat_map(topic));
        let after = followed(&brokers, &before).expect("a plan");
        assert_even(&brokers, &after, &format!("{a:?} and {b:?}"));
        moves(&before, &after)
    };
    assert_eq!(copies(&[1], &[2]), 4);
    assert_eq!(copies(&[1, 2], &[2, 1]), 0);
}

#[test]
fn a_topic_gives_way_where_nothing_else_evens_out_the_totals() {
    let brokers = brokers(&[Open; 2]);
    let offline = (0..4).map(|index| Partition {
        is_offline: true,
        ..partition("offline", index, &[1], 0)
    });
    let free = (0..6).map(|index| partition("free", index, &[1 + index as i32 % 2], 0));
    let before = Vec::from_iter(offline.chain(free));
    let after = followed(&brokers, &before).expect("a plan");
    assert_eq!(sums(&brokers, &after, |_, _| 1), [5, 5]);
    assert_eq!(moves(&before, &after), 2);
    assert_eq!(followed(&brokers, &after).expect("a plan"), after);
}

#[test]
fn a_replica_does_not_go_to_another_rack_for_its_topic_if_the_totals_suffer() {
    let mut brokers = brokers(&[Open; 3]);
    brokers[2].rack = Some("other".to_owned());
    let offline = (0..6).map(|index| Partition {
        is_offline: true,
        ..partition("offline", index, &[3], 0)
    });
    let free = (0..6).map(|index| partition("free", index, &[1, 2], 0));
    let before = Vec::from_iter(offline.chain(free));
    let after = followed(&brokers, &before).expect("a plan");
    assert_eq!(moves(&before, &after), 0);
    assert_eq!(sums(&brokers, &after, |_, leads| leads.into()), [3, 3, 6]);
}

/// How uneven the replicas are in total and in the topics, and the moves that lead there.
type Cost = (u64, u64, usize);

fn cost(brokers: &[Broker], before: &[Partition], after: &[Partition]) -> Cost {
    let squares = |counts: &Vec<u64>| counts.iter().map(|it| it * it).sum::<u64>();
    let topics = sums_by_topic(brokers, after, |_, _| 1);
    (
        squares(&sums(brokers, after, |_, _| 1)),
        topics.iter().map(squares).sum(),
        moves(before, after),
    )
}

/// The lowest cost of all ways to give each partition from `next` on one of the `choices`.
fn lowest_cost(
    cost: &dyn Fn(&[Partition]) -> Cost,
    choices: &[Vec<i32>],
    partitions: &mut [Partition],
    next: usize,
) -> Cost {
    if next == partitions.len() {
        return cost(partitions);
    }
    let costs = choices.iter().map(|choice| {
        partitions[next].replicas.clone_from(choice);
        lowest_cost(cost, choices, partitions, next + 1)
    });
    costs.min().expect("a choice")
}

#[test]
fn no_assignment_is_more_even_or_as_even_with_fewer_moves() {
    for seed in 0..120 {
        let random = &mut Rng::with_seed(seed);
        let mut brokers = brokers(&[
            random.choice([Open, Drained]).expect("a state"),
            Open,
            Open,
            Open,
            Open,
        ]);
        let rack_count = random.u8(1..4);
        for broker in &mut brokers {
            broker.rack = Some(random.u8(..rack_count).to_string());
        }
        // The lists of brokers from `first` on that span the most racks.
        let factor = random.u32(1..=3);
        let widest = |first: i32| {
            let sets = (0..32_u32).filter(|bits| bits.count_ones() == factor);
            let sets =
                sets.map(|bits| Vec::from_iter((1..=5).filter(|id| bits >> (id - 1) & 1 == 1)));
            let mut sets = Vec::from_iter(sets.filter(|set: &Vec<i32>| set[0] >= first));
            let most = sets.iter().map(|set| racks(&brokers, set)).max();
            sets.retain(|set| Some(racks(&brokers, set)) == most);
            sets
        };
        let mut starts = widest(1);
        random.shuffle(&mut starts);
        starts.truncate(random.usize(1..4));
        let start = |index| {
            let topic = if random.bool() { "a" } else { "b" };
            partition(topic, index, random.choice(&starts).expect("a list"), 0)
        };
        let before = Vec::from_iter((0..4).map(start));
        let choices = widest(if brokers[0].state == Drained { 2 } else { 1 });
        let cost = |after: &[Partition]| cost(&brokers, &before, after);
        let after = followed(&brokers, &before).expect("a plan");
        let lowest = lowest_cost(&cost, &choices, &mut before.clone(), 0);
        assert_eq!(cost(&after), lowest, "seed {seed}");
    }
}

#[test]
fn a_fourth_broker_gets_a_quarter_of_each_topic_and_nothing_else_moves() {
    let random = &mut Rng::with_seed(1);
    let brokers = brokers(&[Open; 4]);
    let before = drawn(random, 120, 3, [3; 3]);
    let after = followed(&brokers, &before).expect("a plan");
    assert_eq!(moves(&before, &after), 90);
    for topic in ["a", "b", "c"] {
        let moved = after
            .iter()
            .filter(|it| it.name.topic == topic && it.replicas.contains(&4));
        assert_eq!(moved.count(), 30, "{topic}");
    }
}

#[test]
fn large_replicas_are_exchanged_for_small_ones_only_where_that_helps() {
    let brokers = brokers(&[Open; 2]);
    let with_sizes = |sizes: [u64; 4]| {
        let on = |index: usize| partition("t", index, &[1 + index as i32 / 2], sizes[index] * MIB);
        let before = Vec::from_iter((0..4).map(on));
        moves(&before, &followed(&brokers, &before).expect("a plan"))
    };
    assert_eq!(with_sizes([100, 100, 1, 1]), 2);
    assert_eq!(with_sizes([100, 100, 100, 90]), 0);
    assert_eq!(with_sizes([1000, 2, 1, 1]), 0);
}

#[test]
fn observers_neither_move_nor_lead_nor_come_and_end_with_their_broker() {
    let observed = |index| Partition {
        observers: vec![3, 4],
        ..partition("t", index, &[1, 3], 0)
    };
    let before = Vec::from_iter((0..2).map(observed));
    let targets = |states: &[BrokerState]| {
        BTreeSet::from_iter(plan(&brokers(states), &before).expect("a plan"))
    };
    assert_eq!(targets(&[Open; 4]), [vec![1, 3], vec![2, 3]].into());
    assert_eq!(
        targets(&[Open, Open, Drained, Open]),
        [vec![1], vec![2]].into()
    );
}

#[test]
fn what_cannot_be_done_is_refused_with_the_reason() {
    let refusal = |states: &[BrokerState], is_offline| {
        let partition = Partition {
            is_offline,
            ..partition("t", 0, &[1, 2], 0)
        };
        plan(&brokers(states), &[partition])
            .expect_err("refused")
            .to_string()
    };
    assert!(refusal(&[Open], false).starts_with("Broker 2 has replicas but is not running."));
    assert!(refusal(&[Drained, Open], false).contains("too few brokers"));
    assert!(refusal(&[Drained, Cordoned, Open], false).contains("t-0 is also on a cordoned"));
    assert!(refusal(&[Drained, Open, Open], true).contains("t-0 has no leader"));
}
