//! What the flags do for the nodes that share one folder: a single one, or those of `cluster`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use highwater_config::{BrokerConfig, HTTP_SASL_USERS, HttpAddress, StaticConfig};
use highwater_host::clock;
use highwater_security::tls::is_valid_host;

use super::arguments::{User, Wanted};
use super::certificates::{BROKER, CLIENT, Folder, key_file};
use super::clients::Clients;
use super::settings::{Entries, settings};

pub(in crate::cli) struct Secured {
    wanted: Wanted,
    dir: PathBuf,
    /// The hosts by which the nodes are reached.
    hosts: Vec<String>,
    /// Whether a listener asks clients for a certificate.
    has_client_auth: bool,
    /// Whether the users also guard the HTTP port and the schema registry.
    guards_http: bool,
    has_registry_login: bool,
}

/// Whether a node's data folder has ever run with `--tls`.
pub(in crate::cli) fn has_made_certificates(config: &BrokerConfig) -> bool {
    config
        .log_dirs
        .first()
        .is_some_and(|dir| key_file(dir, BROKER).exists())
}

impl Secured {
    /// The files will be in `dir` itself: Apache Kafka does not start on a data folder with a folder that it does not know.
    pub(in crate::cli) fn new(wanted: Wanted, dir: &Path) -> std::io::Result<Self> {
        let machine = rustix::system::uname()
            .nodename()
            .to_string_lossy()
            .into_owned();
        Ok(Self {
            has_client_auth: wanted.users.is_empty(),
            guards_http: true,
            has_registry_login: false,
            wanted,
            dir: std::path::absolute(dir)?,
            hosts: vec![machine],
        })
    }

    /// Leaves the HTTP port and the schema registry as their own settings have them.
    pub(in crate::cli) fn with_open_http(self) -> Self {
        Self {
            guards_http: false,
            ..self
        }
    }

    /// The entries to put over `given`, those of a node without the flags, which make `config`.
    pub(in crate::cli) fn add_node(
        &mut self,
        given: &StaticConfig,
        config: &BrokerConfig,
    ) -> anyhow::Result<Entries> {
        for listener in config.listeners.iter().chain(&config.controller_listeners) {
            self.hosts
                .extend([listener.advertised_host.clone(), listener.host.clone()]);
        }
        let (registry, given) = (&config.schema_registry, given.entries());
        let web = config.http_listeners.iter().chain(&registry.listeners);
        self.hosts.extend(web.map(|http| http.host.clone()));
        self.hosts
            .retain(|host| is_valid_host(host) && !["0.0.0.0", "::"].contains(&host.as_str()));
        self.has_client_auth |= given.keys().any(|key| key.ends_with("ssl.client.auth"));
        let mut added = settings(&self.wanted, given, config, &self.dir)?;
        if self.guards_http && !self.wanted.users.is_empty() {
            let logins = Vec::from_iter(self.wanted.users.iter().map(User::login));
            added.push((HTTP_SASL_USERS.to_owned(), logins.join("\n")));
            // Clients send a login unasked, so they get none for a registry that must not receive it.
            let security = registry.security(config);
            let may_receive = |(index, address): (usize, &HttpAddress)| {
                !self.wanted.tls || address.is_loopback() || security.https.contains(&index)
            };
            self.has_registry_login |= !security.needs_login()
                && !registry.listeners.is_empty()
                && registry.listeners.iter().enumerate().all(may_receive);
        }
        Ok(added)
    }

    /// Makes or renews the certificates, and writes the settings of clients. The folder must be there.
    pub(in crate::cli) fn write_files(&self) -> anyhow::Result<()> {
        if self.wanted.tls {
            let folder = Folder::open(&self.dir, clock::now_ms())?;
            if folder.has_replaced_authority {
                tracing::warn!(
                    "the certificate authority (CA) was about to expire and has been replaced: clients need the \
                     new ca.pem"
                );
            }
            folder.broker(BROKER, &self.hosts)?;
            folder.client(CLIENT)?;
        }
        self.clients().write()
    }

    fn clients(&self) -> Clients<'_> {
        Clients {
            wanted: &self.wanted,
            dir: &self.dir,
            certificate: (self.wanted.tls && self.has_client_auth).then_some(CLIENT),
            has_registry_login: self.has_registry_login,
        }
    }

    /// The settings of clients, to be printed.
    pub(in crate::cli) fn client_settings(&self) -> String {
        self.clients().settings()
    }

    /// The settings of clients as JSON for a program, with the password.
    pub(in crate::cli) fn client_json(&self) -> serde_json::Value {
        let (java, librdkafka) = self.clients().entries(true);
        serde_json::json!({"java": BTreeMap::from_iter(java), "librdkafka": BTreeMap::from_iter(librdkafka)})
    }

    /// The file with the settings of Java clients and of the tools.
    pub(in crate::cli) fn client_file(&self) -> PathBuf {
        self.clients().java_file()
    }

    /// What the tools need on their command lines, with a blank before it.
    pub(in crate::cli) fn client_arguments(&self) -> String {
        self.clients().arguments()
    }
}
