//! The load of an application: keyed records at a steady rate to many replicated partitions, and a group that reads them.

pub(crate) mod scrub;
mod search;
pub(crate) mod slow_disk;

use std::time::Duration;

use anyhow::Result;
pub(crate) use search::LIMIT_MS;
use search::Trial;

use crate::broker::{Bench, SYNC_EACH_BATCH};
use crate::load::application::{Application, Library};
use crate::load::{Measured, Topic};
use crate::page_cache;
use crate::product::{Product, Warmth};
use crate::report::{Figure, figure};
use crate::settings::Settings;
use crate::warm_up::warm_up;

pub(crate) const PARTITIONS: &str = "partitions";
pub(crate) const RATE: &str = "rate";
pub(crate) const P50: &str = "p50";
pub(crate) const P99: &str = "p99";
pub(crate) const CPU: &str = "broker CPU";
pub(crate) const HIGHEST_RATE: &str = "highest rate";

/// In this time, the consumer joins its group and a Java client compiles its code.
const OPENING: Duration = Duration::from_secs(5);
pub(crate) const SEARCH_STEP: Duration = Duration::from_secs(3);

#[derive(Clone, Copy)]
pub(crate) struct ApplicationLoad {
    pub(crate) library: Library,
    pub(crate) partitions: usize,
    /// Whether Apache Kafka's topic has `flush.messages=1`, so that its records too survive a power cut.
    pub(crate) is_synced: bool,
}

impl ApplicationLoad {
    pub(crate) const fn of(library: Library) -> Self {
        Self {
            library,
            partitions: 100,
            is_synced: false,
        }
    }
}

/// A rate that was held, and what the brokers used for it.
struct Held {
    rate: u32,
    measured: Measured,
}

/// Measures at the rate of the settings, and then finds the highest rate of these brokers.
pub(crate) fn run(
    bench: &mut Bench,
    settings: &Settings,
    load: ApplicationLoad,
) -> Result<Vec<Figure>> {
    with_application(bench, settings, load, |bench, application, _| {
        let (trial, measured) = try_rate(bench, application, settings.rate, settings.measured)?;
        if trial.has_fallen_behind() {
            let doubt = format!("fell behind at {} records/s in a round", trial.rate);
            bench.doubts.push(doubt);
        }
        let records = measured.samples.latencies.count() as f64;
        let mut figures = vec![
            figure(PARTITIONS, "count", settings.scaled(load.partitions) as f64),
            figure(RATE, "records/s", f64::from(trial.rate)),
            figure(P50, "ms", trial.p50_ms),
            figure(P99, "ms", trial.p99_ms),
            figure(
                CPU,
                "µs a record",
                measured.used.cpu_seconds * 1e6 / records,
            ),
        ];
        let highest = find_highest(bench, settings, application)?;
        let rate = highest.as_ref().map_or(0, |held| held.rate);
        figures.push(figure(HIGHEST_RATE, "records/s", f64::from(rate)));
        figures.extend(highest.map(|held| held.measured.cpu_share("broker CPU at that rate")));
        Ok(figures)
    })
}

/// Half of the highest rate of these brokers.
pub(crate) fn half_rate(
    bench: &mut Bench,
    settings: &Settings,
    load: ApplicationLoad,
) -> Result<u32> {
    with_application(bench, settings, load, |bench, application, _| {
        let highest = find_highest(bench, settings, application)?;
        // This only chooses the rate. Each round has a warm-up of its own, which decides whether its figures count.
        bench.warmth = Warmth::default();
        Ok(highest.map_or(settings.rate, |held| search::rounded(held.rate / 2)))
    })
}

/// Gives `work` an application on a new topic, after it has warmed the brokers at the rate of the settings.
fn with_application<T>(
    bench: &mut Bench,
    settings: &Settings,
    load: ApplicationLoad,
    work: impl FnOnce(&mut Bench, &mut Application, &Topic) -> Result<T>,
) -> Result<T> {
    let library = load.library;
    let config = (load.is_synced && bench.product() == Product::Kafka).then_some(SYNC_EACH_BATCH);
    let topic = bench.create_topic(settings.scaled(load.partitions), config.as_slice())?;
    let mut application = Application::start(library, &topic)?;
    application.step(settings.rate, OPENING.min(settings.measured), &[])?;
    // Three JVMs are slower for a while after they were frozen, so each turn warms them again.
    let is_first_turn = bench.warmed.remove(library.workload()).is_none();
    let cap = settings.warm_up * if is_first_turn { 5 } else { 1 };
    warm_up(bench, library.workload(), cap, |bench, length| {
        application.step(settings.rate, length.measured, &bench.pids()?)
    })?;
    let result = work(bench, &mut application, &topic)?;
    application.stop()?;
    bench.delete_topics(&[topic])?;
    Ok(result)
}

fn find_highest(
    bench: &mut Bench,
    settings: &Settings,
    application: &mut Application,
) -> Result<Option<Held>> {
    let length = SEARCH_STEP.min(settings.measured);
    let first_rate = search::rounded(settings.rate.saturating_mul(2));
    let (mut trials, mut highest) = (Vec::new(), None);
    while let Some(rate) = search::next_rate(first_rate, &trials) {
        let (trial, measured) = try_rate(bench, application, rate, length)?;
        trials.push(trial);
        if search::highest_held(&trials) == Some(rate) {
            highest = Some(Held { rate, measured });
        }
    }
    let tried: Vec<String> = trials.iter().map(Trial::to_string).collect();
    let note = format!("p99 in ms at each rate: {}", tried.join(", "));
    bench.notes.push(note);
    if highest.is_none() {
        bench.doubts.push("held no rate in a search".to_owned());
    }
    Ok(highest)
}

fn try_rate(
    bench: &Bench,
    application: &mut Application,
    rate: u32,
    length: Duration,
) -> Result<(Trial, Measured)> {
    page_cache::settle()?;
    let mut measured = application.step(rate, length, &bench.pids()?)?;
    let latencies = &mut measured.samples.latencies;
    let [p50_ms, p99_ms] = [0.5, 0.99].map(|share| latencies.percentile_us(share) / 1000.0);
    let trial = Trial {
        rate,
        p50_ms,
        p99_ms,
    };
    Ok((trial, measured))
}
