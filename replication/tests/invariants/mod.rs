//! What must hold after every event, one file each.

mod candidate_completeness;
mod confirmed_leader;
mod consistent_reads;
mod enough_copies;
mod follower_reads;
mod isr_superset;
mod leader_minimum;
mod log_matching;
mod membership;
mod metadata_prefix;
mod most_complete;
mod no_loss;

use highwater_replication::cluster::PartitionImage;
use highwater_storage::BrokerId;

use crate::model::broker::Broker;
use crate::model::history::History;
use crate::model::shared::Shared;
use crate::model::world::World;

/// A check that is made after every step.
pub(crate) trait Invariant {
    fn name(&self) -> &'static str;

    /// Whether it is about what was committed, which may be lost where [`World::may_lose`].
    fn is_about_loss(&self) -> bool {
        false
    }

    /// Whether it holds now; if not, what is wrong.
    fn check(&self, world: &World) -> Result<(), String>;
}

/// Those that look at one state alone.
const OF_A_STATE: &[&dyn Invariant] = &[
    &candidate_completeness::CandidateCompleteness,
    &log_matching::LogMatching,
    &isr_superset::IsrSuperset,
    &no_loss::NoLoss,
    &consistent_reads::ConsistentReads,
    &metadata_prefix::MetadataPrefix,
    &follower_reads::FollowerReads,
    &membership::Membership,
    &leader_minimum::LeaderMinimum,
    &confirmed_leader::ConfirmedLeader,
];

/// All of them, for one run. An error names the first that does not hold, and says what is wrong.
#[derive(Clone, Default)]
pub(crate) struct Invariants {
    /// How many entries of the metadata log have been checked.
    position: usize,
    pub(crate) account: Shared<no_loss::LossAccount>,
}

impl Invariants {
    /// Checks how the metadata has changed since the last call.
    pub(crate) fn check_changes(&mut self, world: &World) -> Result<(), String> {
        let checked = std::mem::replace(&mut self.position, world.metadata.len());
        if checked == self.position || world.may_lose {
            return Ok(());
        }
        // The image before the first entry has no partition.
        for change in world.metadata.images()[checked.max(1)..].windows(2) {
            enough_copies::check(world, &change[0], &change[1])
                .map_err(|wrong| format!("enough copies: {wrong}"))?;
        }
        most_complete::check(world, self.account.leaderless_since_ms)
            .map_err(|wrong| format!("most complete log: {wrong}"))?;
        self.account
            .on_metadata(world)
            .map_err(|wrong| format!("no loss: {wrong}"))
    }

    /// Checks those changes, and the present state.
    pub(crate) fn check(&mut self, world: &World) -> Result<(), String> {
        self.check_changes(world)?;
        for invariant in OF_A_STATE {
            if world.may_lose && invariant.is_about_loss() {
                continue;
            }
            invariant
                .check(world)
                .map_err(|wrong| format!("{}: {wrong}", invariant.name()))?;
        }
        match world.history.violations.first() {
            Some(_) if world.may_lose => Ok(()),
            None => Ok(()),
            Some(wrong) => Err(format!("seen as it happened: {wrong}")),
        }
    }
}

/// The broker, if its process is the one that is registered.
fn registered(world: &World, id: BrokerId) -> Option<&Broker> {
    let broker = world.brokers.get(&id)?;
    let run = broker.run.as_ref()?;
    let registration = world.metadata.latest().broker(id)?;
    (run.epoch == Some(registration.epoch)).then_some(broker)
}

/// min.insync.replicas, or the number of original replicas that can be in sync at all if that is smaller.
pub(crate) fn effective_min_isr(world: &World, partition: &PartitionImage) -> usize {
    world
        .min_isr()
        .min(original_voters(world, partition).len().max(1))
}

/// The replicas that are neither observers nor being added.
fn original_voters(world: &World, partition: &PartitionImage) -> Vec<BrokerId> {
    let mut voters = partition.replicas.clone();
    voters.retain(|id| {
        !world.setup.observers.contains(id) && !partition.adding_replicas.contains(id)
    });
    voters
}

/// Whether a broker's log has all that is committed, as far as its log start; if not, what it lacks.
fn lacks_nothing(broker: &Broker, history: &History) -> Result<(), String> {
    let log = &broker.log;
    let from = log.start_offset();
    for (offset, committed) in (0..).zip(&history.committed).skip(from.max(0) as usize) {
        match log.get(offset) {
            Some(record) if record == *committed => {}
            other => {
                return Err(format!(
                    "broker {} has {other:?} at {offset}, where {committed:?} is committed",
                    broker.id
                ));
            }
        }
    }
    if from > history.true_high_watermark() {
        return Err(format!(
            "the log of broker {} begins at {from}, beyond the true high watermark {}",
            broker.id,
            history.true_high_watermark()
        ));
    }
    Ok(())
}
