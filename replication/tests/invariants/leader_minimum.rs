use super::{Invariant, original_voters};
use crate::model::metadata::partition;
use crate::model::world::World;

/// A leader requires as many in-sync replicas as its metadata does. Other checks take the leader's word for that number.
#[derive(Debug)]
pub(super) struct LeaderMinimum;

impl Invariant for LeaderMinimum {
    fn name(&self) -> &'static str {
        "leader's minimum"
    }

    fn check(&self, world: &World) -> Result<(), String> {
        for (id, broker) in &world.brokers {
            let Some((leader, image)) = broker.leading().zip(broker.image()) else {
                continue;
            };
            let voters = original_voters(world, partition(image));
            let (actual, required) = (leader.effective_min_isr(), broker.min_isr.min(voters.len()));
            if actual < required {
                return Err(format!(
                    "leader {id} requires {actual} in-sync replicas instead of {required}"
                ));
            }
        }
        Ok(())
    }
}
