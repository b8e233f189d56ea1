//! Topic name patterns, as Kafka's tools accept them for `--topic`.

use anyhow::{Result, anyhow};
use highwater_cluster::topic_name;
use highwater_cluster_client::consumer::Subscription;
use regex::Regex;

/// A regular expression for whole topic names; commas separate alternatives, blanks and quotes around it do not count.
#[derive(Debug, Clone)]
pub struct TopicPattern {
    regex: Regex,
    names: Vec<String>,
}

impl TopicPattern {
    /// Reads a pattern.
    ///
    /// # Errors
    /// When the input is invalid. The message is the same as Kafka's.
    pub fn new(raw: &str) -> Result<Self> {
        Self::compile(&cleaned(raw), Vec::new())
    }

    /// As [`new`](Self::new), but an alternative that is a valid topic name matches only that topic, even if it has a
    /// dot. Text in parentheses is always a regular expression.
    pub fn with_exact_names(raw: &str) -> Result<Self> {
        let pattern = cleaned(raw);
        let (mut opened, mut closed) = (0, 0);
        let (mut names, mut parts) = (Vec::new(), Vec::new());
        for part in pattern.split('|') {
            opened += part.matches('(').count();
            closed += part.matches(')').count();
            if opened == closed && topic_name::validate(part).is_ok() {
                names.push(part.to_owned());
                parts.push(part.replace('.', r"\."));
            } else {
                parts.push(part.to_owned());
            }
        }
        Self::compile(&parts.join("|"), names)
    }

    fn compile(pattern: &str, names: Vec<String>) -> Result<Self> {
        let regex = highwater_pattern::whole(pattern)
            .map_err(|_| anyhow!("{pattern} is an invalid regex."))?;
        Ok(TopicPattern { regex, names })
    }

    /// The alternatives that were taken as exact names.
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// Whether the pattern matches the whole topic name.
    pub fn matches(&self, topic: &str) -> bool {
        self.regex.is_match(topic)
    }
}

fn cleaned(raw: &str) -> String {
    let pattern = raw.trim().replace(',', "|").replace(' ', "");
    pattern.trim_matches(['"', '\'']).to_owned()
}

/// The subscription that `--include` stands for.
///
/// # Errors
/// When `pattern` is not a regular expression.
pub fn included_topics(pattern: &str) -> Result<Subscription> {
    Subscription::matching(pattern)
        .map_err(|error| anyhow!("--include {pattern} is not a valid regular expression: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matches(pattern: &str, topic: &str) -> bool {
        let pattern = TopicPattern::new(pattern).expect("a pattern");
        pattern.matches(topic)
    }

    #[test]
    fn a_pattern_is_for_the_whole_name() {
        assert!(matches("a.*", "abc"));
        assert!(!matches("a", "abc"));
        assert!(matches("a, b", "b"));
        assert!(!matches("a,b", "ab"));
        assert!(matches("'t\\d+\"", "t12"));
        assert!(matches(r"[\w-.]+", "a-b.c"));
    }

    #[test]
    fn what_is_no_pattern_is_named() {
        let error = TopicPattern::new("a[").expect_err("no pattern");
        assert_eq!(error.to_string(), "a[ is an invalid regex.");
    }
}
