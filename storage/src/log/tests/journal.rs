//! Logs that sync through the journal. A power cut is imitated by cutting segments back after a crash; the simulation's
//! `log_steps` has a disk that does it at each step.

use std::fs::File;
use std::io;
use std::os::unix::fs::PermissionsExt as _;

use highwater_host::Host;
use parking_lot::Mutex;

use super::*;
use crate::checkpoint::Durability;
use crate::log::{RoundOutcome, flush_owed_together};
use crate::log_manager::UpkeepSettings;
use crate::producer_state::TxnCheck;
use crate::record_batch::Effort;
use crate::types::TopicId;

mod epochs;
mod erasure;
mod synced;

fn create(logs: &LogManager, index: i32, topic_id: u128) -> Arc<Log> {
    let (name, id) = (
        TopicPartition::new("t", index),
        TopicId(uuid::Uuid::from_u128(topic_id)),
    );
    (logs.get_or_create(&name, Some(id), LogConfig::default(), NOW_MS)).unwrap()
}

fn start(root: &Path) -> (LogManager, Arc<Log>) {
    let logs = start_manager(root, &LogConfig::default());
    let log = create(&logs, 0, 1);
    (logs, log)
}

/// Appends the record `value` as with `acks=all`.
fn append_all(log: &Log, value: i64) {
    append_in_epoch(log, value, 0);
}

fn append_in_epoch(log: &Log, value: i64, epoch: i32) {
    let origin = AppendOrigin::Client;
    let batch = log.validate(&batch(value, 1), origin, NOW_MS, Effort::Unlimited);
    let (batch, epoch) = (batch.unwrap(), LeaderEpoch(epoch));
    (log.append_validated(
        batch.as_slice(),
        epoch,
        origin,
        TxnCheck::None,
        Durability::Synced,
        NOW_MS,
    ))
    .unwrap();
}

/// Appends and flushes each value as a broker does. Returns how many went through the journal.
fn write(log: &Arc<Log>, values: impl IntoIterator<Item = i64>) -> usize {
    let is_journaled = |value: &i64| {
        append_all(log, *value);
        let outcomes = flush_owed_together(std::slice::from_ref(log));
        log.flush_owed().unwrap();
        matches!(outcomes[..], [RoundOutcome::Synced])
    };
    values.into_iter().filter(is_journaled).count()
}

fn values(log: &Log) -> Vec<i64> {
    let mut values = Vec::new();
    while (values.len() as i64) < log.log_end_offset() {
        let read = log.read(values.len() as i64, usize::MAX, i64::MAX, true);
        let records = records(&read.unwrap().records);
        assert!(!records.is_empty(), "a hole behind {values:?}");
        values.extend(records.iter().map(|(_, it)| it.parse::<i64>().unwrap()));
    }
    values
}

fn journal_files(root: &Path) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(root)
        .unwrap()
        .map(|it| it.unwrap().path());
    Vec::from_iter(paths.filter(|path| path.to_string_lossy().contains("/journal-")))
}

/// Changes the first segment of `t-0` in place.
fn change_segment(root: &Path, change: impl FnOnce(&mut Vec<u8>)) {
    let path = root.join(format!("t-0/{:020}.log", 0));
    let mut bytes = std::fs::read(&path).unwrap();
    change(&mut bytes);
    std::fs::write(path, bytes).unwrap();
}

/// Leaves that segment with so many batches of one digit.
fn keep_batches(root: &Path, count: usize) {
    change_segment(root, |bytes| bytes.truncate(count * batch(0, 1).len()));
}

/// Runs `work` on the log, and ends without a shutdown.
fn crash_after(root: &Path, work: impl FnOnce(&LogManager, &Arc<Log>)) {
    let (logs, log) = start(root);
    work(&logs, &log);
}

/// Counts syncs, and fails the next one if it is told to.
#[derive(Default)]
struct Disk {
    syncs: Mutex<usize>,
    error: Mutex<Option<io::Error>>,
}

impl Host for Disk {
    fn sync_data(&self, _: &File) -> io::Result<()> {
        *self.syncs.lock() += 1;
        self.error.lock().take().map_or(Ok(()), Err)
    }
}

