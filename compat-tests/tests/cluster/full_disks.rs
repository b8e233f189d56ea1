//! Disks that fill up, on real file systems and with the shipped timeouts: producers stop, and nothing else does.
//!
//! Apache Kafka takes a full directory for a failed one, and ends.

use std::time::Duration;

use bytes::Bytes;
use compat_tests::cluster::{
    Cluster, ClusterOptions, FileSystem, Shape, SmallDisk, for_highwater_cluster,
};
use compat_tests::process::eventually;
use compat_tests::raw::{code, s, topic_name};
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::{DeleteRecordsRequest, IncrementalAlterConfigsRequest};
use serde_json::json;

use crate::librdkafka::{fill_in_transaction, flood};
use crate::support::{
    LATEST, LONG, elect_preferred, epochs_of_batches, offset_at, one, produce, produce_all,
    set_topic_config, sizes_on_disk,
};

const ALL: [i32; 3] = [1, 2, 3];
const FLOOR: &str = "log.dir.min.free.bytes";
/// The size of each file system, and how much of it is left to the nodes. XFS takes no less than 300 MiB.
const TMPFS: (FileSystem, u32, u32) = (FileSystem::Tmpfs, 16, 14);
const EXT4: (FileSystem, u32, u32) = (FileSystem::Ext4, 48, 24);
const XFS: (FileSystem, u32, u32) = (FileSystem::Xfs, 320, 76);

/// Runs `test` on a cluster whose nodes have a disk each.
#[track_caller]
fn on_disks(
    options: ClusterOptions,
    (file_system, size_mib, free_mib): (FileSystem, u32, u32),
    test: impl Fn(&mut Cluster),
) {
    if !SmallDisk::may_be_mounted() && compat_tests::may_skip() {
        return compat_tests::report_skipped("only root may mount a small disk");
    }
    let options = options
        .with_shipped_timeouts()
        .with_disks(file_system, size_mib);
    for_highwater_cluster(&options, |cluster| {
        for id in cluster.shape().brokers() {
            cluster.disk(id).unwrap().leave_free(free_mib).unwrap();
        }
        test(cluster);
    });
}

fn large() -> Bytes {
    one(&"x".repeat(200_000))
}

/// Produces to the leader with `acks=all`, and gives the error.
#[track_caller]
fn write(cluster: &Cluster, topic: &str) -> i16 {
    let view = cluster.wait_for_partition(topic, 0, "there is a leader", |view| view.leader > 0);
    produce(
        &mut cluster.connect(view.leader).unwrap(),
        topic,
        -1,
        LONG,
        large(),
    )
    .error_code
}

#[track_caller]
fn write_until(cluster: &Cluster, topic: &str, error_code: i16) {
    let what = format!("a write to {topic} gets error {error_code}");
    eventually(Cluster::PATIENCE, &what, || {
        (0..20).find(|_| write(cluster, topic) == error_code)
    });
}

/// Fills a node's disk as another program would, once the node has made the reserve that deletions need.
#[track_caller]
fn take_the_rest(cluster: &Cluster, id: i32) {
    let reserve = cluster
        .data(id)
        .unwrap()
        .join("__cluster_metadata-0/reserve");
    eventually(Cluster::PATIENCE, "the node has made its reserve", || {
        reserve.metadata().ok().filter(|file| file.len() >= 1 << 20)
    });
    cluster.disk(id).unwrap().fill().unwrap();
}

/// Each way out brings writes back, also after the disks have stayed full over restarts.
fn producers_fill_all_disks(cluster: &mut Cluster) {
    let topics = ["deleted", "emptied", "expired"];
    for topic in topics {
        cluster.create_topic(topic, &[&ALL], &[]);
    }
    let outcome = fill_in_transaction(cluster, topics[0]);
    assert_eq!(
        outcome,
        json!({"error": "KAFKA_STORAGE_ERROR", "read": "paid", "committed": 1})
    );
    let view = cluster.partition(1, topics[0], 0).unwrap();
    assert_eq!(
        (view.leader, view.leader_epoch, view.isr),
        (1, 0, ALL.to_vec())
    );
    let (_, end) = offset_at(&mut cluster.connect(1).unwrap(), topics[0], LATEST);

    for _ in 0..2 {
        ALL.iter().for_each(|id| cluster.kill(*id).unwrap());
        ALL.iter().for_each(|id| cluster.spawn(*id).unwrap());
        for id in ALL {
            cluster.wait_until_ready(id, &ALL).unwrap();
        }
        let view =
            cluster.wait_for_partition(topics[0], 0, "all are in sync", |view| view.isr == ALL);
        epochs_of_batches(cluster, view.leader, topics[0], end);
    }

    cluster.delete_topic(topics[0]).unwrap();
    write_until(cluster, topics[1], code::NONE);
    write_until(cluster, topics[1], code::KAFKA_STORAGE_ERROR);
    delete_all_records(cluster, topics[1]);
    write_until(cluster, topics[2], code::NONE);
    write_until(cluster, topics[2], code::KAFKA_STORAGE_ERROR);
    set_topic_config(cluster, topics[2], "retention.bytes", "0");
    write_until(cluster, topics[1], code::NONE);
}

