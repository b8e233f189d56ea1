//! Logs that fail: another replica takes over.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use test_kit::wait;

use super::*;
use crate::cluster::assign_dirs::assign_replicas_to_dirs;
use crate::cluster::directories::LOST_DIRECTORY;

impl Cluster {
    /// Gives each broker the id of its only log directory.
    fn name_directories(&self) {
        for (broker, node) in &self.0.nodes {
            let ids = [(node._dir.path().to_owned(), directory(*broker))];
            node.replicas.set_directory_ids(ids.into());
        }
    }

    /// Tells the controller what a broker has to tell, as its server does.
    fn tell_directories(&self, broker: BrokerId) -> usize {
        let wanted = self.replicas(broker).wanted_assignments();
        let image = Arc::clone(&self.0.image.lock());
        let epoch = image.broker(broker).expect("registered").epoch;
        let judged = assign_replicas_to_dirs(
            ElectionContext::without_reports(&image, &DEFAULTS),
            broker,
            epoch,
            &wanted,
        );
        let (records, results) = judged.expect("of this run");
        assert!(results.iter().all(Result::is_ok), "{results:?}");
        self.0.commit(&records);
        wanted.len()
    }

    fn directory_of(&self, broker: BrokerId) -> Uuid {
        let image = Arc::clone(&self.0.image.lock());
        let partition = image.partition(TOPIC, 0).expect("there");
        partition.directory_of(broker)
    }
}

fn directory(broker: BrokerId) -> Uuid {
    Uuid::from_u128(100 + u128::from(broker.0.unsigned_abs()))
}

