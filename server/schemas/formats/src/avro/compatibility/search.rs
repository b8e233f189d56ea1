//! Applies the rules to every pair of types that the roots lead to.
//!
//! Each pair is examined once, and counts as readable until a failure spreads to it from its parts. That is exact for
//! recursive types, and needs no recursion.

use std::collections::HashSet;

use indexmap::IndexMap;

use super::{Comparison, Pair};
use crate::error::FieldPath;
use crate::{Result, Work};

/// Bounds the memory of a comparison. A schema of 1 MB needs about 100,000.
const MAX_PARTS: usize = 300_000;
const MAX_MESSAGES: usize = 20;

#[derive(Default)]
struct Examined {
    /// The indexes of the pairs that have this one as a part.
    users: Vec<usize>,
    spare_parts: usize,
}

impl Comparison<'_> {
    /// Walks from the roots through the failed pairs, in the order of the fields, and describes their differences.
    pub(super) fn messages(&mut self, roots: Pair) -> Result<Vec<String>> {
        let mut unreported = self.failed_pairs(roots)?;
        let mut messages = Vec::new();
        let mut path = Vec::new();
        let mut pending = vec![(0, None, roots)];
        while let Some((depth, field, pair)) = pending.pop() {
            if !unreported.remove(&pair) {
                continue;
            }
            path.truncate(depth);
            path.extend(field);
            let resolution = self.resolve(pair)?;
            for (field, difference) in resolution.differences {
                let mut place = FieldPath::default();
                for name in path.iter().chain(&field).rev() {
                    place.enclose(name);
                }
                messages.push(format!("{place}{}", self.describe(pair, difference)));
                if messages.len() == MAX_MESSAGES {
                    return Ok(messages);
                }
            }
            for (field, part) in resolution.parts.into_iter().rev() {
                pending.push((path.len(), field, part));
            }
        }
        Ok(messages)
    }

    fn failed_pairs(&mut self, roots: Pair) -> Result<HashSet<Pair>> {
        let mut pairs = IndexMap::from([(roots, Examined::default())]);
        let mut failing = Vec::new();
        let mut room = Work::new(MAX_PARTS);
        let mut next = 0;
        while let Some((pair, examined)) = pairs.get_index_mut(next) {
            let resolution = self.resolve(*pair)?;
            room.spend(resolution.parts.len())?;
            examined.spare_parts = resolution.spare_parts;
            if !resolution.differences.is_empty() {
                failing.push(next);
            }
            for (_, part) in resolution.parts {
                pairs.entry(part).or_default().users.push(next);
            }
            next += 1;
        }

        let mut failed = HashSet::new();
        while let Some(index) = failing.pop() {
            if pairs[index].spare_parts > 0 {
                pairs[index].spare_parts -= 1;
            } else if failed.insert(pairs.keys()[index]) {
                failing.append(&mut pairs[index].users);
            }
        }
        Ok(failed)
    }
}
