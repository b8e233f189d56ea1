//! `create.topics`: the topics that a broker creates when it starts.
//!
//! `KAFKA_CREATE_TOPICS` is borrowed from an image whose script hands each entry to a shell, and whose broker runs on
//! whatever comes of that. Its entries are therefore optional: one that cannot be read or created gets a warning.

use std::collections::{BTreeMap, HashSet};
use std::fmt::Display;

use highwater_types::log_config::LogConfig;

use crate::{ConfigError, StaticConfig};

pub(crate) const KEY: &str = "create.topics";
const SEPARATOR_KEY: &str = "create.topics.separator";
/// At the start of the value, it makes the entries of the first line optional. No topic's name has it.
const OPTIONAL: char = '?';
const POLICY: &str = "cleanup.policy";
const FORM: &str = "name[:partitions[:replicas]][:cleanup.policy][:key=value]... is expected";

/// A topic to create. Its counts are -1 where the cluster's defaults apply.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InitialTopic {
    /// Its name, which the controller checks.
    pub name: String,
    pub partitions: i32,
    pub replicas: i16,
    pub settings: BTreeMap<String, String>,
    /// How a message names the entry.
    origin: String,
    is_optional: bool,
}

/// The value of the key for that of the variable: one line of optional entries.
pub(crate) fn of_variable(value: &str) -> String {
    format!("{OPTIONAL}{}", value.replace('\n', "\r"))
}

impl InitialTopic {
    /// A topic that a broker needs: as its entry describes it if it is `listed`, and otherwise with so many partitions.
    pub fn required(name: &str, partitions: i32, listed: Option<&Self>) -> Self {
        Self {
            name: name.to_owned(),
            partitions: listed.map_or(partitions, |it| it.partitions),
            replicas: listed.map_or(-1, |it| it.replicas),
            settings: listed.map(|it| it.settings.clone()).unwrap_or_default(),
            origin: format!("cannot create the topic {name}"),
            is_optional: false,
        }
    }

    /// Whether the broker runs on without this topic.
    pub fn is_optional(&self) -> bool {
        self.is_optional
    }

    /// Says why this topic cannot be created, with the position of its entry.
    pub fn refusal(&self, reason: impl Display) -> String {
        format!("{}: {reason}", self.origin)
    }

    fn parse(position: usize, entry: &str, is_optional: bool) -> Result<Self, String> {
        let mut fields = split_outside_brackets(entry, &[":"]).into_iter();
        let mut topic = InitialTopic {
            name: fields.next().unwrap_or_default().to_owned(),
            partitions: -1,
            replicas: -1,
            settings: BTreeMap::new(),
            origin: format!("{KEY}, entry {position} ('{entry}')"),
            is_optional,
        };
        let read = (1..)
            .zip(fields)
            .try_for_each(|(index, field)| topic.take_field(index, field));
        match read.and_then(|()| topic.check()) {
            Ok(()) => Ok(topic),
            Err(reason) => Err(topic.refusal(reason)),
        }
    }

    fn take_field(&mut self, index: usize, field: &str) -> Result<(), String> {
        let is_policy = |word: &str| ["compact", "delete"].contains(&word.trim());
        match (index, field.split_once('=')) {
            (_, Some((key, value))) => self.set(key, unbracketed(value))?,
            _ if unbracketed(field).split(',').all(is_policy) => {
                self.set(POLICY, unbracketed(field))?;
            }
            _ if field.is_empty() => {}
            (1, _) => self.partitions = count(field, "partitions")?,
            (2, _) => self.replicas = count(field, "replicas")?,
            _ => {
                return Err(format!(
                    "'{field}' is neither a {POLICY} nor a key=value pair; {FORM}"
                ));
            }
        }
        Ok(())
    }

    fn set(&mut self, key: &str, value: &str) -> Result<(), String> {
        match self.settings.insert(key.to_owned(), value.to_owned()) {
            Some(_) if !self.is_optional => Err(format!("{key} is given twice")),
            _ => Ok(()),
        }
    }

