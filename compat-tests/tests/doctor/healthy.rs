//! An application that does nothing wrong gets no finding, whatever happens around it.

use std::collections::BTreeSet;

use compat_tests::clients::Client;
use compat_tests::cluster::ClusterOptions;
use compat_tests::groups::{Group, Protocol};

use crate::support::{Running, librdkafka, with_doctor};

/// Ends the role `feed`, and returns the partition and the offset of each record that was acknowledged.
fn stop(feed: Running) -> BTreeSet<((String, i32), i64)> {
    let log = feed.process.log();
    let places = log.lines().filter_map(|line| {
        line.strip_prefix("acknowledged ")?
            .strip_suffix('.')?
            .split_once(' ')
    });
    let records = BTreeSet::from_iter(places.map(|(partition, offset)| {
        (
            ("orders".to_owned(), partition.parse().unwrap()),
            offset.parse().unwrap(),
        )
    }));
    assert!(!records.is_empty());
    records
}

fn idles_works_and_outlasts_a_rolling_restart(client: Client, protocol: Protocol) {
    with_doctor(&ClusterOptions::new(), |cluster, doctor| {
        cluster.create_topic("orders", &[&[1, 2, 3], &[2, 3, 1], &[3, 1, 2]], &[]);
        let brokers = [1, 2, 3].map(|id| cluster.address(id).unwrap());
        let mut group = Group::new(&brokers, "billing", "topic=orders");
        group.expect_partitions("orders", 3);
        doctor.assert_no_finding_during(|| {
            let program = group.start(client);
            for name in ["a", "b"] {
                group.join(program, name, protocol);
            }
            group.settle();
            doctor.assert_healthy();

            let mut command = librdkafka("quiet.py");
            command.args([&cluster.bootstrap(), "feed", "orders"]);
            let feed = Running::start(command);
            for id in 1..=3 {
                group.settle_and_work();
                cluster.restart_in_turn(id);
            }
            group.read_all(&stop(feed));

            // The members idle over a second round.
            (1..=3).for_each(|id| cluster.restart_in_turn(id));
            group.settle();
        });
    });
}

#[test]
fn librdkafka_with_the_classic_protocol() {
    idles_works_and_outlasts_a_rolling_restart(Client::ConfluentKafka, Protocol::Eager);
}

#[test]
fn librdkafka_with_the_consumer_protocol() {
    idles_works_and_outlasts_a_rolling_restart(Client::ConfluentKafka, Protocol::Consumer);
}

#[test]
fn java_with_the_classic_protocol() {
    idles_works_and_outlasts_a_rolling_restart(Client::Java, Protocol::Cooperative);
}

#[test]
fn java_with_the_consumer_protocol() {
    idles_works_and_outlasts_a_rolling_restart(Client::Java, Protocol::Consumer);
}
