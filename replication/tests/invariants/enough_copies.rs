use highwater_replication::cluster::ClusterImage;

use super::effective_min_isr;
use crate::model::metadata::partition;
use crate::model::world::World;

/// A reassignment drops replicas only if `min.insync.replicas` of the others are in sync. For a cancellation, eligible
/// leader replicas count too.
pub(super) fn check(
    world: &World,
    before: &ClusterImage,
    after: &ClusterImage,
) -> Result<(), String> {
    let (before, after) = (partition(before), partition(after));
    let mut dropped = before.replicas.clone();
    dropped.retain(|id| !after.replicas.contains(id));
    let mut copies = after.isr.len();
    if dropped.iter().all(|id| before.adding_replicas.contains(id)) {
        copies += after.eligible_leader_replicas.len();
    }
    if !dropped.is_empty() && copies < effective_min_isr(world, after) {
        return Err(format!(
            "replicas {dropped:?} are dropped, and only {copies} complete ones stay"
        ));
    }
    Ok(())
}
