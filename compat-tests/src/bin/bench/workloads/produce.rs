//! Producing as fast as it goes, to one broker or three.

use std::time::Instant;

use anyhow::Result;

use crate::broker::{Bench, SYNC_EACH_BATCH, Setup};
use crate::load::produce::{ProduceLoad, fill};
use crate::load::{Length, Measured, Topic, paced, run_window};
use crate::page_cache;
use crate::report::{Figure, figure};
use crate::settings::Settings;
use crate::touched_memory::RESERVE_BYTES;
use crate::warm_up::warm_up;

/// Requests a second of a producer whose latency is measured beside another load.
pub(super) const BYSTANDER_RATE: u32 = 1000;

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

/// A fixed amount in batches of 64 KiB, and then the time until all of it is on the disk.
pub(crate) fn bulk(bench: &mut Bench, settings: &Settings, bytes: usize) -> Result<Vec<Figure>> {
    let load = ProduceLoad::new(64 << 10, 4, 8);
    warm(bench, settings, load)?;
    let topic = topic_for(bench, load)?;
    let threads = load.threads(&topic)?;
    let length = Length {
        max_bytes: settings.scaled(bytes),
        ..Length::UNTIL_DONE
    };
    page_cache::settle()?;
    let mut measured = run_window(length, threads, &bench.pids()?)?;
    let answered = Instant::now();
    page_cache::settle()?;
    let seconds = measured.seconds + answered.elapsed().as_secs_f64();
    let onto_disk = measured.samples.bytes as f64 / 1e6 / seconds;
    bench.delete_topics(&[topic])?;
    let mut figures = measured.figures();
    figures.push(measured.written_back());
    figures.push(figure("onto the disk", "MB/s", onto_disk));
    Ok(figures)
}

/// The same load at the same rate for every product, so that latencies can be compared.
pub(crate) fn at_rate(
    bench: &mut Bench,
    settings: &Settings,
    load: ProduceLoad,
) -> Result<Vec<Figure>> {
    warm(bench, settings, load)?;
    let topic = topic_for(bench, load)?;
    let threads = paced::threads(&topic, load.batch_bytes, settings.rate)?;
    page_cache::settle()?;
    let measured = run_window(settings.length(), threads, &[])?;
    bench.delete_topics(&[topic])?;
    let mut figures = vec![figure("offered", "1/s", f64::from(settings.rate))];
    figures.extend(measured.samples.all_paced().figures(""));
    Ok(figures)
}

/// Half of the requests a second that these brokers answer in a closed loop.
pub(crate) fn half_rate(bench: &mut Bench, settings: &Settings, load: ProduceLoad) -> Result<u32> {
    warm(bench, settings, load)?;
    let most = window(bench, settings.length(), load)?.requests_per_second();
    Ok((most as u32 / 2).max(1))
}

/// 1 KB batches to a topic with default settings, one each millisecond, timed alone and again beside `load`.
pub(crate) fn beside(
    bench: &mut Bench,
    settings: &Settings,
    load: ProduceLoad,
) -> Result<Vec<Figure>> {
    warm(bench, settings, load)?;
    let topics = [bench.create_topic(1, &[])?, topic_for(bench, load)?];
    let producer = || paced::threads(&topics[0], 1 << 10, BYSTANDER_RATE);
    page_cache::settle()?;
    let alone = run_window(settings.length(), producer()?, &[])?;
    let mut threads = producer()?;
    threads.extend(load.threads(&topics[1])?);
    let measured = run_window(settings.length(), threads, &bench.pids()?)?;
    bench.delete_topics(&topics)?;
    let mut figures = vec![figure("requests", "1/s", measured.requests_per_second())];
    figures.extend(alone.samples.all_paced().figures("produce alone "));
    figures.extend(measured.samples.all_paced().figures("produce beside it "));
    figures.push(measured.memory());
    Ok(figures)
}

fn topic_for(bench: &mut Bench, load: ProduceLoad) -> Result<Topic> {
    let config = load.is_synced.then_some(SYNC_EACH_BATCH);
    let topic = bench.create_topic(load.partitions, config.as_slice())?;
    Ok(Topic {
        acks: load.acks.unwrap_or(topic.acks),
        ..topic
    })
}

pub(super) fn warm(bench: &mut Bench, settings: &Settings, load: ProduceLoad) -> Result<()> {
    if load.is_synced {
        // A JVM compiles code by how often it runs, and a synced load runs the same code far less often.
        return warm(bench, settings, ProduceLoad::new(load.batch_bytes, 4, 8));
    }
    warm_cluster(bench, settings)?;
    let ProduceLoad {
        batch_bytes,
        connections,
        in_flight,
        ..
    } = load;
    let name = format!("{} KiB, {connections} × {in_flight}", batch_bytes >> 10);
    if bench.setup() == Setup::SharedCluster {
        // Three JVMs are slower for a while after they were frozen, so each round warms them again.
        bench.warmed.remove(&name);
    }
    warm_up(bench, &name, settings.warm_up, |bench, length| {
        window(bench, length, load)
    })
}

/// The first warm-up of a cluster. Does nothing for a single broker.
pub(super) fn warm_cluster(bench: &mut Bench, settings: &Settings) -> Result<()> {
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
    Ok(())
}

/// One window on a topic of its own.
pub(super) fn window(bench: &mut Bench, length: Length, load: ProduceLoad) -> Result<Measured> {
    let topic = topic_for(bench, load)?;
    let threads = load.threads(&topic)?;
    let max_bytes = RESERVE_BYTES / bench.addresses.len();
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
