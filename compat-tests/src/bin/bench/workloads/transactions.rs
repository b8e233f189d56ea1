//! Transactions back to back, each producer on a partition of its own.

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

pub(crate) fn run(
    bench: &mut Bench,
    settings: &Settings,
    load: TransactionLoad,
) -> Result<Vec<Figure>> {
    let cap = settings.warm_up * if bench.addresses.len() == 1 { 2 } else { 5 };
    warm_up(bench, "transactions", cap, |bench, length| {
        window(bench, length, WARMING)
    })?;
    let mut measured = window(bench, settings.length(), load)?;
    let [commit_p50, commit_p99, _] = measured.samples.commits.figures("commit ");
    let [whole_p50, whole_p99, _] = measured.samples.latencies.figures("transaction ");
    let count = measured.samples.latencies.count() as f64;
    Ok(vec![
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
    ])
}

fn window(bench: &mut Bench, length: Length, load: TransactionLoad) -> Result<Measured> {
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
    for producer in &mut producers {
        threads.push(Box::new(|window| producer.run(window)));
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
