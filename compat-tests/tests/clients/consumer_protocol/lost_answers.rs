//! A heartbeat times out, and with it the answer that has a member's new assignment.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use compat_tests::broker::{Broker, BrokerKind};
use compat_tests::clients::Client;
use compat_tests::groups::Protocol::Consumer;

use super::{PARTITIONS, group_of, proxy};
use crate::support::create_topic;

/// Apache Kafka does not repeat an assignment, so its group would wait for the rebalance timeout.
#[test]
fn a_member_of_librdkafka_learns_what_it_has_to_give_up() {
    let is_lost = Arc::new(AtomicBool::new(false));
    let options = proxy::start({
        let is_lost = Arc::clone(&is_lost);
        move |heartbeat| {
            let topics = heartbeat.answer.assignment.into_iter();
            let topics = topics.flat_map(|it| it.topic_partitions);
            let count: usize = topics.map(|topic| topic.partitions.len()).sum();
            count != PARTITIONS as usize / 2 || is_lost.swap(true, Ordering::Relaxed)
        }
    });
    let broker = Broker::start(BrokerKind::Highwater, options).unwrap();
    create_topic(&broker, "lost", PARTITIONS, &[]);
    let mut group = group_of(&broker, "lost", PARTITIONS);
    let program = group.start(Client::ConfluentKafka);
    for member in ["first", "second"] {
        group.join(program, member, Consumer);
        group.settle();
    }
    assert!(is_lost.load(Ordering::Relaxed));
}
