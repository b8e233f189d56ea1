//! A crash, a power cut or an error at every disk call of a move between log directories, of a truncation, of a
//! deletion and of the journal; and writeback that fails when nobody looks.

#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]

use std::path::Path;
use std::sync::{Arc, Mutex, mpsc};

use highwater_storage::log::{JournalRelease, flush_owed_together};
use highwater_storage::log_manager::{MoveStep, UpkeepSettings};
use highwater_storage::record_batch::{EndTransactionMarker, RecordBatchBuilder};
use highwater_storage::{
    AppendOrigin, LeaderEpoch, LogConfig, LogManager, LogManagerSettings, TopicId, TopicPartition,
};
use simulation_machine::disk::{Disk, Operation};
use simulation_machine::network::{Interface, Network};
use simulation_machine::{Machine, Process, rng};

const ID: TopicId = TopicId(uuid::Uuid::from_u128(77));
const RECORDS: i64 = 5;

fn name() -> TopicPartition {
    TopicPartition::new("t", 0)
}

fn config() -> LogConfig {
    LogConfig {
        segment_bytes: 250,
        ..LogConfig::default()
    }
}

/// Runs `work` in a process that has loaded the logs and missed none. `None` if the process crashed.
fn with_logs<T: Send + 'static>(
    disk: &Disk,
    work: impl FnOnce(&LogManager, &Disk) -> T + Send + 'static,
) -> Option<T> {
    let network = Interface::new(&Network::start(1), [10, 0, 0, 1].into());
    let (own, (sender, result)) = (disk.clone(), mpsc::channel());
    let main = move || {
        let _entered = highwater_host::enter(Arc::new(Machine {
            disk: own.clone(),
            network,
        }));
        let settings = LogManagerSettings {
            log_dirs: ["a", "b"].map(|dir| own.root().join(dir)).into(),
            ..LogManagerSettings::default()
        };
        let logs = LogManager::open(settings).expect("opened");
        assert_eq!(logs.missing_logs(), []);
        assert!(logs.load_logs(&|_| config(), 0).is_empty(), "two logs");
        sender.send(work(&logs, &own)).expect("sent");
    };
    // A process ends without the destructors of its thread-locals, but a thread runs them. Each that arc-swap is left
    // with makes its later writes slower, and these tests start thousands of processes.
    Process::spawn("node", || {
        std::thread::spawn(main).join().expect("no panic")
    })
    .wait();
    disk.release();
    disk.clear_faults();
    result.try_recv().ok()
}

/// Runs `test` on a disk with a flushed log of two segments in `a`.
fn on_disk(seed: u64, test: impl FnOnce(&Disk) -> bool + 'static) -> bool {
    // Logs share locks of the whole process, and a simulated thread cannot wait for another simulation.
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _turn = ONE_AT_A_TIME.lock();
    let dir = tempfile::tempdir_in("/dev/shm").expect("a directory");
    let root = dir.path().join("disk");
    simulation_machine::run(seed, move || {
        let disk = Disk::new(root, rng());
        let filled = with_logs(&disk, |logs, _| {
            let log = logs
                .get_or_create(&name(), Some(ID), config(), 0)
                .expect("created");
            for number in 0..RECORDS {
                let mut batch = RecordBatchBuilder::new();
                batch.append(0, None, Some(format!("<{number}>").as_bytes()));
                let batch = batch.build().expect("a batch");
                log.append_as_leader(&batch, LeaderEpoch(number as i32), AppendOrigin::Client, 0)
                    .expect("appended");
            }
            log.set_high_watermark(RECORDS);
            log.increment_log_start_offset(1).expect("deleted");
            logs.close(1).expect("closed");
        });
        assert!(filled.is_some());
        disk.sync_everything();
        test(&disk)
    })
}

/// Whether the log is in `b` afterwards.
fn move_to_b(logs: &LogManager, disk: &Disk) -> bool {
    let target = disk.root().join("b");
    logs.resume_moves();
    logs.move_log(&name(), &target).expect("started");
    while logs.run_move() != MoveStep::Idle {}
    logs.clean_up_moves(&|name| logs.get(name).is_some());
    logs.delete_renamed(i64::MAX);
    logs.get(&name()).is_some_and(|log| log.log_dir() == target)
}

