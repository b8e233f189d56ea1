//! When a partition's directory is synced, and what an error in the middle of renames leaves.

use highwater_host::testing::Syncs;

use super::compaction::{compacted, keyed, pass, table};
use super::transactions::{ABORT, end, write};
use super::*;
use crate::TxnCheck;
use crate::checkpoint::PARTITION_METADATA;
use crate::producer_state::snapshot_file::{read_snapshot, snapshot_offset};
use crate::types::TopicId;

fn filled() -> (FaultyDisk, Fixture, Log) {
    let disk = FaultyDisk::default();
    let fixture = Fixture::on(disk.clone(), compacted());
    let log = fixture.open();
    fill(&log, 35);
    (disk, fixture, log)
}

fn fill(log: &Log, count: u8) {
    for round in 0..count {
        append(log, &keyed(&[(round % 5, Some(round))])).expect("appended");
    }
}

fn with_suffix(paths: &[PathBuf], suffix: &str) -> Vec<PathBuf> {
    paths
        .iter()
        .filter(|path| path.to_string_lossy().ends_with(suffix))
        .cloned()
        .collect()
}

#[test]
fn only_the_first_flush_after_a_roll_syncs_the_directory() {
    let (disk, fixture, log) = filled();
    let syncs = || disk.take_syncs_of(&fixture.dir()).len();
    assert_eq!(syncs(), 0);
    log.flush().expect("flushed");
    assert_eq!(syncs(), 1);
    for _ in 0..20 {
        let segments = log.segment_count();
        fill(&log, 1);
        assert_eq!(syncs(), 0);
        log.flush().expect("flushed");
        assert_eq!(syncs(), log.segment_count() - segments);
    }
}

#[test]
fn a_clean_stop_syncs_its_snapshot_and_no_name_again() {
    let disk = FaultyDisk::default();
    let fixture = Fixture::on(disk.clone(), LogConfig::default());
    let log = fixture.open();
    log.flush_if_empty().expect("flushed");
    assert_eq!(disk.take_syncs_of(&fixture.dir()).len(), 1);
    write(&log, (7, 0), 0, 1, TxnCheck::default()).expect("appended");
    let syncs = Syncs::during(|| log.close().expect("closed"));
    assert_eq!(disk.take_syncs_of(&fixture.dir()).len(), 0);
    assert!(syncs.contains(&files(&fixture.dir(), ".snapshot")[0]));
}

#[test]
fn retention_syncs_the_snapshot_that_outlives_the_batches_of_its_producers() {
    let losses: [fn(&PathBuf); 3] = [
        |_| {},
        |path| std::fs::write(path, []).expect("emptied"),
        |path| std::fs::remove_file(path).expect("removed"),
    ];
    for lose in losses {
        let fixture = Fixture::new(compacted());
        let log = fixture.open();
        write(&log, (7, 0), 0, 1, TxnCheck::default()).expect("appended");
        end(&log, (7, 0), ABORT, 1).expect("ended");
        fill(&log, 35);
        files(&fixture.dir(), ".snapshot").iter().for_each(lose);
        log.increment_log_start_offset(20).expect("moved");
        let syncs = Syncs::during(|| assert!(log.enforce_retention(NOW_MS).expect("deleted")));
        let first_segment = &files(&fixture.dir(), ".log")[0];
        assert!(syncs.contains(&first_segment.with_extension("snapshot")));
        drop(log);
        assert_eq!(fixture.open_after_crash(0).last_sequence(7, 0), Some(0));
    }
}

