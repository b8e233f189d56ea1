//! Records that a reader holds while their segment is deleted.

use std::io::ErrorKind;

use bytes::Bytes;
use highwater_host::read_errors::is_recalled;

use super::*;

/// Appends a batch to a new log, and reads it.
fn held_records(logs: &LogManager, topic: &str) -> (Arc<Log>, Bytes) {
    let log = create(logs, &tp(topic, 0));
    append(&log);
    let read = log.read(0, 1000, i64::MAX, true).expect("read");
    (log, read.records)
}

fn sweep_full_disk(logs: &LogManager) {
    logs.dirs[0].note_error(&StorageError::io("append to", "x", ErrorKind::StorageFull));
    logs.delete_renamed(NOW_MS);
}

#[test]
fn records_of_a_deleted_topic_are_recalled_only_when_their_own_disk_is_full() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
    let [logs, other_logs] = dirs.each_ref().map(|dir| open(&[dir.path()]));
    let (_, records) = held_records(&logs, "t");
    let copy = records.to_vec();
    logs.delete(&tp("t", 0), NOW_MS).expect("deleted");
    logs.delete_renamed(i64::MAX);
    sweep_full_disk(&other_logs);
    assert!(!is_recalled(&records));

    // The path leads to a file again, but to another.
    let (_, new_records) = held_records(&logs, "t");
    sweep_full_disk(&logs);
    assert!(is_recalled(&records) && !is_recalled(&new_records));
    assert_eq!(records, copy);
}

#[test]
fn a_full_disk_recalls_records_of_deleted_segments_and_no_others() {
    let dir = tempfile::tempdir().expect("a directory");
    let logs = open(&[dir.path()]);
    let [
        (_, kept),
        (truncated_log, truncated),
        (deleted_log, deleted),
    ] = ["kept", "truncated", "deleted"].map(|topic| held_records(&logs, topic));
    append(&truncated_log);
    truncated_log.truncate_to(1).expect("truncated");
    deleted_log.increment_log_start_offset(1).expect("raised");
    logs.run_retention(NOW_MS);
    sweep_full_disk(&logs);
    assert_eq!(
        [kept, truncated, deleted].map(|records| is_recalled(&records)),
        [false, false, true]
    );
}
