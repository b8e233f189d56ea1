//! TLS and SASL of a node: loaded at its start, and again when their settings or files change. Also its quotas.

mod credentials;
mod logins;
pub(crate) mod quotas;
mod stores;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use highwater_config::{BrokerConfig, DynamicConfig, SecurityConfig};
use highwater_controller::ControllerHandle;
use highwater_host::{clock, task};
use highwater_network::{ListenerSasl, ListenerSecurity, NetworkSettings};
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use self::credentials::ImageCredentials;
use self::logins::Logins;
use self::stores::Stores;

/// How often a certificate that is near its end is warned of again.
const WARNING_INTERVAL: Duration = Duration::from_secs(24 * 3600);

/// What is in effect, by the name of the listener.
#[derive(Clone, Default)]
struct Loaded {
    stores: BTreeMap<String, Arc<Stores>>,
    sasl: BTreeMap<String, Arc<ListenerSasl>>,
}

/// The keys, certificates and mechanisms of a node.
pub(crate) struct NodeSecurity {
    config: Arc<DynamicConfig>,
    network: NetworkSettings,
    credentials: Arc<ImageCredentials>,
    loaded: ArcSwap<Loaded>,
    look_again: Notify,
}

/// The task that reads changed stores; dropping it ends the task.
pub(crate) struct Reloading(JoinHandle<()>);

impl Drop for Reloading {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl NodeSecurity {
    /// Reads all that the configuration names, and hands it to the listeners and to this node's own connections. Blocks.
    pub(crate) async fn start(
        config: &Arc<DynamicConfig>,
        network: NetworkSettings,
    ) -> Result<Arc<Self>, String> {
        let current = config.current();
        let security = NodeSecurity {
            config: Arc::clone(config),
            network,
            credentials: Arc::new(ImageCredentials::new(&current)),
            loaded: ArcSwap::default(),
            look_again: Notify::new(),
        };
        let (loaded, errors) = security.load(&current.security);
        if let Some(error) = errors.into_iter().next() {
            return Err(error);
        }
        security.put_into_effect(loaded, &current).await?;
        Ok(Arc::new(security))
    }

    /// Has logins look into the metadata, and the stores read again when they change.
    pub(crate) fn follow(self: &Arc<Self>, controller: &ControllerHandle) -> Reloading {
        self.credentials.follow(controller);
        Reloading(task::spawn(Arc::clone(self).keep_current()))
    }

    /// Has settings and files looked at now.
    pub(crate) fn look_again(&self) {
        self.look_again.notify_one();
    }

    /// Whether this node could run with `changed`. Reads what is new in it, and so may block.
    pub(crate) fn check(&self, changed: &SecurityConfig) -> Result<(), String> {
        let (_, errors) = self.load(changed);
        errors.into_iter().next().map_or(Ok(()), Err)
    }

    /// When the certificate of each listener ends, in milliseconds since 1970.
    pub(crate) fn certificates(&self) -> Vec<(String, i64)> {
        let loaded = self.loaded.load();
        let end = |(name, stores): (&String, &Arc<Stores>)| {
            Some((name.clone(), stores.server.as_ref()?.expires_at_ms()))
        };
        loaded.stores.iter().filter_map(end).collect()
    }

    /// What `config` gives. A listener for which that fails keeps what it has.
    fn load(&self, config: &SecurityConfig) -> (Loaded, BTreeSet<String>) {
        let (before, mut loaded, mut errors) =
            (self.loaded.load(), Loaded::default(), BTreeSet::new());
        for (name, wanted) in stores::wanted(config) {
            let old = before.stores.get(name);
            let stores = Stores::load(wanted, old)
                .map_err(|error| errors.insert(format!("listener {name}: {error}")));
            let stores = stores.ok().or_else(|| old.cloned());
            loaded
                .stores
                .extend(stores.map(|stores| (name.to_owned(), stores)));
        }
        let listeners = config.listeners.iter();
        for (name, listener) in listeners.filter(|(_, listener)| listener.protocol.has_sasl()) {
            let load = || Logins::read(config)?.served(name, listener, self.credentials.clone());
            match before.sasl.get(name).cloned().map_or_else(load, Ok) {
                Ok(sasl) => drop(loaded.sasl.insert(name.clone(), sasl)),
                Err(error) => drop(errors.insert(format!("listener {name}: {error}"))),
            }
        }
        (loaded, errors)
    }

    async fn put_into_effect(&self, loaded: Loaded, current: &BrokerConfig) -> Result<(), String> {
        let (before, config) = (self.loaded.load_full(), &current.security);
        for (name, sasl) in &loaded.sasl {
            if !before.sasl.contains_key(name) {
                logins::prepare(name, sasl).await?;
            }
        }
        let is_new = |name: &String| {
            let [old, new] = [&*before, &loaded].map(|all| all.stores.get(name).map(Arc::as_ptr));
            old != new
        };
        for (name, stores) in loaded.stores.iter().filter(|(name, _)| is_new(name)) {
            if before.stores.contains_key(name) {
                tracing::info!(listener = name, "key store and trust store were read again");
            }
            stores.warn(name);
        }
        for (outgoing, security) in [
            (&config.inter_broker, &current.inter_broker_security),
            (&config.controller, &current.controller_security),
        ] {
            let is_first = before.stores.is_empty() && before.sasl.is_empty();
            if let Some(outgoing) = outgoing
                .as_ref()
                .filter(|to| is_first || is_new(&to.listener))
            {
                let name = &outgoing.listener;
                let tls = loaded
                    .stores
                    .get(name)
                    .and_then(|stores| stores.client.clone());
                let login = Logins::read(config).and_then(|logins| logins.own(outgoing));
                security.replace(
                    tls,
                    login.map_err(|error| format!("listener {name}: {error}"))?,
                );
            }
        }
        let listeners = config.listeners.iter().filter_map(|(name, listener)| {
            let security = ListenerSecurity {
                tls: loaded
                    .stores
                    .get(name)
                    .and_then(|stores| stores.server.clone()),
                sasl: loaded.sasl.get(name).cloned(),
            };
            // Half of it must not pass for all.
            let is_whole = security.tls.is_some() == listener.protocol.has_tls()
                && security.sasl.is_some() == listener.protocol.has_sasl();
            is_whole.then(|| (name.clone(), security))
        });
        self.network.set_security(listeners.collect());
        self.loaded.store(Arc::new(loaded));
        Ok(())
    }

    async fn keep_current(self: Arc<Self>) {
        let (mut logged, mut warned) = (BTreeSet::new(), clock::now());
        loop {
            let interval = self.config.current().security.reload_interval;
            match interval.filter(|_| !self.loaded.load().stores.is_empty()) {
                Some(interval) => drop(timeout(interval, self.look_again.notified()).await),
                None => self.look_again.notified().await,
            }
            let current = self.config.current();
            let (security, config) = (Arc::clone(&self), Arc::clone(&current));
            let Ok((loaded, mut errors)) =
                task::spawn_blocking(move || security.load(&config.security)).await
            else {
                // The panic hook has logged it, or the runtime ends.
                continue;
            };
            errors.extend(self.put_into_effect(loaded, &current).await.err());
            for error in errors.difference(&logged) {
                tracing::error!(error, "TLS and SASL stay as they were");
            }
            logged = errors;
            if warned.elapsed() >= WARNING_INTERVAL {
                warned = clock::now();
                let loaded = self.loaded.load();
                loaded
                    .stores
                    .iter()
                    .for_each(|(name, stores)| stores.warn(name));
            }
        }
    }
}
