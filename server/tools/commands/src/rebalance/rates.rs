//! The throttle rates that a rebalance sets on brokers. A later run must distinguish them from rates that others have
//! set.
//!
//! The request that sets or deletes a rate also sets or deletes a *note*: a second key, which brokers store and ignore.
//!
//! ```text
//! leader.replication.throttled.rate=52428800
//! highwater.rebalance.leader.replication.throttled.rate.52428800=true
//! ```
//!
//! So the note stays with the rate, whatever happens to the broker and the topics. The rate is part of the note's name
//! because brokers hide the values of unknown keys.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use highwater_cluster_client::admin::{Cluster, KafkaError, ResourceType};
use highwater_tool_basics::error::warn;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;

use crate::reassign::{FOLLOWER_RATE, LEADER_RATE};

/// The sources of a setting that was made at run time.
const FOR_ONE_BROKER: i8 = 2;
const FOR_ALL_BROKERS: i8 = 3;

/// Brokers and the keys of their rates.
pub(super) type BrokerRates = BTreeSet<(i32, &'static str)>;

/// One of a broker's two rates.
#[derive(Debug)]
struct Rate {
    key: &'static str,
    /// The keys of this rate's notes.
    notes: Vec<String>,
    /// Whether the rate has a value without a matching note, which means that this tool did not set it.
    is_foreign: bool,
    is_for_all_brokers: bool,
}

impl Rate {
    fn among(key: &'static str, configs: &[DescribeConfigsResourceResult]) -> Self {
        let mut dynamic = configs
            .iter()
            .filter(|it| matches!(it.config_source, FOR_ONE_BROKER | FOR_ALL_BROKERS));
        let prefix = note(key, "");
        let notes = dynamic.clone().filter(|it| it.name.starts_with(&prefix));
        let notes = Vec::from_iter(notes.map(|it| it.name.to_string()));
        let value = dynamic.find(|it| *it.name == *key);
        let is_foreign = value
            .is_some_and(|it| !notes.contains(&note(key, it.value.as_deref().unwrap_or_default())));
        Rate {
            key,
            notes,
            is_foreign,
            is_for_all_brokers: value.is_some_and(|it| it.config_source == FOR_ALL_BROKERS),
        }
    }

    /// The command that deletes this rate of broker `id`.
    fn removal(&self, id: i32) -> String {
        let owner = if self.is_for_all_brokers {
            "--broker-defaults".to_owned()
        } else {
            format!("--broker {id}")
        };
        format!(
            "highwater configs --bootstrap-server HOST:PORT --alter {owner} --delete-config {}",
            self.key
        )
    }

    async fn both_of(cluster: &Cluster, id: i32) -> Result<[Self; 2], KafkaError> {
        let configs = cluster
            .describe_configs(ResourceType::Broker, &[&id.to_string()], false)
            .await?
            .concat();
        Ok([LEADER_RATE, FOLLOWER_RATE].map(|key| Rate::among(key, &configs)))
    }
}

fn note(key: &str, value: &str) -> String {
    format!("highwater.rebalance.{key}.{value}")
}

/// Whether an earlier run is known to have left a rate or note on broker `id`, which must be running.
pub(super) async fn are_left_on(cluster: &Cluster, id: i32) -> Result<bool> {
    let rates = Rate::both_of(cluster, id).await;
    if is_forbidden(&rates) {
        return Ok(false);
    }
    Ok(rates?.iter().any(|rate| !rate.notes.is_empty()))
}

/// Whether reading a broker's settings was denied. A run that throttles nothing needs no permission for that.
pub(super) fn is_forbidden<T>(settings: &Result<T, KafkaError>) -> bool {
    matches!(settings, Err(error) if error.is(ResponseError::ClusterAuthorizationFailed))
}

/// The rates of one run.
pub(super) struct Rates<'a> {
    cluster: &'a Cluster,
    bytes_per_second: String,
    /// The rates that this run may have set. A broker may not show them yet.
    set: BrokerRates,
    /// The rates that belong to this tool although they have no note.
    listed: BrokerRates,
}

impl<'a> Rates<'a> {
    pub(super) fn new(cluster: &'a Cluster, bytes_per_second: i64, listed: BrokerRates) -> Self {
        Rates {
            cluster,
            bytes_per_second: bytes_per_second.to_string(),
            set: BrokerRates::new(),
            listed,
        }
    }

