//! What work on many logs costs: shared writes of the checkpoints, idle logs, and threads.

use std::collections::{BTreeSet, HashSet};
use std::fs::File;
use std::io;
use std::thread::ThreadId;
use std::time::Duration;

use highwater_host::Host;
use parking_lot::Condvar;

use super::*;

const LOGS: i32 = 20;
/// Longer than a log takes to lose its pace.
const PERIOD_MS: i64 = 60_000;

/// Counts the writes of offset checkpoints.
#[derive(Default)]
struct CheckpointWrites(AtomicUsize);

impl Host for CheckpointWrites {
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let is_checkpoint = to.to_string_lossy().ends_with("offset-checkpoint");
        self.0.fetch_add(is_checkpoint.into(), Ordering::Relaxed);
        std::fs::rename(from, to)
    }
}

fn checkpoint_writes(work: impl FnOnce()) -> usize {
    let writes = Arc::new(CheckpointWrites::default());
    let _host = highwater_host::enter(Arc::clone(&writes) as Arc<dyn Host>);
    work();
    writes.0.load(Ordering::Relaxed)
}

/// Logs with three records each, which are committed, flushed and checkpointed.
fn filled(dir: &Path) -> (LogManager, Vec<Arc<Log>>) {
    let manager = open(&[dir]);
    let logs = Vec::from_iter((0..LOGS).map(|index| create(&manager, &tp("t", index))));
    for log in &logs {
        (0..3).for_each(|_| append(log));
        log.flush().expect("flushed");
    }
    manager.write_checkpoints().expect("written");
    (manager, logs)
}

/// The offset that the file with this name has for `t-0`.
fn in_file(dir: &Path, name: &'static str) -> Option<i64> {
    let checkpoint = crate::checkpoint::OffsetCheckpoint::open(dir, name).expect("read");
    checkpoint.get(&tp("t", 0))
}

fn make_idle(manager: &LogManager) {
    (1..4).for_each(|period| flush_dirs(manager, NOW_MS + period * PERIOD_MS));
    assert!(manager.logs().iter().all(|log| log.is_idle()));
    manager.write_checkpoints().expect("written");
}

#[test]
fn deletions_of_records_that_are_begun_together_share_one_write() {
    let dir = tempfile::tempdir().expect("a directory");
    let (manager, logs) = filled(dir.path());
    let writes = checkpoint_writes(|| {
        for log in &logs {
            log.begin_incrementing_log_start_offset(2).expect("begun");
        }
        for log in &logs {
            log.increment_log_start_offset(2).expect("moved");
        }
    });
    assert_eq!(writes, 1);
    drop((manager, logs));
    let manager = open(&[dir.path()]);
    load(&manager);
    assert!(manager.logs().iter().all(|log| log.log_start_offset() == 2));
}

#[test]
fn a_begun_deletion_of_records_does_not_reach_the_next_log_of_its_name() {
    let dir = tempfile::tempdir().expect("a directory");
    let (manager, logs) = filled(dir.path());
    let begun = logs[0].begin_incrementing_log_start_offset(2);
    begun.expect("begun");
    manager.delete(&tp("t", 0), NOW_MS).expect("deleted");
    create(&manager, &tp("t", 0));
    logs[1].increment_log_start_offset(2).expect("moved");
    assert_eq!(in_file(dir.path(), "log-start-offset-checkpoint"), None);
}

#[test]
fn expected_truncations_share_one_write_of_each_checkpoint() {
    let dir = tempfile::tempdir().expect("a directory");
    let (manager, logs) = filled(dir.path());
    let writes = checkpoint_writes(|| {
        let _expected = Vec::from_iter(logs.iter().map(|log| log.expect_truncation(1)));
        for log in &logs {
            log.truncate_to(1).expect("truncated");
            manager.write_checkpoints().expect("written");
        }
    });
    assert_eq!(writes, 2);
}

#[test]
fn a_truncation_that_does_not_come_leaves_the_checkpoints_right() {
    let dir = tempfile::tempdir().expect("a directory");
    let (manager, logs) = filled(dir.path());
    let recovery_point = || in_file(dir.path(), "recovery-point-offset-checkpoint");
    make_idle(&manager);
    let expected = logs[0].expect_truncation(1);
    manager.write_checkpoints().expect("written");
    assert_eq!(recovery_point(), Some(1));
    drop(expected);
    manager.write_checkpoints().expect("written");
    assert_eq!(recovery_point(), Some(3));
    let _expected = logs[0].expect_truncation(1);
    manager.close(1).expect("closed");
    assert_eq!(recovery_point(), Some(3));
}

#[test]
fn new_logs_begin_where_their_leaders_do_without_a_write() {
    let dir = tempfile::tempdir().expect("a directory");
    let (manager, _) = filled(dir.path());
    let writes = checkpoint_writes(|| {
        for index in 0..LOGS {
            let log = create(&manager, &tp("new", index));
            log.truncate_fully_and_start_at(7).expect("begun anew");
        }
    });
    assert_eq!(writes, 0);
    drop(manager);
    let manager = open(&[dir.path()]);
    load(&manager);
    let log = create(&manager, &tp("new", 0));
    assert_eq!((log.log_start_offset(), log.log_end_offset()), (7, 7));
}

