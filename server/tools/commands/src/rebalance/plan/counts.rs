//! Evens out how many replicas, or how many leaders, the brokers have, in total and of each topic, with the fewest
//! moves.
//!
//! This is a minimum-cost flow problem, solved by cancelling negative cycles. A replica or a leadership travels
//!
//! ```text
//! cluster -> broker -> its share of a topic -> another broker's share of that topic -> that broker -> cluster
//! ```
//!
//! and the cost of each edge is what it adds to the imbalance of the totals, to the imbalance of the topic, or to the
//! number of moves. So a cycle with a negative cost is an improvement, and without such a cycle no improvement exists.
//! A cycle may pass through several shares if racks allow no direct step, and through several topics, so that a broker
//! gives up a replica of one topic and receives a replica of another.

use std::collections::VecDeque;
use std::iter::successors;

use super::Priority;
use super::layout::{Layout, Role};
use super::steps::{Step, Steps};

/// Three costs packed into one number, most significant first: two kinds of imbalance, and the number of moves.
type Cost = i128;

/// The search's budget of topic visits, to which two visits per topic are added. Once the budget is used up, the search
/// ignores cycles that only save a move, because in a large cluster the last of those are rare and slow to find.
const PATIENCE: usize = 10_000;
/// How many visits each cycle that is found adds back to the budget.
const VISITS_PER_CYCLE: usize = 50;

