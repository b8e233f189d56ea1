//! The `simple` assignor of share groups.
//!
//! Every partition gets the same number of members: the smallest number that gives each member a partition. Partition
//! counts are balanced across members, and members keep their previous partitions where possible. If subscriptions
//! differ, each topic is assigned separately by these rules.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use uuid::Uuid;

use super::partitions::of_topic;
use crate::ids::{Partitions, TopicIdPartition};

/// A member, for the assignor.
pub(super) struct Subscriber<'a> {
    pub(super) topics: &'a BTreeSet<Uuid>,
    /// The member's previous target assignment.
    pub(super) previous: &'a Partitions,
}

/// Distributes `partitions` and returns each member's target assignment.
pub(super) fn assign(members: &[Subscriber<'_>], partitions: &Partitions) -> Vec<Partitions> {
    let mut targets = vec![Partitions::new(); members.len()];
    let mut deal_out = |pool: Vec<TopicIdPartition>, places: &[usize]| {
        let (Some(first), Some(last)) = (pool.first(), pool.last()) else {
            return;
        };
        let held = places.iter().map(|place| {
            let previous = members[*place].previous.range(first..=last);
            Vec::from_iter(previous.filter_map(|old| pool.binary_search(old).ok()))
        });
        let mut hands = Vec::from_iter(held);
        deal(pool.len(), &mut hands);
        for (place, hand) in places.iter().zip(hands) {
            targets[*place].extend(hand.into_iter().map(|index| pool[index]));
        }
    };
    if let Some(first) = members.first()
        && members.iter().all(|member| member.topics == first.topics)
    {
        let pool = (first.topics.iter()).flat_map(|topic_id| of_topic(partitions, *topic_id));
        deal_out(pool.collect(), &Vec::from_iter(0..members.len()));
    } else {
        let mut subscribers = BTreeMap::<_, Vec<_>>::new();
        for (place, member) in members.iter().enumerate() {
            for topic_id in member.topics {
                subscribers.entry(*topic_id).or_default().push(place);
            }
        }
        for (turn, (topic_id, mut places)) in subscribers.into_iter().enumerate() {
            // Rotate the subscribers, so that the remainder of each topic goes to different members.
            let turn = turn % places.len();
            places.rotate_left(turn);
            deal_out(of_topic(partitions, topic_id).collect(), &places);
        }
    }
    targets
}

/// Evens out the partitions `0..partitions`. `hands` has the partitions of each member: the previous ones on entry, and
/// the new ones on return. Each partition has the same number of slots for members, and a member keeps a partition as
/// long as its quota and the partition's slots allow.
fn deal(partitions: usize, hands: &mut [Vec<usize>]) {
    let sharers = hands.len().div_ceil(partitions);
    let slots = sharers * partitions;
    let (share, rest) = (slots / hands.len(), slots % hands.len());
    let quota = |rank: usize| share + usize::from(rank < rest);

    // The members that have the most partitions get the larger quotas, so that the fewest move.
    let mut hands = Vec::from_iter(hands);
    hands.sort_by_key(|hand| Reverse(hand.len()));
    let mut free = vec![sharers; partitions];
    for (rank, hand) in hands.iter_mut().enumerate() {
        let mut room = quota(rank);
        hand.retain(|partition| {
            let stays = room > 0 && free[*partition] > 0;
            room -= usize::from(stays);
            free[*partition] -= usize::from(stays);
            stays
        });
    }

    // A partition is shared only if there are more members than partitions, and then no quota is above two. So the only
    // free partition that a member may have already is its first.
    let mut free = VecDeque::from_iter((0..).zip(free).filter(|(_, slots)| *slots > 0));
    for rank in 0..hands.len() {
        while hands[rank].len() < quota(rank) {
            let held = hands[rank].first().copied();
            if free.front().map(|(partition, _)| *partition) == held {
                free.rotate_left(free.len().min(1));
            }
            let Some((mut partition, slots)) = free.pop_front() else {
                return;
            };
            if slots > 1 {
                free.push_back((partition, slots - 1));
            }
            if Some(partition) == held {
                // All other partitions are full. Swap with a member that does not have this partition.
                let mut others = hands.iter_mut().filter(|hand| !hand.contains(&partition));
                let Some(given) = others.find_map(|hand| hand.last_mut()) else {
                    return;
                };
                std::mem::swap(given, &mut partition);
            }
            hands[rank].push(partition);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topics(ids: impl IntoIterator<Item = u128>) -> BTreeSet<Uuid> {
        ids.into_iter().map(Uuid::from_u128).collect()
    }

    fn partitions(topics: &BTreeSet<Uuid>, each: i32) -> Partitions {
        let of_topic = |id: &Uuid| Vec::from_iter((0..each).map(|index| (*id, index)));
        topics.iter().flat_map(of_topic).collect()
    }

    fn next(topics: &[&BTreeSet<Uuid>], old: &[Partitions], all: &Partitions) -> Vec<Partitions> {
        let members = topics.iter().zip(old);
        let members = members.map(|(topics, previous)| Subscriber { topics, previous });
        assign(&Vec::from_iter(members), all)
    }

    fn assert_even(targets: &[Partitions], all: &Partitions) {
        let sharers = targets.len().div_ceil(all.len());
        let mut counts = BTreeMap::new();
        for partition in targets.iter().flatten() {
            *counts.entry(*partition).or_insert(0) += 1;
        }
        assert!(counts.keys().eq(all), "{targets:?}");
        assert!(
            counts.values().all(|count| *count == sharers),
            "{targets:?}"
        );
        let sizes = || targets.iter().map(Partitions::len);
        let (least, most) = (sizes().min().unwrap(), sizes().max().unwrap());
        assert!(least >= 1 && most - least <= 1, "{targets:?}");
    }

    #[test]
    fn any_previous_target_becomes_an_even_one_that_stays() {
        let mut random = fastrand::Rng::with_seed(1);
        for _ in 0..2_000 {
            let subscribed = topics(0..random.u128(1..3));
            let all = partitions(&subscribed, random.i32(1..6));
            let (stale, density) = (partitions(&topics(0..3), 6), random.u8(1..30));
            let old = Vec::from_iter((0..random.usize(1..25)).map(|_| {
                Partitions::from_iter(stale.iter().copied().filter(|_| random.u8(..density) == 0))
            }));
            let subscriptions = vec![&subscribed; old.len()];
            let targets = next(&subscriptions, &old, &all);
            assert_even(&targets, &all);
            assert_eq!(next(&subscriptions, &targets, &all), targets);
        }
    }

    #[test]
    fn only_what_a_new_member_gets_is_moved() {
        let subscribed = topics(0..20);
        let all = partitions(&subscribed, 500);
        let subscriptions = vec![&subscribed; 1_000];
        let mut old = next(&subscriptions[1..], &vec![Partitions::new(); 999], &all);
        old.push(Partitions::new());
        let targets = next(&subscriptions, &old, &all);
        assert_even(&targets, &all);
        assert!((targets.iter().zip(&old).take(999)).all(|(new, old)| new.is_subset(old)));
    }

    #[test]
    fn with_different_subscriptions_each_topic_is_even_among_its_subscribers() {
        let (first, both, none) = (topics([0]), topics([0, 1]), topics([]));
        let all = partitions(&topics(0..3), 2);
        let old = vec![all.clone(); 4];
        let targets = next(&[&first, &both, &both, &none], &old, &all);
        let of = |id, targets: &[Partitions]| {
            let of_member = |target| of_topic(target, Uuid::from_u128(id)).collect();
            Vec::<Partitions>::from_iter(targets.iter().map(of_member))
        };
        assert_even(&of(0, &targets[..3]), &partitions(&first, 2));
        assert_even(&of(1, &targets[1..3]), &partitions(&topics([1]), 2));
        assert_eq!(targets.iter().map(Partitions::len).sum::<usize>(), 6);
    }
}
