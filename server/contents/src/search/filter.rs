//! Conditions on the fields of JSON, such as `status = FAILED and (total > 100 or customer.vip = true)`.
//!
//! No tree is built of a record: a condition follows its path through the text, which bounds the memory, keeps large
//! integers exact, and gives the place to mark.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt;
use std::ops::Range;

use highwater_pattern::text::{MAX_MARKS, fold};
use serde::de::{Deserializer as _, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

/// A longer search is only a text. This bounds the passes over each record.
const MAX_FILTER_BYTES: usize = 1024;
/// How deep in a record a condition looks, and how deep parentheses go.
const MAX_DEPTH: usize = 32;

/// Bytes that a filter may pass over in one field, each condition and each level anew: about a fifth of a second.
const MAX_WORK: usize = 64 << 20;
/// What looking at one member or element counts beside its bytes.
const WORK_PER_CHILD: usize = 32;

/// Each operator before those that it begins with.
const OPERATORS: [(&str, Test); 9] = [
    ("==", Test::Order(Ordering::is_eq)),
    ("!=", Test::Order(Ordering::is_ne)),
    ("<>", Test::Order(Ordering::is_ne)),
    ("<=", Test::Order(Ordering::is_le)),
    (">=", Test::Order(Ordering::is_ge)),
    ("=", Test::Order(Ordering::is_eq)),
    ("<", Test::Order(Ordering::is_lt)),
    (">", Test::Order(Ordering::is_gt)),
    ("contains", Test::Contains),
];

#[derive(Clone, Copy)]
enum Test {
    Order(fn(Ordering) -> bool),
    Contains,
}

pub(super) enum Filter {
    Any(Vec<Filter>),
    All(Vec<Filter>),
    One(Condition),
}

pub(super) struct Condition {
    /// Names with dots between them. Like `operand`, it is folded if case is ignored.
    path: String,
    test: Test,
    operand: String,
    /// An operand in quotes is never a number.
    is_number: bool,
    /// The operand is digits with a comma, and not in quotes.
    is_ambiguous: bool,
    ignores_case: bool,
}

/// Why a text is no filter.
#[derive(Debug, thiserror::Error)]
pub(super) enum NoFilter {
    #[error("it is longer than {MAX_FILTER_BYTES} bytes")]
    TooLong,
    #[error("a value, a condition or a `)` is missing at its end")]
    Incomplete,
    #[error("`{0}` is not expected there")]
    Unexpected(String),
}

/// Whether a text has an operator of this or of a similar language.
pub(super) fn resembles_filter(text: &str) -> bool {
    const WORDS: [&str; 6] = ["contains", "like", "in", "is", "&&", "||"];
    let second_word = text.split_whitespace().nth(1).unwrap_or_default();
    text.contains(['=', '<', '>']) || WORDS.iter().any(|it| it.eq_ignore_ascii_case(second_word))
}

impl Filter {
    pub(super) fn parse(text: &str, ignores_case: bool) -> Result<Self, NoFilter> {
        if text.len() > MAX_FILTER_BYTES {
            return Err(NoFilter::TooLong);
        }
        let parse = |splits_words| {
            let mut parser = Parser {
                rest: text,
                splits_words,
                ignores_case,
            };
            match (parser.any(0), parser.rest.trim()) {
                (Some(filter), "") => Ok(filter),
                (None, "") => Err(NoFilter::Incomplete),
                (_, rest) => Err(NoFilter::Unexpected(rest.to_owned())),
            }
        };
        parse(false).or_else(|_| parse(true))
    }

    /// The first operand that may be meant as a number, but would be compared as text.
    pub(super) fn ambiguous_operand(&self) -> Option<&str> {
        match self {
            Filter::Any(filters) | Filter::All(filters) => {
                filters.iter().find_map(Filter::ambiguous_operand)
            }
            Filter::One(condition) => condition.is_ambiguous.then_some(&condition.operand),
        }
    }

    /// The values that make the filter hold for `json`, which are none if it does not hold or that is no JSON. `None` if
    /// finding out is too much work.
    pub(super) fn find(&self, json: &str) -> Option<Vec<Range<usize>>> {
        let mut work = 0;
        let values = self
            .values(json.trim(), &mut work)
            .into_iter()
            .map(|value| {
                let start = value.as_ptr().addr() - json.as_ptr().addr();
                start..start + value.len()
            });
        (work <= MAX_WORK).then(|| values.collect())
    }

    fn values<'a>(&self, json: &'a str, work: &mut usize) -> Vec<&'a str> {
        let mut values = Vec::new();
        match self {
            Filter::Any(filters) => {
                values.extend(filters.iter().flat_map(|filter| filter.values(json, work)))
            }
            Filter::All(filters) => {
                for filter in filters {
                    let found = filter.values(json, work);
                    if found.is_empty() {
                        return found;
                    }
                    values.extend(found);
                }
            }
            Filter::One(condition) => {
                condition.visit(json, (&condition.path, 0), work, &mut values)
            }
        }
        values
    }
}

