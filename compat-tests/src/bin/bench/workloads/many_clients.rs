//! 500 consumers in 50 groups and 1,000 producers on 1,000 partitions: 2,000 connections, each with little to do.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bytes::Bytes;
use compat_tests::raw::{Batch, Connection};

use crate::broker::Bench;
use crate::load::consumer::form_group;
use crate::load::{join, produce, run_window};
use crate::report::{Figure, figure};
use crate::settings::Settings;
use crate::warm_up::warm_up;

const GROUPS: usize = 50;
const MEMBERS: usize = 10;
/// Of each group's topic. Each has a producer.
const PARTITIONS: usize = 20;
const PRODUCE_INTERVAL: Duration = Duration::from_secs(10);
/// Setting up takes long, so one round has several windows.
const WINDOWS: usize = 3;

pub(crate) fn run(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    bench.delete_kept()?;
    let topics = bench.create_topics(settings.scaled(GROUPS) * PARTITIONS, PARTITIONS)?;
    let batch = Batch::of_size(1 << 10).encode();
    let mut producers = Vec::new();
    for topic in &topics {
        for partition in 0..PARTITIONS {
            let mut connection = topic.connect(partition)?;
            let frame = produce::frame(topic, partition, batch.clone())?;
            produce::append(&mut connection, &frame)?;
            producers.push((connection, frame));
        }
    }
    let (stop_producers, stop_consumers) = (&AtomicBool::new(false), &AtomicBool::new(false));
    let (figures, consumed) = std::thread::scope(|scope| -> Result<_> {
        let forming: Vec<_> = topics
            .iter()
            .map(|topic| scope.spawn(|| form_group(topic, MEMBERS)))
            .collect();
        let groups = forming.into_iter().map(join).collect::<Result<Vec<_>>>()?;
        let mut consumers = Vec::new();
        for (i, consumer) in groups.into_iter().flatten().enumerate() {
            let phase = i as f64 / (topics.len() * MEMBERS) as f64;
            consumers.push(scope.spawn(move || consumer.run(phase, stop_consumers)));
        }
        let producing = scope.spawn(|| trickle(producers, stop_producers));
        let figures = watch(bench, settings);
        stop_producers.store(true, Ordering::Release);
        let produced = join(producing);
        stop_consumers.store(true, Ordering::Release);
        produced?;
        Ok((
            figures?,
            consumers.into_iter().map(join).sum::<Result<i64>>()?,
        ))
    })?;
    let produced = bench.count_records(&topics)?;
    ensure!(
        consumed == produced,
        "{consumed} of {produced} records were consumed"
    );
    bench.delete_topics(&topics)?;
    Ok(figures)
}

fn trickle(mut producers: Vec<(Connection, Bytes)>, stop: &AtomicBool) -> Result<()> {
    let gap = PRODUCE_INTERVAL / producers.len() as u32;
    let mut due = Instant::now();
    for i in (0..producers.len())
        .cycle()
        .take_while(|_| !stop.load(Ordering::Acquire))
    {
        let (connection, frame) = &mut producers[i];
        produce::append(connection, frame)?;
        due += gap;
        std::thread::sleep(due.saturating_duration_since(Instant::now()));
    }
    Ok(())
}

fn watch(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    let pids = bench.pids()?;
    warm_up(bench, "many clients", settings.warm_up, |_, length| {
        run_window(length, Vec::new(), &pids)
    })?;
    let mut figures = Vec::new();
    for _ in 0..WINDOWS {
        let measured = run_window(settings.length(), Vec::new(), &pids)?;
        figures.push(measured.cpu_share("broker CPU"));
        figures.push(figure("memory", "MiB", measured.used.memory_mib));
    }
    Ok(figures)
}
