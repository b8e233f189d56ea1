//! The `uniform` assignor balances partition counts as evenly as the subscriptions allow, and leaves partitions with
//! their previous owner where possible.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;

use super::{Subscriber, Topics, subscribers_by_topic};
use crate::ids::{Partitions, TopicIdPartition};

/// The limit on balancing passes. Each pass balances every topic once, but a move in one topic can unbalance an earlier
/// topic.
const MAX_PASSES: usize = 16;

pub(super) fn assign(members: &[Subscriber<'_>]) -> Vec<Partitions> {
    let Some(first) = members.first() else {
        return Vec::new();
    };
    let mut taken = Partitions::new();
    let still_valid = |member: &Subscriber<'_>| {
        let exists = |(topic_id, index): &TopicIdPartition| {
            let partitions = member.topics.get(topic_id);
            partitions.is_some_and(|partitions| (0..*partitions).contains(index))
        };
        let previous = member.previous.iter().copied();
        Partitions::from_iter(previous.filter(|old| exists(old) && taken.insert(*old)))
    };
    let mut targets: Vec<_> = members.iter().map(still_valid).collect();
    if members.iter().all(|member| member.topics == first.topics) {
        share_equally(&first.topics, &mut targets, taken);
    } else {
        share_by_topic(members, &mut targets, &taken);
    }
    targets
}

fn partitions_of(topic_id: Uuid, partitions: i32) -> impl Iterator<Item = TopicIdPartition> {
    (0..partitions).map(move |index| (topic_id, index))
}

/// Assigns partitions when all members have the same subscription. Their numbers of partitions differ by at most one,
/// and the members that have the most get the larger numbers, which moves the fewest partitions.
fn share_equally(topics: &Topics, targets: &mut [Partitions], mut taken: Partitions) {
    let total: usize = topics.values().map(|partitions| *partitions as usize).sum();
    let (share, rest) = (total / targets.len(), total % targets.len());
    let mut targets = Vec::from_iter(targets);
    targets.sort_by_key(|target| Reverse(target.len()));
    let quota = |rank: usize| share + usize::from(rank < rest);
    for (rank, target) in targets.iter_mut().enumerate() {
        while target.len() > quota(rank)
            && let Some(surplus) = target.pop_last()
        {
            taken.remove(&surplus);
        }
    }
    let all = topics
        .iter()
        .flat_map(|(id, count)| partitions_of(*id, *count));
    let mut free = all.filter(|partition| !taken.contains(partition));
    for (rank, target) in targets.into_iter().enumerate() {
        let missing = quota(rank) - target.len();
        target.extend(free.by_ref().take(missing));
    }
}

fn share_by_topic(members: &[Subscriber<'_>], targets: &mut [Partitions], taken: &Partitions) {
    let mut topics = Vec::from_iter(subscribers_by_topic(members, 0..members.len()));
    // Topics with the most partitions per subscriber come first, while the other topics can still even out the load.
    topics.sort_by(|(_, (a_size, a)), (_, (b_size, b))| {
        let load = |size: i32, other: &[usize]| size as usize * other.len();
        let by_load = load(*b_size, a).cmp(&load(*a_size, b));
        by_load.then(a.len().cmp(&b.len()))
    });
    for (topic_id, (partitions, subscribers)) in &topics {
        let mut loads = None;
        for free in partitions_of(*topic_id, *partitions).filter(|free| !taken.contains(free)) {
            let loads = loads.get_or_insert_with(|| by_load(subscribers, targets));
            if let Some((load, place)) = loads.pop_first() {
                targets[place].insert(free);
                loads.insert((load + 1, place));
            }
        }
    }
    for _ in 0..MAX_PASSES {
        let mut has_moved = false;
        for (topic_id, (_, subscribers)) in &topics {
            has_moved |= even_out(*topic_id, subscribers, members, targets);
        }
        if !has_moved {
            break;
        }
    }
}

/// For each member in `places`, its number of partitions and its index; the least loaded first.
fn by_load(places: &[usize], targets: &[Partitions]) -> BTreeSet<(usize, usize)> {
    let load = |place: &usize| (targets[*place].len(), *place);
    places.iter().map(load).collect()
}

/// Moves partitions of one topic from its fullest to its emptiest subscribers while they differ by more than one.
fn even_out(
    topic_id: Uuid,
    subscribers: &[usize],
    members: &[Subscriber<'_>],
    targets: &mut [Partitions],
) -> bool {
    let least = subscribers.iter().map(|place| targets[*place].len()).min();
    let least = least.unwrap_or(0);
    // The partitions that each overloaded member could give away. Those that are new to it come last and are given
    // first, because moving them costs no revocation.
    let mut spare: BTreeMap<usize, Vec<TopicIdPartition>> = BTreeMap::new();
    for place in subscribers
        .iter()
        .filter(|place| targets[**place].len() > least + 1)
    {
        let of_topic = targets[*place].range((topic_id, 0)..=(topic_id, i32::MAX));
        let mut partitions = Vec::from_iter(of_topic.copied());
        partitions.sort_by_key(|partition| !members[*place].previous.contains(partition));
        if !partitions.is_empty() {
            spare.insert(*place, partitions);
        }
    }
    if spare.is_empty() {
        return false;
    }
    let mut givers = by_load(&Vec::from_iter(spare.keys().copied()), targets);
    let mut takers = by_load(subscribers, targets);
    let mut has_moved = false;
    while let Some((most, giver)) = givers.pop_last()
        && let Some((fewest, taker)) = takers.first().copied()
        && most > fewest + 1
    {
        let Some(partition) = spare.get_mut(&giver).and_then(Vec::pop) else {
            continue;
        };
        targets[giver].remove(&partition);
        targets[taker].insert(partition);
        has_moved = true;
        givers.insert((most - 1, giver));
        // The taker had the fewest partitions, so it gives none away for the rest of this pass.
        givers.remove(&(fewest, taker));
        takers.remove(&(most, giver));
        takers.remove(&(fewest, taker));
        takers.extend([(most - 1, giver), (fewest + 1, taker)]);
    }
    has_moved
}
