//! Retries of producers that were evicted from memory.

use highwater_host::memory::{Account, Bound, NodeMemory};

use super::*;
use crate::log::producers::Replay;
use crate::producer_state::ProducerStateManager;
use crate::producer_state::snapshot_file::{list_snapshots, read_snapshot};

const PRODUCERS: i64 = 1500;
/// The producers that the memory has room for.
const ROOM: usize = 200;
const DAY_MS: i64 = 86_400_000;

fn numbered(producer_id: i64, sequence: i32) -> Bytes {
    let mut builder = RecordBatchBuilder::new().producer(producer_id, 0, sequence);
    builder.append(NOW_MS, None, Some(b"value"));
    builder.build().expect("a batch")
}

/// Starts a broker's logs with little memory for producers.
fn start(root: &Path) -> (LogManager, Arc<Log>) {
    let bound = Bound {
        key: "",
        limit: Some(400 * ROOM),
        is_set: true,
        eighths: |_| 8,
    };
    let config = LogConfig {
        segment_bytes: 50_000,
        ..LogConfig::default()
    };
    let logs = open_manager(root);
    logs.limit_producers(Account::new(&NodeMemory::new(1 << 30), bound));
    assert!(logs.load_logs(&|_| config.clone(), NOW_MS).is_empty());
    let log = logs.get_or_create(&TopicPartition::new("t", 0), None, config, NOW_MS);
    let log = log.expect("online");
    (logs, log)
}

/// Producers have the even ids. The one with the id `2 * n` writes the offsets `2 * n` and `2 * n + 1`.
fn replicate_all(log: &Log) {
    for offset in 0..2 * PRODUCERS {
        replicate(log, offset / 2 * 2, (offset % 2) as i32);
    }
    assert!(log.producer_count() < 2 * ROOM);
}

fn replicate(log: &Log, producer_id: i64, sequence: i32) {
    let batch = placed(&numbered(producer_id, sequence), log.log_end_offset(), 0);
    (log.append_as_follower(&batch.into(), &[], LeaderEpoch(0), NOW_MS)).expect("appended");
}

fn assert_retries_are_recognised(log: &Log, end_offset: i64) {
    for offset in 0..end_offset {
        let retry = append(log, &numbered(offset / 2 * 2, (offset % 2) as i32)).expect("answered");
        assert_eq!((retry.base_offset, retry.duplicate), (offset, true));
    }
    assert!(log.producer_count() < 2 * ROOM);
}

#[test]
fn retries_are_recognised_after_a_failover_a_merge_a_crash_and_a_clean_restart() {
    let root = tempfile::tempdir().expect("a directory");
    for run in 0..3 {
        let (logs, log) = start(root.path());
        if run == 0 {
            replicate_all(&log);
        }
        assert_retries_are_recognised(&log, 2 * PRODUCERS);
        logs.run_flush(0, NOW_MS);
        assert!((1..=5).contains(&files(&log.dir(), ".evicted").len()));
        assert_retries_are_recognised(&log, 2 * PRODUCERS);
        if run == 1 {
            logs.close(1).expect("closed");
        }
    }
}

#[test]
fn an_evicted_producer_goes_on_and_a_new_one_starts_anywhere() {
    let root = tempfile::tempdir().expect("a directory");
    let (_logs, log) = start(root.path());
    replicate_all(&log);
    replicate(&log, 2, 2);
    assert_eq!(
        append(&log, &numbered(2, 0)).expect("a retry").base_offset,
        2
    );
    assert!(log.knows_producer(4, NOW_MS) && !log.knows_producer(5, NOW_MS));
    for (producer_id, sequence) in [(0, 2), (1, 7)] {
        let info = append(&log, &numbered(producer_id, sequence));
        assert!(!info.expect("appended").duplicate);
    }
    let gap = append(&log, &numbered(0, 4));
    assert!(matches!(gap, Err(AppendError::OutOfOrderSequence(_))));
    let behind = append(&log, &numbered(10, i32::MAX));
    assert!(matches!(behind, Err(AppendError::OutOfOrderSequence(_))));
    // A producer with a newer id needs no file.
    for path in files(&log.dir(), ".evicted") {
        std::fs::write(path, "").expect("emptied");
    }
    append(&log, &numbered(2 * PRODUCERS, 0)).expect("appended");
    let unjudged = append(&log, &numbered(6, 1));
    assert!(matches!(unjudged, Err(AppendError::Storage(_))));
}

