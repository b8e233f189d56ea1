//! A plan that changes the replication factor of some topics. It copies only the replicas that are missing, and those
//! of drained brokers.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};

use super::layout::{Freedom, Layout, Role};
use super::{Broker, BrokerState, Partition, Priority, counts, drain};

/// The replication factor that some topics are to get.
#[derive(Debug, Clone)]
pub(in crate::rebalance) struct FactorChange {
    pub(in crate::rebalance) topics: BTreeSet<String>,
    /// Observers count, as they do when a topic is created.
    pub(in crate::rebalance) factor: usize,
}

impl FactorChange {
    /// The replicas that each of the partitions should have, in their order.
    ///
    /// # Errors
    /// Those of [`plan`](super::plan), and when a partition cannot get this many replicas.
    pub(in crate::rebalance) fn plan(
        &self,
        brokers: &[Broker],
        partitions: &[Partition],
    ) -> Result<Vec<Vec<i32>>> {
        let mut layout = Layout::new(brokers, partitions)?;
        fit_to_cluster(&mut layout);
        for partition in 0..partitions.len() {
            let placed = &mut layout.partitions[partition];
            if self.topics.contains(&placed.found.name.topic) {
                placed.freedom = Freedom::NoFurtherCopy;
                resize(&mut layout, partition, self.factor)?;
            } else {
                placed.freedom = Freedom::None;
            }
        }
        drain(&mut layout)?;
        layout.start_round();
        // The chosen topics are not made uneven to make up for the others.
        for role in [Role::Replica, Role::Leader] {
            counts::even_out(&mut layout, role, Priority::Topics);
        }
        Ok(layout.targets())
    }
}

/// Removes the drained replicas for which no broker is left, in the partitions that follow the size of the cluster.
pub(super) fn fit_to_cluster(layout: &mut Layout<'_>) {
    for partition in 0..layout.partitions.len() {
        let found = layout.partitions[partition].found;
        if !found.follows_cluster_size {
            continue;
        }
        let can_vote = |broker: &&Broker| {
            broker.state != BrokerState::Drained && !found.observers.contains(&broker.id)
        };
        let brokers_left = layout.brokers.iter().filter(can_vote).count();
        remove_voters_beyond(layout, partition, brokers_left.max(1));
    }
}

/// Adds or removes voters until the partition has `factor` replicas.
fn resize(layout: &mut Layout<'_>, partition: usize, factor: usize) -> Result<()> {
    let placed = &layout.partitions[partition];
    let (voters, observers) = (placed.voters.len(), placed.observers.len());
    let replicas = voters + observers;
    if replicas == factor {
        return Ok(());
    }
    let refusal = format!("Cannot give {} {factor} replica(s)", placed.found.name);
    ensure!(
        !placed.found.is_offline,
        "{refusal}: it has no leader, or a replica that is offline."
    );
    ensure!(
        !placed.is_fixed,
        "{refusal}: it is on a cordoned broker. Drain that broker, or uncordon it."
    );
    ensure!(
        factor > observers,
        "{refusal}: it has {observers} observer(s), and needs a replica that can lead."
    );
    for count in replicas..factor {
        let broker = best_to_add(layout, partition)
            .with_context(|| format!("{refusal}: only {count} broker(s) can hold one."))?;
        layout.add_voter(partition, broker);
    }
    remove_voters_beyond(layout, partition, factor - observers);
    Ok(())
}

fn remove_voters_beyond(layout: &mut Layout<'_>, partition: usize, count: usize) {
    while layout.partitions[partition].voters.len() > count
        && let Some(broker) = best_to_remove(layout, partition)
    {
        layout.remove_voter(partition, broker);
    }
}

fn best_to_add(layout: &Layout<'_>, partition: usize) -> Option<usize> {
    let free = layout.open().filter(|to| layout.may_take(partition, *to));
    free.min_by_key(|&broker| {
        (
            layout.rack_mates(partition, broker, broker),
            layout.of_topic(partition, broker).replicas,
            layout.totals[broker].replicas,
            layout.totals[broker].bytes,
        )
    })
}

fn best_to_remove(layout: &Layout<'_>, partition: usize) -> Option<usize> {
    let placed = &layout.partitions[partition];
    placed.voters.iter().copied().max_by_key(|&broker| {
        let Broker { id, state, .. } = &layout.brokers[broker];
        (
            *state == BrokerState::Drained,
            layout.rack_mates(partition, broker, broker),
            placed.found.out_of_sync.contains(id),
            !layout.leads(broker, partition),
            layout.of_topic(partition, broker).replicas,
            layout.totals[broker].bytes,
        )
    })
}
