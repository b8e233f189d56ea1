//! Each API of a broker's listener, in its first and last version, repeated for as long as the broker's memory grows.

use std::collections::BTreeSet;
use std::io::{ErrorKind, Read, Write};
use std::time::Instant;

use highwater_broker::api::apis;
use highwater_network::ListenerKind;
use highwater_wire::Api;

use super::*;
use crate::requests::{Maker, Series};

/// So little that each budget fills within seconds.
const MEMORY: usize = 16 * MIB;
/// The mark at which all growth is refused.
const MAX_KEPT: usize = MEMORY / 5 * 4;
/// A broker without clients.
const BASE: usize = 3 * MIB / 2;
/// A list begins with so many elements, and is halved until the request is not too heavy.
const MOST: usize = 1 << 11;
/// These have to fill a budget. Otherwise their requests have not got far enough to test anything.
const FILLING: [&str; 14] = [
    "AlterClientQuotas",
    "AlterConfigs",
    "AlterUserScramCredentials",
    "ConsumerGroupHeartbeat",
    "CreateAcls",
    "CreateTopics",
    "IncrementalAlterConfigs",
    "InitProducerId",
    "InitializeShareGroupState",
    "JoinGroup",
    "OffsetCommit",
    "Produce",
    "ShareGroupHeartbeat",
    "StreamsGroupHeartbeat",
];

fn all_series(seed: u64) -> [Series; 5] {
    let series = |has_fresh_groups, has_fresh_topics, name_bytes, elements| Series {
        has_fresh_groups,
        has_fresh_topics,
        name_bytes,
        elements,
    };
    let some_bytes = 16 << (seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 62);
    [
        series(true, false, 16, [1, 1]),
        series(true, false, 32_000, [1, 1]),
        series(false, false, 32_000, [1, 1]),
        series(true, true, some_bytes, [MOST, 1]),
        series(true, false, some_bytes, [1, MOST]),
    ]
}

/// `None` if the broker has closed the connection.
fn response(client: &mut Client, api: Api, version: i16, body: &[u8]) -> Option<Vec<u8>> {
    let header = client.header(api.key(), version, api.is_flexible(version));
    let (stream, mut length, mut response) = (&mut client.stream, [0; 4], Vec::new());
    let answered = stream
        .write_all(&client::with_length(&[&header, body].concat()))
        .and_then(|()| stream.read_exact(&mut length))
        .and_then(|()| {
            response.resize(u32::from_be_bytes(length) as usize, 0);
            stream.read_exact(&mut response)
        })
        .map_err(|error| error.kind());
    assert_ne!(answered, Err(ErrorKind::WouldBlock), "{} hangs", api.name());
    answered.is_ok().then_some(response)
}

/// The response, if the request is answered and is not too heavy.
fn served(
    node: &Metered,
    client: &mut Client,
    api: Api,
    version: i16,
    body: &[u8],
) -> Option<Vec<u8>> {
    let metrics = &node.broker().network_metrics;
    let before = Vec::from_iter(metrics.refused_for_memory());
    response(client, api, version, body).filter(|_| metrics.refused_for_memory().eq(before))
}

/// Sends rounds of requests until two in a row leave next to nothing behind: a single one may have begun before the
/// buffers of the last request were freed. Returns the connection, which may own sessions.
fn repeat(node: &Metered, api: Api, version: i16, maker: &mut Maker) -> Client {
    let mut client = node.connect();
    while served(node, &mut client, api, version, &maker.next_body()).is_none() {
        client = node.connect();
        if maker.series.elements == [1, 1] {
            return client;
        }
        maker.series.elements = maker.series.elements.map(|count| count.div_ceil(2));
    }
    let is_large = maker.series.elements != [1, 1];
    let mut requests = if is_large { 1 } else { 16 };
    let began = Instant::now();
    let mut had_grown = true;
    loop {
        let before = node.meter.in_use();
        for _ in 0..requests {
            assert!(
                began.elapsed() < 10 * PATIENCE,
                "the series of {} v{version} does not end",
                api.name()
            );
            if served(node, &mut client, api, version, &maker.next_body()).is_none() {
                client = node.connect();
            }
        }
        let has_grown = node.meter.in_use() >= before + 64 * requests;
        if !(has_grown || had_grown) || node.meter.peak() > MEMORY {
            return client;
        }
        had_grown = has_grown;
        requests = (2 * requests).min(if is_large { 4 } else { 256 });
    }
}

/// An embedded broker, a budget that is set and the room for a takeover have only the counts.
fn is_undercounted(counted: usize, kept: usize) -> bool {
    counted + BASE < kept / 3 * 2
}

/// Both versions join without a handshake. In version 0 the member stays, and in version 3 its rebalance timeout of 0
/// leaves an empty group.
#[test]
#[cfg_attr(debug_assertions, ignore = "needs --release")]
fn small_classic_groups_are_counted() {
    let _turn = take_turn();
    let join = apis(ListenerKind::Broker).find(|entry| entry.name == "JoinGroup");
    let api = Api::of(join.unwrap().key).unwrap();
    for version in [0, 3] {
        let node = Metered::within(MEMORY);
        let mut maker = Maker::new(api, version, node.topic_id, all_series(1)[0], 1);
        let mut client = node.connect();
        for _ in 0..5000 {
            response(&mut client, api, version, &maker.next_body()).unwrap();
        }
        let (kept, counted) = (node.meter.in_use(), node.counted(".max.bytes"));
        assert!(kept > MEMORY / 4, "v{version}: {kept}");
        assert!(
            !is_undercounted(counted, kept),
            "v{version}: {counted} of {kept}"
        );
    }
}

