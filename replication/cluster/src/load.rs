//! How many replicas each broker has, and of how many partitions it is the preferred leader.

use std::collections::BTreeMap;

use highwater_types::BrokerId;

/// The counts of one broker.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Load {
    pub(super) leaders: usize,
    pub(super) replicas: usize,
}

/// The counts of all brokers. One without replicas has no entry, so that equal counts compare as equal.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Loads(BTreeMap<BrokerId, Load>);

impl Loads {
    /// The replica and leader counts of `broker`; zero if it has no replicas.
    pub(super) fn of(&self, broker: BrokerId) -> Load {
        self.0.get(&broker).copied().unwrap_or_default()
    }

    /// Counts a partition on these brokers, the preferred leader first.
    pub(super) fn add(&mut self, replicas: impl IntoIterator<Item = BrokerId>) {
        for (position, broker) in replicas.into_iter().enumerate() {
            let load = self.0.entry(broker).or_default();
            load.leaders += usize::from(position == 0);
            load.replicas += 1;
        }
    }

    /// Stops counting a partition that was [added](Self::add) with these replicas.
    pub(super) fn remove(&mut self, replicas: impl IntoIterator<Item = BrokerId>) {
        for (position, broker) in replicas.into_iter().enumerate() {
            let load = self.0.entry(broker).or_default();
            debug_assert!(load.replicas > 0, "only a counted partition is removed");
            load.leaders -= usize::from(position == 0);
            load.replicas -= 1;
            if load.replicas == 0 {
                self.0.remove(&broker);
            }
        }
    }
}
