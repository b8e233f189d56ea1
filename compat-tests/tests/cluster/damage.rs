//! A bit of a segment flips on some replicas, or on all.

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::own_tools;
use compat_tests::raw::code;

use crate::librdkafka::read_later;
use crate::support::{fetch, produce_all};

const ALL: [i32; 3] = [1, 2, 3];

fn prices() -> Vec<String> {
    (1000..1010).map(|it| format!("{it} cents")).collect()
}

fn fill(cluster: &Cluster, topic: &str, replicas: &[i32]) {
    cluster.create_topic(topic, &[replicas], &[]);
    let mut connection = cluster.connect(replicas[0]).unwrap();
    for price in prices() {
        produce_all(&mut connection, topic, &price);
    }
}

fn segment(cluster: &Cluster, id: i32, topic: &str) -> std::path::PathBuf {
    let folder = cluster.data(id).unwrap().join(format!("{topic}-0"));
    folder.join("00000000000000000000.log")
}

/// Restarts all brokers. Meanwhile the first digit of the record at each broker, topic and offset turns into a 9.
fn restart_with_damage(cluster: &mut Cluster, places: &[(i32, &str, usize)]) {
    for id in ALL {
        cluster.stop(id).unwrap();
    }
    for (id, topic, offset) in places {
        let (path, price) = (segment(cluster, *id, topic), &prices()[*offset]);
        let mut bytes = std::fs::read(&path).unwrap();
        let mut windows = bytes.windows(price.len());
        let at = windows.position(|it| it == price.as_bytes()).unwrap();
        bytes[at] ^= 8;
        std::fs::write(path, bytes).unwrap();
    }
    for id in ALL {
        cluster.start_again(id).unwrap();
    }
    for (_, topic, _) in places {
        cluster.wait_for_partition(topic, 0, "all are in sync", |it| {
            it.leader > 0 && it.isr.len() == it.replicas.len()
        });
    }
}

/// The exit status and all output of `highwater TOOL ARGS`.
fn run(cluster: &Cluster, tool: &str, args: &[&str]) -> (i32, String) {
    let bootstrap = cluster.bootstrap();
    let run = own_tools::run(tool, &[args, &["-b", &bootstrap]].concat(), b"").unwrap();
    (run.status, run.out + &run.err)
}

#[test]
fn replicas_that_are_each_damaged_in_other_batches_serve_what_was_written_and_end_up_whole() {
    let options = ClusterOptions::new().with_controller_apart();
    for_highwater_cluster(&options, |cluster| {
        fill(cluster, "prices", &ALL);
        let sound = std::fs::read(segment(cluster, 1, "prices")).unwrap();
        let places = [(1, 2), (2, 2), (2, 5), (3, 5), (3, 9), (1, 9)];
        restart_with_damage(cluster, &places.map(|(id, offset)| (id, "prices", offset)));
        assert_eq!(read_later(cluster, "prices", 10).join().unwrap(), prices());
        let equal = "The replicas are readable and equal in 1 of 1 partition.\n";
        let (status, text) = run(cluster, "replicas", &["prices", "--verify"]);
        assert!(status == 0 && text.ends_with(equal), "{text}");
        for id in ALL {
            assert!(
                std::fs::read(segment(cluster, id, "prices")).unwrap() == sound,
                "{id}"
            );
        }
    });
}

#[test]
fn a_batch_without_a_sound_copy_stops_readers_until_it_is_given_up() {
    let options = ClusterOptions::new().with_controller_apart();
    for_highwater_cluster(&options, |cluster| {
        fill(cluster, "alone", &[1]);
        fill(cluster, "everywhere", &ALL);
        let everywhere = ALL.map(|id| (id, "everywhere", 4));
        restart_with_damage(cluster, &[&everywhere[..], &[(1, "alone", 4)]].concat());
        for topic in ["alone", "everywhere"] {
            let (status, text) = run(cluster, "replicas", &[topic, "--verify"]);
            let damaged = format!("{topic}-0: broker 1 has damaged batches at offset 4,");
            assert!(status == 1 && text.contains(&damaged), "{text}");
            let leader = cluster.partition(1, topic, 0).unwrap().leader;
            let mut connection = cluster.connect(leader).unwrap();
            let errors = [3, 4, 5].map(|offset| fetch(&mut connection, topic, offset).error_code);
            assert_eq!(errors, [code::NONE, code::CORRUPT_MESSAGE, code::NONE]);
            let (_, text) = run(cluster, "doctor", &[]);
            let words = Vec::from_iter(text.split_whitespace()).join(" ");
            for part in [
                &format!("{topic} --give-up 0:4"),
                "00000000000000000000.log",
            ] {
                assert!(words.contains(part), "{text}");
            }

            let (status, text) = run(cluster, "replicas", &[topic, "--give-up", "0:3"]);
            assert_eq!(status, 1, "a sound batch stays: {text}");
            let (status, text) = run(cluster, "replicas", &[topic, "--give-up", "0:4"]);
            assert!(status == 0 && text.contains("offsets 4 to 4"), "{text}");
            let mut others = prices();
            others.remove(4);
            assert_eq!(read_later(cluster, topic, 9).join().unwrap(), others);
            let (status, text) = run(cluster, "replicas", &[topic, "--verify"]);
            assert_eq!(status, 0, "{text}");
        }
    });
}
