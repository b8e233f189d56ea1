//! Configuration that changes at run time (KIP-226), and what DescribeConfigs says of it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use arc_swap::ArcSwap;
use highwater_host::cold::ColdCollect;
use highwater_types::log_config::topic_config_key;

use crate::broker_config::BrokerConfig;
use crate::cordon::{self, CORDONED_LOG_DIRS};
use crate::description::{BrokerConfigEntry, ConfigSource, ConfigSynonym, describe_key, synonyms};
use crate::error::ConfigError;
use crate::key::{ConfigKey, Support, UpdateMode};
use crate::keys;
use crate::layers::{Entries, Layers};
use crate::node::with_node_id;
use crate::protection::{Protection, is_unresolved_secret};
use crate::providers::CONFIG_PROVIDERS;
use crate::reconfiguration::{LISTENER_KEYS, check_listeners, without_listeners};
use crate::share::ShareConfig;
use crate::static_config::StaticConfig;
use crate::stray_keys::listener_warnings;
use crate::streams::StreamsConfig;
use crate::{consumer_groups, share, streams};

const CLEANER_THREADS: &str = "log.cleaner.threads";

/// Whom a change at run time concerns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DynamicScope {
    /// The broker with this id; stored under its id.
    Broker,
    /// All brokers; stored under the empty name.
    AllBrokers,
}

/// The configuration in effect and the static one that it is built on.
#[derive(Debug)]
pub struct DynamicConfig {
    base: StaticConfig,
    cleaner_threads: AtomicUsize,
    cordoned_log_dirs: ArcSwap<Vec<PathBuf>>,
    current: ArcSwap<BrokerConfig>,
    share: ArcSwap<ShareConfig>,
    streams: ArcSwap<StreamsConfig>,
}

impl DynamicConfig {
    /// The entries that are fixed until the next start.
    pub fn static_config(&self) -> &StaticConfig {
        &self.base
    }

    /// Begins with the static configuration alone.
    ///
    /// # Errors
    /// Those of [`BrokerConfig::from_static`].
    pub fn new(base: StaticConfig) -> Result<Self, ConfigError> {
        let current = ArcSwap::from_pointee(BrokerConfig::from_static(&base)?);
        let layers = Layers(vec![base.entries()]);
        let share = ArcSwap::from_pointee(ShareConfig::from_layers(&layers)?);
        let streams = ArcSwap::from_pointee(StreamsConfig::from_layers(&layers)?);
        let cordoned_log_dirs = ArcSwap::from_pointee(cordon::at_start(&base, &current.load())?);
        let cleaner_threads = AtomicUsize::new(layers.get(CLEANER_THREADS)?);
        Ok(DynamicConfig {
            base,
            cleaner_threads,
            cordoned_log_dirs,
            current,
            share,
            streams,
        })
    }

    /// The configuration in effect.
    pub fn current(&self) -> Arc<BrokerConfig> {
        self.current.load_full()
    }

    /// The settings of share groups in effect.
    #[doc(hidden)]
    pub fn share(&self) -> Arc<ShareConfig> {
        self.share.load_full()
    }

    /// The settings of Streams groups in effect.
    #[doc(hidden)]
    pub fn streams(&self) -> Arc<StreamsConfig> {
        self.streams.load_full()
    }

    /// `log.cleaner.threads` in effect.
    #[doc(hidden)]
    pub fn cleaner_threads(&self) -> usize {
        self.cleaner_threads.load(Ordering::Relaxed)
    }

    /// Those of `log.dirs` that get no new replicas.
    #[doc(hidden)]
    pub fn cordoned_log_dirs(&self) -> Arc<Vec<PathBuf>> {
        self.cordoned_log_dirs.load_full()
    }

    /// Whether the file, the environment or the command line sets `key`.
    pub fn is_set_at_start(&self, key: &str) -> bool {
        self.base.entries().contains_key(key)
    }