#[test]
fn a_truncated_batch_of_an_evicted_producer_is_stored_again() {
    for end_offset in [0, 1001] {
        let root = tempfile::tempdir().expect("a directory");
        let (logs, log) = start(root.path());
        replicate_all(&log);
        logs.run_flush(0, NOW_MS);
        if end_offset == 0 {
            log.truncate_fully_and_start_at(0).expect("emptied");
        } else {
            log.truncate_to(end_offset).expect("truncated");
        }
        assert_retries_are_recognised(&log, end_offset);
        for (producer_id, sequence) in [(1000, 1), (1002, 0)] {
            let info = append(&log, &numbered(producer_id, sequence));
            assert!(!info.expect("appended").duplicate);
        }
    }
}

#[test]
fn a_restored_outdated_log_knows_its_evicted_producers() {
    let root = tempfile::tempdir().expect("a directory");
    let (_logs, log) = start(root.path());
    replicate_all(&log);
    log.begin_new_copy(0, 2 * PRODUCERS).expect("begun");
    log.restore_outdated_log(NOW_MS).expect("restored");
    assert_retries_are_recognised(&log, 2 * PRODUCERS);
}

#[test]
fn damaged_files_are_rebuilt_at_startup() {
    let damages: [fn(&mut Vec<u8>); 2] = [|bytes| *bytes = vec![0; 5000], |bytes| bytes[20] ^= 1];
    for damage in damages {
        let root = tempfile::tempdir().expect("a directory");
        let (logs, log) = start(root.path());
        replicate_all(&log);
        logs.close(1).expect("closed");
        let path = &files(&log.dir(), ".evicted")[0];
        let mut bytes = std::fs::read(path).expect("read");
        damage(&mut bytes);
        std::fs::write(path, bytes).expect("damaged");
        drop((logs, log));
        assert_retries_are_recognised(&start(root.path()).1, 2 * PRODUCERS);
    }
}

#[test]
fn deleted_files_are_rebuilt_at_startup() {
    let root = tempfile::tempdir().expect("a directory");
    let (logs, log) = start(root.path());
    replicate_all(&log);
    logs.close(1).expect("closed");
    for path in files(&log.dir(), ".evicted") {
        std::fs::remove_file(path).expect("removed");
    }
    drop((logs, log));
    assert_retries_are_recognised(&start(root.path()).1, 2 * PRODUCERS);
}

#[test]
fn a_rebuilt_snapshot_has_no_more_producers_than_the_memory_and_loses_none() {
    let root = tempfile::tempdir().expect("a directory");
    let (logs, log) = start(root.path());
    replicate_all(&log);
    let lost = list_snapshots(&log.dir()).expect("listed");
    for (_, path) in &lost {
        std::fs::remove_file(path).expect("removed");
    }
    let (last_roll, path) = lost.last().expect("a roll");
    log.set_high_watermark(log.log_end_offset());
    log.follow_log_start_offset(*last_roll).expect("moved");
    log.enforce_retention(NOW_MS).expect("enforced");
    assert!(read_snapshot(path).expect("rebuilt").entries.len() < 2 * ROOM);

    drop((logs, log));
    let (_logs, log) = start(root.path());
    for id in (0..2 * PRODUCERS).step_by(2) {
        let retry = append(&log, &numbered(id, 1)).expect("answered");
        assert_eq!((retry.base_offset, retry.duplicate), (id + 1, true));
    }
}

#[test]
fn a_replay_beside_the_log_forgets_the_producers_that_it_does_not_need_as_it_goes() {
    let root = tempfile::tempdir().expect("a directory");
    let (_logs, log) = start(root.path());
    replicate_all(&log);
    let mut producers = ProducerStateManager::keeping(log.topic_partition.clone(), [2]);
    let (dir, segments) = (log.dir(), log.segments.load_full());
    let replay = Replay::to_the_end(&dir, 0);
    Log::rebuild_producers(&mut producers, &segments, &replay, |_, _| {}).expect("replayed");
    assert!(producers.len() < 20, "{}", producers.len());
    assert_eq!(producers.last_sequence(2, 0), Some(1));
}

