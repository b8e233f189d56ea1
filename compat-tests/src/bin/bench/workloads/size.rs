//! The same small requests, a stop and a start, with few and many partitions and with a huge log.

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use compat_tests::raw::{
    Batch, Connection, Frame, batch_ranges, encode_frame, fetch_partition, fetch_request,
    list_offsets_request,
};
use kafka_protocol::messages::{FetchRequest, ListOffsetsRequest};

use crate::broker::Bench;
use crate::load::{LoadThread, Samples, Topic, fetch, produce, run_window};
use crate::report::{Figure, figure};
use crate::settings::Settings;
use crate::{page_cache, sparse_log};

const BATCH_BYTES: usize = 1 << 10;
/// So many records are asked for, whatever the size.
const PLACES: usize = 10_000;
const LIST_OFFSETS_VERSION: i16 = 7;

/// A stored record. Its timestamp is that of [`first_batch`] plus its offset.
struct Place<'a> {
    topic: &'a Topic,
    partition: usize,
    offset: i64,
}

fn first_batch() -> Batch {
    let mut batch = Batch::of_size(BATCH_BYTES);
    batch.base_timestamp -= 3_600_000;
    batch
}

pub(crate) fn partitions(
    bench: &mut Bench,
    settings: &Settings,
    count: usize,
) -> Result<Vec<Figure>> {
    let count = settings.scaled(count);
    let topics = bench.create_topics(count, 1000)?;
    let first = first_batch();
    let mut connection = Connection::open(bench.addresses[0])?;
    let mut places = Vec::new();
    for offset in 0..settings.scaled(PLACES).div_ceil(count) as i64 {
        let batch = first
            .clone()
            .at(first.base_timestamp + offset, &[])
            .encode();
        for topic in &topics {
            for partition in 0..topic.partitions {
                produce::append(
                    &mut connection,
                    &produce::frame(topic, partition, batch.clone())?,
                )?;
                places.push(Place {
                    topic,
                    partition,
                    offset,
                });
            }
        }
    }
    measure(bench, settings, &topics, places, &first)
}

pub(crate) fn huge_log(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    let topics = bench.create_topics(1, 1)?;
    let (topic, first) = (&topics[0], first_batch());
    bench.stop()?;
    let bytes = settings.scaled(100_000_000_000);
    let offsets = sparse_log::write(bench.broker()?.log_dir(), &topic.name, bytes, &first)?;
    page_cache::settle()?;
    bench.start_again(&topics)?;
    let step = offsets.len().div_ceil(settings.scaled(PLACES));
    let places = offsets.into_iter().step_by(step).map(|offset| Place {
        topic,
        partition: 0,
        offset,
    });
    measure(bench, settings, &topics, places.collect(), &first)
}

fn measure(
    bench: &mut Bench,
    settings: &Settings,
    topics: &[Topic],
    mut places: Vec<Place<'_>>,
    first: &Batch,
) -> Result<Vec<Figure>> {
    // Scattered, so that no request profits from the one before.
    places.sort_by_key(|place| {
        (place.offset as u32 + place.partition as u32).wrapping_mul(2_654_435_761)
    });
    let probe = Probe {
        bench,
        settings,
        places: &places,
    };
    let mut figures = probe.time("fetch", fetch_frame, check_fetched)?;
    let by_time = |place: &Place<'_>| {
        let time = first.base_timestamp + place.offset;
        let request = list_offsets_request(&place.topic.name, place.partition as i32, time);
        encode_frame(LIST_OFFSETS_VERSION, 0, &request)
    };
    figures.extend(probe.time("offset by time", by_time, check_listed)?);
    let batch = Batch::of_size(BATCH_BYTES).encode();
    let append = |place: &Place<'_>| produce::frame(place.topic, place.partition, batch.clone());
    figures.extend(probe.time("append", append, |_, reply| produce::check(reply))?);
    figures.extend([
        figure("memory", "MiB", bench.used()?.memory_mib),
        figure("stop", "ms", bench.stop()?.as_secs_f64() * 1000.0),
        figure(
            "start",
            "ms",
            bench.start_again(topics)?.as_secs_f64() * 1000.0,
        ),
    ]);
    Ok(figures)
}

fn fetch_frame(place: &Place<'_>) -> Result<Bytes> {
    let partition = fetch_partition(place.partition as i32, place.offset)
        .with_partition_max_bytes(BATCH_BYTES as i32);
    encode_frame(
        fetch::VERSION,
        0,
        &fetch_request(&place.topic.name, vec![partition]),
    )
}

fn check_fetched(place: &Place<'_>, reply: &Frame) -> Result<()> {
    let reply = reply.decode::<FetchRequest>(fetch::VERSION)?;
    let partition = reply
        .responses
        .first()
        .and_then(|topic| topic.partitions.first());
    let records = partition.and_then(|partition| partition.records.as_deref());
    let found = batch_ranges(records.unwrap_or_default());
    ensure!(
        found == [(place.offset, place.offset)],
        "offset {}: {reply:?}",
        place.offset
    );
    Ok(())
}

fn check_listed(place: &Place<'_>, reply: &Frame) -> Result<()> {
    let reply = reply.decode::<ListOffsetsRequest>(LIST_OFFSETS_VERSION)?;
    let partition = reply
        .topics
        .first()
        .and_then(|topic| topic.partitions.first());
    ensure!(
        partition.is_some_and(|found| found.offset == place.offset),
        "offset {}: {reply:?}",
        place.offset
    );
    Ok(())
}

/// One request in flight, for each place in turn.
struct Probe<'a> {
    bench: &'a Bench,
    settings: &'a Settings,
    places: &'a [Place<'a>],
}

impl Probe<'_> {
    fn time(
        &self,
        name: &str,
        frame: impl Fn(&Place<'_>) -> Result<Bytes>,
        check: fn(&Place<'_>, &Frame) -> Result<()>,
    ) -> Result<Vec<Figure>> {
        let frames = self.places.iter().map(frame).collect::<Result<Vec<_>>>()?;
        let requests = self.places.iter().zip(&frames);
        let mut connection = Connection::open(self.bench.addresses[0])?;
        let mut ask = |(place, frame): (&Place<'_>, &Bytes)| {
            let sent_at = Instant::now();
            connection.write(frame)?;
            let reply = connection
                .read_frame()?
                .context("the broker closed the connection")?;
            let latency = sent_at.elapsed();
            check(place, &reply).map(|()| latency)
        };
        // The first pass opens files and loads pages.
        requests
            .clone()
            .try_for_each(|request| ask(request).map(drop))?;
        let thread: LoadThread<'_> = Box::new(|window| {
            let mut samples = Samples::default();
            for request in requests
                .cycle()
                .take_while(|_| !window.is_over_at(Instant::now()))
            {
                samples.latencies.push(ask(request)?);
            }
            Ok(samples)
        });
        let mut latencies = run_window(self.settings.length(), vec![thread], &[])?
            .samples
            .latencies;
        let [p50, p99, _] = latencies.figures(&format!("{name} "));
        Ok(vec![p50, p99])
    }
}