    /// Puts other overrides into effect: those of all brokers and those of this one, each as a whole.
    ///
    /// Entries that are unknown, that may not change at run time or whose value is not allowed have no effect, so that
    /// one bad entry in the metadata log does not undo the others; they are logged. Returns the configuration now in
    /// effect.
    pub fn apply(
        &self,
        all_brokers: &BTreeMap<String, String>,
        this_broker: &BTreeMap<String, String>,
    ) -> Arc<BrokerConfig> {
        let usable_all = usable(all_brokers, DynamicScope::AllBrokers);
        let usable_this = usable(this_broker, DynamicScope::Broker);
        self.apply_cordon(&usable_this);
        match Layers(vec![&usable_this, &usable_all, self.base.entries()]).get(CLEANER_THREADS) {
            Ok(threads) => self.cleaner_threads.store(threads, Ordering::Relaxed),
            Err(error) => tracing::error!(%error, "{CLEANER_THREADS} stays as it is"),
        }
        let built = self.build(&usable_all, &usable_this).or_else(|error| {
            let config = self.build(&usable_all, &without_listeners(usable_this))?;
            tracing::error!(%error, "the listeners that were set at run time have no effect");
            Ok::<_, ConfigError>(config)
        });
        match built {
            Ok((config, share, streams)) => {
                self.current.store(Arc::new(config));
                self.share.store(Arc::new(share));
                self.streams.store(Arc::new(streams));
            }
            Err(error) => tracing::error!(%error, "dynamic broker configuration has no effect"),
        }
        let (config, entries) = (self.current(), self.over_base(this_broker));
        let protection = Protection {
            entries: &entries,
            config: &config,
        };
        let at_start = listener_warnings(self.base.entries());
        let stray = listener_warnings(&entries).into_iter();
        let idle = this_broker.keys().filter_map(|name| protection.idle(name));
        for warning in stray.filter(|it| !at_start.contains(it)).chain(idle) {
            tracing::warn!("{warning}");
        }
        config
    }

    fn apply_cordon(&self, this_broker: &Entries) {
        let value = cordon::value(this_broker).or(cordon::value(self.base.entries()));
        let config = self.current();
        if let Err(error) = cordon::check(value, None, &config) {
            tracing::warn!(error, "a part of {CORDONED_LOG_DIRS} has no effect");
        }
        let dirs = Arc::new(cordon::cordoned(value, &config.log_dirs));
        if self.cordoned_log_dirs.swap(Arc::clone(&dirs)) != dirs {
            tracing::info!(?dirs, "the cordoned log directories have changed");
        }
    }

    fn over_base(&self, changes: &Entries) -> Entries {
        let mut entries = self.base.entries().clone();
        entries.extend(changes.clone());
        entries
    }

    /// Holds the assignment intervals that were set at run time to their bounds, which a restart may have moved since.
    /// Those in `changed` are being set now, and stay as they are to be judged.
    fn within_bounds(&self, mut entries: Entries, changed: &BTreeSet<String>) -> Entries {
        let of_consumers = self.current().consumer_groups.assignment_interval;
        let of_shares = self.share().groups.assignment_interval;
        let of_streams = self.streams().assignment_interval;
        for (key, bounds) in [
            (consumer_groups::ASSIGNMENT_INTERVAL, of_consumers),
            (share::ASSIGNMENT_INTERVAL, of_shares),
            (streams::ASSIGNMENT_INTERVAL, of_streams),
        ] {
            if let Some(text) = entries.get_mut(key).filter(|_| !changed.contains(key)) {
                *text = bounds.in_effect(text.trim().parse().ok()).to_string();
            }
        }
        entries
    }

    fn build(
        &self,
        all_brokers: &Entries,
        this_broker: &Entries,
    ) -> Result<(BrokerConfig, ShareConfig, StreamsConfig), ConfigError> {
        let base = self.base.entries();
        let current = self.current();
        let [this, all] = [this_broker, all_brokers]
            .map(|entries| self.within_bounds(entries.clone(), &BTreeSet::new()));
        let layers = Layers(vec![&this, &all, base]);
        let config = BrokerConfig {
            inter_broker_security: current.inter_broker_security.clone(),
            controller_security: current.controller_security.clone(),
            ..BrokerConfig::from_layers(&layers)?
        };
        if LISTENER_KEYS
            .iter()
            .any(|key| this_broker.contains_key(*key))
        {
            check_listeners(base, &config)?;
        }
        let share = ShareConfig::from_layers(&layers)?;
        Ok((config, share, StreamsConfig::from_layers(&layers)?))
    }

