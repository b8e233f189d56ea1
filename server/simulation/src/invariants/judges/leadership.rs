//! An epoch of a partition means the same to the controller and to every replica.

use std::collections::BTreeMap;

use highwater_replication::runtime::partition::{Leadership, PartitionView, RoleView};
use highwater_storage::{BrokerId, LeaderEpoch, PartitionEpoch};

use crate::verdict::{Verdict, ensure};

#[derive(Default)]
pub(crate) struct LeadershipHistory {
    leaders: BTreeMap<LeaderEpoch, Option<BrokerId>>,
    isrs: BTreeMap<PartitionEpoch, Vec<BrokerId>>,
}

impl LeadershipHistory {
    pub(crate) fn is_outdated(&self, epoch: PartitionEpoch) -> bool {
        self.isrs
            .last_key_value()
            .is_some_and(|(newest, _)| *newest > epoch)
    }

    pub(crate) fn on_view(&mut self, node: i32, view: &PartitionView) -> Verdict {
        ensure!(
            view.is_leader() == (view.leader == Some(BrokerId(node))),
            "one-leader",
            "its role contradicts its metadata: {view:?}"
        );
        // What it knows of followers, and the produces that wait for them, date from `led_since`.
        if let RoleView::Leader { led_since, .. } = view.role {
            let mut epochs = self.leaders.range(led_since..view.leader_epoch);
            let other = epochs.find(|(_, leader)| leader.is_some_and(|leader| leader.0 != node));
            ensure!(
                other.is_none(),
                "one-leader",
                "it counts on having led from epoch {led_since} to {}, despite {other:?}",
                view.leader_epoch
            );
        }
        self.on_leadership(view)
    }

    pub(crate) fn on_leadership(&mut self, seen: &Leadership) -> Verdict {
        let Leadership {
            leader,
            leader_epoch,
            partition_epoch,
            isr,
            ..
        } = seen;
        let known = self.leaders.entry(*leader_epoch).or_insert(*leader);
        ensure!(
            known == leader,
            "one-leader",
            "both {known:?} and {leader:?} lead in epoch {leader_epoch}"
        );
        let known = self
            .isrs
            .entry(*partition_epoch)
            .or_insert_with(|| isr.clone());
        ensure!(
            known.len() == isr.len() && isr.iter().all(|id| known.contains(id)),
            "one-isr",
            "the ISR of partition epoch {partition_epoch} is both {known:?} and {isr:?}"
        );
        Ok(())
    }
}
