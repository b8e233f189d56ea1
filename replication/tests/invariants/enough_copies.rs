use highwater_replication::cluster::{ClusterImage, PartitionImage};

use super::{effective_min_isr, original_voters};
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
    check_completion(world, before, after)
}

/// A reassignment ends only with its new replicas in sync, and with all of them if they are fewer than before.
fn check_completion(
    world: &World,
    before: &PartitionImage,
    after: &PartitionImage,
) -> Result<(), String> {
    if after.is_reassigning() {
        return Ok(());
    }
    let (old, new) = (
        original_voters(world, before),
        original_voters(world, after),
    );
    let mut needed = new
        .iter()
        .filter(|id| new.len() < old.len() || !old.contains(id));
    match needed.find(|id| !after.isr.contains(id)) {
        Some(id) => Err(format!(
            "the reassignment ends before broker {id} is in sync"
        )),
        None => Ok(()),
    }
}