    /// Judges a change before it is written, as far as any node can: `entries` is what the resource holds after the
    /// change, `changed` the keys that the request names. Keys outside the table are let through, as in Kafka.
    ///
    /// # Errors
    /// A sentence for the client; the code is INVALID_REQUEST.
    pub fn validate(
        &self,
        scope: DynamicScope,
        entries: &BTreeMap<String, String>,
        changed: &BTreeSet<String>,
    ) -> Result<(), String> {
        for name in changed {
            let is_set = entries.contains_key(name);
            let key = match (keys::find(name), keys::find_for_listener(name)) {
                (Some(key), _) if is_set && is_only_for_listeners(key) => {
                    return Err(format!(
                        "These security configs can be dynamically updated only per-listener using the listener prefix: [{name}]"
                    ));
                }
                (Some(key), _) => key,
                (_, Some((_, key))) if keys::is_of_listener(key.name) => key,
                (_, Some((_, key))) if matches!(key.support, Support::NoCounterpart(_)) => key,
                (_, Some(_)) if is_set => return Err(format!("{name} is not supported yet")),
                _ => continue,
            };
            match (key.update_mode, key.support) {
                // Deleting `config.providers` is allowed, because Apache Kafka may have stored it.
                _ if name == CONFIG_PROVIDERS && !is_set => {}
                (UpdateMode::ReadOnly, _) => {
                    return Err(format!("Cannot update these configs dynamically: [{name}]"));
                }
                // An unsupported key may still be deleted.
                (_, Support::NotYet | Support::Refused) if is_set => {
                    return Err(format!("{name} is not supported yet"));
                }
                (UpdateMode::PerBroker, _) if scope == DynamicScope::AllBrokers => {
                    return Err(format!(
                        "Cannot update these configs at default cluster level, broker id must be specified: [{name}]"
                    ));
                }
                _ => {}
            }
            if let Some(text) = entries.get(name) {
                key.parse(text).map_err(|error| error.to_string())?;
                if is_unresolved_secret(name, text) {
                    return Err(format!(
                        "{name}: config providers are not asked at run time, so the text of the reference would be the secret"
                    ));
                }
            }
        }
        let usable = self.within_bounds(without_listeners(usable(entries, scope)), changed);
        BrokerConfig::from_layers(&Layers(vec![&usable, self.base.entries()]))
            .map(|_| ())
            .map_err(|error| error.to_string())
    }

    /// Checks a change that concerns this node against the listeners that it runs with, and returns the configuration
    /// that the change would give. `entries` replaces `all_brokers` or `this_broker`, as `scope` says.
    ///
    /// # Errors
    /// Those of [`validate`](Self::validate).
    pub fn after_change(
        &self,
        scope: DynamicScope,
        entries: &BTreeMap<String, String>,
        all_brokers: &BTreeMap<String, String>,
        this_broker: &BTreeMap<String, String>,
    ) -> Result<BrokerConfig, String> {
        let old_all = usable(all_brokers, DynamicScope::AllBrokers);
        let old_this = usable(this_broker, DynamicScope::Broker);
        let (all, mut this) = match scope {
            DynamicScope::AllBrokers => (usable(entries, scope), old_this.clone()),
            DynamicScope::Broker => (old_all, usable(entries, scope)),
        };
        // Stored listeners that no longer fit the file must not block other changes.
        if LISTENER_KEYS
            .iter()
            .all(|key| this.get(*key) == old_this.get(*key))
        {
            this = without_listeners(this);
        }
        let (changed, ..) = self.build(&all, &this).map_err(|error| error.to_string())?;
        cordon::check(cordon::value(&this), cordon::value(&old_this), &changed)?;
        let protection = Protection {
            entries: &self.over_base(entries),
            config: &changed,
        };
        let old = match scope {
            DynamicScope::AllBrokers => all_brokers,
            DynamicScope::Broker => this_broker,
        };
        let mut new = (entries.iter()).filter(|(name, value)| old.get(*name) != Some(value));
        if let Some(refusal) = new.find_map(|(name, value)| protection.unmet(name, value, false)) {
            return Err(refusal);
        }
        self.base.check_java_options(&changed)?;
        let checked = self.current().security.check_change(&changed.security);
        checked.map(|()| changed).map_err(|error| error.to_string())
    }

