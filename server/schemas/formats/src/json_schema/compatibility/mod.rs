//! Whether a reader's schema only loosens a writer's, by Confluent's rules. They go keyword by keyword, and do not look
//! into `if`, `contains`, `propertyNames`, or changes of `patternProperties`.
//!
//! [`rules`], [`members`] and [`branches`] find the [`Difference`]s between two subschemas, and the policy says which
//! of them break. For example, `{"maxLength": 9}` reads `{"maxLength": 5}`, and the reverse is a tightened bound.
//!
//! This file walks the two graphs. A pair of subschemas that is met again, or is too deep for the stack and put off, is
//! assumed to be compatible. Failures are final, and the walk is repeated until a round finds no new one.

mod branches;
mod difference;
mod members;
pub(super) mod pairing;
mod rules;

use std::collections::{HashMap, HashSet};

use super::error::{Error, Stop, failure};
use super::graph::{Node, Part};
use super::keywords::Kind;
use super::patterns::Patterns;
use crate::{Policy, Result, Work};
use difference::Difference;

const MAX_DEPTH: usize = 100;
pub(super) const MAX_PAIRS: usize = 100_000;

/// The identity of a writer's and a reader's part.
type Pair = [(*const Node, Kind); 2];
type Outcome<'a> = Result<(), Stop<Break<'a>>>;

/// A difference that the policy does not allow.
#[derive(Clone, Copy)]
struct Break<'a> {
    at: &'a Node,
    difference: Difference<'a>,
}

struct Comparison<'a> {
    policy: Policy,
    assumed: HashSet<Pair>,
    failed: HashMap<Pair, Break<'a>>,
    put_off: Vec<(Part<'a>, Part<'a>)>,
    depth: usize,
    patterns: Patterns,
    work: &'a mut Work,
}

/// The first reason why `reader` cannot read data of `writer`.
pub(super) fn reason(
    writer: Part<'_>,
    reader: Part<'_>,
    policy: Policy,
    work: &mut Work,
) -> Result<Option<String>> {
    let mut comparison = Comparison {
        policy,
        assumed: HashSet::new(),
        failed: HashMap::new(),
        put_off: Vec::new(),
        depth: 0,
        patterns: Patterns::default(),
        work,
    };
    let found = failure(comparison.rounds(writer, reader))?;
    Ok(found.map(|Break { at, difference }| format!("{}: {difference}", at.path)))
}

impl<'a> Comparison<'a> {
    fn rounds(&mut self, writer: Part<'a>, reader: Part<'a>) -> Outcome<'a> {
        loop {
            let known_failures = self.failed.len();
            self.assumed.clear();
            self.visit(writer, reader)?;
            while let Some((writer, reader)) = self.put_off.pop() {
                if let Some(found) = failure(self.compare(writer, reader))? {
                    self.failed.insert(pair(writer, reader), found);
                }
            }
            if self.failed.len() == known_failures {
                return Ok(());
            }
        }
    }

    /// Compares two subschemas, unless the answer is known or assumed.
    fn visit(&mut self, writer: Part<'a>, reader: Part<'a>) -> Outcome<'a> {
        self.work.spend(1)?;
        let is_too_deep = self.depth == MAX_DEPTH;
        // Only a reference can lead to the same pair again.
        let is_remembered = is_too_deep || [writer.kind, reader.kind].contains(&Kind::Reference);
        let (writer, reader) = (writer.target(), reader.target());
        let pair = pair(writer, reader);
        if let Some(known) = self.failed.get(&pair) {
            return Err(Stop::Failed(*known));
        }
        if self.assumed.len().max(self.failed.len()) > MAX_PAIRS {
            return Err(Stop::Undecided(Error::TooManyPairs.into()));
        }
        if is_remembered && !self.assumed.insert(pair) {
            return Ok(());
        }
        if is_too_deep {
            self.put_off.push((writer, reader));
            return Ok(());
        }

        self.depth += 1;
        let outcome = self.compare(writer, reader);
        self.depth -= 1;
        if is_remembered && let Err(Stop::Failed(found)) = outcome {
            self.failed.insert(pair, found);
        }
        outcome
    }

    fn is_compatible(&mut self, writer: Part<'a>, reader: Part<'a>) -> Result<bool> {
        Ok(failure(self.visit(writer, reader))?.is_none())
    }

    /// Fails if the policy does not allow `difference`.
    fn report(&self, at: Part<'a>, difference: Difference<'a>) -> Outcome<'a> {
        if difference.breaks(self.policy) {
            return Err(Stop::Failed(Break {
                at: at.node,
                difference,
            }));
        }
        Ok(())
    }
}

fn pair(writer: Part<'_>, reader: Part<'_>) -> Pair {
    [writer, reader].map(|part| (std::ptr::from_ref(part.node), part.kind))
}