#[test]
fn whatever_gives_a_sweep_work_puts_its_log_in_use_and_no_other() {
    let uses: [fn(&Log); 8] = [
        append,
        |log| _ = log.set_high_watermark(2),
        |log| log.follow_log_start_offset(1).expect("moved"),
        |log| drop(log.read(0, 100, i64::MAX, true).expect("read")),
        |log| _ = log.offset_for_timestamp(0, i64::MAX).expect("found"),
        |log| log.truncate_to(1).expect("truncated"),
        |log| log.truncate_fully_and_start_at(9).expect("begun anew"),
        |log| {
            log.set_config(LogConfig {
                flush_ms: 1,
                ..LogConfig::default()
            });
        },
    ];
    let dir = tempfile::tempdir().expect("a directory");
    let (manager, logs) = filled(dir.path());
    for (log, use_it) in logs.iter().zip(uses) {
        make_idle(&manager);
        log.read(3, 100, i64::MAX, true).expect("at the end");
        assert!(log.is_idle());
        use_it(log);
        assert!(!log.is_idle());
        assert_eq!(manager.in_use.names(), [log.topic_partition().clone()]);
    }
}

#[test]
fn a_log_is_not_idle_while_records_wait_for_flush_ms() {
    let dir = tempfile::tempdir().expect("a directory");
    let manager = open(&[dir.path()]);
    let log = create(&manager, &tp("t", 0));
    log.set_config(LogConfig {
        flush_ms: 10 * PERIOD_MS,
        ..LogConfig::default()
    });
    append(&log);
    (1..=10).for_each(|period| flush_dirs(&manager, NOW_MS + period * PERIOD_MS));
    assert_eq!(log.recovery_point(), 1);
}

#[test]
fn a_flush_of_an_idle_log_is_checkpointed() {
    let dir = tempfile::tempdir().expect("a directory");
    let (manager, logs) = filled(dir.path());
    append(&logs[0]);
    make_idle(&manager);
    assert_eq!(manager.in_use.names(), []);
    logs[0].flush().expect("flushed");
    manager.write_checkpoints().expect("written");
    let recovery_point = in_file(dir.path(), "recovery-point-offset-checkpoint");
    assert_eq!(recovery_point, Some(4));
}

#[test]
fn a_log_whose_unflushed_records_were_deleted_becomes_idle() {
    let dir = tempfile::tempdir().expect("a directory");
    let (manager, logs) = filled(dir.path());
    append(&logs[0]);
    logs[0].set_high_watermark(4);
    logs[0].follow_log_start_offset(4).expect("moved");
    manager.write_checkpoints().expect("written");
    make_idle(&manager);
    assert_eq!(manager.in_use.names(), []);
}

#[test]
fn offsets_that_move_in_an_idle_log_are_checkpointed() {
    let dir = tempfile::tempdir().expect("a directory");
    let (manager, logs) = filled(dir.path());
    make_idle(&manager);
    logs[0].set_high_watermark(2);
    for log in &logs {
        log.follow_log_start_offset(1).expect("moved");
    }
    let writes = checkpoint_writes(|| manager.write_checkpoints().expect("written"));
    let names = [
        "replication-offset-checkpoint",
        "log-start-offset-checkpoint",
    ];
    let offsets = names.map(|name| in_file(dir.path(), name));
    assert_eq!((writes, offsets), (2, [Some(2), Some(1)]));
}

/// Holds up each sync until two threads have made one.
#[derive(Default)]
struct Meeting(Mutex<HashSet<ThreadId>>, Condvar);

impl Host for Meeting {
    fn sync_data(&self, _: &File) -> io::Result<()> {
        let mut threads = self.0.lock();
        threads.insert(std::thread::current().id());
        self.1.notify_all();
        let alone = |threads: &mut HashSet<_>| threads.len() < 2;
        let waited = (self.1).wait_while_for(&mut threads, alone, Duration::from_secs(60));
        assert!(!waited.timed_out(), "one thread does all the work");
        Ok(())
    }
}

#[test]
fn many_logs_that_are_due_are_flushed_on_several_threads_and_each_directory_by_itself() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
    let manager = open(&[dirs[0].path(), dirs[1].path()]);
    for index in 0..2 * LOGS {
        let log = create(&manager, &tp("t", index));
        log.set_config(LogConfig {
            flush_ms: 1,
            ..LogConfig::default()
        });
        append(&log);
    }
    let _host = highwater_host::enter(Arc::new(Meeting::default()));
    manager.run_flush(1, NOW_MS + 1);
    for log in manager.logs() {
        assert_eq!(log.recovery_point() == 1, log.log_dir() == dirs[1].path());
    }
}

#[test]
fn as_many_logs_are_compacted_at_a_time_as_there_are_threads() {
    let dir = tempfile::tempdir().expect("a directory");
    let manager = open(&[dir.path()]);
    let overrides = [
        ("cleanup.policy", "compact"),
        ("internal.segment.bytes", "200"),
    ];
    let config = LogConfig::from_overrides(&BTreeMap::new(), overrides).expect("valid");
    for index in 0..3 {
        let log = manager.get_or_create(&tp("t", index), None, config.clone(), NOW_MS);
        let log = log.expect("created");
        (0..9).for_each(|_| append(&log));
    }
    let sizes = || BTreeSet::from_iter(manager.logs().iter().map(|log| log.size_in_bytes()));
    let before = sizes();
    change_settings(&manager, |it| it.cleaner_threads = 0);
    manager.run_cleaners(Duration::from_secs(1));
    assert_eq!(sizes(), before);

    change_settings(&manager, |it| it.cleaner_threads = 2);
    let _host = highwater_host::enter(Arc::new(Meeting::default()));
    manager.run_cleaners(Duration::from_secs(1));
    assert!(sizes().last() < before.first());
}
