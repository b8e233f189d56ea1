//! A share group (KIP-932) on one partition: it drains a backlog, and then another follows a paced producer.

use std::sync::atomic::{AtomicBool, AtomicI64};

use anyhow::Result;
use compat_tests::raw::{Batch, Record};

use crate::broker::Bench;
use crate::load::share::{ShareConsumer, form_group};
use crate::load::{Length, LoadThread, Measured, Topic, paced, produce, run_window};
use crate::page_cache;
use crate::report::{Figure, figure};
use crate::settings::Settings;
use crate::warm_up::warm_up;

const VALUE_BYTES: usize = 100;
/// They fill the Java producer's default `batch.size` of 16 KiB.
const RECORDS_A_BATCH: usize = 148;
/// About 1 GB.
const BACKLOG_BATCHES: usize = 60_000;
/// A batch of one such record.
const PACED_BATCH_BYTES: usize = 170;
/// Records a second.
const PACED_RATE: u32 = 1000;
const WARMING_CONSUMERS: usize = 16;

pub(crate) fn run(bench: &mut Bench, settings: &Settings, consumers: usize) -> Result<Vec<Figure>> {
    let (topic, backlog) = backlog(bench, settings)?;
    let cap = settings.warm_up * bench.addresses.len().min(2) as u32;
    warm_up(bench, "share backlogs", 2 * cap, |bench, length| {
        Ok(drain(bench, length, &topic, backlog, WARMING_CONSUMERS)?.0)
    })?;
    warm_up(bench, "share deliveries", cap, |bench, length| {
        follow(bench, length, WARMING_CONSUMERS, 3 * PACED_RATE)
    })?;
    let (drained, records) = drain(
        bench,
        Length::of(settings.measured),
        &topic,
        backlog,
        consumers,
    )?;
    let mut followed = follow(bench, settings.length(), consumers, PACED_RATE)?;
    let [p50, p99, _] = followed.samples.latencies.figures("delivery ");
    let each = 1e9 / records;
    Ok(vec![
        figure("acknowledged records", "1/s", records / drained.seconds),
        figure("broker CPU", "ns a record", drained.used.cpu_seconds * each),
        figure("load CPU", "ns a record", drained.load_cpu_seconds * each),
        p50,
        p99,
        followed.cpu_share("broker CPU when paced"),
    ])
}

/// A topic that is kept from round to round, and the number of its records.
fn backlog(bench: &mut Bench, settings: &Settings) -> Result<(Topic, i64)> {
    // More than one fetch takes.
    let batches = settings.scaled(BACKLOG_BATCHES).max(100);
    let records = (batches * RECORDS_A_BATCH) as i64;
    if let Some(topic) = bench.kept.clone().filter(|topic| topic.partitions == 1) {
        return Ok((topic, records));
    }
    bench.delete_kept()?;
    let topic = bench.create_topic(1, &[])?;
    let record = Record {
        value: Some(vec![b'x'; VALUE_BYTES]),
        ..Record::default()
    };
    let frame = produce::frame(&topic, 0, Batch::of(vec![record; RECORDS_A_BATCH]).encode())?;
    produce::append_many(&mut topic.connect(0)?, &frame, batches)?;
    Ok((bench.kept.insert(topic).clone(), records))
}

/// Also gives the number of records whose acceptance was confirmed.
fn drain(
    bench: &Bench,
    length: Length,
    topic: &Topic,
    backlog: i64,
    consumers: usize,
) -> Result<(Measured, f64)> {
    let mut group = form_group(topic, consumers)?;
    let accepted = AtomicI64::new(0);
    let mut threads: Vec<LoadThread<'_>> = Vec::new();
    for consumer in &mut group {
        threads.push(Box::new(|window| {
            consumer.drain(window, &accepted, backlog)
        }));
    }
    page_cache::settle()?;
    let measured = run_window(length, threads, &bench.pids()?)?;
    group.into_iter().try_for_each(ShareConsumer::close)?;
    Ok((measured, accepted.into_inner() as f64))
}

fn follow(bench: &mut Bench, length: Length, consumers: usize, rate: u32) -> Result<Measured> {
    let topic = bench.create_topic(1, &[])?;
    let producer = paced::threads(&topic, PACED_BATCH_BYTES, rate)?;
    let mut group = form_group(&topic, consumers)?;
    let is_done = &AtomicBool::new(false);
    let mut threads: Vec<LoadThread<'_>> = Vec::new();
    for consumer in &mut group {
        threads.push(Box::new(move |window| {
            consumer.follow(window, rate, is_done)
        }));
    }
    // Last, so that it finds the consumers running.
    threads.extend(
        producer
            .into_iter()
            .map(|thread| -> LoadThread<'_> { thread }),
    );
    let measured = run_window(length, threads, &bench.pids()?)?;
    group.into_iter().try_for_each(ShareConsumer::close)?;
    bench.delete_topics(&[topic])?;
    Ok(measured)
}