    fn check(&self) -> Result<(), String> {
        if self.name.is_empty() {
            return Err(format!("the name is missing; {FORM}"));
        }
        if self.is_optional && self.name.starts_with("--") {
            return Err(
                "--config is the only option of kafka-topics.sh that is accepted here".to_owned(),
            );
        }
        // It would become a topic of its own, and the entry before it would lack half of its policy.
        if ["compact", "delete"].contains(&self.name.as_str()) && self.partitions == -1 {
            return Err(format!(
                "a value with a comma needs brackets, as in [compact,delete]; if you meant a separate topic \
                 with this name, write {}:1",
                self.name
            ));
        }
        // Each by itself: how they go together also depends on the broker's defaults, which the controller knows.
        self.settings.iter().try_for_each(|(name, value)| {
            match highwater_types::log_config::topic_config_key(name) {
                Some(key) => key.parse(value).map(drop),
                None => {
                    LogConfig::from_overrides(&BTreeMap::new(), [(&**name, &**value)]).map(drop)
                }
            }
            .map_err(|error| error.to_string())
        })
    }
}

fn count<T: std::str::FromStr + From<i8> + Ord>(field: &str, what: &str) -> Result<T, String> {
    let number = field.parse().ok().filter(|number| *number > T::from(0));
    number.ok_or_else(|| format!("'{field}' is no number of {what}; {FORM}"))
}

fn unbracketed(text: &str) -> &str {
    let inner = text
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'));
    inner.unwrap_or(text)
}

fn split_outside_brackets<'a>(text: &'a str, separators: &[&str]) -> Vec<&'a str> {
    let (mut parts, mut start, mut is_inside) = (Vec::new(), 0, false);
    for (at, character) in text.char_indices() {
        is_inside = character == '[' || (is_inside && character != ']');
        let found = separators.iter().find(|it| text[at..].starts_with(**it));
        if let Some(separator) = found.filter(|_| !is_inside && at >= start) {
            parts.push(&text[start..at]);
            start = at + separator.len();
        }
    }
    parts.push(&text[start..]);
    parts
}

impl StaticConfig {
    /// The entries of `create.topics`, without the optional ones that cannot be read.
    pub fn initial_topics(&self) -> &[InitialTopic] {
        &self.initial_topics.topics
    }
}

/// The value of `create.topics`, read once when the configuration is checked.
#[derive(Clone, Default)]
pub(crate) struct InitialTopics {
    topics: Vec<InitialTopic>,
    /// What is wrong with each optional entry that cannot be read.
    left_out: Vec<String>,
}

impl InitialTopics {
    pub(crate) fn warnings(&self) -> impl Iterator<Item = String> {
        (self.left_out.iter()).map(|fault| format!("{fault}; the entry is skipped"))
    }

    /// Fails for the first entry that is not optional and cannot be read. The text has its position.
    pub(crate) fn read(config: &StaticConfig) -> Result<Self, ConfigError> {
        let given = |key| config.entries().get(key).map_or("", |text| text.trim());
        let (optional, required) = match given(KEY).strip_prefix(OPTIONAL) {
            Some(lines) => lines.split_once('\n').unwrap_or((lines, "")),
            None => ("", given(KEY)),
        };
        // The shell would take the quotes off, and pass what follows a policy to kafka-topics.sh.
        let optional = (optional.replace(['"', '\''], ""))
            .replace("--config=", ":")
            .replace("--config ", ":");
        // A list in a compose file leaves the quotes around a value.
        let separator =
            Some(given(SEPARATOR_KEY).trim_matches('"')).filter(|text| !text.is_empty());
        let separators = [separator.unwrap_or(","), "\r", "\n"];
        let (mut read, mut names) = (InitialTopics::default(), HashSet::new());
        for (is_optional, text) in [(true, optional.as_str()), (false, required)] {
            // A blank beside a colon ends no entry.
            let fields = text.split(':').map(|field| field.trim_matches([' ', '\t']));
            let text = Vec::from_iter(fields).join(":");
            let entries = split_outside_brackets(&text, &separators)
                .into_iter()
                .flat_map(|part| {
                    // Other options stay together with their values, which are no names of topics.
                    let options = part.find(" --").filter(|_| is_optional);
                    let (entries, options) = part.split_at(options.unwrap_or(part.len()));
                    split_outside_brackets(entries, &[" ", "\t"])
                        .into_iter()
                        .chain([options.trim()])
                });
            for entry in entries.filter(|entry| !entry.is_empty()) {
                let position = read.topics.len() + read.left_out.len() + 1;
                let topic = InitialTopic::parse(position, entry, is_optional);
                let topic = topic.and_then(|topic| {
                    if names.insert(topic.name.clone()) {
                        Ok(topic)
                    } else {
                        Err(topic.refusal("an earlier entry has the same topic name"))
                    }
                });
                match topic.map_err(|text| config.hide_resolved(KEY, &text)) {
                    Ok(topic) => read.topics.push(topic),
                    Err(fault) if is_optional => read.left_out.push(fault),
                    Err(fault) => return Err(ConfigError::Conflict(fault)),
                }
            }
        }
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str, separator: &str) -> Result<Vec<String>, String> {
        let config = StaticConfig::from_entries([(KEY, text), (SEPARATOR_KEY, separator)]);
        let topics = config.map(|config| config.initial_topics().to_vec());
        let describe = |it: InitialTopic| {
            format!(
                "{} {} {} {:?}",
                it.name, it.partitions, it.replicas, it.settings
            )
        };
        let topics = topics.map_err(|error| error.to_string())?;
        Ok(topics.into_iter().map(describe).collect())
    }

