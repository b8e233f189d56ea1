//! Where the faults have gone beyond what replication can cover.
//!
//! A committed record is on at least `min.insync.replicas` nodes. So it may be gone only if that many nodes lost data
//! before the cluster had become whole again, or if an unclean election was allowed.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

/// What a topic's settings promise.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Guarantee {
    /// At most the number of replicas.
    pub(crate) min_insync_replicas: usize,
    /// `flush.messages=1`.
    pub(crate) is_flushed: bool,
    pub(crate) allows_unclean_election: bool,
}

/// What a node lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Loss {
    Unsynced,
    Synced,
}

/// Losses between which the cluster was never whole.
#[derive(Debug, Default)]
struct Episode(BTreeMap<i32, Loss>);

impl Episode {
    fn exceeds(&self, guarantee: Guarantee) -> bool {
        let harms = |loss: &&Loss| **loss == Loss::Synced || !guarantee.is_flushed;
        self.0.values().filter(harms).count() >= guarantee.min_insync_replicas
    }
}

#[derive(Debug, Default)]
struct State {
    topics: BTreeMap<String, Guarantee>,
    /// When each node last started.
    starts: BTreeMap<i32, u64>,
    open: Episode,
    /// With the times at which they ended.
    healed: Vec<(u64, Episode)>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Exposure(Arc<Mutex<State>>);

impl Exposure {
    /// To be called before the settings can take effect. The weakest that were ever declared count.
    pub(crate) fn declare_topic(&self, name: &str, new: Guarantee) {
        let mut state = self.0.lock();
        let known = state.topics.entry(name.to_owned()).or_insert(new);
        known.min_insync_replicas = known.min_insync_replicas.min(new.min_insync_replicas);
        known.is_flushed &= new.is_flushed;
        known.allows_unclean_election |= new.allows_unclean_election;
    }

    /// Some committed records of the topic are left on so few nodes; with 0 they are given up.
    pub(crate) fn limit_copies(&self, name: &str, copies: usize) {
        let guarantee = Guarantee {
            min_insync_replicas: copies.max(1),
            is_flushed: true,
            allows_unclean_election: copies == 0,
        };
        self.declare_topic(name, guarantee);
    }

    pub(crate) fn on_start(&self, node: i32, now_ms: u64) {
        self.0.lock().starts.insert(node, now_ms);
    }

    /// What the node held only in memory before this time is gone.
    pub(crate) fn started_ms(&self, node: i32) -> u64 {
        self.0.lock().starts.get(&node).copied().unwrap_or(0)
    }

    pub(crate) fn on_loss(&self, node: i32, loss: Loss) {
        let mut state = self.0.lock();
        let known = state.open.0.entry(node).or_insert(loss);
        *known = loss.max(*known);
    }

    /// The nodes that have lost data since the cluster was last whole.
    pub(crate) fn damaged_nodes(&self) -> Vec<i32> {
        self.0.lock().open.0.keys().copied().collect()
    }

    /// The nodes that were damaged at some time from `since_ms` on.
    pub(crate) fn damaged_since(&self, since_ms: u64) -> Vec<i32> {
        let state = self.0.lock();
        let later = state.healed.iter().filter(|(at, _)| *at >= since_ms);
        let episodes = later.map(|(_, episode)| episode).chain([&state.open]);
        episodes
            .flat_map(|episode| episode.0.keys().copied())
            .collect()
    }

    pub(crate) fn on_healed(&self, now_ms: u64) {
        let mut state = self.0.lock();
        let episode = std::mem::take(&mut state.open);
        state.healed.push((now_ms, episode));
    }

    /// Whether what was committed at `since_ms` may be gone by now without a fault of the product.
    pub(crate) fn may_have_lost(&self, topic: &str, since_ms: u64) -> bool {
        let state = self.0.lock();
        let mut later = state.healed.iter().filter(|(at, _)| *at >= since_ms);
        state.topics.get(topic).is_some_and(|&guarantee| {
            guarantee.allows_unclean_election
                || state.open.exceeds(guarantee)
                || later.any(|(_, episode)| episode.exceeds(guarantee))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exposure(is_flushed: bool) -> Exposure {
        let exposure = Exposure::default();
        let guarantee = Guarantee {
            min_insync_replicas: 2,
            is_flushed,
            allows_unclean_election: false,
        };
        exposure.declare_topic("t", guarantee);
        exposure
    }

    #[test]
    fn only_losses_of_different_nodes_without_healing_between_add_up() {
        let exposure = exposure(false);
        exposure.on_loss(1, Loss::Synced);
        exposure.on_healed(10);
        exposure.on_loss(2, Loss::Unsynced);
        exposure.on_loss(2, Loss::Synced);
        assert!(!exposure.may_have_lost("t", 0));
        exposure.on_loss(3, Loss::Unsynced);
        exposure.on_healed(20);
        assert!(exposure.may_have_lost("t", 20));
        assert!(!exposure.may_have_lost("t", 21));
    }

    #[test]
    fn a_flushed_topic_survives_a_power_cut_of_all() {
        let exposure = exposure(true);
        (1..=3).for_each(|node| exposure.on_loss(node, Loss::Unsynced));
        exposure.on_loss(1, Loss::Synced);
        assert!(!exposure.may_have_lost("t", 0));
        exposure.on_loss(2, Loss::Synced);
        assert!(exposure.may_have_lost("t", 0));
    }

    #[test]
    fn a_loss_is_known_after_it_has_healed() {
        let exposure = exposure(false);
        exposure.on_loss(1, Loss::Unsynced);
        exposure.on_healed(10);
        exposure.on_loss(2, Loss::Unsynced);
        assert_eq!(exposure.damaged_since(10), [1, 2]);
        assert_eq!(exposure.damaged_since(11), [2]);
    }
}
