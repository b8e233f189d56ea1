//! Loads made by Apache Kafka's own performance tools, with the Java client's default settings.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use compat_tests::java_tools;

use super::Topic;

/// Produces lines that are drawn from `payloads`, as fast as possible. Returns records a second.
pub(crate) fn produce(topic: &Topic, payloads: &Path, codec: &str, records: usize) -> Result<f64> {
    let arguments = format!(
        "--num-records {records} --throughput -1 --command-property compression.type={codec}"
    );
    let file = payloads.to_string_lossy();
    let arguments = arguments.split(' ').chain(["--payload-file", &file]);
    let output = run("producer-perf-test", topic, arguments)?;
    number(&output, " records sent, ", " records/sec")
}

/// Returns records a second, without the time that the consumer took to join its group.
pub(crate) fn consume(topic: &Topic, records: usize) -> Result<f64> {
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

/// Produces each record when the one before it has been consumed. Returns the average latency in ms.
pub(crate) fn round_trips(topic: &Topic, record_bytes: usize, records: usize) -> Result<f64> {
    let arguments =
        format!("--num-records {records} --producer-acks all --record-size {record_bytes}");
    let output = run("e2e-latency", topic, arguments.split(' '))?;
    number(&output, "Avg latency: ", " ms")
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
