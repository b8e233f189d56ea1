//! The keys of the HTTP port.

use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;

use crate::error::ConfigError;
use crate::keys;
use crate::layers::{Entries, Layers};
use crate::security::SecuritySettings;

const LISTENERS: &str = "http.listeners";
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

/// TLS and login of the HTTP port.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct HttpSecurityConfig {
    /// The places in `http.listeners` that begin with `https://`.
    pub https: Vec<usize>,
    /// Key store, versions and suites of those, under Kafka's `ssl.*` names.
    pub tls: SecuritySettings,
    /// Whether the key store is that of `http.ssl.*`.
    pub has_own_key_store: bool,
    /// `http.username` and `http.password`, with a colon between them.
    pub basic: Option<String>,
    /// `http.bearer.token.file`.
    pub token_file: Option<PathBuf>,
}

impl fmt::Debug for HttpSecurityConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HttpSecurityConfig")
            .field("https", &self.https)
            .finish_non_exhaustive()
    }
}

impl HttpSecurityConfig {
    /// Whether a password or a token is set.
    pub fn needs_login(&self) -> bool {
        self.basic.is_some() || self.token_file.is_some()
    }

    pub(crate) fn from_layers(layers: &Layers<'_>) -> Result<Self, ConfigError> {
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

        Ok(Self {
            https: https_places(layers, LISTENERS)?,
            tls: SecuritySettings(tls),
            has_own_key_store,
            basic: basic_login(layers, USERNAME, PASSWORD)?,
            token_file: layers
                .text("http.bearer.token.file")
                .map(|path| path.trim().into()),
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
        HttpSecurityConfig::from_layers(&Layers(vec![&given]))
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
        assert_eq!(config("http.password=p").unwrap().basic.unwrap(), "admin:p");
        for given in [
            "http.password=",
            "http.username=a",
            "http.username=a:b http.password=p",
        ] {
            assert!(config(given).is_err(), "{given}");
        }
    }
}
