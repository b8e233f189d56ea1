//! Many partitions and topics: what a piece of work costs among them, and where they are placed.

use std::time::Instant;

use anyhow::{Result, ensure};
use compat_tests::cluster::Cluster;
use compat_tests::raw::{Batch, create_topic_request, topic_name};
use kafka_protocol::messages::DeleteRecordsRequest;
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};

use super::produce::warm;
use crate::broker::{Bench, PATIENCE, create, wait_until};
use crate::load::produce::{self, ProduceLoad};
use crate::load::session::Session;
use crate::load::{Length, run_window};
use crate::page_cache;
use crate::report::{Figure, figure};
use crate::settings::Settings;
use crate::warm_up::warm_up;

/// One write at a time to a partition on three brokers, alone and beside `count` partitions that nobody uses.
pub(crate) fn idle_partitions(
    bench: &mut Bench,
    settings: &Settings,
    count: usize,
) -> Result<Vec<Figure>> {
    let load = ProduceLoad::new(1 << 10, 1, 1);
    warm(bench, settings, load)?;
    let topic = bench.create_topic(1, &[])?;
    let pids = bench.pids()?;
    let writes = || {
        page_cache::settle()?;
        run_window(settings.length(), load.threads(&topic)?, &pids)
    };
    let alone = writes()?;

    let began = Instant::now();
    create_idle_partitions(bench.cluster()?, settings.scaled(count))?;
    let created = began.elapsed();
    // The lead-in lets the followers take up the new partitions.
    let length = Length {
        lead_in: settings.measured,
        ..settings.length()
    };
    let idle = run_window(length, Vec::new(), &pids)?;
    let beside = writes()?;
    Ok(vec![
        alone.cpu_of_request("CPU of a write alone"),
        beside.cpu_of_request("CPU of a write beside them"),
        idle.cpu_share("idle CPU of all brokers"),
        figure("memory of all brokers", "MiB", idle.used.memory_mib),
        figure("creation", "s", created.as_secs_f64()),
    ])
}

/// Creates one topic after the other, and waits until all three replicas of each partition have their folders.
fn create_idle_partitions(cluster: &Cluster, count: usize) -> Result<()> {
    const IN_EACH: usize = 100;
    let mut connection = cluster.connect(1)?;
    for first in (0..count).step_by(IN_EACH) {
        let name = format!("idle-{first}");
        let partitions = IN_EACH.min(count - first) as i32;
        create(&mut connection, &create_topic_request(&name, partitions, 3))?;
        for id in 1..=3 {
            for partition in 0..partitions {
                let folder = cluster.data(id)?.join(format!("{name}-{partition}"));
                wait_until("a new replica has its folder", || Ok(folder.try_exists()?))?;
            }
        }
    }
    Ok(())
}

/// One record at a time to a consumer whose fetch session has `count` partitions.
pub(crate) fn wide_session(
    bench: &mut Bench,
    settings: &Settings,
    count: usize,
) -> Result<Vec<Figure>> {
    let topics = bench.create_topics(settings.scaled(count), 1000)?;
    let mut session = Session::open(&topics)?;
    let mut window =
        |bench: &mut Bench, length| run_window(length, vec![session.thread()], &bench.pids()?);
    warm_up(bench, "a fetch session", settings.warm_up, &mut window)?;
    page_cache::settle()?;
    let mut measured = window(bench, settings.length())?;
    let [p50, p99, _] = measured.samples.latencies.figures("delivery ");
    Ok(vec![measured.cpu_of_request("CPU of a record"), p50, p99])
}

/// Requests that each delete one more record of all `count` partitions of a topic. Each counts as a round.
pub(crate) fn delete_records(
    bench: &mut Bench,
    settings: &Settings,
    count: usize,
) -> Result<Vec<Figure>> {
    const REQUESTS: usize = 3;
    let topic = bench.create_topic(settings.scaled(count), &[])?;
    let mut connection = topic.connect(0)?;
    connection.stream().set_read_timeout(Some(PATIENCE))?;
    let batch = Batch::small(REQUESTS + 1).encode();
    for partition in 0..topic.partitions {
        let frame = produce::frame(&topic, partition, batch.clone())?;
        produce::append(&mut connection, &frame)?;
    }
    let mut figures = Vec::new();
    for offset in 1..=REQUESTS as i64 {
        let request = delete_records_request(&topic.name, topic.partitions, offset);
        page_cache::settle()?;
        let before = bench.used()?;
        let began = Instant::now();
        let reply = connection.call(2, &request)?;
        let took = began.elapsed();
        let used = bench.used()?.since(before);
        for partition in reply.topics.iter().flat_map(|topic| &topic.partitions) {
            ensure!(partition.low_watermark == offset, "delete: {partition:?}");
        }
        figures.extend([
            figure("answered after", "ms", took.as_secs_f64() * 1000.0),
            figure("written", "kB", used.write_call_bytes / 1e3),
        ]);
    }
    Ok(figures)
}

fn delete_records_request(topic: &str, partitions: usize, offset: i64) -> DeleteRecordsRequest {
    let partitions = (0..partitions as i32).map(|index| {
        DeleteRecordsPartition::default()
            .with_partition_index(index)
            .with_offset(offset)
    });
    let topic = DeleteRecordsTopic::default()
        .with_name(topic_name(topic))
        .with_partitions(partitions.collect());
    DeleteRecordsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(60_000)
}

/// How three brokers share 60 topics of one request, each with one partition and one replica.
pub(crate) fn placement(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    let cluster = bench.cluster()?;
    let names: Vec<String> = (0..settings.scaled(60))
        .map(|i| format!("placed-{i}"))
        .collect();
    let mut request = create_topic_request(&names[0], 1, 1);
    for name in &names[1..] {
        request
            .topics
            .extend(create_topic_request(name, 1, 1).topics);
    }
    create(&mut cluster.connect(1)?, &request)?;
    let mut places = Vec::new();
    for name in &names {
        let view = cluster.wait_for_partition(name, 0, "it has a leader", |view| view.leader > 0);
        places.push(view.leader);
    }
    let mut counts = [1, 2, 3].map(|id| places.iter().filter(|place| **place == id).count());
    bench.notes.push(format!("topics by broker: {counts:?}"));
    counts.sort_unstable();
    let [fewest, _, most] = counts;
    Ok(vec![figure("spread", "topics", (most - fewest) as f64)])
}
