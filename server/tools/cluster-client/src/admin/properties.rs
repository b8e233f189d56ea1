//! The settings of a client, under Kafka's names.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use highwater_config::{
    Property, drop_overridden, is_provider_key, read_properties_file, resolve_references,
};
use highwater_host::java::{SystemProperties, process_variable};
use highwater_wire::client::{Backoff, ClientConfig};
use kafka_protocol::protocol::StrBytes;

use super::error::KafkaError;
use super::librdkafka;
use super::other_clients::{ClientKind, Unused, java_value};
use crate::warnings::warn;

/// The numeric properties that are 64-bit in Kafka. All others are 32-bit.
const LONGS: &[&str] = &[
    "buffer.memory",
    "linger.ms",
    "max.block.ms",
    "reconnect.backoff.max.ms",
    "reconnect.backoff.ms",
    "retry.backoff.max.ms",
    "retry.backoff.ms",
    "socket.connection.setup.timeout.ms",
];
/// Properties that may not be 0 in Kafka.
const AT_LEAST_ONE: &[&str] = &[
    "max.in.flight.requests.per.connection",
    "max.poll.interval.ms",
    "max.poll.records",
];

/// Properties that all clients in this crate support.
const KNOWN: &[&str] = &[
    // The login for the registry, which the file that a broker generates has for `schemas`.
    "basic.auth.credentials.source",
    "basic.auth.user.info",
    "bootstrap.servers",
    "client.id",
    "default.api.timeout.ms",
    // librdkafka's other name for `bootstrap.servers`.
    "metadata.broker.list",
    "reconnect.backoff.max.ms",
    "reconnect.backoff.ms",
    "request.timeout.ms",
    "retry.backoff.max.ms",
    "retry.backoff.ms",
    "security.protocol",
    "socket.connection.setup.timeout.ms",
];

/// Properties of a client; later ones override earlier ones.
#[derive(Debug, Clone, Default)]
pub struct ClientProperties {
    entries: Vec<Property>,
    /// The entries as they were written, including those of the file that an option overrides.
    given: Vec<Property>,
}

impl ClientProperties {
    /// Reads a properties file. If `file` is `None`, every property has its default. `overrides` take precedence.
    ///
    /// # Errors
    /// The errors of [`read`](Self::read) and [`of`](Self::of).
    pub fn load(file: Option<&Path>, overrides: &[(&str, &str)]) -> Result<Self, KafkaError> {
        Self::of(
            file.map(Self::read).transpose()?.unwrap_or_default(),
            overrides,
        )
    }

    /// The entries of a client's properties file, as they are written.
    ///
    /// # Errors
    /// When the file cannot be read or parsed.
    pub fn read(file: &Path) -> Result<Vec<Property>, KafkaError> {
        read_properties_file(file, librdkafka::LITERAL)
            .map_err(|error| KafkaError::config(error.to_string()))
    }

    /// The entries of a file, with `overrides` taking precedence. Config provider references are resolved in both.
    ///
    /// # Errors
    /// When a config provider fails, or the properties ask for a protocol that this client does not support.
    pub fn of(mut given: Vec<Property>, overrides: &[(&str, &str)]) -> Result<Self, KafkaError> {
        drop_overridden(&mut given);
        given.extend(
            overrides
                .iter()
                .map(|(key, value)| Property::new(*key, *value)),
        );
        let mut entries = given.clone();
        drop_overridden(&mut entries);
        for entry in &mut entries {
            if let Some(value) = java_value(&entry.key, entry.written.trim()) {
                entry.written = value;
            }
        }
        let resolved = resolve_references(&mut entries, &|name| std::env::var(name).ok());
        for warning in entries.iter().filter_map(Property::warning) {
            warn(&warning);
        }
        resolved.map_err(|error| KafkaError::config(error.to_string()))?;
        let properties = ClientProperties { entries, given };
        properties.security_protocol()?;
        Ok(properties)
    }

    /// Sets a property, overriding any earlier value.
    pub fn set(&mut self, key: &str, value: &str) {
        self.entries.push(Property::new(key, value));
    }

    /// Sets a property unless it already has a value.
    pub fn set_default(&mut self, key: &str, value: &str) {
        self.entries.insert(0, Property::new(key, value));
    }

    /// What the file says about a property, as it is [shown](Self::shown), even if an option overrides it.
    pub fn in_file(&self, key: &str) -> Option<&str> {
        let found = (self.given.iter()).rfind(|it| it.key == key && it.place.is_some());
        found.map(|it| it.written.trim())
    }

    /// Forgets what the file says about a property. An option's value stays.
    pub fn remove_from_file(&mut self, key: &str) {
        for properties in [&mut self.entries, &mut self.given] {
            properties.retain(|it| it.key != key || it.place.is_none());
        }
    }

