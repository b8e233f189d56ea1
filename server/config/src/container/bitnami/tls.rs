//! The stores, and whether clients need a certificate.

use std::path::Path;

use super::Image;
use crate::bitnami_variables::{
    STORE_PASSWORD, TLS_CLIENT_AUTH, TLS_TYPE, TRUST_STORE, listener_of,
};
use crate::container::listeners::{has_tls, listeners};
use crate::error::ConfigError;
use crate::layers::Entries;
use crate::listeners::SecurityProtocol;
use crate::security::{CLIENT_AUTH, listener_prefix};
use crate::text::read_text;

impl Image<'_> {
    /// Takes the stores from the folder `certs` where no key names them.
    pub(super) fn stores(&mut self) -> Result<(), ConfigError> {
        if !has_tls(self.entries) {
            return Ok(());
        }
        let is_pem = match self
            .variable(TLS_TYPE)
            .map(str::to_ascii_uppercase)
            .as_deref()
        {
            None | Some("JKS" | "PKCS12") => false,
            Some("PEM") => true,
            Some(_) => {
                return Err(ConfigError::Conflict(format!(
                    "{TLS_TYPE}: JKS or PEM is expected"
                )));
            }
        };
        let (kind, ending) = if is_pem {
            ("PEM", "pem")
        } else {
            ("JKS", "jks")
        };
        let has =
            |entries: &Entries, keys: [&str; 2]| keys.iter().any(|it| entries.contains_key(*it));
        if !has(self.entries, ["ssl.keystore.location", "ssl.keystore.key"]) {
            let key = self.find("certs/kafka.keystore.key").filter(|_| is_pem);
            match (self.find(&format!("certs/kafka.keystore.{ending}")), key) {
                (Some(chain), Some(key)) => {
                    self.set_default("ssl.keystore.key", &read_text(Path::new(&key))?);
                    self.set_default(
                        "ssl.keystore.certificate.chain",
                        &read_text(Path::new(&chain))?,
                    );
                    self.set_default("ssl.keystore.type", kind);
                }
                (Some(store), None) => {
                    self.set_default("ssl.keystore.location", &store);
                    self.set_default("ssl.keystore.type", kind);
                }
                (None, _) => {}
            }
        }
        let named = self.variable(TRUST_STORE).map(str::to_owned);
        if !has(
            self.entries,
            ["ssl.truststore.location", "ssl.truststore.certificates"],
        ) && let Some(store) =
            named.or_else(|| self.find(&format!("certs/kafka.truststore.{ending}")))
        {
            self.set_default("ssl.truststore.location", &store);
            self.set_default("ssl.truststore.type", kind);
            self.follow_copies();
        }
        if let Some(password) = self.variable(STORE_PASSWORD).map(str::to_owned) {
            self.set_default("ssl.key.password", &password);
            for store in ["keystore", "truststore"] {
                let kind = self.entries.get(&format!("ssl.{store}.type"));
                if !is_pem && kind.is_none_or(|kind| kind.trim() != "PEM") {
                    self.set_default(&format!("ssl.{store}.password"), &password);
                }
            }
        }
        Ok(())
    }

    /// Sets `ssl.client.auth`, for all listeners and for single ones.
    pub(super) fn client_auth(&mut self) -> Result<(), ConfigError> {
        let listeners = listeners(self.entries);
        let mut asked: Vec<_> = (self.variables.iter())
            .filter_map(|(name, value)| {
                let key = listener_prefix(listener_of(name)?) + CLIENT_AUTH;
                Some((name.clone(), key, value.clone()))
            })
            .collect();
        if let Some(value) = self.variable(TLS_CLIENT_AUTH) {
            asked.push((
                TLS_CLIENT_AUTH.to_owned(),
                CLIENT_AUTH.to_owned(),
                value.to_owned(),
            ));
        }
        for (variable, key, value) in asked {
            if !["required", "requested", "none"].contains(&value.as_str()) {
                let text = format!("{variable}: required, requested or none is expected");
                return Err(ConfigError::Conflict(text));
            }
            self.set_default(&key, &value);
            if value == "required" && self.entries[&key].trim() != value {
                let text = format!(
                    "{variable} asks for client certificates, but {key} does not: remove one of them"
                );
                self.findings.refusals.push(text);
            }
        }
        let has = |wanted| {
            listeners
                .iter()
                .filter(move |(_, protocol)| *protocol == wanted)
        };
        if self.variable(TLS_CLIENT_AUTH) == Some("required") {
            // The key without a prefix does not reach these.
            for (name, _) in has(SecurityProtocol::SaslSsl) {
                self.set_default(&(listener_prefix(name) + CLIENT_AUTH), "required");
            }
        }
        let has_trust_store = (self.entries.keys()).any(|key| {
            key.ends_with("truststore.location") || key.ends_with("truststore.certificates")
        });
        if self.has_defaults() && has_trust_store && has(SecurityProtocol::Ssl).next().is_some() {
            // Set-ups for ZooKeeper may be older than this default of the image.
            if !self.entries.contains_key(CLIENT_AUTH)
                && self.variable("KAFKA_CFG_ZOOKEEPER_CONNECT").is_some()
            {
                self.findings.warnings.push(format!(
                    "clients of SSL listeners need a certificate, because {TLS_CLIENT_AUTH} defaults to \
                     required: set it explicitly to required or none"
                ));
            }
            self.set_default(CLIENT_AUTH, "required");
        }
        Ok(())
    }
}
