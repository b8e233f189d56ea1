//! What the log directory says of its logs after a crash.

use super::*;
use crate::log::tests::FaultyDisk;

/// A manager with nine committed and checkpointed records in `t-0`.
fn checkpointed(dir: &Path) -> LogManager {
    let logs = open(&[dir]);
    let log = create(&logs, &tp("t", 0));
    (0..9).for_each(|_| append(&log));
    logs.write_checkpoints().expect("written");
    logs
}

fn crash(logs: LogManager, dir: &Path) -> LogManager {
    drop(logs);
    let logs = open(&[dir]);
    load(&logs);
    logs
}

#[test]
fn an_old_high_watermark_does_not_commit_new_records() {
    for (how, committed) in [
        ("truncated", 2),
        ("emptied", 1),
        ("deleted", 0),
        ("lost", 0),
    ] {
        let dir = tempfile::tempdir().expect("a directory");
        let mut logs = checkpointed(dir.path());
        let log = |logs: &LogManager| create(logs, &tp("t", 0));
        match how {
            "truncated" => log(&logs).truncate_to(2).expect("truncated"),
            "emptied" => log(&logs)
                .truncate_fully_and_start_at(1)
                .expect("truncated"),
            "deleted" => logs.delete(&tp("t", 0), NOW_MS).expect("deleted"),
            _ => {
                std::fs::write(dir.path().join("t-0/00000000000000000000.log"), "")
                    .expect("written");
                logs = crash(logs, dir.path());
            }
        }
        (0..9).for_each(|_| append(&log(&logs)));
        assert_eq!(
            log(&crash(logs, dir.path())).high_watermark(),
            committed,
            "{how}"
        );
    }
}

#[test]
fn a_log_that_was_offline_for_one_run_keeps_its_checkpoints() {
    let dir = tempfile::tempdir().expect("a directory");
    let logs = checkpointed(dir.path());
    create(&logs, &tp("t", 0))
        .increment_log_start_offset(5)
        .expect("moved");
    let obstacle = dir.path().join("t-0/00000000000000000009.log");
    std::fs::create_dir(&obstacle).expect("created");
    let logs = crash(logs, dir.path());
    assert_eq!(logs.offline_partitions().len(), 1);
    logs.write_checkpoints().expect("written");
    std::fs::remove_dir(&obstacle).expect("removed");
    let log = create(&crash(logs, dir.path()), &tp("t", 0));
    assert_eq!((log.log_start_offset(), log.high_watermark()), (5, 9));
}

#[test]
fn new_partitions_share_one_sync_of_the_log_directory() {
    let dir = tempfile::tempdir().expect("a directory");
    let disk = FaultyDisk::default();
    let log_dir = LogDir::open_on(dir.path(), Box::new(disk.clone())).expect("opened");
    let logs = LogManager::over(LogManagerSettings::default(), vec![Arc::new(log_dir)]);
    let syncs = || disk.take_syncs_of(dir.path()).len();
    (0..5).for_each(|partition| append(&create(&logs, &tp("t", partition))));
    assert_eq!(syncs(), 0);
    for (number, log) in logs.logs().iter().enumerate() {
        log.flush().expect("flushed");
        assert_eq!(syncs(), usize::from(number == 0));
        assert_eq!(disk.take_syncs_of(&log.dir()).len(), 1);
    }
    flush_dirs(&logs, NOW_MS);
    assert_eq!(syncs(), 0);
    create(&logs, &tp("t", 5));
    flush_dirs(&logs, NOW_MS);
    assert_eq!(syncs(), 1);
    logs.delete(&tp("t", 5), NOW_MS).expect("deleted");
    flush_dirs(&logs, NOW_MS);
    assert_eq!(syncs(), 1);
}
