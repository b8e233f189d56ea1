//! A log whose upkeep the test runs, on a host that it controls.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use highwater_host::fs::{self, Space};
use highwater_host::{Entered, Host};
use parking_lot::Mutex;

use super::*;
use crate::upkeep::{RESPONSIVE_WITHIN, UpkeepQueue, UpkeepSettings};

pub(super) const SETTINGS: UpkeepSettings = UpkeepSettings {
    reserve_ahead_bytes: 256 << 10,
    writeback_bytes: 64 << 10,
    recovery_mark_bytes: 16 << 10,
};

/// Behaves alike on all file systems.
#[derive(Default)]
pub(super) struct Machine {
    pub(super) boots: AtomicU64,
    pub(super) is_nearly_full: AtomicBool,
    pub(super) is_disk_busy: AtomicBool,
    pub(super) cannot_reserve: AtomicBool,
    pub(super) reservations: AtomicU64,
    pub(super) written_back: Mutex<Vec<Range<u64>>>,
}

impl Machine {
    pub(super) fn enter() -> (Arc<Self>, Entered) {
        let machine = Arc::new(Self::default());
        (Arc::clone(&machine), highwater_host::enter(machine))
    }
}

impl Host for Machine {
    fn cache_id(&self, file: &File) -> Option<String> {
        Some(format!("{:?} {}", self.boots, file.metadata().ok()?.ino()))
    }

    fn space(&self, _: &Path) -> io::Result<Space> {
        let usable_bytes = if self.is_nearly_full.load(Relaxed) {
            1 << 20
        } else {
            1 << 30
        };
        Ok(Space {
            total_bytes: 1 << 31,
            usable_bytes,
        })
    }

    fn reserve_ahead(&self, file: &File, range: Range<u64>) -> io::Result<()> {
        self.reservations.fetch_add(1, Relaxed);
        if self.cannot_reserve.load(Relaxed) {
            Err(io::ErrorKind::Unsupported.into())
        } else {
            fs::reserve(file, range.end)
        }
    }

    fn finish_writeback(&self, _: &File) -> io::Result<()> {
        if self.is_disk_busy.load(Relaxed) {
            std::thread::sleep(RESPONSIVE_WITHIN);
        }
        Ok(())
    }

    fn start_writeback(&self, _: &File, range: Range<u64>) -> io::Result<()> {
        self.written_back.lock().push(range);
        Ok(())
    }
}

pub(super) struct Node {
    pub(super) log: Arc<Log>,
    pub(super) logs: LogManager,
    pub(super) queues: Vec<Arc<UpkeepQueue>>,
    pub(super) root: tempfile::TempDir,
}

impl Node {
    /// Its log is in the directory `a`; `b` is empty.
    pub(super) fn start(settings: UpkeepSettings) -> Self {
        Self::start_in(tempfile::tempdir().expect("a directory"), settings)
    }

    fn start_in(root: tempfile::TempDir, settings: UpkeepSettings) -> Self {
        let logs = LogManager::open(LogManagerSettings {
            log_dirs: ["a", "b"].map(|dir| root.path().join(dir)).into(),
            ..LogManagerSettings::default()
        })
        .expect("opened");
        let log = logs.get_or_create(
            &TopicPartition::new("t", 0),
            None,
            LogConfig::default(),
            NOW_MS,
        );
        logs.write_checkpoints().expect("written");
        Self {
            log: log.expect("online"),
            queues: logs.start_upkeep(settings),
            logs,
            root,
        }
    }

    /// `meanwhile` gets the file of the first segment.
    pub(super) fn kill_and_start(self, meanwhile: impl FnOnce(&Path)) -> Self {
        let segment = files(&self.log.dir(), ".log").remove(0);
        drop((self.log, self.logs));
        meanwhile(&segment);
        Self::start_in(self.root, SETTINGS)
    }

    pub(super) fn run_upkeep(&self) {
        self.queues
            .iter()
            .for_each(|queue| self.logs.run_upkeep(queue));
    }

    pub(super) fn produce(&self, batches: usize) {
        for _ in 0..batches {
            append(&self.log, &sequenced(self.log.log_end_offset())).expect("appended");
            self.run_upkeep();
        }
    }

    pub(super) fn roll(&self) {
        let rolled = self
            .log
            .roll(&mut self.log.writer.lock(), &self.log.config(), NOW_MS);
        rolled.expect("rolled");
    }
}

/// One record of 4 KiB from an idempotent producer.
pub(super) fn sequenced(sequence: i64) -> Bytes {
    let mut builder = RecordBatchBuilder::new().producer(1, 0, sequence as i32);
    builder.append(NOW_MS + sequence, Some(b"k"), Some(&[b'v'; 4096]));
    builder.build().expect("a batch")
}

#[test]
fn each_finished_piece_is_written_back_once() {
    let (machine, _entered) = Machine::enter();
    Node::start(SETTINGS).produce(40);
    assert_eq!(
        *machine.written_back.lock(),
        [0..64 << 10, 64 << 10..128 << 10]
    );
}

#[test]
fn writeback_and_marks_follow_when_a_burst_is_over() {
    let (machine, _entered) = Machine::enter();
    let node = Node::start(SETTINGS);
    let bursts = &node.log.location().log_dir.upkeep.bursts;
    bursts.on_appended(1 << 50);
    assert!(bursts.pauses_writeback());
    node.produce(20);
    assert!(!bursts.pauses_writeback());
    assert_eq!(machine.written_back.lock().pop(), Some(0..64 << 10));
    assert!(node.log.dir().join("recovery-mark").exists());
}

#[test]
fn a_burst_puts_off_the_flush_of_a_busy_log_by_one_sweep_at_most() {
    let (_machine, _entered) = Machine::enter();
    let node = Node::start(SETTINGS);
    node.produce(300);
    let recovery_points = [(); 2].map(|()| {
        node.log
            .location()
            .log_dir
            .upkeep
            .bursts
            .on_appended(1 << 50);
        node.log.sweep(NOW_MS).expect("swept");
        node.log.recovery_point()
    });
    assert_eq!(recovery_points, [0, 300]);
}

#[test]
fn all_of_it_can_be_turned_off() {
    let (machine, _entered) = Machine::enter();
    let node = Node::start(UpkeepSettings {
        reserve_ahead_bytes: 0,
        writeback_bytes: 0,
        recovery_mark_bytes: 0,
    });
    node.produce(300);
    node.logs.run_flush(0, NOW_MS);
    assert!(machine.written_back.lock().is_empty() && files(&node.log.dir(), "-mark").is_empty());
    assert_eq!(
        (
            machine.reservations.load(Relaxed),
            node.log.recovery_point()
        ),
        (0, 0)
    );
}

#[test]
fn a_queue_wakes_its_worker_once_until_it_is_run() {
    let (node, wakes) = (Node::start(SETTINGS), Arc::new(AtomicU64::new(0)));
    let counter = Arc::clone(&wakes);
    node.queues[0].watch(Box::new(move || {
        counter.fetch_add(1, Relaxed);
    }));
    for round in 1..3 {
        for _ in 0..20 {
            append(&node.log, &sequenced(node.log.log_end_offset())).expect("appended");
        }
        assert_eq!(wakes.load(Relaxed), round);
        node.run_upkeep();
    }
}
