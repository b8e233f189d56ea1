//! Transactions back to back or at a fixed rate, each producer on a partition of its own.

use std::time::Duration;

use anyhow::Result;

use crate::broker::{Bench, wait_until};
use crate::load::transactional::{TransactionalProducer, check_version};
use crate::load::{Length, LoadThread, Measured, run_window};
use crate::page_cache;
use crate::report::{Figure, figure};
use crate::settings::Settings;
use crate::warm_up::warm_up;

#[derive(Clone, Copy)]
pub(crate) struct TransactionLoad {
    pub(crate) producers: usize,
    /// In one transaction, as one batch.
    pub(crate) records: usize,
}

/// Has the most producers of all.
const WARMING: TransactionLoad = TransactionLoad {
    producers: 16,
    records: 10,
};

/// Of the workload at a fixed rate.
const PACED: TransactionLoad = TransactionLoad {
    producers: 16,
    records: 1,
};

/// Back to back.
pub(crate) fn run(
    bench: &mut Bench,
    settings: &Settings,
    load: TransactionLoad,
) -> Result<Vec<Figure>> {
    warm(bench, settings)?;
    Ok(figures(window(
        bench,
        settings.length(),
        load,
        Duration::ZERO,
    )?))
}

/// At the rate of the settings, evenly spaced over the producers.
pub(crate) fn at_rate(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    warm(bench, settings)?;
    let gap = Duration::from_secs(1) / settings.rate;
    Ok(figures(window(bench, settings.length(), PACED, gap)?))
}

/// The transactions a second that these brokers commit when the producers of [`at_rate`] never pause.
pub(crate) fn highest_rate(bench: &mut Bench, settings: &Settings) -> Result<u32> {
    warm(bench, settings)?;
    let measured = window(bench, settings.length(), PACED, Duration::ZERO)?;
    Ok((measured.requests_per_second() as u32).max(1))
}

fn warm(bench: &mut Bench, settings: &Settings) -> Result<()> {
    let cap = settings.warm_up * if bench.addresses.len() == 1 { 2 } else { 5 };
    warm_up(bench, "transactions", cap, |bench, length| {
        window(bench, length, WARMING, Duration::ZERO)
    })
}

fn figures(mut measured: Measured) -> Vec<Figure> {
    let [commit_p50, commit_p99, _] = measured.samples.commits.figures("commit ");
    let [whole_p50, whole_p99, _] = measured.samples.latencies.figures("transaction ");
    let count = measured.samples.latencies.count() as f64;
    vec![
        figure("transactions", "1/s", measured.requests_per_second()),
        figure(
            "broker CPU",
            "µs a transaction",
            measured.used.cpu_seconds * 1e6 / count,
        ),
        commit_p50,
        commit_p99,
        whole_p50,
        whole_p99,
    ]
}

/// `gap` is the time from the start of one transaction to that of the next, of any producer.
fn window(
    bench: &mut Bench,
    length: Length,
    load: TransactionLoad,
    gap: Duration,
) -> Result<Measured> {
    // All cases share a topic: they write little, and making one takes as long as a window.
    let topic = match bench.kept.clone() {
        Some(topic) if topic.partitions == WARMING.producers => topic,
        _ => {
            bench.delete_kept()?;
            let topic = bench.create_topic(WARMING.producers, &[])?;
            check_version(&topic)?;
            bench.kept.insert(topic).clone()
        }
    };
    let producers =
        (0..load.producers).map(|i| TransactionalProducer::open(&topic, i, load.records));
    let mut producers = producers.collect::<Result<Vec<_>>>()?;
    let mut threads: Vec<LoadThread<'_>> = Vec::new();
    let interval = gap * load.producers as u32;
    for (nth, producer) in (0..).zip(&mut producers) {
        threads.push(Box::new(move |window| {
            producer.run(window, gap * nth, interval)
        }));
    }
    page_cache::settle()?;
    let measured = run_window(length, threads, &bench.pids()?)?;
    for producer in &mut producers {
        wait_until("what was committed is readable", || {
            producer.is_all_readable()
        })?;
    }
    Ok(measured)
}