    #[test]
    fn entries_have_counts_a_policy_and_settings() {
        let text = "a, b: 3,c :1: 2:compact,\r\nd::2:retention.ms=5:cleanup.policy=[compact,delete] e:compact,";
        assert_eq!(
            read(text, "").unwrap(),
            [
                "a -1 -1 {}",
                "b 3 -1 {}",
                r#"c 1 2 {"cleanup.policy": "compact"}"#,
                r#"d -1 2 {"cleanup.policy": "compact,delete", "retention.ms": "5"}"#,
                r#"e -1 -1 {"cleanup.policy": "compact"}"#,
            ]
        );
    }

    #[test]
    fn another_separator_frees_the_comma() {
        for (text, separator) in [
            ("a:1:1:compact,delete;b", ";"),
            ("a:1:1:compact,delete\nb", r"$'\n'"),
        ] {
            let first = r#"a 1 1 {"cleanup.policy": "compact,delete"}"#;
            assert_eq!(read(text, separator).unwrap(), [first, "b -1 -1 {}"]);
        }
    }

    #[test]
    fn the_variable_is_read_as_its_images_shell_does_and_its_bad_entries_are_left_out() {
        let retained = r#"a 3 1 {"cleanup.policy": "delete", "retention.ms": "60000"}"#;
        for (value, separator, expected) in [
            ("\"a:1:1\"", "", vec!["a 1 1 {}"]),
            ("'a:1:1;b:2:1'", "\";\"", vec!["a 1 1 {}", "b 2 1 {}"]),
            (
                "a:3:1:delete --config=retention.ms=60000,b:1:1",
                "",
                vec![retained, "b 1 1 {}"],
            ),
            (
                "a:3:1:delete --config retention.ms=60000 --partitions 3",
                "",
                vec![retained],
            ),
            ("a:x\nb:1:1,b:2:1", "", vec!["b 1 1 {}"]),
        ] {
            assert_eq!(
                read(&of_variable(value), separator).unwrap(),
                expected,
                "{value}"
            );
        }
        let with_flag = format!("{}\nc:x", of_variable("a:x\nb"));
        assert!(
            read(&with_flag, "")
                .unwrap_err()
                .contains("entry 3 ('c:x')")
        );
    }

    #[test]
    fn a_bad_entry_is_named_with_its_position() {
        for (entry, reason) in [
            ("b:x", "'x' is no number of partitions"),
            ("b:0", "'0' is no number of partitions"),
            ("b:1:40000", "'40000' is no number of replicas"),
            ("b:1:1:compacted", "'compacted' is neither a cleanup.policy"),
            ("b:retention.ms=soon", "retention.ms"),
            ("b:retenton.ms=1", "retenton.ms"),
            ("b:compact:cleanup.policy=delete", "given twice"),
            (":1:1", "the name is missing"),
            ("a:2", "an earlier entry has the same topic name"),
            ("delete", "needs brackets"),
        ] {
            let error = read(&format!("a:1:1:compact,{entry}"), "").unwrap_err();
            let position = format!("create.topics, entry 2 ('{entry}'): ");
            assert!(
                error.starts_with(&position) && error.contains(reason),
                "{error}"
            );
        }
    }
}
