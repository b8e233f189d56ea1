//! Evens out how many replicas, or how many leaders, the brokers have, with the fewest moves.
//!
//! The fullest broker passes one on to the emptiest that it can reach. Racks may allow that only along a chain of
//! brokers, each of which gives one and gets one, and a chain may also be cheaper because it alters earlier moves.
//! Always taking the cheapest chain is the method of successive shortest paths for a flow of minimal cost.

use super::layout::{Layout, Role};

/// How many of the partitions that could take a step are compared.
const SAMPLE: usize = 200;
/// What a step can cost, as in [`Layout::price`].
const PRICES: [i8; 3] = [-1, 0, 1];

/// Takes steps until no broker can reach one that has at least two fewer; returns whether it took any.
pub(super) fn even_out(layout: &mut Layout<'_>, role: Role) -> bool {
    let mut steps = Steps::new(layout, role);
    let mut has_changed = false;
    let mut ceiling = i64::MAX;
    while let Some(level) = steps.highest_below(ceiling) {
        match steps.cheapest_chain(level) {
            Some(chain) if steps.follow(&chain.brokers) => has_changed = true,
            _ => ceiling = level,
        }
    }
    has_changed
}

/// Brokers of which each passes the role on to the next.
#[derive(Debug, Clone)]
struct Chain {
    price: i64,
    brokers: Vec<usize>,
}

impl Chain {
    fn cost(&self) -> (i64, usize) {
        (self.price, self.brokers.len())
    }
}

/// The steps that are possible in a layout.
struct Steps<'a, 'b> {
    layout: &'a mut Layout<'b>,
    role: Role,
    /// From a broker, to a broker, at each of [`PRICES`]: how many partitions could take that step.
    ways: Vec<Vec<[i64; 3]>>,
}

impl<'a, 'b> Steps<'a, 'b> {
    fn new(layout: &'a mut Layout<'b>, role: Role) -> Self {
        let (brokers, partitions) = (layout.brokers.len(), layout.partitions.len());
        let ways = vec![vec![[0; 3]; brokers]; brokers];
        let mut steps = Steps { layout, role, ways };
        for partition in 0..partitions {
            steps.count_ways(partition, 1);
        }
        steps
    }

    fn count_ways(&mut self, partition: usize, times: i64) {
        for &from in self.role.among(&self.layout.partitions[partition].voters) {
            for to in self.layout.open() {
                if let Some(price) = self.layout.price(self.role, partition, from, to) {
                    self.ways[from][to][(price - PRICES[0]) as usize] += times;
                }
            }
        }
    }

    fn level(&self, broker: usize) -> i64 {
        self.layout.totals[broker].of(self.role)
    }

    fn highest_below(&self, ceiling: i64) -> Option<i64> {
        let levels = self.layout.open().map(|broker| self.level(broker));
        levels.filter(|level| *level < ceiling).max()
    }

    fn lowest_price(&self, from: usize, to: usize) -> Option<i8> {
        let index = self.ways[from][to].iter().position(|ways| *ways > 0)?;
        Some(PRICES[index])
    }

    /// The cheapest chain from any broker at `level` to the emptiest that has at least two fewer (Bellman and Ford).
    fn cheapest_chain(&self, level: i64) -> Option<Chain> {
        let open = self.layout.open();
        let mut chains: Vec<Option<Chain>> = vec![None; self.ways.len()];
        for start in open.clone().filter(|it| self.level(*it) == level) {
            let brokers = vec![start];
            chains[start] = Some(Chain { price: 0, brokers });
        }
        for _ in open.clone() {
            let mut has_changed = false;
            for from in open.clone() {
                has_changed |= self.extend(&mut chains, from);
            }
            if !has_changed {
                break;
            }
        }
        let ends = open.filter(|end| self.level(*end) + 1 < level);
        let ends = ends.filter_map(|end| Some((self.level(end), chains[end].take()?)));
        let (_, chain) = ends.min_by_key(|(level, chain)| (*level, chain.cost()))?;
        Some(chain)
    }

    /// Lengthens the chain to `from` wherever that gives a cheaper one; returns whether it did.
    fn extend(&self, chains: &mut [Option<Chain>], from: usize) -> bool {
        let Some(chain) = chains[from].clone() else {
            return false;
        };
        let mut has_changed = false;
        for to in self.layout.open().filter(|to| !chain.brokers.contains(to)) {
            let Some(step) = self.lowest_price(from, to) else {
                continue;
            };
            let price = chain.price + i64::from(step);
            let cost = (price, chain.brokers.len() + 1);
            if chains[to].as_ref().is_none_or(|known| cost < known.cost()) {
                let brokers = [&chain.brokers[..], &[to]].concat();
                chains[to] = Some(Chain { price, brokers });
                has_changed = true;
            }
        }
        has_changed
    }

    /// Takes all steps of a chain, or none if an earlier one rules out a later one; returns which.
    fn follow(&mut self, chain: &[usize]) -> bool {
        let [from, to, ..] = *chain else {
            return true;
        };
        let Some(partition) = self.choose(from, to) else {
            return false;
        };
        self.pass(partition, from, to);
        let is_followed = self.follow(&chain[1..]);
        if !is_followed {
            self.pass(partition, to, from);
        }
        is_followed
    }

    /// The partition for a step at its lowest price: one that evens out its topic, then the bytes, then the leaders.
    fn choose(&mut self, from: usize, to: usize) -> Option<usize> {
        let price = self.lowest_price(from, to)?;
        let start = self.layout.random.usize(..self.layout.partitions.len());
        let (layout, role) = (&*self.layout, self.role);
        let (giver, taker) = (layout.totals[from], layout.totals[to]);
        let best_bytes = (giver.bytes - taker.bytes) / (giver.replicas - taker.replicas).max(1);
        let should_lead = giver.leaders > taker.leaders + 1;
        let held = &layout.held[from];
        let held = held.range(start..).chain(held.range(..start)).copied();
        let possible = held.filter(|it| layout.price(role, *it, from, to) == Some(price));
        possible.take(SAMPLE).min_by_key(|&partition| {
            let of_topic = |broker| layout.of_topic(partition, broker).of(role);
            (
                of_topic(to) - of_topic(from),
                (role == Role::Replica).then(|| layout.bytes(partition).abs_diff(best_bytes)),
                layout.leads(from, partition) != should_lead,
            )
        })
    }

    fn pass(&mut self, partition: usize, from: usize, to: usize) {
        self.count_ways(partition, -1);
        self.layout.pass(self.role, partition, from, to);
        self.count_ways(partition, 1);
    }
}