fn assert_whole(logs: &LogManager) {
    let log = logs.get(&name()).expect("online");
    let offsets = [
        log.log_start_offset(),
        log.high_watermark(),
        log.recovery_point(),
        log.log_end_offset(),
    ];
    assert_eq!(
        (offsets, log.topic_id()),
        ([1, RECORDS, RECORDS, RECORDS], Some(ID))
    );
    for offset in 1..RECORDS {
        let read = log.read(offset, 1, RECORDS, true).expect("read");
        assert!(String::from_utf8_lossy(&read.records).contains(&format!("<{offset}>")));
        assert_eq!(
            log.epoch_for_offset(offset),
            Some(LeaderEpoch(offset as i32))
        );
    }
}

fn folder_count(dir: &Path) -> usize {
    let entries = std::fs::read_dir(dir).expect("listed");
    entries
        .flatten()
        .filter(|entry| entry.path().is_dir())
        .count()
}

fn assert_move_can_be_finished(disk: &Disk) {
    let finished = with_logs(disk, |logs, disk| {
        assert_whole(logs);
        assert!(move_to_b(logs, disk));
        assert_whole(logs);
        ["a", "b"].map(|dir| folder_count(&disk.root().join(dir)))
    });
    assert_eq!(finished, Some([0, 1]));
}

/// Crashes in the first disk call of `work`, then in the second, and so on. Returns how many calls it makes.
fn crash_at_each_step(work: fn(&LogManager, &Disk), check: fn(&Disk)) -> u32 {
    let survives = |step: u32, variant: u32| {
        on_disk((step * 3 + variant).into(), move |disk| {
            let ended = with_logs(disk, move |logs, disk| {
                disk.crash_after_change_of("", step);
                work(logs, disk);
            });
            if variant == 1 {
                // What the next start concludes from the page cache must survive a power cut too.
                assert!(with_logs(disk, |_, _| ()).is_some());
            }
            if variant > 0 {
                disk.cut_power();
            }
            check(disk);
            ended.is_some()
        })
    };
    let is_beyond_last =
        |step: &u32| (0..3).filter(|variant| survives(*step, *variant)).count() == 3;
    (0..200).find(is_beyond_last).expect("it ends")
}

fn flush_dirs(logs: &LogManager) {
    (0..logs.dir_count()).for_each(|dir| logs.run_flush(dir, 0));
}

#[test]
fn a_crash_at_any_step_of_a_move_leaves_one_whole_log() {
    let steps = crash_at_each_step(
        |logs, disk| assert!(move_to_b(logs, disk)),
        assert_move_can_be_finished,
    );
    assert!(steps > 30, "{steps}");
}

#[test]
fn an_error_at_any_step_of_a_move_leaves_one_whole_log() {
    for operation in [Operation::Write, Operation::Sync, Operation::Rename] {
        let is_moved = |&step: &u32| {
            on_disk(step.into(), move |disk| {
                let is_moved = with_logs(disk, move |logs, disk| {
                    disk.fail_next(operation, step);
                    let is_moved = move_to_b(logs, disk);
                    // Only a rename that cannot be synced takes the log offline.
                    if operation != Operation::Sync || logs.get(&name()).is_some() {
                        assert_whole(logs);
                    }
                    is_moved
                });
                disk.cut_power();
                assert_move_can_be_finished(disk);
                is_moved.expect("no crash")
            })
        };
        assert!((0..100).find(is_moved) > Some(3), "{operation:?}");
    }
}

#[test]
fn a_crash_at_any_step_of_a_deletion_is_not_taken_for_a_lost_log() {
    let steps = crash_at_each_step(
        |logs, _| assert!(logs.delete_all(&[name()], 0).is_empty()),
        |disk| {
            assert_eq!(
                with_logs(disk, |logs, _| logs.missing_logs()),
                Some(Vec::new())
            )
        },
    );
    assert!(steps > 5, "{steps}");
}

#[test]
fn a_crash_at_any_step_of_a_truncation_keeps_what_stays_and_brings_nothing_back() {
    fn values(logs: &LogManager) -> Vec<u8> {
        let log = logs.get(&name()).expect("online");
        assert_eq!(log.first_hole(), None);
        let read = |offset| log.read(offset, 1, i64::MAX, true).expect("read").records;
        Vec::from_iter(
            (1..log.log_end_offset())
                .map(|offset| *read(offset).iter().nth_back(2).expect("a value")),
        )
    }
    let truncate = |logs: &LogManager, _: &Disk| {
        let log = logs.get(&name()).expect("online");
        log.set_aside_from(2, 0).expect("truncated");
    };
    let steps = crash_at_each_step(truncate, |disk| {
        let before = with_logs(disk, |logs, _| {
            let left = values(logs);
            assert!(!left.is_empty() && b"1234".starts_with(&left), "{left:?}");
            append_large(logs);
            logs.get(&name()).expect("online").flush().expect("flushed");
            values(logs)
        });
        disk.cut_power();
        assert_eq!(with_logs(disk, |logs, _| values(logs)), before);
    });
    assert!(steps > 10, "{steps}");
}

