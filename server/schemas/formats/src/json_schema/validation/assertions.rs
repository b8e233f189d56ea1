//! The keywords that judge a value without subschemas. Each ignores the values of other types.

use std::collections::HashSet;

use super::Validator;
use crate::json::Json;
use crate::json_schema::error::{Error, Fault, Violation};
use crate::json_schema::graph::{Operand, Part, Rule};
use crate::json_schema::keywords::{Keyword, Kind, Measure, Type};
use crate::json_schema::values::{canonical, has_type, number};
use crate::{Number, Result};

impl Validator<'_> {
    pub(super) fn violation(
        &mut self,
        schema: Part<'_>,
        rule: &Rule,
        value: &Json,
    ) -> Result<Option<Violation>> {
        self.work.spend(value.text_length() / 32)?;
        let keyword = rule.keyword;
        let unusable = |fault| Error::UnusableKeyword {
            path: schema.node.path.clone(),
            keyword,
            fault,
        };
        let holds = match (keyword, &rule.operand, value) {
            (_, Operand::Unusable(fault), _) => return Err(unusable(fault.clone()).into()),
            (Keyword::DynamicRef | Keyword::RecursiveRef, ..) => {
                return Err(unusable(Fault::Unsupported).into());
            }
            (Keyword::Required, Operand::Set(names), Json::Object(object)) => {
                let missing = names.iter().find(|name| !object.contains_key(*name));
                return Ok(missing.map(|name| Violation::MissingProperty(name.into())));
            }
            (Keyword::Type, ..) => has_type(value, schema.node.types(), &mut self.work)?,
            (Keyword::Enum | Keyword::Const, Operand::Set(allowed), _) => {
                allowed.contains(&canonical(value, &mut self.work)?)
            }
            (Keyword::Pattern, Operand::Text(pattern), Json::String(text)) => {
                self.patterns.is_match(pattern, text, &mut self.work)?
            }
            (Keyword::UniqueItems, Operand::Flag(true), Json::Array(items)) => {
                let texts = items.iter().map(|item| canonical(item, &mut self.work));
                texts.collect::<Result<HashSet<_>, _>>()?.len() == items.len()
            }
            (_, _, Json::Number(digits)) if keyword.kind() == Kind::Type(Type::Number) => {
                self.work.spend(schema.node.cost)?;
                number_holds(schema, rule, &number(digits, &mut self.work)?)
            }
            (Keyword::Bound(side, measure), Operand::Number(bound), _) => {
                size(measure, value).is_none_or(|size| side.admits(&size.into(), bound))
            }
            _ => true,
        };
        Ok((!holds).then(|| Violation::Value(value.into(), keyword)))
    }
}

/// The arithmetic is exact: in floating point, 0.3 is no multiple of 0.1.
fn number_holds(schema: Part<'_>, rule: &Rule, number: &Number) -> bool {
    match (rule.keyword, &rule.operand) {
        (Keyword::MultipleOf, Operand::Number(divisor)) => number.is_multiple_of(divisor),
        (Keyword::Bound(side, _), Operand::Number(bound)) => side.admits(number, bound),
        (Keyword::ExclusiveBound(side), Operand::Number(bound)) => {
            number.cmp(bound) == side.inside()
        }
        (Keyword::ExclusiveBound(side), Operand::Flag(true)) => {
            let beside = schema.number(Keyword::Bound(side, Measure::Number));
            beside.is_none_or(|bound| number.cmp(bound) == side.inside())
        }
        _ => true,
    }
}

fn size(measure: Measure, value: &Json) -> Option<usize> {
    match (measure, value) {
        (Measure::Length, Json::String(text)) => Some(text.chars().count()),
        (Measure::Items, Json::Array(items)) => Some(items.len()),
        (Measure::Properties, Json::Object(object)) => Some(object.len()),
        _ => None,
    }
}
