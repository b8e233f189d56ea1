//! Fails when produce, fetch or replication has become much more expensive. `--nocapture` shows the figures.
//!
//! One test alone in its process, because allocations and CPU time are the process's. CPU time counts as a multiple
//! of what a bare server takes for the same bytes at the same moment, which takes out the machine and its load.

mod allocations;
mod bare_server;
#[path = "../support/brokers.rs"]
mod brokers;
#[path = "../support/client.rs"]
mod client;
#[path = "../support/node.rs"]
mod node;
mod wakeups;
mod wire;

use highwater_host::system::ProcessStats;
use highwater_storage::record_batch::{Compression, decoder_starts};
use test_kit::wait::until_ok;
use wire::Exchange;

const SMALL_BYTES: usize = 1 << 10;
/// The Java producer's default `batch.size`.
const JAVA_BATCH_BYTES: usize = 16 << 10;
const LARGE_BYTES: usize = 256 << 10;
const ATTEMPTS: usize = 3;
const ROUNDS: usize = 7;
const REQUESTS: usize = 32;
const IDLE_PARTITIONS: i32 = 500;
/// One look at each idle partition for each fetch would take ten times the bytes and CPU.
const IDLE_GROWTH: f64 = 1.5;
/// What each idle partition adds to a parked fetch without a session: allocations, and allocated bytes. The fetch makes
/// three passes, and one read in each would take more than the whole budget.
const IDLE_FETCH: [f64; 2] = [0.1, 600.0];

#[derive(Debug)]
struct Cost {
    /// Of the brokers, for a small request.
    allocations: f64,
    /// How often the brokers' threads are woken for a small request.
    wakeups: f64,
    /// Bytes that the brokers allocate for each byte of a large request: a copy adds 1.
    copies: f64,
    /// For large requests, in multiples of the bare server's.
    cpu: f64,
}

// A debug build takes 8, 27 and 110 to 200 allocations (followers fetch once or twice for a batch), makes 1, 0 and 3.2
// copies, and needs about a third of the CPU budgets. A replicated write wakes the leader three times and each follower
// once, and a second thread of the leader if both followers fetch at the same moment.
const PRODUCE: Cost = Cost {
    allocations: 12.0,
    wakeups: 1.5,
    copies: 1.7,
    cpu: 6.0,
};
const FETCH: Cost = Cost {
    allocations: 36.0,
    wakeups: 1.5,
    copies: 0.7,
    cpu: 18.0,
};
const REPLICATED_PRODUCE: Cost = Cost {
    allocations: 260.0,
    wakeups: 8.0,
    copies: 3.9,
    cpu: 33.0,
};

// Those are for topics that do not wait for the disk. A sync adds the wake-ups of its thread and of the disk, and its CPU
// time depends on the disk.
const SYNCED_PRODUCE: Cost = Cost {
    allocations: 32.0,
    wakeups: 12.0,
    cpu: f64::INFINITY,
    ..PRODUCE
};
const SYNCED_REPLICATED_PRODUCE: Cost = Cost {
    allocations: 400.0,
    wakeups: 48.0,
    cpu: f64::INFINITY,
    ..REPLICATED_PRODUCE
};

/// For batches of small JSON records without compression, of which the bare server reads no record.
const JSON: Cost = Cost {
    allocations: JSON_ALLOCATIONS,
    cpu: 12.0,
    ..PRODUCE
};
/// The budgets of copies for the same batches with compression. A debug build makes 0.7 copies less.
const CODEC_COPIES: [(Compression, f64); 4] = [
    (Compression::Gzip, 1.1),
    (Compression::Snappy, 1.1),
    (Compression::Lz4, 2.3),
    (Compression::Zstd, 0.9),
];
/// A decoder adds a few allocations to a batch. One for each record would add 150.
const JSON_ALLOCATIONS: f64 = 18.0;

/// Allocations, allocated bytes and CPU seconds for one request.
fn round(exchange: &mut Exchange) -> [f64; 3] {
    let used = || {
        let (count, bytes) = allocations::so_far();
        [
            count as f64,
            bytes as f64,
            ProcessStats::read().cpu_seconds.expect("CPU time"),
        ]
    };
    let before = used();
    (0..REQUESTS).for_each(|_| exchange.repeat());
    let after = used();
    [0, 1, 2].map(|i| (after[i] - before[i]) / REQUESTS as f64)
}

fn measure([small, large]: &mut [Exchange; 2]) -> Cost {
    let mut bare = bare_server::imitate(large);
    let rounds = [(); ROUNDS].map(|()| {
        let woken = wakeups::so_far();
        let [allocations, ..] = round(small);
        let wakeups = wakeups::since(&woken) as f64 / REQUESTS as f64;
        let [_, bytes, cpu] = round(large);
        let [.., bare_cpu] = round(&mut bare);
        Cost {
            allocations,
            wakeups,
            copies: bytes / LARGE_BYTES as f64,
            cpu: cpu / bare_cpu,
        }
    });
    // Timers and other processes add to some rounds, a regression to all. The very lowest may be the bare server's bad luck.
    let second_lowest = |figure: fn(&Cost) -> f64| {
        let mut values = rounds.each_ref().map(figure);
        values.sort_by(f64::total_cmp);
        values[1]
    };
    Cost {
        allocations: second_lowest(|cost| cost.allocations),
        wakeups: second_lowest(|cost| cost.wakeups),
        copies: second_lowest(|cost| cost.copies),
        cpu: second_lowest(|cost| cost.cpu),
    }
}