#[test]
fn idle_producers_are_recognised_until_they_expire() {
    let root = tempfile::tempdir().expect("a directory");
    let (logs, log) = start(root.path());
    for sequence in [0, 1] {
        append(&log, &numbered(0, sequence)).expect("appended");
    }
    let evicted = [NOW_MS, NOW_MS + 1].map(|now_ms| log.forget_idle_producers(now_ms, 1));
    assert_eq!((evicted, log.producer_count()), ([0, 1], 0));
    assert_retries_are_recognised(&log, 2);
    log.expire_producers(NOW_MS + DAY_MS, DAY_MS);
    logs.run_flush(0, NOW_MS + DAY_MS);
    assert!(files(&log.dir(), ".evicted").is_empty());
    assert!(!append(&log, &numbered(0, 9)).expect("appended").duplicate);
}

fn backdated(producer_id: i64, sequence: i32) -> Bytes {
    let mut builder = RecordBatchBuilder::new().producer(producer_id, 0, sequence);
    builder.append(NOW_MS - 2 * DAY_MS, None, Some(b"value"));
    builder.build().expect("a batch")
}

fn evict_only_producer(log: &Log) {
    let evicted = [NOW_MS, NOW_MS + 1].map(|now_ms| log.forget_idle_producers(now_ms, 1));
    assert_eq!(evicted, [0, 1]);
}

#[test]
fn a_batch_of_an_evicted_producer_does_not_pass_the_one_before_it() {
    let root = tempfile::tempdir().expect("a directory");
    let (_logs, log) = start(root.path());
    append(&log, &numbered(0, 0)).expect("appended");
    evict_only_producer(&log);
    let gap = append(&log, &numbered(0, 2));
    assert!(matches!(gap, Err(AppendError::OutOfOrderSequence(_))));
    for sequence in [1, 2] {
        let info = append(&log, &numbered(0, sequence));
        assert!(!info.expect("appended").duplicate);
    }
}

#[test]
fn an_evicted_producer_with_old_timestamps_expires_by_the_clock_of_the_broker() {
    let root = tempfile::tempdir().expect("a directory");
    let (logs, log) = start(root.path());
    log.expire_producers(NOW_MS, DAY_MS);
    append(&log, &backdated(0, 0)).expect("appended");
    evict_only_producer(&log);
    logs.run_flush(0, NOW_MS);
    assert!(append(&log, &backdated(0, 0)).expect("a retry").duplicate);
    log.expire_producers(NOW_MS + DAY_MS - 1, DAY_MS);
    assert!(log.knows_producer(0, NOW_MS));
    log.expire_producers(NOW_MS + DAY_MS, DAY_MS);
    assert!(!log.knows_producer(0, NOW_MS));
}

#[test]
fn a_restart_keeps_a_producer_with_old_timestamps() {
    let root = tempfile::tempdir().expect("a directory");
    let (logs, log) = start(root.path());
    append(&log, &backdated(0, 0)).expect("appended");
    logs.close(1).expect("closed");
    drop((logs, log));
    let (_logs, log) = start(root.path());
    assert!(append(&log, &backdated(0, 0)).expect("a retry").duplicate);
    log.expire_producers(NOW_MS + DAY_MS, DAY_MS);
    assert!(!log.knows_producer(0, NOW_MS));
}

#[test]
fn an_evicted_state_does_not_return_when_a_later_one_with_an_older_timestamp_expires() {
    for restarts in [false, true] {
        let root = tempfile::tempdir().expect("a directory");
        let (mut logs, mut log) = start(root.path());
        append(&log, &numbered(0, 0)).expect("appended");
        evict_only_producer(&log);
        append(&log, &backdated(0, 1)).expect("appended");
        if restarts {
            logs.close(1).expect("closed");
            drop((logs, log));
            (logs, log) = start(root.path());
        }
        log.expire_producers(NOW_MS, DAY_MS);
        logs.run_flush(0, NOW_MS);
        assert!(!append(&log, &backdated(0, 2)).expect("appended").duplicate);
        log.expire_producers(NOW_MS + DAY_MS, DAY_MS);
        logs.run_flush(0, NOW_MS + DAY_MS);
        assert!(!log.knows_producer(0, NOW_MS + DAY_MS));
        for suffix in [".evicted", ".evicted.expected"] {
            assert!(files(&log.dir(), suffix).is_empty());
        }
    }
}
