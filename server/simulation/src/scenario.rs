//! One seed from start to end.

use std::sync::{Arc, Barrier};

use simulation_machine::disk::Disk;
use simulation_machine::network::Interface;
use simulation_machine::{Halt, Machine, Process, now_ms, rng, try_run};
use tokio::sync::mpsc;

use crate::acts::everyday::{self, Event};
use crate::acts::{
    clone, damage, deleted_records, divergence, fairness, few_descriptors, growth, large_offsets,
    lasting, lone_leader, recovery, second_history,
};
use crate::cluster::Cluster;
use crate::faults::{Faults, play_slow_copies};
use crate::load::Load;
use crate::plan::{CLIENTS, Plan, ip};
use crate::story::{self, Failure, Outcome};

/// Between two rounds of a long seed, at most. Longer than the time after which idle connections are closed.
const MAX_QUIET_MS: u64 = 20 * 60_000;

/// What decides a run besides its seed.
#[derive(Debug, Clone, Copy, Default, clap::Args)]
pub(crate) struct Options {
    /// Nodes of each cluster, 3 to 5 [default: chosen by the seed]
    #[arg(long, value_parser = clap::value_parser!(i32).range(3..=5))]
    pub(crate) nodes: Option<i32>,
    /// Simulated hours of each seed, up to 24, as rounds of load and faults with quiet time between [default: one round]
    #[arg(long, value_parser = parse_hours)]
    pub(crate) hours: Option<f64>,
    /// Play this everyday event in each seed, in place of load and faults [default: one of them in every eleventh seed]
    #[arg(long, conflicts_with = "hours")]
    pub(crate) event: Option<Event>,
}

fn parse_hours(text: &str) -> Result<f64, &'static str> {
    let hours = text
        .parse()
        .ok()
        .filter(|hours| (0.0..=24.0).contains(hours));
    hours.ok_or("a number from 0 to 24 is expected")
}

/// Runs a seed with its disks in the working directory. A process can do that once.
pub(crate) fn run(seed: u64, options: Options) -> Outcome {
    story::fail_on_panic();
    let ended = try_run(seed, move || play(seed, options));
    let mut outcome = story::take_outcome();
    if let Err(halt @ (Halt::Deadlock | Halt::Livelock(_))) = ended {
        outcome.failure = Some(Failure {
            invariant: "progress".to_owned(),
            message: halt.to_string(),
        });
    }
    outcome
}

fn play(seed: u64, options: Options) {
    let rng = &mut rng();
    let own_event = Event::of_seed(seed).filter(|_| options.hours.is_none());
    let plan = Plan::draw(seed, rng, options.nodes, options.event.or(own_event));
    let (brokers, controllers) = (
        Vec::from_iter(plan.brokers()),
        Vec::from_iter(plan.controllers()),
    );
    tracing::info!(
        "seed {}: brokers {brokers:?}, controllers {controllers:?} by {:?}",
        plan.seed,
        plan.voters_by
    );
    let cluster = Cluster::new(plan, rng);
    if cluster.plan.grows {
        growth::play(&cluster, rng);
    } else {
        cluster.start(rng);
    }
    cluster.wait_until_whole();
    if let Some(event) = cluster.plan.event {
        everyday::play(&cluster, event, rng);
        stop_and_compare(&cluster);
        return story::end();
    }
    if cluster.plan.has_few_descriptors() {
        few_descriptors::play(&cluster, rng);
    }
    if cluster.plan.has_deletion_act() {
        deleted_records::play(&cluster, rng);
    }
    if cluster.plan.has_damaged_files() {
        damage::play(&cluster, rng);
    }
    if cluster.plan.has_diverging_logs() {
        divergence::play(&cluster, rng);
    }
    if cluster.plan.has_tight_fetches() {
        fairness::play(&cluster, rng);
    }

    let (clients, pause) = start_clients(&cluster, || {
        if cluster.plan.has_large_offsets() {
            large_offsets::play(&cluster, rng);
        }
    });
    let set_paused = |is_paused| pause.send(is_paused).expect("the clients run");
    let end_ms = (options.hours.unwrap_or(0.0) * 3_600_000.0) as u64;
    loop {
        Faults::draw(&cluster, rng).inject_for(rng.u64(8_000..20_000), rng);
        set_paused(true);
        cluster.wait_until_whole();
        let Some(left_ms) = end_ms.checked_sub(now_ms()) else {
            break;
        };
        std::thread::sleep(std::time::Duration::from_millis(
            rng.u64(..MAX_QUIET_MS).min(left_ms),
        ));
        set_paused(false);
    }
    if cluster.plan.has_slow_copies() {
        play_slow_copies(&cluster, rng);
        cluster.wait_until_whole();
    }
    drop(pause);
    clients.wait();

    cluster.wait_until_whole();
    match rng.u8(..16) {
        0 | 1 => clone::play(&cluster, rng),
        2 => lone_leader::play(&cluster),
        3 | 4 => lasting::play(&cluster, rng),
        _ => {}
    }
    stop_and_compare(&cluster);
    match rng.u8(..8) {
        0 => second_history::play(&cluster, rng),
        1 => recovery::play(&cluster, rng),
        _ => {}
    }
    story::end();
}

/// Stops a cluster that is whole, and judges its files.
fn stop_and_compare(cluster: &Cluster) {
    cluster.stop();
    let dirs = cluster
        .nodes
        .iter()
        .map(|node| (node.plan.id, node.log_dirs().collect()));
    cluster.observer.check_stopped(&dirs.collect());
}

/// Starts the load, which waits for `on_topics` once it has created its topics. The sender pauses and resumes it; once
/// that is dropped, it reads everything back and ends.
fn start_clients(
    cluster: &Cluster,
    on_topics: impl FnOnce(),
) -> (Process, mpsc::UnboundedSender<bool>) {
    let (pause, mut pauses) = mpsc::unbounded_channel();
    let (on_started, started) = std::sync::mpsc::channel();
    let topics_turn = Arc::new(Barrier::new(2));
    let turn = Arc::clone(&topics_turn);
    let (plan, exposure) = (cluster.plan.clone(), cluster.exposure.clone());
    let observer = cluster.observer.clone();
    let machine = Machine {
        disk: Disk::new("clients".into(), rng()),
        network: Interface::new(&cluster.network, ip(CLIENTS)),
    };
    let process = Process::spawn("clients", move || {
        let _entered = highwater_host::enter(Arc::new(machine));
        let runtime = highwater_host::task::build_timer_runtime().expect("a runtime");
        runtime.block_on(async {
            let wait_for_turn = || (0..2).for_each(|_| _ = turn.wait());
            let load = Load::start(&plan, exposure, observer, wait_for_turn).await;
            on_started.send(()).expect("the scenario waits");
            while let Some(is_paused) = pauses.recv().await {
                load.set_paused(is_paused);
            }
            load.finish().await;
        });
    });
    topics_turn.wait();
    on_topics();
    topics_turn.wait();
    started.recv().expect("the load starts");
    (process, pause)
}
