//! All nodes lose power at once, on real file systems and under the load of `clients/confluent-kafka/power_cuts.py`,
//! which also checks what is left.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io::Write;
use std::process::{Child, Command, Stdio};

use compat_tests::cache::client_sources;
use compat_tests::clients::Client;
use compat_tests::cluster::{
    Cluster, ClusterOptions, FileSystem, Shape, SmallDisk, for_highwater_cluster,
};
use compat_tests::process::{
    POLL_INTERVAL, poll_at_least_every, printed_lines, until, wait_for_exit,
};

/// A journal file then holds 4 MiB. On a smaller disk, ext4 would have blocks of 1 KiB.
const DISK_MIB: u32 = 512;
const PARTITIONS: usize = 24;

/// The clients' program, killed when dropped.
struct Load {
    child: Child,
    lines: Box<dyn Iterator<Item = String>>,
}

impl Load {
    fn start(cluster: &Cluster) -> Self {
        let brokers = cluster.shape().brokers();
        let replicas = Vec::from_iter((0..PARTITIONS).map(|partition| {
            let mut replicas = brokers.clone();
            replicas.rotate_left(partition % brokers.len());
            replicas
        }));
        let replicas = Vec::from_iter(replicas.iter().map(Vec::as_slice));
        // So that segments roll between the cuts.
        cluster.create_topic("records", &replicas, &[("segment.bytes", "1048576")]);
        cluster.create_topic("transactions", &replicas, &[]);

        let mut child = Command::new(Client::ConfluentKafka.command().unwrap().get_program())
            .arg(client_sources("confluent-kafka").join("power_cuts.py"))
            .args([cluster.bootstrap(), PARTITIONS.to_string()])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = Box::new(printed_lines(child.stdout.take().unwrap(), "the load"));
        Self { child, lines }
    }

    /// Waits until each kind of work has succeeded several more times.
    fn wait_for_progress(&mut self) {
        writeln!(self.child.stdin.as_ref().unwrap()).unwrap();
        self.lines.next().expect("the load has ended");
    }

    /// Stops the load, and gives the result of each check.
    fn check(&mut self) -> impl Iterator<Item = String> {
        drop(self.child.stdin.take());
        self.lines.by_ref().inspect(|line| eprintln!("{line}"))
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

#[track_caller]
fn on_disks(options: ClusterOptions, file_system: FileSystem, test: impl Fn(&mut Cluster)) {
    if !SmallDisk::may_be_mounted() && compat_tests::may_skip() {
        return compat_tests::report_skipped("only root may mount a small disk");
    }
    SmallDisk::use_private_mounts().unwrap();
    for_highwater_cluster(&options.with_disks(file_system, DISK_MIB), test);
}

fn nodes(count: i32) -> ClusterOptions {
    ClusterOptions::with_defaults(Shape::Combined(count))
}

fn spawn_all(cluster: &mut Cluster) {
    for id in cluster.shape().nodes() {
        cluster.spawn(id).unwrap();
    }
}

fn start_all(cluster: &mut Cluster) {
    spawn_all(cluster);
    let brokers = cluster.shape().brokers();
    for &id in &brokers {
        cluster.wait_until_ready(id, &brokers).unwrap();
    }
}

/// Starts the nodes, and returns as soon as one has replayed its journal into a first segment. If there is nothing to
/// replay, it returns when one is ready.
fn start_until_a_replay(cluster: &mut Cluster) {
    let count = |cluster: &Cluster| {
        let logs = cluster.ends_of_logs(usize::MAX);
        logs.matches("restored records from the journal").count()
            + logs.matches(" is ready on ").count()
    };
    let before = count(cluster);
    spawn_all(cluster);
    let has_begun = || (count(cluster) > before).then_some(());
    poll_at_least_every(POLL_INTERVAL, Cluster::PATIENCE, has_begun).expect("no node starts");
}

/// The names of the journal files of all nodes. A file gets a new name when it is used again.
fn journal_files(cluster: &Cluster) -> BTreeSet<OsString> {
    let nodes = cluster.shape().nodes().into_iter();
    let entries = nodes.flat_map(|id| cluster.data(id).unwrap().read_dir().unwrap());
    let names = entries.map(|entry| entry.unwrap().file_name());
    names
        .filter(|name| name.to_string_lossy().starts_with("journal-"))
        .collect()
}

fn nothing_is_lost(cluster: &mut Cluster) {
    let mut load = Load::start(cluster);
    load.wait_for_progress();
    let has_journal = !journal_files(cluster).is_empty();
    // After the second turn, new rounds go over old ones.
    for _ in 0..2 {
        let earlier = journal_files(cluster);
        until("the journal files are used again", || {
            journal_files(cluster).is_disjoint(&earlier)
        });
    }
    for cut in 0..4 {
        load.wait_for_progress();
        cluster.cut_power().unwrap();
        if cut == 1 {
            start_until_a_replay(cluster);
            cluster.cut_power().unwrap();
        }
        start_all(cluster);
    }
    load.wait_for_progress();

    let wrong = Vec::from_iter(load.check().filter(|line| !line.starts_with("ok: ")));
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(wait_for_exit(&mut load.child, "the load").success());
    assert!(has_journal, "the load has not used a journal");
}

#[test]
fn one_broker_on_ext4_loses_nothing() {
    on_disks(nodes(1), FileSystem::Ext4, nothing_is_lost);
}

#[test]
fn one_broker_on_xfs_loses_nothing() {
    on_disks(nodes(1), FileSystem::Xfs, nothing_is_lost);
}

#[test]
fn three_brokers_on_ext4_lose_nothing() {
    on_disks(nodes(3), FileSystem::Ext4, nothing_is_lost);
}

#[test]
fn three_brokers_on_xfs_lose_nothing() {
    on_disks(nodes(3), FileSystem::Xfs, nothing_is_lost);
}

#[test]
fn two_of_three_brokers_go_on_without_the_third_and_lose_nothing() {
    let options = ClusterOptions::new().set("unclean.recovery.timeout.ms", 2000);
    on_disks(options, FileSystem::Ext4, |cluster| {
        let mut load = Load::start(cluster);
        load.wait_for_progress();
        cluster.cut_power().unwrap();
        for id in [1, 3] {
            cluster.spawn(id).unwrap();
        }
        load.wait_for_progress();
        let wrong = Vec::from_iter(load.check().filter(|line| !line.starts_with("ok: ")));
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
        assert!(wait_for_exit(&mut load.child, "the load").success());
        assert!(
            !cluster
                .ends_of_logs(usize::MAX)
                .contains("may have lost records")
        );
    });
}

/// Shows that a cut takes what is not synced, and that the checks notice it.
#[test]
fn a_broker_that_does_not_sync_loses_acknowledged_records() {
    for file_system in [FileSystem::Ext4, FileSystem::Xfs] {
        let options = nodes(1).set("log.flush.acks.all", false);
        on_disks(options, file_system, |cluster| {
            let mut load = Load::start(cluster);
            load.wait_for_progress();
            cluster.cut_power().unwrap();
            start_all(cluster);
            let first = load.check().next().unwrap();
            assert!(first.starts_with("wrong: acknowledged records"), "{first}");
        });
    }
}
