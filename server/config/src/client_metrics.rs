//! Subscriptions to the metrics of clients (KIP-714; resources of type CLIENT_METRICS).
//!
//! They are checked, stored and described as by an Apache Kafka without a telemetry plug-in, which asks no client for
//! its metrics either.

use std::collections::BTreeMap;

use crate::value::{ConfigType, ConfigValue};

/// The keys of a subscription: name, type, default and documentation.
pub const KEYS: [(&str, ConfigType, &str, &str); 3] = [
    (
        "interval.ms",
        ConfigType::Int,
        "300000",
        "The interval at which a client would push its metrics.",
    ),
    (
        "match",
        ConfigType::List,
        "",
        "The clients that this subscription applies to, as a list of property=pattern.",
    ),
    (
        "metrics",
        ConfigType::List,
        "",
        "Name prefixes of the client metrics that this subscription asks for.",
    ),
];

/// What `match` can select clients by.
const PROPERTIES: [&str; 6] = [
    "client_id",
    "client_instance_id",
    "client_software_name",
    "client_software_version",
    "client_source_address",
    "client_source_port",
];

/// Why a subscription is refused, by Kafka's error code.
#[derive(Debug, PartialEq, Eq)]
pub enum Refusal {
    /// INVALID_REQUEST
    Request(String),
    /// INVALID_CONFIG
    Config(String),
}

/// Judges all settings that a subscription would have.
///
/// # Errors
/// For the first one that is wrong.
pub fn validate(settings: &BTreeMap<String, String>) -> Result<(), Refusal> {
    for (name, text) in settings {
        let Some((_, config_type, ..)) = KEYS.iter().find(|(known, ..)| known == name) else {
            return Err(Refusal::Request(format!(
                "Unknown client metrics configuration: {name}"
            )));
        };
        match ConfigValue::parse(*config_type, text) {
            None => {
                let expected = config_type.name();
                return Err(Refusal::Config(format!(
                    "Invalid value {text} for configuration {name}: a value of type {expected} is expected"
                )));
            }
            Some(ConfigValue::Integer(ms)) if !(100..=3_600_000).contains(&ms) => {
                return Err(Refusal::Request(format!(
                    "Invalid value {ms} for {name}, interval must be between 100 and 3600000 (1 hour)"
                )));
            }
            Some(ConfigValue::List(selectors)) if name == "match" => {
                if let Some(wrong) = selectors.iter().find(|selector| !is_selector(selector)) {
                    return Err(Refusal::Config(format!(
                        "Illegal client matching pattern: {wrong}"
                    )));
                }
            }
            Some(_) => {}
        }
    }
    Ok(())
}

/// The pattern is never matched, so it is not compiled.
fn is_selector(text: &str) -> bool {
    text.split_once('=').is_some_and(|(property, pattern)| {
        PROPERTIES.contains(&property.trim()) && !pattern.is_empty() && !pattern.contains('=')
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subscription_is_judged_with_kafkas_codes() {
        let judge = |key: &str, value: &str| validate(&[(key.to_owned(), value.to_owned())].into());
        for (key, value) in [
            ("interval.ms", "100"),
            ("metrics", "a.,b."),
            ("match", "client_id=x.*"),
        ] {
            assert_eq!(judge(key, value), Ok(()), "{key}");
        }
        for (key, value) in [("interval.ms", "99"), ("other", "1")] {
            assert!(
                matches!(judge(key, value), Err(Refusal::Request(_))),
                "{key}"
            );
        }
        for (key, value) in [
            ("interval.ms", "soon"),
            ("match", "host=x"),
            ("match", "client_id"),
        ] {
            assert!(
                matches!(judge(key, value), Err(Refusal::Config(_))),
                "{value}"
            );
        }
    }
}
