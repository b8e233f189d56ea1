//! Brokers that come back with less than they had: older metadata, a removed log, a new disk.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::own_tools;
use compat_tests::process::{eventually, until};
use compat_tests::raw::{code, s};
use kafka_protocol::messages::FindCoordinatorRequest;
use rustix::fs::{Mode, OFlags, open};

use crate::support::{elect, epochs_of_batches, produce_all, set_topic_config, sizes_on_disk};

const ALL: [i32; 3] = [1, 2, 3];
const RECORDS: i64 = 10;
const OFFSETS: &str = "__consumer_offsets";
const UNCLEAN: i8 = 1;

fn options() -> ClusterOptions {
    ClusterOptions::new().with_controller_apart()
}

fn create_with_records(cluster: &Cluster, topic: &str, replicas: &[i32]) {
    cluster.create_topic(topic, &[replicas], &[]);
    let mut connection = cluster.connect(replicas[0]).unwrap();
    for offset in 0..RECORDS {
        assert_eq!(produce_all(&mut connection, topic, "value"), offset);
    }
}

#[track_caller]
fn assert_all_have_the_records(cluster: &Cluster, topic: &str) {
    cluster.wait_for_partition(topic, 0, "all are in sync", |view| view.isr == ALL);
    for id in ALL {
        assert_eq!(
            epochs_of_batches(cluster, id, topic, RECORDS).len() as i64,
            RECORDS
        );
    }
}

fn path(cluster: &Cluster, id: i32, name: &str) -> PathBuf {
    cluster.data(id).unwrap().join(name)
}

fn has_strays(cluster: &Cluster, id: i32) -> bool {
    let mut entries = fs::read_dir(cluster.data(id).unwrap()).unwrap();
    entries.any(|entry| entry.unwrap().path().to_string_lossy().ends_with("-stray"))
}

#[track_caller]
fn wait_for_log_line(cluster: &Cluster, id: i32, text: &str) {
    eventually(Cluster::PATIENCE, text, || {
        cluster.node(id).unwrap().log().contains(text).then_some(())
    });
}

/// Has `__consumer_offsets` created, and returns the replicas of its first partition.
fn offsets_replicas(cluster: &Cluster) -> Vec<i32> {
    let request = FindCoordinatorRequest::default().with_key(s("group"));
    eventually(Cluster::PATIENCE, "a coordinator", || {
        let reply = cluster.connect(1).unwrap().call(3, &request).unwrap();
        (reply.error_code == code::NONE).then_some(())
    });
    cluster.partition(1, OFFSETS, 0).unwrap().replicas
}

#[test]
fn brokers_whose_metadata_is_older_than_their_logs_keep_the_logs() {
    for_highwater_cluster(&options(), |cluster| {
        let segment = "__cluster_metadata-0/00000000000000000000.log";
        let older = ALL.map(|id| (id, fs::read(path(cluster, id, segment)).unwrap()));
        create_with_records(cluster, "t", &ALL);
        for (id, bytes) in older {
            cluster.kill(id).unwrap();
            fs::write(path(cluster, id, segment), bytes).unwrap();
        }
        fs::remove_dir_all(path(cluster, 3, "__cluster_metadata-0")).unwrap();
        for id in ALL {
            cluster.start_again(id).unwrap();
            assert!(!has_strays(cluster, id));
        }
        assert_all_have_the_records(cluster, "t");
    });
}

#[test]
fn a_topic_that_was_deleted_while_a_broker_was_down_is_deleted_there_too() {
    for_highwater_cluster(&options(), |cluster| {
        create_with_records(cluster, "t", &ALL);
        cluster.kill(3).unwrap();
        cluster.delete_topic("t").unwrap();
        cluster.start_again(3).unwrap();
        assert!(!path(cluster, 3, "t-0").exists() && !has_strays(cluster, 3));
    });
}