/// A burst of load on the machine can spoil the CPU time and the wake-ups of a whole attempt. A regression spoils every attempt.
fn check(name: &str, mut exchanges: [Exchange; 2], budget: &Cost) {
    let is_within_budget = (0..ATTEMPTS).any(|_| {
        let cost = measure(&mut exchanges);
        eprintln!("{name}: {cost:.2?}");
        assert!(
            cost.allocations <= budget.allocations && cost.copies <= budget.copies,
            "{name} allocates more than {budget:?}"
        );
        cost.cpu <= budget.cpu && cost.wakeups <= budget.wakeups
    });
    assert!(
        is_within_budget,
        "{name} takes more CPU or wake-ups than {budget:?}"
    );
}

/// An unoptimised codec takes so much CPU time that it hides all other work, so the passes over a batch are counted.
fn check_codec(codec: Compression, mut exchanges: [Exchange; 2], copies: f64) {
    let name = codec.name();
    for exchange in &mut exchanges {
        let before = decoder_starts();
        round(exchange);
        let passes = decoder_starts() - before;
        assert_eq!(passes, REQUESTS as u64, "{name}: one pass for each batch");
    }
    let budget = Cost {
        copies,
        cpu: f64::INFINITY,
        ..JSON
    };
    check(name, exchanges, &budget);
}

/// A replicated write costs about the same beside many partitions to which nobody writes.
fn check_idle_partitions(address: &str) {
    let mut small = wire::produce(address, "small", SMALL_BYTES);
    let mut medians = || {
        let rounds = [(); ROUNDS].map(|()| round(&mut small));
        [0, 1, 2].map(|figure| {
            let mut values = rounds.map(|round| round[figure]);
            values.sort_by(f64::total_cmp);
            values[ROUNDS / 2]
        })
    };
    let alone = medians();
    wire::create_topic(address, "idle", IDLE_PARTITIONS, 3, true);
    // The followers are at work on the new logs for a while.
    wire::produce(address, "idle", SMALL_BYTES);
    until_ok("idle partitions add little to a write", || {
        let beside = medians();
        let growth = [0, 1, 2].map(|figure| beside[figure] / alone[figure]);
        eprintln!("allocations, bytes and CPU beside idle partitions: {growth:.2?} times");
        let is_little = growth.iter().all(|times| *times <= IDLE_GROWTH);
        is_little.then_some(()).ok_or(growth)
    });
}

/// A fetch without a session does little for a partition in which it is at the end.
fn check_idle_fetch(address: &str) {
    let [of_one, of_all] = [2, IDLE_PARTITIONS].map(|end| {
        let mut fetch = wire::idle_fetch(address, "idle", 1..end);
        let rounds = [(); ROUNDS].map(|()| round(&mut fetch));
        [0, 1].map(|figure| {
            rounds
                .iter()
                .map(|round| round[figure])
                .fold(f64::MAX, f64::min)
        })
    });
    let each =
        [0, 1].map(|figure| (of_all[figure] - of_one[figure]) / f64::from(IDLE_PARTITIONS - 2));
    eprintln!("allocations and bytes for an idle partition of a fetch: {each:.2?}");
    assert!(
        each[0] <= IDLE_FETCH[0] && each[1] <= IDLE_FETCH[1],
        "an idle partition of a fetch takes more than {IDLE_FETCH:?}"
    );
}

#[test]
fn requests_stay_within_their_budgets() {
    allocations::leave_out_this_thread();
    let topics = [("small", SMALL_BYTES), ("large", LARGE_BYTES)];
    let synced = [("synced-small", SMALL_BYTES), ("synced-large", LARGE_BYTES)];
    let produce = |address: &str, replicas, is_synced| {
        (if is_synced { synced } else { topics }).map(|(topic, bytes)| {
            wire::create_topic(address, topic, 1, replicas, is_synced);
            wire::produce(address, topic, bytes)
        })
    };
    brokers::with(1, |address| {
        check("produce", produce(address, 1, false), &PRODUCE);
        check("synced produce", produce(address, 1, true), &SYNCED_PRODUCE);
        let fetches = topics.map(|(topic, bytes)| wire::fetch(address, topic, bytes));
        check("fetch", fetches, &FETCH);
        let json = |codec| {
            [("small", JAVA_BATCH_BYTES), ("large", LARGE_BYTES)]
                .map(|(topic, bytes)| wire::produce_json(address, topic, bytes, codec))
        };
        check("JSON", json(Compression::None), &JSON);
        assert_eq!(decoder_starts(), 0);
        for (codec, copies) in CODEC_COPIES {
            check_codec(codec, json(codec), copies);
        }
    });
    brokers::with(3, |address| {
        check(
            "replicated produce",
            produce(address, 3, false),
            &REPLICATED_PRODUCE,
        );
        check(
            "synced replicated produce",
            produce(address, 3, true),
            &SYNCED_REPLICATED_PRODUCE,
        );
        check_idle_partitions(address);
        check_idle_fetch(address);
    });
}
