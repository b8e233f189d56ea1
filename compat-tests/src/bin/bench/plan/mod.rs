//! The workloads by name, and their goals.

mod applications;
mod tools;
mod waits;

use std::time::Duration;

use crate::broker::Setup;
use crate::broker::Setup::{
    DistantCluster, Fresh, FreshCluster, OwnCluster, Shared, SharedCluster, SharedTls,
};
use crate::goal::Base::{self, Floor, Kafka, Unit};
use crate::goal::{at_least, at_most};
use crate::load::produce::ProduceLoad;
use crate::load::{Acks, PERCENTILES};
use crate::workload::{RateSearch, Workload, with, workload};
use crate::workloads::groups::{self, Interval};
use crate::workloads::real_clients::{self, CODECS, Client};
use crate::workloads::transactions::{self, TransactionLoad};
use crate::workloads::{
    clusters, distance, fetch, growth, idle, many_clients, open_loop, produce, restarts,
    schema_registry, share, size,
};

const SMALL: ProduceLoad = ProduceLoad::new(1 << 10, 4, 8);
const LARGE: ProduceLoad = ProduceLoad::new(64 << 10, 4, 8);
/// The most CPU time for a write, as a multiple of the floor's.
const NEAR_FLOOR: f64 = 1.3;

const OPEN_LOOP_SEARCH: RateSearch = RateSearch {
    load: "produce",
    run: open_loop::highest_rate,
};

/// Everything, in the order in which it runs: those that share brokers follow each other.
pub(crate) fn all() -> Vec<Workload> {
    let parts = [
        one_broker(),
        vec![latency_curve("latency-curve", "One broker", Shared)],
        single_records(),
        clients_at_full_speed(Shared),
        transactions(Shared),
        vec![paced_transactions()],
        share_groups(Shared),
        groups(),
        tls(),
        vec![paced_tls()],
        three_brokers(),
        vec![latency_curve(
            "cluster-latency-curve",
            "Three brokers",
            SharedCluster,
        )],
        applications::all(),
        clients_at_full_speed(SharedCluster),
        transactions(SharedCluster),
        share_groups(SharedCluster),
        recoveries(),
        sizes(),
        growth(),
        distances(),
        vec![many_schemas()],
        tools::all(),
        waits::all(),
        without_goals(),
    ];
    parts.into_iter().flatten().collect()
}

fn one_broker() -> Vec<Workload> {
    // Small requests come first, since they warm a JVM soonest.
    let parts = [
        small_batches(),
        acks_all(),
        synced_batches(),
        bulk(),
        fetches(),
    ];
    let with_floor = parts.into_iter().flatten();
    let mut all: Vec<_> = with_floor.map(|w| w.floor().in_little_memory()).collect();
    all.push(
        workload("many-clients", Shared, many_clients::run)
            .rounds(1)
            .seconds(5.0)
            .goal(at_most("broker CPU", 0.3, Kafka))
            .goal(at_most("memory", 100.0, Unit)),
    );
    all
}

fn small_batches() -> Vec<Workload> {
    let produce = |name, load| with(name, Shared, produce::closed_loop, load);
    let to_all = ProduceLoad {
        partitions: 6,
        ..SMALL
    };
    vec![
        produce("produce-1k-one", ProduceLoad::new(1 << 10, 1, 1))
            .seconds(5.0)
            .goal(at_most("p50", 0.55, Kafka))
            .goal(at_most("p99", 0.6, Kafka))
            .goal(at_most("p999", 0.25, Kafka))
            .goal(at_most("broker CPU", 0.4, Kafka)),
        produce("produce-1k", SMALL)
            .goal(at_least("requests", 10.0, Kafka))
            .goal(at_most("broker CPU", 0.08, Kafka)),
        produce("produce-1k-6-partitions", to_all).goal(at_least("requests", 0.5, Floor)),
    ]
}

