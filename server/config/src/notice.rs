//! What an operator is told at the start about entries that have no effect, or were probably meant differently.

use crate::authorizer::authorizer_warnings;
use crate::consumer_groups::assignor_warnings;
use crate::key::Support;
use crate::keys;
use crate::providers::is_provider_key;
use crate::security::JAAS_CONFIG;
use crate::static_config::StaticConfig;
use crate::stray_keys::listener_warnings;
use crate::streams;

/// Something about an entry that the operator should know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConfigNotice {
    /// No such key exists; the name of one that is close may be there.
    Unknown {
        /// The key as given.
        key: String,
        /// A key of nearly the same name.
        similar: Option<&'static str>,
    },
    /// What the key governs does not exist yet.
    NotSupportedYet {
        /// The key as given.
        key: String,
    },
    /// The key tunes a part of Apache Kafka that this broker does not have.
    NoCounterpart {
        /// The key as given.
        key: String,
        /// Why it does nothing here.
        reason: &'static str,
    },
    /// The value is taken as it is written, but was probably meant differently; the whole message.
    Suspicious(String),
}

impl StaticConfig {
    /// What should be said about these entries at start: about keys, sorted, then about values.
    pub fn notices(&self) -> Vec<ConfigNotice> {
        let loose = self.given.loose_lines().keys;
        self.entries()
            .iter()
            .filter(|(name, _)| !loose.contains(name.as_str()))
            .filter_map(|(name, text)| notice(name, text))
            .chain(
                listener_warnings(self.entries())
                    .into_iter()
                    .map(ConfigNotice::Suspicious),
            )
            .chain(self.initial_topics.warnings().map(ConfigNotice::Suspicious))
            .chain(self.given.warnings().map(ConfigNotice::Suspicious))
            .chain(authorizer_warnings(self.entries()).map(ConfigNotice::Suspicious))
            .chain(assignor_warnings(self.entries()).map(ConfigNotice::Suspicious))
            .chain(streams::assignor_warnings(self.entries()).map(ConfigNotice::Suspicious))
            .collect()
    }
}

fn notice(name: &str, text: &str) -> Option<ConfigNotice> {
    let (key, of_listener) = match (keys::find(name), keys::find_for_listener(name)) {
        (Some(key), _) => (key, false),
        (None, Some((_, key))) => (key, true),
        (None, None) if is_provider_key(name) => return None,
        (None, None) => {
            return Some(ConfigNotice::Unknown {
                key: match keys::without_value(name) {
                    key if key == name => name.to_owned(),
                    key => format!("{key}…"),
                },
                similar: similar(name),
            });
        }
    };
    if key.name == JAAS_CONFIG && name.matches('.').count() < 6 {
        return Some(ConfigNotice::Suspicious(format!(
            "{name} has no effect: a broker reads listener.name.<listener>.<mechanism>.{JAAS_CONFIG}"
        )));
    }
    let is_default = key.parse(text).is_ok_and(|value| key.is_default(&value));
    match key.support {
        _ if is_default && !of_listener => None,
        Support::NoCounterpart(reason) => Some(ConfigNotice::NoCounterpart {
            key: name.to_owned(),
            reason,
        }),
        Support::Active if !of_listener || keys::is_of_listener(key.name) => None,
        _ => Some(ConfigNotice::NotSupportedYet {
            key: name.to_owned(),
        }),
    }
}

/// The key whose name is at most two changes away, if there is one.
fn similar(name: &str) -> Option<&'static str> {
    keys::all()
        .filter(|key| !key.internal && key.name.len().abs_diff(name.len()) <= 2)
        .map(|key| (strsim::levenshtein(key.name, name), key.name))
        .min()
        .filter(|(distance, _)| *distance <= 2)
        .map(|(_, name)| name)
}

impl std::fmt::Display for ConfigNotice {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            ConfigNotice::Unknown {
                key,
                similar: Some(similar),
            } => {
                write!(
                    f,
                    "unknown configuration key {key}, did you mean {similar}?"
                )
            }
            ConfigNotice::Unknown { key, similar: None } => {
                write!(f, "unknown configuration key {key}")
            }
            ConfigNotice::Suspicious(text) => f.write_str(text),
            ConfigNotice::NotSupportedYet { key } => {
                write!(f, "{key} is not supported yet and has no effect")
            }
            ConfigNotice::NoCounterpart { key, reason } => {
                write!(f, "{key} has no effect here: {reason}")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn notices(entries: &[(&str, &str)]) -> Vec<String> {
        let config =
            StaticConfig::from_entries(entries.iter().copied()).expect("acceptable entries");
        config.notices().iter().map(ToString::to_string).collect()
    }

    #[test]
    fn unknown_and_unsupported_keys_are_named_and_defaults_are_not() {
        assert_eq!(
            notices(&[("num.partition", "3")]),
            ["unknown configuration key num.partition, did you mean num.partitions?"]
        );
        assert_eq!(
            notices(&[("zookeeper.connect", "x:2181")]),
            ["unknown configuration key zookeeper.connect"]
        );
        assert_eq!(
            notices(&[("telemetry.max.bytes", "9")]),
            ["telemetry.max.bytes is not supported yet and has no effect"]
        );
        assert_eq!(
            notices(&[
                ("num.io.threads", "8"),
                ("authorizer.class.name", ""),
                ("quota.window.num", "11")
            ]),
            [] as [&str; 0]
        );
        assert_eq!(
            notices(&[("num.io.threads", "16")]),
            [
                "num.io.threads has no effect here: Highwater runs one worker thread per core, which handles both network \
             I/O and requests"
            ]
        );
        assert_eq!(
            notices(&[
                ("listeners", "A://:1"),
                ("listener.name.a.max.connections", "5"),
                ("listener.name.a.plain.sasl.jaas.config", "x"),
                ("listener.name.a.sasl.jaas.config", "x"),
                ("listener.name.a.socket.request.max.bytes", "5"),
            ]),
            [
                "listener.name.a.sasl.jaas.config has no effect: a broker reads \
                 listener.name.<listener>.<mechanism>.sasl.jaas.config",
                "listener.name.a.socket.request.max.bytes is not supported yet and has no effect"
            ]
        );
    }
}