fn enter_disk() -> (Arc<Disk>, highwater_host::Entered) {
    let disk = Arc::<Disk>::default();
    (Arc::clone(&disk), highwater_host::enter(disk))
}

#[test]
fn one_sync_serves_all_small_tails_and_moves_no_recovery_point() {
    let (root, (disk, _entered)) = (tempfile::tempdir().unwrap(), enter_disk());
    let logs = start_manager(root.path(), &LogConfig::default());
    let all = Vec::from_iter((0..20).map(|index| create(&logs, index, 1)));
    for log in &all {
        assert_eq!(write(log, [0]), 0, "a new segment's name has to be synced");
        append_all(log, 1);
    }
    (2..1000).for_each(|value| append_all(&all[0], value));
    *disk.syncs.lock() = 0;
    let outcomes = flush_owed_together(&all);
    assert!(matches!(outcomes[0], RoundOutcome::Refused) && all[0].is_flush_owed());
    assert!((all[1..].iter()).all(|log| (log.synced_offset(), log.recovery_point()) == (2, 0)));
    (0..3).for_each(|_| logs.run_flush(0, NOW_MS));
    assert_eq!(
        *disk.syncs.lock(),
        2,
        "a round, and how far the first log is synced"
    );
    let [file] = &journal_files(root.path())[..] else {
        panic!("one file is enough");
    };
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o007, 0);
    logs.close(1).unwrap();
    assert_eq!(journal_files(root.path()), [] as [PathBuf; 0]);
}

#[test]
fn a_start_puts_back_what_the_segment_has_lost_as_often_as_it_takes() {
    let root = tempfile::tempdir().unwrap();
    crash_after(root.path(), |_, log| assert_eq!(write(log, 0..5), 4));
    for kept in [1, 3, 5] {
        keep_batches(root.path(), kept);
        let (_logs, log) = start(root.path());
        assert_eq!(
            (values(&log), log.is_incomplete()),
            (vec![0, 1, 2, 3, 4], false)
        );
    }
}

#[test]
fn the_first_batch_of_a_log_that_was_synced_while_empty_takes_the_journal_too() {
    let root = tempfile::tempdir().unwrap();
    crash_after(root.path(), |_, log| {
        log.flush_if_empty().unwrap();
        assert_eq!(write(log, 0..3), 3);
    });
    keep_batches(root.path(), 0);
    let (_logs, log) = start(root.path());
    assert_eq!((values(&log), log.is_incomplete()), (vec![0, 1, 2], false));
}

#[test]
fn a_start_mends_a_batch_that_is_torn_at_any_byte() {
    let size = batch(0, 1).len();
    for torn in (1..size).flat_map(|at| [0..at, at..size]) {
        let root = tempfile::tempdir().unwrap();
        let (_disk, _entered) = enter_disk();
        crash_after(root.path(), |_, log| _ = write(log, 0..4));
        change_segment(root.path(), |bytes| bytes[2 * size..][torn].fill(0));
        assert_eq!(values(&start(root.path()).1), [0, 1, 2, 3]);
    }
}

#[test]
fn damage_among_batches_that_their_own_segment_has_synced_leaves_the_log_incomplete() {
    const BATCHES: usize = 250;
    let size = batch(0, 1).len();
    let is_incomplete_after = |change: &dyn Fn(&mut Vec<u8>)| {
        let root = tempfile::tempdir().unwrap();
        crash_after(root.path(), |_, log| {
            (0..BATCHES).for_each(|_| append_all(log, 0));
            log.flush_owed().unwrap();
        });
        change_segment(root.path(), change);
        start(root.path()).1.is_incomplete()
    };
    // A single damaged batch stays in the log, and costs no other.
    assert!(!is_incomplete_after(&|bytes| bytes[2 * size - 1] ^= 1));
    assert!(is_incomplete_after(
        &|bytes| bytes[2 * size - 1..][..20].fill(0xee)
    ));
    assert!(is_incomplete_after(&|bytes| {
        bytes[2 * size - 1..][..20].fill(0xee);
        bytes[1024..1536].fill(0);
    }));
    // The first bytes of this batch, which are zeros, lie in a sector of their own.
    let at_sector_end = (1..BATCHES).find(|index| index * size % 512 > 504).unwrap();
    assert!(is_incomplete_after(&|bytes| {
        bytes[(at_sector_end + 1) * size - 1..][..20].fill(0xee);
    }));
    let tear_next = |bytes: &mut Vec<u8>| bytes.extend(&batch(5, 1)[..size / 2]);
    assert!(!is_incomplete_after(&tear_next));
    // A power cut can leave later writes, and lose earlier ones that nobody waited for.
    assert!(!is_incomplete_after(&|bytes| bytes[1024..1536].fill(0)));
    assert!(!is_incomplete_after(&|bytes| bytes[7 * size..512].fill(0)));
}

