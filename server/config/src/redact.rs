//! Errors about the value of a named key, with passwords hidden.

use crate::error::ConfigError;
use crate::keys;

impl ConfigError {
    /// A [`ConfigError::MalformedOverride`] with no more of the argument than what looks like a key.
    pub fn malformed_override(text: &str) -> Self {
        let key = keys::without_value(text.trim());
        let is_key = key.contains('.')
            && key
                .chars()
                .all(|it| it.is_ascii_lowercase() || "._-".contains(it));
        let key = if is_key || keys::find_with_any_prefix(key).is_some() {
            key
        } else {
            ""
        };
        let rest = if key == text.trim() { "" } else { "…" };
        ConfigError::MalformedOverride(format!("{key}{rest}"))
    }

    /// An [`ConfigError::InvalidValue`]; the value of a sensitive key is hidden.
    pub(crate) fn invalid(key: &str, value: &str, allowed: impl Into<String>) -> Self {
        ConfigError::InvalidValue {
            key: key.to_owned(),
            value: shown(key, value),
            allowed: allowed.into(),
        }
    }

    /// A [`ConfigError::NotSupported`]; the value of a sensitive key is hidden.
    pub(crate) fn not_supported(key: &str, value: &str, reason: impl Into<String>) -> Self {
        ConfigError::NotSupported {
            key: key.to_owned(),
            value: shown(key, value),
            reason: reason.into(),
        }
    }
}

fn shown(key: &str, value: &str) -> String {
    let value = keys::find_with_any_prefix(key).map_or(value, |key| key.redact(value));
    // A quote or a backslash too many makes the next entry a part of this value.
    let lower = value.to_ascii_lowercase();
    let secrets = ["password", "secret", "jaas", "user_"].into_iter();
    let starts = secrets.filter_map(|word| lower.find(word));
    match starts
        .filter_map(|start| Some(start + lower[start..].find('=')?))
        .min()
    {
        Some(end) => format!("{}=…", &value[..end]),
        None => value.to_owned(),
    }
}
