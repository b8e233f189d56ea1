//! The background scrub and `replicas --verify` find damage that no client reads, and an operator learns of it.

use std::os::unix::fs::FileExt as _;
use std::path::Path;

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::own_tools;
use compat_tests::process::eventually;

use crate::damage::{fill, run, segment};
use crate::metrics::{page::get, with_http};
use crate::registration::small;

const CONTROLLER: i32 = 3001;

/// Flips a bit of the first `text` in the file, while its node runs.
pub(crate) fn flip(path: &Path, text: &str) {
    let bytes = std::fs::read(path).unwrap();
    let mut windows = bytes.windows(text.len());
    let at = windows.position(|it| it == text.as_bytes()).unwrap();
    let file = std::fs::File::options().write(true).open(path).unwrap();
    file.write_all_at(&[bytes[at] ^ 8], at as u64).unwrap();
}

/// Runs one of Kafka's tools, which has to succeed.
fn admin(cluster: &Cluster, tool: &str, args: &str) {
    let args = format!("--bootstrap-server {} {args}", cluster.bootstrap());
    let run = own_tools::run(tool, &Vec::from_iter(args.split(' ')), b"").unwrap();
    assert_eq!(run.status, 0, "{}", run.err);
}

pub(crate) fn set_interval(cluster: &Cluster, ms: u32) {
    let args = format!("--alter --broker-defaults --add-config log.scrub.interval.ms={ms}");
    admin(cluster, "configs", &args);
}

/// Waits until `is_reached` holds for a node's numbers of damaged logs and of repairs.
fn wait_for_counts(port: u16, is_reached: fn(u64, u64) -> bool) {
    eventually(Cluster::PATIENCE, "the metrics show it", || {
        let page = get(port, "/metrics").ok()?;
        let value = |name: &str| {
            let line = page.lines().find(|line| line.starts_with(name))?;
            line.rsplit(' ').next()?.parse().ok()
        };
        let damaged = value("highwater_log_dir_damaged_logs")?;
        is_reached(damaged, value("highwater_log_dir_repairs_total")?).then_some(())
    });
}

#[test]
fn a_follower_is_repaired_without_a_reader_and_the_doctor_remembers_it_after_a_restart() {
    let options = ClusterOptions::new().set("log.scrub.interval.ms", 0);
    let (options, ports) = with_http(options, &[2]);
    for_highwater_cluster(&options, |cluster| {
        fill(cluster, "prices", &[1, 2, 3]);
        let path = segment(cluster, 2, "prices");
        let sound = std::fs::read(&path).unwrap();
        flip(&path, "1004 cents");
        set_interval(cluster, 500);
        wait_for_counts(ports[&2], |damaged, repairs| (damaged, repairs) == (0, 1));
        assert!(std::fs::read(&path).unwrap() == sound);

        cluster.stop(2).unwrap();
        cluster.start_again(2).unwrap();
        eventually(Cluster::PATIENCE, "the doctor tells of the repair", || {
            let (_, text) = run(cluster, "doctor", &[]);
            let words = Vec::from_iter(text.split_whitespace()).join(" ");
            (words.contains("Broker 2 has repaired damaged data in")).then_some(())
        });
    });
}

#[test]
fn a_controller_without_the_broker_role_scrubs_its_metadata_log() {
    let options = ClusterOptions::new()
        .with_controller_apart()
        .set("log.scrub.interval.ms", 500);
    let id = CONTROLLER;
    let (options, ports) = with_http(options, &[id]);
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic("prices", &[&[1]], &[]);
        flip(&segment(cluster, id, "__cluster_metadata"), "prices");
        wait_for_counts(ports[&id], |damaged, repairs| damaged + repairs > 0);
        // The snapshot follows a change of the metadata at the latest.
        cluster.create_topic("later", &[&[1]], &[]);
        wait_for_counts(ports[&id], |damaged, repairs| (damaged, repairs) == (0, 1));
        cluster.stop(id).unwrap();
        cluster.start_again(id).unwrap();
        cluster.create_topic("last", &[&[1]], &[]);
    });
}

#[test]
fn a_verification_names_what_it_has_repaired_and_no_earlier_repair() {
    for_highwater_cluster(&ClusterOptions::new(), |cluster| {
        fill(cluster, "prices", &[1, 2, 3]);
        flip(&segment(cluster, 3, "prices"), "1007 cents");
        let repaired = "prices-0: broker 3 has repaired damaged data at the offsets 7 to 7.";
        for is_first in [true, false] {
            let (status, text) = run(cluster, "replicas", &["--verify"]);
            assert_eq!((status, text.contains(repaired)), (0, is_first), "{text}");
        }
    });
}

#[test]
fn a_verification_says_when_topics_are_hidden_from_its_user() {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let options = small()
        .set("authorizer.class.name", authorizer)
        .set("allow.everyone.if.no.acl.found", true)
        .set_on(CONTROLLER, "super.users", "User:ANONYMOUS");
    for_highwater_cluster(&options, |cluster| {
        cluster.create_topic("secret", &[&[1]], &[]);
        let hides_topics = || {
            let (_, text) = run(cluster, "replicas", &["--verify"]);
            text.contains("There are topics that you may not describe")
        };
        assert!(!hides_topics());
        let acl = "--add --allow-principal User:other --operation Read --topic secret";
        admin(cluster, "acls", acl);
        eventually(Cluster::PATIENCE, "the topic is hidden", || {
            hides_topics().then_some(())
        });
    });
}
