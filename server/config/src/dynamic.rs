//! Configuration that changes at run time (KIP-226), and what DescribeConfigs says of it.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arc_swap::ArcSwap;
use highwater_types::log_config::topic_config_key;

use crate::broker_config::{BrokerConfig, Objection};
use crate::cordon::{self, CORDONED_LOG_DIRS};
use crate::description::{BrokerConfigEntry, ConfigSource, ConfigSynonym, describe_key, synonyms};
use crate::error::ConfigError;
use crate::group_settings::{BrokerSettings, GroupKey};
use crate::kept;
use crate::key::{Support, UpdateMode};
use crate::keys;
use crate::layers::{Entries, Layers};
use crate::node::with_node_id;
use crate::overrides::{Corrections, Overrides, is_only_for_listeners};
use crate::protection::{Protection, is_unresolved_secret};
use crate::reconfiguration::{
    LISTENER_KEYS, check_listeners, check_restrictions, has_listener, without_listeners,
};
use crate::static_config::StaticConfig;
use crate::stray_keys::listener_warnings;
use crate::{consumer_groups, share, streams};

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
    /// What `base` gives by itself.
    started: Arc<BrokerConfig>,
    /// The values from earlier starts that stand in for what `base` leaves out.
    remembered: ArcSwap<Entries>,
    snapshot: ArcSwap<Snapshot>,
}

/// All that a change replaces, in one step.
#[derive(Debug)]
struct Snapshot {
    config: Arc<BrokerConfig>,
    /// How the stored entries for this broker, and those for all, differ from what is in effect.
    corrections: [Corrections; 2],
}

