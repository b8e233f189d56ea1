//! A replica lacks segments when its broker starts.

use std::path::PathBuf;

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::process::eventually;

use crate::support::{elect_preferred, epochs_of_batches, produce_all};

const ALL: [i32; 3] = [1, 2, 3];
/// Two to a segment.
const RECORDS: i64 = 7;

fn fill(cluster: &Cluster, topic: &str, replicas: &[i32]) {
    let configs = [("segment.bytes", "1048576"), ("min.insync.replicas", "1")];
    cluster.create_topic(topic, &[replicas], &configs);
    let mut connection = cluster.connect(replicas[0]).unwrap();
    for _ in 0..RECORDS {
        produce_all(&mut connection, topic, &"x".repeat(400_000));
    }
}

fn segment(cluster: &Cluster, id: i32, topic: &str, base_offset: i64) -> PathBuf {
    let folder = cluster.data(id).unwrap().join(format!("{topic}-0"));
    folder.join(format!("{base_offset:020}.log"))
}

fn served(cluster: &Cluster, id: i32, topic: &str) -> Vec<i64> {
    let batches = epochs_of_batches(cluster, id, topic, RECORDS);
    batches.into_iter().map(|(offset, _)| offset).collect()
}

#[test]
fn a_replica_with_a_hole_loses_the_election_and_copies_what_it_lacks_if_anybody_has_it() {
    let options = ClusterOptions::new().with_controller_apart();
    for_highwater_cluster(&options, |cluster| {
        let lost = [("first", 0), ("middle", 2), ("alone", 2), ("everywhere", 2)];
        for (topic, _) in lost {
            fill(cluster, topic, if topic == "alone" { &[1] } else { &ALL });
        }
        // Broker 1 is the last leader, which wins among equals.
        for id in [3, 2, 1] {
            cluster.kill(id).unwrap();
        }
        for (topic, base_offset) in lost {
            let brokers = if topic == "everywhere" {
                &ALL[..]
            } else {
                &[1]
            };
            for id in brokers {
                std::fs::remove_file(segment(cluster, *id, topic, base_offset)).unwrap();
            }
        }
        for id in ALL {
            cluster.start_again(id).unwrap();
        }
        for (topic, _) in lost {
            let replicas = if topic == "alone" { 1 } else { ALL.len() };
            eventually(
                Cluster::PATIENCE,
                "broker 1 leads, with all in sync",
                || {
                    elect_preferred(cluster, topic);
                    let view = cluster.partition(1, topic, 0).ok()?;
                    (view.leader == 1 && view.isr.len() == replicas).then_some(())
                },
            );
            let mut expected = Vec::from_iter(0..RECORDS);
            if matches!(topic, "alone" | "everywhere") {
                expected.drain(2..4);
            }
            assert_eq!(served(cluster, 1, topic), expected, "{topic}");
        }
    });
}