#[test]
fn a_log_that_owes_nothing_needs_no_sync_of_its_own() {
    let root = tempfile::tempdir().unwrap();
    let (_logs, log) = start(root.path());
    append_all(&log, 0);
    assert!(!log.fits_journal());
    log.flush_owed().unwrap();
    assert!(log.fits_journal());
}

#[test]
fn a_replay_brings_back_nothing_that_was_truncated_or_deleted() {
    let truncate = |_: &LogManager, log: &Arc<Log>| log.truncate_to(2).unwrap();
    let begin_anew = |_: &LogManager, log: &Arc<Log>| {
        log.truncate_fully_and_start_at(0).unwrap();
        write(log, 0..2);
    };
    let create_again = |logs: &LogManager, log: &Arc<Log>| {
        assert!(
            logs.delete_all(&[log.topic_partition().clone()], NOW_MS)
                .is_empty()
        );
        write(&create(logs, 0, 1), 0..2);
    };
    for change in [truncate, begin_anew, create_again] {
        // The tails may also be those of an earlier run.
        for is_restarted in [false, true] {
            let root = tempfile::tempdir().unwrap();
            crash_after(root.path(), |logs, log| {
                write(log, 0..5);
                if !is_restarted {
                    change(logs, log);
                }
            });
            if is_restarted {
                crash_after(root.path(), change);
            }
            let (_logs, log) = start(root.path());
            assert_eq!((values(&log), log.is_incomplete()), (vec![0, 1], false));
        }
    }
}

/// Has `work` done by a broker that knows no journal.
fn without_journal(root: &Path, work: impl FnOnce(&LogManager, &Arc<Log>)) {
    let files = journal_files(root).into_iter();
    let kept = Vec::from_iter(files.map(|path| (std::fs::read(&path).unwrap(), path)));
    kept.iter()
        .for_each(|(_, path)| std::fs::remove_file(path).unwrap());
    crash_after(root, work);
    kept.iter()
        .for_each(|(bytes, path)| std::fs::write(path, bytes).unwrap());
}

#[test]
fn a_replay_leaves_alone_what_a_broker_without_a_journal_has_done() {
    let overwrite = |_: &LogManager, log: &Arc<Log>| {
        log.truncate_to(2).unwrap();
        append_all(log, 7);
    };
    let overwrite_in_new_segment = |_: &LogManager, log: &Arc<Log>| {
        log.truncate_to(2).unwrap();
        log.set_config(LogConfig {
            segment_bytes: 2 * batch(0, 1).len() as u32,
            ..LogConfig::default()
        });
        append_all(log, 7);
    };
    let truncate_and_stop = |logs: &LogManager, log: &Arc<Log>| {
        log.truncate_to(2).unwrap();
        logs.close(1).unwrap();
    };
    let replace_topic = |logs: &LogManager, log: &Arc<Log>| {
        assert!(
            logs.delete_all(&[log.topic_partition().clone()], NOW_MS)
                .is_empty()
        );
        append_all(&create(logs, 0, 2), 0);
    };
    type Work = fn(&LogManager, &Arc<Log>);
    let cases: [(Work, &[i64]); 4] = [
        (overwrite, &[0, 1, 7]),
        (overwrite_in_new_segment, &[0, 1, 7]),
        (truncate_and_stop, &[0, 1]),
        (replace_topic, &[0]),
    ];
    for (work, expected) in cases {
        let root = tempfile::tempdir().unwrap();
        crash_after(root.path(), |_, log| _ = write(log, 0..5));
        without_journal(root.path(), work);
        for _ in 0..2 {
            let logs = start_manager(root.path(), &LogConfig::default());
            assert_eq!(values(&logs.logs()[0]), expected);
        }
    }
}

