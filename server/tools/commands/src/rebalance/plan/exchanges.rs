//! Two brokers exchange replicas, which evens out their leaders or bytes and leaves their counts as even as they were.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::Priority;
use super::layout::{Layout, Role, Totals};

/// Two brokers' bytes count as even if they differ by at most a tenth of the mean. An exchange must also shift a tenth
/// of what it copies, and a tenth of a mean replica.
const TENTH: i64 = 10;
/// Brokers whose sizes differ by no more than this count as even.
const NEGLIGIBLE_BYTES: i64 = 1 << 20;

/// A replica that one broker could give to another.
#[derive(Debug, Clone, Copy)]
struct Offer {
    /// The replica's partition, or `None` if the broker gives nothing in return.
    partition: Option<usize>,
    topic: Option<usize>,
    price: i8,
    is_leader: bool,
    bytes: i64,
    /// The harm of the move if no replica of the same topic comes in return.
    harm: Harm,
}

/// How much the topics' imbalance of replicas, and of leaders, increases.
type Harm = [i64; 2];

const HARMLESS: Harm = [0, 0];

/// The replica that the fuller broker gives, and the replica that it receives.
type Exchange = (Offer, Offer);

fn harm((given, returned): &Exchange) -> Harm {
    let [replicas, leaders] = [0, 1].map(|role| given.harm[role] + returned.harm[role]);
    if given.topic != returned.topic {
        [replicas, leaders]
    } else if given.is_leader != returned.is_leader {
        [0, leaders]
    } else {
        HARMLESS
    }
}

/// Exchanges leaders for followers where no follower can take a leadership over, as in topics with one replica.
pub(super) fn even_out_leaders(layout: &mut Layout<'_>, priority: Priority) {
    let find = |layout: &Layout<'_>, full, empty| {
        let best = best_for_leaders(layout, full, empty)?;
        (priority == Priority::Totals || harm(&best) <= HARMLESS).then_some(best)
    };
    even_out(layout, |totals| totals.leaders, 1, find);
}

/// Exchanges large replicas for small ones; returns whether it did.
pub(super) fn even_out_bytes(layout: &mut Layout<'_>) -> bool {
    let sum = |of: fn(&Totals) -> i64| layout.open().map(|it| of(&layout.totals[it])).sum::<i64>();
    let tenth = sum(|totals| totals.bytes) / TENTH;
    let tolerance = (tenth / sum(|_| 1).max(1)).max(NEGLIGIBLE_BYTES);
    let least_gain = (tenth / sum(|totals| totals.replicas).max(1)).max(1);
    let find = |layout: &Layout<'_>, full, empty| best_for_bytes(layout, full, empty, least_gain);
    even_out(layout, |totals| totals.bytes, tolerance, find)
}