#[test]
fn the_last_leader_does_not_lead_without_its_log_although_it_stopped_cleanly() {
    for_highwater_cluster(&options(), |cluster| {
        create_with_records(cluster, "t", &ALL);
        for id in [3, 2, 1] {
            cluster.stop(id).unwrap();
        }
        fs::remove_dir_all(path(cluster, 1, "t-0")).unwrap();
        for id in ALL {
            cluster.start_again(id).unwrap();
        }
        assert_all_have_the_records(cluster, "t");
    });
}

#[test]
fn an_unclean_election_takes_the_replica_with_records_before_those_without_a_log() {
    for_highwater_cluster(&options(), |cluster| {
        create_with_records(cluster, "t", &ALL);
        for id in [3, 2, 1] {
            cluster.stop(id).unwrap();
        }
        cluster.wipe(1).unwrap();
        fs::remove_dir_all(path(cluster, 2, "t-0")).unwrap();
        for id in ALL {
            cluster.start_again(id).unwrap();
        }
        assert_eq!(elect(cluster, "t", UNCLEAN), code::NONE);
        assert_all_have_the_records(cluster, "t");
    });
}

/// Kills the brokers of a new topic `t`, its leader 1 last, and cuts the log of `damaged` in half.
fn crash_all(cluster: &mut Cluster, damaged: i32) {
    create_with_records(cluster, "t", &ALL);
    set_topic_config(cluster, "t", "min.insync.replicas", "1");
    for (id, isr) in [(3, &[1, 2][..]), (2, &[1])] {
        cluster.kill(id).unwrap();
        cluster.wait_for_leader_and_isr("t", 0, 1, isr);
    }
    cluster.kill(1).unwrap();
    let segment = path(cluster, damaged, "t-0/00000000000000000000.log");
    let bytes = fs::read(&segment).unwrap();
    let written = bytes.iter().rposition(|byte| *byte != 0).unwrap();
    fs::write(segment, &bytes[..written / 2]).unwrap();
    cluster.lose_journal(damaged).unwrap();
}

#[test]
fn after_a_crash_of_all_the_most_complete_replica_leads_also_under_a_new_controller() {
    let options = options().set("unclean.recovery.timeout.ms", 3_600_000);
    for_highwater_cluster(&options, |cluster| {
        crash_all(cluster, 1);
        cluster.start_again(1).unwrap();
        let controller = cluster.shape().controllers()[0];
        wait_for_log_line(cluster, controller, "elections wait for replicas");
        cluster.kill(controller).unwrap();
        for id in [controller, 2, 3] {
            cluster.start_again(id).unwrap();
        }
        cluster.wait_for_leader_and_isr("t", 0, 2, &ALL);
        assert_all_have_the_records(cluster, "t");
    });
}

#[test]
fn the_last_leader_leads_alone_when_the_others_stay_away() {
    let options = options().set("unclean.recovery.timeout.ms", 500);
    for_highwater_cluster(&options, |cluster| {
        crash_all(cluster, 2);
        cluster.start_again(1).unwrap();
        cluster.wait_for_leader_and_isr("t", 0, 1, &[1]);
        let controller = cluster.shape().controllers()[0];
        wait_for_log_line(cluster, controller, "unclean.recovery.timeout.ms is over");
    });
}