#[test]
fn a_damaged_journal_leaves_its_logs_incomplete_until_they_have_a_leader() {
    let root = tempfile::tempdir().unwrap();
    crash_after(root.path(), |_, log| _ = write(log, 0..5));
    let path = journal_files(root.path()).remove(0);
    let mut bytes = std::fs::read(&path).unwrap();
    let third = memchr::memmem::find(&bytes, &batch(2, 1)[16..]).unwrap();
    bytes[third] ^= 1;
    std::fs::write(&path, bytes).unwrap();
    keep_batches(root.path(), 1);
    for _ in 0..2 {
        let (logs, log) = start(root.path());
        assert_eq!((values(&log), log.is_incomplete()), (vec![0, 1], true));
        logs.close(1).unwrap();
    }
    assert_eq!(journal_files(root.path()), [path.with_extension("damaged")]);
    crash_after(root.path(), |_, log| log.on_leader_elected());
    assert!(!start(root.path()).1.is_incomplete());
}

#[test]
fn an_unreadable_block_of_the_journal_costs_at_most_its_own_rounds() {
    const ROUNDS: i64 = 500;
    for (place, is_loss) in [("first", true), ("last", true), ("unused", false)] {
        let (root, (_disk, _entered)) = (tempfile::tempdir().unwrap(), enter_disk());
        crash_after(root.path(), |_, log| _ = write(log, 0..ROUNDS));
        let path = journal_files(root.path()).remove(0);
        let bytes = std::fs::read(&path).unwrap();
        let position = match place {
            "first" => 0,
            "last" => bytes.iter().rposition(|byte| *byte != 0).unwrap(),
            _ => bytes.len() - 1,
        };
        if place != "last" {
            let kept = if is_loss { 200 } else { 1 };
            let len = (0..kept).map(|value| batch(value, 1).len()).sum();
            change_segment(root.path(), |bytes| bytes.truncate(len));
        }
        let disk = highwater_host::testing::BadBlocks::new();
        let _entered = highwater_host::enter(disk.clone());
        disk.add(&path, position as u64).unwrap();
        let (logs, log) = start(root.path());
        assert_eq!(values(&log), Vec::from_iter(0..ROUNDS), "{place}");
        assert_eq!(log.is_incomplete(), is_loss, "{place}");
        logs.run_flush(0, NOW_MS);
        assert_eq!(write(&log, 0..3), 2);
    }
}

#[test]
fn a_log_that_ends_before_its_tails_is_incomplete_and_never_gets_them_later() {
    let root = tempfile::tempdir().unwrap();
    crash_after(root.path(), |_, log| _ = write(log, 0..5));
    keep_batches(root.path(), 0);
    crash_after(root.path(), |_, log| {
        assert!(log.is_incomplete());
        write(log, [0]);
    });
    assert_eq!(values(&start(root.path()).1), [0]);
}

#[test]
fn a_failed_sync_takes_the_logs_of_its_round_offline_and_a_full_disk_none() {
    for (errno, is_online) in [
        (rustix::io::Errno::IO, false),
        (rustix::io::Errno::NOSPC, true),
    ] {
        let (root, (disk, _entered)) = (tempfile::tempdir().unwrap(), enter_disk());
        let (logs, log) = start(root.path());
        let other = create(&logs, 1, 1);
        assert_eq!((write(&log, 0..2), write(&other, 0..2)), (1, 1));
        append_all(&log, 2);
        *disk.error.lock() = Some(errno.into());
        flush_owed_together(std::slice::from_ref(&log));
        assert_eq!(log.synced_offset(), 2);
        assert_eq!(log.flush_owed().is_ok(), is_online);
        assert_eq!(log.synced_offset() == 3, is_online);
        logs.look_at_space();
        assert_eq!(write(&other, 2..4), 2);
        assert_eq!(
            journal_files(root.path()).len(),
            2,
            "the file is not written again"
        );
    }
}

/// Keeps `t-0` from being opened, until the returned directory is removed.
fn obstruct(root: &Path) -> PathBuf {
    let obstacle = root.join("t-0/holes");
    std::fs::create_dir(&obstacle).unwrap();
    obstacle
}

