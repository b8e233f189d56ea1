//! The keys of the HTTP port.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use crate::error::ConfigError;
use crate::keys;
use crate::layers::{Entries, Layers};
use crate::security::SecuritySettings;

/// The setting with the addresses of the console, the metrics and the health probes.
pub const HTTP_LISTENERS: &str = "http.listeners";
/// The setting in which `--sasl` hands its users to the HTTP ports.
pub const HTTP_SASL_USERS: &str = "http.sasl.users";
/// The setting that opens a port without a login beside listeners that need one.
pub const HTTP_ANONYMOUS_ACCESS: &str = "http.anonymous.access";
const HTTPS: &str = "https://";
const USERNAME: &str = "http.username";
const PASSWORD: &str = "http.password";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpAddress {
    /// Host or address to bind; empty for every interface.
    pub host: String,
    /// Port to bind; 0 for a free one.
    pub port: u16,
}

impl HttpAddress {
    pub fn is_loopback(&self) -> bool {
        let is_local = |ip: IpAddr| ip.to_canonical().is_loopback();
        self.host == "localhost" || self.host.parse().is_ok_and(is_local)
    }
}

/// Who may use the HTTP port or the schema registry. Each of `basic` is `user:password`.
#[derive(Clone, Default, PartialEq, Eq)]
pub enum HttpLogin {
    #[default]
    Anybody,
    /// Passwords or a token that are set for the port.
    Own {
        basic: Vec<String>,
        token_file: Option<PathBuf>,
    },
    /// The users of `--sasl`, where no login is set for the port.
    SaslUsers {
        basic: Vec<String>,
        /// Whether the node's listeners have TLS. These passwords must then not cross a network without it.
        needs_tls: bool,
    },
}

impl HttpLogin {
    fn from_layers(layers: &Layers<'_>, has_tls: bool) -> Result<Self, ConfigError> {
        let basic = Vec::from_iter(basic_login(layers, USERNAME, PASSWORD)?);
        let token_file = layers.text("http.bearer.token.file");
        let token_file = token_file.map(|path| path.trim().into());
        if !basic.is_empty() || token_file.is_some() {
            return Ok(Self::Own { basic, token_file });
        }
        let Some(users) = layers.text(HTTP_SASL_USERS) else {
            return Ok(Self::Anybody);
        };
        let basic = Vec::from_iter(users.split('\n').map(str::to_owned));
        let has_password = |user: &String| user.split_once(':').is_some_and(|it| !it.1.is_empty());
        if !basic.iter().all(has_password) {
            let text = format!("{HTTP_SASL_USERS}: USER:PASSWORD is expected on each line");
            return Err(ConfigError::Conflict(text));
        }
        Ok(Self::SaslUsers {
            basic,
            needs_tls: has_tls,
        })
    }

    pub fn basic(&self) -> &[String] {
        match self {
            Self::Anybody => &[],
            Self::Own { basic, .. } | Self::SaslUsers { basic, .. } => basic,
        }
    }

    pub fn token_file(&self) -> Option<&Path> {
        match self {
            Self::Own { token_file, .. } => token_file.as_deref(),
            Self::Anybody | Self::SaslUsers { .. } => None,
        }
    }
}

/// What a port without a login serves.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Anonymous {
    /// Everything, since clients need no login either.
    #[default]
    AsListeners,
    /// Everything, because `http.anonymous.access` says so.
    Everything,
    /// The probes and `/metrics`.
    Metrics,
    /// Only the probes.
    Probes,
}

impl Anonymous {
    /// Of the HTTP port and of the schema registry.
    fn from_layers(
        layers: &Layers<'_>,
        clients_need_login: bool,
    ) -> Result<[Self; 2], ConfigError> {
        let opened = layers.get::<Vec<String>>(HTTP_ANONYMOUS_ACCESS)?;
        let is_opened = |name: &str| opened.iter().any(|it| it == name);
        Ok(["console", "registry"].map(|port| match port {
            _ if !clients_need_login => Self::AsListeners,
            _ if is_opened(port) => Self::Everything,
            "console" if is_opened("metrics") => Self::Metrics,
            _ => Self::Probes,
        }))
    }
}

/// TLS and login of the HTTP port or the schema registry.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct HttpSecurityConfig {
    /// The places among its addresses that begin with `https://`.
    pub https: Vec<usize>,
    /// Key store, versions and suites of those, under Kafka's `ssl.*` names.
    pub tls: SecuritySettings,
    /// Whether the key store is that of `http.ssl.*`.
    pub has_own_key_store: bool,
    pub login: HttpLogin,
    /// What the port serves if it has no login.
    pub anonymous: Anonymous,
    /// The same for the schema registry.
    pub anonymous_registry: Anonymous,
}

impl fmt::Debug for HttpSecurityConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HttpSecurityConfig")
            .field("https", &self.https)
            .finish_non_exhaustive()
    }
}

impl HttpSecurityConfig {
    pub fn needs_login(&self) -> bool {
        self.login != HttpLogin::Anybody
    }

    /// What the port serves at most, if that is not everything because it lacks a login.
    pub fn withholds(&self) -> Option<Anonymous> {
        let is_limited = matches!(self.anonymous, Anonymous::Metrics | Anonymous::Probes);
        (is_limited && !self.needs_login()).then_some(self.anonymous)
    }

