//! Deleted records stay deleted whatever happens to `log-start-offset-checkpoint`.

use super::*;

const CHECKPOINT: &str = "log-start-offset-checkpoint";
const BACKUP: &str = "log-start-offsets.backup";
const START_FILE: &str = "t-0/00000000000000000015.0.start";

/// What a fault leaves of a file's bytes; `None` for no file.
type Damage = fn(&[u8]) -> Option<Vec<u8>>;

const MISSING: Damage = |_| None;
const EMPTIED: Damage = |_| Some(Vec::new());
const ZEROED: Damage = |bytes| Some(vec![0; bytes.len()]);
const CUT_IN_NUMBER: Damage = |bytes| Some(bytes[..bytes.len() - 2].to_vec());
const CUT_AFTER_COUNT: Damage = |bytes| Some(bytes[..4].to_vec());
const DAMAGES: [Damage; 5] = [MISSING, EMPTIED, ZEROED, CUT_IN_NUMBER, CUT_AFTER_COUNT];

fn damage(dir: &Path, name: &str, damage: Damage) {
    let path = dir.join(name);
    match damage(&std::fs::read(&path).unwrap()) {
        Some(bytes) => std::fs::write(path, bytes).unwrap(),
        None => std::fs::remove_file(path).unwrap(),
    }
}

/// A log directory whose only log has 20 records in one segment, and starts at `start`.
fn starting_at(start: i64, is_clean: bool) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    let logs = open(&[dir.path()]);
    let log = create(&logs, &tp("t", 0));
    (0..20).for_each(|_| append(&log));
    log.increment_log_start_offset(start).unwrap();
    if is_clean {
        logs.close(1).unwrap();
    }
    dir
}

/// Starts and crashes. Returns the log start offset.
fn log_start(dir: &Path) -> i64 {
    let logs = open(&[dir]);
    load(&logs);
    logs.get(&tp("t", 0)).unwrap().log_start_offset()
}

/// Moves the log's folder from `dir` to a new log directory.
fn moved_from(dir: &Path, is_target_in_use: bool) -> tempfile::TempDir {
    let target = tempfile::tempdir().unwrap();
    let logs = open(&[target.path()]);
    if is_target_in_use {
        create(&logs, &tp("other", 0));
    }
    logs.close(1).unwrap();
    std::fs::rename(dir.join("t-0"), target.path().join("t-0")).unwrap();
    target
}

#[test]
fn either_file_restores_the_other() {
    for is_clean in [false, true] {
        let dir = starting_at(15, is_clean);
        for fault in DAMAGES {
            damage(dir.path(), CHECKPOINT, fault);
            assert_eq!(log_start(dir.path()), 15);
            damage(dir.path(), START_FILE, MISSING);
            assert_eq!(log_start(dir.path()), 15);
        }
    }
}

#[test]
fn the_log_start_moves_with_the_folder() {
    for is_target_in_use in [false, true] {
        let target = moved_from(starting_at(15, true).path(), is_target_in_use);
        assert_eq!(log_start(target.path()), 15);
        let checkpoint = std::fs::read_to_string(target.path().join(CHECKPOINT));
        assert_eq!(checkpoint.unwrap().trim_end(), "0\n1\nt 0 15");
    }
}

#[test]
fn a_log_start_that_was_only_in_memory_moves_after_a_checkpoint_or_a_clean_shutdown() {
    for is_clean in [false, true] {
        let dir = starting_at(15, true);
        let logs = open(&[dir.path()]);
        load(&logs);
        let log = logs.get(&tp("t", 0)).unwrap();
        log.follow_log_start_offset(20).unwrap();
        if is_clean {
            logs.close(1).unwrap();
        } else {
            logs.write_checkpoints().unwrap();
        }
        assert_eq!(log_start(moved_from(dir.path(), true).path()), 20);
    }
}

