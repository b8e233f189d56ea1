//! Drives Highwater, Apache Kafka and a minimal server, the floor, in turn with the same raw load and prints ratios.
//!
//! `cargo run --release -p compat-tests --bin bench -- --help`
//!
//! Highwater is built for release, or taken from `HIGHWATER_BIN`; `TMPDIR` says where data directories
//! are made. A workload that fails is an error, a goal that is missed is not. `README.md` has the method.
#![allow(clippy::print_stdout, reason = "the table is what this program is for")]

mod broker;
mod chart;
mod floor;
mod goal;
mod load;
mod page_cache;
mod plan;
mod process;
mod product;
mod report;
mod runner;
mod settings;
mod sparse_log;
mod touched_memory;
mod warm_up;
mod workload;
mod workloads;

use std::fs;
use std::num::{NonZeroU32, NonZeroUsize};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::Parser;
use goal::Goal;
use load::application::Library;
use product::Product;
use report::{Report, Section};
use runner::Runner;
use settings::Settings;
use workload::Workload;

/// With more steal time than this, in percent of a core, tail latencies measure the hypervisor.
const MAX_STOLEN_PERCENT: f64 = 5.0;

/// Benchmark of Highwater against Apache Kafka.
#[derive(Parser)]
struct Arguments {
    /// Run only these workloads (a part of the name is enough); all without it.
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// Leave out these workloads (a part of the name is enough).
    #[arg(long, value_delimiter = ',')]
    skip: Vec<String>,
    /// Take --only and --skip as whole names.
    #[arg(long)]
    exact: bool,
    /// Run only what goals need, and Apache Kafka only where a goal is a ratio to it.
    #[arg(long)]
    goals: bool,
    /// Measured rounds of each workload; each has its own number without it.
    #[arg(long)]
    rounds: Option<NonZeroUsize>,
    /// Length of one measured window of a load; each has its own without it.
    #[arg(long, value_parser = positive)]
    seconds: Option<f64>,
    /// The longest that a load warms up a JVM; the first load of a cluster gets up to five times as long.
    #[arg(long, default_value_t = 120.0)]
    warm_up_seconds: f64,
    /// Requests or records a second of a load at a fixed rate; without it, what Apache Kafka holds decides.
    #[arg(long)]
    rate: Option<NonZeroU32>,
    /// Multiplies amounts of data, partitions and clients, for a quick trial.
    #[arg(long, default_value_t = 1.0, value_parser = positive)]
    scale: f64,
    /// Print Markdown tables, and one of everything at the end.
    #[arg(long)]
    markdown: bool,
    /// Draw the results of the `latency-curve` workloads into this file.
    #[arg(long)]
    svg: Option<PathBuf>,
    /// Draw the results of the `application-*` workloads into this file.
    #[arg(long)]
    application_svg: Option<PathBuf>,
    /// Save the results in this file as JSON, after each workload.
    #[arg(long)]
    save: Option<PathBuf>,
    /// Measure nothing: print and draw the results that were saved in this file.
    #[arg(long, conflicts_with_all = ["save", "rounds", "seconds", "warm_up_seconds", "rate", "scale", "product"])]
    from: Option<PathBuf>,
    /// Measure only these. The floor takes part only in plain produce and fetch.
    #[arg(long, value_delimiter = ',', default_value = "highwater,kafka,floor")]
    product: Vec<Product>,
    /// List the workloads and stop.
    #[arg(long)]
    list: bool,
    /// Be the floor's server, with its topics in this directory.
    #[arg(long, hide = true)]
    serve_floor: Option<PathBuf>,
}

fn positive(text: &str) -> Result<f64> {
    let number: f64 = text.parse()?;
    ensure!(
        number > 0.0 && number <= 1e6,
        "it must be above 0 and at most a million"
    );
    Ok(number)
}

impl Arguments {
    fn chosen(&self) -> Vec<Workload> {
        let all = plan::all();
        let references = all
            .iter()
            .flat_map(|w| &w.goals)
            .filter_map(|goal| goal.other_workload());
        let references: Vec<&str> = references.collect();
        let is_chosen = |workload: &Workload| {
            let names = |text: &String| {
                workload.name == text || (!self.exact && workload.name.contains(text))
            };
            (self.only.is_empty() || self.only.iter().any(names))
                && !self.skip.iter().any(names)
                && (!self.goals
                    || !workload.goals.is_empty()
                    || references.contains(&workload.name))
        };
        all.into_iter().filter(is_chosen).collect()
    }

    fn products(&self, workload: &Workload) -> Vec<Product> {
        let takes_part = |product: &Product| match product {
            Product::Highwater => true,
            Product::Kafka => {
                workload.has_kafka && (!self.goals || workload.goals.iter().any(Goal::needs_kafka))
            }
            Product::Floor => workload.has_floor,
        };
        self.product.iter().copied().filter(takes_part).collect()
    }