#[test]
fn a_broker_that_is_opening_its_logs_is_waited_for_beyond_the_timeout() {
    let options = options().set("unclean.recovery.timeout.ms", 500);
    for_highwater_cluster(&options, |cluster| {
        let controller = cluster.shape().controllers()[0];
        create_with_records(cluster, "slow", &[2]);
        cluster.stop(2).unwrap();
        cluster.start_again(2).unwrap();
        crash_all(cluster, 1);
        // Broker 2 hangs in the opening of another log until the pipe is written to.
        let checkpoint = path(cluster, 2, "slow-0/leader-epoch-checkpoint");
        let (pipe, kept) = (
            checkpoint.with_extension("pipe"),
            checkpoint.with_extension("kept"),
        );
        fs::rename(&checkpoint, &kept).unwrap();
        assert!(
            Command::new("mkfifo")
                .arg(&pipe)
                .status()
                .unwrap()
                .success()
        );
        fs::hard_link(&pipe, &checkpoint).unwrap();
        cluster.spawn(2).unwrap();
        let mut writer = eventually(Cluster::PATIENCE, "2 opens its logs", || {
            open(
                &pipe,
                OFlags::WRONLY | OFlags::NONBLOCK | OFlags::CLOEXEC,
                Mode::empty(),
            )
            .ok()
            .map(fs::File::from)
        });
        cluster.start_again(1).unwrap();
        let waits = "elections wait without a limit";
        wait_for_log_line(cluster, controller, waits);
        cluster.kill(controller).unwrap();
        cluster.start_again(controller).unwrap();
        eventually(Cluster::PATIENCE, "the new controller waits too", || {
            let log = cluster.node(controller).unwrap().log();
            (log.matches(waits).count() >= 2).then_some(())
        });

        let content = fs::read(&kept).unwrap();
        fs::rename(&kept, &checkpoint).unwrap();
        fs::remove_file(&pipe).unwrap();
        writer.write_all(&content).unwrap();
        drop(writer);
        cluster.wait_for_partition_via(&[1], "t", 0, "2 leads", |view| view.leader == 2);
        let log = cluster.node(controller).unwrap().log();
        let wanted = [
            "WARN",
            "partition=t-0",
            "winner=2",
            "broker 2: offset 10 in epoch 0",
        ];
        let is_wanted = |line: &str| wanted.iter().all(|part| line.contains(part));
        assert!(log.lines().any(is_wanted), "{log}");
        cluster.start_again(3).unwrap();
        assert_all_have_the_records(cluster, "t");
    });
}

#[test]
fn after_a_kill_of_all_no_broker_waits_for_its_old_session_but_a_copy_of_its_volume_does() {
    let options = options().set("broker.session.timeout.ms", 3_600_000);
    for_highwater_cluster(&options, |cluster| {
        let controller = cluster.shape().controllers()[0];
        for id in [controller, 1, 2] {
            cluster.kill(id).unwrap();
        }
        let copy = tempfile::tempdir().unwrap();
        let mut cp = Command::new("cp");
        let copied = cp.arg("-a").arg(path(cluster, 2, ".")).arg(copy.path());
        assert!(copied.status().unwrap().success());
        cluster
            .set_property(2, "log.dirs", copy.path().display())
            .unwrap();
        for id in [controller, 1] {
            cluster.start_again(id).unwrap();
        }
        cluster.spawn(2).unwrap();
        wait_for_log_line(cluster, controller, "DuplicateBrokerRegistration");
        cluster.kill(2).unwrap();
    });
}

#[test]
fn every_node_warns_at_its_start_of_a_min_insync_replicas_that_has_no_effect() {
    for_highwater_cluster(&options().set("min.insync.replicas", 2), |cluster| {
        for id in [1, cluster.shape().controllers()[0]] {
            assert!(
                !cluster
                    .node(id)
                    .unwrap()
                    .log()
                    .contains("has no effect: the cluster")
            );
            cluster.stop(id).unwrap();
            cluster.set_property(id, "min.insync.replicas", 1).unwrap();
            cluster.start_again(id).unwrap();
            wait_for_log_line(
                cluster,
                id,
                "--entity-default --add-config min.insync.replicas=1",
            );
        }
    });
}

#[test]
fn an_unclean_election_takes_the_most_complete_live_replica() {
    for_highwater_cluster(&options(), |cluster| {
        crash_all(cluster, 2);
        for id in [2, 3] {
            cluster.start_again(id).unwrap();
        }
        cluster.wait_for_partition("t", 0, "nobody leads", |view| view.leader == -1);
        assert_eq!(elect(cluster, "t", UNCLEAN), code::NONE);
        let controller = cluster.shape().controllers()[0];
        wait_for_log_line(cluster, controller, "partition=t-0 winner=3");
        cluster.start_again(1).unwrap();
        assert_all_have_the_records(cluster, "t");
    });
}