#[test]
fn the_higher_of_the_two_offsets_counts() {
    for (entry, start) in [("t 0 17", 17), ("t 0 11", 15), ("t 1 17", 15)] {
        let dir = starting_at(15, true);
        std::fs::write(dir.path().join(CHECKPOINT), format!("0\n1\n{entry}\n")).unwrap();
        assert_eq!(log_start(dir.path()), start);
        damage(dir.path(), CHECKPOINT, ZEROED);
        assert_eq!(log_start(dir.path()), start);
    }
}

#[test]
fn the_backup_of_an_earlier_release_serves_once() {
    for fault in DAMAGES {
        let dir = starting_at(15, true);
        std::fs::copy(dir.path().join(CHECKPOINT), dir.path().join(BACKUP)).unwrap();
        damage(dir.path(), START_FILE, MISSING);
        for _ in 0..2 {
            damage(dir.path(), CHECKPOINT, fault);
            assert_eq!(log_start(dir.path()), 15);
            assert!(!dir.path().join(BACKUP).exists());
        }
    }
}

#[test]
fn the_start_fails_only_if_no_file_has_the_offset_of_a_deletion() {
    for fault in DAMAGES {
        let whole = starting_at(0, true);
        damage(whole.path(), CHECKPOINT, fault);
        assert_eq!(log_start(whole.path()), 0);

        let dir = starting_at(15, true);
        damage(dir.path(), CHECKPOINT, fault);
        damage(dir.path(), START_FILE, MISSING);
        let message = LogDir::open(dir.path()).err().unwrap().to_string();
        assert!(message.contains("printf '0\\n0\\n' >"), "{message}");
        std::fs::write(dir.path().join(CHECKPOINT), "0\n0\n").unwrap();
        assert_eq!(log_start(dir.path()), 0);
    }
}

#[test]
fn a_folder_that_is_moved_without_a_start_file_is_reported() {
    let dir = starting_at(15, true);
    damage(dir.path(), START_FILE, MISSING);
    let target = moved_from(dir.path(), false);
    std::fs::write(target.path().join(CHECKPOINT), "0\n0\n").unwrap();
    let (_, logged) = crate::log::tests::logged(|| log_start(target.path()));
    assert!(logged.contains("the log start offset is lost"), "{logged}");
}

#[test]
fn a_log_of_kafka_gets_a_start_file_that_fits() {
    let dir = starting_at(15, true);
    damage(dir.path(), START_FILE, MISSING);
    std::fs::write(
        dir.path().join("t-0/leader-epoch-checkpoint"),
        "0\n1\n0 15\n",
    )
    .unwrap();
    assert_eq!(log_start(dir.path()), 15);
    assert_eq!(log_start(moved_from(dir.path(), true).path()), 15);
}

#[test]
fn a_start_file_from_a_later_epoch_deletes_nothing() {
    let dir = starting_at(0, true);
    std::fs::write(dir.path().join("t-0/00000000000000000015.3.start"), "").unwrap();
    assert_eq!(log_start(dir.path()), 0);
}

#[test]
fn records_that_take_the_offsets_of_deleted_ones_are_not_deleted() {
    // Apache Kafka leaves the start file when it truncates.
    for (is_file_left, epoch, count) in [(false, 0, 20), (true, 1, 20), (true, 0, 10)] {
        let dir = starting_at(15, true);
        let logs = open(&[dir.path()]);
        load(&logs);
        let log = logs.get(&tp("t", 0)).unwrap();
        log.truncate_to(0).unwrap();
        let mut batch = RecordBatchBuilder::new();
        for _ in 0..count {
            batch.append(NOW_MS, None, None);
        }
        let batch = batch.build().unwrap();
        log.append_as_leader(&batch, LeaderEpoch(epoch), AppendOrigin::Client, NOW_MS)
            .unwrap();
        drop((log, logs));
        if is_file_left {
            std::fs::write(dir.path().join(START_FILE), "").unwrap();
        }
        assert_eq!(log_start(dir.path()), 0);
        assert!(!dir.path().join(START_FILE).exists());
    }
}
