//! Three brokers that are milliseconds apart. Clients reach each of them directly.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use compat_tests::cluster::Cluster;
use compat_tests::raw::{Connection, create_topic_request, topic_name};
use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::{AlterPartitionReassignmentsRequest, BrokerId};

use super::produce::warm;
use crate::broker::{Bench, create, wait_until};
use crate::load::produce::{ProduceLoad, STORED_BATCH_BYTES, fill};
use crate::load::{Acks, LoadThread, Samples, Topic, paced, run_window};
use crate::page_cache;
use crate::report::{Figure, figure};
use crate::settings::Settings;

/// Each has a connection of its own.
const BYSTANDER_PARTITIONS: usize = 12;
/// Requests a second over all connections. Apache Kafka takes one at a time from a connection, so each connection
/// leaves it four round trips of 50 ms.
const BYSTANDER_RATE: u32 = 60;
/// Clients that create topics.
const ADMINS: usize = 4;
/// The least time between two topics of one client, so that the quicker product does not get more to do.
const CREATION_INTERVAL: Duration = Duration::from_millis(200);
/// What the partitions hold that move beside the bystander, and how often they move.
const MOVED_BYTES: usize = 8 << 20;
const MOVE_INTERVAL: Duration = Duration::from_secs(1);

/// Writes at a fixed rate to an old topic, timed alone and again while topics are created and partitions move.
pub(crate) fn beside_new_topics(
    bench: &mut Bench,
    settings: &Settings,
    round_trip: Duration,
) -> Result<Vec<Figure>> {
    let warm_load = ProduceLoad::new(1 << 10, BYSTANDER_PARTITIONS, 1);
    warm(bench, settings, warm_load)?;
    let topic = bench.create_topic(BYSTANDER_PARTITIONS, &[])?;
    let bystander = || paced::threads(&topic, 1 << 10, BYSTANDER_RATE);
    let moved = filled_on_first_broker(bench, "moved", settings.scaled(MOVED_BYTES))?.0;
    page_cache::settle()?;
    let alone = run_window(settings.length(), bystander()?, &[])?;
    let mut threads = bystander()?;
    for admin in 0..settings.scaled(ADMINS) {
        threads.push(topic_creator(topic.connect(admin)?, admin));
    }
    threads.push(mover(moved));
    let beside = run_window(settings.length(), threads, &[])?;

    let [alone_us, beside_us] =
        [&alone, &beside].map(|measured| measured.samples.all_paced().percentile_us(0.99));
    let added = (beside_us - alone_us) / round_trip.as_micros() as f64;
    Ok(vec![
        figure("p99 alone", "ms", alone_us / 1000.0),
        figure("p99 beside changes", "ms", beside_us / 1000.0),
        figure("added to p99", "round trips", added),
        figure("topics created", "1/s", beside.requests_per_second()),
    ])
}

/// Creates topics of three partitions and three replicas, one after the other.
fn topic_creator(mut connection: Connection, admin: usize) -> LoadThread<'static> {
    Box::new(move |window| {
        let mut samples = Samples::default();
        for number in (0..u32::MAX).take_while(|_| !window.is_over_at(Instant::now())) {
            let request = create_topic_request(&format!("new-{admin}-{number}"), 3, 3);
            let sent_at = Instant::now();
            create(&mut connection, &request)?;
            let latency = sent_at.elapsed();
            if window.contains(sent_at + latency) {
                samples.latencies.push(latency);
            }
            std::thread::sleep(CREATION_INTERVAL.saturating_sub(latency));
        }
        Ok(samples)
    })
}

/// Gives the partitions of `topic` a second replica, on brokers 2 and 3 in turn.
fn mover(topic: Topic) -> LoadThread<'static> {
    Box::new(move |window| {
        let mut connection = topic.connect(0)?;
        let brokers = [2, 3].into_iter().cycle();
        for broker in brokers.take_while(|_| !window.is_over_at(Instant::now())) {
            reassign(&mut connection, &topic, broker)?;
            std::thread::sleep(MOVE_INTERVAL);
        }
        Ok(Samples::default())
    })
}

/// A topic of four partitions with one replica and so many bytes in all, and the number of its batches.
fn filled_on_first_broker(bench: &mut Bench, name: &str, bytes: usize) -> Result<(Topic, i64)> {
    const ON_FIRST_BROKER: [&[i32]; 4] = [&[1]; 4];
    let topic = Topic {
        name: name.to_owned(),
        partitions: ON_FIRST_BROKER.len(),
        leaders: vec![bench.addresses[0]],
        is_by_tls: false,
        acks: Acks::Leader,
    };
    let config = [("min.insync.replicas", "1")];
    (bench.cluster()?).create_topic(name, &ON_FIRST_BROKER, &config);
    let batches = fill(&topic, STORED_BATCH_BYTES, bytes)?;
    Ok((topic, batches))
}

/// Four partitions with 512 MiB in all get a second replica: the rate from the request until it is in sync.
///
/// A reassignment keeps the start of a process out of the figure. Each of three topics counts as a round, so the median
/// is that of a JVM that has done it before.
pub(crate) fn catch_up(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    for number in 0..3 {
        let name = format!("copied-{number}");
        let (topic, batches) = filled_on_first_broker(bench, &name, settings.scaled(512 << 20))?;
        page_cache::settle()?;
        let began = Instant::now();
        copy_to_second_broker(bench.cluster()?, &topic)?;
        let seconds = began.elapsed().as_secs_f64();
        let bytes = batches as f64 * STORED_BATCH_BYTES as f64;
        figures.push(figure("throughput", "MB/s", bytes / 1e6 / seconds));
        bench.delete_topics(&[topic])?;
    }
    Ok(figures)
}

/// Reassigns all partitions to broker 1 and `second`.
fn reassign(connection: &mut Connection, topic: &Topic, second: i32) -> Result<()> {
    let partitions = (0..topic.partitions as i32).map(|index| {
        ReassignablePartition::default()
            .with_partition_index(index)
            .with_replicas(Some(vec![BrokerId(1), BrokerId(second)]))
    });
    let reassigned = ReassignableTopic::default()
        .with_name(topic_name(&topic.name))
        .with_partitions(partitions.collect());
    let request = AlterPartitionReassignmentsRequest::default()
        .with_topics(vec![reassigned])
        .with_timeout_ms(60_000);
    let reply = connection.call(0, &request)?;
    let mut partitions = reply.responses.iter().flat_map(|topic| &topic.partitions);
    ensure!(
        reply.error_code == 0 && partitions.all(|partition| partition.error_code == 0),
        "reassign: {reply:?}"
    );
    Ok(())
}

/// Reassigns all partitions to brokers 1 and 2, and waits until both are in sync.
fn copy_to_second_broker(cluster: &Cluster, topic: &Topic) -> Result<()> {
    reassign(&mut cluster.connect(1)?, topic, 2)?;
    (0..topic.partitions as i32).try_for_each(|partition| {
        wait_until("the new replica is in sync", || {
            Ok(cluster.partition(1, &topic.name, partition)?.isr == [1, 2])
        })
    })
}
