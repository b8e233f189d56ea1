//! A text that must not be shown.

use std::fmt;

use crate::layers::FromValue;
use crate::value::ConfigValue;

/// A password, a key, or a text that holds one. `Debug` does not show it.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// The text itself.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl From<String> for Secret {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

impl FromValue for Secret {
    fn from_value(value: ConfigValue) -> Option<Self> {
        String::from_value(value).map(Self)
    }
}