#[test]
fn a_flushed_transaction_index_survives_a_power_cut() {
    let abort = |logs: &LogManager, _: &Disk| {
        let log = logs.get(&name()).expect("online");
        let flush = |batch: RecordBatchBuilder, origin| {
            let batch = batch.build().expect("a batch");
            log.append_as_leader(&batch, LeaderEpoch(4), origin, 0)
                .expect("appended");
            log.flush().expect("flushed");
        };
        // The second begins a segment, which is flushed before it has an index.
        for sequence in 0..2 {
            let mut batch = RecordBatchBuilder::new()
                .producer(7, 0, sequence)
                .transactional();
            batch.append(0, None, None);
            flush(batch, AppendOrigin::Client);
        }
        let marker = EndTransactionMarker {
            is_commit: false,
            coordinator_epoch: 0,
        };
        flush(
            RecordBatchBuilder::end_transaction(marker, 7, 0, 0),
            AppendOrigin::Coordinator,
        );
    };
    for seed in 0..20 {
        let survives = on_disk(seed, move |disk| {
            assert!(with_logs(disk, abort).is_some());
            disk.cut_power();
            let index = disk.root().join("a/t-0/00000000000000000006.txnindex");
            std::fs::read(index).is_ok_and(|bytes| !bytes.is_empty())
        });
        assert!(survives, "seed {seed}");
    }
}

/// Appends a batch that fills a segment of its own.
fn append_large(logs: &LogManager) {
    let mut batch = RecordBatchBuilder::new();
    batch.append(0, None, Some(&[7; 110]));
    let (log, batch) = (logs.get(&name()).expect("online"), batch.build());
    log.append_as_leader(
        &batch.expect("a batch"),
        LeaderEpoch(4),
        AppendOrigin::Client,
        0,
    )
    .expect("appended");
}

fn fail_writeback_of_segments(disk: &Disk, folder: &str) {
    disk.fail_writeback(|path, _| {
        path.starts_with(folder) && path.extension() == Some("log".as_ref())
    });
}

/// Whether the log's last batch is the one that [`append_large`] wrote, or else is not in the log.
fn is_whole_or_without_it(logs: &LogManager, disk: &Disk) -> bool {
    disk.evict_closed_files();
    let log = logs.get(&name()).expect("online");
    let file = std::fs::read(log.dir().join(format!("{RECORDS:020}.log")));
    log.log_end_offset() == RECORDS || file.is_ok_and(|bytes| bytes.ends_with(&[7, 7, 7, 0]))
}

#[test]
fn a_move_to_a_disk_that_loses_writes_fails() {
    let is_moved = |logs: &LogManager, disk: &Disk| {
        logs.reconfigure(LogManagerSettings {
            move_bytes_per_second: 1000.0,
            ..LogManagerSettings::default()
        });
        logs.move_log(&name(), &disk.root().join("b"))
            .expect("started");
        while logs.run_move() != MoveStep::Idle {
            fail_writeback_of_segments(disk, "b");
            disk.evict_closed_files();
        }
        assert_whole(logs);
        logs.get(&name()).expect("online").log_dir().ends_with("b")
    };
    assert!(on_disk(0, move |disk| with_logs(disk, is_moved) == Some(false)));
}

#[test]
fn a_lost_write_takes_the_log_offline_whatever_happens_next() {
    let next_steps: [fn(&LogManager, &Disk); 4] = [
        |logs, _| flush_dirs(logs),
        |logs, _| assert!(logs.get(&name()).expect("online").flush().is_err()),
        // The segment that takes its place would not know of the lost bytes.
        |logs, _| assert!(logs.get(&name()).expect("online").truncate_to(4).is_err()),
        |logs, disk| assert!(!move_to_b(logs, disk)),
    ];
    for (number, next_step) in next_steps.into_iter().enumerate() {
        let is_offline = move |logs: &LogManager, disk: &Disk| {
            append_large(logs);
            fail_writeback_of_segments(disk, "a");
            next_step(logs, disk);
            logs.get(&name()).is_none()
        };
        assert!(
            on_disk(0, move |disk| with_logs(disk, is_offline) == Some(true)),
            "{number}"
        );
    }
}

