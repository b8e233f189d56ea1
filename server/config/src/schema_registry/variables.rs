//! The variables of Confluent's image of the schema registry.
//!
//! None of them opens a port: a broker may share its environment with such a registry, which then owns the port and
//! the topic.

use super::{LEVEL, PASSWORD, REGISTRY_LISTENERS};
use crate::error::Findings;
use crate::layers::Entries;

const PREFIX: &str = "SCHEMA_REGISTRY_";
/// The current name comes before the deprecated one.
const LEVEL_VARIABLES: [&str; 2] = [
    "SCHEMA_REGISTRY_SCHEMA_COMPATIBILITY_LEVEL",
    "SCHEMA_REGISTRY_AVRO_COMPATIBILITY_LEVEL",
];

/// Takes the default compatibility level from its variable, and warns of each variable that has no effect.
pub(crate) fn apply(entries: &mut Entries, environment: &Entries, findings: &mut Findings) {
    let is_set = |text: &&String| !text.trim().is_empty();
    let is_on = entries.get(REGISTRY_LISTENERS).filter(is_set).is_some();
    let mut levels = LEVEL_VARIABLES.iter().filter_map(|it| environment.get(*it));
    if is_on && let Some(level) = levels.find(is_set) {
        entries.entry(LEVEL.to_owned()).or_insert(level.clone());
    }
    for (name, value) in environment.iter().filter(|(_, value)| is_set(value)) {
        let Some(setting) = name.strip_prefix(PREFIX) else {
            continue;
        };
        let is_level = LEVEL_VARIABLES.contains(&name.as_str());
        let is_in_effect = |level: &String| level.eq_ignore_ascii_case(value);
        let advice = match setting {
            _ if is_for_clients(setting, value) => continue,
            _ if !is_on => format!("the schema registry is off without {REGISTRY_LISTENERS}"),
            _ if is_level && entries.get(LEVEL).is_some_and(is_in_effect) => continue,
            _ if is_level => format!("{LEVEL} takes precedence"),
            _ => counterpart(setting),
        };
        let warning = format!("{name} has no effect: {advice}");
        findings.warnings.push(warning);
    }
}

/// Whether it tells clients where a registry is, as Kubernetes does for a service named `schema-registry`.
fn is_for_clients(setting: &str, value: &str) -> bool {
    setting == "URL"
        || setting.starts_with("SERVICE_")
        || setting.starts_with("PORT_")
        || value.starts_with("tcp://")
}

fn counterpart(setting: &str) -> String {
    match setting.split('_').next() {
        Some("LISTENERS" | "PORT") => format!("the registry listens on {REGISTRY_LISTENERS}"),
        Some("AUTHENTICATION" | "USERNAME" | "PASSWORD") => format!("for a login, set {PASSWORD}"),
        Some("SSL") => format!("for TLS, use https:// in {REGISTRY_LISTENERS}"),
        Some("KAFKASTORE") => "the schemas are in the topic _schemas of this cluster".to_owned(),
        _ => "the built-in schema registry has no such setting".to_owned(),
    }
}
