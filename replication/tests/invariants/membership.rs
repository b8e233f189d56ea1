use super::{Invariant, registered};
use crate::model::metadata::partition;
use crate::model::world::World;

/// A leader is in the ISR, whose members are assigned replicas on active brokers and are not observers. Eligible leader
/// replicas are assigned too. A broker is in controlled shutdown only if its present run has asked for that.
#[derive(Debug)]
pub(super) struct Membership;

impl Invariant for Membership {
    fn name(&self) -> &'static str {
        "membership"
    }

    fn check(&self, world: &World) -> Result<(), String> {
        let image = world.metadata.latest();
        for (id, registration) in image.brokers() {
            if registration.in_controlled_shutdown
                && let Some(run) = registered(world, *id).and_then(|broker| broker.run.as_ref())
                && !run.wants_shutdown
            {
                return Err(format!("broker {id} is shut down without having asked"));
            }
        }
        let partition = partition(image);
        for id in partition
            .isr
            .iter()
            .chain(&partition.eligible_leader_replicas)
        {
            if !partition.replicas.contains(id) || world.setup.observers.contains(id) {
                return Err(format!(
                    "broker {id} may be elected, but is not assigned to lead"
                ));
            }
        }
        let Some(leader) = partition.leader else {
            return Ok(());
        };
        if !partition.isr.contains(&leader) {
            return Err(format!("leader {leader} is not in the ISR"));
        }
        for id in &partition.isr {
            if !image.is_active(*id) {
                return Err(format!("broker {id} is in the ISR, but is not active"));
            }
        }
        Ok(())
    }
}