    /// The value of a property, if it is set.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.find(key).map(|property| property.value().trim())
    }

    fn find(&self, key: &str) -> Option<&Property> {
        self.entries.iter().rfind(|property| property.key == key)
    }

    pub(super) fn without(&self, is_dropped: impl Fn(&str) -> bool) -> Self {
        let mut rest = self.clone();
        rest.entries.retain(|it| !is_dropped(&it.key));
        rest
    }

    /// Whether a property is set, and not by the file.
    pub(super) fn is_of_option(&self, key: &str) -> bool {
        self.find(key).is_some_and(|it| it.place.is_none())
    }

    /// All values that the file and the overrides give for `key`, as they were written.
    pub fn given(&self, key: &str) -> impl Iterator<Item = &str> {
        let given = self
            .given
            .iter()
            .filter(move |property| property.key == key);
        given.map(|property| property.written.trim())
    }

    /// The value of `key` to show in a message. A config provider reference stays unresolved, since it may resolve to a
    /// secret.
    pub fn shown(&self, key: &str) -> &str {
        self.find(key)
            .map_or("", |property| property.written.trim())
    }

    /// Kafka's error for an invalid value of `key`, with the location in the file. If the line has a recognisable
    /// mistake, that is reported instead of `reason`.
    pub(crate) fn invalid(&self, key: &str, reason: &str) -> KafkaError {
        let (property, value) = (self.find(key), self.shown(key));
        let mistake = property.and_then(Property::mistake);
        let reason = mistake.as_deref().unwrap_or(reason);
        self.placed(
            key,
            format!("Invalid value {value} for configuration {key}: {reason}"),
        )
    }

    /// An error for `key` with its location in the file, but without its value, which may be a secret.
    pub(super) fn unusable(&self, key: &str, reason: &str) -> KafkaError {
        self.placed(key, format!("{key}: {reason}"))
    }

    fn placed(&self, key: &str, text: String) -> KafkaError {
        match self.find(key).and_then(|property| property.place.as_ref()) {
            Some(place) => KafkaError::config(format!("{text} ({place})")),
            None => KafkaError::config(text),
        }
    }

    /// Parses a property as `true` or `false`, ignoring case.
    pub(crate) fn boolean(&self, key: &str) -> Result<Option<bool>, KafkaError> {
        let parsed = self.get(key).map(|text| text.to_ascii_lowercase().parse());
        parsed
            .transpose()
            .map_err(|_| self.invalid(key, "Expected value to be either true or false"))
    }

    /// The names of all properties that are set.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.entries.iter().map(|property| property.key.as_str())
    }

    /// Warns of the properties that are neither `known` to this kind of client nor to all, since a file is usually
    /// written for an application.
    ///
    /// # Errors
    /// For the first property that cannot be ignored without changing the records, or whom the client trusts.
    pub(crate) fn check_known(&self, client: ClientKind, known: &[&str]) -> Result<(), KafkaError> {
        let known = [known, KNOWN].concat();
        let mut unknown: Vec<&str> = self
            .keys()
            .filter(|key| !known.contains(key) && !is_provider_key(key))
            .collect();
        unknown.sort();
        unknown.dedup();
        for key in unknown {
            let advice = match Unused::of(client, key, self.get(key).unwrap_or_default()) {
                Unused::Harmless => String::new(),
                Unused::Misleading(advice) => format!(": {advice}"),
                Unused::Refused(harm) => {
                    let text = format!(
                        "the {client} property {key} is not supported, and ignoring it could change {harm}; \
                         to do without it, set it to an empty value"
                    );
                    return Err(self.placed(key, text));
                }
            };
            let place = self.find(key).and_then(|property| property.place.as_ref());
            // This may be a line of a private key, if the line before it lacks its backslash, so it is not printed.
            let is_text = key.len() > 16 && !key.contains(['.', '_', '-']);
            match (self.has_use_for(key), place) {
                (Some(true), _) => {}
                (Some(false), _) => warn(&format!(
                    "The {client} property {key} has no effect with security.protocol={}.",
                    self.security_protocol()?.name()
                )),
                (None, Some(place)) if is_text => {
                    warn(&format!(
                        "{place}: this is not a {client} property and has no effect."
                    ));
                }
                (None, _) => warn(&format!(
                    "The {client} property {key} has no effect{advice}."
                )),
            }
        }
        Ok(())
    }

    /// Parses a numeric property, or returns `default` if it is not set. The minimum is 0, or 1 for some properties.
    ///
    /// # Errors
    /// Kafka's error message if the value is not a number or is out of range.
    pub fn number<N: TryFrom<i64>>(&self, key: &str, default: N) -> Result<N, KafkaError> {
        let Some(value) = self.get(key) else {
            return Ok(default);
        };
        let wrong = |reason: String| self.invalid(key, &reason);
        let (of_type, most) = if LONGS.contains(&key) {
            ("LONG", i64::MAX)
        } else {
            ("INT", i64::from(i32::MAX))
        };
        let no_number = || wrong(format!("Not a number of type {of_type}"));
        let number: i64 = value.parse().map_err(|_| no_number())?;
        let least = i64::from(AT_LEAST_ONE.contains(&key));
        if (-most - 1..least).contains(&number) {
            return Err(wrong(format!("Value must be at least {least}")));
        }
        let number = Some(number).filter(|number| (least..=most).contains(number));
        let number = number.and_then(|number| N::try_from(number).ok());
        number.ok_or_else(no_number)
    }

    /// Parses a property as a duration in milliseconds.
    ///
    /// # Errors
    /// When the value is not a valid number.
    pub fn millis(&self, key: &str, default: u64) -> Result<Duration, KafkaError> {
        self.number(key, default).map(Duration::from_millis)
    }

    /// The configuration of the underlying network client.
    ///
    /// # Errors
    /// When a property is invalid, or the keystore, the truststore or the JAAS entry cannot be used.
    pub(super) fn client_config(&self, client_id: &str) -> Result<Arc<ClientConfig>, KafkaError> {
        let client_id = self.get("client.id").unwrap_or(client_id).to_owned();
        let defaults = ClientConfig::named(StrBytes::from_string(client_id));
        Ok(Arc::new(ClientConfig {
            request_timeout: self.millis("request.timeout.ms", 30_000)?,
            connection_setup_timeout: self.millis("socket.connection.setup.timeout.ms", 10_000)?,
            reconnect_backoff: Backoff::new(
                self.millis("reconnect.backoff.ms", 50)?,
                self.millis("reconnect.backoff.max.ms", 1_000)?,
            ),
            security: self.security(&SystemProperties::of_tool(process_variable))?,
            ..defaults
        }))
    }
}

