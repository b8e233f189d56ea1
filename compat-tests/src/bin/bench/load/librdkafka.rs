//! Loads made by librdkafka with its default settings. Each returns the records per second that it achieved.

use std::path::Path;
use std::process::Command;
use std::time::Instant;

use anyhow::{Result, ensure};
use compat_tests::cache::{client_sources, run};
use compat_tests::clients::{Client, python};

use super::Topic;

/// Produces each of the `records` lines of `file` with kcat.
pub(crate) fn produce(topic: &Topic, file: &Path, codec: &str, records: usize) -> Result<f64> {
    let began = Instant::now();
    let codec = format!("compression.codec={codec}");
    run(kcat(topic).args(["-P", "-X", &codec, "-l"]).arg(file))?;
    Ok(records as f64 / began.elapsed().as_secs_f64())
}

/// Consumes all partitions from their beginning with kcat.
pub(crate) fn consume(topic: &Topic, records: usize) -> Result<f64> {
    let began = Instant::now();
    let count = records.to_string();
    let dots = run(kcat(topic).args(["-C", "-e", "-c", &count, "-f", "."]))?;
    ensure!(
        dots.len() == records,
        "{} of {records} records were consumed",
        dots.len()
    );
    Ok(records as f64 / began.elapsed().as_secs_f64())
}

/// Sends `records` lines of `file` through confluent-kafka producers that each send `rate` records per second.
pub(crate) fn produce_slowly(
    topic: &Topic,
    file: &Path,
    producers: usize,
    rate: usize,
    records: usize,
) -> Result<f64> {
    let mut command = script("slow_producers.py")?;
    command
        .args([&topic.leaders[0].to_string(), &topic.name])
        .arg(file)
        .args([producers, rate, records].map(|number| number.to_string()));
    Ok(run(&mut command)?.trim().parse()?)
}

/// The command that runs one of the scripts for confluent-kafka.
pub(crate) fn script(name: &str) -> Result<Command> {
    let client = Client::ConfluentKafka.name();
    let sources = client_sources(client);
    let mut command = Command::new(python(client, &sources)?);
    command.arg(sources.join(name));
    Ok(command)
}

fn kcat(topic: &Topic) -> Command {
    let mut command = Command::new("kcat");
    command.args(["-b", &topic.leaders[0].to_string(), "-t", &topic.name]);
    command
}
