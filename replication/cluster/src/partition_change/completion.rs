//! When a change of a partition completes its reassignment.

use highwater_types::BrokerId;

use super::{LastResort, PartitionChangeBuilder, is_cancelled};

impl PartitionChangeBuilder<'_> {
    /// Completes a reassignment, by dropping the replicas that it removes, once those that stay
    /// [can take over](Self::can_take_over). A cancelled one completes once they
    /// [have enough copies](Self::have_enough_copies).
    pub(super) fn complete_reassignment(&mut self, last_resort: LastResort) {
        if self.next.removing_replicas.is_empty() && self.next.adding_replicas.is_empty() {
            return;
        }
        let stays = |id: &&BrokerId| !self.next.removing_replicas.contains(id);
        // A replica that is about to be elected uncleanly stays until the others have copied it.
        if last_resort.broker().is_some_and(|leader| !stays(&&leader)) {
            return;
        }
        let isr: Vec<BrokerId> = self.next.isr.iter().filter(stays).copied().collect();
        let replicas: Vec<BrokerId> = self.next.replicas.iter().filter(stays).copied().collect();
        let is_complete = if is_cancelled(&self.next.adding_replicas, &self.next.removing_replicas)
        {
            self.have_enough_copies(&replicas)
        } else {
            self.can_take_over(&replicas, &isr)
        };
        if !is_complete {
            return;
        }
        self.next.isr = isr;
        self.next.replicas = replicas;
        self.next.removing_replicas.clear();
        self.next.adding_replicas.clear();
    }

    /// Whether the `staying` replicas, of which `isr` are in sync, no longer need the others.
    ///
    /// The added ones must be in sync, and all must if the partition gets fewer replicas
    /// (KAFKA-19975). Unlike in Kafka, `isr` must also reach the minimum, or completing would stop
    /// writes. Observers are never in sync, so they are neither counted nor waited for.
    fn can_take_over(&self, staying: &[BrokerId], isr: &[BrokerId]) -> bool {
        let (rules, adding) = (self.rules, &self.next.adding_replicas);
        let gets_fewer =
            rules.potential_isr(adding) < rules.potential_isr(&self.next.removing_replicas);
        let is_awaited =
            |id: &&BrokerId| !rules.is_observer(**id) && (gets_fewer || adding.contains(id));
        staying.iter().filter(is_awaited).all(|id| isr.contains(id))
            && isr.len() >= rules.effective_min_isr(staying).max(1)
    }

    /// Whether at least `min.insync.replicas` of the `staying` replicas have every committed
    /// record, so that the others can be removed.
    ///
    /// An eligible leader replica has those records too, but it is usually down, and its disk may
    /// be the reason. So it counts only if none of the replicas to be removed is in sync or
    /// eligible.
    fn have_enough_copies(&self, staying: &[BrokerId]) -> bool {
        let is_in_sync = |id: &BrokerId| self.next.isr.contains(id);
        let is_eligible = |id: &BrokerId| {
            (self.next.eligible_leader_replicas.contains(id) || self.partition.isr.contains(id))
                && !self.has_crashed(*id)
        };
        let mut going = self.next.removing_replicas.iter();
        let counts_eligible =
            self.rules.is_elr_enabled && !going.any(|id| is_in_sync(id) || is_eligible(id));
        let copies = staying.iter().filter(|id| {
            is_in_sync(id)
                || (counts_eligible && is_eligible(id) && self.has_online_directory(**id))
        });
        copies.count() >= self.rules.effective_min_isr(staying).max(1)
    }
}
