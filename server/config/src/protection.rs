//! Whether a node protects what its settings ask for.
//!
//! A *demand* is an entry that would keep some client out. One that has no effect where it stands, or under a misspelt
//! name, is refused unless another entry has the same effect. Other entries about security that do nothing are warned of.

mod jaas_names;

use std::path::Path;

use highwater_host::text::has_placeholder;
use highwater_security::sasl::Mechanism;
use strsim::levenshtein;

use crate::broker_config::BrokerConfig;
use crate::environment::environment_properties;
use crate::error::{ConfigError, Findings};
use crate::http::{HTTP_ANONYMOUS_ACCESS, HTTP_SASL_USERS, HttpLogin};
use crate::keys;
use crate::layers::Entries;
use crate::listeners::{ListenerConfig, SecurityProtocol};
use crate::properties::read_properties_file;
use crate::schema_registry::PASSWORD as REGISTRY_PASSWORD;
use crate::security::{CLIENT_AUTH, JAAS_CONFIG, JWKS, MECHANISMS};
use crate::stray_keys::listener_names;

const AUTHORIZER: &str = "authorizer.class.name";
const REAUTH: &str = "connections.max.reauth.ms";
const HANDLER: &str = "sasl.server.callback.handler.class";
const ISSUER: &str = "sasl.oauthbearer.expected.issuer";
const AUDIENCE: &str = "sasl.oauthbearer.expected.audience";
const HTTP_PASSWORD: &str = "http.password";

const DEMANDS: [&str; 15] = [
    AUTHORIZER,
    CLIENT_AUTH,
    "ssl.enabled.protocols",
    "ssl.cipher.suites",
    "ssl.truststore.location",
    "ssl.truststore.certificates",
    MECHANISMS,
    REAUTH,
    HANDLER,
    JWKS,
    ISSUER,
    AUDIENCE,
    HTTP_PASSWORD,
    REGISTRY_PASSWORD,
    "http.bearer.token.file",
];

/// Whether a key has a secret by which others get in.
pub(crate) fn opens_a_login(name: &str) -> bool {
    let secrets = [
        JAAS_CONFIG,
        "delegation.token.secret.key",
        HTTP_PASSWORD,
        HTTP_SASL_USERS,
        REGISTRY_PASSWORD,
    ];
    keys::find_with_any_prefix(name).is_some_and(|key| secrets.contains(&key.name))
}

/// Whether a value is such a secret, with a `${…}` that nothing has replaced.
pub(crate) fn is_unresolved_secret(name: &str, value: &str) -> bool {
    opens_a_login(name) && has_placeholder(value)
}

/// Judges the variables of demands that are empty, which is how Compose passes a value that is missing.
pub(crate) fn judge_empty_variables(
    environment: &Entries,
    file: Option<&Path>,
    entries: &Entries,
    findings: &mut Findings,
) -> Result<(), ConfigError> {
    let empty = environment
        .iter()
        .filter(|(_, value)| value.trim().is_empty());
    for (variable, _) in empty {
        // With a value, because an empty `KAFKA_CFG_…` sets no key.
        let Some((name, _)) = environment_properties([(variable.clone(), "x".to_owned())]).pop()
        else {
            continue;
        };
        let Some(key) = keys::find_with_any_prefix(&name).filter(|key| DEMANDS.contains(&key.name))
        else {
            continue;
        };
        if entries
            .get(&name)
            .is_some_and(|value| !value.trim().is_empty())
        {
            continue;
        }
        let of_file = file
            .map(|path| read_properties_file(path, &[]))
            .transpose()?
            .unwrap_or_default();
        let replaced = of_file.iter().rfind(|property| property.key == name);
        if replaced.is_some_and(|property| is_demand(key.name, property.written.trim())) {
            findings.refusals.push(format!(
                "{variable} is empty, and would disable {name}, which is set in the properties file: remove one \
                 of them"
            ));
        } else {
            findings
                .warnings
                .push(format!("{variable} is empty, so {name} restricts nothing"));
        }
    }
    Ok(())
}

/// A node's entries, and the configuration that they give.
pub(crate) struct Protection<'a> {
    pub(crate) entries: &'a Entries,
    pub(crate) config: &'a BrokerConfig,
}