/// Reads the entries of a properties file in order, and warns about each entry that looks like a mistake.
///
/// # Errors
/// When the file cannot be read or parsed. The message begins with the file name.
pub fn read_properties(file: &Path) -> Result<Vec<(String, String)>, String> {
    // Properties with these suffixes may contain any characters: `key.separator=\ ` means a space.
    const FREE_TEXT: [&str; 4] = [".separator", ".delimiter", ".literal", ".marker"];
    let mut entries = Vec::new();
    for property in read_properties_file(file, &[]).map_err(|error| error.to_string())? {
        let is_free = FREE_TEXT.iter().any(|end| property.key.ends_with(end));
        if let Some(warning) = property.warning().filter(|_| !is_free) {
            warn(&warning);
        }
        entries.push((property.key, property.written));
    }
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load(text: &str) -> Result<ClientProperties, String> {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("client.properties");
        std::fs::write(&file, text).expect("written");
        ClientProperties::load(Some(&file), &[]).map_err(|error| error.to_string())
    }

    #[test]
    fn properties_are_read_and_set_over() {
        let mut properties = load("request.timeout.ms = 5\nclient.id=me\n").expect("loads");
        assert_eq!(
            properties.millis("request.timeout.ms", 7),
            Ok(Duration::from_millis(5))
        );
        assert_eq!(properties.number("no.such", 7), Ok(7));
        properties.set("request.timeout.ms", "x");
        let error = properties
            .millis("request.timeout.ms", 7)
            .expect_err("no number");
        assert!(error.message.contains("request.timeout.ms"), "{error}");
    }

    #[test]
    fn a_number_that_is_none_is_reported_in_kafkas_words() {
        let reported = |key: &str, value: &str| {
            let mut properties = ClientProperties::default();
            properties.set(key, value);
            let error = properties.number(key, 7_u64).expect_err("refused");
            let text = error.message;
            let reason =
                text.strip_prefix(&format!("Invalid value {value} for configuration {key}: "));
            reason.expect("the value and the key").to_owned()
        };
        assert_eq!(reported("max.block.ms", "-1"), "Value must be at least 0");
        assert_eq!(
            reported("request.timeout.ms", "-1"),
            "Value must be at least 0"
        );
        assert_eq!(reported("max.block.ms", "2.5"), "Not a number of type LONG");
        assert_eq!(reported("retries", "x"), "Not a number of type INT");
        assert_eq!(
            reported("retries", "2147483648"),
            "Not a number of type INT"
        );
        assert_eq!(
            reported("retries", "-2147483649"),
            "Not a number of type INT"
        );
        let in_flight = "max.in.flight.requests.per.connection";
        assert_eq!(reported(in_flight, "0"), "Value must be at least 1");
        let mut properties = ClientProperties::default();
        properties.set("linger.ms", "2147483648");
        assert_eq!(properties.number("linger.ms", 7_i64), Ok(2_147_483_648));
    }

    #[test]
    fn a_missing_file_is_named() {
        let error = ClientProperties::load(Some(Path::new("/no/such.properties")), &[]);
        assert!(
            error
                .expect_err("missing")
                .message
                .contains("/no/such.properties")
        );
    }
}
