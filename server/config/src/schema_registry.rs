//! The keys of the schema registry. Its keystore is that of the HTTP port.

pub(crate) mod variables;

use std::fmt;

use crate::console::principal_refusal;
use crate::error::{ConfigError, Findings};
use crate::http::{HttpAddress, HttpLogin, basic_login, http_addresses, https_places};
use crate::layers::Layers;
use crate::{BrokerConfig, HttpSecurityConfig};

/// The key that switches the registry on.
pub const REGISTRY_LISTENERS: &str = "schema.registry.listeners";
const PRINCIPAL: &str = "schema.registry.principal";
const USERNAME: &str = "schema.registry.username";
pub(crate) const PASSWORD: &str = "schema.registry.password";
pub(crate) const LEVEL: &str = "schema.registry.compatibility.level";
const MAX_BYTES: &str = "schema.registry.max.bytes";

/// The values of `schema.registry.*`.
#[derive(Clone, PartialEq)]
pub struct SchemaRegistryConfig {
    /// Empty if the registry is off.
    pub listeners: Vec<HttpAddress>,
    /// The places in `listeners` that begin with `https://`.
    pub https: Vec<usize>,
    pub principal: Option<String>,
    pub max_bytes: Option<usize>,
    /// The user and the password that open only the registry, with a colon between them.
    login: Option<String>,
    /// The name of the default compatibility level, if one is set.
    pub compatibility_level: Option<String>,
    /// The keys of the login that have a value although the registry is off.
    idle_login: Vec<&'static str>,
}

impl fmt::Debug for SchemaRegistryConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SchemaRegistryConfig")
            .field("listeners", &self.listeners)
            .finish_non_exhaustive()
    }
}

impl SchemaRegistryConfig {
    pub(crate) fn from_layers(layers: &Layers<'_>) -> Result<Self, ConfigError> {
        let principal: Option<String> = layers.get(PRINCIPAL)?;
        let listeners = http_addresses(layers, REGISTRY_LISTENERS)?;
        // A broker without a registry may share these variables with the clients of another one.
        let (login, idle_login) = if listeners.is_empty() {
            let is_set = |key: &&str| layers.text(key).is_some_and(|it| !it.trim().is_empty());
            (
                None,
                [USERNAME, PASSWORD].into_iter().filter(is_set).collect(),
            )
        } else {
            (basic_login(layers, USERNAME, PASSWORD)?, Vec::new())
        };
        Ok(Self {
            listeners,
            https: https_places(layers, REGISTRY_LISTENERS)?,
            principal: principal.filter(|text| !text.is_empty()),
            max_bytes: usize::try_from(layers.get::<i64>(MAX_BYTES)?).ok(),
            login,
            idle_login,
            compatibility_level: layers.text(LEVEL).map(|_| layers.get(LEVEL)).transpose()?,
        })
    }

    /// TLS and login of the registry on this node. The login of the HTTP port opens it too.
    pub fn security(&self, config: &BrokerConfig) -> HttpSecurityConfig {
        let http = &config.http_security;
        let mut basic = Vec::from_iter(self.login.clone());
        if let HttpLogin::Own { basic: of_http, .. } = &http.login {
            basic.extend_from_slice(of_http);
        }
        let login = if basic.is_empty() {
            http.login.clone()
        } else {
            // Beside a password, the token is only for monitoring, as it is in the console.
            HttpLogin::Own {
                basic,
                token_file: None,
            }
        };
        HttpSecurityConfig {
            https: self.https.clone(),
            login,
            anonymous: http.anonymous_registry,
            ..http.clone()
        }
    }

    fn shares_secret_with(&self, http: &HttpLogin) -> bool {
        let [own, other] = [self.login.as_ref(), http.basic().first()].map(|login| {
            let (_user, password) = login?.split_once(':')?;
            Some(password)
        });
        matches!(http, HttpLogin::Own { .. }) && (own.is_none() || own == other)
    }

    /// A registry needs a broker, and a principal exactly if there is an authorizer.
    pub(crate) fn judge(&self, config: &BrokerConfig, findings: &mut Findings) {
        let principal = self.principal.as_deref();
        if self.listeners.is_empty() {
            let idle = |key| format!("{key} has no effect without {REGISTRY_LISTENERS}");
            let warnings = &mut findings.warnings;
            warnings.extend(principal.map(|_| idle(PRINCIPAL)));
            warnings.extend(self.max_bytes.map(|_| idle(MAX_BYTES)));
            warnings.extend(self.idle_login.iter().copied().map(idle));
            warnings.extend(self.compatibility_level.as_ref().map(|_| idle(LEVEL)));
        } else if config.quorum.roles.broker {
            let refusal =
                principal_refusal(config, "registry", REGISTRY_LISTENERS, PRINCIPAL, principal);
            findings.refusals.extend(refusal);
            if self.shares_secret_with(&config.http_security.login) {
                findings.warnings.push(format!(
                    "applications need the login of the HTTP port for the schema registry, and \
                     that login also opens the console: give them another password in {PASSWORD}"
                ));
            }
        } else {
            findings.refusals.push(format!(
                "a node with process.roles=controller cannot serve the schema registry: set \
                 {REGISTRY_LISTENERS} only on brokers"
            ));
        }
    }
}

#[cfg(test)]
mod tests;
