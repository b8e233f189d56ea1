//! Deleted records leave the files of the journal.

use super::*;
use crate::log::tests::compaction::{compacted, pass};

const SECRET: i64 = 987_654;

fn has_secret(root: &Path) -> bool {
    let has =
        |bytes: Vec<u8>| memchr::memmem::find(&bytes, SECRET.to_string().as_bytes()).is_some();
    (journal_files(root).iter()).any(|path| has(std::fs::read(path).unwrap()))
}

/// The sweeps of the first 25 s.
fn sweep(logs: &LogManager) {
    (0..5).for_each(|turn| logs.run_flush(0, NOW_MS + turn * 5000));
}

type Deletion = fn(&LogManager, &Arc<Log>);

const DELETIONS: [Deletion; 3] = [
    |_, log| {
        _ = log
            .increment_log_start_offset(log.log_end_offset())
            .unwrap()
    },
    |logs, _| assert!(!logs.run_retention(NOW_MS + SECRET + (30 << 30)).is_empty()),
    |logs, log| assert!((logs.delete_all(&[log.topic_partition().clone()], NOW_MS)).is_empty()),
];

#[test]
fn deleted_records_leave_the_journal_once_its_other_tails_are_synced() {
    for delete in DELETIONS {
        let root = tempfile::tempdir().unwrap();
        let (logs, log) = start(root.path());
        let other = create(&logs, 1, 1);
        assert_eq!((write(&log, [0, SECRET]), write(&other, 0..2)), (1, 1));
        log.set_high_watermark(2);
        sweep(&logs);
        assert!(has_secret(root.path()), "nothing is deleted yet");
        delete(&logs, &log);
        let synced = highwater_host::testing::Syncs::during(|| sweep(&logs));
        assert!(!has_secret(root.path()));
        assert!(synced.contains(&other.dir().join(format!("{:020}.log", 0))));
        assert_eq!(write(&other, 2..4), 2);
    }
}

#[test]
fn what_an_earlier_use_or_run_has_left_in_a_file_goes_too() {
    for (delete, is_restarted) in DELETIONS
        .into_iter()
        .flat_map(|it| [(it, false), (it, true)])
    {
        let root = tempfile::tempdir().unwrap();
        let (mut logs, mut log) = start(root.path());
        use_small_files(&logs);
        write(&log, [0, 1, 2, 3, SECRET, 5, 6, 7, 8]);
        logs.run_flush(0, NOW_MS);
        assert_eq!(journal_files(root.path()).len(), 2);
        assert!(has_secret(root.path()), "the released file has it");
        if is_restarted {
            drop((logs, log));
            (logs, log) = start(root.path());
        }
        log.set_high_watermark(log.log_end_offset());
        delete(&logs, &log);
        sweep(&logs);
        assert!(!has_secret(root.path()));
    }
}

/// Writes `value` for the one key in a segment of its own, through the journal, and compacts the segments before it.
fn overwrite(log: &Arc<Log>, value: i64) {
    for value in [0, value] {
        let mut builder = RecordBatchBuilder::new();
        builder.append(NOW_MS, Some(b"k"), Some(value.to_string().as_bytes()));
        append(log, &builder.build().unwrap()).unwrap();
        log.syncs.owe_up_to(log.log_end_offset());
        flush_owed_together(std::slice::from_ref(log));
        log.flush_owed().unwrap();
    }
    pass(log, NOW_MS);
}

#[test]
fn compaction_erases_the_journal_at_most_once_in_fifteen_seconds() {
    let root = tempfile::tempdir().unwrap();
    let (logs, log) = start(root.path());
    log.set_config(LogConfig {
        segment_bytes: 200,
        ..compacted()
    });
    overwrite(&log, SECRET);
    assert!(has_secret(root.path()));
    let mut releases = 0;
    for second in 0..40 {
        overwrite(&log, second);
        let before = journal_files(root.path());
        logs.run_flush(0, NOW_MS + second * 1000);
        releases += usize::from(before.iter().any(|path| !path.exists()));
    }
    assert_eq!((releases, has_secret(root.path())), (2, false));
}

#[test]
fn a_log_that_cannot_be_opened_keeps_its_tails_although_others_are_deleted() {
    let root = tempfile::tempdir().unwrap();
    crash_after(root.path(), |_, log| _ = write(log, 0..5));
    keep_batches(root.path(), 1);
    let obstacle = obstruct(root.path());
    let logs = start_manager(root.path(), &LogConfig::default());
    let other = create(&logs, 1, 1);
    write(&other, [0, SECRET]);
    DELETIONS[2](&logs, &other);
    sweep(&logs);
    assert_eq!(write(&create(&logs, 2, 1), 0..3), 2, "the rounds go on");
    drop((logs, other));
    std::fs::remove_dir(obstacle).unwrap();
    keep_batches(root.path(), 1);
    assert_eq!(values(&start(root.path()).1), [0, 1, 2, 3, 4]);
}