/// Highwater and the floor wait for the disk, and Apache Kafka does not.
fn acks_all() -> Vec<Workload> {
    let produce = |name, load: ProduceLoad| {
        with(
            name,
            Shared,
            produce::closed_loop,
            load.with_acks(Acks::All),
        )
        .seconds(5.0)
    };
    vec![
        produce("acks-all-1k-one", ProduceLoad::new(1 << 10, 1, 1))
            .goal(at_most("p50", 1.0, Floor)),
        produce("acks-all-1k", SMALL).goal(at_least("requests", 1.0, Kafka)),
        produce("acks-all-64k", LARGE).goal(at_least("throughput", 0.8, Floor)),
    ]
}

fn synced_batches() -> Vec<Workload> {
    const ONE: &str = "fsync-1-connection";
    let produce = |name, load: ProduceLoad| with(name, Shared, produce::closed_loop, load.synced());
    let on_one_partition = |connections| ProduceLoad {
        partitions: 1,
        ..ProduceLoad::new(1 << 10, connections, 1)
    };
    let alone = Base::Figure("produce alone p99");
    let all = [
        produce("fsync-1k", SMALL).goal(at_least("requests", 8.0, Kafka)),
        produce(ONE, on_one_partition(1)),
        produce("fsync-32-connections", on_one_partition(32)).goal(at_least(
            "requests",
            8.0,
            Base::Workload(ONE),
        )),
        with("fsync-bystander", Shared, produce::beside, SMALL.synced()).goal(at_most(
            "produce beside it p99",
            3.0,
            alone,
        )),
    ];
    all.map(|workload| workload.seconds(3.0)).into()
}

fn bulk() -> Vec<Workload> {
    vec![
        with("produce-64k-burst", Shared, produce::bulk, 3_000_000_000)
            .goal(at_least("throughput", 0.85, Floor))
            .goal(at_most("p99", 2.0, Floor)),
        with(
            "produce-64k-sustained",
            Shared,
            produce::bulk,
            12_000_000_000,
        )
        .rounds(2)
        .goal(at_least("onto the disk", 0.9, Floor)),
    ]
}

fn fetches() -> Vec<Workload> {
    let near_floor = |workload: Workload| {
        workload
            .goal(at_least("throughput", 1.2, Kafka))
            .goal(at_least("throughput", 0.85, Floor))
    };
    vec![
        near_floor(with("fetch-fresh", Shared, fetch::from_cache, 2))
            .seconds(3.0)
            .goal(at_most("broker CPU", 0.6, Kafka)),
        near_floor(with("fetch-6-cached", Shared, fetch::from_cache, 6)).seconds(3.0),
        workload("fetch-6-disk", Shared, fetch::from_disk)
            .goal(at_least("throughput", 1.0, Kafka))
            .goal(at_most("p99", 1.0, Kafka)),
        workload("fetch-old", Shared, fetch::beside_producer)
            .seconds(1.0)
            .goal(at_most("produce beside it p999", 1.0, Kafka)),
    ]
}

/// Commits come last: they leave work for the log cleaner.
fn groups() -> Vec<Workload> {
    let settle = |name, interval| with(name, Shared, groups::settle, interval);
    vec![
        settle("group-settle", Interval::Unset).goal(at_most("settled", 0.3, Kafka)),
        settle("group-settle-interval-set", Interval::Set).rounds(2),
        workload("group-heartbeats", Shared, groups::heartbeats)
            .rounds(1)
            .goal(at_most("broker CPU", 0.15, Kafka)),
        workload("group-commits", Shared, groups::commits)
            .rounds(1)
            .seconds(3.0)
            .goal(at_least("commits", 4.0, Kafka)),
    ]
}

/// Real clients that send one record in each request.
fn single_records() -> Vec<Workload> {
    vec![
        workload("perf-e2e-latency", Shared, real_clients::latency).goal(at_most(
            "broker CPU",
            0.3,
            Kafka,
        )),
        workload("slow-producers", Shared, real_clients::slow_producers)
            .seconds(5.0)
            .floor()
            .goal(at_most("broker CPU", NEAR_FLOOR, Floor)),
    ]
}