#[test]
fn an_idle_log_closes_its_files_but_not_before_the_disk_has_their_bytes() {
    let is_whole = |logs: &LogManager, disk: &Disk| {
        append_large(logs);
        (0..3).for_each(|_| flush_dirs(logs));
        let open = std::fs::read_dir("/proc/self/fd")
            .expect("listed")
            .flatten();
        let mut open = open.filter_map(|entry| entry.path().read_link().ok());
        assert_eq!(
            open.find(|path| path.starts_with(disk.root().join("a/t-0"))),
            None
        );
        fail_writeback_of_segments(disk, "a");
        is_whole_or_without_it(logs, disk)
    };
    assert!(on_disk(0, move |disk| with_logs(disk, is_whole) == Some(true)));
}

#[test]
fn a_recovery_mark_vouches_for_no_write_that_may_yet_fail() {
    assert!(on_disk(0, |disk| {
        with_logs(disk, |logs, _| {
            let queues = logs.start_upkeep(UpkeepSettings {
                reserve_ahead_bytes: 0,
                writeback_bytes: 0,
                recovery_mark_bytes: 50,
            });
            append_large(logs);
            append_large(logs);
            queues.iter().for_each(|queue| logs.run_upkeep(queue));
        });
        assert!(disk.root().join("a/t-0/recovery-mark").exists());
        let read = || std::fs::read(disk.root().join(format!("a/t-0/{RECORDS:020}.log")));
        let before = read().expect("read");
        fail_writeback_of_segments(disk, "a");
        disk.evict_closed_files();
        read().expect("read") == before
    }));
}

#[test]
fn a_start_does_not_believe_the_page_cache_after_a_failed_fsync() {
    assert!(on_disk(0, |disk| {
        with_logs(disk, |logs, disk| {
            append_large(logs);
            fail_writeback_of_segments(disk, "a");
            assert!(logs.get(&name()).expect("online").flush().is_err());
        });
        with_logs(disk, is_whole_or_without_it) == Some(true)
    }));
}

#[test]
fn a_crash_at_any_step_of_a_new_copy_or_its_undoing_keeps_the_old_log() {
    let work = |logs: &LogManager, _: &Disk| {
        let log = logs.get(&name()).expect("online");
        log.begin_new_copy(1, RECORDS).expect("begun");
        log.restore_outdated_log(0).expect("restored");
    };
    let steps = crash_at_each_step(work, |disk| {
        let checked = with_logs(disk, |logs, disk| {
            assert!(move_to_b(logs, disk));
            let log = logs.get(&name()).expect("online");
            log.restore_outdated_log(0).expect("restored");
            log.flush().expect("flushed");
            log.set_high_watermark(RECORDS);
            assert_eq!(log.first_hole(), None);
            assert_whole(logs);
        });
        assert!(checked.is_some());
    });
    assert!(steps > 30, "{steps}");
}

#[test]
fn an_outdated_log_has_no_write_whose_failure_a_restore_would_miss() {
    assert!(on_disk(1, |disk| {
        let unwatched = with_logs(disk, |logs, disk| {
            let log = logs.get(&name()).expect("online");
            // The roll gives the flushed segment its last entry in the time index.
            let mut batch = RecordBatchBuilder::new();
            batch.append(7, None, Some(b"later"));
            let batch = batch.build().expect("a batch");
            log.append_as_leader(&batch, LeaderEpoch(9), AppendOrigin::Client, 0)
                .expect("appended");
            log.flush().expect("flushed");
            log.roll_now(0).expect("rolled");
            log.begin_new_copy(1, RECORDS + 1).expect("begun");
            log.restore_outdated_log(0).expect("restored");
            log.offset_for_timestamp(7, RECORDS + 1).expect("searched");
            disk.take_unwatched_writes()
        });
        for path in unwatched.expect("no crash") {
            assert!(!path.to_string_lossy().ends_with("index"), "{path:?}");
        }
        true
    }));
}

#[test]
fn a_crash_at_any_step_of_deleting_an_outdated_log_leaves_all_of_it_or_nothing() {
    let work = |logs: &LogManager, _: &Disk| {
        let log = logs.get(&name()).expect("online");
        log.begin_new_copy(1, RECORDS).expect("begun");
        log.delete_outdated_log().expect("deleted");
    };
    let steps = crash_at_each_step(work, |disk| {
        let checked = with_logs(disk, |logs, _| {
            let log = logs.get(&name()).expect("online");
            log.restore_outdated_log(0).expect("restored");
            assert_eq!((log.first_hole(), log.log_start_offset()), (None, 1));
            if log.log_end_offset() > 1 {
                log.set_high_watermark(RECORDS);
                assert_whole(logs);
            }
        });
        assert!(checked.is_some());
    });
    assert!(steps > 30, "{steps}");
}

