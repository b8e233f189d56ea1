//! `KEY=VALUE` properties from a file and from options. Later values override earlier ones.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use anyhow::{Error, Result};
use highwater_cluster_client::admin::{ClientProperties, KafkaError, read_properties};
use highwater_config::Property;

/// The properties of a line reader or a formatter. Unlike client properties, values are not trimmed, because whitespace
/// may be a separator.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Properties(Vec<(String, String)>);

impl Properties {
    /// The properties of a file, overridden by those of options (`KEY=VALUE`).
    ///
    /// # Errors
    /// When the file cannot be read or parsed, or an option is not `KEY=VALUE`.
    pub fn load<'a>(
        file: Option<&Path>,
        options: impl IntoIterator<Item = &'a String>,
    ) -> Result<Self> {
        let entries = file.map(read_properties).transpose().map_err(Error::msg)?;
        let mut properties = Properties(entries.unwrap_or_default());
        for option in options {
            let (key, value) = key_value(option)?;
            properties.set(key, value);
        }
        Ok(properties)
    }

    /// Sets a property, overriding any earlier value.
    pub fn set(&mut self, key: &str, value: &str) {
        self.0.push((key.to_owned(), value.to_owned()));
    }

    /// Rejects properties that are not in `known`. `owner` names the reader or formatter in the message.
    ///
    /// # Errors
    /// A message that names the first unknown property.
    pub fn check_known(&self, owner: &str, known: &[&str]) -> Result<(), String> {
        let mut keys = self.0.iter().map(|(key, _)| key.as_str());
        match keys.find(|key| !known.contains(key)) {
            Some(key) => Err(format!("The {owner} property {key} is not known.")),
            None => Ok(()),
        }
    }

    /// The value of a property, if it is set.
    pub fn get(&self, key: &str) -> Option<&str> {
        let mut latest_first = self.0.iter().rev();
        latest_first.find_map(|(name, value)| (name == key).then_some(value.as_str()))
    }

    /// The value of a property, or its default.
    pub fn text(&self, key: &str, default: &str) -> String {
        self.get(key).unwrap_or(default).to_owned()
    }

    /// Whether a property is `true`; every other value is false, as for Java.
    pub fn flag(&self, key: &str, default: bool) -> bool {
        self.get(key)
            .map_or(default, |value| value.trim().eq_ignore_ascii_case("true"))
    }
}

/// The client properties of a file, named by an option or by its deprecated form, overridden by those of options.
///
/// # Errors
/// When the file cannot be loaded or an option is not a property.
pub fn client_properties<'a>(
    files: [&Option<PathBuf>; 2],
    options: impl IntoIterator<Item = &'a String>,
) -> Result<ClientProperties, KafkaError> {
    let file = files.into_iter().find_map(Option::as_deref);
    let options = options.into_iter().map(|option| key_value(option));
    ClientProperties::of(
        entries_of_file(file)?,
        &options.collect::<Result<Vec<_>, _>>()?,
    )
}

/// The client properties of a tool that has no options for single properties.
pub fn properties_of_file(file: Option<&Path>) -> Result<ClientProperties, KafkaError> {
    ClientProperties::of(entries_of_file(file)?, &[])
}

type Entries = Result<Vec<Property>, KafkaError>;

/// The entries of a file of client properties. It is read only once, because it may be a pipe, and both the choice of
/// the servers and the client need it.
pub fn entries_of_file(file: Option<&Path>) -> Entries {
    static READ: Mutex<BTreeMap<PathBuf, Entries>> = Mutex::new(BTreeMap::new());
    let Some(file) = file else {
        return Ok(Vec::new());
    };
    let mut read = READ.lock().unwrap_or_else(PoisonError::into_inner);
    let entries = read.entry(file.to_owned());
    entries
        .or_insert_with(|| ClientProperties::read(file))
        .clone()
}

/// Splits `key=value`. The value may be empty.
///
/// # Errors
/// When there is no key or no `=`.
pub fn key_value(property: &str) -> Result<(&str, &str), KafkaError> {
    match property.split_once('=') {
        Some((key, value)) if !key.is_empty() => Ok((key, value)),
        _ => {
            let may_be_secret = property.starts_with("ssl.") || property.starts_with("sasl.");
            let shown = if may_be_secret { "[hidden]" } else { property };
            Err(KafkaError::of_client(
                "IllegalArgumentException",
                format!("Invalid command line properties: {shown}"),
            ))
        }
    }
}

impl From<&[(&str, &str)]> for Properties {
    fn from(entries: &[(&str, &str)]) -> Self {
        let mut properties = Properties::default();
        for (key, value) in entries {
            properties.set(key, value);
        }
        properties
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_property_has_a_key() {
        assert_eq!(key_value("a=b=c"), Ok(("a", "b=c")));
        assert_eq!(key_value("a="), Ok(("a", "")));
        assert!(key_value("a").is_err() && key_value("=b").is_err());
    }

    #[test]
    fn the_last_value_holds_and_keeps_its_blanks() {
        let entries: &[_] = &[("a", "1"), ("b", " true"), ("a", "\t")];
        let properties = Properties::from(entries);
        assert_eq!(properties.get("a"), Some("\t"));
        assert_eq!(properties.text("c", ", "), ", ");
        assert!(properties.flag("b", false) && !properties.flag("a", true));
        assert!(properties.flag("c", true));
        assert_eq!(properties.check_known("reader", &["a", "b"]), Ok(()));
        assert_eq!(
            properties.check_known("reader", &["a"]),
            Err("The reader property b is not known.".to_owned())
        );
    }

    #[test]
    fn a_file_that_is_none_is_named() {
        let error = Properties::load(Some(Path::new("/no/such.properties")), []);
        let error = error.expect_err("missing").to_string();
        assert!(error.starts_with("/no/such.properties: "), "{error}");
        assert_eq!(Properties::load(None, []).ok(), Some(Properties::default()));
    }
}
