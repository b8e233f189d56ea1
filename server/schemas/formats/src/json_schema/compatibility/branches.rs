//! The rules for `allOf`, `anyOf` and `oneOf`. A list of types counts as `anyOf`, and a subschema of several kinds as
//! `allOf` of its parts.

use std::cmp::Ordering;

use indexmap::IndexSet;

use super::pairing::unpaired_row;
use super::{Comparison, Difference, Outcome};
use crate::Result;
use crate::json::Json;
use crate::json_schema::error::{Stop, failure};
use crate::json_schema::graph::{Operand, Part, Rule};
use crate::json_schema::keywords::Combinator::{self, All, Any, One};
use crate::json_schema::keywords::{Draft, Keyword, Kind};
use crate::json_schema::values::has_type;

/// A subschema as a combination. One that combines nothing is its own only branch.
struct Combination<'a> {
    whole: Part<'a>,
    combinator: Option<Combinator>,
    /// Each of them once.
    branches: Vec<Part<'a>>,
}

pub(super) fn combinator(part: Part<'_>) -> Option<Combinator> {
    match part.kind {
        Kind::Combined(combinator) => Some(combinator),
        Kind::Mixed => Some(All),
        Kind::Types => Some(Any),
        _ => None,
    }
}

impl<'a> Combination<'a> {
    fn of(whole: Part<'a>) -> Self {
        let node = whole.node;
        let branches = match whole.kind {
            Kind::Mixed => node.kinds().into_iter().map(|it| whole.only(it)).collect(),
            Kind::Types => node
                .types()
                .iter()
                .map(|it| whole.only(Kind::Type(*it)))
                .collect(),
            Kind::Combined(combinator) => {
                let distinct: IndexSet<_> =
                    whole.list(Keyword::Combined(combinator)).iter().collect();
                distinct.into_iter().map(|id| whole.at(*id)).collect()
            }
            _ => vec![whole],
        };
        Self {
            whole,
            combinator: combinator(whole),
            branches,
        }
    }

    /// The same `allOf`, with each dissolving branch replaced by its parts.
    fn dissolved(&self) -> Self {
        let mut branches = Vec::new();
        for branch in &self.branches {
            if dissolves(branch) {
                branches.extend(Self::of(*branch).branches);
            } else {
                branches.push(*branch);
            }
        }
        Self { branches, ..*self }
    }
}

/// From draft 2019-09 on, Confluent makes each part of a mixed branch a branch of its own.
fn dissolves(branch: &Part<'_>) -> bool {
    branch.kind == Kind::Mixed && branch.node.draft >= Draft::V2019
}

impl<'a> Comparison<'a> {
    pub(super) fn combined(&mut self, writer: Part<'a>, reader: Part<'a>) -> Outcome<'a> {
        let writer = Combination::of(writer);
        let reader = Combination::of(reader);
        match failure(self.pair_branches(&writer, &reader))? {
            Some(found) if !self.widens_when_dissolved(&writer, &reader)? => {
                Err(Stop::Failed(found))
            }
            _ => Ok(()),
        }
    }

    /// Each branch of the shorter list needs a partner of its own in the other, in any order.
    fn pair_branches(&mut self, writer: &Combination<'a>, reader: &Combination<'a>) -> Outcome<'a> {
        let combinator = reader.combinator.or(writer.combinator).unwrap_or(All);
        let unpaired = Difference::BranchesUnpaired(Keyword::Combined(combinator));
        if !may_become(writer, reader) {
            return self.report(reader.whole, unpaired);
        }
        let rows = writer.branches.len().min(reader.branches.len());
        let columns = writer.branches.len().max(reader.branches.len());
        let mut likely_causes = vec![None; rows];
        let row = unpaired_row(rows, columns, &mut |row, column| {
            let (written, read) = if writer.branches.len() == rows {
                (writer.branches[row], reader.branches[column])
            } else {
                (writer.branches[column], reader.branches[row])
            };
            let found = failure(self.visit(written, read))?;
            if found.is_some()
                && matches!(reader.combinator, Some(Any | One))
                && self.only_gains_type(written.target(), read)?
            {
                return Ok(true);
            }
            // The failure of a branch of the same kind is most likely what the user has changed.
            if written.kind == read.kind {
                likely_causes[row] = likely_causes[row].or(found);
            }
            Ok(found.is_none())
        })?;
        match row.map(|row| likely_causes[row]) {
            None => Ok(()),
            Some(Some(cause)) => Err(Stop::Failed(cause)),
            Some(None) => self.report(reader.whole, unpaired),
        }
    }

    /// Whether a branch that [`dissolves`] has the writer's `enum` or `const`, and besides only a `type` that its
    /// values have anyway.
    fn only_gains_type(&mut self, writer: Part<'a>, branch: Part<'a>) -> Result<bool> {
        let keyword = match writer.kind {
            Kind::Enum => Keyword::Enum,
            Kind::Const => Keyword::Const,
            _ => return Ok(false),
        };
        let (Some(Operand::Set(written)), Some(Operand::Set(read))) =
            (writer.node.get(keyword), branch.node.get(keyword))
        else {
            return Ok(false);
        };
        let is_harmless =
            |it: &Rule| it.kind() == Kind::Any || [keyword, Keyword::Type].contains(&it.keyword);
        if !dissolves(&branch) || !branch.node.rules.iter().all(is_harmless) {
            return Ok(false);
        }
        for text in written {
            self.work.spend(text.len())?;
            if !read.contains(text)
                || !has_type(&Json::parse(text)?, branch.node.types(), self.work)?
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The widenings that Confluent accepts because a branch [`dissolves`], such as an enum that becomes nullable.
    /// In a union, dissolving would also let any string become an enum of strings, so there the branch stays whole.
    fn widens_when_dissolved(
        &mut self,
        writer: &Combination<'a>,
        reader: &Combination<'a>,
    ) -> Result<bool> {
        let mut branches = writer.branches.iter().chain(&reader.branches);
        match (writer.combinator, reader.combinator) {
            (Some(All), Some(Any)) => {
                for branch in &reader.branches {
                    if dissolves(branch) && self.is_compatible(writer.whole, *branch)? {
                        return Ok(true);
                    }
                }
                Ok(false)
            }
            (Some(All), Some(All)) if branches.any(dissolves) => {
                let paired = self.pair_branches(&writer.dissolved(), &reader.dissolved());
                Ok(failure(paired)?.is_none())
            }
            _ => Ok(false),
        }
    }
}

/// A union may gain branches and an `allOf` lose them. The combinator may become `anyOf`, and does not matter for a
/// single branch.
fn may_become(writer: &Combination<'_>, reader: &Combination<'_>) -> bool {
    let (written, read) = (writer.branches.len(), reader.branches.len());
    let combinator_fits = reader.combinator == writer.combinator
        || reader.combinator == Some(Any)
        || written.min(read) == 1;
    let count_fits = match read.cmp(&written) {
        Ordering::Greater => matches!(reader.combinator, Some(Any | One)),
        Ordering::Less => writer.combinator == Some(All),
        Ordering::Equal => true,
    };
    combinator_fits && count_fits
}
