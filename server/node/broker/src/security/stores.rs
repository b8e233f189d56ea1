//! The key store and the trust store of one listener, for serving and for connecting to the same listener of others.

use std::collections::BTreeMap;
use std::sync::Arc;

use highwater_config::{SecurityConfig, SecuritySettings};
use highwater_security::tls::{ClientTls, ServerTls, check_handshake};

/// What a listener's stores are for.
#[derive(Clone, Copy)]
pub(super) struct Wanted<'a> {
    settings: &'a SecuritySettings,
    serves: bool,
    connects: bool,
}

/// The listeners that have TLS, also that of the controllers on a node that is none.
pub(super) fn wanted(config: &SecurityConfig) -> BTreeMap<&str, Wanted<'_>> {
    let mut all = BTreeMap::new();
    for (name, listener) in &config.listeners {
        if let Some(settings) = &listener.tls {
            let wanted = Wanted {
                settings,
                serves: true,
                connects: false,
            };
            all.insert(name.as_str(), wanted);
        }
    }
    for outgoing in config.inter_broker.iter().chain(&config.controller) {
        if let Some(settings) = &outgoing.tls {
            let only_to_connect = Wanted {
                settings,
                serves: false,
                connects: true,
            };
            all.entry(&outgoing.listener)
                .or_insert(only_to_connect)
                .connects = true;
        }
    }
    all
}

/// The TLS of a listener as server and as client, which are replaced together or not at all.
pub(super) struct Stores {
    settings: SecuritySettings,
    pub(super) server: Option<Arc<ServerTls>>,
    pub(super) client: Option<ClientTls>,
}

impl Stores {
    /// `old` itself while settings and files are the same.
    pub(super) fn load(wanted: Wanted<'_>, old: Option<&Arc<Self>>) -> Result<Arc<Self>, String> {
        if let Some(old) =
            old.filter(|old| old.settings == *wanted.settings && !old.files_changed())
        {
            return Ok(Arc::clone(old));
        }
        let settings = &wanted.settings.0;
        let server = wanted.serves.then(|| ServerTls::new(settings)).transpose();
        let client = wanted
            .connects
            .then(|| ClientTls::new(settings))
            .transpose();
        let new = Stores {
            settings: wanted.settings.clone(),
            server: server.map_err(|error| error.to_string())?.map(Arc::new),
            client: client.map_err(|error| error.to_string())?,
        };
        new.accepts(&new).map_err(|error| {
            format!(
                "nodes with this key store and trust store cannot connect to each other: {error}"
            )
        })?;
        if let Some(old) = old {
            if let (Some(old), Some(new)) = (&old.server, &new.server) {
                old.check_successor(new)
                    .map_err(|error| error.to_string())?;
            }
            // Old stores that no longer work, as with a certificate that has expired, hold nothing back.
            if old.accepts(old).is_ok() {
                old.accepts(&new).and_then(|()| new.accepts(old)).map_err(|error| {
                    format!("nodes with the old key store and trust store and nodes with the new ones cannot connect \
                         to each other: {error}")
                })?;
            }
        }
        Ok(Arc::new(new))
    }

    fn accepts(&self, other: &Self) -> Result<(), String> {
        match (&self.server, &other.client) {
            (Some(server), Some(client)) => {
                check_handshake(server, client).map_err(|error| error.to_string())
            }
            _ => Ok(()),
        }
    }

    fn files_changed(&self) -> bool {
        self.server.as_ref().is_some_and(|tls| tls.files_changed())
            || self.client.as_ref().is_some_and(ClientTls::files_changed)
    }

    pub(super) fn warn(&self, listener: &str) {
        let warnings = match (&self.server, &self.client) {
            (Some(server), _) => server.warnings(),
            (None, client) => client.iter().flat_map(ClientTls::warnings).collect(),
        };
        for warning in warnings {
            tracing::warn!(listener, "{warning}");
        }
    }
}