/// Follows cycles until none is left that improves the layout.
pub(super) fn even_out(layout: &mut Layout<'_>, role: Role, priority: Priority) {
    let topics = layout.topics.len();
    let mut search = Search::new(Steps::new(layout, role), priority);
    let mut in_turn = (0..topics).cycle();
    // The topics of the last cycle are likely to be in the next one, so they do not wait for their turn.
    let (mut recent, mut early) = (Vec::new(), Vec::new());
    let mut unvisited = topics;
    let full_patience = PATIENCE + 2 * topics;
    let mut patience = full_patience;
    while let Some(topic) = early.pop().or_else(|| {
        unvisited = unvisited.checked_sub(1)?;
        in_turn.next()
    }) {
        patience = patience.saturating_sub(1);
        if patience == 0 && search.move_weight > 0 {
            search.move_weight = 0;
            search.start_again();
            unvisited = topics;
        }
        match search.visit(topic) {
            Ok(false) => continue,
            Ok(true) => {}
            Err(Cycle(steps)) => {
                recent = steps.iter().rev().map(|step| step.topic).collect();
                recent.dedup();
                patience = full_patience.min(patience + VISITS_PER_CYCLE);
                search.start_again();
            }
        }
        early.clone_from(&recent);
        unvisited = topics;
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Node {
    broker: usize,
    /// The topic of this share, or `None` for the broker as a whole.
    topic: Option<usize>,
}

/// A path from the cluster to a node.
#[derive(Debug, Clone, Copy)]
struct Path {
    end: Node,
    cost: Cost,
    /// The index of the path that is one edge shorter.
    before: Option<usize>,
    /// The price of the last edge, if that edge is a step between two shares.
    price: Option<i8>,
}

/// The steps of a cycle that has been applied to the layout, which invalidates all paths.
struct Cycle(Vec<Step>);

/// A Bellman-Ford search for the cheapest paths from the cluster, one topic at a time.
struct Search<'a, 'b> {
    steps: Steps<'a, 'b>,
    open: Vec<usize>,
    total_weight: Cost,
    topic_weight: Cost,
    move_weight: Cost,
    paths: Vec<Path>,
    /// By broker, the index of the cheapest known path to it.
    to_brokers: Vec<usize>,
}

impl<'a, 'b> Search<'a, 'b> {
    fn new(steps: Steps<'a, 'b>, priority: Priority) -> Self {
        let (total_weight, topic_weight) = match priority {
            Priority::Totals => (1 << 64, 1 << 32),
            Priority::Topics => (1 << 32, 1 << 64),
        };
        let mut search = Search {
            open: steps.layout.open().collect(),
            steps,
            total_weight,
            topic_weight,
            move_weight: 1,
            paths: Vec::new(),
            to_brokers: Vec::new(),
        };
        search.start_again();
        search
    }

    fn start_again(&mut self) {
        let brokers = 0..self.steps.layout.brokers.len();
        let paths = brokers.clone().map(|broker| {
            let end = Node {
                broker,
                topic: None,
            };
            Path {
                end,
                cost: self.taking(end),
                before: None,
                price: None,
            }
        });
        self.paths = paths.collect();
        self.to_brokers = brokers.collect();
    }

    /// The cost of raising a node's count from `count + more - 1` to `count + more`.
    fn marginal(&self, node: Node, more: i64) -> Cost {
        let layout = &*self.steps.layout;
        let (totals, weight) = match node.topic {
            None => (layout.totals[node.broker], self.total_weight),
            Some(topic) => (layout.topic_totals[topic][node.broker], self.topic_weight),
        };
        Cost::from(totals.of(self.steps.role) + more) * weight
    }

    fn adding(&self, node: Node) -> Cost {
        self.marginal(node, 1)
    }

    fn taking(&self, node: Node) -> Cost {
        -self.marginal(node, 0)
    }

    /// Extends the paths to the brokers through `topic`. Returns whether a cheaper path was found.
    fn visit(&mut self, topic: usize) -> Result<bool, Cycle> {
        let known = self.paths.len();
        let to_shares = self.paths_to_shares(topic)?;
        let has_changed = self.return_to_brokers(&to_shares)?;
        if !has_changed {
            self.paths.truncate(known);
            self.steps.release(topic);
        }
        Ok(has_changed)
    }

    /// By broker, the cheapest path to its share of the topic.
    fn paths_to_shares(&mut self, topic: usize) -> Result<Vec<usize>, Cycle> {
        let share = |broker| Node {
            broker,
            topic: Some(topic),
        };
        let mut to_shares = Vec::with_capacity(self.to_brokers.len());
        for broker in 0..self.to_brokers.len() {
            let before = self.to_brokers[broker];
            let path = Path {
                end: share(broker),
                cost: self.paths[before].cost + self.taking(share(broker)),
                before: Some(before),
                price: None,
            };
            to_shares.push(self.add(path)?);
        }
        let mut pending = self.open.clone();
        pending.sort_by_key(|broker| self.paths[to_shares[*broker]].cost);
        let mut pending = VecDeque::from(pending);
        while let Some(from) = pending.pop_front() {
            let before = to_shares[from];
            for (to, price) in self.steps.lowest_prices(topic, from) {
                let path = Path {
                    end: share(to),
                    cost: self.paths[before].cost + Cost::from(price) * self.move_weight,
                    before: Some(before),
                    price: Some(price),
                };
                if self.keep_if_cheaper(path, &mut to_shares[to])? && !pending.contains(&to) {
                    pending.push_back(to);
                }
            }
        }
        Ok(to_shares)
    }

    /// Extends the paths from the shares to their brokers, and from there to the cluster, trying the best cycle first.
    fn return_to_brokers(&mut self, to_shares: &[usize]) -> Result<bool, Cycle> {
        let paths = self.open.iter().map(|&broker| {
            let share = self.paths[to_shares[broker]];
            Path {
                end: Node {
                    broker,
                    topic: None,
                },
                cost: share.cost + self.adding(share.end),
                before: Some(to_shares[broker]),
                price: None,
            }
        });
        let is_cheaper =
            |path: &Path| path.cost < self.paths[self.to_brokers[path.end.broker]].cost;
        let mut paths = Vec::from_iter(paths.filter(is_cheaper));
        paths.sort_by_key(|path| path.cost + self.adding(path.end));
        let mut has_changed = false;
        for path in paths {
            let mut best = self.to_brokers[path.end.broker];
            if self.keep_if_cheaper(path, &mut best)? {
                self.to_brokers[path.end.broker] = best;
                has_changed = true;
                if path.cost + self.adding(path.end) < 0 {
                    self.follow(path, None)?;
                }
            }
        }
        Ok(has_changed)
    }

    /// Makes `path` the `best` to its node if it is cheaper, and returns whether it did.
    fn keep_if_cheaper(&mut self, path: Path, best: &mut usize) -> Result<bool, Cycle> {
        let known = self.paths[*best].cost;
        if path.cost >= known {
            return Ok(false);
        }
        let index = self.add(path)?;
        let is_cheaper = self.paths[index].cost < known;
        if is_cheaper {
            *best = index;
        }
        Ok(is_cheaper)
    }

    /// Stores a path and returns its index. If the path revisits a node, its cycle is applied and returned if it is an
    /// improvement, and otherwise dropped.
    fn add(&mut self, path: Path) -> Result<usize, Cycle> {
        let earlier = self.trail(path).find(|(_, it)| it.end == path.end);
        let Some((index, earlier)) = earlier else {
            self.paths.push(path);
            return Ok(self.paths.len() - 1);
        };
        if path.cost < earlier.cost {
            self.follow(path, Some(index))?;
        }
        Ok(index)
    }

    /// The prefixes of `path` with their indexes, longest first.
    fn trail(&self, path: Path) -> impl Iterator<Item = (usize, Path)> {
        let indexes = successors(path.before, |index| self.paths[*index].before);
        indexes.map(|index| (index, self.paths[index]))
    }

    /// Applies the steps of `path` after its prefix at index `start`, if they are compatible. Applying them ends the
    /// search.
    fn follow(&mut self, mut path: Path, start: Option<usize>) -> Result<(), Cycle> {
        let mut steps = Vec::new();
        for (index, before) in self.trail(path) {
            if let (Some(topic), Some(price)) = (path.end.topic, path.price) {
                steps.push(Step {
                    topic,
                    from: before.end.broker,
                    to: path.end.broker,
                    price,
                });
            }
            if Some(index) == start {
                break;
            }
            path = before;
        }
        steps.reverse();
        if self.steps.take_all(&steps) {
            return Err(Cycle(steps));
        }
        Ok(())
    }
}
