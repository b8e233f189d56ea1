//! Moves between log directories. Crashes at each step are in the simulation's `log_steps.rs`.

use std::path::PathBuf;
use std::sync::atomic::AtomicBool;

use proptest::prelude::*;

use super::*;

/// Two log directories, on two file systems where the machine has them.
struct Disks([tempfile::TempDir; 2]);

impl Disks {
    fn new() -> Self {
        let other = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir());
        Self([other, tempfile::tempdir()].map(|dir| dir.expect("a directory")))
    }

    fn path(&self, index: usize) -> &Path {
        self.0[index].path()
    }

    fn start(&self) -> (LogManager, Arc<Log>) {
        let mut config = LogConfig {
            segment_bytes: 300,
            index_interval_bytes: 100,
            ..LogConfig::default()
        };
        config.cleanup_policy.compact = true;
        config.min_cleanable_dirty_ratio = 0.0;
        let logs = open(&[self.path(0), self.path(1)]);
        assert_eq!(logs.missing_logs(), []);
        logs.verify_clean_shutdown();
        assert!(logs.load_logs(&|_| config.clone(), NOW_MS).is_empty());
        logs.resume_moves();
        let log = logs.get_or_create(&tp("t", 0), None, config, NOW_MS);
        (logs, log.expect("opened"))
    }

    fn folders(&self, logs: &LogManager) -> Vec<PathBuf> {
        logs.delete_renamed(i64::MAX);
        self.0
            .iter()
            .flat_map(|dir| entries(dir.path()))
            .filter(|path| path.is_dir())
            .collect()
    }
}

fn entries(dir: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(dir)
        .expect("listed")
        .map(|entry| entry.expect("listed").path())
}

/// Names and contents of the files that make up the log in `dir`.
fn files(dir: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let read = |path: PathBuf| {
        (
            path.strip_prefix(dir).expect("in it").to_owned(),
            fs::read(&path).expect("read"),
        )
    };
    entries(dir)
        .filter(|path| path.extension().is_some_and(|kind| kind != "deleted"))
        .map(read)
        .collect()
}

/// Takes a step of about `bytes`, without the throttle's wait.
fn step(logs: &LogManager, bytes: i64) -> MoveStep {
    logs.stop_moves();
    logs.moves.throttle.set_rate(bytes as f64 * 10.0);
    logs.run_move()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn the_copy_equals_the_log_whatever_happens_meanwhile(changes in prop::collection::vec((0..12, 0..6i64), 10..50)) {
        let disks = Disks::new();
        let (logs, log) = disks.start();
        (0..20).for_each(|_| append(&log));
        let target = &logs.dirs[1];
        let (copy, moved) = (target.path().join("copy"), disks.path(0).join("old"));
        fs::create_dir(&copy).expect("created");
        let mut future = crate::log::FutureLog::new(copy, true);
        for (change, amount) in changes {
            let (start, end) = (log.log_start_offset(), log.log_end_offset());
            match change {
                0 => log.truncate_to((end - amount).max(0)).expect("truncated"),
                1 if amount == 0 => log.truncate_fully_and_start_at(start).expect("truncated"),
                1 => {
                    log.follow_log_start_offset((start + amount).min(log.high_watermark())).expect("deleted");
                    logs.run_retention(NOW_MS);
                }
                2 => {
                    if let Some(dirty) = log.dirty_range(NOW_MS).expect("read") {
                        log.compact(&dirty, 1 << 12, &logs.cleaner_throttle, NOW_MS).expect("compacted");
                    }
                }
                3..=6 => (0..amount).for_each(|_| append(&log)),
                _ => prop_assert!(log.copy_to(&mut future, 25 << amount).expect("copied") <= 25 << amount),
            }
        }
        let cleaner_offset = logs.dirs[0].cleaner_offsets.get(&tp("t", 0));
        while !log.relocate(&mut future, target, &moved, 1000).expect("relocated") {
            log.copy_to(&mut future, u64::MAX).expect("copied");
        }
        prop_assert_eq!(files(&log.dir()), files(&moved));
        prop_assert_eq!(target.cleaner_offsets.get(&tp("t", 0)), cleaner_offset);
        append(&log);
        let before = log.try_status().expect("idle");
        drop((log, logs));
        let after = disks.start().1.try_status().expect("idle");
        prop_assert_eq!((after.log_start_offset, after.segments), (before.log_start_offset, before.segments));
    }
}

#[test]
fn a_move_copies_blocks_that_cannot_be_read_as_damage() {
    let bad_blocks = highwater_host::testing::BadBlocks::new();
    let _entered = highwater_host::enter(bad_blocks.clone());
    let disks = Disks::new();
    let (logs, log) = disks.start();
    (0..20).for_each(|_| append(&log));
    log.flush().expect("flushed");
    for name in ["00000000000000000000.log", "00000000000000000000.index"] {
        bad_blocks.add(&log.dir().join(name), 0).expect("there");
    }
    let target = &logs.dirs[1];
    let (copy, moved) = (target.path().join("copy"), disks.path(0).join("old"));
    fs::create_dir(&copy).expect("created");
    let mut future = crate::log::FutureLog::new(copy, true);
    while !(log.relocate(&mut future, target, &moved, 1000)).expect("relocated") {
        log.copy_to(&mut future, u64::MAX).expect("copied");
    }
    let first = log.read_if_resident(0, 1, 20, true);
    assert!(!matches!(first, Ok(Some(_))), "{first:?}");
    let hidden = log.damage_at(0).expect("read").expect("damaged").offsets;
    log.read(hidden.end, 1, 20, true).expect("read");
}

