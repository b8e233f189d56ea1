//! The floor of free space, on a disk whose figures and errors the test decides.

use std::fs::File;
use std::io;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};

use highwater_host::fs::Space;
use highwater_host::{Entered, Host};

use super::*;
use crate::types::{CLUSTER_METADATA_TOPIC, TopicId};

const MIB: u64 = 1 << 20;

#[derive(Default)]
struct Disk {
    free_bytes: AtomicU64,
    measurements: AtomicU64,
    /// Writes fail with EDQUOT, whatever is free.
    is_over_quota: AtomicBool,
    has_no_inodes: AtomicBool,
    opened: AtomicU64,
}

impl Disk {
    fn check_quota(&self) -> io::Result<()> {
        if self.is_over_quota.load(Relaxed) {
            return Err(io::ErrorKind::QuotaExceeded.into());
        }
        Ok(())
    }
}

impl Host for Disk {
    fn space(&self, _: &Path) -> io::Result<Space> {
        self.measurements.fetch_add(1, Relaxed);
        Ok(Space {
            total_bytes: 1 << 40,
            usable_bytes: self.free_bytes.load(Relaxed),
        })
    }

    fn open(&self, path: &Path, options: &std::fs::OpenOptions) -> io::Result<File> {
        if self.has_no_inodes.load(Relaxed) && !path.exists() {
            return Err(io::ErrorKind::StorageFull.into());
        }
        self.opened.fetch_add(1, Relaxed);
        options.open(path)
    }

    fn write_all(&self, mut file: &File, bytes: &[u8]) -> io::Result<()> {
        self.check_quota()?;
        io::Write::write_all(&mut file, bytes)
    }

    fn write_vectored_at(
        &self,
        file: &File,
        parts: &[io::IoSlice<'_>],
        position: u64,
    ) -> io::Result<usize> {
        self.check_quota()?;
        Ok(rustix::io::pwritev(file, parts, position)?)
    }
}

struct Broker {
    disk: Arc<Disk>,
    logs: LogManager,
    _entered: Entered,
    root: tempfile::TempDir,
}

impl Broker {
    fn new() -> Self {
        let (disk, root) = (
            Arc::new(Disk::default()),
            tempfile::tempdir().expect("a directory"),
        );
        let settings = LogManagerSettings {
            log_dirs: vec![root.path().to_owned()],
            recovery_threads_per_dir: 1,
            min_free_bytes: -1,
            ..LogManagerSettings::default()
        };
        let broker = Self {
            _entered: highwater_host::enter(Arc::<Disk>::clone(&disk)),
            disk,
            logs: LogManager::open(settings).expect("opened"),
            root,
        };
        broker.set_free(300 * MIB);
        broker
    }

    fn set_free(&self, bytes: u64) {
        self.disk.free_bytes.store(bytes, Relaxed);
        self.logs.look_at_space();
    }

