//! The table of all keys, in groups.

mod declared;
mod table;

use std::collections::HashMap;
use std::sync::LazyLock;

pub use declared::GROUPS;
pub(crate) use declared::{RACK_AWARE_REPLICA_SELECTOR, REQUIREMENTS, with_rows};

use crate::key::ConfigKey;

/// Keys that belong together.
#[derive(Debug, Clone, Copy)]
pub struct KeyGroup {
    /// Title in the documentation.
    pub title: &'static str,
    /// The keys, the most used first and the unsupported last.
    pub keys: &'static [ConfigKey],
}

pub fn all() -> impl Iterator<Item = &'static ConfigKey> {
    GROUPS.iter().flat_map(|group| group.keys)
}

pub fn find(name: &str) -> Option<&'static ConfigKey> {
    static BY_NAME: LazyLock<HashMap<&'static str, &'static ConfigKey>> =
        LazyLock::new(|| all().map(|key| (key.name, key)).collect());
    BY_NAME.get(name).copied()
}

/// Splits `listener.name.<listener>.<key>`, which may have a SASL mechanism before the key, into the listener's name and
/// the key of the table; `None` for any other name.
pub fn find_for_listener(name: &str) -> Option<(&str, &'static ConfigKey)> {
    let (listener, rest) = name.strip_prefix("listener.name.")?.split_once('.')?;
    let of_mechanism = || find(rest.split_once('.')?.1).filter(|key| is_of_mechanism(key.name));
    find(rest).or_else(of_mechanism).map(|key| (listener, key))
}

/// The listener whose TLS or SASL a key with its prefix is about, as the key spells it.
pub fn secured_listener(name: &str) -> Option<&str> {
    let (listener, key) = find_for_listener(name)?;
    is_of_security(key.name).then_some(listener)
}

/// A name up to where a value begins, if a blank or a colon stands in place of the equals sign.
pub(crate) fn without_value(name: &str) -> &str {
    name.split([' ', '\t', ':', '=']).next().unwrap_or_default()
}

/// Whether a key can be set for one SASL mechanism of a listener.
pub(crate) fn is_of_mechanism(name: &str) -> bool {
    name.starts_with("sasl.") || name == "connections.max.reauth.ms"
}

/// Whether a key is about TLS or SASL.
pub(crate) fn is_of_security(name: &str) -> bool {
    name.starts_with("ssl.") || is_of_mechanism(name)
}

/// Whether a key acts with a listener's prefix.
pub(crate) fn is_of_listener(name: &str) -> bool {
    let is_limit = ["max.connections", "max.connection.creation.rate"].contains(&name);
    is_limit || (is_of_security(name) && name != "ssl.reload.interval.ms")
}

/// Whether the value of a broker's key must not be shown. An unknown key may be that of a plug-in.
pub fn may_be_secret(name: &str) -> bool {
    find_with_any_prefix(name).is_none_or(ConfigKey::is_sensitive)
}

/// The key of this name, which may have a listener's prefix.
pub(crate) fn find_with_any_prefix(name: &str) -> Option<&'static ConfigKey> {
    find(name).or_else(|| Some(find_for_listener(name)?.1))
}

#[cfg(test)]
mod tests {
    use super::super::{ConfigValue, Support};
    use super::*;

    #[test]
    fn every_name_is_there_once_and_has_documentation() {
        let mut names = std::collections::BTreeSet::new();
        for key in all() {
            assert!(names.insert(key.name), "{} is there twice", key.name);
            assert!(key.doc.ends_with('.'), "{} has no documentation", key.name);
        }
        assert!(names.len() > 370, "only {} keys", names.len());
    }

    #[test]
    fn every_default_is_a_value_that_is_allowed() {
        for key in all() {
            for default in [key.default, key.kafka_default]
                .into_iter()
                .flatten()
                .filter(|text| !text.is_empty())
            {
                assert!(
                    key.parse(default).is_ok(),
                    "{}: {:?}",
                    key.name,
                    key.parse(default)
                );
                assert!(
                    key.is_default(&key.parse(default).expect("checked above")),
                    "{}",
                    key.name
                );
            }
            assert_eq!(
                key.default.is_none(),
                key.default_value() == ConfigValue::Null,
                "{}",
                key.name
            );
        }
    }

    #[test]
    fn values_out_of_range_are_refused_with_the_range() {
        let error = |name: &str, text: &str| {
            find(name)
                .expect("the key exists")
                .parse(text)
                .expect_err("the value is refused")
                .to_string()
        };
        assert_eq!(
            error("num.partitions", "0"),
            "invalid value '0' for num.partitions: a whole number from 1 to 2147483647 is expected"
        );
        assert_eq!(
            error("compression.gzip.level", "0"),
            "invalid value '0' for compression.gzip.level: a whole number from 1 to 9, or -1, is expected"
        );
        assert_eq!(
            error("auto.create.topics.enable", "1"),
            "invalid value '1' for auto.create.topics.enable: true or false is expected"
        );
        assert_eq!(
            error("log.cleanup.policy", "compact,shrink"),
            "invalid value 'compact,shrink' for log.cleanup.policy: a list of values from compact, delete is expected"
        );
        assert_eq!(
            error("log.cleaner.min.cleanable.ratio", "1.1"),
            "invalid value '1.1' for log.cleaner.min.cleanable.ratio: a number from 0 to 1 is expected"
        );
    }

    #[test]
    fn keys_of_one_listener_are_found_under_their_prefix() {
        let (listener, key) =
            find_for_listener("listener.name.plaintext.max.connections").expect("a known key");
        assert_eq!((listener, key.name), ("plaintext", "max.connections"));
        assert!(find_for_listener("listener.name.plaintext.no.such.key").is_none());
        assert!(find_for_listener("max.connections").is_none());
    }

    #[test]
    fn what_has_no_counterpart_says_why() {
        for key in all() {
            if let Support::NoCounterpart(reason) = key.support {
                assert!(!reason.is_empty(), "{}", key.name);
            }
        }
    }
}
