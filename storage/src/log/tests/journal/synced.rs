//! What a start knows of how far a log was synced. A log that ends before that is incomplete.

use super::*;

/// Appends `values`, and syncs them in the log's own segment.
fn sync_own(log: &Log, values: std::ops::Range<i64>) {
    values.for_each(|value| append_all(log, value));
    log.flush_owed().unwrap();
}

/// Asserts that a start expects exactly `count` batches in `t-0`.
fn assert_synced(root: &Path, count: usize) {
    keep_batches(root, count);
    assert!(!start(root).1.is_incomplete());
    keep_batches(root, count - 1);
    assert!(start(root).1.is_incomplete());
}

#[test]
fn one_sync_of_the_sweep_records_how_far_all_logs_have_synced_their_segments() {
    let (root, (disk, _entered)) = (tempfile::tempdir().unwrap(), enter_disk());
    crash_after(root.path(), |logs, log| {
        (0..20).for_each(|index| sync_own(&create(logs, index, 1), 0..4));
        append_all(log, 4);
        *disk.syncs.lock() = 0;
        (0..5).for_each(|_| logs.run_flush(0, NOW_MS));
        assert_eq!(*disk.syncs.lock(), 1);
    });
    assert_synced(root.path(), 4);
}

#[test]
fn the_synced_offset_outlasts_releases_and_further_crashes() {
    for is_journaled in [false, true] {
        let root = tempfile::tempdir().unwrap();
        crash_after(root.path(), |logs, log| {
            use_small_files(logs);
            if is_journaled {
                write(log, 0..4);
            } else {
                sync_own(log, 0..4);
            }
            let busy = create(logs, 1, 1);
            for value in 0..40 {
                write(&busy, [value]);
                logs.run_flush(0, NOW_MS);
            }
        });
        for _ in 0..2 {
            crash_after(root.path(), |logs, _| logs.run_flush(0, NOW_MS));
        }
        assert!(journal_files(root.path()).len() <= 2);
        assert_synced(root.path(), 4);
    }
}

#[test]
fn a_release_ends_and_syncs_no_quiet_log_again_even_if_their_entries_fill_a_file() {
    let root = tempfile::tempdir().unwrap();
    let (logs, quiet) = start(root.path());
    use_small_files(&logs);
    (0..40).for_each(|index| sync_own(&create(&logs, index, 1), 0..1));
    let synced = highwater_host::testing::Syncs::during(|| logs.run_flush(0, NOW_MS));
    assert!(!synced.contains(&quiet.dir().join(format!("{:020}.log", 0))));
    assert_eq!(write(&quiet, 1..3), 2);
}

#[test]
fn a_truncation_takes_the_synced_offset_back() {
    for is_restarted in [false, true] {
        let root = tempfile::tempdir().unwrap();
        let truncate = |logs: &LogManager, log: &Arc<Log>| {
            log.truncate_to(2).unwrap();
            (2..6).for_each(|value| append_all(log, value));
            logs.run_flush(0, NOW_MS);
        };
        crash_after(root.path(), |logs, log| {
            sync_own(log, 0..5);
            logs.run_flush(0, NOW_MS);
            if !is_restarted {
                truncate(logs, log);
            }
        });
        if is_restarted {
            crash_after(root.path(), truncate);
        }
        assert_synced(root.path(), 2);
    }
}

#[test]
fn a_new_log_of_the_same_name_inherits_no_synced_offset() {
    for topic_id in [1, 2] {
        let root = tempfile::tempdir().unwrap();
        let replace = |logs: &LogManager, log: &Arc<Log>| {
            let failures = logs.delete_all(&[log.topic_partition().clone()], NOW_MS);
            assert!(failures.is_empty());
            create(logs, 0, topic_id);
        };
        crash_after(root.path(), |logs, log| {
            sync_own(log, 0..5);
            logs.run_flush(0, NOW_MS);
        });
        if topic_id == 1 {
            crash_after(root.path(), replace);
        } else {
            without_journal(root.path(), replace);
        }
        let logs = start_manager(root.path(), &LogConfig::default());
        assert!(!logs.logs()[0].is_incomplete());
    }
}
