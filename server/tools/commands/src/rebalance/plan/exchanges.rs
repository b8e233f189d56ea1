//! Two brokers exchange replicas, which evens out their leaders or bytes and leaves their counts as even as they were.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::layout::{Layout, Role, Totals};

/// Two brokers' bytes count as even if they differ by at most a tenth of the mean. An exchange must also shift a tenth
/// of what it copies, and a tenth of a mean replica.
const TENTH: i64 = 10;
/// Brokers whose sizes differ by no more than this count as even.
const NEGLIGIBLE_BYTES: i64 = 1 << 20;

/// A replica that one broker could give to another.
#[derive(Debug, Clone, Copy)]
struct Offer {
    /// `None` for giving nothing in return.
    partition: Option<usize>,
    price: i8,
    is_leader: bool,
    bytes: i64,
}

/// What the fuller broker gives, and what it gets.
type Exchange = (Offer, Offer);

/// Exchanges leaders for followers where no follower can take a leadership over, as in topics with one replica.
/// Returns whether it did.
pub(super) fn even_out_leaders(layout: &mut Layout<'_>) -> bool {
    let find = |layout: &Layout<'_>, full, empty| {
        let cheapest = |offers: Vec<Offer>, is_leader| {
            let offers = offers.into_iter().filter(|it| it.is_leader == is_leader);
            offers.min_by_key(|it| (it.price, it.bytes))
        };
        let given = cheapest(offers(layout, full, empty), true)?;
        Some((given, cheapest(returns(layout, full, empty), false)?))
    };
    even_out(layout, |totals| totals.leaders, 1, find)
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
        Some(Offer {
            partition: Some(partition),
            price: layout.price(Role::Replica, partition, from, to)?,
            is_leader: layout.leads(from, partition),
            bytes: layout.bytes(partition),
        })
    });
    offers.collect()
}

/// What `empty` could give in return. With fewer replicas than `full`, it may also give nothing.
fn returns(layout: &Layout<'_>, full: usize, empty: usize) -> Vec<Offer> {
    let mut returns = offers(layout, empty, full);
    if layout.totals[empty].replicas < layout.totals[full].replicas {
        returns.push(Offer {
            partition: None,
            price: 0,
            is_leader: false,
            bytes: 0,
        });
    }
    returns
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
    let mut kinds: BTreeMap<(i8, bool), Vec<Offer>> = BTreeMap::new();
    for offer in returns(layout, full, empty) {
        kinds
            .entry((offer.price, offer.is_leader))
            .or_default()
            .push(offer);
    }
    for kind in kinds.values_mut() {
        kind.sort_by_key(|offer| offer.bytes);
    }
    // Of each kind, only the two sizes around the one that would close the gap can be the best.
    let exchanges = offers(layout, full, empty).into_iter().flat_map(|given| {
        kinds.values().flat_map(move |kind| {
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
            && gain(exchange) >= least_gain.max((given.bytes + returned.bytes) / TENTH)
    };
    exchanges.filter(is_good).min_by_key(|exchange| {
        let price = i64::from(exchange.0.price + exchange.1.price);
        (price > 0, Reverse(gain(exchange) / price.max(1)))
    })
}