impl Condition {
    /// Adds each value at `path` in `json` that passes the test. An array stands for each of its elements, unless the path
    /// goes on with an index. For `contains`, an object stands for each of its members.
    fn visit<'a>(
        &self,
        json: &'a str,
        (path, depth): (&str, usize),
        work: &mut usize,
        values: &mut Vec<&'a str>,
    ) {
        *work += json.len();
        if *work > MAX_WORK || depth > MAX_DEPTH || values.len() == MAX_MARKS {
            return;
        }
        let has_elements = json
            .strip_prefix('[')
            .is_some_and(|rest| rest.trim_start() != "]");
        let is_object = json.starts_with('{');
        let is_opened =
            has_elements || is_object && (!path.is_empty() || matches!(self.test, Test::Contains));
        if !is_opened {
            return values.extend((path.is_empty() && self.holds_for(json)).then_some(json));
        }
        let (first, after_first) = path.split_once('.').unwrap_or((path, ""));
        let (wanted_index, mut index) = (first.parse().ok(), 0_usize);
        let on_child = |name: Option<&str>, child: &'a RawValue| {
            let rest = match name {
                Some(_) if path.is_empty() => Some(path),
                // A name may have dots itself, as `http.status` has.
                Some(name) => path
                    .strip_prefix(&*folded(name, self.ignores_case))
                    .and_then(|rest| rest.strip_prefix('.').or(rest.is_empty().then_some(rest))),
                None => wanted_index.map_or(Some(path), |wanted: usize| {
                    (wanted == index).then_some(after_first)
                }),
            };
            (index, *work) = (index + 1, *work + WORK_PER_CHILD);
            if let Some(rest) = rest {
                self.visit(child.get(), (rest, depth + 1), work, values);
            }
        };
        // Where the JSON is cut short or broken, the fields before that place still count.
        let _ = serde_json::Deserializer::from_str(json).deserialize_any(Children(on_child));
    }

    fn holds_for(&self, json: &str) -> bool {
        let unquoted = json
            .starts_with('"')
            .then(|| serde_json::from_str::<String>(json).ok())
            .flatten();
        let value = folded(unquoted.as_deref().unwrap_or(json), self.ignores_case);
        let is_wanted = match self.test {
            Test::Contains => return value.contains(&self.operand),
            Test::Order(is_wanted) => is_wanted,
        };
        let order = match json {
            _ if self.is_number => compare_numbers(&value, &self.operand),
            _ if [json, &self.operand]
                .iter()
                .any(|text| matches!(*text, "null" | "true" | "false")) =>
            {
                (value == self.operand).then_some(Ordering::Equal)
            }
            _ => (!json.starts_with(['{', '['])).then(|| value.as_ref().cmp(&self.operand)),
        };
        // Things of different kinds are neither less nor greater than each other, but they differ.
        order.map_or(
            is_wanted(Ordering::Less) && is_wanted(Ordering::Greater),
            is_wanted,
        )
    }
}

fn folded(text: &str, ignores_case: bool) -> Cow<'_, str> {
    let is_folded = |byte: u8| byte.is_ascii() && !byte.is_ascii_uppercase();
    match text {
        _ if !ignores_case || text.bytes().all(is_folded) => text.into(),
        _ if text.is_ascii() => text.to_ascii_lowercase().into(),
        _ => text.chars().flat_map(fold).collect(),
    }
}

/// Integers are compared as such: ids differ in digits that a double does not have.
fn compare_numbers(one: &str, other: &str) -> Option<Ordering> {
    if let (Ok(one), Ok(other)) = (one.parse::<i128>(), other.parse::<i128>()) {
        return Some(one.cmp(&other));
    }
    let double = |text: &str| text.parse::<f64>().ok().filter(|number| number.is_finite());
    double(one)?.partial_cmp(&double(other)?)
}