#[test]
fn appends_and_reads_never_fail_while_a_log_moves_back_and_forth() {
    let disks = Disks::new();
    let (logs, log) = disks.start();
    log.set_config(LogConfig {
        segment_bytes: 100_000,
        ..LogConfig::default()
    });
    append(&log);
    let is_done = AtomicBool::new(false);
    let read = |offset: i64| {
        let read = log.read(offset, 1, i64::MAX, true).expect("read");
        assert_eq!(read.records[..8], offset.to_be_bytes());
    };
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| (1..5000).for_each(|_| append(&log)));
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                read(log.high_watermark() / 2);
                assert!(
                    log.offset_for_timestamp(0, i64::MAX)
                        .expect("looked up")
                        .is_some()
                );
            }
        });
        let mover = scope.spawn(|| {
            for index in [1, 0, 1, 0, 1] {
                logs.move_log(&tp("t", 0), disks.path(index))
                    .expect("started");
                while logs.run_move() != MoveStep::Idle {}
                assert_eq!(log.log_dir(), disks.path(index));
            }
        });
        let ended = mover.join().and(writer.join());
        is_done.store(true, Ordering::Relaxed);
        ended.expect("no panic");
    });
    (0..5000).step_by(7).for_each(read);
    logs.clean_up_moves(&|_| true);
    assert_eq!(disks.folders(&logs), [disks.path(1).join("t-0")]);
}

#[test]
fn a_move_shows_its_lag_goes_on_after_a_restart_and_keeps_the_age_of_segments() {
    let disks = Disks::new();
    let (logs, log) = disks.start();
    (0..10).for_each(|_| append(&log));
    let age = |log: &Log| fs::modified(log.dir().join(format!("{:020}.log", 0))).expect("there");
    let (modified, half) = (age(&log), log.size_in_bytes() / 2);
    logs.move_log(&tp("t", 0), disks.path(1)).expect("started");
    step(&logs, half as i64 + 1);
    logs.move_log(&tp("t", 0), disks.path(1)).expect("running");
    let future = &logs.future_replicas()[0];
    assert_eq!((future.size_bytes, future.offset_lag), (half + 1, 5));
    assert!(!logs.run_cleaner(NOW_MS));
    logs.close(1).expect("closed");
    drop((log, logs));
    let (logs, log) = disks.start();
    assert!(logs.log_dirs().iter().all(|dir| dir.was_clean));
    assert_eq!(logs.run_move(), MoveStep::Moved);
    assert_eq!((&*log.log_dir(), age(&log)), (disks.path(1), modified));
    assert_eq!(logs.future_replicas(), []);
}

#[test]
fn cancellation_and_deletion_leave_no_copy() {
    let disks = Disks::new();
    let (logs, log) = disks.start();
    append(&log);
    for is_deleted in [false, true] {
        logs.move_log(&tp("t", 0), disks.path(1)).expect("started");
        step(&logs, 10);
        assert!(
            disks.folders(&logs)[1]
                .to_string_lossy()
                .ends_with("-future")
        );
        if is_deleted {
            logs.delete(&tp("t", 0), NOW_MS).expect("deleted")
        } else {
            logs.move_log(&tp("t", 0), disks.path(0))
                .expect("cancelled")
        }
        assert_eq!(logs.future_replicas(), []);
        assert_eq!(
            disks.folders(&logs),
            Vec::from_iter((!is_deleted).then(|| log.dir()))
        );
    }
}

#[test]
fn a_log_that_is_not_there_yet_is_created_where_it_was_asked_for() {
    let disks = Disks::new();
    let (logs, _) = disks.start();
    for name in [tp("u", 0), tp("u", 1)] {
        assert!(matches!(
            logs.move_log(&name, disks.path(1)),
            Err(MoveError::NoLog)
        ));
        assert_eq!(create(&logs, &name).log_dir(), disks.path(1));
    }
    let path = disks.path(0).join("gone");
    assert!(matches!(
        logs.move_log(&tp("t", 0), &path),
        Err(MoveError::UnknownLogDir)
    ));
    let logs = logs.without(vec![UnusableLogDir {
        path: path.clone(),
        reason: String::new(),
    }]);
    for target in [&path, disks.path(1)] {
        assert!(matches!(
            logs.move_log(&tp("t", 0), target),
            Err(MoveError::UnusableLogDir(_))
        ));
    }
}

#[test]
fn a_log_that_outruns_its_copy_lets_the_next_one_move_and_a_slower_one_keeps_its_turn() {
    for (appends_per_step, first_moved) in [(3, 1), (1, 0)] {
        let disks = Disks::new();
        let (logs, busy) = disks.start();
        let both = [Arc::clone(&busy), create(&logs, &tp("t", 1))];
        let targets = both.each_ref().map(|log| {
            (0..10).for_each(|_| append(log));
            let target = disks.path(usize::from(log.log_dir() == disks.path(0)));
            logs.move_log(log.topic_partition(), target)
                .expect("started");
            target
        });
        // A step copies two batches.
        let step_bytes = busy.size_in_bytes() as i64 / 5;
        let has_moved = (0..40).any(|_| {
            (0..appends_per_step).for_each(|_| append(&busy));
            step(&logs, step_bytes) == MoveStep::Moved
        });
        assert!(has_moved);
        assert_eq!(both[first_moved].log_dir(), targets[first_moved]);
    }
}