    /// Whether the address at this place serves only the probes, because its login would send a password of `--sasl`
    /// over the network in the clear.
    pub fn is_closed(&self, index: usize, is_loopback: bool) -> bool {
        let needs_tls = matches!(
            self.login,
            HttpLogin::SaslUsers {
                needs_tls: true,
                ..
            }
        );
        needs_tls && !is_loopback && !self.https.contains(&index)
    }

    /// `has_tls` says whether a listener of the node has.
    pub(crate) fn from_layers(
        layers: &Layers<'_>,
        has_tls: bool,
        clients_need_login: bool,
    ) -> Result<Self, ConfigError> {
        let given = |key: &str| {
            layers
                .text(key)
                .map(str::trim)
                .filter(|text| !text.is_empty())
        };
        let entries = |prefix: &str, wanted: fn(&str) -> bool| -> Entries {
            let names = keys::all().map(|key| key.name).filter(|name| wanted(name));
            names
                .filter_map(|name| {
                    Some((
                        name.to_owned(),
                        given(&format!("{prefix}{name}"))?.to_owned(),
                    ))
                })
                .collect()
        };
        // The key store is taken as a whole from one or the other.
        let of_store = |name: &str| name.starts_with("ssl.keystore.") || name == "ssl.key.password";
        let own = entries("http.", of_store);
        let has_own_key_store = !own.is_empty();
        let mut tls = if has_own_key_store {
            own
        } else {
            entries("", of_store)
        };
        tls.extend(entries("", |name| {
            ["ssl.enabled.protocols", "ssl.cipher.suites"].contains(&name)
        }));

        let [anonymous, anonymous_registry] = Anonymous::from_layers(layers, clients_need_login)?;
        Ok(Self {
            anonymous,
            anonymous_registry,
            https: https_places(layers, HTTP_LISTENERS)?,
            tls: SecuritySettings(tls),
            has_own_key_store,
            login: HttpLogin::from_layers(layers, has_tls)?,
        })
    }
}

/// The values of two keys as `user:password`, if there is a password.
pub(crate) fn basic_login(
    layers: &Layers<'_>,
    user_key: &str,
    password_key: &str,
) -> Result<Option<String>, ConfigError> {
    let user = layers.get::<String>(user_key)?;
    if user.is_empty() || user.contains(':') {
        let expected = "a name without a colon is expected";
        return Err(ConfigError::invalid(user_key, &user, expected));
    }
    match layers.text(password_key).map(str::trim) {
        None if layers.text(user_key).is_none() => Ok(None),
        // Compose passes an unset variable as empty, which must not open the port.
        None | Some("") => Err(ConfigError::Conflict(format!(
            "{password_key} is empty or missing: set it, or remove both it and {user_key}"
        ))),
        Some(password) => Ok(Some(format!("{user}:{password}"))),
    }
}

pub(crate) fn https_places(layers: &Layers<'_>, key: &str) -> Result<Vec<usize>, ConfigError> {
    let texts = layers.get::<Vec<String>>(key)?;
    let places = (0..texts.len()).filter(|&at| texts[at].starts_with(HTTPS));
    Ok(places.collect())
}

pub(crate) fn http_addresses(
    layers: &Layers<'_>,
    key: &str,
) -> Result<Vec<HttpAddress>, ConfigError> {
    let texts = layers.get::<Vec<String>>(key)?;
    let parse = |text: &String| {
        let address = text
            .strip_prefix("http://")
            .or(text.strip_prefix(HTTPS))
            .unwrap_or(text);
        if let Ok(address) = address.parse::<SocketAddr>() {
            return Some(HttpAddress {
                host: address.ip().to_string(),
                port: address.port(),
            });
        }
        let (host, port) = address.split_once(':')?;
        let host_fits = host
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte));
        (host_fits && port.bytes().all(|byte| byte.is_ascii_digit())).then_some(())?;
        Some(HttpAddress {
            host: host.to_owned(),
            port: port.parse().ok()?,
        })
    };
    texts
        .iter()
        .map(|text| {
            parse(text).ok_or_else(|| {
                ConfigError::invalid(
                    key,
                    &texts.join(","),
                    format!("host:port is expected in place of '{text}'"),
                )
            })
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(given: &str) -> Result<HttpSecurityConfig, ConfigError> {
        let given = given
            .split_whitespace()
            .map(|entry| entry.split_once('=').unwrap());
        let given: Entries = given
            .map(|(key, value)| (key.into(), value.into()))
            .collect();
        HttpSecurityConfig::from_layers(&Layers(vec![&given]), true, false)
    }

    #[test]
    fn the_key_store_is_the_ports_own_or_that_of_the_node() {
        let node = "http.listeners=:1,https://:2 ssl.keystore.location=a ssl.keystore.password=b ssl.client.auth=required";
        let shared = config(node).unwrap();
        assert_eq!(shared.https, [1]);
        assert!(shared.tls.0.values().eq(["a", "b"]));
        let own = config(&format!("{node} http.ssl.keystore.location=c")).unwrap();
        assert!(own.tls.0.values().eq(["c"]));
    }

    #[test]
    fn a_login_without_a_password_is_refused() {
        assert_eq!(
            config("http.password=p").unwrap().login.basic(),
            ["admin:p"]
        );
        for given in [
            "http.password=",
            "http.username=a",
            "http.sasl.users=",
            "http.sasl.users=a:",
            "http.username=a:b http.password=p",
        ] {
            assert!(config(given).is_err(), "{given}");
        }
    }
}
