//! Topic name patterns, as Kafka's tools accept them for `--topic`.

use anyhow::{Result, anyhow};
use highwater_cluster_client::consumer::Subscription;
use regex::Regex;

/// A regular expression for whole topic names; commas separate alternatives, blanks and quotes around it do not count.
#[derive(Debug, Clone)]
pub(super) struct TopicPattern {
    regex: Regex,
}

impl TopicPattern {
    /// Reads a pattern.
    ///
    /// # Errors
    /// When the input is invalid. The message is the same as Kafka's.
    pub(super) fn new(raw: &str) -> Result<Self> {
        let pattern = raw.trim().replace(',', "|").replace(' ', "");
        let pattern = pattern.trim_matches(['"', '\'']);
        let regex = highwater_pattern::whole(pattern)
            .map_err(|_| anyhow!("{pattern} is an invalid regex."))?;
        Ok(TopicPattern { regex })
    }

    /// Whether the pattern matches the whole topic name.
    pub(super) fn matches(&self, topic: &str) -> bool {
        self.regex.is_match(topic)
    }
}

/// The subscription that `--include` stands for.
///
/// # Errors
/// When `pattern` is not a regular expression.
pub(crate) fn included_topics(pattern: &str) -> Result<Subscription> {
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
