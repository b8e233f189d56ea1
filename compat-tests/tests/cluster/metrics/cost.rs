//! What metrics cost. These print measurements, for which they need the machine to themselves.

use std::hint::black_box;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

use compat_tests::cluster::{Cluster, for_highwater_cluster};
use compat_tests::process::eventually;
use compat_tests::raw::{code, create_topic_request, encode_frame, produce_request};
use kafka_protocol::messages::ProduceRequest;

use super::page::{Page, get};
use super::values::alone;
use super::{commit, outsider, with_http};
use crate::support::one;

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

#[test]
#[ignore = "a measurement"]
#[expect(clippy::print_stdout)]
fn a_scrape_of_20_000_partitions() {
    const TOPICS: usize = 200;
    const PARTITIONS: i32 = 100;
    let (options, ports) = with_http(alone(), &[1]);
    for_highwater_cluster(&options, |cluster| {
        let mut connection = cluster.connect(1).unwrap();
        for number in 0..TOPICS {
            let topic = format!("topic-number-{number}");
            let created = connection
                .call(7, &create_topic_request(&topic, PARTITIONS, 1))
                .unwrap();
            assert_eq!(created.topics[0].error_code, code::NONE);
            commit(
                cluster,
                &outsider("readers"),
                &topic,
                &Vec::from_iter(0..PARTITIONS),
                0,
            );
        }
        eventually(Cluster::PATIENCE, "the lag in every partition", || {
            let lags = Page::of(ports[&1]).all("kafka_consumergroup_lag", &[]);
            (lags.len() == TOPICS * PARTITIONS as usize).then_some(())
        });
        let mut page = String::new();
        let times = Vec::from_iter((0..21).map(|_| {
            let began = Instant::now();
            page = get(ports[&1], "/metrics").unwrap();
            began.elapsed().as_secs_f64() * 1e3
        }));
        let (lines, megabytes) = (page.lines().count(), page.len() / 1_000_000);
        let longest = times.iter().copied().fold(0.0, f64::max);
        println!(
            "{lines} lines, {megabytes} MB: median {:.0} ms, longest {longest:.0} ms",
            median(times)
        );
    });
}

/// Counting a write by topic is three atomic additions. Two runs of a broker differ by more than those take, so they
/// are timed by themselves, and compared with the broker's processor time for the smallest request.
#[test]
#[ignore = "a measurement"]
#[expect(clippy::print_stdout)]
fn counting_a_produce() {
    const REQUESTS: usize = 20_000;
    let counters: [AtomicU64; 3] = Default::default();
    let counting_ns = median(Vec::from_iter((0..21).map(|_| {
        let began = Instant::now();
        for counter in (0..REQUESTS).flat_map(|_| black_box(&counters)) {
            counter.fetch_add(1, Relaxed);
        }
        began.elapsed().as_secs_f64() * 1e9 / REQUESTS as f64
    })));
    let (options, ports) = with_http(alone(), &[1]);
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic("orders", &[&[1]], &[]);
        let mut connection = cluster.connect(1).unwrap();
        let frame = encode_frame(11, 0, &produce_request("orders", vec![(0, one("x"))])).unwrap();
        let seconds = || Page::of(ports[&1]).one("process_cpu_seconds_total", &[]);
        for at_once in [1, 5, 100] {
            let frames = frame.repeat(at_once);
            let request_ns = median(Vec::from_iter((0..11).map(|_| {
                let before = seconds();
                for _ in 0..REQUESTS / at_once {
                    connection.write(&frames).unwrap();
                    for _ in 0..at_once {
                        let reply = connection.read_frame().unwrap().unwrap();
                        let reply = reply.decode::<ProduceRequest>(11).unwrap();
                        assert_eq!(
                            reply.responses[0].partition_responses[0].error_code,
                            code::NONE
                        );
                    }
                }
                (seconds() - before) * 1e9 / REQUESTS as f64
            })));
            let percent = 100.0 * counting_ns / request_ns;
            println!(
                "{at_once} in flight: {request_ns:.0} ns a request, counting at most {counting_ns:.0} ns, {percent:.2} %"
            );
        }
    });
}