    fn log(&self, topic: &str, config: LogConfig) -> Arc<Log> {
        let name = TopicPartition::new(topic, 0);
        let log = self
            .logs
            .get_or_create(&name, Some(TopicId::random()), config, NOW_MS);
        log.expect("created")
    }
}

fn takes(log: &Log, origin: AppendOrigin) -> bool {
    let appended = if origin == AppendOrigin::Replication {
        let records = placed(&batch(0, 1), log.log_end_offset(), 0).into();
        log.append_as_follower(&records, &[], LeaderEpoch(0), NOW_MS)
    } else {
        log.append_as_leader(&batch(0, 1), LeaderEpoch(0), origin, NOW_MS)
    };
    match appended {
        Ok(_) => true,
        Err(AppendError::Storage(error)) if error.is_storage_full() => false,
        Err(error) => panic!("{error}"),
    }
}

#[test]
fn producers_stop_first_and_the_metadata_log_never() {
    use AppendOrigin::{Client, Controller, Coordinator, Replication};
    let broker = Broker::new();
    let [orders, offsets, metadata] = ["orders", "__consumer_offsets", CLUSTER_METADATA_TOPIC]
        .map(|topic| broker.log(topic, LogConfig::default()));
    let appenders = [
        (&orders, Client),
        (&orders, Replication),
        (&offsets, Coordinator),
        (&offsets, Replication),
        (&metadata, Controller),
    ];
    for (free_mib, stopped) in [(300, 0), (60, 1), (30, 2), (15, 3), (0, 4), (300, 0)] {
        broker.set_free(free_mib * MIB);
        for (index, (log, origin)) in appenders.iter().enumerate() {
            assert_eq!(
                takes(log, *origin),
                index >= stopped,
                "{free_mib} MiB, {origin:?}"
            );
        }
    }
}

#[test]
fn appends_and_refusals_do_not_ask_the_file_system() {
    let broker = Broker::new();
    let log = broker.log("orders", LogConfig::default());
    for (free_mib, is_taken) in [(300, true), (60, false)] {
        broker.set_free(free_mib * MIB);
        let before = broker.disk.measurements.load(Relaxed);
        assert!((0..1000).all(|_| takes(&log, AppendOrigin::Client) == is_taken));
        assert_eq!(broker.disk.measurements.load(Relaxed), before);
    }
}

#[test]
fn a_quota_that_the_figures_do_not_show_stops_producers_until_a_trial_write_succeeds() {
    let broker = Broker::new();
    let log = broker.log("orders", LogConfig::default());
    assert!(takes(&log, AppendOrigin::Client));
    broker.disk.is_over_quota.store(true, Relaxed);
    assert!(!takes(&log, AppendOrigin::Client));
    broker.logs.look_at_space();
    broker.disk.is_over_quota.store(false, Relaxed);
    assert!(!takes(&log, AppendOrigin::Client), "the trial has failed");
    assert!(takes(&log, AppendOrigin::Coordinator));
    (0..5).for_each(|_| broker.logs.look_at_space());
    assert!(takes(&log, AppendOrigin::Client));
    assert!(!broker.root.path().join(".trial").exists());
}

#[test]
fn deletions_are_prompt_for_as_long_as_the_floor_is_reached() {
    let broker = Broker::new();
    let log = broker.log("orders", LogConfig::default());
    broker.set_free(60 * MIB);
    (0..3).for_each(|_| broker.logs.delete_renamed(NOW_MS));
    broker
        .logs
        .delete(log.topic_partition(), NOW_MS)
        .expect("deleted");
    assert_eq!(files(broker.root.path(), "-delete"), Vec::<PathBuf>::new());
}

#[test]
fn preallocation_leaves_the_floor_alone() {
    let broker = Broker::new();
    let config = LogConfig {
        preallocate: true,
        segment_bytes: 250 << 20,
        ..LogConfig::default()
    };
    let log = broker.log("orders", config);
    assert_eq!(log.active_segment().expect("open").reserved_bytes(), 0);
    assert!(takes(&log, AppendOrigin::Client));
}

#[test]
fn a_lack_of_inodes_stops_no_producer() {
    let broker = Broker::new();
    let log = broker.log("orders", LogConfig::default());
    assert!(takes(&log, AppendOrigin::Client));
    broker.disk.has_no_inodes.store(true, Relaxed);
    broker.logs.write_checkpoints().expect_err("no new file");
    assert!(takes(&log, AppendOrigin::Client));
}

#[test]
fn compaction_that_does_not_fit_waits_for_more_space() {
    let broker = Broker::new();
    let mut config = LogConfig::default();
    config.cleanup_policy.compact = true;
    let log = broker.log("table", config);
    for _ in 0..2 {
        let mut batch = RecordBatchBuilder::new();
        batch.append(NOW_MS, Some(b"key"), Some(b"value"));
        let batch = batch.build().expect("small");
        (log.append_as_leader(&batch, LeaderEpoch(0), AppendOrigin::Client, NOW_MS))
            .expect("appended");
    }
    log.set_high_watermark(2);
    log.roll_now(NOW_MS).expect("rolled");
    broker.set_free(20 * MIB);
    assert!(!broker.logs.run_cleaner(NOW_MS), "it does not fit");
    broker.disk.opened.store(0, Relaxed);
    assert!(!broker.logs.run_cleaner(NOW_MS));
    assert_eq!(broker.disk.opened.load(Relaxed), 0, "it is not tried");
    broker.set_free(30 * MIB);
    assert!(broker.logs.run_cleaner(NOW_MS));
}

#[test]
fn a_replica_is_not_moved_below_the_floor() {
    let broker = Broker::new();
    let [from, to] = ["a", "b"].map(|name| broker.root.path().join(name));
    let settings = LogManagerSettings {
        log_dirs: vec![from.clone(), to.clone()],
        min_free_bytes: -1,
        ..LogManagerSettings::default()
    };
    let logs = LogManager::open(settings).expect("opened");
    let name = TopicPartition::new("orders", 0);
    let log = logs.get_or_create(&name, Some(TopicId::random()), LogConfig::default(), NOW_MS);
    let log = log.expect("created");
    assert!(takes(&log, AppendOrigin::Client));
    broker.disk.free_bytes.store(60 * MIB, Relaxed);
    logs.move_log(&name, &to).expect("begun");
    while logs.run_move() != crate::log_manager::MoveStep::Idle {}
    assert_eq!(log.log_dir(), from);
}