    fn check_charts(&self, chosen: &[Workload]) -> Result<()> {
        ensure!(
            self.svg.is_none() || chosen.iter().any(|workload| workload.chart_title.is_some()),
            "--svg needs one of the latency-curve workloads"
        );
        let applications = Library::ALL.map(Library::workload);
        ensure!(
            self.application_svg.is_none()
                || chosen
                    .iter()
                    .any(|workload| applications.contains(&workload.name)),
            "--application-svg needs one of the application workloads"
        );
        Ok(())
    }

    /// Saves and draws what has been measured so far.
    fn write_files(&self, report: &Report, chosen: &[Workload]) -> Result<()> {
        let files = [
            (
                &self.save,
                Some(serde_json::to_string_pretty(report)? + "\n"),
            ),
            (&self.svg, chart::curves::draw(report, chosen)),
            (&self.application_svg, chart::application::draw(report)),
        ];
        for (path, content) in files {
            if let Some((path, content)) = path.as_ref().zip(content) {
                fs::write(path, content)
                    .with_context(|| format!("cannot write {}", path.display()))?;
            }
        }
        Ok(())
    }
}

fn main() -> Result<()> {
    let arguments = Arguments::parse();
    if let Some(dir) = arguments.serve_floor {
        return floor::serve(dir);
    }
    let mut chosen = arguments.chosen();
    if arguments.list {
        chosen
            .iter()
            .for_each(|workload| println!("{}", workload.name));
        return Ok(());
    }
    ensure!(
        !chosen.is_empty(),
        "no workload has such a name; see --list"
    );
    let Some(path) = &arguments.from else {
        return measure(&arguments, &chosen);
    };
    let mut report =
        read_report(path).with_context(|| format!("cannot read {}", path.display()))?;
    report.narrow_to(&chosen);
    chosen.retain(|workload| report.has(workload.name));
    ensure!(
        !chosen.is_empty(),
        "{} has none of these workloads",
        path.display()
    );
    arguments.check_charts(&chosen)?;
    println!("{}", report.table(None, arguments.markdown));
    arguments.write_files(&report, &chosen)
}

fn read_report(path: &Path) -> Result<Report> {
    Ok(serde_json::from_slice(&fs::read(path)?)?)
}

fn measure(arguments: &Arguments, chosen: &[Workload]) -> Result<()> {
    arguments.check_charts(chosen)?;
    let warm_up = Duration::try_from_secs_f64(arguments.warm_up_seconds)?;
    compat_tests::process::raise_open_file_limit()?;
    touched_memory::reserve((touched_memory::RESERVE_BYTES as f64 * arguments.scale) as usize)?;
    let has_kafka = arguments.product.contains(&Product::Kafka);
    let mut runner = Runner::new(arguments.rate.is_none() && has_kafka);
    let mut report = Report::on(std::thread::available_parallelism()?.get());
    let mut failed = Vec::new();
    let began = Instant::now();
    for workload in chosen {
        let rounds = arguments.rounds.map_or(workload.rounds, NonZeroUsize::get);
        eprintln!(
            "[{} s] {}: {rounds} rounds",
            began.elapsed().as_secs(),
            workload.name
        );
        let settings = Settings {
            measured: Duration::from_secs_f64(arguments.seconds.unwrap_or(workload.seconds)),
            warm_up,
            rate: arguments
                .rate
                .map_or(Settings::DEFAULT_RATE, NonZeroU32::get),
            scale: arguments.scale,
            phase: 0.0,
        };
        let mut section = Section::new(workload.name, &workload.goals);
        if arguments.scale != 1.0 {
            section
                .doubts
                .push(format!("sizes are scaled by {}", arguments.scale));
        }
        let products = arguments.products(workload);
        let (started, stolen) = (Instant::now(), process::stolen_seconds()?);
        if let Err(error) = runner.run(workload, &products, rounds, settings, &mut section) {
            section.doubts.push(format!("failed: {error:#}"));
            failed.push(workload.name);
        }
        let percent =
            100.0 * (process::stolen_seconds()? - stolen) / started.elapsed().as_secs_f64();
        if percent > MAX_STOLEN_PERCENT {
            section
                .doubts
                .push(format!("the hypervisor took {percent:.0} % of a core"));
        }
        report.push(section);
        println!("{}", report.table(Some(workload.name), arguments.markdown));
        arguments.write_files(&report, chosen)?;
    }
    if arguments.markdown && chosen.len() > 1 {
        println!("{}", report.table(None, true));
    }
    eprintln!("[{} s] done", began.elapsed().as_secs());
    ensure!(failed.is_empty(), "failed: {}", failed.join(", "));
    Ok(())
}
