//! The consumer group protocol (KIP-848) with the Java client, librdkafka and franz-go.
//!
//! [`Group`] checks all along that no partition has two owners and that no acknowledged commit is lost.

/// A module named as the function, with a test for each client.
macro_rules! with_each_client {
    ($($test:ident),+) => {$(
        mod $test {
            use compat_tests::clients::Client;

            #[test]
            fn java() {
                super::$test(Client::Java);
            }

            #[test]
            fn librdkafka() {
                super::$test(Client::ConfluentKafka);
            }

            #[test]
            fn franz_go() {
                super::$test(Client::FranzGo);
            }
        }
    )+};
}

mod copier;
mod intervals;
mod lost_answers;
mod membership;
mod migration;
mod proxy;

use compat_tests::broker::{Broker, BrokerOptions};
use compat_tests::clients::Client;
use compat_tests::groups::{Group, Load};

use crate::support::{create_topic, unique};

const CLIENTS: [Client; 3] = [Client::Java, Client::ConfluentKafka, Client::FranzGo];
const PARTITIONS: i32 = 6;

/// A member that is silent is missed after 10 s.
fn short_sessions() -> BrokerOptions {
    BrokerOptions::new()
        .set("offsets.topic.num.partitions", 1)
        .set("group.consumer.min.session.timeout.ms", 10_000)
        .set("group.consumer.session.timeout.ms", 10_000)
        .set("group.consumer.min.heartbeat.interval.ms", 500)
        .set("group.consumer.heartbeat.interval.ms", 500)
}

/// A group without members that is to share a topic of the same name.
fn group_of(broker: &Broker, topic: &str, partitions: i32) -> Group {
    let mut group = Group::new(&[broker.address()], topic, &format!("topic={topic}"));
    group.expect_partitions(topic, partitions);
    group
}

/// A new topic under load, and its group.
fn under_load(broker: &Broker) -> (String, Load, Group) {
    let topic = unique("consumed");
    create_topic(broker, &topic, PARTITIONS, &[]);
    let load = Load::start(&[broker.address()], &topic, PARTITIONS);
    let group = group_of(broker, &topic, PARTITIONS);
    (topic, load, group)
}