/// Named by the client's program and the codec.
fn clients_at_full_speed(setup: Setup) -> Vec<Workload> {
    let prefix = if setup == Shared { "" } else { "cluster-" };
    let of_client = |(program, client)| {
        CODECS.map(|codec| {
            let name = format!("{prefix}{program}-{codec}").replace("none", "uncompressed");
            let workload = workload(name.leak(), setup, move |bench, settings| {
                real_clients::throughput(bench, settings, client, codec)
            })
            .goal(at_most("broker CPU consuming", 0.25, Kafka));
            // The floor does not decompress, and kcat may be too old for its version of Produce.
            if matches!((client, codec), (Client::Java, "none")) {
                workload
                    .floor()
                    .goal(at_most("broker CPU producing", NEAR_FLOOR, Floor))
            } else {
                workload
            }
        })
    };
    let clients = [("perf", Client::Java), ("kcat", Client::Librdkafka)];
    clients.into_iter().flat_map(of_client).collect()
}

fn latency_curve(name: &'static str, title: &'static str, setup: Setup) -> Workload {
    let common = open_loop::SHARES.into_iter().filter(|share| *share < 1.0);
    let figures =
        common.flat_map(|share| PERCENTILES.map(|(name, _)| open_loop::figure_at(name, share)));
    Workload {
        rate_search: Some(OPEN_LOOP_SEARCH),
        chart_title: Some(title),
        goals: figures
            .map(|name| at_most(name.leak(), 1.0, Kafka))
            .collect(),
        ..workload(name, setup, open_loop::curve)
    }
    .seconds(5.0)
}

fn paced_transactions() -> Workload {
    Workload {
        rate_search: Some(RateSearch {
            load: "transactions",
            run: transactions::highest_rate,
        }),
        ..workload("transactions-paced", Shared, transactions::at_rate)
    }
    .seconds(3.0)
    .goal(at_most("commit p99", 0.3, Kafka))
}

fn tls() -> Vec<Workload> {
    let produce = |name, batch_bytes| {
        let load = ProduceLoad::new(batch_bytes, 4, 8);
        with(name, SharedTls, produce::closed_loop, load).goal(at_least("throughput", 2.0, Kafka))
    };
    let all = [
        produce("tls-produce-1k", 1 << 10),
        produce("tls-produce-64k", 64 << 10),
        with("tls-fetch", SharedTls, fetch::from_cache, 2)
            .seconds(3.0)
            .goal(at_least("throughput", 1.5, Kafka)),
    ];
    all.map(|workload| workload.goal(at_most("broker CPU", 0.5, Kafka)))
        .into()
}

fn paced_tls() -> Workload {
    Workload {
        rate_search: Some(RateSearch {
            load: "large batches",
            run: |bench, settings| produce::half_rate(bench, settings, LARGE),
        }),
        ..with("tls-produce-64k-paced", SharedTls, produce::at_rate, LARGE)
    }
    .seconds(3.0)
    .goal(at_most("p999", 1.0, Kafka))
}

fn three_brokers() -> Vec<Workload> {
    let produce = |name, load| with(name, SharedCluster, produce::closed_loop, load).floor();
    let paced = |name, times| Workload {
        rate_search: Some(OPEN_LOOP_SEARCH),
        ..with(name, SharedCluster, open_loop::at_rate, times).floor()
    };
    vec![
        produce("cluster-produce-1k-one", ProduceLoad::new(1 << 10, 1, 1)),
        produce("cluster-produce-1k", SMALL)
            .goal(at_least("requests", 12.0, Kafka))
            .in_little_memory(),
        produce("cluster-fsync-1k", SMALL.synced())
            .seconds(5.0)
            .goal(at_least("requests", 8.0, Kafka))
            .in_little_memory(),
        // The floor would wait for its followers.
        with(
            "cluster-acks-1-1k",
            SharedCluster,
            produce::closed_loop,
            SMALL.with_acks(Acks::Leader),
        ),
        produce("cluster-produce-64k", LARGE)
            .goal(at_least("throughput", 0.6, Floor))
            .goal(at_most("broker CPU", 1.25, Floor))
            .in_little_memory(),
        produce(
            "cluster-produce-16k-one-connection",
            ProduceLoad::new(16 << 10, 1, 8),
        ),
        paced("cluster-open-loop-1x", 1)
            .goal(at_most("p99", 25_000.0, Unit))
            .goal(at_most("p99", 0.1, Kafka))
            .goal(at_most("p999", 0.1, Kafka))
            .goal(at_most("p999", 10.0, Base::Figure("p50"))),
        paced("cluster-open-loop-3x", 3).goal(at_most("slowest", 2.0, Floor)),
    ]
}

