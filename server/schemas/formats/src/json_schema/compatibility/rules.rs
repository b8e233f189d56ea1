//! The rules for kinds and for single keywords.

use super::branches::combinator;
use super::{Comparison, Difference, Outcome};
use crate::Number;
use crate::json_schema::graph::{Operand, Part, Rule};
use crate::json_schema::keywords::{Keyword, Kind, Type};

impl<'a> Comparison<'a> {
    /// The kind has to stay, except that `false` may become anything, anything `{}`, and an integer a number.
    pub(super) fn compare(&mut self, writer: Part<'a>, reader: Part<'a>) -> Outcome<'a> {
        self.work.spend(writer.node.cost.max(reader.node.cost))?;
        match (writer.kind, reader.kind) {
            (Kind::Reference, _) | (_, Kind::Reference) => self.visit(writer, reader),
            (Kind::False, _) | (_, Kind::Any | Kind::True) => Ok(()),
            _ if combinator(writer).or(combinator(reader)).is_some() => {
                self.combined(writer, reader)
            }
            (Kind::Type(Type::Integer), Kind::Type(Type::Integer | Type::Number)) => {
                self.same_kind(writer, reader.only(Kind::Type(Type::Number)))
            }
            (Kind::Names, Kind::Names) => self.dependent_names(writer, reader),
            (written, read) if written == read => self.same_kind(writer, reader),
            _ if is_connect_bytes(writer) && is_connect_bytes(reader) => Ok(()),
            _ => self.report(reader, Difference::TypeChanged),
        }
    }

    /// Looks only at the reader's keywords, since one that only the writer has never hurts.
    fn same_kind(&mut self, writer: Part<'a>, reader: Part<'a>) -> Outcome<'a> {
        for rule in &reader.node.rules {
            if rule.kind() == reader.kind {
                self.keyword(writer, reader, rule)?;
            }
        }
        match reader.kind {
            Kind::Type(Type::Object) => self.properties(writer, reader),
            Kind::Type(Type::Array) => self.tuples(writer, reader),
            _ => Ok(()),
        }
    }

    fn keyword(&mut self, writer: Part<'a>, reader: Part<'a>, rule: &'a Rule) -> Outcome<'a> {
        use Keyword::*;
        let keyword = rule.keyword;
        match (keyword, &rule.operand) {
            // What is forbidden may only shrink, so the two change places.
            (Not, Operand::Schema(read)) => match writer.schema(Not) {
                Some(written) if self.is_compatible(reader.at(*read), written)? => Ok(()),
                _ => self.report(reader, Difference::KeywordChanged(Not)),
            },
            (Items | AdditionalItems | UnevaluatedItems, Operand::Schema(read)) => {
                self.other_items(writer, reader, keyword, reader.at(*read))
            }
            (AdditionalProperties | UnevaluatedProperties, Operand::Schema(read)) => {
                self.other_properties(writer, reader, keyword, reader.at(*read))
            }
            (Dependencies | DependentRequired | DependentSchemas, Operand::Map(_)) => {
                self.dependencies(writer, reader, keyword)
            }
            (_, read) => match assertion(keyword, writer.node.get(keyword), read) {
                Some(difference) => self.report(reader, difference),
                None => Ok(()),
            },
        }
    }

    /// A dependency may loosen or go. The writer may have it under the keyword of another draft.
    fn dependencies(
        &mut self,
        writer: Part<'a>,
        reader: Part<'a>,
        keyword: Keyword,
    ) -> Outcome<'a> {
        for (property, read) in reader.members(keyword) {
            let mut keywords = [keyword].into_iter().chain(Keyword::DEPENDENCIES);
            match keywords.find_map(|it| writer.member(it, property)) {
                Some(written) => self.visit(written, read)?,
                None => self.report(reader, Difference::DependencyAdded(property))?,
            }
        }
        Ok(())
    }

    /// The list of the properties that another one demands may only shrink.
    fn dependent_names(&self, writer: Part<'a>, reader: Part<'a>) -> Outcome<'a> {
        if let Some(Operand::Set(names)) = reader.node.get(Keyword::Required)
            && let Some(added) = names.iter().find(|name| !writer.requires(name))
        {
            return self.report(reader, Difference::DependencyAdded(added));
        }
        Ok(())
    }
}

/// How a reader's keyword without subschemas is stricter than the writer's.
fn assertion<'a>(
    keyword: Keyword,
    written: Option<&'a Operand>,
    read: &'a Operand,
) -> Option<Difference<'a>> {
    use Operand::{Flag, Number, Set, Text, Unusable};
    match (keyword, written, read) {
        (_, Some(Number(written)), Number(read)) if is_loosened(keyword, written, read) => None,
        (_, Some(Number(written)), Number(read)) => Some(Difference::NumberTightened {
            keyword,
            written,
            read,
        }),
        (_, _, Number(_)) => Some(Difference::KeywordAdded(keyword)),

        (Keyword::Enum | Keyword::Const, Some(Set(written)), Set(read)) => {
            let removed = written.difference(read).next()?;
            Some(Difference::ValueRemoved(keyword, removed))
        }

        (Keyword::Pattern, Some(Text(written)), Text(read)) if written == read => None,
        (Keyword::Pattern, Some(_), Text(_)) => Some(Difference::KeywordChanged(keyword)),
        (Keyword::Pattern, None, Text(_)) => Some(Difference::KeywordAdded(keyword)),

        (Keyword::UniqueItems, Some(Flag(true)), Flag(true)) => None,
        (Keyword::UniqueItems, _, Flag(true)) => Some(Difference::KeywordAdded(keyword)),

        (_, Some(Unusable(written)), Unusable(read)) if written == read => None,
        (_, _, Unusable(_)) => Some(Difference::KeywordChanged(keyword)),

        // The rest belongs to the rules for members, or Confluent overlooks it, like draft 4's exclusive flags.
        _ => None,
    }
}

/// A bound may widen, and `multipleOf` may become a divisor.
fn is_loosened(keyword: Keyword, written: &Number, read: &Number) -> bool {
    match keyword {
        Keyword::Bound(side, _) | Keyword::ExclusiveBound(side) => {
            // Confluent compares bounds in floating point.
            side.admits(written, read) || written.is_same_double(read)
        }
        _ => written.is_multiple_of(read),
    }
}

/// Kafka Connect writes a decimal as a string or as a number, and marks both alike.
fn is_connect_bytes(part: Part<'_>) -> bool {
    matches!(part.node.get(Keyword::ConnectType), Some(Operand::Text(name)) if name == "bytes")
}
