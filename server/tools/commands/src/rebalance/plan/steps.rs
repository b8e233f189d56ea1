//! The steps by which a broker can pass a replica or a leadership of a topic on, and the partitions that take them.

use super::layout::{Layout, Role};

/// How many of the partitions that could take a step are compared.
const SAMPLE: usize = 200;
/// What a step can cost, as in [`Layout::price`].
const PRICES: [i8; 3] = [-1, 0, 1];

/// One broker passes its role in some partition of a topic on to another.
#[derive(Debug, Clone, Copy)]
pub(super) struct Step {
    pub(super) topic: usize,
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) price: i8,
}

/// How many partitions of a topic could take a step, indexed by source broker, destination broker and entry of
/// [`PRICES`]. The row of a broker that has nothing to pass on may be empty.
type Ways = Vec<Vec<[i32; 3]>>;

/// The steps that are possible in a layout.
pub(super) struct Steps<'a, 'b> {
    pub(super) layout: &'a mut Layout<'b>,
    pub(super) role: Role,
    /// The possible steps of each topic, counted on first use.
    ways: Vec<Option<Ways>>,
}

impl<'a, 'b> Steps<'a, 'b> {
    pub(super) fn new(layout: &'a mut Layout<'b>, role: Role) -> Self {
        let ways = vec![None; layout.topics.len()];
        Steps { layout, role, ways }
    }

    /// The brokers to which `from` can pass the role on in a topic, each with the lowest price.
    pub(super) fn lowest_prices(&mut self, topic: usize, from: usize) -> Vec<(usize, i8)> {
        let ways = self.ways[topic].get_or_insert_with(|| {
            let mut ways = vec![Vec::new(); self.layout.brokers.len()];
            for partition in self.layout.topics[topic].clone() {
                count_ways(&mut ways, self.layout, self.role, partition, 1);
            }
            ways
        });
        let lowest = |(to, ways): (usize, &[i32; 3])| {
            Some((to, PRICES[ways.iter().position(|ways| *ways > 0)?]))
        };
        ways[from].iter().enumerate().filter_map(lowest).collect()
    }

    /// Frees a topic's counts if they are cheap to recompute, so that memory does not grow with the number of topics
    /// times the square of the number of brokers.
    pub(super) fn release(&mut self, topic: usize) {
        if self.layout.topics[topic].len() < self.layout.brokers.len() {
            self.ways[topic] = None;
        }
    }

    /// Applies all steps, or none if an earlier step rules out a later one. Returns whether they were applied.
    pub(super) fn take_all(&mut self, steps: &[Step]) -> bool {
        let [step, later @ ..] = steps else {
            return true;
        };
        let Some(partition) = self.choose(*step) else {
            return false;
        };
        self.pass(step.topic, partition, step.from, step.to);
        let are_taken = self.take_all(later);
        if !are_taken {
            self.pass(step.topic, partition, step.to, step.from);
        }
        are_taken
    }

    /// The partition for a step: one that evens out the bytes, then the topic's leaders.
    fn choose(&mut self, step: Step) -> Option<usize> {
        let Step { from, to, .. } = step;
        let all = self.layout.topics[step.topic].clone();
        let start = self.layout.random.usize(all.clone());
        let (layout, role) = (&*self.layout, self.role);
        let (giver, taker) = (layout.totals[from], layout.totals[to]);
        let best_bytes = (giver.bytes - taker.bytes) / (giver.replicas - taker.replicas).max(1);
        let shares = &layout.topic_totals[step.topic];
        let should_lead = shares[from].leaders > shares[to].leaders + 1;
        let held = &layout.held[from];
        let held = held
            .range(start..all.end)
            .chain(held.range(all.start..start));
        let mut possible = held
            .copied()
            .filter(|it| layout.price(role, *it, from, to) == Some(step.price));
        match role {
            Role::Leader => possible.next(),
            Role::Replica => possible.take(SAMPLE).min_by_key(|&partition| {
                (
                    layout.bytes(partition).abs_diff(best_bytes),
                    layout.leads(from, partition) != should_lead,
                )
            }),
        }
    }

    fn pass(&mut self, topic: usize, partition: usize, from: usize, to: usize) {
        let mut count = |layout: &Layout<'_>, times| {
            if let Some(ways) = &mut self.ways[topic] {
                count_ways(ways, layout, self.role, partition, times);
            }
        };
        count(self.layout, -1);
        self.layout.pass(self.role, partition, from, to);
        count(self.layout, 1);
    }
}

/// Adds `times` to the count of each step that the partition could take.
fn count_ways(ways: &mut Ways, layout: &Layout<'_>, role: Role, partition: usize, times: i32) {
    for &from in role.among(&layout.partitions[partition].voters) {
        ways[from].resize(layout.brokers.len(), [0; 3]);
        for to in layout.open() {
            if let Some(price) = layout.price(role, partition, from, to) {
                ways[from][to][(price - PRICES[0]) as usize] += times;
            }
        }
    }
}