/// Named by producers and records.
fn transactions(setup: Setup) -> Vec<Workload> {
    let cases = [
        ("cluster-transactions-16x1", 16, 1),
        ("cluster-transactions-16x10", 16, 10),
        ("cluster-transactions-16x100", 16, 100),
        ("cluster-transactions-1x1", 1, 1),
        ("cluster-transactions-1x10", 1, 10),
        ("cluster-transactions-1x100", 1, 100),
    ];
    let workloads = cases.map(|(name, producers, records)| {
        let name = if setup == Shared {
            name.trim_start_matches("cluster-")
        } else {
            name
        };
        with(
            name,
            setup,
            transactions::run,
            TransactionLoad { producers, records },
        )
        .seconds(1.5)
        .goal(at_least("transactions", 3.0, Kafka))
        .goal(at_most("broker CPU", 0.3, Kafka))
    });
    workloads.into()
}

/// Named by their consumers.
fn share_groups(setup: Setup) -> Vec<Workload> {
    let cases = [
        ("cluster-share-1", 1),
        ("cluster-share-16", 16),
        ("cluster-share-100", 100),
    ];
    let workloads = cases.map(|(name, consumers)| {
        let name = if setup == Shared {
            name.trim_start_matches("cluster-")
        } else {
            name
        };
        with(name, setup, share::run, consumers)
            .seconds(2.0)
            .goal(at_least("acknowledged records", 3.0, Kafka))
            .goal(at_most("broker CPU", 0.3, Kafka))
            .goal(at_most("delivery p99", 0.3, Kafka))
    });
    workloads.into()
}

fn recoveries() -> Vec<Workload> {
    let killed = |workload: Workload| {
        workload
            .rounds(2)
            .goal(at_most("ready, 4.5 GiB", 300.0, Unit))
            .goal(at_most(
                "ready, 4.5 GiB",
                2.0,
                Base::Figure("ready, 0.5 GiB"),
            ))
    };
    vec![
        killed(workload(
            "ready-after-kill",
            Fresh,
            restarts::ready_after_kill,
        )),
        killed(workload(
            "ready-after-kill-at-once",
            Fresh,
            restarts::ready_after_kill_at_once,
        )),
        workload("cold-scan", Fresh, restarts::cold_scan).goal(at_most(
            "start with recovery",
            1.5,
            Base::Figure("plain reading"),
        )),
    ]
}

/// A request costs about the same at any size; start and stop grow no faster than the number of segments.
fn sizes() -> Vec<Workload> {
    const ONE: &str = "size-1-partition";
    const HUNDRED: &str = "size-100-partitions";
    let hundred_times = |smaller, workload: Workload| {
        workload
            .goal(at_most("fetch p50", 2.0, Base::Workload(ONE)))
            .goal(at_most("offset by time p50", 2.0, Base::Workload(ONE)))
            .goal(at_most("append p50", 2.0, Base::Workload(ONE)))
            .goal(at_most("stop", 100.0, Base::Workload(smaller)))
            .goal(at_most("start", 100.0, Base::Workload(smaller)))
    };
    let all = [
        with(ONE, Fresh, size::partitions, 1),
        hundred_times(ONE, with(HUNDRED, Fresh, size::partitions, 100)),
        hundred_times(
            HUNDRED,
            with("size-10000-partitions", Fresh, size::partitions, 10_000),
        ),
        hundred_times(ONE, workload("size-100-gb", Fresh, size::huge_log)),
    ];
    all.map(|workload| workload.rounds(2).seconds(0.5)).into()
}

