//! The equality of JSON values, which ignores the order of keys and the spelling of numbers.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use super::keywords::Type;
use crate::json::Json;
use crate::{Limit, Number, Work};

/// Hashes that are the same for equal values. Those of objects are kept, so nested unions take linear time.
#[derive(Default)]
pub(super) struct Digests(HashMap<*const Json, u64>);

impl Digests {
    pub(super) fn of(&mut self, value: &Json) -> u64 {
        if let Some(known) = self.0.get(&std::ptr::from_ref(value)) {
            return *known;
        }
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        match value {
            Json::Array(items) => {
                let digests: Vec<_> = items.iter().map(|item| self.of(item)).collect();
                hasher.hash_one(digests)
            }
            Json::Object(object) => {
                let sum = object
                    .iter()
                    .map(|(key, member)| hasher.hash_one((key, self.of(member))))
                    .fold(0, u64::wrapping_add);
                self.0.insert(value, sum);
                sum
            }
            Json::Number(digits) => hasher.hash_one(shortest(digits).as_ref().unwrap_or(digits)),
            Json::Null | Json::Bool(_) | Json::String(_) => hasher.hash_one(value.to_string()),
        }
    }
}

/// A text that is the same for equal values.
pub(super) fn canonical(value: &Json, work: &mut Work) -> Result<String, Limit> {
    work.take(value.to_string().len())?;
    let mut value = value.clone();
    value.sort_keys();
    value.respell(shortest);
    Ok(value.to_string())
}

/// `None` for a number that is too long for arithmetic, which then equals only its own spelling.
fn shortest(digits: &str) -> Option<String> {
    Some(
        digits
            .parse::<Number>()
            .ok()?
            .without_trailing_zeros()
            .to_string(),
    )
}

pub(super) fn has_type(value: &Json, types: &[Type], work: &mut Work) -> crate::Result<bool> {
    let own = match value {
        Json::Null => Type::Null,
        Json::Bool(_) => Type::Boolean,
        Json::Number(digits)
            if !types.contains(&Type::Number) && number(digits, work)?.is_integer() =>
        {
            Type::Integer
        }
        Json::Number(_) => Type::Number,
        Json::String(_) => Type::String,
        Json::Array(_) => Type::Array,
        Json::Object(_) => Type::Object,
    };
    Ok(types.contains(&own))
}

pub(super) fn number(digits: &str, work: &mut Work) -> crate::Result<Number> {
    let number: Number = digits.parse()?;
    work.spend(number.steps())?;
    Ok(number)
}
