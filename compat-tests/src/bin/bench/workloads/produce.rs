//! Producing as fast as it goes, to one broker or three.

use anyhow::Result;

use crate::broker::{Bench, Setup};
use crate::load::produce::{ProduceLoad, fill};
use crate::load::{Length, Measured, run_window};
use crate::page_cache;
use crate::report::{Figure, figure};
use crate::settings::Settings;
use crate::warm_up::warm_up;

/// The most that a window leaves on disk, over all replicas.
const MAX_DISK_BYTES: usize = 12 << 30;

pub(crate) fn closed_loop(
    bench: &mut Bench,
    settings: &Settings,
    load: ProduceLoad,
) -> Result<Vec<Figure>> {
    warm(bench, settings, load)?;
    let mut measured = window(bench, settings.length(), load)?;
    let mut figures = vec![figure("requests", "1/s", measured.requests_per_second())];
    figures.extend(measured.figures());
    figures.push(measured.written_back());
    Ok(figures)
}

pub(super) fn warm(bench: &mut Bench, settings: &Settings, load: ProduceLoad) -> Result<()> {
    if bench.setup() == Setup::SharedCluster {
        // Three JVMs share the cores, and code is compiled by how often it runs: small requests get there first.
        let small = ProduceLoad::new(1 << 10, 3, 1);
        warm_up(
            bench,
            "small requests",
            5 * settings.warm_up,
            |bench, length| window(bench, length, small),
        )?;
    }
    let ProduceLoad {
        batch_bytes,
        connections,
        in_flight,
        ..
    } = load;
    let name = format!("{} KiB, {connections} × {in_flight}", batch_bytes >> 10);
    warm_up(bench, &name, settings.warm_up, |bench, length| {
        window(bench, length, load)
    })
}

/// One window on a topic of its own.
pub(super) fn window(bench: &mut Bench, length: Length, load: ProduceLoad) -> Result<Measured> {
    let topic = bench.create_topic(load.partitions, &[])?;
    let threads = load.threads(&topic)?;
    let max_bytes = MAX_DISK_BYTES / bench.addresses.len();
    page_cache::settle()?;
    let measured = run_window(
        Length {
            max_bytes,
            ..length
        },
        threads,
        &bench.pids()?,
    )?;
    bench.delete_topics(&[topic])?;
    Ok(measured)
}

pub(crate) fn memory_steady(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    let mut seen = [0.0; 10];
    for memory in &mut seen {
        let topics = bench.create_topics(16, 4)?;
        for topic in &topics {
            fill(topic, 64 << 10, settings.scaled(128 << 20))?;
            fill(topic, 1 << 10, settings.scaled(8 << 20))?;
        }
        bench.delete_topics(&topics)?;
        *memory = bench.used()?.memory_mib;
    }
    bench
        .notes
        .push(format!("MiB after each round: {seen:.1?}"));
    Ok(vec![
        figure("memory after round 1", "MiB", seen[0]),
        figure("memory after round 10", "MiB", seen[9]),
        figure(
            "most of all rounds",
            "MiB",
            seen.into_iter().fold(0.0, f64::max),
        ),
    ])
}
