//! Real librdkafka on the unoptimised binary, alone and as three brokers. It is compiled on first use, from the sources
//! in the crate `rdkafka-sys`.

#![cfg(target_os = "linux")]
#![allow(
    dead_code,
    reason = "the suite `clients` uses more of its support code"
)]

mod embedded_cluster;
mod failovers;
#[path = "../../../compat-tests/tests/clients/support.rs"]
mod support;
#[path = "../../../compat-tests/tests/clients/transact.rs"]
mod transact;
mod waiting_fetches;

use compat_tests::clients::Client;
use compat_tests::cluster::{ClusterOptions, for_each_cluster};
use compat_tests::each_broker::for_each_broker;
use compat_tests::process::eventually;

use crate::support::{Batch, LIMIT, Member, balanced, consume, produce, produce_at, run, unique};
use crate::transact::{COMMITTED, Program};

const CLIENT: Client = Client::Rdkafka;

#[test]
fn records_come_back_in_every_codec() {
    for_each_broker(|broker| {
        let topic = unique("codecs");
        for (first, codec) in (0..).step_by(20).zip(CLIENT.codecs()) {
            let batch = Batch {
                codec,
                ..Batch::new(&topic, first, 20)
            };
            let first = i64::try_from(first).unwrap();
            assert_eq!(produce(CLIENT, broker, batch), (first, first + 19));
        }
        let records = consume(CLIENT, broker, &topic, 100);
        assert!(records.iter().map(|record| record.index).eq(0..100));
    });
}

#[test]
fn a_consumer_that_asks_for_full_responses_does_not_wait_in_front_of_a_backlog() {
    for_each_broker(|broker| {
        let topic = unique("backlog");
        for first in 0..3 {
            let batch = Batch {
                size: 6000,
                ..Batch::new(&topic, first, 1)
            };
            produce(CLIENT, broker, batch);
        }
        // Whole batches never add up to the minimum, and the client gives up long before a wait would end.
        let args = [
            &topic,
            "2",
            "fetch.min.bytes=10000",
            "fetch.message.max.bytes=10000",
            "fetch.wait.max.ms=55000",
        ];
        assert_eq!(run(CLIENT, broker, "consume", &args).len(), 2);
    });
}

#[test]
fn the_admin_client_manages_a_topic() {
    for_each_broker(|broker| {
        let said = run(CLIENT, broker, "admin", &[&unique("admin")]);
        assert_eq!(said.last().unwrap()["ok"], true);
    });
}

#[test]
fn a_group_goes_on_where_its_member_has_left() {
    for_each_broker(|broker| {
        let (topic, group) = (unique("topic"), unique("group"));
        for first in [0, 5] {
            produce(CLIENT, broker, Batch::new(&topic, first, 5));
            let member = [Member::join(CLIENT, broker, &topic, &group)];
            balanced(&member, 1);
            let [member] = member;
            eventually(LIMIT, "five records are read", || {
                (member.said().records.len() >= 5).then_some(())
            });
            let offsets = member.leave().records.into_iter().map(|(_, at)| at);
            assert!(offsets.eq((0..).skip(first).take(5)));
        }
    });
}

#[test]
fn acknowledged_records_survive_the_death_of_their_leader() {
    let options = ClusterOptions::new().set("auto.leader.rebalance.enable", "false");
    for_each_cluster(&options, |cluster| {
        let bootstrap = cluster.bootstrap();
        cluster.create_topic("orders", &[&[1, 2, 3]], &[]);
        let write = |first| produce_at(CLIENT, &bootstrap, Batch::new("orders", first, 50));
        assert_eq!(write(0), (0, 49));
        cluster.kill(1).unwrap();
        cluster.wait_for_leader_and_isr("orders", 0, 2, &[2, 3]);
        assert_eq!(write(50), (50, 99));

        cluster.start_again(1).unwrap();
        cluster.wait_for_leader_and_isr("orders", 0, 2, &[1, 2, 3]);
        cluster.kill(2).unwrap();
        cluster.wait_for_leader_and_isr("orders", 0, 1, &[1, 3]);
        // librdkafka hands a broker that it cannot reach to the reader as an error.
        cluster.start_again(2).unwrap();
        cluster.wait_for_leader_and_isr("orders", 0, 1, &[1, 2, 3]);
        let mut program = Program::of(CLIENT, &bootstrap);
        let reader = program.reader("orders", COMMITTED);
        for index in 0..100 {
            let value = program.step(&["poll", &reader]);
            assert!(value.starts_with(&format!("record {index} ")), "{value}");
        }
    });
}

#[test]
fn brokers_that_flush_every_record_serve_transactions() {
    let options = ClusterOptions::new().set("log.flush.interval.messages", "1");
    for_each_cluster(&options, |cluster| {
        cluster.create_topic("alone", &[&[1]], &[]);
        cluster.create_topic("replicated", &[&[2, 3, 1]], &[]);
        let mut program = Program::of(CLIENT, &cluster.bootstrap());
        let producer = program.producer("payments");
        program.commit(&producer, &["alone", "replicated"], "flushed");
        for topic in ["alone", "replicated"] {
            let reader = program.reader(topic, COMMITTED);
            assert_eq!(program.step(&["poll", &reader]), "flushed");
        }
    });
}

#[test]
fn a_reader_of_three_brokers_sees_only_committed_transactions() {
    for_each_cluster(&ClusterOptions::new(), |cluster| {
        cluster.create_topic("a", &[&[1, 2, 3]], &[]);
        cluster.create_topic("b", &[&[2, 3, 1]], &[]);
        let mut program = Program::of(CLIENT, &cluster.bootstrap());
        let producer = program.producer("payments");
        program.write(&producer, &["a", "b"], "aborted");
        program.step(&["abort", &producer]);
        program.commit(&producer, &["a", "b"], "committed");
        for topic in ["a", "b"] {
            let reader = program.reader(topic, COMMITTED);
            assert_eq!(program.step(&["poll", &reader]), "committed");
        }
    });
}
