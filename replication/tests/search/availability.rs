//! Checks that the partition takes writes.

use highwater_replication::state::commit::Acks;
use highwater_storage::BrokerId;

use crate::event::{self, Event};
use crate::fingerprint::Identified;
use crate::invariants::effective_min_isr;
use crate::model::governing::rules_in;
use crate::model::metadata::partition;
use crate::model::world::World;
use crate::scope::Scope;
use crate::shape::Shapes;
use crate::state::{State, Violation};

/// How often a recovery may wait for a time limit: once for an election, and once for a lagging follower.
const MAX_TIME_OUTS: usize = 2;
/// A cluster that still changes after so many rounds of all ordinary events is taken to do so for ever.
const MAX_ROUNDS: usize = 30;

/// Checks that no leader would refuse `acks=all` now.
pub(crate) fn check_admits_writes(state: &State) -> Result<(), Violation> {
    for (id, broker) in &state.world.brokers {
        if broker
            .leading()
            .is_some_and(|leader| !leader.admits_append(Acks::All))
        {
            return Err(state.violation(format!("always writable: leader {id} refuses acks=all")));
        }
    }
    Ok(())
}

/// Checks that, without further faults and without an operator, a new write is acknowledged, the replicas get in sync,
/// and a reassignment ends. The follower `stranded` never reaches its leader, though it may lead.
pub(crate) fn check_recovers(
    state: State,
    scope: &Scope,
    stranded: Option<BrokerId>,
    shapes: &mut Shapes,
) -> Result<(), Violation> {
    let last_old_value = state.world.last_value;
    let mut recovery = Recovery {
        present: Identified::new(state, None, shapes),
        scope,
        stranded,
        shapes,
    };
    let mut time_outs = 0;
    loop {
        recovery.settle()?;
        if let Some(leader) = partition(recovery.present.state.world.metadata.latest()).leader {
            recovery.take(&Event::of(&format!("produce {leader} acks=all")))?;
            recovery.settle()?;
        }
        let state = &recovery.present.state;
        let Some(wrong) = shortcoming(&state.world, scope, stranded, last_old_value) else {
            return Ok(());
        };
        if time_outs == MAX_TIME_OUTS {
            let without = stranded.map(|id| format!(" while {id} cannot fetch"));
            return Err(
                state.violation(format!("recovery{}: {wrong}", without.unwrap_or_default()))
            );
        }
        time_outs += 1;
        recovery.take(&Event::of("time-out"))?;
    }
}

/// What the partition still lacks to have recovered.
fn shortcoming(
    world: &World,
    scope: &Scope,
    stranded: Option<BrokerId>,
    last_old_value: u32,
) -> Option<String> {
    let partition = partition(world.metadata.latest());
    let stranded =
        stranded.filter(|id| partition.leader != Some(*id) && partition.replicas.contains(id));
    let is_lost =
        |id: &BrokerId| scope.gone.contains(id) || scope.dead.contains(id) || stranded == Some(*id);
    let mut acked = world.history.acked.values();
    if !acked.any(|record| record.value > last_old_value) {
        let mut voters = partition.replicas.clone();
        voters.retain(|id| !world.setup.observers.contains(id));
        let left = voters.iter().filter(|id| !is_lost(id)).count();
        let is_needed = stranded.is_some() && left < effective_min_isr(world, partition);
        return (!is_needed)
            .then(|| "no write is acknowledged after the faults have stopped".to_owned());
    }
    if let Some(leader) = partition.leader
        && world.setup.confirmations
        && partition.isr.len() > 1
        && !world.brokers[&leader].is_confirmed(world)
    {
        return Some(format!("the followers of {leader} do not confirm it"));
    }
    for id in partition.replicas.iter().filter(|id| !is_lost(id)) {
        let is_slow = |id: &BrokerId| world.brokers[id].syncing.is_slow;
        let fast = partition
            .isr
            .iter()
            .filter(|id| !is_slow(id) && world.brokers[id].run.is_some());
        let is_spare = is_slow(id) && fast.count() >= effective_min_isr(world, partition).max(2);
        if is_spare && partition.isr.contains(id) {
            return Some(format!(
                "writes still wait for the slow disk of broker {id}"
            ));
        }
        if !is_spare && !partition.isr.contains(id) && !world.setup.observers.contains(id) {
            return Some(format!("broker {id} does not join the ISR"));
        }
        if world.brokers[id].log.high_watermark() < world.history.true_high_watermark() {
            return Some(format!("the high watermark of broker {id} stays behind"));
        }
    }
    let (adding, removing) = (&partition.adding_replicas, &partition.removing_replicas);
    let is_over = adding.is_empty() && removing.is_empty();
    let staying = partition
        .replicas
        .iter()
        .filter(|id| !removing.contains(id));
    let (gone, present): (Vec<_>, Vec<_>) = staying.partition(|id| is_lost(id));
    let needs_gone_broker = gone
        .iter()
        .any(|id| adding.contains(id) || present.len() < world.min_isr());
    // Only a change of the ISR completes a reassignment, and the next would be the follower's joining.
    let awaits_follower = stranded.is_some() && was_blocked_at_last_change(world);
    (!is_over && !needs_gone_broker && !awaits_follower)
        .then(|| "the reassignment does not end".to_owned())
}

/// Whether the partition had no leader before its last change, or a higher `min.insync.replicas` than now.
fn was_blocked_at_last_change(world: &World) -> bool {
    let latest = partition(world.metadata.latest()).partition_epoch;
    let mut images = world.metadata.images().iter().skip(1).rev();
    let before = images.find(|image| partition(image).partition_epoch < latest);
    before.is_some_and(|image| {
        partition(image).leader.is_none() || rules_in(image).min_insync_replicas > world.min_isr()
    })
}

struct Recovery<'a> {
    present: Identified,
    scope: &'a Scope,
    stranded: Option<BrokerId>,
    shapes: &'a mut Shapes,
}

impl Recovery<'_> {
    /// Gives every ordinary event its turn, until none changes anything.
    fn settle(&mut self) -> Result<(), Violation> {
        for _ in 0..MAX_ROUNDS {
            let mut has_changed = false;
            for event in event::ordinary(&self.present.state.world, self.scope, &[]) {
                if self.stranded.is_none() || event.fetcher() != self.stranded {
                    has_changed |= self.take(&event)?;
                }
            }
            if !has_changed {
                return Ok(());
            }
        }
        let wrong = "recovery: the cluster does not come to rest".to_owned();
        Err(self.present.state.violation(wrong))
    }

    /// Returns whether the event changed anything.
    fn take(&mut self, event: &Event) -> Result<bool, Violation> {
        let Some(next) = self.present.successor(event, self.scope, self.shapes)? else {
            return Ok(false);
        };
        self.present = next;
        self.present.state.check()?;
        Ok(true)
    }
}