/// Whether `word` is like `5,000`, `-1,234.50` or `1,5`.
fn is_digits_with_comma(word: &str) -> bool {
    let unsigned = word.strip_prefix(['-', '+']).unwrap_or(word);
    let is_part = |byte: u8| byte.is_ascii_digit() || b",.".contains(&byte);
    unsigned.starts_with(|first: char| first.is_ascii_digit())
        && unsigned.contains(',')
        && unsigned.bytes().all(is_part)
}

/// Hands on each member of an object with its name, and each element of an array.
struct Children<F>(F);

impl<'a, F: FnMut(Option<&str>, &'a RawValue)> Visitor<'a> for Children<F> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object or an array")
    }

    fn visit_map<A: MapAccess<'a>>(mut self, mut members: A) -> Result<(), A::Error> {
        while let Some((name, value)) = members.next_entry::<String, _>()? {
            (self.0)(Some(&name), value);
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'a>>(mut self, mut elements: A) -> Result<(), A::Error> {
        while let Some(value) = elements.next_element()? {
            (self.0)(None, value);
        }
        Ok(())
    }
}

/// Parses a filter, in which `and` binds more tightly than `or`.
struct Parser<'a> {
    rest: &'a str,
    /// Whether `&&` and `||` end a word, as in `a=1&&b=2`. In `name=a||b` they are part of it.
    splits_words: bool,
    ignores_case: bool,
}