#[track_caller]
fn delete_all_records(cluster: &Cluster, topic: &str) {
    let partition = DeleteRecordsPartition::default().with_offset(LATEST);
    let request = DeleteRecordsRequest::default()
        .with_topics(vec![
            DeleteRecordsTopic::default()
                .with_name(topic_name(topic))
                .with_partitions(vec![partition]),
        ])
        .with_timeout_ms(30_000);
    let leader = cluster.partition(1, topic, 0).unwrap().leader;
    let reply = cluster.connect(leader).unwrap().call(2, &request).unwrap();
    assert_eq!(reply.topics[0].partitions[0].error_code, code::NONE);
}

#[test]
fn producers_fill_three_ext4_disks() {
    on_disks(ClusterOptions::new(), EXT4, producers_fill_all_disks);
}

#[test]
fn producers_fill_three_xfs_disks() {
    on_disks(ClusterOptions::new(), XFS, producers_fill_all_disks);
}

/// btrfs reports free blocks that no file can get, and counts data only after its writeback.
#[test]
fn a_burst_stops_at_the_floor_of_a_btrfs_disk() {
    let options = ClusterOptions::new();
    on_disks(options, (FileSystem::Btrfs, 320, 320), |cluster| {
        cluster.create_topic("bulk", &[&[1]], &[]);
        let mut connection = cluster.connect(1).unwrap();
        let mut replies = (0..2000).map(|_| produce(&mut connection, "bulk", 1, LONG, large()));
        let refusal = replies.find(|reply| reply.error_code != code::NONE);
        let message = refusal.unwrap().error_message.unwrap();
        assert!(message.contains("bytes are free"), "{message}");
        let room = std::fs::write(cluster.data(1).unwrap().join("room"), vec![1; 24 << 20]);
        room.unwrap();
    });
}

/// No leader resigns for replicas that are full too.
fn another_program_fills_all_disks(cluster: &mut Cluster) {
    cluster.create_topic("bulk", &[&ALL], &[]);
    cluster.create_topic("orders", &[&ALL], &[]);
    write_until(cluster, "bulk", code::KAFKA_STORAGE_ERROR);
    for id in ALL {
        take_the_rest(cluster, id);
    }
    assert_eq!(write(cluster, "orders"), code::KAFKA_STORAGE_ERROR);
    let (_, end) = offset_at(&mut cluster.connect(1).unwrap(), "bulk", LATEST);
    assert_eq!(epochs_of_batches(cluster, 1, "bulk", end).len() as i64, end);
    cluster.delete_topic("bulk").unwrap();
    // What the topic took may be less than the floor, which the other program has used up.
    set_floor(cluster, "2000000");
    write_until(cluster, "orders", code::NONE);
}

#[test]
fn another_program_fills_three_ext4_disks() {
    on_disks(ClusterOptions::new(), EXT4, another_program_fills_all_disks);
}

#[test]
fn another_program_fills_three_xfs_disks() {
    on_disks(ClusterOptions::new(), XFS, another_program_fills_all_disks);
}

/// The lag would take a day to count, so only what the full broker says can take it out of the ISR.
#[test]
fn one_full_broker_gives_up_its_leaderships_and_leaves_the_isr_until_it_has_room() {
    let options = ClusterOptions::new().with_controller_apart();
    let options = ALL.iter().fold(options, |options, id| {
        options.set_on(*id, "replica.lag.time.max.ms", 86_400_000)
    });
    on_disks(options, TMPFS, |cluster| {
        cluster.create_topic("led", &[&[3, 1, 2]], &[]);
        cluster.create_topic("followed", &[&ALL], &[]);
        produce_all(&mut cluster.connect(3).unwrap(), "led", "before");
        cluster.disk(3).unwrap().fill().unwrap();
        assert_eq!(write(cluster, "followed"), code::NONE);
        cluster.wait_for_leader_and_isr("followed", 0, 1, &[1, 2]);

        let view = cluster.wait_for_partition("led", 0, "1 leads", |view| view.leader == 1);
        assert_eq!((view.isr, view.offline), (ALL.to_vec(), vec![]));
        assert_eq!(
            elect_preferred(cluster, "led"),
            code::PREFERRED_LEADER_NOT_AVAILABLE
        );
        assert_eq!(write(cluster, "led"), code::NONE);

        // Below the floor it copies again, but would soon have to leave again.
        cluster.disk(3).unwrap().give_back(3).unwrap();
        for _ in 0..3 {
            produce_all(&mut cluster.connect(1).unwrap(), "followed", "small");
            eventually(Cluster::PATIENCE, "3 has caught up", || {
                let [leader, follower] = [1, 3].map(|id| sizes_on_disk(cluster, id, "followed"));
                (leader == follower).then_some(())
            });
        }
        assert_eq!(cluster.partition(1, "followed", 0).unwrap().isr, [1, 2]);

        cluster.disk(3).unwrap().make_space().unwrap();
        cluster.wait_for_leader_and_isr("followed", 0, 1, &ALL);
        cluster.wait_for_leader_and_isr("led", 0, 1, &ALL);
        eventually(Cluster::PATIENCE, "3 may lead again", || {
            (elect_preferred(cluster, "led") == code::NONE).then_some(())
        });
    });
}