impl Protection<'_> {
    /// Judges all entries of a start.
    pub(crate) fn judge(&self, findings: &mut Findings) {
        for (name, value) in self.entries {
            findings.refusals.extend(self.unmet(name, value, true));
            findings.warnings.extend(self.idle(name));
        }
        self.judge_client_auth(findings);
        findings.refusals.extend(self.unsigned_tokens());
        self.judge_jaas_names(findings);
        self.judge_anonymous_access(findings);
        if self.config.authorizer.is_none() {
            let value = |key: &str| self.entries.get(key).map(|value| value.trim());
            let key = "allow.everyone.if.no.acl.found";
            if value(key).is_some_and(|value| value.eq_ignore_ascii_case("false")) {
                findings.warnings.push(format!(
                    "{key} has no effect without {AUTHORIZER}: ACLs are not enforced, so every client is \
                     allowed every operation"
                ));
            }
        }
        let has_sasl = self.served().any(|it| it.protocol.has_sasl());
        if self.config.quorum.roles.broker && !has_sasl && self.entries.contains_key(MECHANISMS) {
            findings.warnings.push(format!(
                "{MECHANISMS} has no effect: no listener is SASL_PLAINTEXT or SASL_SSL, so no client has to \
                 authenticate with SASL"
            ));
        }
    }

    /// A port's own login outranks what the setting opens.
    fn judge_anonymous_access(&self, findings: &mut Findings) {
        let opened = self.entries.get(HTTP_ANONYMOUS_ACCESS);
        for name in opened
            .iter()
            .flat_map(|list| list.split(','))
            .map(str::trim)
        {
            let needs_login = match name {
                "registry" => self
                    .config
                    .schema_registry
                    .security(self.config)
                    .needs_login(),
                _ => !name.is_empty() && self.config.http_security.needs_login(),
            };
            if needs_login {
                (findings.warnings).push(format!(
                    "{HTTP_ANONYMOUS_ACCESS}={name} has no effect: that port has a login"
                ));
            }
        }
    }

    fn served(&self) -> impl Iterator<Item = &ListenerConfig> + Clone {
        (self.config.listeners.iter()).chain(&self.config.controller_listeners)
    }

    /// Why the entry is refused, if it is a demand that nothing meets. At run time, the keys of a listener may be set
    /// before the listener is added.
    pub(crate) fn unmet(&self, name: &str, value: &str, is_start: bool) -> Option<String> {
        let value = value.trim();
        if keys::find(name).is_some() {
            return None;
        }
        if let Some((listener, key)) = self.well_formed(name) {
            let listener = self.served_as(listener)?;
            let is_unmet =
                key == CLIENT_AUTH && value == "required" && !listener.protocol.has_tls();
            return is_unmet.then(|| {
                let (listener, protocol) = (&listener.name, listener.protocol);
                format!("{name} asks for client certificates, but the listener {listener} is {protocol}: enable TLS on \
                     that listener, or remove the key")
            });
        }
        let (scope, key) = self.meant(name)?;
        (is_demand(key, value) && !self.is_met(&scope, key, value, is_start)).then(|| {
            let name = keys::without_value(name);
            format!(
                "{name} has no effect, so the node would be less secure than intended: write {key} instead, or \
                 remove the setting. To apply it to one listener, use the prefix listener.name.LISTENER. with \
                 the listener's name (and any SASL mechanism) in lower case"
            )
        })
    }

    /// Whether `name` with this value would be a demand that nothing meets.
    pub(crate) fn lacks(&self, name: &str, value: &str) -> bool {
        let meant = self.meant(name);
        meant.is_some_and(|(scope, key)| {
            is_demand(key, value) && !self.is_met(&scope, key, value, true)
        })
    }

    /// The warning for a key of a listener that has no use for it.
    pub(crate) fn idle(&self, name: &str) -> Option<String> {
        let listener = keys::secured_listener(name)?;
        if let Some(mechanism) = mechanism_in(name).filter(|it| !is_mechanism(it)) {
            return Some(format!(
                "{name} has no effect: {mechanism} is not the name of a SASL mechanism in lower case"
            ));
        }
        let (_, key) = self.well_formed(name)?;
        let ListenerConfig { protocol, .. } = self.served_as(listener)?;
        let has_use = if key.starts_with("ssl.") {
            protocol.has_tls()
        } else {
            protocol.has_sasl()
        };
        (!has_use).then(|| format!("{name} has no effect: that listener is {protocol}"))
    }

    fn served_as(&self, name: &str) -> Option<&ListenerConfig> {
        self.served().find(|it| it.name.eq_ignore_ascii_case(name))
    }

    /// The listener and the key of a name that is read, on this node or on another one with the same file.
    fn well_formed<'a>(&self, name: &'a str) -> Option<(&'a str, &'static str)> {
        let (listener, key) = keys::find_for_listener(name)?;
        let is_read = keys::is_of_listener(key.name)
            && listener_names(self.entries).contains(listener)
            && mechanism_in(name).is_none_or(is_mechanism);
        is_read.then_some((listener, key.name))
    }

    /// The demand that a name is nearly that of, and the words before it that name a listener and a mechanism. The
    /// keys of other programs, such as `confluent.metadata.ssl.truststore.location`, have none.
    fn meant(&self, name: &str) -> Option<(Vec<String>, &'static str)> {
        let name = keys::without_value(name).to_lowercase();
        let words = name.split(|it: char| !it.is_alphanumeric());
        let words: Vec<String> = words
            .skip_while(|word| ["", "kafka", "cfg", "broker", "server"].contains(word))
            .map(str::to_owned)
            .collect();
        let (start, key) = (0..words.len()).find_map(|start| {
            let written = words[start..].concat().replace("tls", "ssl");
            let key = DEMANDS.into_iter().find(|key| {
                let right = squashed(key);
                levenshtein(&written, &right) <= 2
                    || (*key == CLIENT_AUTH && written.starts_with(&right))
                    || (*key == AUTHORIZER
                        && ["authorizer", "authorizerclass"].contains(&&*written))
            });
            Some((start, key?))
        })?;
        let scope = match &words[..start] {
            [first, second, rest @ ..] if is_near(first, "listener") && is_near(second, "name") => {
                rest
            }
            [first, rest @ ..] if is_near(first, "listener") || first == "listenername" => rest,
            [first, ..] if first != "http" && self.served_as(first).is_none() => return None,
            scope => scope,
        };
        Some((scope.to_vec(), key))
    }

    /// Whether a listener that `scope` may mean has the value by another entry, or none could use it.
    fn is_met(&self, scope: &[String], key: &str, value: &str, is_start: bool) -> bool {
        if key == AUTHORIZER {
            return self.config.authorizer.is_some();
        }
        let registry = self.entries.get(crate::REGISTRY_LISTENERS);
        let has_registry = registry.is_some_and(|text| !text.trim().is_empty());
        if key == REGISTRY_PASSWORD {
            return !has_registry || self.entries.contains_key(key);
        }
        if key.starts_with("http.") {
            return (self.config.http_listeners.is_empty() && !has_registry)
                || matches!(self.config.http_security.login, HttpLogin::Own { .. });
        }
        if scope == ["http"] {
            return key != CLIENT_AUTH;
        }
        let distance = |listener: &ListenerConfig| {
            let name = squashed(&listener.name);
            let written = (1..=scope.len()).map(|count| scope[..count].concat());
            let near = written.filter(|it| is_near(it, &name));
            near.map(|it| levenshtein(&it, &name)).min()
        };
        // Only the nearest is meant: `sasl` is near to `ssl` too.
        let least = self.served().filter_map(distance).min();
        let is_named = |listener: &&ListenerConfig| least.is_some() && distance(listener) == least;
        let mut listeners: Vec<_> = self.served().filter(is_named).collect();
        // Without such a listener, other keys are likelier to be left over from one that is gone.
        let decides_who_gets_in = is_start && [CLIENT_AUTH, JWKS].contains(&key);
        if listeners.is_empty() && (scope.is_empty() || decides_who_gets_in) {
            listeners.extend(self.served());
        }
        let mut in_effect = Vec::new();
        for listener in &listeners {
            let Some(secured) = self.config.security.listeners.get(&listener.name) else {
                continue;
            };
            if key.starts_with("ssl.") {
                in_effect.extend(secured.tls.iter().map(|tls| tls.0.get(key)));
            } else {
                let is_of_tokens = key.starts_with("sasl.oauthbearer.");
                let mechanisms = (secured.mechanisms.iter())
                    .filter(|it| !is_of_tokens || it.mechanism == Mechanism::OAuthBearer);
                in_effect.extend(mechanisms.map(|it| it.settings.0.get(key)));
            }
        }
        if key == CLIENT_AUTH {
            let is_required =
                |value: &Option<&String>| value.is_some_and(|it| it.trim() == "required");
            // A name without a listener asks no more than the right key does.
            let has_right_key = least.is_none() && is_required(&self.entries.get(CLIENT_AUTH));
            return listeners.is_empty()
                || (!in_effect.is_empty() && (has_right_key || in_effect.iter().all(is_required)));
        }
        in_effect.is_empty() || in_effect.into_iter().flatten().any(|it| it == value)
    }

    /// `ssl.client.auth` without a prefix is for `SSL` listeners alone, as in Kafka.
    fn judge_client_auth(&self, findings: &mut Findings) {
        if self.entries.get(CLIENT_AUTH).map(|value| value.trim()) != Some("required") {
            return;
        }
        for listener in self.served() {
            let own = format!("listener.name.{}.{CLIENT_AUTH}", listener.name).to_lowercase();
            if listener.protocol == SecurityProtocol::SaslSsl && !self.entries.contains_key(&own) {
                findings.warnings.push(format!(
                    "{CLIENT_AUTH} applies only to SSL listeners, so clients of {} need no certificate: set {own}",
                    listener.name
                ));
            }
        }
        if self.served().any(|it| it.protocol.has_tls()) {
            return;
        }
        let text = format!("{CLIENT_AUTH} asks for client certificates, but no listener has TLS");
        // A listener of the map may be on the nodes that share this file, or be added at run time.
        let map = self.entries.get("listener.security.protocol.map");
        let mut pairs = map.iter().flat_map(|map| map.split(','));
        let may_come = pairs.any(|pair| {
            let (name, protocol) = pair.trim().split_once(':').unwrap_or_default();
            name != protocol && protocol.ends_with("SSL")
        });
        if may_come || !self.config.quorum.roles.broker {
            findings.warnings.push(text);
        } else {
            (findings.refusals).push(format!(
                "{text}: enable TLS on a listener, or remove the key"
            ));
        }
    }

    /// Keys about signed tokens on a listener that would take any token, as an empty variable for the URL leaves it.
    fn unsigned_tokens(&self) -> Option<String> {
        let listeners = self.config.security.listeners.iter();
        let mut mechanisms =
            listeners.flat_map(|(name, it)| it.mechanisms.iter().map(move |it| (name, it)));
        mechanisms.find_map(|(listener, mechanism)| {
            let settings = &mechanism.settings.0;
            let is_set = |key: &str| settings.get(key).is_some_and(|value| !value.is_empty());
            if mechanism.mechanism != Mechanism::OAuthBearer || is_set(JWKS) || is_set(HANDLER) {
                return None;
            }
            let cause = match [ISSUER, AUDIENCE].into_iter().find(|key| is_set(key)) {
                Some(key) => format!("{key} has no effect without {JWKS}"),
                None if settings.contains_key(JWKS) => format!("{JWKS} is empty"),
                None => return None,
            };
            Some(format!(
                "{cause}, so the listener {listener} would accept unsigned tokens that anybody can write"
            ))
        })
    }
}

fn is_demand(key: &str, value: &str) -> bool {
    let asks_nothing: &[&str] = match key {
        CLIENT_AUTH => &["", "none", "requested", "false"],
        REAUTH => &["", "0"],
        _ => &[""],
    };
    !asks_nothing.contains(&value.to_lowercase().as_str())
}

/// The word between the listener and the key.
fn mechanism_in(name: &str) -> Option<&str> {
    let (listener, key) = keys::find_for_listener(name)?;
    let rest = name
        .strip_prefix("listener.name.")?
        .strip_prefix(listener)?;
    rest.strip_suffix(key.name)?
        .strip_prefix('.')?
        .strip_suffix('.')
}

fn is_mechanism(word: &str) -> bool {
    word == "gssapi" || (Mechanism::ALL.iter()).any(|it| it.name().to_ascii_lowercase() == word)
}

fn squashed(name: &str) -> String {
    name.to_lowercase().replace(['.', '_', '-'], "")
}

/// The first letter must be right: `internal` is two changes from `external`.
fn is_near(written: &str, right: &str) -> bool {
    written.chars().next() == right.chars().next() && levenshtein(written, right) <= 2
}

#[cfg(test)]
mod tests;
