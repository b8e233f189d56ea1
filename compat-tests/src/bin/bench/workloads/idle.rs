//! What a broker and connections cost that do nothing.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use compat_tests::raw::{Connection, fetch_partition, fetch_request, s};
use kafka_protocol::messages::ApiVersionsRequest;

use crate::broker::Bench;
use crate::load::{Length, LoadThread, Samples, fetch, run_window};
use crate::report::{Figure, figure};
use crate::settings::Settings;

const CONNECTIONS: usize = 2000;
const CONSUMERS: usize = 200;

pub(crate) fn ready_empty(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    let length = Length {
        lead_in: Duration::from_millis(500),
        ..settings.length()
    };
    let measured = run_window(length, Vec::new(), &bench.pids()?)?;
    let ready = bench.broker()?.time_to_ready();
    Ok(vec![
        figure("idle memory", "MiB", measured.used.memory_mib),
        measured.cpu_share("idle CPU"),
        figure("ready after start", "ms", ready.as_secs_f64() * 1000.0),
    ])
}

pub(crate) fn connections(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    let request = ApiVersionsRequest::default()
        .with_client_software_name(s("bench"))
        .with_client_software_version(s("1"));
    let mut open = Vec::new();
    let mut memory_with_further = |count| -> Result<f64> {
        for _ in 0..count {
            let mut connection = Connection::open(bench.addresses[0])?;
            connection.call(3, &request)?;
            open.push(connection);
        }
        std::thread::sleep(Duration::from_secs(1));
        Ok(bench.used()?.memory_mib)
    };
    // The first ones pay for what all share.
    let before = memory_with_further(50)?;
    let count = settings.scaled(CONNECTIONS);
    let grown = memory_with_further(count)? - before;
    let measured = run_window(settings.length(), Vec::new(), &bench.pids()?)?;
    Ok(vec![
        figure("memory a connection", "KiB", grown * 1024.0 / count as f64),
        measured.cpu_share("CPU"),
    ])
}

/// Consumers of empty partitions that ask again after `max_wait_ms`.
pub(crate) fn long_poll(
    bench: &mut Bench,
    settings: &Settings,
    max_wait_ms: i32,
) -> Result<Vec<Figure>> {
    let topic = &bench.create_topic(10, &[])?;
    let mut threads: Vec<LoadThread<'_>> = Vec::new();
    for partition in (0..topic.partitions)
        .cycle()
        .take(settings.scaled(CONSUMERS))
    {
        let request = fetch_request(&topic.name, vec![fetch_partition(partition as i32, 0)])
            .with_max_wait_ms(max_wait_ms);
        threads.push(Box::new(move |window| {
            let mut connection = topic.connect(partition)?;
            while !window.is_over_at(Instant::now()) {
                let reply = connection.call(fetch::VERSION, &request)?;
                ensure!(reply.error_code == 0, "fetch: {reply:?}");
            }
            Ok(Samples::default())
        }));
    }
    let length = Length {
        lead_in: Duration::from_secs(2),
        ..settings.length()
    };
    Ok(vec![
        run_window(length, threads, &bench.pids()?)?.cpu_share("CPU"),
    ])
}