/// What some overrides would put into effect.
struct Built {
    config: BrokerConfig,
    objections: Vec<Objection>,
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
        let started = Arc::new(BrokerConfig::from_static(&base)?);
        cordon::check_at_start(&base, &started)?;
        let snapshot = ArcSwap::from_pointee(Snapshot {
            config: Arc::clone(&started),
            corrections: Default::default(),
        });
        Ok(DynamicConfig {
            base,
            started,
            remembered: ArcSwap::default(),
            snapshot,
        })
    }

    /// The configuration in effect.
    pub fn current(&self) -> Arc<BrokerConfig> {
        Arc::clone(&self.snapshot.load().config)
    }

    /// The names of the listeners that a dynamic config has added, moved or removed.
    pub fn changed_listeners(&self) -> BTreeSet<String> {
        let (before, now) = (&self.started.listeners, &self.current().listeners);
        (before.iter().chain(now))
            .filter(|listener| !before.contains(listener) || !now.contains(listener))
            .map(|listener| listener.name.clone())
            .collect()
    }

    /// Whether the file, the environment or the command line sets `key`.
    pub fn is_set_at_start(&self, key: &str) -> bool {
        self.base.entries().contains_key(key)
    }

    /// The settings of this start that decide what is kept, each with its value if that is to be remembered.
    pub fn written_data_settings(&self) -> Vec<(&'static str, Option<String>)> {
        kept::written(self.base.entries(), &self.started)
    }

    /// Takes the keys and values that the metadata remembers for this broker. They count from the next
    /// [`apply`](Self::apply) on. Returns whether that changes anything.
    pub fn remember(&self, values: &BTreeMap<&str, &str>) -> bool {
        let left_out = Arc::new(kept::left_out(self.base.entries(), values));
        self.remembered.swap(Arc::clone(&left_out)) != left_out
    }

    /// The remembered values that stand in for settings which this start leaves out.
    pub fn remembered(&self) -> Arc<BTreeMap<String, String>> {
        self.remembered.load_full()
    }

    /// Refuses an unknown key of this start that asks to keep more than is in force now.
    ///
    /// # Errors
    /// With the right spelling.
    pub fn check_dead_keys(&self) -> Result<(), ConfigError> {
        kept::check_dead_keys(self.base.entries(), &self.current())
    }

    /// Puts other overrides into effect: those of all brokers and those of this one, each as a whole.
    ///
    /// Each entry is judged by itself, so that a bad one in the metadata log does not undo the others. One that is
    /// unknown, that may not change at run time or that cannot be read has no effect, and is logged. If it decides what
    /// is deleted, the value that deletes nothing stands in for it. Returns the configuration now in effect.
    pub fn apply(
        &self,
        all_brokers: &BTreeMap<String, String>,
        this_broker: &BTreeMap<String, String>,
    ) -> Arc<BrokerConfig> {
        let mut built = None;
        let (kept, reasons) = self.usable(all_brokers, this_broker).fitting(|trial| {
            built = Some(self.build(trial, this_broker)?);
            Ok(())
        });
        for error in reasons {
            tracing::error!(%error, "a part of the dynamic broker configuration has no effect, because it cannot be applied on this broker");
        }
        let corrections = [
            Corrections::between(this_broker, &kept.this_broker),
            Corrections::between(all_brokers, &kept.all_brokers),
        ];
        corrections.iter().for_each(Corrections::warn);
        let before = self.current();
        let config = match built.map_or_else(|| self.build(&kept, this_broker), Ok) {
            Ok(built) => {
                for Objection { error, .. } in built.objections {
                    tracing::warn!(%error, "the stored dynamic broker configuration is in effect, although a request to set it now \
                         would be rejected");
                }
                Arc::new(built.config)
            }
            Err(error) => {
                tracing::error!(%error, "dynamic broker configuration has no effect");
                Arc::clone(&before)
            }
        };
        self.snapshot.store(Arc::new(Snapshot {
            config: Arc::clone(&config),
            corrections,
        }));
        self.report_cordon(&kept.this_broker, &before, &config);
        let entries = self.over_base(this_broker);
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

    /// Refuses to start if a restriction that Apache Kafka has stored for one of the file's listeners has no effect, as
    /// a restriction in the file would. `this_broker` must have been [applied](Self::apply).
    ///
    /// # Errors
    /// With the key to set.
    pub fn check_stored_restrictions(
        &self,
        this_broker: &BTreeMap<String, String>,
    ) -> Result<(), ConfigError> {
        let in_effect = self.snapshot.load().corrections[0].correct(this_broker);
        let layers = Layers(vec![&in_effect, self.base.entries()]);
        check_restrictions(this_broker, &layers, &self.current(), |name| {
            has_listener(&self.started, name)
        })
    }

    fn report_cordon(&self, this_broker: &Entries, before: &BrokerConfig, now: &BrokerConfig) {
        let value = cordon::value(this_broker).or(cordon::value(self.base.entries()));
        if let Err(error) = cordon::check(value, None, now) {
            tracing::warn!(error, "a part of {CORDONED_LOG_DIRS} has no effect");
        }
        let dirs = &now.cordoned_log_dirs;
        if *dirs != before.cordoned_log_dirs {
            tracing::info!(?dirs, "the cordoned log directories have changed");
        }
    }

    fn over_base(&self, changes: &Entries) -> Entries {
        let mut entries = self.base.entries().clone();
        entries.extend(changes.clone());
        entries
    }

    /// The stored entries that can take effect. Assignment intervals are held to their bounds, which a restart may
    /// have moved since they were set.
    fn usable(&self, all_brokers: &Entries, this_broker: &Entries) -> Overrides {
        let mut usable = Overrides::usable(all_brokers, this_broker);
        let current = self.current();
        let of_consumers = current.consumer_groups.assignment_interval;
        let of_shares = current.share.groups.assignment_interval;
        let of_streams = current.streams.assignment_interval;
        for (key, bounds) in [
            (consumer_groups::ASSIGNMENT_INTERVAL, of_consumers),
            (share::ASSIGNMENT_INTERVAL, of_shares),
            (streams::ASSIGNMENT_INTERVAL, of_streams),
        ] {
            let entries = [&mut usable.all_brokers, &mut usable.this_broker];
            for text in entries.into_iter().filter_map(|it| it.get_mut(key)) {
                *text = bounds.in_effect(text.trim().parse().ok()).to_string();
            }
        }
        usable
    }

    /// `stored` is all that the metadata has for this broker, whether it is among the `overrides` or not.
    fn build(&self, overrides: &Overrides, stored: &Entries) -> Result<Built, ConfigError> {
        let remembered = self.remembered();
        let layers = Layers(vec![
            &overrides.this_broker,
            &overrides.all_brokers,
            self.base.entries(),
            &remembered,
        ]);
        let (config, objections) = BrokerConfig::read(&layers)?;
        let current = self.current();
        let config = BrokerConfig {
            inter_broker_security: current.inter_broker_security.clone(),
            controller_security: current.controller_security.clone(),
            ..config
        };
        if (LISTENER_KEYS.iter()).any(|key| overrides.this_broker.contains_key(*key)) {
            check_listeners(self.base.entries(), &self.started, &config)?;
            let is_added =
                |name: &str| has_listener(&config, name) && !has_listener(&self.started, name);
            check_restrictions(stored, &layers, &config, is_added)?;
        }
        Ok(Built { config, objections })
    }

    /// Those of `overrides` that fit together, for judging a request: what has no effect cannot stand in its way.
    fn fitting(&self, overrides: &Overrides) -> Overrides {
        let build = |trial: &Overrides| self.build(trial, &Entries::new()).map(drop);
        overrides.fitting(build).0
    }

    /// The configuration after a request, unless it cannot be built or there is an objection to a `changed` key.
    fn build_requested(
        &self,
        overrides: &Overrides,
        stored: &Entries,
        changed: &BTreeSet<String>,
    ) -> Result<BrokerConfig, String> {
        let built = (self.build(overrides, stored)).map_err(|error| error.to_string())?;
        let mut objections = built.objections.iter();
        match objections.find(|it| it.keys.iter().any(|key| changed.contains(*key))) {
            Some(objection) => Err(objection.error.to_string()),
            None => Ok(built.config),
        }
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
        // Any key may be deleted, since Apache Kafka may have stored it.
        for (name, text) in entries.iter().filter(|(name, _)| changed.contains(*name)) {
            let key = match (keys::find(name), keys::find_for_listener(name)) {
                (Some(key), _) if is_only_for_listeners(key) => {
                    return Err(format!(
                        "These security configs can be dynamically updated only per-listener using the listener prefix: [{name}]"
                    ));
                }
                (Some(key), _) => key,
                (_, Some((_, key))) if keys::is_of_listener(key.name) => key,
                (_, Some((_, key))) if matches!(key.support, Support::NoCounterpart(_)) => key,
                (_, Some(_)) => return Err(format!("{name} is not supported yet")),
                _ => continue,
            };
            match (key.update_mode, key.support) {
                (UpdateMode::ReadOnly, _) => {
                    return Err(format!("Cannot update these configs dynamically: [{name}]"));
                }
                (_, Support::NotYet | Support::Refused) => {
                    return Err(format!("{name} is not supported yet"));
                }
                (UpdateMode::PerBroker, _) if scope == DynamicScope::AllBrokers => {
                    return Err(format!(
                        "Cannot update these configs at default cluster level, broker id must be specified: [{name}]"
                    ));
                }
                _ => {}
            }
            key.parse(text).map_err(|error| error.to_string())?;
            if is_unresolved_secret(name, text) {
                return Err(format!(
                    "{name}: config providers are not resolved in dynamic configs, so the literal text of the \
                     reference would be used as the secret"
                ));
            }
        }
        let (entries, nothing) = (without_listeners(entries.clone()), Entries::new());
        let mut unchanged = entries.clone();
        unchanged.retain(|name, _| !changed.contains(name));
        let mut after = self.fitting(&match scope {
            DynamicScope::AllBrokers => self.usable(&unchanged, &nothing),
            DynamicScope::Broker => self.usable(&nothing, &unchanged),
        });
        after.change(scope, &entries, changed);
        self.build_requested(&after, &nothing, changed).map(drop)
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
        let (old, stored) = match scope {
            DynamicScope::AllBrokers => (all_brokers, this_broker),
            DynamicScope::Broker => (this_broker, entries),
        };
        let names = entries.keys().chain(old.keys());
        let differs = |name: &&String| entries.get(*name) != old.get(*name);
        let mut names = BTreeSet::from_iter(names.filter(differs).cloned());
        // Stored listeners that no longer fit the file must not block other changes, so they are judged only when
        // one of their keys changes.
        let before = without_listeners(this_broker.clone());
        let before = self.fitting(&self.usable(all_brokers, &before));
        if scope == DynamicScope::Broker && LISTENER_KEYS.iter().any(|key| names.contains(*key)) {
            names.extend(LISTENER_KEYS.map(str::to_owned));
        }
        let mut after = before.clone();
        after.change(scope, entries, &names);
        let changed = self.build_requested(&after, stored, &names)?;
        let [cordoned, was_cordoned] = [&after, &before].map(|it| cordon::value(&it.this_broker));
        cordon::check(cordoned, was_cordoned, &changed)?;
        let protection = Protection {
            entries: &self.over_base(entries),
            config: &changed,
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
        let [this_broker, all_brokers] = self.in_effect(all_brokers, this_broker);
        let mut names: BTreeSet<&str> = keys::all()
            .filter(|key| !key.internal)
            .map(|key| key.name)
            .collect();
        names.extend(self.base.entries().keys().map(String::as_str));
        names.extend(all_brokers.keys().map(String::as_str));
        names.extend(this_broker.keys().map(String::as_str));
        let remembered = self.remembered();
        let sources = self.sources(&all_brokers, &this_broker, &remembered);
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
        let all_brokers = self.snapshot.load().corrections[1].correct(all_brokers);
        let sources = [(ConfigSource::DynamicDefaultBroker, &*all_brokers)];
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
        let [this_broker, all_brokers] = self.in_effect(all_brokers, this_broker);
        synonyms(
            &names,
            &self.sources(&all_brokers, &this_broker, &self.remembered()),
        )
    }

    /// As [`topic_synonyms`](Self::topic_synonyms), for a key of groups.
    pub fn group_synonyms(
        &self,
        group_key: &str,
        all_brokers: &BTreeMap<String, String>,
        this_broker: &BTreeMap<String, String>,
    ) -> Vec<ConfigSynonym> {
        let [this_broker, all_brokers] = self.in_effect(all_brokers, this_broker);
        let remembered = self.remembered();
        let sources = self.sources(&all_brokers, &this_broker, &remembered);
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

    /// The value in effect for a group that has `text` stored for `key`; `None` if it counts as not set.
    pub fn group_value(&self, key: GroupKey, text: &str) -> Option<String> {
        let current = self.current();
        let broker = BrokerSettings {
            consumers: &current.consumer_groups,
            shares: &current.share,
            streams: &current.streams,
        };
        key.in_effect(text, broker)
    }

    /// The stored entries for this broker and those for all, as they are in effect.
    fn in_effect<'a>(
        &self,
        all_brokers: &'a Entries,
        this_broker: &'a Entries,
    ) -> [Cow<'a, Entries>; 2] {
        let [of_this, of_all] = &self.snapshot.load().corrections;
        [of_this.correct(this_broker), of_all.correct(all_brokers)]
    }

    fn sources<'a>(
        &'a self,
        all_brokers: &'a Entries,
        this_broker: &'a Entries,
        remembered: &'a Entries,
    ) -> [(ConfigSource, &'a Entries); 4] {
        [
            (ConfigSource::DynamicBroker, this_broker),
            (ConfigSource::DynamicDefaultBroker, all_brokers),
            (ConfigSource::StaticBroker, self.base.entries()),
            (ConfigSource::StaticBroker, remembered),
        ]
    }
}

#[cfg(test)]
mod tests;
