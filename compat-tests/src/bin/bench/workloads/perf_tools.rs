//! Apache Kafka's own performance tools, with the Java client's default settings.
//!
//! The client takes most of the machine, so the broker's CPU time says more here than the rates do.

use std::io::Write;

use anyhow::{Context, Result, ensure};
use compat_tests::java_tools;
use tempfile::NamedTempFile;

use crate::broker::Bench;
use crate::load::{Length, LoadThread, Measured, Samples, Topic, run_window};
use crate::page_cache;
use crate::report::{Figure, figure};
use crate::settings::Settings;
use crate::warm_up::warm_up;

const CODECS: [&str; 3] = ["none", "lz4", "zstd"];
const PARTITIONS: usize = 6;
const RECORD_BYTES: usize = 100;
/// Of one run of `producer-perf-test`.
const RECORDS: usize = 2_000_000;
/// Of one run of `e2e-latency`.
const ROUND_TRIPS: usize = 5_000;
/// The producer draws each record from so many, so that a batch hardly has one twice.
const DISTINCT_RECORDS: usize = 20_000;

/// `producer-perf-test` as fast as it can, then `consumer-perf-test` of the same records.
pub(crate) fn throughput(
    bench: &mut Bench,
    settings: &Settings,
    codec: &'static str,
) -> Result<Vec<Figure>> {
    let (payloads, records) = (payloads()?, settings.scaled(RECORDS));
    warm_up(bench, "perf tools", settings.warm_up * 2, |bench, _| {
        let topic = bench.create_topic(PARTITIONS, &[])?;
        let each = records.div_ceil(4);
        let measured = measure(bench, || {
            for codec in CODECS {
                produce(&topic, &payloads, codec, each)?;
            }
            consume(&topic, each * CODECS.len())
        });
        bench.delete_topics(&[topic])?;
        Ok(measured?.1)
    })?;
    let topic = bench.create_topic(PARTITIONS, &[])?;
    page_cache::settle()?;
    let (produced, producing) = measure(bench, || produce(&topic, &payloads, codec, records))?;
    let stored = bench.count_records(std::slice::from_ref(&topic))?;
    ensure!(stored == records as i64, "{stored} of {records} are stored");
    let (consumed, consuming) = measure(bench, || consume(&topic, records))?;
    bench.delete_topics(&[topic])?;
    let [producing, consuming] =
        [producing, consuming].map(|measured| measured.used.cpu_seconds * 1e9 / records as f64);
    Ok(vec![
        figure("produced", "records/s", produced),
        figure("consumed", "records/s", consumed),
        figure("broker CPU", "ns a record", producing + consuming),
        figure("broker CPU producing", "ns a record", producing),
        figure("broker CPU consuming", "ns a record", consuming),
    ])
}

/// `e2e-latency`: each record is produced when the one before it has been consumed.
pub(crate) fn latency(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    let records = settings.scaled(ROUND_TRIPS);
    let topic = bench.create_topic(1, &[])?;
    let round_trips = || {
        let arguments =
            format!("--num-records {records} --producer-acks all --record-size {RECORD_BYTES}");
        let output = run("e2e-latency", &topic, arguments.split(' '))?;
        number(&output, "Avg latency: ", " ms")
    };
    warm_up(bench, "e2e-latency", settings.warm_up, |bench, _| {
        Ok(measure(bench, round_trips)?.1)
    })?;
    let (average_ms, measured) = measure(bench, round_trips)?;
    bench.delete_topics(&[topic])?;
    let cpu_us = measured.used.cpu_seconds * 1e6 / records as f64;
    Ok(vec![
        figure("average latency", "µs", average_ms * 1e3),
        figure("broker CPU", "µs a record", cpu_us),
    ])
}

/// The figure that `tools` return, and what the brokers used meanwhile.
fn measure(bench: &Bench, tools: impl FnOnce() -> Result<f64> + Send) -> Result<(f64, Measured)> {
    let mut reported = f64::NAN;
    let thread: LoadThread<'_> = Box::new(|_| {
        reported = tools()?;
        Ok(Samples::default())
    });
    let measured = run_window(Length::UNTIL_DONE, vec![thread], &bench.pids()?)?;
    Ok((reported, measured))
}

/// Returns records a second.
fn produce(topic: &Topic, payloads: &NamedTempFile, codec: &str, records: usize) -> Result<f64> {
    let arguments = format!(
        "--num-records {records} --throughput -1 --command-property compression.type={codec}"
    );
    let file = payloads.path().to_string_lossy();
    let arguments = arguments.split(' ').chain(["--payload-file", &file]);
    let output = run("producer-perf-test", topic, arguments)?;
    number(&output, " records sent, ", " records/sec")
}

/// Returns records a second, without the time that the consumer took to join its group.
fn consume(topic: &Topic, records: usize) -> Result<f64> {
    let arguments = format!("--num-records {records} --group of-{}", topic.name);
    let output = run("consumer-perf-test", topic, arguments.split(' '))?;
    let mut lines = output.lines().rev().map(|line| line.split(", "));
    let (values, names) = lines.next().zip(lines.next()).unzip();
    let columns = Vec::from_iter(
        names
            .into_iter()
            .flatten()
            .zip(values.into_iter().flatten()),
    );
    let column = |wanted| {
        let found = columns.iter().find(|(name, _)| *name == wanted);
        found.and_then(|(_, value)| value.parse::<f64>().ok())
    };
    let is_complete = column("data.consumed.in.nMsg") == Some(records as f64);
    let rate = column("fetch.nMsg.sec").filter(|_| is_complete);
    rate.with_context(|| format!("not all {records} records were consumed: {output}"))
}

fn run<'a>(tool: &str, topic: &Topic, arguments: impl Iterator<Item = &'a str>) -> Result<String> {
    let server = topic.leaders[0].to_string();
    let mut words = vec!["--bootstrap-server", &server, "--topic", &topic.name];
    for argument in arguments {
        words.push(argument);
    }
    let ran = java_tools::run(tool, &words, b"")?;
    ensure!(ran.status == 0, "{tool}: {}{}", ran.out, ran.err);
    Ok(ran.out)
}

/// The last number between these two texts.
fn number(output: &str, before: &str, after: &str) -> Result<f64> {
    let rest = output.rsplit_once(before).map(|(_, rest)| rest);
    let number = rest.and_then(|rest| rest.split_once(after)?.0.parse().ok());
    number.with_context(|| format!("no figure after {before:?} in: {output}"))
}

/// A file with one JSON record in each line, the same in every run.
fn payloads() -> Result<NamedTempFile> {
    let mut random = fastrand::Rng::with_seed(1);
    let mut text = String::new();
    for _ in 0..DISTINCT_RECORDS {
        let head = format!(
            r#"{{"time":{},"user":{},"event":"{}","amount":{:.2},"session":""#,
            1_700_000_000_000 + random.u64(..100_000_000),
            random.u32(..1_000_000),
            ["view", "click", "search", "purchase"][random.usize(..4)],
            random.f64() * 500.0,
        );
        text += &head;
        text.extend((head.len()..RECORD_BYTES - 2).map(|_| random.digit(16)));
        text += "\"}\n";
    }
    let mut file = NamedTempFile::new()?;
    file.write_all(text.as_bytes())?;
    Ok(file)
}
