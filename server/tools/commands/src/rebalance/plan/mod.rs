//! Where the replicas of a cluster should be. Pure: the same cluster gives the same plan.
//!
//! A round empties the drained brokers, and evens out replicas, leaders and bytes. Rounds follow each other as long as
//! they leave the cluster more even. What a round does depends only on where the replicas are when it starts, so a
//! cluster that has followed a plan gets an empty one.

mod counts;
mod exchanges;
mod factor;
mod layout;
mod steps;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;

use anyhow::{Context as _, Result, ensure};
use highwater_cluster_client::admin::TopicPartition;

pub(super) use self::factor::FactorChange;
use self::layout::{Layout, Role};

/// What a plan may do with a broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BrokerState {
    /// The broker receives its share of replicas.
    Open,
    /// The broker's partitions stay unchanged, because the controller rejects every replica list that includes the
    /// broker.
    Cordoned,
    /// All replicas move off the broker.
    Drained,
}

/// A broker that runs, or that is drained.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Broker {
    pub(super) id: i32,
    /// All brokers without a rack count as one rack.
    pub(super) rack: Option<String>,
    pub(super) state: BrokerState,
}

/// A partition before the plan is applied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Partition {
    pub(super) name: TopicPartition,
    /// The ids of the replicas' brokers, with the preferred leader first.
    pub(super) replicas: Vec<i32>,
    /// The brokers on which replicas of this topic are observers. A plan neither adds nor moves an observer.
    pub(super) observers: Vec<i32>,
    /// The replicas that are not in the ISR.
    pub(super) out_of_sync: Vec<i32>,
    /// The size of one replica.
    pub(super) bytes: u64,
    /// Whether the partition has no leader or has an offline replica, so that a reassignment would never finish.
    pub(super) is_offline: bool,
    /// Whether the size of the cluster decides the number of replicas, so that a drain may lower it.
    pub(super) follows_cluster_size: bool,
}

/// Which counts are evened out at the expense of the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Priority {
    /// Each broker's counts per topic.
    Topics,
    /// Each broker's counts over all topics.
    Totals,
}

/// The totals are balanced last, so they take precedence. Topics are balanced first, so that a topic ends up uneven
/// only if nothing else balances the totals.
const PRIORITIES: [Priority; 2] = [Priority::Topics, Priority::Totals];

/// The replicas that each of the partitions should have, in their order.
///
/// # Errors
/// When a replica is on none of `brokers`, or cannot leave a drained one.
pub(super) fn plan(brokers: &[Broker], partitions: &[Partition]) -> Result<Vec<Vec<i32>>> {
    let mut layout = Layout::new(brokers, partitions)?;
    factor::fit_to_cluster(&mut layout);
    loop {
        layout.start_round();
        let (targets, unevenness) = (layout.targets(), layout.unevenness());
        drain(&mut layout)?;
        for priority in PRIORITIES {
            counts::even_out(&mut layout, Role::Replica, priority);
        }
        for priority in PRIORITIES {
            counts::even_out(&mut layout, Role::Leader, priority);
            // Exchanges cost additional moves, so they are used only when reordering replicas is not enough.
            exchanges::even_out_leaders(&mut layout, priority);
        }
        while exchanges::even_out_bytes(&mut layout) {}
        if layout.unevenness() >= unevenness {
            return Ok(targets);
        }
    }
}

/// Moves every replica off the drained brokers, the largest first.
fn drain(layout: &mut Layout<'_>) -> Result<()> {
    let mut partitions = Vec::from_iter(0..layout.partitions.len());
    partitions.sort_by_key(|partition| Reverse(layout.bytes(*partition)));
    let brokers = layout.brokers.iter().enumerate();
    for (from, broker) in brokers.filter(|(_, broker)| broker.state == BrokerState::Drained) {
        for &partition in &partitions {
            let placed = &layout.partitions[partition];
            let Partition { name, replicas, .. } = placed.found;
            if !replicas.contains(&broker.id) {
                continue;
            }
            let refusal = format!("Cannot drain broker {}: {name}", broker.id);
            ensure!(
                !placed.found.is_offline,
                "{refusal} has no leader, or a replica that is offline."
            );
            ensure!(
                !placed.is_fixed,
                "{refusal} is also on a cordoned broker. Drain that broker too, or uncordon it."
            );
            if !placed.voters.contains(&from) {
                continue;
            }
            let free = layout.open().filter(|to| layout.may_take(partition, *to));
            let to = free.min_by_key(|&to| {
                (
                    layout.rack_mates(partition, from, to),
                    layout.of_topic(partition, to).replicas,
                    layout.totals[to].replicas,
                    layout.totals[to].bytes,
                )
            });
            let to = to.with_context(|| {
                let count = replicas.len();
                format!(
                    "{refusal} has {count} replica(s), and too few brokers would be left for them. \
                     Add a broker, or lower the topic's --replication-factor."
                )
            })?;
            layout.pass(Role::Replica, partition, from, to);
        }
    }
    Ok(())
}
