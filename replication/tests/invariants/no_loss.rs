use std::collections::BTreeMap;

use highwater_storage::BrokerId;

use super::{Invariant, effective_min_isr};
use crate::model::metadata::partition;
use crate::model::world::World;

/// Nothing that was promised is lost: every record that was acknowledged with acks=all is committed, at its offset.
#[derive(Debug)]
pub(super) struct NoLoss;

/// An unclean election happens only where the topic allows it or somebody asks for it, or when so many brokers have lost
/// records since the ISR was last large enough that nobody can know any more (KIP-966). Until then, the others stay
/// in the ISR or eligible.
#[derive(Debug, Clone, Default)]
pub(crate) struct LossAccount {
    min_isr: usize,
    /// How many in-sync replicas were enough when the ISR was last large enough: so many had all that is committed.
    enough: usize,
    /// Whether a change of min.insync.replicas has made the controller forget who has all records.
    is_account_lost: bool,
    unclean_elections: usize,
    /// How often each broker had registered uncleanly when the ISR was last large enough.
    registrations: BTreeMap<BrokerId, usize>,
    pub(super) leaderless_since_ms: Option<i64>,
}

impl Invariant for NoLoss {
    fn name(&self) -> &'static str {
        "no loss"
    }

    fn is_about_loss(&self) -> bool {
        true
    }

    fn check(&self, world: &World) -> Result<(), String> {
        let history = &world.history;
        for (offset, record) in &history.acked {
            if history.committed.get(*offset as usize) != Some(record) {
                return Err(format!(
                    "{record:?} was acknowledged at {offset} and is not committed"
                ));
            }
        }
        Ok(())
    }
}

impl LossAccount {
    /// Checks the latest metadata, and remembers what later checks need of it.
    pub(super) fn on_metadata(&mut self, world: &World) -> Result<(), String> {
        let history = &world.history;
        let image = world.metadata.latest();
        let partition = partition(image);
        let since_ms = self.leaderless_since_ms.unwrap_or(world.now_ms);
        self.leaderless_since_ms = partition.leader.is_none().then_some(since_ms);
        if history.unclean_elections > self.unclean_elections {
            self.unclean_elections = history.unclean_elections;
            let lossy = self.lossy_brokers(world);
            let is_allowed = world.allows_unclean() || world.unclean_was_asked;
            if !is_allowed && lossy < self.enough && !self.is_account_lost {
                return Err(format!(
                    "{:?} was elected uncleanly, and only {lossy} brokers had lost records",
                    partition.leader
                ));
            }
            // The new leader alone has all that counts from now on.
            self.start_over(world, 1);
        }
        self.is_account_lost |= world.min_isr() != self.min_isr;
        self.min_isr = world.min_isr();
        let enough = effective_min_isr(world, partition);
        if partition.isr.len() >= enough {
            self.start_over(world, enough);
        }
        let candidates = partition.isr.len() + partition.eligible_leader_replicas.len();
        let complete = self.enough.saturating_sub(self.lossy_brokers(world));
        if world.setup.elr && !self.is_account_lost && candidates < complete.min(enough) {
            return Err(format!(
                "{complete} replicas have all records, but only {candidates} may be elected"
            ));
        }
        Ok(())
    }

    fn start_over(&mut self, world: &World, enough: usize) {
        self.is_account_lost = false;
        self.enough = enough;
        let brokers = world.brokers.values();
        self.registrations = brokers
            .map(|broker| (broker.id, broker.unclean_registrations))
            .collect();
    }

    /// How many brokers may have lost records since the account started.
    fn lossy_brokers(&self, world: &World) -> usize {
        let lossy = world.brokers.values().filter(|broker| {
            let before = self.registrations.get(&broker.id).copied().unwrap_or(0);
            broker.unclean_registrations > before
        });
        lossy.count()
    }
}