#[test]
fn a_start_that_is_stopped_while_it_waits_for_a_controller_keeps_the_clean_shutdown() {
    for_highwater_cluster(&options(), |cluster| {
        cluster.stop(1).unwrap();
        cluster.stop(cluster.shape().controllers()[0]).unwrap();
        let mark = path(cluster, 1, ".kafka_cleanshutdown");
        let before = fs::read(&mark).unwrap();
        cluster.spawn(1).unwrap();
        eventually(Cluster::PATIENCE, "it has started", || {
            (!mark.exists()).then_some(())
        });
        assert!(cluster.stop(1).unwrap().success());
        assert_eq!(fs::read(&mark).unwrap(), before);
    });
}

/// The steps of docs/recovery.md#bring-back-a-stray-directory.
#[test]
fn a_stray_directory_is_brought_back_by_renaming_it() {
    for_highwater_cluster(&options(), |cluster| {
        let stray = "t-0.0123456789abcdef0123456789abcdef-stray";
        create_with_records(cluster, "t", &ALL);
        let restart_with = |cluster: &mut Cluster, renames: &[(&str, &str)]| {
            for id in ALL {
                cluster.stop(id).unwrap();
                for (from, to) in renames {
                    fs::rename(path(cluster, id, from), path(cluster, id, to)).unwrap();
                }
                for file in [".kafka_cleanshutdown", "recovery-point-offset-checkpoint"] {
                    fs::remove_file(path(cluster, id, file)).unwrap();
                }
            }
            for id in ALL {
                cluster.start_again(id).unwrap();
            }
        };
        restart_with(cluster, &[("t-0", stray)]);
        cluster.wait_for_leader_and_isr("t", 0, 3, &ALL);
        let mut connection = cluster.connect(3).unwrap();
        for offset in 0..2 * RECORDS {
            assert_eq!(produce_all(&mut connection, "t", "since"), offset);
        }
        restart_with(cluster, &[("t-0", "t-0.replaced"), (stray, "t-0")]);
        assert_all_have_the_records(cluster, "t");
    });
}

#[test]
fn after_a_lost_disk_only_an_unclean_election_begins_a_topic_anew() {
    let options = options().set("offsets.topic.replication.factor", 1);
    for_highwater_cluster(&options, |cluster| {
        let id = offsets_replicas(cluster)[0];
        create_with_records(cluster, "t", &[id]);
        cluster.kill(id).unwrap();
        cluster.wipe(id).unwrap();
        cluster
            .set_property(id, "offsets.topic.replication.factor", 3)
            .unwrap();
        cluster.start_again(id).unwrap();
        wait_for_log_line(cluster, id, "__consumer_offsets has replication factor 1");

        for topic in [OFFSETS, "t"] {
            cluster.wait_for_partition(topic, 0, "nobody leads", |view| view.leader == -1);
            let remedy = format!("--election-type unclean --topic {topic} --partition 0");
            wait_for_log_line(cluster, id, &remedy);
            assert_eq!(elect(cluster, topic, UNCLEAN), code::NONE);
            cluster.wait_for_leader_and_isr(topic, 0, id, &[id]);
            wait_for_log_line(cluster, id, &format!("are lost topic_partition={topic}-0"));
        }
        assert_eq!(
            produce_all(&mut cluster.connect(id).unwrap(), "t", "new"),
            0
        );
    });
}

