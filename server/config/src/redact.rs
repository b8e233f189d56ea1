//! Errors about the value of a named key, with passwords hidden.

use crate::error::ConfigError;
use crate::keys;

impl ConfigError {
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
    keys::find_with_any_prefix(key)
        .map_or(value, |key| key.redact(value))
        .to_owned()
}