/// Limits a file of the journal to 960 bytes.
fn use_small_files(logs: &LogManager) {
    drop(logs.start_upkeep(UpkeepSettings {
        reserve_ahead_bytes: 0,
        writeback_bytes: 0,
        recovery_mark_bytes: 30,
    }));
}

#[test]
fn a_file_is_used_again_once_the_segments_are_synced_also_those_of_idle_logs() {
    let root = tempfile::tempdir().unwrap();
    let (logs, idle) = start(root.path());
    use_small_files(&logs);
    let busy = create(&logs, 1, 1);
    write(&idle, 0..2);
    assert!(write(&busy, 0..30) < 20, "two files are full");
    assert_eq!(journal_files(root.path()).len(), 2);
    let release = busy.take_journal_release().expect("it is due");
    let synced = highwater_host::testing::Syncs::during(|| release.run());
    assert!(synced.contains(&idle.dir().join(format!("{:020}.log", 0))));
    assert_eq!(write(&busy, 30..40), 10);
    assert_eq!(journal_files(root.path()).len(), 2);
    drop((logs, idle, busy));
    let (logs, idle) = start(root.path());
    assert!(!idle.is_incomplete());
    assert_eq!(values(&create(&logs, 1, 1)), Vec::from_iter(0..40));
}

#[test]
fn a_log_that_cannot_be_opened_keeps_its_tails_and_holds_up_no_other() {
    let root = tempfile::tempdir().unwrap();
    crash_after(root.path(), |_, log| _ = write(log, 0..5));
    keep_batches(root.path(), 1);
    let obstacle = obstruct(root.path());
    let logs = start_manager(root.path(), &LogConfig::default());
    use_small_files(&logs);
    assert_eq!(logs.offline_partitions().len(), 1);
    let other = create(&logs, 1, 1);
    for value in 0..30 {
        write(&other, [value]);
        logs.run_flush(0, NOW_MS);
    }
    other.truncate_to(2).unwrap();
    assert_eq!(write(&other, 2..4), 0, "the third file takes only cuts");
    other.truncate_to(2).unwrap();
    drop((logs.close(1), logs, other));
    std::fs::remove_dir(obstacle).unwrap();
    keep_batches(root.path(), 1);
    let (logs, log) = start(root.path());
    assert_eq!(values(&log), [0, 1, 2, 3, 4]);
    assert_eq!(values(&create(&logs, 1, 1)), [0, 1]);
}

/// Runs `work` on the log, and stops cleanly.
fn stop_after(root: &Path, work: impl FnOnce(&Arc<Log>)) {
    let (logs, log) = start(root);
    work(&log);
    logs.close(1).unwrap();
}

#[test]
fn the_first_batch_after_a_clean_stop_goes_into_the_journal_and_survives_a_power_cut() {
    let root = tempfile::tempdir().unwrap();
    stop_after(root.path(), |log| assert_eq!(write(log, 0..2), 1));
    // Neither a run without writes nor its crash makes a difference.
    stop_after(root.path(), |_| {});
    crash_after(root.path(), |_, _| {});
    crash_after(root.path(), |_, log| assert_eq!(write(log, 2..4), 2));
    keep_batches(root.path(), 2);
    assert_eq!(values(&start(root.path()).1), [0, 1, 2, 3]);
}

#[test]
fn the_first_batch_in_a_copy_syncs_its_segment_however_often_the_copy_was_stopped_cleanly() {
    let root = tempfile::tempdir().unwrap();
    stop_after(root.path(), |log| assert_eq!(write(log, 0..2), 1));
    let segment = root.path().join(format!("t-0/{:020}.log", 0));
    let copy = root.path().join("copy");
    highwater_host::testing::copy_as_backup(&segment, &copy).unwrap();
    std::fs::rename(copy, segment).unwrap();
    stop_after(root.path(), |_| {});
    stop_after(root.path(), |log| assert_eq!(write(log, 2..4), 1));
}

#[test]
fn the_first_batch_after_a_crash_syncs_a_segment_that_was_written_since_the_clean_stop() {
    let root = tempfile::tempdir().unwrap();
    stop_after(root.path(), |log| assert_eq!(write(log, 0..2), 1));
    crash_after(root.path(), |_, log| append_all(log, 2));
    stop_after(root.path(), |log| assert_eq!(write(log, 3..5), 1));
}
