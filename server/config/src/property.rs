//! One `key=value` as somebody wrote it, and what they probably meant differently.

use std::collections::HashSet;

use highwater_host::text::placeholders;

use crate::text::Place;

pub(crate) const NOT_EXPANDED: &str = "variables such as ${VAR} are not expanded: write the value, or ${env:VAR} with config.providers";

/// An entry of a properties file, the environment or the command line.
#[derive(Clone, PartialEq, Eq)]
pub struct Property {
    pub key: String,
    /// The value before config providers are asked. Messages show this one.
    pub written: String,
    /// Where it begins, if it is from a file.
    pub place: Option<Place>,
    /// The value with its references replaced, if any was.
    pub(crate) resolved: Option<String>,
    /// Why a reference was left as it is.
    pub(crate) unresolved: Option<String>,
    /// The line that ends in a backslash and blanks.
    pub(crate) broken_line: Option<usize>,
}

/// Without the value, which may be a secret.
impl std::fmt::Debug for Property {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Property")
            .field("key", &self.key)
            .field("place", &self.place)
            .finish_non_exhaustive()
    }
}

impl Property {
    /// An entry that is not from a file.
    pub fn new(key: impl Into<String>, value: impl Into<String>) -> Self {
        Property {
            key: key.into(),
            written: value.into(),
            place: None,
            resolved: None,
            unresolved: None,
            broken_line: None,
        }
    }

    /// The value in effect, which may be a secret from a config provider.
    pub fn value(&self) -> &str {
        self.resolved.as_deref().unwrap_or(&self.written)
    }

    /// What looks like the syntax of a shell or another format, which properties do not have. Never quotes the value.
    pub fn mistake(&self) -> Option<String> {
        let value = self.written.trim();
        if let Some(line) = self.broken_line {
            return Some(format!(
                "the space after the backslash keeps line {line} from continuing: remove the space"
            ));
        }
        let mistake = if has_comment(value) {
            "a comment needs its own line, here it is part of the value"
        } else if is_quoted(value) {
            "quotes are part of the value: remove them"
        } else if let Some(reason) = &self.unresolved {
            reason
        } else if has_variable(value) {
            NOT_EXPANDED
        } else {
            return None;
        };
        Some(mistake.to_owned())
    }

    /// Whether the value still has a `${…}` that was written in it.
    pub(crate) fn is_unexpanded(&self) -> bool {
        placeholders(&self.written).any(|placeholder| self.value().contains(placeholder))
    }

    /// The [mistake](Self::mistake) with file, line and key.
    pub fn warning(&self) -> Option<String> {
        let text = format!("{}: {}", self.key.replace('\0', ""), self.mistake()?);
        Some(match &self.place {
            Some(place) => format!("{place}: {text}"),
            None => text,
        })
    }

    /// `text` without the words that repeat a part of what a config provider gave.
    pub(crate) fn hide_resolved(&self, text: &str) -> String {
        let Some(resolved) = &self.resolved else {
            return text.to_owned();
        };
        let secret = alphanumeric_runs(resolved);
        let words = text.split(' ').map(|word| {
            let bare = word.trim_matches('\'');
            let is_part = !bare.is_empty() && bare != word && resolved.contains(bare);
            if is_part || !alphanumeric_runs(word).is_disjoint(&secret) {
                "(hidden)"
            } else {
                word
            }
        });
        words.collect::<Vec<_>>().join(" ")
    }
}

/// Keeps the last entry of each key.
pub fn drop_overridden(properties: &mut Vec<Property>) {
    let mut seen = HashSet::new();
    properties.reverse();
    properties.retain(|property| seen.insert(property.key.clone()));
    properties.reverse();
}

fn alphanumeric_runs(text: &str) -> HashSet<String> {
    let runs = text.split(|character: char| !character.is_alphanumeric());
    runs.filter(|run| !run.is_empty())
        .map(str::to_uppercase)
        .collect()
}

fn has_comment(value: &str) -> bool {
    let is_scalar = |text: &str| text.parse::<f64>().is_ok() || text.parse::<bool>().is_ok();
    // A JAAS entry ends with a semicolon.
    let mut later_words = value.trim_end_matches(';').split_whitespace().skip(1);
    later_words.any(|word| word.starts_with(['#', '!', ';']) || word.starts_with("//"))
        || value.starts_with("# ")
        || value
            .split_once('#')
            .is_some_and(|(before, _)| is_scalar(before))
}

fn is_quoted(value: &str) -> bool {
    const QUOTES: [char; 8] = ['"', '\'', '`', '“', '”', '„', '‘', '’'];
    value
        .strip_prefix(QUOTES)
        .is_some_and(|rest| rest.ends_with(QUOTES))
}

/// `${VAR}`, `${VAR:-default}`, `$(command)` or `$VAR`, but no reference to a provider and no nested Java class.
pub(crate) fn has_variable(value: &str) -> bool {
    value.match_indices('$').any(|(index, _)| {
        let (before, after) = (&value[..index], &value[index + 1..]);
        match after
            .strip_prefix('{')
            .and_then(|rest| rest.split_once('}'))
        {
            Some((name, _)) => !name.contains(':') || name.contains(":-"),
            None => {
                !before.ends_with(char::is_alphanumeric)
                    && after.starts_with(|first: char| first == '(' || first.is_ascii_uppercase())
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn syntax_of_other_formats_is_recognised() {
        for (cause, values) in [
            ("a comment", ["3  # default", "3#x", "a\t// b", "a ; b"]),
            ("quotes", ["\"3\"", "'a' ", "“a”", "\"a\",\"b\""]),
            (
                "variables",
                ["${N}", "a${N:-3}", "$HOME/data", "A://$(hostname):1"],
            ),
        ] {
            for value in values {
                let mistake = Property::new("k", value).mistake().expect(value);
                assert!(mistake.starts_with(cause), "{value}: {mistake}");
            }
        }
    }

    #[test]
    fn ordinary_values_are_not_suspected() {
        for value in [
            "",
            "\"",
            "rack#1",
            "A://:1, B://:2",
            "a.Outer$Inner",
            "^A.*$",
            "M required p=\"x\" ;",
        ] {
            assert_eq!(Property::new("k", value).mistake(), None, "{value}");
        }
    }
}