    /// Sets the rates that nobody else has set.
    pub(super) async fn set(&mut self) -> Result<()> {
        for id in self.running().await? {
            let mut changes = BTreeMap::new();
            for rate in Rate::both_of(self.cluster, id).await? {
                let key = rate.key;
                if self.is_foreign(id, &rate) {
                    warn(&format!(
                        "Broker {id} keeps its {key}, which applies in place of --throttle. To remove it: {}",
                        rate.removal(id)
                    ));
                    continue;
                }
                changes.extend(rate.notes.into_iter().map(|old| (old, None)));
                changes.insert(note(key, &self.bytes_per_second), Some("true".to_owned()));
                changes.insert(key.to_owned(), Some(self.bytes_per_second.clone()));
                self.set.insert((id, key));
            }
            self.alter(id, changes).await?;
        }
        Ok(())
    }

    /// Removes the rates of this run and of earlier ones from all brokers that are running.
    pub(super) async fn remove(&self) -> Result<()> {
        let running = self.running().await?;
        for (id, key) in self.set.union(&self.listed) {
            if !running.contains(id) {
                let remedy = if self.set.contains(&(*id, key)) {
                    "If the broker returns, the next --execute removes this setting."
                } else {
                    "Delete this setting if the broker returns."
                };
                warn(&format!(
                    "Broker {id} is not running, so its {key} stays. {remedy}"
                ));
            }
        }
        // A broker that has only just failed is still listed, and must not keep the others throttled.
        let mut outcome = Ok(());
        for id in running {
            outcome = outcome.and(self.remove_from(id).await);
        }
        outcome
    }

    async fn remove_from(&self, id: i32) -> Result<()> {
        let rates = Rate::both_of(self.cluster, id).await;
        if is_forbidden(&rates) && self.set.is_empty() && self.listed.is_empty() {
            return Ok(());
        }
        let mut keys = Vec::new();
        for mut rate in rates? {
            if self.set.contains(&(id, rate.key)) {
                rate.notes.push(note(rate.key, &self.bytes_per_second));
            }
            let was_own = !rate.notes.is_empty() || self.listed.contains(&(id, rate.key));
            if was_own && !self.is_foreign(id, &rate) {
                keys.push(rate.key.to_owned());
            }
            keys.extend(rate.notes);
        }
        let changes = keys.into_iter().map(|key| (key, None));
        self.alter(id, changes.collect()).await
    }

    fn is_foreign(&self, id: i32, rate: &Rate) -> bool {
        rate.is_foreign && !self.listed.contains(&(id, rate.key))
    }

    async fn running(&self) -> Result<Vec<i32>> {
        let nodes = self.cluster.nodes().await?;
        Ok(nodes.iter().map(|node| node.id).collect())
    }

    async fn alter(&self, id: i32, changes: BTreeMap<String, Option<String>>) -> Result<()> {
        if !changes.is_empty() {
            let resource = (id.to_string(), changes.into_iter().collect());
            self.cluster
                .alter_configs(ResourceType::Broker, &[resource])
                .await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use highwater_wire::strings::text;

    use super::*;

    #[test]
    fn a_rate_is_removed_where_it_was_set() {
        for (source, owner) in [(2, "--broker 7 "), (3, "--broker-defaults ")] {
            let config = DescribeConfigsResourceResult::default()
                .with_name(LEADER_RATE.into())
                .with_config_source(source);
            assert!(
                Rate::among(LEADER_RATE, &[config])
                    .removal(7)
                    .contains(owner)
            );
        }
    }

    #[test]
    fn a_rate_is_foreign_unless_a_note_has_its_key_and_its_value() {
        let is_foreign = |source, noted: Option<(&str, &str)>| {
            let entry = |name: &str, source| {
                DescribeConfigsResourceResult::default()
                    .with_name(text(name))
                    .with_config_source(source)
            };
            let mut configs = vec![entry(LEADER_RATE, source).with_value(Some(text("100")))];
            configs.extend(noted.map(|(key, value)| entry(&note(key, value), 2)));
            Rate::among(LEADER_RATE, &configs).is_foreign
        };
        assert!(!is_foreign(2, Some((LEADER_RATE, "100"))));
        assert!(is_foreign(2, Some((LEADER_RATE, "1000"))));
        assert!(is_foreign(2, Some((FOLLOWER_RATE, "100"))));
        assert!(is_foreign(2, None));
        assert!(is_foreign(3, None));
        let built_in_default = 5;
        assert!(!is_foreign(built_in_default, None));
    }
}
