//! What must hold after every event of a script, one file each.

mod candidate_completeness;
mod consistent_reads;
mod follower_reads;
mod isr_superset;
mod log_matching;
mod metadata_prefix;
mod no_loss;

use highwater_replication::cluster::PartitionImage;
use highwater_storage::BrokerId;

use crate::model::broker::Broker;
use crate::model::history::History;
use crate::model::world::World;

/// A check that is made after every step. It may remember what was before.
pub(crate) trait Invariant {
    fn name(&self) -> &'static str;

    /// Whether it is about what was committed, which may be lost where [`World::may_lose`].
    fn is_about_loss(&self) -> bool {
        false
    }

    /// Whether it holds now; if not, what is wrong.
    fn check(&mut self, world: &World) -> Result<(), String>;
}

/// All of them, for one run.
pub(crate) struct Invariants {
    all: Vec<Box<dyn Invariant>>,
}

impl Invariants {
    pub(crate) fn new() -> Self {
        let all: Vec<Box<dyn Invariant>> = vec![
            Box::new(candidate_completeness::CandidateCompleteness),
            Box::new(log_matching::LogMatching),
            Box::new(isr_superset::IsrSuperset),
            Box::new(no_loss::NoLoss::default()),
            Box::new(consistent_reads::ConsistentReads),
            Box::new(metadata_prefix::MetadataPrefix),
            Box::new(follower_reads::FollowerReads),
        ];
        Self { all }
    }

    /// The first that does not hold, by name, and what is wrong.
    pub(crate) fn check(&mut self, world: &World) -> Result<(), String> {
        for invariant in &mut self.all {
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
fn effective_min_isr(world: &World, partition: &PartitionImage) -> usize {
    let replicas = partition.replicas.iter();
    let voters = replicas.filter(|id| !world.setup.observers.contains(id));
    let original = voters.filter(|id| !partition.adding_replicas.contains(id));
    world.min_isr().min(original.count().max(1))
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