#[test]
fn a_leader_with_room_stops_producers_before_it_loses_the_followers_that_it_needs() {
    on_disks(ClusterOptions::new(), TMPFS, |cluster| {
        cluster.create_topic("orders", &[&ALL], &[("min.insync.replicas", "2")]);
        for id in [2, 3] {
            cluster.disk(id).unwrap().leave_free(7).unwrap();
        }
        assert_eq!(
            fill_in_transaction(cluster, "orders"),
            json!({"error": "KAFKA_STORAGE_ERROR", "read": "paid", "committed": 1})
        );
        assert_eq!(cluster.partition(1, "orders", 0).unwrap().isr, ALL);
        cluster.disk(2).unwrap().leave_free(14).unwrap();
        write_until(cluster, "orders", code::NONE);
    });
}

/// Followers copy one batch in each round trip. So the network sets their pace, and not the machine's load.
fn slow_followers() -> ClusterOptions {
    let options = ClusterOptions::new().with_distance(Duration::from_millis(20));
    ALL.iter().fold(options, |options, id| {
        options.set_on(*id, "replica.fetch.max.bytes", 1)
    })
}

/// Each leader is far ahead of its followers when the disks fill, unless it waits for them.
#[test]
fn a_flood_without_acknowledgements_of_followers_leaves_them_room_to_catch_up() {
    on_disks(slow_followers(), (FileSystem::Tmpfs, 64, 60), |cluster| {
        cluster.create_topic("bulk", &[&ALL, &[2, 3, 1], &[3, 1, 2]], &[]);
        let outcome = flood(cluster, "bulk");
        assert_eq!(outcome, json!({"error": "KAFKA_STORAGE_ERROR"}));
        eventually(Cluster::PATIENCE, "the followers have all records", || {
            let sizes = ALL.map(|id| sizes_on_disk(cluster, id, "bulk"));
            sizes.iter().all(|size| *size == sizes[0]).then_some(())
        });
    });
}

#[test]
fn a_roomy_leader_does_not_overrun_the_followers_that_it_needs() {
    on_disks(slow_followers(), (FileSystem::Tmpfs, 256, 250), |cluster| {
        for id in [2, 3] {
            cluster.disk(id).unwrap().leave_free(90).unwrap();
        }
        cluster.create_topic("bulk", &[&ALL[..]; 3], &[("min.insync.replicas", "2")]);
        let outcome = flood(cluster, "bulk");
        assert_eq!(outcome, json!({"error": "KAFKA_STORAGE_ERROR"}));
        eventually(Cluster::PATIENCE, "a follower has all records", || {
            let [leader, followers @ ..] = ALL.map(|id| sizes_on_disk(cluster, id, "bulk"));
            followers.contains(&leader).then_some(())
        });
    });
}

/// The follower stays in the ISR, and never copies the backlog.
#[test]
fn a_follower_that_hangs_stops_no_producer_on_small_disks() {
    let options = ClusterOptions::new().with_controller_apart().with_network();
    let options = options.set_on(1, "replica.lag.time.max.ms", 86_400_000);
    on_disks(options, TMPFS, |cluster| {
        cluster.create_topic("orders", &[&ALL], &[]);
        let mut connection = cluster.connect(1).unwrap();
        cluster.network().unwrap().cut(1, 3);
        let mut send = |batch| {
            let reply = produce(&mut connection, "orders", 1, LONG, batch);
            assert_eq!(reply.error_code, code::NONE);
            reply.base_offset
        };
        for _ in 0..10 {
            send(large());
        }
        eventually(Cluster::PATIENCE, "a thousand batches are taken", || {
            (0..20).find(|_| send(one("small")) >= 1000)
        });
        assert_eq!(cluster.partition(1, "orders", 0).unwrap().isr, ALL);
    });
}

