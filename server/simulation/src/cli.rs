//! Arguments and output of the `simulation` binary.

use std::io::Write as _;
use std::num::NonZero;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use clap::Parser;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tracing_subscriber::filter::Targets;

use crate::runner::{self, Totals};
use crate::scenario::{self, Options};
use crate::{defects, story};

/// Processor time for a seed and for each of its hours. Ends a loop that never blocks, which the scheduler cannot.
const CPU_LIMIT_SECONDS: f64 = 120.0;
const FOR_MANY_SEEDS: [&str; 4] = ["seeds", "from", "jobs", "fail_fast"];
const SEEDS_PER_PROGRESS_LINE: u64 = 500;

/// Runs whole Highwater clusters under simulated faults. Exits with 1 if a seed fails.
#[derive(Parser)]
#[command(name = "simulation", args_conflicts_with_subcommands = true)]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// How many seeds to run
    #[arg(long, default_value = "100")]
    seeds: NonZero<u64>,
    /// The first seed
    #[arg(long, default_value_t = 0, global = true)]
    from: u64,
    /// Seeds at a time [default: one a core]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1024), global = true)]
    jobs: Option<u16>,
    /// Stop at the first seed that fails
    #[arg(long)]
    fail_fast: bool,
    #[command(flatten)]
    options: Options,
    /// Run this seed alone and print its story
    #[arg(long, conflicts_with_all = FOR_MANY_SEEDS)]
    seed: Option<u64>,
    /// With --seed: what the story shows, such as `warn,simulation::faults=info` or `info,highwater_replication=debug`
    #[arg(long, requires = "seed", conflicts_with_all = FOR_MANY_SEEDS, default_value = "info,openraft=off,highwater_replication::runtime::partition=debug")]
    log: Targets,
    /// With --seed: put the nodes' disks into this empty folder and keep them
    #[arg(long, requires = "seed", conflicts_with_all = FOR_MANY_SEEDS)]
    dir: Option<PathBuf>,
    /// With --seed: print the outcome as JSON in place of the story
    #[arg(long, requires = "seed", conflicts_with_all = FOR_MANY_SEEDS, conflicts_with = "log")]
    json: bool,
}

#[derive(clap::Subcommand)]
enum Command {
    /// Build a copy of the source with deliberate defects, and check that each is found
    Defects(defects::Arguments),
}

/// Runs what the command line asks for.
pub fn run() -> ExitCode {
    let arguments = Arguments::parse();
    let passed = match (&arguments.command, arguments.seed) {
        (Some(Command::Defects(own)), _) => {
            defects::run(own, arguments.from, jobs(&arguments), print)
        }
        (None, Some(seed)) => run_one(seed, arguments),
        (None, None) => run_many(&arguments),
    };
    match passed {
        Ok(passed) => ExitCode::from(u8::from(!passed)),
        Err(error) => {
            eprintln!("simulation: {error:#}");
            ExitCode::from(2)
        }
    }
}

fn print(line: &str) {
    // A reader that has gone away, such as `head`, changes no verdict.
    let _ = writeln!(std::io::stdout(), "{line}");
}

fn run_one(seed: u64, arguments: Arguments) -> Result<bool> {
    let temporary;
    let dir = match &arguments.dir {
        Some(dir) => dir,
        None => {
            temporary = runner::new_folder()?;
            temporary.path()
        }
    };
    let is_empty = std::fs::create_dir_all(dir)
        .and_then(|()| std::env::set_current_dir(dir))
        .and_then(|()| Ok(std::fs::read_dir(".")?.next().is_none()))
        .with_context(|| format!("cannot use {}", dir.display()))?;
    ensure!(is_empty, "{} is not empty", dir.display());
    let hours = arguments.options.hours.unwrap_or(0.0);
    set_limit(Resource::Cpu, (CPU_LIMIT_SECONDS * (1.0 + hours)) as u64)?;
    set_limit(Resource::Nofile, 1 << 16)?;
    if !arguments.json {
        story::narrate(arguments.log, print);
    }
    let outcome = scenario::run(seed, arguments.options);
    if arguments.json {
        print(&serde_json::to_string(&outcome)?)
    } else {
        print(&format!("seed {seed} {outcome}"))
    }
    Ok(outcome.failure.is_none())
}

fn set_limit(resource: Resource, wanted: u64) -> Result<()> {
    let maximum = getrlimit(resource).maximum;
    let current = Some(maximum.map_or(wanted, |maximum| maximum.min(wanted)));
    setrlimit(resource, Rlimit { current, maximum })
        .with_context(|| format!("cannot set the limit {resource:?}"))
}

fn jobs(arguments: &Arguments) -> usize {
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    arguments.jobs.map_or(cores, usize::from)
}

fn run_many(arguments: &Arguments) -> Result<bool> {
    let end = arguments.from.checked_add(arguments.seeds.get());
    let seeds = arguments.from..end.context("--from and --seeds go beyond the largest seed")?;
    let (began, mut totals) = (Instant::now(), Totals::default());
    let run = |seed| runner::run_seed(&mut runner::this_program(), seed, arguments.options);
    runner::run_seeds(seeds, jobs(arguments), run, |seed, outcome| {
        if outcome.failure.is_some() {
            print(&format!("seed {seed} {outcome}"));
        }
        totals.add(seed, outcome);
        if totals.seeds.is_multiple_of(SEEDS_PER_PROGRESS_LINE) {
            eprintln!("{} seeds, {} failed", totals.seeds, totals.failed.len());
        }
        if arguments.fail_fast && !totals.failed.is_empty() {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    })?;
    print(&totals.summary(began.elapsed()));
    if let Some(&seed) = totals.failed.first() {
        let program = std::env::args().next().unwrap_or_default();
        let arguments = runner::arguments(seed, arguments.options).join(" ");
        print(&format!(
            "For the story of the first: {program} {arguments}"
        ));
    }
    Ok(totals.failed.is_empty())
}
