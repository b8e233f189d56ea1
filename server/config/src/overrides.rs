//! The broker settings that the metadata stores, and which of them can take effect.
//!
//! Apache Kafka or another release may have written them, and the node's own file may have changed since. So each is
//! judged by itself: one that cannot be used never takes the others with it, and never gives way to a default that
//! deletes more.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use highwater_security::sasl::Mechanism;
use highwater_types::log_config::TOPIC_CONFIG_KEYS;

use crate::dynamic::DynamicScope;
use crate::error::ConfigError;
use crate::key::{ConfigKey, Support, UpdateMode};
use crate::keys;
use crate::layers::Entries;
use crate::protection::is_unresolved_secret;
use crate::reconfiguration::LISTENER_KEYS;
use crate::security::MECHANISMS;
use crate::value::ConfigType;

/// The entries for all brokers, and those for this one.
#[derive(Debug, Clone, Default)]
pub(crate) struct Overrides {
    pub(crate) all_brokers: Entries,
    pub(crate) this_broker: Entries,
}

impl Overrides {
    /// Those of the stored entries that can take effect by themselves, with the values that they then have.
    pub(crate) fn usable(all_brokers: &Entries, this_broker: &Entries) -> Self {
        let usable = |entries: &Entries, scope| {
            let entries = entries.iter();
            entries
                .filter_map(|(name, text)| Some((name.clone(), in_effect(name, text, scope)?)))
                .collect()
        };
        Overrides {
            all_brokers: usable(all_brokers, DynamicScope::AllBrokers),
            this_broker: usable(this_broker, DynamicScope::Broker),
        }
    }

    pub(crate) fn of(&mut self, scope: DynamicScope) -> &mut Entries {
        match scope {
            DynamicScope::AllBrokers => &mut self.all_brokers,
            DynamicScope::Broker => &mut self.this_broker,
        }
    }

    /// Makes a request's change: the keys in `changed` get their values in `entries`, as given, or are removed.
    pub(crate) fn change(
        &mut self,
        scope: DynamicScope,
        entries: &Entries,
        changed: &BTreeSet<String>,
    ) {
        let own = self.of(scope);
        for name in changed {
            match entries.get(name).filter(|_| key_of(name).is_some()) {
                Some(text) => own.insert(name.clone(), text.clone()),
                None => own.remove(name),
            };
        }
    }

    /// Leaves out the entries with which `build` fails, and returns the others with the reasons for those.
    ///
    /// The first try has all entries. A part that fails is tried again in halves, so a few bad entries among many cost
    /// few tries. The listeners come last and together, since they need their protocols and keys. What has failed is
    /// tried again as long as others succeed, since it may have needed one of those.
    pub(crate) fn fitting(
        &self,
        mut build: impl FnMut(&Self) -> Result<(), ConfigError>,
    ) -> (Self, Vec<ConfigError>) {
        let all = (self.all_brokers.iter()).map(|entry| (DynamicScope::AllBrokers, entry));
        let this = (self.this_broker.iter()).map(|entry| (DynamicScope::Broker, entry));
        let (listeners, others): (Vec<_>, Vec<_>) = all
            .chain(this)
            .partition(|(_, (name, _))| LISTENER_KEYS.contains(&name.as_str()));
        let mut units = Vec::from_iter(others.chunks(1).chain([listeners.as_slice()]));
        let mut kept = Self::default();
        loop {
            let (mut failed, mut reasons) = (Vec::new(), Vec::new());
            let mut parts = vec![units.as_slice()];
            while let Some(part) = parts.pop() {
                let mut trial = kept.clone();
                for (scope, (name, text)) in part.iter().copied().flatten() {
                    trial.of(*scope).insert((*name).clone(), (*text).clone());
                }
                match (build(&trial), part) {
                    (Ok(()), _) => kept = trial,
                    (Err(reason), [unit]) => {
                        failed.push(*unit);
                        reasons.push(reason);
                    }
                    (Err(_), _) => {
                        let (first, second) = part.split_at(part.len() / 2);
                        parts.extend([second, first]);
                    }
                }
            }
            if failed.is_empty() || failed.len() == units.len() {
                return (kept, reasons);
            }
            units = failed;
        }
    }
}

/// The stored entries of one scope that do not act as they are written: by name, the stored text and the one in effect.
#[derive(Debug, Default)]
pub(crate) struct Corrections(BTreeMap<String, (String, Option<String>)>);