#[test]
fn the_only_replica_of_the_offsets_waits_for_its_disk_unless_unclean_elections_are_allowed() {
    let options = options()
        .set("offsets.topic.replication.factor", 1)
        .set("offsets.topic.num.partitions", 1);
    for_highwater_cluster(&options, |cluster| {
        let id = offsets_replicas(cluster)[0];
        let [first, disk, unmounted] =
            ["", "disk", "unmounted"].map(|it| cluster.data(id).unwrap().with_extension(it));
        let log_dirs = format!("{},{}", first.display(), disk.display());
        let restart_after = |cluster: &mut Cluster, from: &Path, to: &Path| {
            cluster.stop(id).unwrap();
            fs::rename(from, to).unwrap();
            cluster.start_again(id).unwrap();
        };
        cluster.set_property(id, "log.dirs", log_dirs).unwrap();
        cluster.stop(id).unwrap();
        cluster.start_again(id).unwrap();
        let log = format!("{OFFSETS}-0");
        restart_after(cluster, &first.join(&log), &disk.join(&log));
        cluster.wait_for_leader_and_isr(OFFSETS, 0, id, &[id]);

        restart_after(cluster, &disk, &unmounted);
        wait_for_log_line(cluster, id, "that it stores have no coordinator");
        assert!(!first.join(&log).exists() && !disk.join(&log).exists());

        // The mount hides what the broker has written to the empty mount point.
        cluster.stop(id).unwrap();
        fs::remove_dir_all(&disk).unwrap();
        fs::rename(&unmounted, &disk).unwrap();
        cluster.start_again(id).unwrap();
        cluster.wait_for_leader_and_isr(OFFSETS, 0, id, &[id]);
        assert!(!cluster.node(id).unwrap().log().contains("begins anew"));

        set_topic_config(cluster, OFFSETS, "unclean.leader.election.enable", "true");
        restart_after(cluster, &disk, &unmounted);
        cluster.wait_for_leader_and_isr(OFFSETS, 0, id, &[id]);
        wait_for_log_line(cluster, id, "begins anew");
    });
}

#[test]
fn without_the_setting_the_offsets_of_three_brokers_get_three_replicas() {
    let options = options().unset("offsets.topic.replication.factor");
    for_highwater_cluster(&options, |cluster| {
        assert_eq!(offsets_replicas(cluster).len(), 3);
    });
}

#[test]
fn an_active_controller_that_restarts_at_once_does_not_wait_for_its_old_session() {
    // Longer than any wait of a test.
    let options = ClusterOptions::new().set("broker.session.timeout.ms", 3_600_000);
    for_highwater_cluster(&options, |cluster| {
        create_with_records(cluster, "t", &ALL);
        let active = cluster.quorum(1).unwrap().leader;
        cluster.kill(active).unwrap();
        cluster.start_again(active).unwrap();
        assert_all_have_the_records(cluster, "t");
    });
}

#[test]
fn commits_do_not_wait_for_a_follower_that_comes_back_behind() {
    let options = options()
        .set("replica.lag.time.max.ms", 3_600_000)
        .set("replica.fetch.max.bytes", 1);
    for_highwater_cluster(&options, |cluster| {
        create_with_records(cluster, "slow", &ALL);
        set_topic_config(
            cluster,
            "slow",
            "follower.replication.throttled.replicas",
            "*",
        );
        let throttle = format!(
            "--bootstrap-server {} --alter --broker 3 --add-config follower.replication.throttled.rate=1",
            cluster.bootstrap()
        );
        let set = own_tools::run("configs", &Vec::from_iter(throttle.split(' ')), b"").unwrap();
        assert_eq!(set.status, 0, "{set:?}");
        let size_in_sync = sizes_on_disk(cluster, 3, "slow");

        cluster.stop(3).unwrap();
        let mut leader = cluster.connect(1).unwrap();
        for _ in 0..100 {
            produce_all(&mut leader, "slow", "missed");
        }
        cluster.start_again(3).unwrap();
        until("the follower copies again", || {
            sizes_on_disk(cluster, 3, "slow") > size_in_sync
        });
        produce_all(&mut leader, "slow", "committed without it");
        cluster.wait_for_leader_and_isr("slow", 0, 1, &[1, 2]);
    });
}