fn failure() -> highwater_storage::StorageError {
    highwater_storage::StorageError::io("write", "x", std::io::Error::other("EIO"))
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_log_fails_hands_over_and_nothing_committed_is_lost() {
    let cluster = Cluster::start();
    cluster.name_directories();
    cluster.create_topic(&ALL);
    cluster.produce_all(B1).await;
    assert_eq!(
        cluster.tell_directories(B1),
        0,
        "one directory need not be told"
    );
    let committed = cluster.log(B2);

    let partition = cluster.partition(B1);
    let changed = cluster.replicas(B1).context().places_changed();
    partition.log().set_failed(failure());
    tokio::time::timeout(Duration::from_secs(1), changed)
        .await
        .expect("noticed without a request");
    assert!(!partition.view().is_leader());
    assert_eq!(cluster.tell_directories(B1), 1);
    assert_eq!(cluster.directory_of(B1), LOST_DIRECTORY);
    assert_eq!(cluster.isr(), [B2, B3]);
    assert_eq!(cluster.partition(B2).view().leader, Some(B2));
    assert_eq!(cluster.tell_directories(B1), 0, "told once");
    cluster.produce_all(B2).await;
    assert!(cluster.log(B2).2.starts_with(&committed.2));
    assert!(matches!(
        cluster.replicas(B1).partition(TOPIC, 0),
        Err(PartitionError::Offline(_))
    ));
}

#[tokio::test(start_paused = true)]
async fn no_write_waits_for_a_follower_whose_log_has_failed() {
    let cluster = Cluster::start();
    cluster.name_directories();
    cluster.create_topic(&ALL);
    cluster.produce_all(B1).await;
    cluster.until_same_logs(&ALL).await;
    let changed = cluster.replicas(B3).context().places_changed();
    cluster.partition(B3).log().set_failed(failure());
    changed.await;
    assert_eq!(cluster.tell_directories(B3), 1);
    assert_eq!(cluster.isr(), [B1, B2]);
    // The clock is the runtime's, which moves only while all tasks wait.
    let lag_ms = cluster
        .replicas(B1)
        .context()
        .settings()
        .replica_lag_time_max_ms;
    let written = cluster.produce_all(B1);
    tokio::time::timeout(Duration::from_millis(lag_ms.unsigned_abs() / 2), written)
        .await
        .expect("committed before the follower counts as lagging");
}

/// Raises its flag at each write, and stops the write until the test has lowered it.
struct HangingWrite(AtomicBool);

impl highwater_host::Host for HangingWrite {
    fn write_vectored_at(
        &self,
        file: &std::fs::File,
        parts: &[std::io::IoSlice<'_>],
        position: u64,
    ) -> std::io::Result<usize> {
        self.0.store(true, SeqCst);
        wait::until("the write may go on", || !self.0.load(SeqCst));
        let bytes = Vec::from_iter(parts.iter().flat_map(|part| part.iter().copied()));
        std::os::unix::fs::FileExt::write_at(file, &bytes, position)
    }
}

/// So many looks of the watchdog that it finds a call which is under way.
fn watch(replicas: &ReplicaManager) {
    replicas.look_at_disks(1);
    replicas.look_at_disks(1);
}

#[tokio::test(start_paused = true)]
async fn a_broker_asks_to_be_fenced_for_as_long_as_an_append_hangs() {
    let cluster = Cluster::start();
    cluster.create_topic(&ALL);
    cluster.produce_all(B1).await;
    let replicas = cluster.replicas(B1);
    watch(replicas);
    assert!(!replicas.wants_fence());

    let disk = Arc::new(HangingWrite(AtomicBool::new(false)));
    let (host, partition) = (Arc::clone(&disk), cluster.partition(B1));
    let append = std::thread::spawn(move || {
        let _entered = highwater_host::enter(host);
        let records = batch(0, -1, 1);
        drop(partition.append_as_leader(&records, AppendOptions::new(Acks::All), clock::now_ms()));
    });
    wait::until("the write begins", || disk.0.load(SeqCst));
    // Neither may wait for the partition's lock.
    watch(replicas);
    assert!(replicas.wants_fence());

    disk.0.store(false, SeqCst);
    append.join().unwrap();
    watch(replicas);
    assert!(!replicas.wants_fence());
}

#[tokio::test(start_paused = true)]
async fn a_broker_whose_disk_hangs_stays_unless_another_can_take_over() {
    for (replicas, gives_way) in [(&[B1][..], false), (&[B1, B2], false), (&[B3, B1], true)] {
        let cluster = Cluster::start();
        cluster.create_topic(replicas);
        cluster.fence(B2);
        let _call = cluster.partition(B1).log().begin_call();
        watch(cluster.replicas(B1));
        assert_eq!(cluster.replicas(B1).wants_fence(), gives_way);
    }
}

#[tokio::test(start_paused = true)]
async fn sending_a_large_answer_is_a_call_in_the_directory_of_its_log() {
    let cluster = Cluster::start();
    cluster.create_topic(&[B1]);
    let partition = cluster.partition(B1);
    let records = batch(0, -1, 10_000);
    let appended =
        partition.append_as_leader(&records, AppendOptions::new(Acks::Leader), clock::now_ms());
    appended.unwrap();
    let records = cluster.log(B1).2;
    let slices = [b"header".as_slice(), &records].map(std::io::IoSlice::new);
    let _ = highwater_host::read_errors::write_intact(&slices, || {
        watch(cluster.replicas(B1));
        std::task::Poll::Pending
    });
    assert!(cluster.replicas(B1).logs().hangs());
    watch(cluster.replicas(B1));
    assert!(!cluster.replicas(B1).logs().hangs());
}

#[tokio::test(start_paused = true)]
async fn the_only_replica_leads_on_although_its_log_has_failed() {
    let cluster = Cluster::start();
    cluster.name_directories();
    cluster.create_topic(&[B1]);
    cluster.partition(B1).log().set_failed(failure());
    assert_eq!(cluster.tell_directories(B1), 0);
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_was_lost_is_told_to_be_back() {
    let cluster = Cluster::start();
    cluster.name_directories();
    cluster.create_topic(&ALL);
    let image = Arc::clone(&cluster.0.image.lock());
    let lost = crate::cluster::assign_dirs::DirectoryAssignment {
        directory: LOST_DIRECTORY,
        topic_id: image.topic(TOPIC).expect("there").id,
        partition: 0,
    };
    for broker in ALL {
        // One after the other, as each is judged on what the one before made.
        let image = Arc::clone(&cluster.0.image.lock());
        let epoch = image.broker(broker).expect("registered").epoch;
        let judged = assign_replicas_to_dirs(
            ElectionContext::without_reports(&image, &DEFAULTS),
            broker,
            epoch,
            &[lost],
        );
        cluster.0.commit(&judged.expect("judged").0);
    }
    let leader = |broker| cluster.partition(broker).view().leader;
    assert_eq!(leader(B3), None);
    // The last in-sync replica is back, and leads as it has all that is committed.
    assert_eq!(cluster.tell_directories(B1), 1);
    assert_eq!((leader(B1), cluster.isr()), (None, vec![B3]));
    assert_eq!(cluster.tell_directories(B3), 1);
    assert_eq!(cluster.directory_of(B3), directory(B3));
    assert_eq!(leader(B1), Some(B3));
    cluster
        .until("B1 is in sync", || {
            cluster.isr() == [B1, B3] || cluster.isr() == ALL
        })
        .await;
    cluster.produce_all(B3).await;
}

/// A broker over some of the directories `a`, `b` and `c`, whose ids are 101, 102 and 103.
struct Disks(tempfile::TempDir);

impl Disks {
    fn path(&self, name: &str) -> std::path::PathBuf {
        self.0.path().join(name)
    }

    fn open(&self, names: &[&str]) -> LogManager {
        let log_dirs = names.iter().map(|name| self.path(name)).collect();
        let settings = LogManagerSettings {
            log_dirs,
            ..LogManagerSettings::default()
        };
        LogManager::open(settings).expect("opened")
    }

    /// Puts a log of the only partition of a topic with so many records there.
    fn put(&self, name: &str, topic_id: TopicId, records: usize) {
        let logs = self.open(&[name]);
        let partition = TopicPartition::new(TOPIC, 0);
        let log = logs
            .get_or_create(&partition, Some(topic_id), Default::default(), 0)
            .expect("made");
        for _ in 0..records {
            let (epoch, origin) = (LeaderEpoch(0), AppendOrigin::Client);
            log.append_as_leader(&batch(0, -1, 1), epoch, origin, clock::now_ms())
                .expect("appended");
        }
    }

    /// Starts broker 1 with this partition.
    fn start(&self, names: &[&str], partition: PartitionRecord) -> ReplicaManager {
        let topic = TopicRecord {
            name: TOPIC.to_owned(),
            topic_id: partition.topic_id,
        };
        let records = [topic.into(), partition.into()];
        let (image, _) = image(&[]).apply(&records, 4, 1).expect("they fit");
        let replicas = ReplicaManager::new(B1, Arc::new(self.open(names)), LogDefaults::default());
        let ids = [("a", 101), ("b", 102), ("c", 103)].map(|(name, id)| (self.path(name), id));
        let in_use =
            (ids.into_iter()).filter(|(path, _)| names.iter().any(|name| self.path(name) == *path));
        let ids = in_use.map(|(path, id)| (path, Uuid::from_u128(id)));
        replicas.set_directory_ids(ids.collect());
        let image = Arc::new(image);
        replicas.load(&image, &image, clock::now_ms());
        replicas
    }

    fn has(&self, name: &str, file: impl Fn(&str) -> bool) -> bool {
        let entries = std::fs::read_dir(self.path(name)).expect("listed");
        let mut names = entries.map(|entry| entry.expect("listed").file_name());
        names.any(|name| file(&name.to_string_lossy()))
    }
}

fn placed(topic_id: TopicId, directory: Uuid, isr: &[BrokerId]) -> PartitionRecord {
    PartitionRecord {
        partition_id: 0,
        topic_id: topic_id.0,
        replicas: vec![1, 2],
        isr: isr.iter().map(|id| id.0).collect(),
        leader: isr.first().map_or(-1, |id| id.0),
        leader_epoch: 1,
        partition_epoch: 1,
        directories: vec![directory, Uuid::from_u128(200)],
        ..PartitionRecord::default()
    }
}

#[test]
fn of_two_logs_of_a_partition_the_one_that_the_metadata_mean_counts_and_the_other_is_set_aside() {
    let [now, before] = [77, 76].map(|id| TopicId(Uuid::from_u128(id)));
    // Another topic of the name, or the same one: then the place tells.
    for (old, new, of_old) in [
        ("b", "c", before),
        ("c", "b", before),
        ("b", "c", now),
        ("c", "b", now),
    ] {
        let disks = Disks(tempfile::tempdir().expect("a directory"));
        disks.put(old, of_old, 5);
        disks.put(new, now, 3);
        let place = Uuid::from_u128(if new == "b" { 102 } else { 103 });
        let replicas = disks.start(&["a", "b", "c"], placed(now, place, &[B1]));
        let partition = replicas.partition(TOPIC, 0).expect("hosted");
        assert_eq!(partition.log().log_end_offset(), 3, "{old} {new} {of_old}");
        assert_eq!(partition.log().log_dir(), disks.path(new));
        assert!(disks.has(new, |name| name == "t-0"));
        assert!(disks.has(old, |name| name.ends_with("-stray")));
        assert!(!disks.has(old, |name| name == "t-0" || name.ends_with("-delete")));
    }
}

#[test]
fn what_no_other_replica_has_is_not_made_anew_when_its_directory_is_not_there() {
    let id = TopicId(Uuid::from_u128(77));
    let gone = Uuid::from_u128(102);
    let nobody = |last_known: i32| PartitionRecord {
        eligible_leader_replicas: Some(vec![]),
        last_known_elr: Some(vec![last_known]),
        ..placed(id, LOST_DIRECTORY, &[])
    };
    for (record, is_made) in [
        (placed(id, gone, &[B1]), false),
        (nobody(1), false),
        (nobody(2), false),
        (placed(id, gone, &[B2, B1]), true),
        (placed(id, LOST_DIRECTORY, &[B2]), true),
        (placed(id, Uuid::nil(), &[B1]), true),
        (placed(id, Uuid::from_u128(101), &[B1]), true),
    ] {
        let disks = Disks(tempfile::tempdir().expect("a directory"));
        let replicas = disks.start(&["a", "c"], record.clone());
        let hosted = replicas.partition(TOPIC, 0);
        assert_eq!(hosted.is_ok(), is_made, "{record:?}: {hosted:?}");
        assert_eq!(
            ["a", "c"]
                .iter()
                .any(|name| disks.has(name, |name| name == "t-0")),
            is_made
        );
        if let Err(error) = hosted {
            assert!(
                error
                    .to_string()
                    .contains("no other replica has all records"),
                "{error}"
            );
        }
    }
    // A log that is there is taken, wherever it lay.
    let disks = Disks(tempfile::tempdir().expect("a directory"));
    disks.put("c", id, 3);
    let replicas = disks.start(&["a", "c"], placed(id, gone, &[B1]));
    let partition = replicas.partition(TOPIC, 0).expect("hosted");
    assert_eq!(partition.log().log_end_offset(), 3);
}

#[test]
fn the_last_leader_does_not_begin_empty_while_it_can_be_elected() {
    let id = TopicId(Uuid::from_u128(77));
    // Its disk was replaced, or its log was removed from the disk.
    for directory in [102, 101] {
        let disks = Disks(tempfile::tempdir().expect("a directory"));
        let first = disks.start(&["a"], placed(id, Uuid::from_u128(101), &[B1]));
        first.logs().write_checkpoints().expect("written");
        drop(first);
        std::fs::remove_dir_all(disks.path("a").join("t-0")).expect("removed");
        // Broker 2 stops being eligible when it turns out to have crashed too.
        let leaderless = PartitionRecord {
            eligible_leader_replicas: Some(vec![2]),
            last_known_elr: Some(vec![1]),
            ..placed(id, Uuid::from_u128(directory), &[])
        };
        let replicas = disks.start(&["a"], leaderless);
        assert!(!disks.has("a", |name| name == "t-0"));
        assert_eq!(replicas.wanted_assignments()[0].directory, LOST_DIRECTORY);
    }
}

#[test]
fn deleting_a_topic_deletes_a_log_that_could_not_be_opened() {
    let id = TopicId(Uuid::from_u128(77));
    let disks = Disks(tempfile::tempdir().expect("a directory"));
    let unreadable = disks.path("a").join("t-0/00000000000000000000.log");
    std::fs::create_dir_all(unreadable).expect("created");
    let replicas = disks.start(&["a"], placed(id, Uuid::nil(), &[B1]));
    assert_eq!(replicas.offline_count(), 1);
    let removal = RemoveTopicRecord { topic_id: id.0 };
    let applied = replicas.context().image().apply(&[removal.into()], 5, 1);
    let (image, delta) = applied.expect("it fits");
    replicas.apply(&Arc::new(image), &delta, 0, None);
    assert!(!disks.has("a", |name| name == "t-0"));
    assert!(replicas.logs().offline_partitions().is_empty());
}

#[test]
fn a_log_that_met_a_passing_error_at_its_opening_or_creation_is_tried_again() {
    struct Refusing(i32);
    impl highwater_host::Host for Refusing {
        fn open(&self, path: &Path, options: &OpenOptions) -> io::Result<File> {
            if path.parent().is_some_and(|dir| dir.ends_with("t-0")) {
                Err(io::Error::from_raw_os_error(self.0))
            } else {
                options.open(path)
            }
        }
    }
    const EIO: i32 = 5;
    const ENOMEM: i32 = 12;
    const EMFILE: i32 = 24;
    const ENOSPC: i32 = 28;
    let id = TopicId(Uuid::from_u128(77));
    for errno in [EMFILE, ENOMEM, ENOSPC, EIO] {
        for (records, has_id) in [(0, true), (3, true), (3, false)] {
            let disks = Disks(tempfile::tempdir().expect("a directory"));
            if records > 0 {
                disks.put("a", id, records);
            }
            if !has_id {
                std::fs::remove_file(disks.path("a/t-0/partition.metadata")).expect("removed");
            }
            let entered = highwater_host::enter(Arc::new(Refusing(errno)));
            let replicas = disks.start(&["a"], placed(id, Uuid::nil(), &[B1]));
            replicas.reopen_offline(0);
            assert_eq!(replicas.offline_count(), 1);
            drop(entered);
            replicas.reopen_offline(0);
            let partition = replicas.partition(TOPIC, 0).ok();
            assert_eq!(
                partition.map(|partition| partition.log().log_end_offset() as usize),
                (errno != EIO && has_id).then_some(records),
                "{errno}"
            );
        }
    }
}

#[test]
fn records_without_a_topic_id_are_set_aside_if_a_leader_can_be_copied() {
    let id = TopicId(Uuid::from_u128(77));
    for (leader, end_offset) in [(B1, 3), (B2, 0)] {
        let disks = Disks(tempfile::tempdir().expect("a directory"));
        disks.put("a", id, 3);
        std::fs::remove_file(disks.path("a").join("t-0/partition.metadata")).expect("removed");
        let replicas = disks.start(&["a"], placed(id, Uuid::nil(), &[leader]));
        let partition = replicas.partition(TOPIC, 0).expect("hosted");
        assert_eq!(partition.log().log_end_offset(), end_offset);
        assert_eq!(partition.log().topic_id(), Some(id));
        assert_eq!(
            disks.has("a", |name| name.ends_with("-stray")),
            leader == B2
        );
    }
}

#[test]
fn a_log_that_cannot_be_opened_is_not_reported_as_gone() {
    let disks = Disks(tempfile::tempdir().expect("a directory"));
    let leaderless = PartitionRecord {
        last_known_elr: Some(vec![1]),
        ..placed(TopicId(Uuid::from_u128(77)), LOST_DIRECTORY, &[])
    };
    let reports = || {
        disks
            .start(&["a"], leaderless.clone())
            .next_log_end_reports()
    };
    assert!(matches!(reports().as_slice(), [gone] if gone.end.is_none()));
    let unreadable = disks.path("a").join("t-0/00000000000000000000.log");
    std::fs::create_dir_all(unreadable).expect("created");
    assert!(reports().is_empty());
}

#[test]
fn a_moved_log_is_not_made_anew_while_the_metadata_name_its_old_directory() {
    let id = TopicId(Uuid::from_u128(77));
    let [a, b] = [101, 102].map(Uuid::from_u128);
    let disks = Disks(tempfile::tempdir().expect("a directory"));
    disks.put("a", id, 3);
    let replicas = disks.start(&["a", "b"], placed(id, a, &[B1]));
    replicas
        .move_replica(&TopicPartition::new(TOPIC, 0), &disks.path("b"))
        .expect("started");
    replicas.run_moves();
    assert_eq!(replicas.wanted_assignments()[0].directory, b);
    drop(replicas);
    let only_replica = PartitionRecord {
        replicas: vec![1],
        directories: vec![a],
        ..placed(id, a, &[B1])
    };
    let last_eligible = PartitionRecord {
        eligible_leader_replicas: Some(vec![1]),
        ..placed(id, a, &[])
    };
    for record in [only_replica, last_eligible] {
        let replicas = disks.start(&["a"], record);
        assert_eq!(replicas.offline_count(), 1);
        assert_eq!(replicas.wanted_assignments()[0].directory, LOST_DIRECTORY);
    }
    for known in [a, b] {
        let replicas = disks.start(&["a", "b"], placed(id, known, &[B1]));
        let partition = replicas.partition(TOPIC, 0).expect("hosted");
        assert_eq!(partition.log().log_end_offset(), 3);
        assert_eq!(disks.has("a", |name| name.ends_with("-moved")), known == a);
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_log_is_overdue_only_while_the_controller_does_not_know() {
    let cluster = Cluster::start();
    cluster.name_directories();
    cluster.create_topic(&ALL);
    let (replicas, timeout) = (cluster.replicas(B1), std::time::Duration::from_secs(30));
    let is_overdue_within = async |time| {
        let overdue = replicas.until_failure_is_unreported(timeout);
        tokio::time::timeout(time, overdue).await.is_ok()
    };
    let error = highwater_storage::StorageError::corrupt("t-0", "a test");
    cluster.partition(B1).log().set_failed(error);
    assert!(!is_overdue_within(timeout / 2).await);
    assert!(is_overdue_within(timeout).await);
    assert_eq!(cluster.tell_directories(B1), 1);
    assert!(!is_overdue_within(timeout).await);
}

#[test]
fn the_log_of_a_deleted_topic_is_only_set_aside_if_its_topic_id_cannot_be_read() {
    let id = TopicId(Uuid::from_u128(77));
    for (version, suffix) in [(0, "-delete"), (1, "-stray")] {
        let disks = Disks(tempfile::tempdir().expect("a directory"));
        disks.put("a", id, 3);
        let text = format!("version: {version}\ntopic_id: {id}");
        std::fs::write(disks.path("a/t-0/partition.metadata"), text).expect("written");
        let topic = TopicRecord {
            name: TOPIC.to_owned(),
            topic_id: id.0,
        };
        let records = [topic.into(), placed(id, Uuid::nil(), &[B1]).into()];
        let (stored, _) = image(&[]).apply(&records, 4, 1).expect("they fit");
        let logs = Arc::new(disks.open(&["a"]));
        let replicas = ReplicaManager::new(B1, logs, LogDefaults::default());
        replicas.load(&stored, &image(&[]), clock::now_ms());
        assert!(disks.has("a", |name| name.ends_with(suffix)), "{suffix}");
    }
}

#[test]
fn a_log_that_no_image_knows_is_deleted_only_if_its_topic_was() {
    for (deleted, suffix) in [(77, "-delete"), (78, "-stray")] {
        let disks = Disks(tempfile::tempdir().expect("a directory"));
        disks.put("a", TopicId(Uuid::from_u128(77)), 3);
        let logs = Arc::new(disks.open(&["a"]));
        let replicas = ReplicaManager::new(B1, logs, LogDefaults::default());
        let deleted = || [TopicId(Uuid::from_u128(deleted))].into();
        replicas.load_after_crash(&image(&[]), &image(&[]), deleted, clock::now_ms());
        assert!(disks.has("a", |name| name.ends_with(suffix)), "{suffix}");
    }
}
