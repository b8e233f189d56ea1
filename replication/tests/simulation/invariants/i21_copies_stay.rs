use super::{Invariant, effective_min_isr};
use crate::model::metadata::partition;
use crate::model::world::World;

/// A replica leaves the assignment only when min.insync.replicas of those that stay are in sync or eligible, whether a
/// reassignment ends or is cancelled.
#[derive(Debug)]
pub(super) struct CopiesStay;

impl Invariant for CopiesStay {
    fn name(&self) -> &'static str {
        "I21 copies stay"
    }

    fn check(&mut self, world: &World) -> Result<(), String> {
        let [_, .., before, after] = world.metadata.images() else {
            return Ok(());
        };
        let (before, after) = (partition(before), partition(after));
        let all_stay = before.replicas.iter().all(|id| after.replicas.contains(id));
        let copies = after.isr.len() + after.eligible_leader_replicas.len();
        if all_stay || copies >= effective_min_isr(world, after) {
            return Ok(());
        }
        Err(format!(
            "too few copies are left of {before:?} in {after:?}"
        ))
    }
}
