//! The keys of the schema registry. Its keystore and its login are those of the HTTP port.

use crate::console::principal_refusal;
use crate::error::{ConfigError, Findings};
use crate::http::{HttpAddress, http_addresses, https_places};
use crate::layers::Layers;
use crate::{BrokerConfig, StaticConfig};

/// The key that switches the registry on.
pub const REGISTRY_LISTENERS: &str = "schema.registry.listeners";
const PRINCIPAL: &str = "schema.registry.principal";
const MAX_BYTES: &str = "schema.registry.max.bytes";

/// The values of `schema.registry.*`.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct SchemaRegistryConfig {
    /// Empty if the registry is off.
    pub listeners: Vec<HttpAddress>,
    /// The places in `listeners` that begin with `https://`.
    pub https: Vec<usize>,
    pub principal: Option<String>,
    pub max_bytes: Option<usize>,
}

impl SchemaRegistryConfig {
    pub(crate) fn from_layers(layers: &Layers<'_>) -> Result<Self, ConfigError> {
        let principal: Option<String> = layers.get(PRINCIPAL)?;
        Ok(Self {
            listeners: http_addresses(layers, REGISTRY_LISTENERS)?,
            https: https_places(layers, REGISTRY_LISTENERS)?,
            principal: principal.filter(|text| !text.is_empty()),
            max_bytes: usize::try_from(layers.get::<i64>(MAX_BYTES)?).ok(),
        })
    }

    /// A registry needs a broker, and a principal exactly if there is an authorizer.
    pub(crate) fn judge(&self, config: &BrokerConfig, findings: &mut Findings) {
        let principal = self.principal.as_deref();
        if self.listeners.is_empty() {
            let idle = |key| format!("{key} has no effect without {REGISTRY_LISTENERS}");
            let warnings = &mut findings.warnings;
            warnings.extend(principal.map(|_| idle(PRINCIPAL)));
            warnings.extend(self.max_bytes.map(|_| idle(MAX_BYTES)));
        } else if config.quorum.roles.broker {
            let refusal =
                principal_refusal(config, "registry", REGISTRY_LISTENERS, PRINCIPAL, principal);
            findings.refusals.extend(refusal);
        } else {
            findings.refusals.push(format!(
                "a node with process.roles=controller cannot serve the schema registry: set \
                 {REGISTRY_LISTENERS} only on brokers"
            ));
        }
    }
}

impl StaticConfig {
    /// Reads `schema.registry.*`, and fails if an address is malformed.
    #[doc(hidden)]
    pub fn schema_registry(&self) -> Result<SchemaRegistryConfig, ConfigError> {
        SchemaRegistryConfig::from_layers(&Layers(vec![self.entries()]))
            .map_err(|error| self.explain(error))
    }
}

#[cfg(test)]
mod tests;