impl Parser<'_> {
    fn any(&mut self, depth: usize) -> Option<Filter> {
        let mut filters = vec![self.all(depth)?];
        while self.takes("or") || self.takes("||") {
            filters.push(self.all(depth)?);
        }
        Some(Filter::Any(filters))
    }

    fn all(&mut self, depth: usize) -> Option<Filter> {
        let mut filters = vec![self.one(depth)?];
        while self.takes("and") || self.takes("&&") {
            filters.push(self.one(depth)?);
        }
        Some(Filter::All(filters))
    }

    fn one(&mut self, depth: usize) -> Option<Filter> {
        if depth < MAX_DEPTH && self.takes("(") {
            return self.any(depth + 1).filter(|_| self.takes(")"));
        }
        // JSONPath's `$.items[0].sku` is `items.0.sku`.
        let path = self.word()?.0.replace('[', ".").replace(']', "");
        let path = path
            .strip_prefix("$.")
            .unwrap_or(&path)
            .trim_start_matches('.');
        let (_, test) = OPERATORS.into_iter().find(|(name, _)| self.takes(name))?;
        let (operand, is_quoted) = self.word()?;
        Some(Filter::One(Condition {
            path: folded(path, self.ignores_case).into(),
            test,
            is_number: !is_quoted && compare_numbers(&operand, "0").is_some(),
            is_ambiguous: !is_quoted
                && matches!(test, Test::Order(_))
                && is_digits_with_comma(&operand),
            operand: folded(&operand, self.ignores_case).into(),
            ignores_case: self.ignores_case,
        }))
    }

    /// Goes past `token` if that comes next. A word must end there.
    fn takes(&mut self, token: &str) -> bool {
        let next = self.rest.trim_start().split_at_checked(token.len());
        let next = next.filter(|(next, rest)| {
            next.eq_ignore_ascii_case(token)
                && !(token.starts_with(char::is_alphabetic)
                    && rest.starts_with(char::is_alphanumeric))
        });
        next.inspect(|(_, rest)| self.rest = rest).is_some()
    }

    /// A word, or a text in quotes; and whether it was in quotes.
    fn word(&mut self) -> Option<(String, bool)> {
        let text = self.rest.trim_start();
        let (word, length) = if text.starts_with('"') {
            let mut strings = serde_json::Deserializer::from_str(text).into_iter();
            (strings.next()?.ok()?, strings.byte_offset())
        } else if let Some(quoted) = text.strip_prefix('\'') {
            let (word, _) = quoted.split_once('\'')?;
            (word.to_owned(), word.len() + 2)
        } else {
            let mut words =
                text.split(|letter: char| letter.is_whitespace() || "()=!<>".contains(letter));
            let word = words.next().filter(|word| !word.is_empty())?;
            let joints = ["&&", "||"].into_iter().filter(|_| self.splits_words);
            let end = joints.filter_map(|it| word.find(it)).min();
            let word = Some(&word[..end.unwrap_or(word.len())]).filter(|it| !it.is_empty())?;
            (word.to_owned(), word.len())
        };
        self.rest = &text[length..];
        Some((word, text.starts_with(['"', '\''])))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ORDER: &str = r#" {"status": "FAILED", "total": 120.5, "id": 9007199254740993, "price": "7", "note": null,
        "customer": {"name": "Zo\u00eb O'Neil", "vip": true}, "http.status": 500, "at": "2026-03-01T10:00:00Z",
        "items": [{"sku": "tea"}, {"sku": "rice"}], "tags": ["a", "b"], "errors": [ ]}"#;

    fn marked(filter: &str, ignores_case: bool) -> String {
        let parsed =
            Filter::parse(filter, ignores_case).unwrap_or_else(|_| panic!("{filter} is no filter"));
        Vec::from_iter(
            parsed
                .find(ORDER)
                .unwrap()
                .into_iter()
                .map(|mark| &ORDER[mark]),
        )
        .join(" ")
    }

    #[test]
    fn a_filter_marks_the_values_that_make_it_hold() {
        for (filter, values) in [
            ("status = FAILED and total > 100", r#""FAILED" 120.5"#),
            ("status = FAILED and total > 1000", ""),
            ("STATUS==failed AND total<=120.50", r#""FAILED" 120.5"#),
            ("total < 0 and status = x or customer.vip = true", "true"),
            ("status = FAILED && total > 100", r#""FAILED" 120.5"#),
            ("total<0||total>1&&status<>NEW", r#"120.5 "FAILED""#),
            ("status != a||b", r#""FAILED""#),
            ("total < 0 and (status = x or customer.vip = true)", ""),
            ("id = 9007199254740992", ""),
            ("id > 9007199254740992", "9007199254740993"),
            ("price < 10", r#""7""#),
            ("price < '10'", ""),
            ("status > 0", ""),
            ("status != 0", r#""FAILED""#),
            ("absent != 1", ""),
            ("note = null", "null"),
            ("status < null or status > null", ""),
            ("errors != null", "[ ]"),
            ("note > 2026-01-01 or note != null", ""),
            (
                "customer != null",
                r#"{"name": "Zo\u00eb O'Neil", "vip": true}"#,
            ),
            ("customer > a or customer = null", ""),
            ("customer contains zoë", r#""Zo\u00eb O'Neil""#),
            (r#"customer.name = "zoë o'neil""#, r#""Zo\u00eb O'Neil""#),
            ("customer.name contains ZOË", r#""Zo\u00eb O'Neil""#),
            ("name contains Zoë", ""),
            ("http.status >= 500", "500"),
            ("at > 2026-02-28T23:00", r#""2026-03-01T10:00:00Z""#),
            ("items.sku = rice", r#""rice""#),
            ("$.items[0].sku = rice", ""),
            ("items[1].sku = rice", r#""rice""#),
            ("tags = b", r#""b""#),
        ] {
            assert_eq!(marked(filter, true), values, "{filter}");
        }
        assert_eq!(marked("status = failed or Total > 1", false), "");
        assert_eq!(marked("status = FAILED", false), r#""FAILED""#);
    }

    #[test]
    fn other_texts_are_no_filters() {
        for text in [
            "",
            "failed",
            "a b",
            "a =",
            "= 1",
            "a = 1 and",
            "a = 1 b",
            "(a = 1",
            "a = \"1",
            "a containsb",
            "a = 1 order = 2",
            &"(".repeat(1024),
        ] {
            assert!(Filter::parse(text, true).is_err(), "{text}");
        }
    }

    #[test]
    fn the_work_on_one_record_is_bounded_and_suffices_for_a_large_one() {
        let filter = |count| Filter::parse(&vec!["a.b=1"; count].join(" or "), true).unwrap();
        let order = format!(
            r#"{{"a":[{}]}}"#,
            vec![r#"{"b":0,"text":"a line of a large order"}"#; 25_000].join(",")
        );
        assert_eq!(filter(10).find(&order), Some(Vec::new()));
        assert_eq!(
            filter(100).find(&format!("[{}0]", "0,".repeat(450_000))),
            None
        );
    }

    #[test]
    fn json_that_is_nested_without_end_is_left_alone() {
        let filter = Filter::parse("a = 1", true).unwrap();
        let nested = |depth| format!(r#"{}{{"a":1}}{}"#, "[".repeat(depth), "]".repeat(depth));
        assert_eq!(
            [20, 100_000].map(|depth| filter.find(&nested(depth)).unwrap().len()),
            [1, 0]
        );
    }
}
