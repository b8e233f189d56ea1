//! What goes wrong, and when. A fault is a function that breaks something, waits, and puts it right as an operator
//! would. Each runs on a thread of its own, so that they overlap.

mod addresses;
mod aimed;
mod copies;
mod disk;
mod elections;
mod files;
mod late;
mod minority;
mod network;
mod process;
mod quorum;
mod stage;

use std::thread;

use fastrand::Rng;
use simulation_machine::now_ms;

pub(crate) use self::copies::TABLE_TOPIC;
use self::stage::{Stage, wait};
use crate::cluster::Cluster;
use crate::plan::{Weights, one_of};

/// Returns `None`, without having done anything, if it is not possible at present.
type Fault = fn(&Stage<'_>, &mut Rng) -> Option<()>;

/// With their usual weights.
const FAULTS: &[(Fault, u32)] = &[
    (process::crash, 10),
    (process::power_cut, 10),
    (process::outage, 8),
    (process::restart, 8),
    (process::pause, 10),
    (process::overload, 3),
    (process::clock_jump, 2),
    (network::isolate, 8),
    (network::cut_link, 8),
    (network::slow_link, 4),
    (network::distance, 3),
    (network::reset_connections, 5),
    (network::hang_connections, 3),
    (disk::slow_sync, 4),
    (disk::slow, 3),
    (disk::full, 3),
    (disk::nearly_full, 2),
    (disk::io_error, 4),
    (disk::failed_round, 4),
    (disk::directory_away, 3),
    (disk::emptied, 4),
    (disk::older_copy, 3),
    (disk::older_metadata, 3),
    (disk::lost_files, 2),
    (files::failed_writeback, 4),
    (files::lost_segments, 3),
    (files::lost_indexes, 2),
    (files::overlaid_copy, 2),
    (aimed::crash_at_file, 8),
    (aimed::power_cut_after_flush, 5),
    (aimed::crash_in_election, 6),
    (aimed::long_absence, 3),
    (aimed::leader_flaps, 4),
    (aimed::rolling_outage, 6),
    (elections::unclean_recovery, 6),
    (elections::cancelled_reassignment, 4),
    (late::any_message, 16),
    (late::isr_expansion, 4),
    (late::fetch_of_earlier_run, 3),
    (late::shutdown_of_earlier_run, 2),
    (late::overtaken_proposal, 3),
];

/// With their usual weights. In some seeds every other fault is one of these.
const QUORUM_FAULTS: &[(Fault, u32)] = &[
    (quorum::lost_disk, 3),
    (quorum::undetected_restore, 1),
    (quorum::copied_disks, 1),
    (quorum::restored_majority, 1),
    (quorum::new_controller, 1),
    (quorum::deposed_leader, 4),
    (quorum::second_machine, 2),
    (quorum::change_voters, 4),
    (addresses::new_address, 3),
    (addresses::outsider_returns, 2),
];

/// Most faults of the quorum are possible only now and then, so several are tried.
fn any_of_quorum(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let weights = Weights::of(QUORUM_FAULTS);
    (0..6).find_map(|_| weights.pick(rng)(stage, rng))
}

/// Begins with a whole cluster, whose clients are paused.
pub(crate) fn play_slow_copies(cluster: &Cluster, rng: &mut Rng) {
    copies::play(&Stage::new(cluster, rng), rng);
}

/// One round of faults.
pub(crate) struct Faults<'a> {
    stage: Stage<'a>,
    weights: Weights<Fault>,
    max_interval_ms: u64,
}

impl<'a> Faults<'a> {
    pub(crate) fn draw(cluster: &'a Cluster, rng: &mut Rng) -> Self {
        let faults = [FAULTS, QUORUM_FAULTS].concat();
        Self {
            stage: Stage::new(cluster, rng),
            weights: Weights::draw(rng, &faults),
            max_interval_ms: one_of(rng, &[1500, 3000, 6000]),
        }
    }

    /// Starts faults for so long, and returns when the last has ended.
    pub(crate) fn inject_for(self, duration_ms: u64, rng: &mut Rng) {
        let (stage, mut end_ms) = (&self.stage, now_ms() + duration_ms);
        if rng.u8(..8) == 0 {
            minority::stays_broken(stage, rng);
        }
        thread::scope(|scope| {
            if stage.cluster.plan.has_missed_removals() {
                let mut rng = rng.fork();
                scope.spawn(move || {
                    stage.run(|| aimed::missed_removals(stage, &mut rng));
                });
                // Compaction needs writes, so the other faults begin only as the broker returns.
                let calm_ms = aimed::BEFORE_ABSENCE_MS + aimed::absence_ms() - 1000;
                wait(calm_ms);
                end_ms += calm_ms;
            }
            // One such marker in many meets a transaction that it can harm, so a seed has many or none.
            if stage.cluster.plan.has_transactions() && rng.u8(..4) == 0 {
                let mut rng = rng.fork();
                scope.spawn(move || {
                    while now_ms() < end_ms {
                        stage.run(|| late::marker_past_elections(stage, &mut rng));
                        wait(100);
                    }
                });
            }
            while now_ms() < end_ms {
                wait(rng.u64(..self.max_interval_ms));
                stage.between_faults(rng);
                let aims_at_quorum = stage.cluster.plan.aims_at_quorum() && rng.bool();
                let fault = if aims_at_quorum {
                    any_of_quorum
                } else {
                    self.weights.pick(rng)
                };
                let mut rng = rng.fork();
                scope.spawn(move || stage.run(|| fault(stage, &mut rng)));
            }
        });
        stage.cluster.network.spare_connections();
        tracing::info!("the faults have ended");
    }
}
