//! `highwater rebalance`: a cluster grows and shrinks while it is written to.

use std::process::{Child, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use compat_tests::cluster::{Cluster, ClusterOptions, Shape, for_each_cluster};
use compat_tests::own_tools;
use compat_tests::process::{eventually, wait_for_exit};
use compat_tests::raw::{Batch, Record, code, list_offsets_request, produce_request};

use crate::support::{LATEST, produce_all, set_topic_config};

const TOPIC: &str = "grown";
const PARTITIONS: i32 = 8;
const LEADER_LIST: &str = "leader.replication.throttled.replicas";
const LEADER_RATE: &str = "leader.replication.throttled.rate";
const LEFTOVERS: &str = "remove the throttles of an earlier run";

fn four_brokers() -> ClusterOptions {
    ClusterOptions::new().shape(Shape::Separate {
        controllers: 1,
        brokers: 4,
    })
}

/// Runs one of Highwater's tools, which must succeed, and gives what it printed.
#[track_caller]
pub(crate) fn tool(cluster: &Cluster, name: &str, line: &str) -> String {
    let line = format!("--bootstrap-server {} {line}", cluster.bootstrap());
    let args = Vec::from_iter(line.split_whitespace());
    let run = own_tools::run(name, &args, b"").unwrap();
    assert_eq!(run.status, 0, "{name} {line}:\n{}\n{}", run.out, run.err);
    run.out
}

/// Waits until each of the four brokers has so many replicas and leads one of so many partitions.
#[track_caller]
fn wait_for_shares(cluster: &Cluster, wanted: [(usize, &[usize]); 4]) {
    eventually(Cluster::PATIENCE, &format!("{wanted:?}"), || {
        let views = (0..PARTITIONS).map(|index| cluster.partition(1, TOPIC, index).ok());
        let views: Vec<_> = views.collect::<Option<_>>()?;
        let mut brokers = (1..).zip(wanted);
        let has_its_share = |(id, (replicas, leaders)): (i32, (usize, &[usize]))| {
            let held = views.iter().filter(|view| view.replicas.contains(&id));
            let led = views.iter().filter(|view| view.leader == id);
            held.count() == replicas && leaders.contains(&led.count())
        };
        brokers.all(has_its_share).then_some(())
    });
}

/// Waits until these are all the throttles that are set.
#[track_caller]
fn wait_for_throttles(cluster: &Cluster, wanted: &[&str]) {
    eventually(Cluster::PATIENCE, &format!("only {wanted:?}"), || {
        let describe = |kind| {
            tool(
                cluster,
                "configs",
                &format!("--describe --entity-type {kind}"),
            )
        };
        let all = ["topics", "brokers"].map(describe).concat();
        let settings = all
            .lines()
            .filter_map(|line| line.split_whitespace().next());
        let throttles = settings.filter(|setting| setting.contains(".throttled."));
        throttles.eq(wanted.iter().copied()).then_some(())
    });
}

/// Writes one record with acks=all and gives its offset. The only error that may come is a change of the leader.
fn write(cluster: &Cluster, partition: i32) -> i64 {
    let records = Batch::of(vec![Record::new("key", "value")]).encode();
    let request = produce_request(TOPIC, vec![(partition, records)])
        .with_acks(-1)
        .with_timeout_ms(30_000);
    eventually(Cluster::PATIENCE, "a leader takes the record", || {
        let leader = cluster.partition(1, TOPIC, partition).unwrap().leader;
        let reply = cluster.connect(leader).unwrap().call(11, &request).unwrap();
        let answer = &reply.responses[0].partition_responses[0];
        let expected = [code::NONE, code::NOT_LEADER_OR_FOLLOWER];
        assert!(expected.contains(&answer.error_code), "{answer:?}");
        (answer.error_code == code::NONE).then_some(answer.base_offset)
    })
}

/// Writes to all partitions until `is_over`; no offset is given twice. Returns the last one of each partition.
fn write_until(cluster: &Cluster, is_over: &AtomicBool) -> Vec<i64> {
    let mut last = vec![-1; PARTITIONS as usize];
    while !is_over.load(Ordering::Relaxed) {
        for (partition, last) in (0..).zip(&mut last) {
            let offset = write(cluster, partition);
            assert!(offset > *last, "{TOPIC}-{partition}: {offset} after {last}");
            *last = offset;
        }
        thread::sleep(Duration::from_millis(10));
    }
    last
}

#[test]
fn three_brokers_become_four_and_three_again_under_load() {
    for_each_cluster(&four_brokers(), |cluster| {
        let cluster = &*cluster;
        let orders: [&[i32]; 3] = [&[1, 2, 3], &[2, 3, 1], &[3, 1, 2]];
        let assignment = Vec::from_iter(orders.into_iter().cycle().take(PARTITIONS as usize));
        cluster.create_topic(TOPIC, &assignment, &[]);
        let is_over = AtomicBool::new(false);
        let last = thread::scope(|scope| {
            let operator = scope.spawn(|| {
                let plan = tool(cluster, "rebalance", "");
                assert!(plan.contains("move 6 replica(s)"), "{plan}");
                tool(cluster, "rebalance", "--execute");
                wait_for_shares(cluster, [(6, &[2][..]); 4]);
                eventually(Cluster::PATIENCE, "an empty plan", || {
                    let plan = tool(cluster, "rebalance", "");
                    plan.ends_with("Nothing to do.\n").then_some(())
                });
                tool(cluster, "rebalance", "--drain 4 --execute");
                let full = (8, &[2, 3][..]);
                wait_for_shares(cluster, [full, full, full, (0, &[0][..])]);
            });
            let writer = scope.spawn(|| write_until(cluster, &is_over));
            let operated = operator.join();
            is_over.store(true, Ordering::Relaxed);
            operated.unwrap();
            writer.join().unwrap()
        });
        for (partition, last) in (0..).zip(last) {
            eventually(Cluster::PATIENCE, "every acknowledged offset", || {
                let leader = cluster.partition(1, TOPIC, partition).ok()?.leader;
                let request = list_offsets_request(TOPIC, partition, LATEST);
                let reply = cluster.connect(leader).ok()?.call(9, &request).ok()?;
                (reply.topics[0].partitions[0].offset > last).then_some(())
            });
        }
        wait_for_throttles(cluster, &[]);
    });
}

#[test]
fn the_replication_factor_of_a_chosen_topic_goes_up_and_down() {
    for_each_cluster(&four_brokers(), |cluster| {
        cluster.create_topic(TOPIC, &[&[1][..]; PARTITIONS as usize], &[]);
        cluster.create_topic("other", &[&[1], &[1]], &[]);
        assert_eq!(write(cluster, 0), 0);
        let rebalance = |line: &str| {
            let line = format!("--bootstrap-server {} {line}", cluster.bootstrap());
            own_tools::run("rebalance", &Vec::from_iter(line.split(' ')), b"").unwrap()
        };
        let unknown = rebalance("--topic missing --replication-factor 2 --execute");
        assert_eq!(unknown.status, 1, "{}", unknown.err);

        let raised = rebalance(&format!("--topic {TOPIC} --replication-factor 4 --execute"));
        assert_eq!((raised.status, raised.err.as_str()), (0, ""));
        assert!(
            raised.out.contains("100% 8 of 8 partitions"),
            "{}",
            raised.out
        );
        wait_for_shares(cluster, [(8, &[2][..]); 4]);
        for index in 0..PARTITIONS {
            cluster.wait_for_partition(TOPIC, index, "all are in sync", |view| view.isr.len() == 4);
        }

        for execute in ["", " --execute"] {
            let lowered = rebalance(&format!("--topic {TOPIC} --replication-factor 1{execute}"));
            assert_eq!(lowered.status, 0, "{}", lowered.err);
            assert!(
                lowered.err.contains("min.insync.replicas=2"),
                "{}",
                lowered.err
            );
            assert!(
                lowered.out.contains("of 8 partition(s), which copies 0 B"),
                "{}",
                lowered.out
            );
        }
        wait_for_shares(cluster, [(2, &[2][..]); 4]);
        assert_eq!(write(cluster, 0), 1);
        for index in 0..2 {
            assert_eq!(cluster.partition(1, "other", index).unwrap().replicas, [1]);
        }
        wait_for_throttles(cluster, &[]);
    });
}

/// Starts to drain broker 1 at one byte a second, and returns once the partition moves.
fn begin_to_drain(cluster: &Cluster) -> Child {
    let child = own_tools::command("rebalance")
        .unwrap()
        .args(["--bootstrap-server", &cluster.bootstrap()])
        .args(["--drain", "1", "--execute", "--throttle", "1"])
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    cluster.wait_for_partition(TOPIC, 0, "it moves", |view| view.replicas.len() == 2);
    child
}

/// Each fetch gets one batch, so that the throttle holds back all but the first few.
fn slow_fetchers() -> ClusterOptions {
    four_brokers().set("replica.fetch.max.bytes", 1)
}

fn create_partition_on_broker_1(cluster: &Cluster) {
    cluster.create_topic(TOPIC, &[&[1]], &[("min.insync.replicas", "1")]);
    let mut leader = cluster.connect(1).unwrap();
    for value in 0..50 {
        produce_all(&mut leader, TOPIC, &format!("{value}"));
    }
}

fn interrupt(mut run: Child) {
    let pid = rustix::process::Pid::from_child(&run);
    rustix::process::kill_process(pid, rustix::process::Signal::INT).unwrap();
    assert_eq!(wait_for_exit(&mut run, "rebalance").code(), Some(130));
}

#[test]
fn a_run_that_is_stopped_or_killed_leaves_only_the_throttles_of_others() {
    for_each_cluster(&slow_fetchers(), |cluster| {
        create_partition_on_broker_1(cluster);
        set_topic_config(cluster, TOPIC, LEADER_LIST, "7:1");
        let foreign = format!("{LEADER_LIST}=7:1");
        wait_for_throttles(cluster, &[&foreign]);

        interrupt(begin_to_drain(cluster));
        cluster.wait_for_partition(TOPIC, 0, "as before", |view| view.replicas == [1]);
        wait_for_throttles(cluster, &[&foreign]);

        let mut killed = begin_to_drain(cluster);
        killed.kill().unwrap();
        killed.wait().unwrap();
        let printed = tool(cluster, "rebalance", "--drain 1 --execute");
        assert!(printed.contains(LEFTOVERS), "{printed}");
        cluster.wait_for_partition(TOPIC, 0, "moved", |view| !view.replicas.contains(&1));
        wait_for_throttles(cluster, &[&foreign]);
    });
}

#[test]
fn a_later_run_removes_the_rates_that_stayed_on_brokers_that_were_down() {
    for_each_cluster(&slow_fetchers(), |cluster| {
        create_partition_on_broker_1(cluster);
        let run = begin_to_drain(cluster);
        let moving = cluster.partition(1, TOPIC, 0).unwrap().replicas;
        let idle = Vec::from_iter((1..=4).filter(|id| !moving.contains(id)));
        let [retuned, unregistered] = idle[..] else {
            panic!("{moving:?}");
        };
        for id in &idle {
            cluster.stop(*id).unwrap();
        }
        eventually(Cluster::PATIENCE, "two brokers are left", || {
            let is_known = |via: &i32| cluster.metadata(*via, &[]).unwrap().brokers.len() == 2;
            moving.iter().all(is_known).then_some(())
        });
        interrupt(run);
        cluster.delete_topic(TOPIC).unwrap();
        let line = format!("unregister --id {unregistered} --bootstrap-server");
        let bootstrap = cluster.bootstrap_of(&moving);
        let args = Vec::from_iter(line.split(' ').chain([bootstrap.as_str()]));
        let run = own_tools::run("cluster-tool", &args, b"").unwrap();
        assert_eq!(run.status, 0, "{}", run.err);
        wait_for_throttles(cluster, &[]);
        let printed = tool(cluster, "rebalance", "--execute");
        assert!(printed.ends_with("Nothing to do.\n"), "{printed}");

        for id in &idle {
            cluster.start_again(*id).unwrap();
        }
        let foreign = format!("{LEADER_RATE}=7");
        let line = format!("--alter --broker {retuned} --add-config {foreign}");
        tool(cluster, "configs", &line);
        eventually(Cluster::PATIENCE, "the operator's rate", || {
            let line = format!("--describe --broker {retuned}");
            tool(cluster, "configs", &line)
                .contains(&foreign)
                .then_some(())
        });
        let printed = tool(cluster, "rebalance", "--execute");
        assert!(
            printed.contains(&format!("Plan: {LEFTOVERS}.")),
            "{printed}"
        );
        wait_for_throttles(cluster, &[&foreign]);
    });
}
