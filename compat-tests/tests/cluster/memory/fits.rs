//! Measures the table in `docs/limits.md` of what fits into one broker.

use compat_tests::cluster::Shape;
use compat_tests::raw::{Connection, create_topic_request};

use super::*;

type Load = fn(&mut Connection) -> usize;

/// What is counted, the partitions of the topic, and the load.
const LOADS: [(&str, i32, Load); 6] = [
    ("partitions", 1, |it| 100 * flood::topics(it)),
    ("offsets", 100, |it| 100 * flood::groups(it, 100, 0..)),
    ("groups", 1, |it| flood::groups(it, 1, 0..)),
    ("members", 10, |it| flood::members(it, |member| member / 10)),
    ("transactional ids", 1, flood::transactional_ids),
    ("producers", 100, |it| {
        100 * flood::producers(it, 100, flood::short_lived())
    }),
];

/// `MEMORY_MIB` is the broker's memory.
#[test]
#[ignore = "a measurement that takes minutes"]
#[expect(clippy::print_stdout, reason = "for --nocapture")]
fn what_fits() {
    let mib: usize = std::env::var("MEMORY_MIB").map_or(256, |it| it.parse().unwrap());
    let options = ClusterOptions::with_defaults(Shape::Combined(1))
        .with_memory_mib(1, mib)
        // The members send no heartbeats.
        .set("group.consumer.session.timeout.ms", 3_600_000)
        .set("group.consumer.max.session.timeout.ms", 3_600_000);
    for (name, partitions, load) in LOADS {
        for_highwater_cluster(&options, |cluster| {
            let mut connection = cluster.connect(1).unwrap();
            connection
                .call(7, &create_topic_request(TOPIC, partitions, 1))
                .unwrap();
            cluster.wait_for_leader_and_isr(TOPIC, partitions - 1, 1, &[1]);
            flood::commit_once(cluster, "first", 1);
            TxnProducer::start(
                &mut TxnProducer::coordinator(&mut connection, "first"),
                "first",
            );
            let admitted = load(&mut connection);
            let resident = anonymous_bytes(cluster, 1);
            assert!(resident < mib * MIB);
            println!(
                "{name}: {admitted}, with a process of {} MiB",
                resident / MIB
            );
        });
    }
}
