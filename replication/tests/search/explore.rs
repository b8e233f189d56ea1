//! Visits every state of a scope, breadth first, so that the first violation is one with the fewest events.

use std::collections::{BTreeMap, VecDeque};

use highwater_storage::BrokerId;

use crate::availability::{check_admits_writes, check_recovers};
use crate::counterexample::counterexample;
use crate::event::{self, Event};
use crate::fingerprint::{Fingerprint, Identified};
use crate::scope::Scope;
use crate::shape::Shapes;
use crate::state::{State, Trace, Violation};

#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    #[error("this script breaks a rule:\n\n{0}")]
    Counterexample(String),
    #[error("the search was cut short after {0} states")]
    CutShort(usize),
}

/// Searches the whole scope, and returns its number of states.
pub(crate) fn explore(scope: &Scope) -> Result<usize, Failure> {
    let found = |violation| Failure::Counterexample(counterexample(scope, &violation));
    let mut search = Search {
        scope,
        shapes: Shapes::default(),
        visits: Vec::new(),
        by_fingerprint: BTreeMap::new(),
        frontier: VecDeque::new(),
    };
    let start = Identified::new(scope.start.clone(), None, &mut search.shapes);
    let budgets: Vec<u8> = scope.budgets.iter().map(|budget| budget.limit).collect();
    search.visit(start, &budgets).map_err(found)?;
    while let Some((index, from)) = search.frontier.pop_front() {
        if search.visits.len() > scope.max_states {
            return Err(Failure::CutShort(scope.max_states));
        }
        search.expand(index, &from).map_err(found)?;
    }
    search.check_recovery(None).map_err(found)?;
    for follower in &scope.start.world.setup.brokers {
        search.check_recovery(Some(*follower)).map_err(found)?;
    }
    Ok(search.by_fingerprint.len())
}

/// What is kept of a state after it has left the frontier.
struct Visit {
    trace: Trace,
    /// What was left of each budget.
    budgets: Vec<u8>,
    /// The visits that lead here by an ordinary event, each with the follower that fetches in it.
    predecessors: Vec<(usize, Option<BrokerId>)>,
    is_known_to_recover: bool,
}

struct Search<'a> {
    scope: &'a Scope,
    shapes: Shapes,
    visits: Vec<Visit>,
    by_fingerprint: BTreeMap<Fingerprint, Vec<usize>>,
    frontier: VecDeque<(usize, Identified)>,
}

impl Search<'_> {
    fn expand(&mut self, index: usize, from: &Identified) -> Result<(), Violation> {
        let (scope, world) = (self.scope, &from.state.world);
        let budgets = self.visits[index].budgets.clone();
        for event in event::ordinary(world, scope, &scope.away) {
            if let Some(next) = self.follow(from, &event, &budgets)? {
                self.visits[next]
                    .predecessors
                    .push((index, event.fetcher()));
            }
        }
        for event in event::losses(world) {
            self.follow(from, &event, &budgets)?;
        }
        for (spent, budget) in scope.budgets.iter().enumerate() {
            if budgets[spent] == 0 {
                continue;
            }
            let mut left = budgets.clone();
            left[spent] -= 1;
            for event in &budget.events {
                self.follow(from, event, &left)?;
            }
        }
        Ok(())
    }

    /// The visit that `event` leads to; `None` if it changes nothing.
    fn follow(
        &mut self,
        from: &Identified,
        event: &Event,
        budgets: &[u8],
    ) -> Result<Option<usize>, Violation> {
        let next = from.successor(event, self.scope, &mut self.shapes)?;
        next.map(|next| self.visit(next, budgets)).transpose()
    }

    /// Checks and queues a state, unless it was reached before with at least as much left of every budget.
    fn visit(&mut self, mut reached: Identified, budgets: &[u8]) -> Result<usize, Violation> {
        let earlier = self
            .by_fingerprint
            .entry(reached.fingerprint.clone())
            .or_default();
        let covers = |index: &&usize| {
            let mut pairs = self.visits[**index].budgets.iter().zip(budgets);
            pairs.all(|(then, now)| then >= now)
        };
        if let Some(index) = earlier.iter().find(covers) {
            return Ok(*index);
        }
        reached.state.check()?;
        if self.scope.is_always_writable {
            check_admits_writes(&reached.state)?;
        }
        let index = self.visits.len();
        earlier.push(index);
        self.visits.push(Visit {
            trace: reached.state.trace.clone(),
            budgets: budgets.to_vec(),
            predecessors: Vec::new(),
            is_known_to_recover: false,
        });
        self.frontier.push_back((index, reached));
        Ok(index)
    }

    /// Checks that every state recovers, even if the follower `stranded` never reaches a leader again. The deepest go
    /// first, since each settles the question for all that lead to it.
    fn check_recovery(&mut self, stranded: Option<BrokerId>) -> Result<(), Violation> {
        for visit in &mut self.visits {
            visit.is_known_to_recover = false;
        }
        for index in (0..self.visits.len()).rev() {
            if let Err(violation) = self.check_recovery_of(index, stranded) {
                // An earlier state makes a shorter counterexample.
                (0..index).try_for_each(|earlier| self.check_recovery_of(earlier, stranded))?;
                return Err(violation);
            }
        }
        Ok(())
    }

    fn check_recovery_of(
        &mut self,
        index: usize,
        stranded: Option<BrokerId>,
    ) -> Result<(), Violation> {
        if self.visits[index].is_known_to_recover {
            return Ok(());
        }
        let state = State::replay(self.scope, &self.visits[index].trace)?;
        check_recovers(state, self.scope, stranded, &mut self.shapes)?;
        let mut recovering = vec![index];
        while let Some(index) = recovering.pop() {
            let visit = &mut self.visits[index];
            if !std::mem::replace(&mut visit.is_known_to_recover, true) {
                let possible = (visit.predecessors.iter())
                    .filter(|(_, fetcher)| fetcher.is_none() || *fetcher != stranded);
                recovering.extend(possible.map(|(earlier, _)| *earlier));
            }
        }
        Ok(())
    }
}
