//! A bit of a segment flips on some replicas, or on all.

use std::time::Duration;

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::own_tools;
use compat_tests::process::{eventually, until};
use compat_tests::raw::{Batch, Record, code};

use crate::librdkafka::read_later;
use crate::support::{LONG, elect_preferred, fetch, one, produce, produce_all};

const ALL: [i32; 3] = [1, 2, 3];

pub(crate) fn prices() -> Vec<String> {
    (1000..1010).map(|it| format!("{it} cents")).collect()
}

pub(crate) fn fill(cluster: &Cluster, topic: &str, replicas: &[i32]) {
    cluster.create_topic(topic, &[replicas], &[]);
    let mut connection = cluster.connect(replicas[0]).unwrap();
    for price in prices() {
        produce_all(&mut connection, topic, &price);
    }
}

pub(crate) fn segment(cluster: &Cluster, id: i32, topic: &str) -> std::path::PathBuf {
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
pub(crate) fn run(cluster: &Cluster, tool: &str, args: &[&str]) -> (i32, String) {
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
            let (status, text) = run(cluster, "consume", &[topic, "-e"]);
            let stopped = format!("offset 4 of {topic}-0 is damaged");
            assert!(status == 1 && text.contains(&stopped), "{text}");
            assert!(text.contains(&prices()[3]), "{text}");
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

#[test]
fn a_crashed_leader_s_damaged_batch_that_was_never_committed_stops_no_write() {
    let options = ClusterOptions::new().with_controller_apart();
    for_highwater_cluster(&options, |cluster| {
        fill(cluster, "prices", &ALL);
        for id in [2, 3] {
            cluster.pause(id).unwrap();
        }
        // Too large for the journal, which would restore it.
        let large = one(&"x".repeat(100_000));
        let mut leader = cluster.connect(1).unwrap();
        let reply = produce(&mut leader, "prices", -1, Duration::from_millis(1), large);
        assert_eq!(reply.error_code, code::REQUEST_TIMED_OUT);
        let entry = [&11_i64.to_be_bytes()[..], &[0xff; 4]].concat();
        until("the journal has the batch as synced", || {
            let files = std::fs::read_dir(cluster.data(1).unwrap()).unwrap();
            let files = files.map(|it| it.unwrap().path());
            files
                .filter(|it| it.to_string_lossy().contains("/journal-"))
                .any(|it| std::fs::read(it).is_ok_and(|it| it.windows(12).any(|it| it == entry)))
        });
        for id in [3, 2] {
            cluster.kill(id).unwrap();
        }
        cluster.wait_for_leader_and_isr("prices", 0, 1, &[1]);
        cluster.kill(1).unwrap();
        let path = segment(cluster, 1, "prices");
        let mut bytes = std::fs::read(&path).unwrap();
        *bytes.iter_mut().rfind(|it| **it == b'x').unwrap() ^= 1;
        std::fs::write(&path, bytes).unwrap();
        // As after a reboot.
        _ = std::fs::remove_file(path.with_file_name("recovery-mark"));
        for id in ALL {
            cluster.start_again(id).unwrap();
        }
        let view = cluster.wait_for_partition("prices", 0, "all are in sync", |it| {
            it.leader > 0 && it.isr.len() == ALL.len()
        });
        let mut leader = cluster.connect(view.leader).unwrap();
        assert_eq!(produce_all(&mut leader, "prices", "next"), 10);
        assert_eq!(read_later(cluster, "prices", 10).join().unwrap(), prices());
    });
}

#[test]
fn a_leader_or_follower_whose_tombstone_the_others_have_removed_becomes_whole_without_a_write() {
    let options = ClusterOptions::new()
        .with_controller_apart()
        .set("log.cleaner.backoff.ms", 100)
        .set_on(1, "log.cleaner.backoff.ms", 3_600_000);
    for_highwater_cluster(&options, |cluster| {
        let settings = [
            ("cleanup.policy", "compact"),
            ("segment.ms", "1"),
            ("delete.retention.ms", "0"),
            ("min.cleanable.dirty.ratio", "0"),
        ];
        let logs = |cluster: &Cluster, id, topic| {
            let folder = segment(cluster, id, topic).with_file_name("");
            let files = std::fs::read_dir(folder)
                .unwrap()
                .map(|it| it.unwrap().path());
            Vec::from_iter(files.filter(|it| it.extension().is_some_and(|it| it == "log")))
        };
        let find = |path: &_, text: &str| {
            let bytes = std::fs::read::<&std::path::PathBuf>(path).ok()?;
            let at = (bytes.windows(text.len())).position(|it| it == text.as_bytes())?;
            Some((bytes, at))
        };
        let has_key = |cluster: &Cluster, id, topic| {
            (logs(cluster, id, topic).iter()).any(|it| find(it, "deleted").is_some())
        };
        let topics = [("led", ALL), ("followed", [2, 1, 3])];
        for (topic, replicas) in topics {
            cluster.create_topic(topic, &[&replicas], &settings);
            let mut leader = cluster.connect(replicas[0]).unwrap();
            let mut put = |record| {
                let now_ms = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as i64;
                let batch = Batch::of(vec![record]).at(now_ms, &[]).encode();
                let reply = produce(&mut leader, topic, -1, LONG, batch);
                assert_eq!(reply.error_code, code::NONE);
            };
            put(Record::new("deleted", "value"));
            put(Record {
                value: None,
                headers: vec![("tombstone".to_owned(), None)],
                ..Record::new("deleted", "")
            });
            eventually(Cluster::PATIENCE, "the tombstone is removed", || {
                put(Record::new("tick", "tock"));
                (!has_key(cluster, 2, topic) && !has_key(cluster, 3, topic)).then_some(())
            });
        }
        cluster.stop(1).unwrap();
        for (topic, _) in topics {
            let mut files = logs(cluster, 1, topic).into_iter();
            let found = files.find_map(|path| Some((find(&path, "tombstone")?, path)));
            let ((mut bytes, at), path) = found.unwrap();
            bytes[at] ^= 8;
            std::fs::write(path, bytes).unwrap();
        }
        cluster
            .set_property(1, "log.cleaner.enable", false)
            .unwrap();
        cluster.start_again(1).unwrap();
        for (topic, _) in topics {
            cluster.wait_for_partition(topic, 0, "1 is in sync", |it| it.isr.contains(&1));
        }
        assert_eq!(elect_preferred(cluster, "led"), code::NONE);
        for (topic, _) in topics {
            eventually(Cluster::PATIENCE, "all replicas are readable", || {
                (run(cluster, "replicas", &[topic, "--verify"]).0 == 0).then_some(())
            });
            assert!(!has_key(cluster, 1, topic), "{topic}");
        }
    });
}
