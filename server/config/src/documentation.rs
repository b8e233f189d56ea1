//! The documentation of all keys, as `highwater config-docs` prints it.

use std::fmt::Write as _;

use crate::key::{Allowed, ConfigKey, Support};
use crate::keys;
use crate::value::ConfigType;

/// The documentation in Markdown: one table for each group, and lists of what does not act.
pub fn markdown() -> String {
    let mut text = String::from(
        "# Configuration keys\n\n\
         The keys, types and defaults are the same as in Apache Kafka 4.4. Where a default differs, Kafka's is shown too.\n\
         The order of precedence is `--override key=value`, environment variables, the properties file, and the default.\n\
         `KAFKA_NODE_ID` sets `node.id`: the prefix is removed, `_` becomes `.`, `__` becomes `_`, and `___` becomes `-`.\n\
         Keys marked cluster-wide or per-broker can also be changed at runtime with `kafka-configs`. Such a dynamic config\n\
         takes precedence over all other sources.\n",
    );
    for group in keys::GROUPS {
        let acting: Vec<&ConfigKey> = group
            .keys
            .iter()
            .filter(|key| key.support == Support::Active && !key.internal)
            .collect();
        if acting.is_empty() {
            continue;
        }
        let _ = write!(
            text,
            "\n## {}\n\n| key | type | default | allowed | changes | meaning |\n|---|---|---|---|---|---|\n",
            group.title
        );
        for key in acting {
            let _ = writeln!(
                text,
                "| `{}` | {} | {} | {} | {} | {} |",
                key.name,
                key.config_type.name(),
                default(key),
                allowed(key),
                key.update_mode.name(),
                cell(key.doc)
            );
        }
    }
    text.push_str(
        "\n## Without effect here\n\nThese keys tune parts of Apache Kafka that this broker does not have. Any \
         value is accepted.\n\n| key | why |\n|---|---|\n",
    );
    for key in keys::all() {
        if let Support::NoCounterpart(reason) = key.support {
            let _ = writeln!(text, "| `{}` | {} |", key.name, cell(reason));
        }
    }
    list(
        &mut text,
        "Not supported yet",
        "These keys configure features that Highwater does not have yet. A non-default value has no effect, and \
         causes a warning at startup.",
        Support::NotYet,
    );
    list(
        &mut text,
        "Refused",
        "These keys configure features that Highwater does not have yet, and ignoring them would be unsafe. A \
         non-default value makes startup fail.",
        Support::Refused,
    );
    text
}

fn list(text: &mut String, title: &str, introduction: &str, support: Support) {
    let _ = write!(
        text,
        "\n## {title}\n\n{introduction}\n\n| key | default | meaning |\n|---|---|---|\n"
    );
    for key in keys::all().filter(|key| key.support == support && !key.internal) {
        let _ = writeln!(
            text,
            "| `{}` | {} | {} |",
            key.name,
            default(key),
            cell(key.doc)
        );
    }
}

fn default(key: &ConfigKey) -> String {
    let shown = |default: Option<&str>| match default {
        None => "none".to_owned(),
        Some("") => "empty".to_owned(),
        Some(text) => format!("`{text}`"),
    };
    if key.default == key.kafka_default {
        shown(key.default)
    } else {
        format!(
            "{} (Kafka: {})",
            shown(key.default),
            shown(key.kafka_default)
        )
    }
}

fn allowed(key: &ConfigKey) -> String {
    match key.allowed {
        Allowed::Any if key.config_type == ConfigType::Boolean => "true, false".to_owned(),
        Allowed::Any => "any".to_owned(),
        Allowed::AtLeast(minimum) => format!("{minimum} or more"),
        Allowed::Between(minimum, maximum) => format!("{minimum} to {maximum}"),
        Allowed::BetweenOrMinusOne(minimum, maximum) => format!("{minimum} to {maximum}, -1"),
        Allowed::BetweenReal(minimum, maximum) => format!("{minimum} to {maximum}"),
        Allowed::OneOf(texts) | Allowed::OneOfIgnoringCase(texts) => texts.join(", "),
        Allowed::ListOf(texts) => format!("a list of values from {}", texts.join(", ")),
        Allowed::NotEmpty => "not empty".to_owned(),
    }
}

/// A text in a table: no bar may end the cell.
fn cell(text: &str) -> String {
    text.replace('|', "\\|")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_that_is_not_internal_is_documented_once() {
        let text = markdown();
        for key in keys::all() {
            let rows = text.matches(&format!("| `{}` |", key.name)).count();
            let expected =
                usize::from(!key.internal || matches!(key.support, Support::NoCounterpart(_)));
            assert_eq!(rows, expected, "{}", key.name);
        }
        assert!(text.contains(
            "| `listeners` | list | `PLAINTEXT://127.0.0.1:9092` (Kafka: `PLAINTEXT://:9092`) |"
        ));
    }

    /// The keys among `keys` that a section of the manual does not name in backticks. A `*` there stands for any text.
    fn missing_in(
        page: &str,
        heading: &str,
        keys: impl Iterator<Item = &'static ConfigKey>,
    ) -> Vec<&'static str> {
        let (_, rest) = page.split_once(heading).expect("the page has the heading");
        let (section, _) = rest.split_once("\n## ").unwrap_or((rest, ""));
        let is_named = |name: &str| {
            let mut quoted = section.split('`').skip(1).step_by(2);
            quoted.any(|text| match text.split_once('*') {
                Some((start, end)) => name.starts_with(start) && name.ends_with(end),
                None => text.split('=').next() == Some(name),
            })
        };
        let names = Vec::from_iter(keys.map(|key| key.name));
        assert!(!names.is_empty());
        names.into_iter().filter(|name| !is_named(name)).collect()
    }

    #[test]
    fn the_manual_lists_the_keys_that_kafka_lacks() {
        let page = include_str!("../../../docs/configuration.md");
        let marks = ["Highwater's own key.", "Not in Apache Kafka."];
        let own = keys::all().filter(|key| marks.iter().any(|mark| key.doc.ends_with(mark)));
        let missing = missing_in(page, "## Highwater's own settings", own);
        assert!(missing.is_empty(), "{missing:?}");
    }

    #[test]
    fn the_manual_lists_the_defaults_that_differ() {
        let page = include_str!("../../../docs/differences.md");
        let differing = keys::all().filter(|key| key.default != key.kafka_default);
        let missing = missing_in(page, "## Defaults", differing);
        assert!(missing.is_empty(), "{missing:?}");
    }
}
