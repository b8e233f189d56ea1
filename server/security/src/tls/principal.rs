//! `ssl.principal.mapping.rules` (KIP-371): from the subject of a certificate to the name of a user.

use regex::{Captures, Regex};

use crate::tls::error::TlsError;

pub(crate) const KEY: &str = "ssl.principal.mapping.rules";

enum Rule {
    /// The subject as it is.
    Default,
    Replace {
        whole: Regex,
        part: Regex,
        replacement: String,
        case: fn(&str) -> String,
    },
}

pub(crate) struct MappingRules(Vec<Rule>);

impl MappingRules {
    pub(crate) fn parse(text: &str) -> Result<Self, TlsError> {
        let (mut rules, mut rest) = (Vec::new(), text);
        loop {
            rest = rest.trim_start_matches(|c: char| c == ',' || c.is_whitespace());
            if rest.is_empty() {
                return Ok(Self(rules));
            }
            let invalid = || {
                let cause =
                    format!("expected DEFAULT or RULE:pattern/replacement/[L|U] at `{rest}`");
                TlsError::new(KEY, cause)
            };
            let Some(rule) = rest.strip_prefix("RULE:") else {
                let (word, after) = rest.split_once(',').unwrap_or((rest, ""));
                if word.trim() != "DEFAULT" {
                    return Err(invalid());
                }
                rules.push(Rule::Default);
                rest = after;
                continue;
            };
            let (pattern, rule) = split_at_slash(rule).ok_or_else(invalid)?;
            let (replacement, rule) = split_at_slash(rule).ok_or_else(invalid)?;
            let unusable =
                |cause| TlsError::new(KEY, format!("cannot use the pattern `{pattern}`: {cause}"));
            rules.push(Rule::Replace {
                part: highwater_pattern::anywhere(pattern).map_err(unusable)?,
                whole: highwater_pattern::whole(pattern).map_err(unusable)?,
                replacement: replacement.to_owned(),
                case: match rule.chars().next() {
                    Some('L') => str::to_lowercase,
                    Some('U') => str::to_uppercase,
                    _ => str::to_owned,
                },
            });
            rest = rule.split_once(',').map_or("", |(_, after)| after);
        }
    }

    /// What the first rule that matches the whole subject makes of it.
    pub(crate) fn apply(&self, subject: &str) -> Option<String> {
        self.0.iter().find_map(|rule| match rule {
            Rule::Default => Some(subject.to_owned()),
            Rule::Replace {
                whole,
                part,
                replacement,
                case,
            } => whole
                .is_match(subject)
                .then(|| case(&replace_all(part, subject, replacement))),
        })
    }
}

/// At the first slash that is not escaped.
fn split_at_slash(text: &str) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    text.split_once(|c| {
        let found = c == '/' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        found
    })
}

/// Java's `replaceAll`, which also finds an empty match right behind another match.
fn replace_all(pattern: &Regex, subject: &str, replacement: &str) -> String {
    let mut result = String::new();
    let (mut copied, mut from) = (0, 0);
    while from <= subject.len() {
        let Some(groups) = pattern.captures_at(subject, from) else {
            break;
        };
        let found = groups.get_match();
        result.push_str(&subject[copied..found.start()]);
        expand(replacement, &groups, &mut result);
        (copied, from) = (found.end(), found.end());
        if found.is_empty() {
            from += subject[from..].chars().next().map_or(1, char::len_utf8);
        }
    }
    result.push_str(&subject[copied..]);
    result
}

/// A reference takes as many digits as still name a group. One that names none is text.
fn expand(replacement: &str, groups: &Captures<'_>, result: &mut String) {
    let mut rest = replacement;
    while let Some(c) = rest.chars().next() {
        rest = &rest[c.len_utf8()..];
        let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
        let numbered = (1..=digits).rev().find_map(|length| {
            let number = rest[..length].parse().ok().filter(|&n| n < groups.len())?;
            Some((groups.get(number), &rest[length..]))
        });
        let named = rest.strip_prefix('{').and_then(|rest| rest.split_once('}'));
        let reference = numbered.or(named.map(|(name, after)| (groups.name(name), after)));
        let literal = match (c, reference, rest.chars().next()) {
            ('$', Some((group, after)), _) => {
                result.push_str(group.map_or("", |group| group.as_str()));
                rest = after;
                continue;
            }
            ('\\', _, Some(escaped)) => {
                rest = &rest[escaped.len_utf8()..];
                escaped
            }
            _ => c,
        };
        result.push(literal);
    }
}
