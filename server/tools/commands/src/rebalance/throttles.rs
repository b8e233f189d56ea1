//! The throttles of a rebalance. The tool must distinguish them from other throttles, even after it was killed.
//!
//! The [rates](super::rates) are marked by notes. A topic's list of throttled replicas gets a marker entry with an
//! impossible partition number, and the entries before the marker belong to the tool:
//!
//! ```text
//! 3:1,3:2,2147483647:2147483647,7:1
//! ```

use std::collections::BTreeSet;

use anyhow::Result;
use highwater_cluster_client::admin::{Cluster, ConfigChanges, ResourceType, TopicPartition};

use super::Move;
use super::rates::{BrokerRates, Rates};
use super::survey::{TopicSettings, UNKNOWN_TOPIC, topic_settings};
use crate::reassign::{FOLLOWER_RATE, FOLLOWER_REPLICAS, LEADER_RATE, LEADER_REPLICAS};

/// The partition number of the list entries in which earlier releases recorded a broker's rate.
const NOTE: i32 = i32::MAX;
/// The marker that follows the tool's own entries.
const END: &str = "2147483647:2147483647";

/// The leader side or the follower side of a replication throttle.
struct Side {
    rate: &'static str,
    list: &'static str,
    brokers: fn(&Move) -> Vec<i32>,
}

impl Side {
    /// The partitions and brokers that a topic's list needs for these moves.
    fn entries(&self, topic: &str, moves: &[&Move]) -> Vec<(i32, i32)> {
        let mut entries = Vec::new();
        for one in moves.iter().filter(|it| it.name.topic == topic) {
            let brokers = (self.brokers)(one).into_iter();
            entries.extend(brokers.map(|id| (one.name.partition, id)));
        }
        entries
    }
}

const SIDES: [Side; 2] = [
    Side {
        rate: LEADER_RATE,
        list: LEADER_REPLICAS,
        brokers: |it| it.from.clone(),
    },
    Side {
        rate: FOLLOWER_RATE,
        list: FOLLOWER_REPLICAS,
        brokers: |it| it.added().collect(),
    },
];

/// The throttles of this tool that are in the topics' lists.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Leftovers {
    pub(super) topics: BTreeSet<String>,
    /// The partitions that an earlier run was moving.
    pub(super) partitions: BTreeSet<TopicPartition>,
    rates: BrokerRates,
}

impl Leftovers {
    pub(super) fn of(settings: &TopicSettings) -> Self {
        let mut found = Self::default();
        for (topic, values) in settings {
            for side in &SIDES {
                let Some((own, _)) = values.get(side.list).and_then(|it| it.split_once(END)) else {
                    continue;
                };
                found.topics.insert(topic.clone());
                for (partition, broker) in entries(own).filter_map(pair) {
                    match partition {
                        NOTE => found.rates.insert((broker, side.rate)),
                        _ => found
                            .partitions
                            .insert(TopicPartition::new(topic, partition)),
                    };
                }
            }
        }
        found
    }
}

fn entries(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|it| !it.is_empty())
}

fn pair(entry: &str) -> Option<(i32, i32)> {
    let (partition, broker) = entry.split_once(':')?;
    Some((partition.parse().ok()?, broker.parse().ok()?))
}

/// The list with `own` in place of the tool's earlier entries; `None` if nothing is left.
fn rewritten(list: &str, own: &[(i32, i32)]) -> Option<String> {
    let others = list.split_once(END).map_or(list, |(_, others)| others);
    let others = Vec::from_iter(entries(others));
    let mut all = Vec::new();
    // `*` already throttles every replica, and cannot be combined with other entries.
    if !own.is_empty() && others != ["*"] {
        let own = own
            .iter()
            .map(|(partition, id)| format!("{partition}:{id}"));
        all.extend(own.filter(|entry| !others.contains(&entry.as_str())));
        all.push(END.to_owned());
    }
    all.extend(others.into_iter().map(str::to_owned));
    (!all.is_empty()).then(|| all.join(","))
}

/// The throttles of one run.
pub(super) struct Throttles<'a> {
    cluster: &'a Cluster,
    /// The topics whose lists may have entries of the tool.
    topics: BTreeSet<String>,
    rates: Rates<'a>,
    are_rates_set: bool,
}

impl<'a> Throttles<'a> {
    /// Takes over the throttles that earlier runs have left.
    pub(super) fn new(cluster: &'a Cluster, bytes_per_second: i64, left: &Leftovers) -> Self {
        Throttles {
            cluster,
            topics: left.topics.clone(),
            rates: Rates::new(cluster, bytes_per_second, left.rates.clone()),
            are_rates_set: false,
        }
    }

    /// Throttles these moves and no others; without any, removes all of the tool's throttles.
    ///
    /// Partitions that are not moving stay out of the lists, since what they replicate would count against the rate.
    pub(super) async fn cover(&mut self, moves: &[&Move]) -> Result<()> {
        if moves.is_empty() {
            let removed = self.rates.remove().await;
            return removed.and(self.write_lists(moves).await);
        }
        if !self.are_rates_set {
            self.rates.set().await?;
            self.are_rates_set = true;
        }
        self.write_lists(moves).await
    }

    async fn write_lists(&mut self, moves: &[&Move]) -> Result<()> {
        let moving = BTreeSet::from_iter(moves.iter().map(|it| it.name.topic.clone()));
        self.topics.extend(moving.iter().cloned());
        let topics = Vec::from_iter(self.topics.iter().map(String::as_str));
        let mut changes = Vec::new();
        for (topic, values) in topic_settings(self.cluster, &topics).await? {
            let lists = SIDES.iter().map(|side| {
                let list = values.get(side.list).map_or("", String::as_str);
                let own = side.entries(&topic, moves);
                (side.list.to_owned(), rewritten(list, &own))
            });
            let lists: ConfigChanges = lists.collect();
            changes.push((topic, lists));
        }
        match self
            .cluster
            .alter_configs(ResourceType::Topic, &changes)
            .await
        {
            Err(error) if error.is(UNKNOWN_TOPIC) => {}
            altered => altered?,
        }
        self.topics = moving;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_is_as_it_was_once_the_own_entries_are_gone() {
        for before in ["", "*", "7:1", "3:1,7:1"] {
            let first = rewritten(before, &[(3, 1), (NOTE, 1)]).expect("a list");
            let second = rewritten(&first, &[(4, 2), (NOTE, 1)]).expect("a list");
            assert_eq!(rewritten(&second, &[]).unwrap_or_default(), before);
        }
        assert_eq!(rewritten("*", &[(3, 1)]).as_deref(), Some("*"));
    }

    #[test]
    fn a_later_run_finds_only_what_an_earlier_one_has_set() {
        let list = rewritten("7:1", &[(3, 1), (NOTE, 2)]).expect("a list");
        let topic = |name: &str, list: &str| {
            (
                name.to_owned(),
                [(LEADER_REPLICAS.to_owned(), list.to_owned())].into(),
            )
        };
        let expected = Leftovers {
            topics: ["ours".to_owned()].into(),
            partitions: [TopicPartition::new("ours", 3)].into(),
            rates: [(2, LEADER_RATE)].into(),
        };
        let settings = [topic("ours", &list), topic("theirs", "0:1")].into();
        assert_eq!(Leftovers::of(&settings), expected);
    }
}
