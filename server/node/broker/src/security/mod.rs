//! TLS and SASL of a node: loaded at its start, and again when their settings or files change. Also its quotas.

mod credentials;
mod fixed_users;
mod logins;
pub(crate) mod quotas;
mod stores;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use highwater_config::settings::ClientSecurity;
use highwater_config::{BrokerConfig, DynamicConfig, OutgoingSecurityConfig, SecurityConfig};
use highwater_controller::metadata::MetadataSubscriber;
use highwater_controller::{ControllerHandle, ScramNotes};
use highwater_diagnosis::Certificate;
use highwater_host::{clock, task};
use highwater_network::{ListenerSasl, ListenerSecurity, NetworkSettings};
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use self::credentials::{ImageCredentials, ListenerCredentials};
use self::logins::Logins;
use self::stores::Stores;

/// How often a certificate that is near its end is warned of again.
const WARNING_INTERVAL: Duration = Duration::from_secs(24 * 3600);

const SET_AT_RUN_TIME: &str = "this was set by `configs` as a dynamic setting, which overrides the properties file: \
     put a valid file at that path, start the node, and then change or delete the setting";

/// Error messages, each of which begins with its listener's name.
type Errors = BTreeSet<String>;

/// What is in effect, by the name of the listener.
#[derive(Clone, Default)]
struct Loaded {
    stores: BTreeMap<String, Arc<Stores>>,
    sasl: BTreeMap<String, Arc<ListenerSasl>>,
    /// The settings that all this was made of.
    config: SecurityConfig,
}

impl Loaded {
    /// Whether `config` asks the same of the clients of `listener`, apart from what its stores say.
    fn is_like(&self, config: &SecurityConfig, listener: &str) -> bool {
        let [old, new] = [&self.config, config].map(|all| all.listeners.get(listener));
        old.map(|old| old.without_stores()) == new.map(|new| new.without_stores())
    }
}

/// The keys, certificates and mechanisms of a node.
pub(crate) struct NodeSecurity {
    config: Arc<DynamicConfig>,
    network: NetworkSettings,
    credentials: Arc<ImageCredentials>,
    loaded: ArcSwap<Loaded>,
    look_again: Arc<Notify>,
}

/// The task that reads changed stores; dropping it ends the task.
pub(crate) struct Reloading(JoinHandle<()>);

impl Drop for Reloading {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl NodeSecurity {
    /// Reads all that the configuration names, and hands it to the listeners and to this node's own connections.
    /// `configured` is what it says without the settings in the metadata. Blocks.
    pub(crate) async fn start(
        config: &Arc<DynamicConfig>,
        configured: &SecurityConfig,
        network: NetworkSettings,
    ) -> Result<Arc<Self>, String> {
        let current = config.current();
        let security = NodeSecurity {
            config: Arc::clone(config),
            network,
            credentials: Arc::new(ImageCredentials::new(&current)),
            loaded: ArcSwap::default(),
            look_again: Arc::default(),
        };
        let (mut loaded, errors) = security.load(&current.security, |_| true);
        // No falling back to `configured`: its trust store may vouch for an authority that was removed since.
        first_of(errors).map_err(|error| {
            if security.load(configured, |_| true).1.contains(&error) {
                error
            } else {
                format!("{error}; {SET_AT_RUN_TIME}")
            }
        })?;
        first_of(security.prepare(&mut loaded).await)?;
        for (outgoing, shared) in outgoing(&current) {
            let login = Logins::read(&current.security).and_then(|logins| logins.own(outgoing));
            let login = login.map_err(|error| format!("listener {}: {error}", outgoing.listener));
            let login = login?;
            if let Some(login) = &login {
                login.show_membership(Arc::new(ListenerCredentials {
                    of_node: Arc::clone(&security.credentials),
                    own_login: None,
                }));
            }
            shared.replace(None, login);
        }
        security.put_into_effect(loaded, &current);
        Ok(Arc::new(security))
    }

    /// Has logins follow the metadata, also those of open connections, and the stores read again when they change.
    pub(crate) fn follow(self: &Arc<Self>, controller: &ControllerHandle) -> Reloading {
        let image = controller.image();
        self.credentials
            .begin_with(controller.initial_credentials());
        self.credentials.update(&image);
        let (credentials, network) = (Arc::clone(&self.credentials), self.network.clone());
        let notes = ScramNotes::resource();
        // On the publishing thread, so that the logins are gone before the change is acknowledged.
        let review: MetadataSubscriber = Box::new(move |image, delta| {
            if delta.credentials_changed || delta.changed_configs.contains(&notes) {
                credentials.update(image);
                network.review_logins();
            } else {
                credentials.advance(image);
            }
        });
        controller.publisher().join(&image, vec![review]);
        Reloading(task::spawn(Arc::clone(self).keep_current()))
    }

    /// Wakes the task that reloads the security settings and their files.
    pub(crate) fn look_again(&self) {
        self.look_again.notify_one();
    }

    /// Whether this node could run with `changed`. Reads what is new in the listeners that it changes and in those that
    /// are `named`, and so may block. A broken file of any other listener is not this change's fault.
    pub(crate) fn check(&self, changed: &SecurityConfig, named: &[&str]) -> Result<(), String> {
        let now = &self.config.current().security;
        let is_concerned = |name: &str| {
            now.listeners.get(name) != changed.listeners.get(name)
                || named.iter().any(|one| one.eq_ignore_ascii_case(name))
        };
        first_of(self.load(changed, is_concerned).1)
    }

