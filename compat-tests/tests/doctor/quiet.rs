//! Clients that get nowhere although no request of theirs fails, and healthy ones that look like them.

use compat_tests::cluster::{Cluster, ClusterOptions};
use compat_tests::doctor::Doctor;
use compat_tests::own_tools;
use compat_tests::process::until;

use crate::support::{Running, librdkafka, with_doctor};

/// Starts a role of `quiet.py`, with a topic and a group of the role's name.
fn start(cluster: &Cluster, role: &str) -> Running {
    // Only a retention that was chosen counts from the records' timestamps.
    let configs: &[_] = match role {
        "seconds" | "stored" => &[("retention.ms", "604800000")],
        _ => &[],
    };
    cluster.create_topic(role, &[&[2, 3, 1]], configs);
    let mut command = librdkafka("quiet.py");
    command.args([&cluster.bootstrap(), role, role]);
    Running::start(command)
}

#[test]
fn each_way_of_getting_nowhere_is_named_with_its_severity() {
    let cases: [(&str, &[&str]); 12] = [
        ("seconds", &["expired_timestamp", "problem", "seconds"]),
        (
            "too_many_replicas",
            &["topic_not_created", "problem", "replication factor"],
        ),
        ("many_bytes", &["waits_for_bytes", "note", "100000 bytes"]),
        ("assigned_twice", &["assigned_twice", "note", "assign()"]),
        ("one_short", &["commits_one_short", "note", "offset + 1"]),
        (
            "slow_transactions",
            &["transaction_timeout", "problem", "(3000)"],
        ),
        ("unpolled", &["awaited_member", "note", "does not poll"]),
        (
            "paused",
            &[
                "stuck_at_offset",
                "note",
                "offset 4,",
                "paused",
                "1 byte with no schema id",
            ],
        ),
        (
            "paused_beside_another",
            &["stuck_at_offset", "note", "offset 4,"],
        ),
        (
            "retries",
            &["stuck_at_offset", "problem", "back to offset 4 "],
        ),
        ("one_by_one", &["short_lived_members", "note"]),
        ("too_slow", &["falling_behind", "note", "a minute"]),
    ];
    with_doctor(&ClusterOptions::new(), |cluster, doctor| {
        let _running = cases.map(|(role, _)| start(cluster, role));
        for (role, words) in cases {
            doctor.wait_for(&[words, &[role]].concat());
        }
        let diagnosis = doctor.ask();
        for wrong in [
            "idle_members",
            "fenced_producers",
            "dying_at_offset",
            "started_at_end",
        ] {
            assert_eq!(diagnosis.finding(&[wrong]), None);
        }

        let status = |group: &str| {
            let arguments = [
                "-b",
                &cluster.bootstrap(),
                "--problems-only",
                "--group",
                group,
            ];
            own_tools::run("doctor", &arguments, b"").unwrap().status
        };
        assert_eq!([status("paused"), status("retries")], [0, 1]);
    });
}

#[test]
fn healthy_clients_with_one_id_get_facts_and_no_finding() {
    with_doctor(&ClusterOptions::new(), |cluster, doctor| {
        let of_topic = doctor.with(&["--topic", "healthy"]);
        let running = start(cluster, "healthy");
        doctor.assert_no_finding_during(|| {
            running.wait_for_output("ready");
            of_topic.wait_for_note(&["Seen", "started at the end"]);
        });
        let facts = serde_json::to_string(&of_topic.ask().facts).unwrap();
        for fact in [
            "subscribes to",
            "has partition 0",
            "10 records over 1 connection",
            r#""committed":10"#,
            "caught up",
            "started at the start",
            "started at the end",
        ] {
            assert!(facts.contains(fact), "no {fact:?} in {facts}");
        }
    });
}

#[test]
fn a_commit_that_was_moved_back_is_one_short_only_if_it_is_repeated() {
    with_doctor(&ClusterOptions::new(), |cluster, doctor| {
        start(cluster, "rewound").wait_for_output("ready");
        let diagnosis = doctor.with(&["--group", "rewound"]).ask();
        let said = format!("{diagnosis:?}");
        assert!(
            said.contains("rewound") && !said.contains("last record of"),
            "{said}"
        );
        let _running = start(cluster, "one_short_after_rewind");
        doctor.wait_for(&["commits_one_short", "one_short_after_rewind"]);
    });
}

/// Waits until the facts about `topic` have `text` exactly so often.
pub(crate) fn wait_for_facts(doctor: &Doctor, topic: &str, text: &str, times: usize) {
    until(&format!("{times} facts with {text:?}"), || {
        // Each attempt starts a process.
        std::thread::sleep(std::time::Duration::from_millis(500));
        let facts = doctor.with(&["--topic", topic]).ask().facts;
        serde_json::to_string(&facts).unwrap().matches(text).count() == times
    });
}

#[test]
fn a_consumer_leaves_no_reader_behind_on_a_former_leader() {
    with_doctor(&ClusterOptions::new(), |cluster, doctor| {
        let running = start(cluster, "healthy");
        running.wait_for_output("ready");
        // A consumer that asked only the next leader for the end would get a line of its own there.
        wait_for_facts(doctor, "healthy", "waits for new records", 2);
        cluster.stop(2).unwrap();
        wait_for_facts(doctor, "healthy", "waits for new records", 1);
        cluster.start_again(2).unwrap();
        let bootstrap = cluster.bootstrap();
        let elect = format!(
            "--bootstrap-server {bootstrap} --election-type preferred --topic healthy --partition 0"
        );
        let elect = Vec::from_iter(elect.split(' '));
        until("broker 2 leads again", || {
            own_tools::run("leader-election", &elect, b"")
                .unwrap()
                .status
                == 0
        });
        // Both consumers, which share a line, start again at broker 2, and are still connected to the broker that led meanwhile.
        own_tools::run(
            "console-producer",
            &["--bootstrap-server", &bootstrap, "--topic", "healthy"],
            b"x\n",
        )
        .unwrap();
        wait_for_facts(doctor, "healthy", r#""end":11"#, 1);
        wait_for_facts(doctor, "healthy", "Reader,", 1);
        wait_for_facts(doctor, "healthy", "waits for new records", 1);
    });
}

#[test]
fn a_consumer_of_very_many_partitions_leaves_the_facts_of_other_topics_whole() {
    with_doctor(&ClusterOptions::new(), |cluster, doctor| {
        let running = start(cluster, "wide");
        running.wait_for_output("ready");
        wait_for_facts(doctor, "wide-many", "Some readers at broker 2", 1);
        let facts = serde_json::to_string(&doctor.with(&["--topic", "wide"]).ask().facts).unwrap();
        assert!(
            facts.contains("Nobody has fetched") && !facts.contains("Left out"),
            "{facts}"
        );
    });
}

#[test]
fn a_writer_is_known_in_a_topic_that_was_created_again() {
    with_doctor(
        &ClusterOptions::new().set("auto.create.topics.enable", false),
        |cluster, doctor| {
            let running = start(cluster, "recreated");
            running.wait_for_output("ready");
            wait_for_facts(doctor, "recreated", "Writer,", 1);
        },
    );
}

#[test]
fn the_record_at_the_commit_is_described() {
    with_doctor(&ClusterOptions::new(), |cluster, doctor| {
        start(cluster, "stored").wait_for_output("ready");
        for words in [
            "1005 bytes with schema id 7, key with no schema id, lz4",
            "a transaction marker",
            "aborted, so",
            "(retention 168 h)",
        ] {
            wait_for_facts(doctor, "stored", words, 1);
        }
        doctor.assert_healthy();
    });
}