/// The last records that [`write_durably`] has had synced and has had written, by their numbers.
static WRITTEN: Mutex<(u8, u8)> = Mutex::new((0, 0));

/// Appends a record with `number` as a broker does for `acks=all`, and says whether it may be acknowledged.
fn write_durably(logs: &LogManager, number: u8) -> bool {
    let Some(log) = logs.get(&name()) else {
        return false;
    };
    log.set_config(LogConfig {
        segment_bytes: 700,
        ..LogConfig::default()
    });
    let mut batch = RecordBatchBuilder::new();
    batch.append(0, None, Some(&[number]));
    WRITTEN.lock().expect("no panic").1 = number;
    let batch = batch.build().expect("a batch");
    if (log.append_as_leader(&batch, LeaderEpoch(4), AppendOrigin::Client, 0)).is_err() {
        return false;
    }
    log.owe_flush_for_acks_all(i64::MAX);
    flush_owed_together(std::slice::from_ref(&log));
    let is_synced = log.flush_owed().is_ok();
    if is_synced {
        WRITTEN.lock().expect("no panic").0 = number;
    }
    (log.take_journal_release().into_iter()).for_each(JournalRelease::run);
    is_synced
}

/// Writes records through several segments and files of the journal.
fn write_many(logs: &LogManager, _: &Disk) {
    drop(logs.start_upkeep(UpkeepSettings {
        reserve_ahead_bytes: 0,
        writeback_bytes: 0,
        recovery_mark_bytes: 15,
    }));
    *WRITTEN.lock().expect("no panic") = (0, 0);
    (1..15).all(|number| write_durably(logs, number));
}

/// The numbers of the records that [`write_durably`] has left in the log.
fn numbers(logs: &LogManager, _: &Disk) -> Vec<u8> {
    let log = logs.get(&name()).expect("online");
    assert!(!log.is_incomplete() && log.first_hole().is_none());
    let read = |offset| log.read(offset, 1, i64::MAX, true).expect("read").records;
    let number = |offset| *read(offset).iter().nth_back(1).expect("a value");
    Vec::from_iter((RECORDS..log.log_end_offset()).map(number))
}

fn assert_acknowledged_stay(disk: &Disk) {
    // A power cut also hits the replay.
    let steps = rng().u32(..8);
    disk.crash_after_change_of(".log", steps);
    with_logs(disk, |_, _| ());
    disk.cut_power();
    let found = with_logs(disk, numbers).expect("no crash");
    let (synced, written) = *WRITTEN.lock().expect("no panic");
    assert_eq!(found, Vec::from_iter(1..=found.len() as u8));
    assert!(
        (synced..=written).contains(&(found.len() as u8)),
        "{found:?} after {synced}"
    );
}

#[test]
fn a_crash_at_any_step_of_the_journal_loses_nothing_that_was_synced() {
    let steps = crash_at_each_step(write_many, assert_acknowledged_stay);
    assert!(steps > 40, "{steps}");
}

#[test]
fn an_error_at_any_step_of_the_journal_loses_nothing_that_was_synced() {
    for operation in [Operation::Write, Operation::Sync, Operation::Rename] {
        for step in 0..40 {
            on_disk(step.into(), move |disk| {
                with_logs(disk, move |logs, disk| {
                    disk.fail_next(operation, step);
                    write_many(logs, disk);
                });
                assert_acknowledged_stay(disk);
                true
            });
        }
    }
}

#[test]
fn the_journal_makes_up_for_a_writeback_that_fails_after_its_round() {
    assert!(on_disk(0, |disk| {
        with_logs(disk, |logs, disk| {
            assert!((1..4).all(|number| write_durably(logs, number)));
            fail_writeback_of_segments(disk, "a");
            assert!(logs.close(1).is_err());
        });
        with_logs(disk, numbers) == Some(vec![1, 2, 3])
    }));
}

#[test]
fn a_log_that_moves_away_and_back_keeps_its_synced_records_and_gets_no_old_ones() {
    for seed in 0..10 {
        assert!(on_disk(seed, |disk| {
            with_logs(disk, |logs, disk| {
                assert!((1..5).all(|number| write_durably(logs, number)) && move_to_b(logs, disk));
                let log = logs.get(&name()).expect("online");
                log.truncate_to(RECORDS + 2).expect("truncated");
                logs.move_log(&name(), &disk.root().join("a"))
                    .expect("started");
                while logs.run_move() != MoveStep::Idle {}
            });
            disk.cut_power();
            with_logs(disk, numbers) == Some(vec![1, 2])
        }));
    }
}