/// Cost follows the work and not the number of partitions, and brokers get equal shares of them.
fn growth() -> Vec<Workload> {
    const NARROW: &str = "session-1000-partitions";
    const FEW: &str = "delete-records-200";
    let idle = |name, count, write_factor, idle_percent| {
        let alone = Base::Figure("CPU of a write alone");
        with(name, FreshCluster, growth::idle_partitions, count)
            .seconds(8.0)
            .goal(at_most("CPU of a write beside them", write_factor, alone))
            .goal(at_most("idle CPU of all brokers", idle_percent, Unit))
    };
    let session = |name, count| with(name, Fresh, growth::wide_session, count);
    let delete = |name, count| with(name, Fresh, growth::delete_records, count);
    let like_narrow = at_most("CPU of a record", 1.5, Base::Workload(NARROW));
    let all = [
        idle("cluster-idle-2000", 2000, 1.3, 1.0),
        idle("cluster-idle-20000", 20_000, 1.5, 3.0),
        session(NARROW, 1000),
        session("session-10000-partitions", 10_000).goal(like_narrow),
        delete(FEW, 200),
        // One checkpoint for a request makes it about 10 times, one for each partition 100 times.
        delete("delete-records-2000", 2000).goal(at_most("written", 15.0, Base::Workload(FEW))),
        workload("cluster-placement", FreshCluster, growth::placement)
            .goal(at_most("spread", 1.0, Unit)),
    ];
    all.map(|workload| workload.rounds(1)).into()
}

/// Named by the round trip between two brokers.
fn distances() -> Vec<Workload> {
    let [near, far] = [2, 50].map(Duration::from_millis);
    let bystander = |name, round_trip| {
        let setup = DistantCluster(round_trip);
        with(name, setup, distance::beside_new_topics, round_trip).goal(at_most(
            "added to p99",
            3.0,
            Unit,
        ))
    };
    let all = [
        bystander("distance-2ms-bystander", near),
        bystander("distance-50ms-bystander", far),
        workload(
            "distance-50ms-catch-up",
            DistantCluster(far),
            distance::catch_up,
        )
        .fair_when_cold()
        .goal(at_least("throughput", 1.0, Kafka)),
    ];
    all.map(|workload| workload.rounds(1)).into()
}

fn many_schemas() -> Workload {
    Workload {
        has_kafka: false,
        ..workload("schema-registry", Fresh, schema_registry::run)
    }
    .seconds(3.0)
    .goal(at_most(schema_registry::EXTRA_TIME, 200.0, Unit))
    .goal(at_most(schema_registry::EXTRA_MEMORY, 50.0, Unit))
    .goal(at_least(
        schema_registry::LOOK_UPS_OF_A_CORE,
        20_000.0,
        Unit,
    ))
}

fn without_goals() -> Vec<Workload> {
    vec![
        workload("ready-empty", Fresh, idle::ready_empty)
            .seconds(3.0)
            .fair_when_cold(),
        workload("idle-connections", Fresh, idle::connections).rounds(1),
        // As clients wait by default, and longer than the window.
        with("idle-consumers", Fresh, idle::long_poll, 500).rounds(1),
        with("parked-consumers", Fresh, idle::long_poll, 25_000).rounds(1),
        with("partitions-1000", Fresh, restarts::partitions, 1000).rounds(2),
        with("partitions-10000", Fresh, restarts::partitions, 10_000).rounds(1),
        workload("memory-steady", Fresh, produce::memory_steady).rounds(1),
        workload("cluster-catch-up", OwnCluster, clusters::catch_up).rounds(2),
    ]
}