/// `HIGHWATER_MEMORY_SEED` gives other names and lengths, and `HIGHWATER_MEMORY_API` chooses one API.
#[test]
#[cfg_attr(debug_assertions, ignore = "needs --release")]
fn no_request_takes_a_broker_beyond_its_budgets_before_or_after_a_restart() {
    let _turn = take_turn();
    let first_seed = std::env::var("HIGHWATER_MEMORY_SEED").map_or(1, |seed| seed.parse().unwrap());
    let is_chosen =
        |name: &str| std::env::var("HIGHWATER_MEMORY_API").map_or(true, |api| api == name);
    let (mut filled, mut faults, mut seed) = (BTreeSet::new(), Vec::new(), first_seed);
    for entry in apis(ListenerKind::Broker).filter(|entry| is_chosen(entry.name)) {
        let (api, mut node) = (Api::of(entry.key).unwrap(), Metered::within(MEMORY));
        let mut has_filled_by_lists = false;
        let (first, last) = (entry.min_version, entry.max_version);
        for (index, version) in [
            (3, first),
            (3, last),
            (4, last),
            (1, first),
            (2, last),
            (0, last),
        ] {
            // The smallest requests take longest to fill what others have filled already.
            if index == 0 && has_filled_by_lists {
                continue;
            }
            seed += 1;
            // Each credential costs a key derivation, so a few long ones have to fill the budget.
            if entry.name == "AlterUserScramCredentials" && index != 1 {
                continue;
            }
            let series = all_series(seed)[index];
            let client = repeat(
                &node,
                api,
                version,
                &mut Maker::new(api, version, node.topic_id, series, seed),
            );
            let (kept, peak) = (node.meter.in_use(), node.meter.peak());
            let mut line = format!(
                "{} v{version} {series:?}: {} KiB kept, {} at most",
                entry.name,
                kept >> 10,
                peak >> 10
            );
            let mut is_fault = kept > MAX_KEPT || peak > MEMORY;
            let is_filled = kept > MEMORY / 8;
            if is_filled {
                let counted = node.counted(".max.bytes");
                line += &format!(", {} counted", counted >> 10);
                is_fault |= is_undercounted(counted, kept);
            }
            drop(client);
            if is_filled || is_fault {
                filled.insert(entry.name);
                has_filled_by_lists |= index == 3 && kept > MEMORY / 5;
                node = node.restart();
                let (loaded, peak) = (node.meter.in_use(), node.meter.peak());
                line += &format!("; after a restart {} and {}", loaded >> 10, peak >> 10);
                #[expect(clippy::print_stdout, reason = "for --nocapture")]
                {
                    println!("{line}");
                }
                is_fault |= loaded > kept + kept / 4 || peak > MEMORY;
                drop(node);
                node = Metered::within(MEMORY);
            }
            faults.extend(is_fault.then_some(line));
        }
    }
    assert!(faults.is_empty(), "{faults:#?}");
    let untested = FILLING
        .iter()
        .filter(|name| is_chosen(name) && !filled.contains(*name));
    assert_eq!(Vec::from_iter(untested), [&""; 0]);
}

/// A few bytes of a request can name megabytes of state.
#[test]
#[cfg_attr(debug_assertions, ignore = "needs --release")]
fn no_response_about_a_full_broker_takes_it_beyond_its_memory() {
    let _turn = take_turn();
    let series = |name_bytes, elements| Series {
        has_fresh_groups: true,
        has_fresh_topics: false,
        name_bytes,
        elements,
    };
    let mut readers = Vec::from_iter(apis(ListenerKind::Broker));
    readers.sort_by_key(|entry| entry.name.contains("Delete"));
    // Without topic ids and the handshake of a new member.
    let fillers = [
        ("OffsetCommit", 8, 16),
        ("OffsetCommit", 8, 32_000),
        ("JoinGroup", 3, 16),
        ("InitProducerId", 4, 32_000),
        ("ConsumerGroupHeartbeat", 1, 4096),
    ];
    for (name, version, name_bytes) in fillers {
        let node = Metered::within(MEMORY);
        let entry = readers.iter().find(|entry| entry.name == name).unwrap();
        let api = Api::of(entry.key).unwrap();
        let inner = if (name, name_bytes) == ("OffsetCommit", 16) {
            PARTITIONS as usize
        } else {
            1
        };
        let mut filler = Maker::new(
            api,
            version,
            node.topic_id,
            series(name_bytes, [1, inner]),
            1,
        );
        filler.payload_bytes = 32_000;
        repeat(&node, api, version, &mut filler);
        assert!(node.meter.in_use() > MEMORY / 8, "{name}");
        for entry in &readers {
            let (api, version) = (Api::of(entry.key).unwrap(), entry.max_version);
            let elements = (2 * filler.ids.len()).min(MEMORY / 8 / (2048 + 4 * name_bytes));
            let mut maker = Maker::new(api, version, node.topic_id, series(16, [elements, 1]), 2);
            (maker.ids, maker.asks_for_known) = (filler.ids.clone(), true);
            response(&mut node.connect(), api, version, &maker.next_body());
            let peak = node.meter.peak();
            assert!(peak <= MEMORY, "{} after {name}: {peak}", entry.name);
        }
    }
}