    /// For each listener, the certificate of its chain that ends first.
    pub(crate) fn certificates(&self, now_ms: i64) -> Vec<Certificate> {
        let loaded = self.loaded.load();
        let end = |(name, stores): (&String, &Arc<Stores>)| {
            let (subject, ends_ms) = stores.server.as_ref()?.first_to_expire();
            Some(Certificate {
                listener: name.clone(),
                subject,
                left_ms: ends_ms - now_ms,
            })
        };
        loaded.stores.iter().filter_map(end).collect()
    }

    /// What `config` gives the listeners that are asked for. One for which that fails keeps what it has, unless more
    /// than its stores were to change.
    fn load(&self, config: &SecurityConfig, is_asked: impl Fn(&str) -> bool) -> (Loaded, Errors) {
        let (before, mut loaded, mut errors) =
            (self.loaded.load(), Loaded::default(), Errors::new());
        loaded.config = config.clone();
        let with_tls = stores::wanted(config).into_iter();
        for (name, wanted) in with_tls.filter(|(name, _)| is_asked(name)) {
            let old = (before.stores.get(name)).filter(|_| before.is_like(config, name));
            let stores = Stores::load(wanted, old)
                .map_err(|error| errors.insert(format!("listener {name}: {error}")));
            let stores = stores.ok().or_else(|| old.cloned());
            loaded
                .stores
                .extend(stores.map(|stores| (name.to_owned(), stores)));
        }
        let listeners = config.listeners.iter().filter(|(name, _)| is_asked(name));
        for (name, listener) in listeners.filter(|(_, listener)| listener.protocol.has_sasl()) {
            let load = || {
                let logins = Logins::read(config)?;
                let mut to_others = config.inter_broker.iter().chain(&config.controller);
                let own = to_others.find(|to| to.listener == *name);
                let credentials = ListenerCredentials {
                    of_node: Arc::clone(&self.credentials),
                    own_login: own.map(|to| logins.own(to)).transpose()?.flatten(),
                };
                logins.served(name, listener, Arc::new(credentials))
            };
            let old = (before.sasl.get(name)).filter(|_| before.is_like(config, name));
            match old.cloned().map_or_else(load, Ok) {
                Ok(sasl) => drop(loaded.sasl.insert(name.clone(), sasl)),
                Err(error) => drop(errors.insert(format!("listener {name}: {error}"))),
            }
        }
        (loaded, errors)
    }

    /// Gets the mechanisms of new listeners ready. One for which that fails is left out, and tried at the next look.
    async fn prepare(&self, loaded: &mut Loaded) -> Errors {
        let (before, mut errors) = (self.loaded.load_full(), Errors::new());
        for (name, sasl) in loaded.sasl.clone() {
            if !(before.sasl.get(&name)).is_some_and(|old| Arc::ptr_eq(old, &sasl))
                && let Err(error) = logins::prepare(&name, &sasl, &self.look_again).await
            {
                errors.insert(error);
                loaded.sasl.remove(&name);
            }
        }
        errors
    }

    fn put_into_effect(&self, loaded: Loaded, current: &BrokerConfig) {
        let (before, config) = (self.loaded.load_full(), &current.security);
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
        for (outgoing, shared) in outgoing(current).filter(|(to, _)| is_new(&to.listener)) {
            let stores = loaded.stores.get(&outgoing.listener);
            // Without new stores the old ones stay: no TLS at all would send the login in the clear.
            if let Some(tls) = stores.and_then(|stores| stores.client.clone()) {
                shared.replace(Some(tls), shared.current().login.clone());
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
        // Such a change is refused where this node is asked. It still comes when the node was cut off from the cluster, or
        // when a listener's removal and return reach it together.
        let names = before
            .config
            .listeners
            .keys()
            .chain(config.listeners.keys());
        for name in names.filter(|name| !before.is_like(config, name)) {
            self.network.revoke_listener(name);
        }
        self.loaded.store(Arc::new(loaded));
    }

    async fn keep_current(self: Arc<Self>) {
        let (mut logged, mut warned) = (Errors::new(), clock::now());
        loop {
            let interval = self.config.current().security.reload_interval;
            let has_cause = !self.loaded.load().stores.is_empty() || !logged.is_empty();
            match interval.filter(|_| has_cause) {
                Some(interval) => drop(timeout(interval, self.look_again.notified()).await),
                None => self.look_again.notified().await,
            }
            let current = self.config.current();
            let (security, config) = (Arc::clone(&self), Arc::clone(&current));
            let Ok((mut loaded, mut errors)) =
                task::spawn_blocking(move || security.load(&config.security, |_| true)).await
            else {
                // The panic hook has logged it, or the runtime ends.
                continue;
            };
            errors.extend(self.prepare(&mut loaded).await);
            self.put_into_effect(loaded, &current);
            let network = self.network.clone();
            let review = task::spawn_blocking(move || {
                network.review_logins();
                network.review_certificates();
            });
            // If the task fails, the panic hook has logged it, or the runtime ends.
            drop(review.await);
            for error in errors.difference(&logged) {
                tracing::error!(
                    error,
                    "cannot reload this listener's TLS and SASL settings; the previous settings \
                     stay in effect"
                );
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

fn first_of(errors: Errors) -> Result<(), String> {
    errors.into_iter().next().map_or(Ok(()), Err)
}

/// The secure ways to other nodes, each with what its connections read. Their logins do not change at run time.
fn outgoing(
    config: &BrokerConfig,
) -> impl Iterator<Item = (&OutgoingSecurityConfig, &ClientSecurity)> {
    let both = [
        (&config.security.inter_broker, &config.inter_broker_security),
        (&config.security.controller, &config.controller_security),
    ];
    both.into_iter()
        .filter_map(|(to, shared)| Some((to.as_ref()?, shared)))
}
