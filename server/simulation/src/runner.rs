//! Runs many seeds, each in a process of its own, so that none sees the statics or the leaks of another.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::{ControlFlow, Range};
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result};
use parking_lot::Mutex;
use tempfile::TempDir;

use crate::scenario::Options;
use crate::story::{Failure, Kind, Outcome};

/// The arguments that select a seed's run.
pub(crate) fn arguments(seed: u64, options: Options) -> Vec<String> {
    let nodes = options.nodes.map(|nodes| format!("--nodes={nodes}"));
    let hours = options.hours.map(|hours| format!("--hours={hours}"));
    let event = options.event.map(|event| format!("--event={event}"));
    [Some(format!("--seed={seed}")), nodes, hours, event]
        .into_iter()
        .flatten()
        .collect()
}

/// A folder for the disks of a seed, in memory if possible.
pub(crate) fn new_folder() -> Result<TempDir> {
    const PREFIX: &str = "highwater-simulation-";
    TempDir::with_prefix_in(PREFIX, "/dev/shm")
        .or_else(|_| TempDir::with_prefix(PREFIX))
        .context("cannot create a folder for the disks")
}

/// This very program, even if a build has replaced its file since.
pub(crate) fn this_program() -> Command {
    Command::new("/proc/self/exe")
}

pub(crate) fn run_seed(program: &mut Command, seed: u64, options: Options) -> Result<Outcome> {
    let folder = new_folder()?;
    let output = program
        .args(arguments(seed, options))
        .args(["--json", "--dir"])
        .arg(folder.path())
        // All threads take turns, so one arena with long free lists is fastest.
        .env(
            "GLIBC_TUNABLES",
            "glibc.malloc.arena_max=1:glibc.malloc.tcache_count=200:glibc.malloc.top_pad=4194304",
        )
        .stderr(Stdio::inherit())
        .output()
        .context("cannot start the process of a seed")?;
    Ok(
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| Outcome {
            failure: Some(Failure {
                invariant: "no abort".to_owned(),
                message: format!("the process ended with {}", output.status),
            }),
            ..Outcome::default()
        }),
    )
}

/// Runs `jobs` seeds at a time, and reports them in order until `report` breaks.
pub(crate) fn run_seeds<T: Send>(
    seeds: Range<u64>,
    jobs: usize,
    run: impl Fn(u64) -> Result<T> + Copy + Send,
    mut report: impl FnMut(u64, T) -> ControlFlow<()>,
) -> Result<()> {
    let mut next_reported = seeds.start;
    let seeds = Mutex::new(seeds);
    let take_seed = || seeds.lock().next();
    thread::scope(|scope| {
        let (sender, outcomes) = mpsc::channel();
        for sender in vec![sender; jobs] {
            scope.spawn(move || {
                while let Some(seed) = take_seed()
                    && sender.send((seed, run(seed))).is_ok()
                {}
            });
        }
        let mut finished = BTreeMap::new();
        for (seed, outcome) in outcomes {
            finished.insert(seed, outcome?);
            while let Some(outcome) = finished.remove(&next_reported) {
                if report(next_reported, outcome).is_break() {
                    return Ok(());
                }
                next_reported += 1;
            }
        }
        Ok(())
    })
}

/// The sums over seeds.
#[derive(Default)]
pub(crate) struct Totals {
    pub(crate) seeds: u64,
    pub(crate) failed: Vec<u64>,
    simulated_ms: u64,
    counts: BTreeMap<Kind, BTreeMap<String, u64>>,
}

impl Totals {
    pub(crate) fn add(&mut self, seed: u64, outcome: Outcome) {
        self.seeds += 1;
        self.failed.extend(outcome.failure.map(|_| seed));
        self.simulated_ms += outcome.simulated_ms;
        for (kind, counts) in outcome.counts {
            let sums = self.counts.entry(kind).or_default();
            for (name, count) in counts {
                *sums.entry(name).or_default() += count;
            }
        }
    }

    pub(crate) fn summary(&self, elapsed: Duration) -> String {
        let minutes = elapsed.as_secs_f64() / 60.0;
        let hours = self.simulated_ms as f64 / 3_600_000.0;
        let mut text = String::new();
        for (kind, counts) in &self.counts {
            let sum: u64 = counts.values().sum();
            let each: Vec<_> = counts
                .iter()
                .map(|(name, count)| format!("{name} {count}"))
                .collect();
            writeln!(
                text,
                "{kind:?}s: {sum} ({:.0} per real minute): {}",
                sum as f64 / minutes,
                each.join(", ")
            )
            .expect("a string takes any text");
        }
        format!(
            "{text}Simulated hours: {hours:.1} ({:.1} per real minute)\nSeeds: {} in {:.0} s, {} failed",
            hours / minutes,
            self.seeds,
            elapsed.as_secs_f64(),
            self.failed.len()
        )
    }
}