#[test]
fn a_full_leader_hands_over_only_when_its_followers_have_caught_up() {
    let options = ClusterOptions::new().with_controller_apart().with_network();
    let options = options.set_on(1, "replica.lag.time.max.ms", 86_400_000);
    on_disks(options, TMPFS, |cluster| {
        cluster.create_topic("orders", &[&[1, 2]], &[]);
        let mut connection = cluster.connect(1).unwrap();
        cluster.network().unwrap().cut(1, 2);
        cluster.disk(1).unwrap().leave_free(7).unwrap();
        let taken = std::iter::repeat_with(|| produce(&mut connection, "orders", 1, LONG, large()))
            .take_while(|reply| reply.error_code == code::NONE)
            .count();
        // The controller would elect the follower within this time.
        std::thread::sleep(Duration::from_secs(5));
        cluster.network().unwrap().heal();
        cluster.wait_for_partition("orders", 0, "2 leads", |view| view.leader == 2);
        let end = eventually(Cluster::PATIENCE, "2 answers", || {
            let (error_code, end) = offset_at(&mut cluster.connect(2).unwrap(), "orders", LATEST);
            (error_code == code::NONE).then_some(end)
        });
        assert!(taken > 0);
        assert_eq!(end, taken as i64);
    });
}

/// XFS needs space for a new file, and the log needs a new segment before it can delete its only one.
#[test]
fn deleting_the_records_of_an_only_segment_frees_an_xfs_disk_without_a_free_byte() {
    let options = ClusterOptions::with_defaults(Shape::Combined(1));
    on_disks(options, (FileSystem::Xfs, 320, 160), |cluster| {
        cluster.create_topic("bulk", &[&[1]], &[]);
        write_until(cluster, "bulk", code::KAFKA_STORAGE_ERROR);
        take_the_rest(cluster, 1);
        delete_all_records(cluster, "bulk");
        write_until(cluster, "bulk", code::NONE);
    });
}

#[test]
fn a_full_replica_with_all_records_is_elected_before_a_shorter_one() {
    let options = ClusterOptions::new().with_controller_apart();
    on_disks(options, TMPFS, |cluster| {
        let configs = [("unclean.leader.election.enable", "true")];
        cluster.create_topic("orders", &[&ALL], &configs);
        cluster.disk(3).unwrap().fill().unwrap();
        write_until(cluster, "orders", code::KAFKA_STORAGE_ERROR);
        let (_, end) = offset_at(&mut cluster.connect(1).unwrap(), "orders", LATEST);
        cluster.disk(3).unwrap().make_space().unwrap();
        cluster.pause(3).unwrap();
        cluster.kill(1).unwrap();
        cluster.resume(3).unwrap();
        let view = cluster.wait_for_partition("orders", 0, "2 or 3 leads", |view| view.leader > 1);
        assert_eq!(
            epochs_of_batches(cluster, view.leader, "orders", end).len() as i64,
            end
        );
    });
}

/// Sets the floor of all brokers.
#[track_caller]
fn set_floor(cluster: &Cluster, bytes: &str) {
    const BROKER: i8 = 4;
    let config = AlterableConfig::default()
        .with_name(s(FLOOR))
        .with_value(Some(s(bytes)));
    let resource = AlterConfigsResource::default()
        .with_resource_type(BROKER)
        .with_configs(vec![config]);
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    eventually(Cluster::PATIENCE, "the floor is set", || {
        let reply = cluster.connect(1).unwrap().call(1, &request).unwrap();
        (reply.responses[0].error_code == code::NONE).then_some(())
    });
}

#[test]
fn the_refusal_names_the_setting_and_0_turns_the_floor_off() {
    on_disks(
        ClusterOptions::with_defaults(Shape::Combined(1)),
        TMPFS,
        |cluster| {
            cluster.create_topic("orders", &[&[1]], &[]);
            let mut connection = cluster.connect(1).unwrap();
            let replies =
                std::iter::repeat_with(|| produce(&mut connection, "orders", -1, LONG, large()));
            let (taken, refusal) = replies
                .enumerate()
                .find(|(_, reply)| reply.error_code != code::NONE)
                .unwrap();
            assert!(taken > 45, "only {taken} batches fit");
            assert_eq!(refusal.error_code, code::KAFKA_STORAGE_ERROR);
            assert!(refusal.error_message.unwrap().contains(FLOOR));
            set_floor(cluster, "0");
            write_until(cluster, "orders", code::NONE);
        },
    );
}
