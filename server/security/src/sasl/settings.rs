//! Kafka's `sasl.*` keys.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use crate::sasl::error::SaslError;

/// What the user set, by Kafka's keys without the prefix of a listener or mechanism.
pub type Settings = BTreeMap<String, String>;

pub(crate) const JAAS_CONFIG: &str = "sasl.jaas.config";
/// A JAAS entry whose users count for SCRAM on every listener, behind those of the listener's own entry.
pub const SCRAM_USERS: &str = "sasl.scram.users";
pub(crate) const SERVER_HANDLER: &str = "sasl.server.callback.handler.class";
pub(crate) const CLIENT_HANDLER: &str = "sasl.client.callback.handler.class";
pub(crate) const LOGIN_HANDLER: &str = "sasl.login.callback.handler.class";
pub(crate) const LOGIN_CLASS: &str = "sasl.login.class";
pub(crate) const JWT_VALIDATOR: &str = "sasl.oauthbearer.jwt.validator.class";

/// The keys that this crate acts on. Of the classes it takes those of Apache Kafka whose work it does.
pub const KEYS: &[&str] = &[
    JAAS_CONFIG,
    SCRAM_USERS,
    SERVER_HANDLER,
    CLIENT_HANDLER,
    LOGIN_HANDLER,
    LOGIN_CLASS,
    JWT_VALIDATOR,
    "sasl.login.connect.timeout.ms",
    "sasl.login.read.timeout.ms",
    "sasl.login.refresh.buffer.seconds",
    "sasl.login.refresh.min.period.seconds",
    "sasl.login.refresh.window.factor",
    "sasl.login.refresh.window.jitter",
    "sasl.login.retry.backoff.max.ms",
    "sasl.login.retry.backoff.ms",
    "sasl.oauthbearer.allow.unverified.audience",
    "sasl.oauthbearer.allow.unverified.issuer",
    "sasl.oauthbearer.client.credentials.client.id",
    "sasl.oauthbearer.client.credentials.client.secret",
    "sasl.oauthbearer.clock.skew.seconds",
    "sasl.oauthbearer.expected.audience",
    "sasl.oauthbearer.expected.issuer",
    "sasl.oauthbearer.header.urlencode",
    "sasl.oauthbearer.jwks.endpoint.refresh.ms",
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
    "sasl.oauthbearer.jwks.endpoint.url",
    "sasl.oauthbearer.jwt.retriever.class",
    "sasl.oauthbearer.scope",
    "sasl.oauthbearer.scope.claim.name",
    "sasl.oauthbearer.sub.claim.name",
    "sasl.oauthbearer.token.endpoint.url",
];

/// `text` as Java's `String.trim` leaves it. That knows no Unicode spaces: a name with one is another name.
pub(crate) fn trim(text: &str) -> &str {
    text.trim_matches(|character| character <= ' ')
}

/// The value of `key` without blanks around it, unless it is empty.
pub(crate) fn text<'a>(settings: &'a Settings, key: &str) -> Option<&'a str> {
    (settings.get(key).map(|value| trim(value))).filter(|value| !value.is_empty())
}

pub(crate) fn flag(settings: &Settings, key: &str) -> Result<bool, SaslError> {
    let parsed = text(settings, key).map_or(Ok(false), |text| text.to_ascii_lowercase().parse());
    parsed.map_err(|_| SaslError::new(key, "true or false is expected"))
}

pub(crate) fn count(settings: &Settings, key: &str, default: u64) -> Result<u64, SaslError> {
    (text(settings, key).map_or(Ok(default), str::parse))
        .map_err(|_| SaslError::new(key, "a whole number of 0 or more is expected"))
}

pub(crate) fn millis(settings: &Settings, key: &str, default: u64) -> Result<Duration, SaslError> {
    count(settings, key, default).map(Duration::from_millis)
}

pub(crate) fn within(
    settings: &Settings,
    key: &str,
    default: f64,
    range: RangeInclusive<f64>,
) -> Result<f64, SaslError> {
    let number = text(settings, key).map_or(Some(default), |text| text.parse().ok());
    number
        .filter(|number| range.contains(number))
        .ok_or_else(|| {
            let (least, most) = range.into_inner();
            SaslError::new(key, format!("a number from {least} to {most} is expected"))
        })
}

/// Which of Kafka's classes `known`, given without their package, `key` names.
pub(crate) fn class(
    settings: &Settings,
    key: &str,
    known: &[&'static str],
) -> Result<Option<&'static str>, SaslError> {
    let Some(name) = text(settings, key) else {
        return Ok(None);
    };
    let simple = (name.strip_prefix("org.apache.kafka.")).and_then(|rest| rest.rsplit('.').next());
    match known.iter().find(|known| Some(**known) == simple) {
        Some(known) => Ok(Some(known)),
        None => Err(SaslError::new(
            key,
            format!(
                "{name} is not supported, because Java classes cannot be loaded; for this mechanism, Highwater \
                 has built-in support for Kafka's {}",
                known.join(", ")
            ),
        )),
    }
}