impl Corrections {
    /// Names outside the table of keys are not among them: as in Kafka, they are stored and shown, and mean nothing.
    pub(crate) fn between(stored: &Entries, in_effect: &Entries) -> Self {
        let is_known = |name: &str| keys::find(name).or_else(|| key_of(name)).is_some();
        let corrected = stored.iter().filter_map(|(name, text)| {
            let effect = in_effect.get(name);
            (effect != Some(text) && is_known(name))
                .then(|| (name.clone(), (text.clone(), effect.cloned())))
        });
        Corrections(corrected.collect())
    }

    pub(crate) fn warn(&self) {
        for (key, (_, effect)) in &self.0 {
            match effect {
                // No password is ever given another value.
                Some(in_effect) => tracing::warn!(
                    key,
                    in_effect,
                    "a stored dynamic broker config cannot be used as it is, so a different value is in effect"
                ),
                None => tracing::warn!(%key, "dynamic broker configuration entry has no effect"),
            }
        }
    }

    /// `stored` as it is in effect.
    pub(crate) fn correct<'a>(&self, stored: &'a Entries) -> Cow<'a, Entries> {
        let mut entries = Cow::Borrowed(stored);
        for (name, (text, effect)) in &self.0 {
            if stored.get(name) == Some(text) {
                match effect {
                    Some(effect) => entries.to_mut().insert(name.clone(), effect.clone()),
                    None => entries.to_mut().remove(name),
                };
            }
        }
        entries
    }
}

/// Whether a key changes at run time only with a listener's prefix.
pub(crate) fn is_only_for_listeners(key: &ConfigKey) -> bool {
    keys::is_of_security(key.name)
        && key.support == Support::Active
        && key.update_mode != UpdateMode::ReadOnly
}

/// The key that a stored entry of this name sets, if it sets one.
fn key_of(name: &str) -> Option<&'static ConfigKey> {
    match keys::find(name) {
        Some(key) => Some(key).filter(|key| !is_only_for_listeners(key)),
        None => Some(keys::find_for_listener(name)?.1).filter(|key| keys::is_of_listener(key.name)),
    }
}

/// The value with which a stored entry acts; `None` if it counts as not set.
fn in_effect(name: &str, text: &str, scope: DynamicScope) -> Option<String> {
    let key = key_of(name)?;
    let may_change = match key.update_mode {
        UpdateMode::ReadOnly => false,
        UpdateMode::PerBroker => scope == DynamicScope::Broker,
        UpdateMode::ClusterWide => true,
    };
    if !may_change || is_unresolved_secret(name, text) {
        return None;
    }
    // A mechanism that Highwater lacks must not bring back those of the file in place of the stored ones.
    if key.name == MECHANISMS {
        let items = distinct_items(text);
        let served = items.split(',').filter(|it| Mechanism::parse(it).is_ok());
        let served = Vec::from_iter(served).join(",");
        return (!served.is_empty()).then_some(served);
    }
    let is_supported = !matches!(key.support, Support::NotYet | Support::Refused);
    let is_usable = |text: &str| {
        key.parse(text)
            .is_ok_and(|value| is_supported || key.is_default(&value))
    };
    // A default of topics means what the topic's own setting would.
    let mut topic_keys = TOPIC_CONFIG_KEYS.iter();
    let topic_key = topic_keys.find(|of| of.synonyms.first().is_some_and(|it| it.name == name));
    if is_usable(text) && topic_key.is_none_or(|key| key.parse(text).is_ok()) {
        return Some(text.to_owned());
    }
    let text = match key.config_type {
        ConfigType::List => Cow::Owned(distinct_items(text)),
        _ => Cow::Borrowed(text),
    };
    match (topic_key, key.name) {
        (Some(topic_key), _) => topic_key.stored(&text).map(|value| value.to_string()),
        _ if is_usable(&text) => Some(text.into_owned()),
        (_, "producer.id.expiration.ms") => Some(i32::MAX.to_string()),
        (_, "transaction.partition.verification.enable") => Some(true.to_string()),
        _ => None,
    }
}

/// A list without its empty and repeated items, which Kafka accepted before 4.2.
fn distinct_items(list: &str) -> String {
    let mut seen = BTreeSet::from([""]);
    let items = list.split(',').map(str::trim);
    Vec::from_iter(items.filter(|item| seen.insert(item))).join(",")
}