#[test]
fn a_rebuilt_snapshot_keeps_a_transaction_open_whose_batches_were_deleted_earlier() {
    let fixture = Fixture::new(small_segments());
    let log = fixture.open();
    write(&log, (7, 0), 0, 1, TxnCheck::default()).expect("appended");
    fill(&log, 35);
    let snapshots = files(&fixture.dir(), ".snapshot");
    std::fs::write(&snapshots[1], []).expect("emptied");
    for snapshot in &snapshots[..2] {
        let name = snapshot.file_name().and_then(|it| it.to_str());
        let offset = name.and_then(snapshot_offset).expect("an offset");
        log.increment_log_start_offset(offset).expect("moved");
        assert!(log.enforce_retention(NOW_MS).expect("deleted"));
    }
    let rebuilt = read_snapshot(&snapshots[1]).expect("rebuilt");
    assert_eq!(rebuilt.entries[0].current_txn_first_offset, 0);
    assert_eq!(files(&fixture.dir(), ".snapshot"), snapshots[1..]);
}

#[test]
fn the_flush_of_a_segments_first_abort_syncs_the_name_of_its_transaction_index() {
    let disk = FaultyDisk::default();
    let fixture = Fixture::on(disk.clone(), LogConfig::default());
    let log = fixture.open();
    write(&log, (7, 0), 0, 1, TxnCheck::default()).expect("appended");
    log.flush().expect("flushed");
    disk.take_syncs_of(&fixture.dir());
    end(&log, (7, 0), ABORT, 1).expect("ended");
    log.flush().expect("flushed");
    let synced = disk.take_syncs_of(&fixture.dir()).concat();
    assert_eq!(with_suffix(&synced, ".txnindex").len(), 1);
}

#[test]
fn renames_are_on_disk_when_the_operation_returns() {
    let operations: [fn(&Log); 6] = [
        |log| log.truncate_to(33).expect("truncated"),
        |log| log.truncate_to(3).expect("truncated"),
        |log| log.truncate_fully_and_start_at(90).expect("truncated"),
        |log| log.truncate_fully_and_start_at(35).expect("truncated"),
        |log| assert!(pass(log, NOW_MS)),
        |log| {
            log.increment_log_start_offset(35).expect("moved");
            assert!(log.enforce_retention(NOW_MS).expect("enforced"));
        },
    ];
    for operation in operations {
        let (disk, fixture, log) = filled();
        operation(&log);
        let synced = disk.take_syncs_of(&fixture.dir()).pop().expect("synced");
        for suffix in [".log", "index", ".deleted", ".tmp", ".swap"] {
            assert_eq!(with_suffix(&synced, suffix), files(&fixture.dir(), suffix));
        }
    }
}

#[test]
fn a_failed_sync_of_the_directory_does_not_move_the_recovery_point() {
    let (disk, _fixture, log) = filled();
    disk.fail_next_directory();
    assert!(log.flush().is_err() && log.failure().is_some());
    assert_eq!(log.recovery_point(), 0);
}

#[test]
fn a_truncation_that_stops_halfway_leaves_a_prefix() {
    let (disk, fixture, log) = filled();
    let before = read_all(&log, 0);
    disk.fail_next_directory();
    assert!(log.truncate_to(3).is_err() && log.failure().is_some());
    let after = read_all(&fixture.open_after_crash(0), 0);
    assert!(after.len() >= 3 && before.starts_with(&after));
}

#[test]
fn a_truncation_that_cannot_create_its_file_leaves_a_working_log() {
    let (_disk, fixture, log) = filled();
    std::fs::create_dir(fixture.dir().join("00000000000000000000.log.tmp")).expect("created");
    assert!(log.truncate_fully_and_start_at(0).is_err());
    log.close_files_for_test();
    fill(&log, 1);
    assert_eq!(read_all(&log, 0).len(), 36);
}

#[test]
fn a_log_that_begins_anew_at_its_end_keeps_that_end_in_a_crash() {
    let (disk, fixture, log) = filled();
    disk.fail_next_directory();
    assert!(log.truncate_fully_and_start_at(35).is_err());
    drop(log);
    let log = fixture.open_after_crash(0);
    assert_eq!(log.log_end_offset(), 35);

    // Now the active segment is empty already.
    disk.take_syncs_of(&fixture.dir());
    log.truncate_fully_and_start_at(35).expect("truncated");
    let last = fixture.dir().join("00000000000000000035.log");
    let syncs = disk.take_syncs_of(&fixture.dir());
    assert!(syncs.iter().all(|names| names.contains(&last)), "{syncs:?}");
    assert_eq!(files(&fixture.dir(), ".log"), [last]);
    fill(&log, 1);
    drop(log);
    let log = fixture.open_after_crash(0);
    assert_eq!((log.log_start_offset(), log.log_end_offset()), (35, 36));
}