    /// What DescribeConfigs says of this broker, sorted by key: every key of the table, and those of the overrides and
    /// the file that are not in it.
    pub fn describe(
        &self,
        all_brokers: &BTreeMap<String, String>,
        this_broker: &BTreeMap<String, String>,
    ) -> Vec<BrokerConfigEntry> {
        let mut names: BTreeSet<&str> = keys::all()
            .filter(|key| !key.internal)
            .map(|key| key.name)
            .cold_collect();
        names.extend(self.base.entries().keys().map(String::as_str));
        names.extend(all_brokers.keys().map(String::as_str));
        names.extend(this_broker.keys().map(String::as_str));
        let sources = self.sources(all_brokers, this_broker);
        let node_id = self.current().node_id;
        names
            .into_iter()
            .map(|name| with_node_id(describe_key(name, &sources), node_id))
            .collect()
    }

    /// What DescribeConfigs says of the resource of all brokers: its own entries only.
    pub fn describe_all_brokers(
        &self,
        all_brokers: &BTreeMap<String, String>,
    ) -> Vec<BrokerConfigEntry> {
        let sources = [(ConfigSource::DynamicDefaultBroker, all_brokers)];
        all_brokers
            .keys()
            .map(|name| {
                let mut entry = describe_key(name, &sources);
                entry
                    .synonyms
                    .retain(|synonym| synonym.source == ConfigSource::DynamicDefaultBroker);
                entry
            })
            .collect()
    }

    /// The broker's part of a topic key's synonyms, the strongest first: for DescribeConfigs of topics.
    pub fn topic_synonyms(
        &self,
        topic_key: &str,
        all_brokers: &BTreeMap<String, String>,
        this_broker: &BTreeMap<String, String>,
    ) -> Vec<ConfigSynonym> {
        let names: Vec<&str> = topic_config_key(topic_key)
            .map(|key| key.synonyms.iter().map(|synonym| synonym.name).collect())
            .unwrap_or_default();
        synonyms(&names, &self.sources(all_brokers, this_broker))
    }

    /// As [`topic_synonyms`](Self::topic_synonyms), for a key of groups.
    pub fn group_synonyms(
        &self,
        group_key: &str,
        all_brokers: &BTreeMap<String, String>,
        this_broker: &BTreeMap<String, String>,
    ) -> Vec<ConfigSynonym> {
        let sources = self.sources(all_brokers, this_broker);
        if group_key != streams::group::ASSIGNOR {
            return synonyms(&[&format!("group.{group_key}")], &sources);
        }
        // The broker's list may have classes, and the group's key takes a name.
        let mut lists = synonyms(&[streams::ASSIGNORS], &sources);
        for list in &mut lists {
            list.value = Some(streams::STICKY_ASSIGNOR.to_owned());
        }
        lists
    }

    fn sources<'a>(
        &'a self,
        all_brokers: &'a Entries,
        this_broker: &'a Entries,
    ) -> [(ConfigSource, &'a Entries); 3] {
        [
            (ConfigSource::DynamicBroker, this_broker),
            (ConfigSource::DynamicDefaultBroker, all_brokers),
            (ConfigSource::StaticBroker, self.base.entries()),
        ]
    }
}

/// Whether a key changes at run time only with a listener's prefix.
fn is_only_for_listeners(key: &ConfigKey) -> bool {
    keys::is_of_security(key.name)
        && key.support == Support::Active
        && key.update_mode != UpdateMode::ReadOnly
}

/// Entries that take effect in this scope.
fn usable(entries: &BTreeMap<String, String>, scope: DynamicScope) -> Entries {
    entries
        .iter()
        .filter(|(name, text)| {
            let key = match (keys::find(name), keys::find_for_listener(name)) {
                (Some(key), _) if !is_only_for_listeners(key) => key,
                (_, Some((_, key))) if keys::is_of_listener(key.name) => key,
                _ => return false,
            };
            let changes = match key.update_mode {
                UpdateMode::ReadOnly => false,
                UpdateMode::PerBroker => scope == DynamicScope::Broker,
                UpdateMode::ClusterWide => true,
            };
            let usable = changes && key.parse(text).is_ok() && !is_unresolved_secret(name, text);
            if !usable {
                tracing::warn!(key = %name, "dynamic broker configuration entry has no effect");
            }
            usable
        })
        .map(|(name, text)| (name.clone(), text.clone()))
        .cold_collect()
}

#[cfg(test)]
#[path = "dynamic_tests.rs"]
mod tests;