/// Makes the exchanges that `find` has for brokers that differ by more than `tolerance`, the widest gap first.
fn even_out(
    layout: &mut Layout<'_>,
    measure: fn(&Totals) -> i64,
    tolerance: i64,
    find: impl Fn(&Layout<'_>, usize, usize) -> Option<Exchange>,
) -> bool {
    let open = layout.open();
    let pairs = open
        .clone()
        .flat_map(|full| open.clone().map(move |empty| (full, empty)));
    let mut pairs = BTreeSet::from_iter(pairs);
    let mut has_changed = false;
    loop {
        let gap = |(full, empty): &(usize, usize)| {
            measure(&layout.totals[*full]) - measure(&layout.totals[*empty])
        };
        let widest = pairs.iter().copied().max_by_key(gap);
        let Some((full, empty)) = widest.filter(|pair| gap(pair) > tolerance) else {
            return has_changed;
        };
        let Some((given, returned)) = find(layout, full, empty) else {
            pairs.remove(&(full, empty));
            continue;
        };
        for (offer, from, to) in [(given, full, empty), (returned, empty, full)] {
            if let Some(partition) = offer.partition {
                layout.pass(Role::Replica, partition, from, to);
            }
        }
        has_changed = true;
    }
}

fn offers(layout: &Layout<'_>, from: usize, to: usize) -> Vec<Offer> {
    let offers = layout.held[from].iter().filter_map(|&partition| {
        let price = layout.price(Role::Replica, partition, from, to)?;
        let is_leader = layout.leads(from, partition);
        let [giver, taker] = [from, to].map(|broker| layout.of_topic(partition, broker));
        let harm = |role| taker.of(role) + 1 - giver.of(role);
        Some(Offer {
            partition: Some(partition),
            topic: Some(layout.partitions[partition].topic),
            price,
            is_leader,
            bytes: layout.bytes(partition),
            harm: [
                harm(Role::Replica),
                harm(Role::Leader) * i64::from(is_leader),
            ],
        })
    });
    offers.collect()
}

/// The replicas that broker `empty` could give in return. If it has fewer replicas than `full`, it may also give
/// nothing.
fn returns(layout: &Layout<'_>, full: usize, empty: usize) -> Vec<Offer> {
    let mut returns = offers(layout, empty, full);
    if layout.totals[empty].replicas < layout.totals[full].replicas {
        returns.push(Offer {
            partition: None,
            topic: None,
            price: 0,
            is_leader: false,
            bytes: 0,
            harm: HARMLESS,
        });
    }
    returns
}

/// The exchange of a leader for a follower that is best for the topics, and then the cheapest.
fn best_for_leaders(layout: &Layout<'_>, full: usize, empty: usize) -> Option<Exchange> {
    let mut followers = returns(layout, full, empty);
    followers.retain(|offer| !offer.is_leader);
    let cost = |offer: &&Offer| (offer.harm, offer.price, offer.bytes);
    let of_any_topic = followers.iter().min_by_key(cost)?;
    let topics = followers.chunk_by(|a, b| a.topic == b.topic);
    let by_topic = BTreeMap::from_iter(topics.map(|it| (it[0].topic, it.iter().min_by_key(cost))));
    let leaders = offers(layout, full, empty).into_iter();
    let exchanges = leaders.filter(|it| it.is_leader).flat_map(|given| {
        let of_its_topic = by_topic.get(&given.topic).copied().flatten();
        let returns = [of_any_topic].into_iter().chain(of_its_topic);
        returns.map(move |returned| (given, *returned))
    });
    exchanges.min_by_key(|exchange @ (given, returned)| {
        let price = given.price + returned.price;
        (harm(exchange), price, given.bytes + returned.bytes)
    })
}

/// The exchange that narrows the gap most for each move; one that adds no move to the plan comes first.
fn best_for_bytes(
    layout: &Layout<'_>,
    full: usize,
    empty: usize,
    least_gain: i64,
) -> Option<Exchange> {
    let gap = layout.totals[full].bytes - layout.totals[empty].bytes;
    let more_leaders = layout.totals[full].leaders - layout.totals[empty].leaders;
    // A replica can be exchanged within its topic, and also outside of it (`None`) if the topic stays as even.
    let markets = |offer: Offer| {
        let outside = (offer.harm <= HARMLESS).then_some(None);
        offer.topic.map(Some).into_iter().chain(outside)
    };
    let mut kinds: BTreeMap<(Option<usize>, i8, bool), Vec<Offer>> = BTreeMap::new();
    for offer in returns(layout, full, empty) {
        for market in markets(offer) {
            let kind = (market, offer.price, offer.is_leader);
            kinds.entry(kind).or_default().push(offer);
        }
    }
    for kind in kinds.values_mut() {
        kind.sort_by_key(|offer| offer.bytes);
    }
    let kinds_in = |market| kinds.range((market, i8::MIN, false)..=(market, i8::MAX, true));
    // Of each kind, only the two sizes around the one that would close the gap can be the best.
    let exchanges = offers(layout, full, empty).into_iter().flat_map(|given| {
        markets(given)
            .flat_map(kinds_in)
            .flat_map(move |(_, kind)| {
                let next = kind.partition_point(|it| it.bytes < given.bytes - gap / 2);
                let around = kind.iter().skip(next.saturating_sub(1)).take(2);
                around.map(move |returned| (given, *returned))
            })
    });
    let gain = |(given, returned): &Exchange| {
        let shifted = given.bytes - returned.bytes;
        shifted.min(gap - shifted)
    };
    let is_good = |exchange: &Exchange| {
        let (given, returned) = exchange;
        let leaders = i64::from(given.is_leader) - i64::from(returned.is_leader);
        let keeps_leaders_even = leaders == 0 || leaders == more_leaders.signum();
        keeps_leaders_even
            && harm(exchange).iter().all(|it| *it <= 0)
            && gain(exchange) >= least_gain.max((given.bytes + returned.bytes) / TENTH)
    };
    exchanges.filter(is_good).min_by_key(|exchange| {
        let price = i64::from(exchange.0.price + exchange.1.price);
        (price > 0, Reverse(gain(exchange) / price.max(1)))
    })
}