#[test]
fn no_old_segment_goes_before_the_swap_file_is_on_disk() {
    let (disk, fixture, log) = filled();
    let before = table(&log).0;
    log.flush().expect("flushed");
    let dirty = log.dirty_range(NOW_MS).expect("readable").expect("due");
    disk.fail_next_directory();
    assert!(
        log.compact(&dirty, 1 << 20, &Throttle::new(f64::MAX), NOW_MS)
            .is_err()
    );
    assert!(log.failure().is_some());
    assert_eq!(files(&fixture.dir(), ".log.swap").len(), 1);
    assert!(files(&fixture.dir(), ".deleted").is_empty());
    assert_eq!(table(&fixture.open_after_crash(35)).0, before);
}

#[test]
fn compaction_flushes_the_records_that_replace_others() {
    let (_disk, _fixture, log) = filled();
    assert!(pass(&log, NOW_MS));
    assert_eq!(
        log.recovery_point(),
        log.active_segment().expect("one").base_offset()
    );
}

#[test]
fn the_topic_id_of_a_new_log_is_synced_once_with_its_directory() {
    let operations: [fn(&Log); 2] = [
        |log| log.flush().expect("flushed"),
        |log| log.truncate_fully_and_start_at(90).expect("truncated"),
    ];
    for operation in operations {
        let fixture = Fixture::new(compacted());
        let (log, path) = (fixture.open(), fixture.dir().join(PARTITION_METADATA));
        let syncs = Syncs::during(|| log.set_topic_id(TopicId::random()).expect("set"));
        assert!(!syncs.contains(&path));
        for is_first in [true, false] {
            fill(&log, 35);
            assert_eq!(Syncs::during(|| operation(&log)).contains(&path), is_first);
        }
    }
}

#[test]
fn the_topic_id_of_a_log_with_records_is_synced_at_once() {
    let (_, fixture, log) = filled();
    let syncs = Syncs::during(|| log.set_topic_id(TopicId::random()).expect("set"));
    assert!(syncs.contains(&fixture.dir().join(PARTITION_METADATA)));
}

#[test]
fn retention_moves_the_recovery_point_only_once_the_segments_are_gone_for_good() {
    let (disk, _fixture, log) = filled();
    log.increment_log_start_offset(20).expect("moved");
    disk.fail_next_directory();
    assert!(log.enforce_retention(NOW_MS).is_err());
    assert_eq!(log.recovery_point(), 0);
}

#[test]
fn what_tells_a_start_that_a_log_was_deleted_is_on_disk() {
    use highwater_host::testing::Syncs;

    let root = tempfile::tempdir().unwrap();
    let logs = start_manager(root.path(), &LogConfig::default());
    let create = |topic| {
        let name = TopicPartition::new(topic, 0);
        (logs.get_or_create(&name, None, LogConfig::default(), NOW_MS)).unwrap()
    };
    let metadata = create(crate::types::CLUSTER_METADATA_TOPIC);
    append(&metadata, &batch(0, 1)).unwrap();
    logs.run_flush(0, NOW_MS);
    assert_eq!(metadata.recovery_point(), 0);
    let names = [create("t").topic_partition().clone()];
    logs.run_flush(0, NOW_MS);
    assert_eq!(metadata.recovery_point(), 1, "the topic's creation");
    let synced = Syncs::during(|| assert!(logs.delete_all(&names, NOW_MS).is_empty()));
    assert!(synced.contains(root.path()), "the rename");
}
