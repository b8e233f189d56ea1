use super::{Invariant, lacks_nothing, registered};
use crate::model::metadata::partition;
use crate::model::world::World;

/// Whoever may be elected without loss, members of the ISR and eligible leader replicas (KIP-966), has every committed
/// record.
#[derive(Debug)]
pub(super) struct CandidateCompleteness;

impl Invariant for CandidateCompleteness {
    fn name(&self) -> &'static str {
        "candidate completeness"
    }

    fn is_about_loss(&self) -> bool {
        true
    }

    fn check(&self, world: &World) -> Result<(), String> {
        let history = &world.history;
        if history.is_loss_open {
            return Ok(());
        }
        let partition = partition(world.metadata.latest());
        let candidates = partition
            .isr
            .iter()
            .chain(&partition.eligible_leader_replicas);
        let mut running = candidates.filter_map(|id| registered(world, *id));
        running.try_for_each(|broker| lacks_nothing(broker, history))
    }
}
